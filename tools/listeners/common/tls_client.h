// TLS to a server that is no node of the cluster, such as the source of an import.
#pragma once

#include <expected>
#include <memory>
#include <string>

struct ssl_ctx_st;
struct ssl_st;

namespace sluice::listeners {

/// Without `authorities` it trusts those of the system. Without `chain` it shows no certificate.
/// The protocol inside must mark its own ends, because a close without TLS's alert is no error.
///
/// Errors    One line of text.
[[nodiscard]] std::expected<std::shared_ptr<ssl_ctx_st>, std::string> make_client_context(
    const std::string& authorities, const std::string& chain, const std::string& key);

/// Returns a connection before its handshake, which accepts only a certificate for `host`: a name,
/// or an IP address with or without brackets.
[[nodiscard]] std::shared_ptr<ssl_st> make_client_connection(ssl_ctx_st& context, int socket,
                                                             std::string host);

}  // namespace sluice::listeners
