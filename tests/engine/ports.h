// Ports for the nodes of tests that run side by side.
#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstddef>
#include <cstdint>
#include <random>
#include <string>
#include <vector>

#include "wire/check.h"

namespace sluice {

inline bool can_bind(int socket, const auto& address, std::size_t size_bytes) {
  return ::bind(socket, reinterpret_cast<const sockaddr*>(&address),
                static_cast<socklen_t>(size_bytes)) == 0;
}

/// A port below those that the kernel gives to outgoing connections. No other test takes it while
/// the socket in `claims` is open, also not while its node is down (tests/process/harness/env.py).
inline std::uint16_t claim_port(std::vector<int>& claims) {
  std::random_device random;
  std::uniform_int_distribution<std::uint16_t> below_ephemeral(10'240, 32'000);
  for (;;) {
    const std::uint16_t port = below_ephemeral(random);
    const std::string name = "sluice-test-port-" + std::to_string(port);
    sockaddr_un abstract{.sun_family = AF_UNIX, .sun_path = {}};
    name.copy(abstract.sun_path + 1, name.size());
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address.sin_port = htons(port);
    const int claim = ::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const int probe = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    SLUICE_CHECK(claim >= 0 && probe >= 0);
    const bool is_free =
        can_bind(claim, abstract, offsetof(sockaddr_un, sun_path) + 1 + name.size()) &&
        can_bind(probe, address, sizeof address);
    ::close(probe);
    if (is_free) {
      claims.push_back(claim);
      return port;
    }
    ::close(claim);
  }
}

}  // namespace sluice
