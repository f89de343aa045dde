// `[::]` stands for all addresses of a machine, also if its kernel has no IPv6 (ipv6.disable=1).
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <string>

namespace sluice::io {

/// Returns the host for getaddrinfo(3). `host` has no brackets.
[[nodiscard]] inline std::string host_for_this_kernel(const std::string& host) {
  if (host != "::") return host;
  const int probe = ::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (probe < 0) return errno == EAFNOSUPPORT ? "0.0.0.0" : host;
  ::close(probe);
  return host;
}

/// Lets a socket of IPv6 take IPv4 too, whatever the sysctl bindv6only says (ipv6(7)). Call it
/// before bind(2). It does nothing to other sockets.
inline void take_ipv4_too(int socket, int family) {
  constexpr int kOff = 0;
  if (family == AF_INET6) ::setsockopt(socket, IPPROTO_IPV6, IPV6_V6ONLY, &kOff, sizeof kOff);
}

}  // namespace sluice::io
