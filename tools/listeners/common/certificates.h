// Loads PEM files into a context of OpenSSL, with the code that the nodes use for their own. It is
// for connections that ListenerHost::accept() cannot serve, because the other side is no user of
// the cluster. Warnings about skipped parts of a file go to engine/tls/pem_warnings.h.
#pragma once

#include <expected>
#include <string>

struct ssl_ctx_st;

namespace sluice::listeners {

/// Judges the other side by the authorities and revocation lists of a file, and refuses a file that
/// a node would refuse (docs/reference/security.md). `revocations_path` names a file with further
/// lists, in PEM or DER, or is empty.
///
/// Errors    One line of text.
[[nodiscard]] std::expected<void, std::string> load_authorities(
    ssl_ctx_st& context, const std::string& path, const std::string& revocations_path);

/// Loads the own certificate. Of several keys, as after `sluice tls renew`, the fitting one counts.
/// The context's callback gives the passphrase of an encrypted key. By default it asks the user.
///
/// Errors    One line of text.
[[nodiscard]] std::expected<void, std::string> load_certificate(ssl_ctx_st& context,
                                                                const std::string& chain_path,
                                                                const std::string& key_path);

}  // namespace sluice::listeners
