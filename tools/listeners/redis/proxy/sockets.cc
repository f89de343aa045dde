#include "tools/listeners/redis/proxy/sockets.h"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/un.h>

#include <array>
#include <cstring>

#include "engine/io/any_host.h"
#include "tools/listeners/common/sockets.h"
#include "tools/listeners/redis/error.h"
#include "tools/system/text.h"

namespace sluice::redis {
namespace {

void set_option(const Fd& socket, int level, int name, int value) {
  ::setsockopt(socket.get(), level, name, &value, sizeof value);
}

}  // namespace

bool Address::is_loopback() const {
  return listeners::is_loopback(std::as_bytes(std::span(&storage, 1)));
}

std::string host_of(const std::string& address) {
  const std::size_t colon = address.rfind(':');
  if (colon != std::string::npos && colon > 0 &&
      system::number_in<std::uint16_t>(address.substr(colon + 1)))
    return address.substr(0, colon);
  throw Error("\"" + address + "\" is not HOST:PORT");
}

std::vector<Address> resolve(const std::string& address) {
  std::string host = host_of(address);
  const std::string port = address.substr(host.size() + 1);
  if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICSERV;
  addrinfo* found = nullptr;
  if (const int error = ::getaddrinfo(host.c_str(), port.c_str(), &hints, &found)) {
    throw Error("cannot resolve " + address + ": " + ::gai_strerror(error));
  }
  std::vector<Address> all;
  for (const addrinfo* each = found; each != nullptr; each = each->ai_next) {
    Address& added = all.emplace_back();
    std::memcpy(&added.storage, each->ai_addr, each->ai_addrlen);
    added.size = each->ai_addrlen;
  }
  ::freeaddrinfo(found);
  return all;
}

Address unix_address(const std::string& path) {
  Address address{.size = sizeof(sockaddr_un)};
  auto& local = reinterpret_cast<sockaddr_un&>(address.storage);
  local.sun_family = AF_UNIX;
  path.copy(local.sun_path, sizeof local.sun_path - 1);
  return address;
}

Fd listen_at(const std::string& address) {
  const std::vector<Address> all = resolve(address);
  Fd socket;
  const int error = listeners::listen_at_first(all.size(), [&](std::size_t i) {
    socket = Fd(::socket(all[i].storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
    if (!socket) return errno;
    set_option(socket, SOL_SOCKET, SO_REUSEADDR, 1);
    io::take_ipv4_too(socket.get(), all[i].storage.ss_family);
    const bool listens = ::bind(socket.get(), all[i].get(), all[i].size) == 0 &&
                         ::listen(socket.get(), SOMAXCONN) == 0;
    return listens ? 0 : errno;
  });
  if (error != 0) throw_errno("cannot listen at " + address, error);
  return socket;
}

std::string Address::text() const {
  std::array<char, NI_MAXHOST> host{};
  std::array<char, NI_MAXSERV> port{};
  ::getnameinfo(get(), size, host.data(), host.size(), port.data(), port.size(),
                NI_NUMERICHOST | NI_NUMERICSERV);
  const bool is_v6 = storage.ss_family == AF_INET6;
  return std::string(is_v6 ? "[" : "") + host.data() + (is_v6 ? "]:" : ":") + port.data();
}

Address own_address(const Fd& socket) {
  Address address{.size = sizeof(sockaddr_storage)};
  ::getsockname(socket.get(), reinterpret_cast<sockaddr*>(&address.storage), &address.size);
  return address;
}

std::uint16_t port_of(const Fd& socket) {
  sockaddr_in6 address{};  // the port has the same place in both families
  socklen_t size = sizeof address;
  ::getsockname(socket.get(), reinterpret_cast<sockaddr*>(&address), &size);
  return ntohs(address.sin6_port);
}

Fd begin_connect(const Address& address) {
  const int family = address.storage.ss_family;
  Fd socket(::socket(family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!socket) return socket;
  if (family != AF_UNIX) tune_tcp(socket);
  if (::connect(socket.get(), address.get(), address.size) == 0 || errno == EINPROGRESS) {
    return socket;
  }
  const int error = errno;
  socket = Fd();
  errno = error;
  return socket;
}

void tune_tcp(const Fd& socket) {
  set_option(socket, IPPROTO_TCP, TCP_NODELAY, 1);
  set_option(socket, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_option(socket, IPPROTO_TCP, TCP_KEEPIDLE, 60);
  set_option(socket, IPPROTO_TCP, TCP_KEEPINTVL, 20);
  set_option(socket, IPPROTO_TCP, TCP_KEEPCNT, 3);
}

}  // namespace sluice::redis
