// Loads PEM files into a context of OpenSSL, with the code that the nodes use for their own. It is
// for connections that ListenerHost::accept() cannot serve, because the other side is no user of
// the cluster. Warnings about skipped parts of a file go to engine/tls/pem_warnings.h.
#pragma once

#include <expected>
#include <string>

struct ssl_ctx_st;

namespace sluice::listeners {

/// Judges the other side by the authorities and revocation lists of a file
/// (docs/operating/secure.md). If a node would refuse the file, all its certificates are anchors,
/// and its lists still count. That suits the bundle that vouches for another product's server. The
/// result is then a warning, and otherwise empty.
///
/// Errors    One line of text.
[[nodiscard]] std::expected<std::string, std::string> load_authorities(ssl_ctx_st& context,
                                                                       const std::string& path);

/// The same, but it refuses a file that a node would refuse. `revocations_path` names a file with
/// further lists, in PEM or DER, or is empty.
[[nodiscard]] std::expected<void, std::string> load_authorities_strictly(
    ssl_ctx_st& context, const std::string& path, const std::string& revocations_path);

/// Loads the own certificate. Of several keys, as after `sluice tls renew`, the fitting one counts.
/// The context's callback gives the passphrase of an encrypted key. By default it asks the user.
///
/// Errors    One line of text.
[[nodiscard]] std::expected<void, std::string> load_certificate(ssl_ctx_st& context,
                                                                const std::string& chain_path,
                                                                const std::string& key_path);

}  // namespace sluice::listeners
