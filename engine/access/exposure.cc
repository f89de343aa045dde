#include "engine/access/exposure.h"

#include <netinet/in.h>

#include <algorithm>
#include <cstring>
#include <vector>

namespace sluice::access {

AccessMode Exposure::loosest_mode() const {
  if (open) return AccessMode::kOpen;
  if (!address.empty()) return AccessMode::kSecure;
  // An operator who hands out certificates expects them to have an effect.
  return has_certificates ? AccessMode::kBoth : AccessMode::kOpen;
}

std::string Exposure::problem_with(AccessMode mode) const {
  if (permits(mode)) return {};
  if (!has_certificates) {
    return address +
           " is beyond loopback, and everybody who reaches it could read, change and delete every "
           "log. For a new cluster, give the nodes certificates with --tls-dir. To run an open "
           "cluster, add --open, or open = true in the configuration (docs/operating/secure.md)";
  }
  return "this cluster is in the mode " + std::string(mode_name(mode)) +
         ", so it serves clients without a login" + (address.empty() ? "" : " at " + address) +
         " in spite of --tls-dir. Start all nodes with --open, run 'sluice access secure', and "
         "remove --open again (docs/operating/secure.md)";
}

std::string Exposure::problem_of_new_node() const {
  return has_certificates ? "" : problem_with(AccessMode::kOpen);
}

std::expected<Exposure, std::string> exposure_of(io::Io& io, const Config& config) {
  Exposure exposure{.has_certificates = !config.tls_dir.empty(), .open = config.open};
  std::vector<ListenerPort> ports = config.listener_ports;
  ports.insert(ports.begin(), {.address = config.listen});
  for (const ListenerPort& port : ports) {
    const auto endpoint = io.resolve(port.address);
    if (!endpoint) {
      return std::unexpected("cannot resolve the address to listen on, '" + port.address +
                             "'; give HOST:PORT with a host of this machine");
    }
    if (!is_beyond_loopback(*endpoint)) continue;
    exposure.is_remote = true;
    if (exposure.address.empty() && !port.has_own_login) exposure.address = port.address;
  }
  return exposure;
}

bool is_beyond_loopback(const io::Endpoint& endpoint) {
  if (std::ranges::any_of(endpoint.others, is_beyond_loopback)) return true;
  sockaddr_in v4{};
  sockaddr_in6 v6{};
  std::memcpy(&v4, endpoint.storage, sizeof v4);
  std::memcpy(&v6, endpoint.storage, sizeof v6);
  if (endpoint.size_bytes == sizeof v4 && v4.sin_family == AF_INET) {
    return ntohl(v4.sin_addr.s_addr) >> 24 != IN_LOOPBACKNET;
  }
  return endpoint.size_bytes == sizeof v6 && v6.sin6_family == AF_INET6 &&
         !IN6_IS_ADDR_LOOPBACK(&v6.sin6_addr);
}

}  // namespace sluice::access
