// Host names and IP addresses in a node's certificate. Sluice's own clients do not check them, but
// those of other protocols do.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

namespace sluice::tools {

/// The chain of a certificate has a limit of size (engine/tls/context.cc).
inline constexpr std::size_t kHostsMax = 32;

/// True for an IP address, and for a DNS name, whose first label may be "*".
[[nodiscard]] bool is_host(const std::string& text);

/// Returns the hosts in the first certificate of a PEM text.
[[nodiscard]] std::vector<std::string> hosts_in(const std::string& pem);

/// Returns ",DNS:a,IP:10.0.0.1", for OpenSSL's subjectAltName. Precondition: is_host() of each.
[[nodiscard]] std::string alternative_names(const std::vector<std::string>& hosts);

}  // namespace sluice::tools
