#include "tools/listeners/common/sockets.h"

#include <netinet/in.h>
#include <sys/resource.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <system_error>
#include <thread>

namespace sluice::listeners {

int listen_at_first(std::size_t address_count, const std::function<int(std::size_t)>& listen) {
  constexpr int kRetriesMax = 60;
  int error = EADDRNOTAVAIL;
  for (std::size_t i = 0; i < address_count; ++i) {
    error = listen(i);
    for (int retries = 0; error == EADDRINUSE && retries < kRetriesMax; ++retries) {
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
      error = listen(i);
    }
    // At a further address, clients of the name would still reach the other owner of the port.
    if (error == 0 || error == EADDRINUSE) break;
  }
  return error;
}

std::expected<io::Handle, std::string> open_port(io::Io& io, const std::string& address,
                                                 std::string_view option) {
  const std::string advice = "check " + std::string(option);
  const Result<io::Endpoint> endpoint = io.resolve(address);
  if (!endpoint) return std::unexpected("cannot resolve " + address + ": " + advice);
  io::Handle socket = io::Handle::kNone;
  const int error = listen_at_first(1 + endpoint->others.size(), [&](std::size_t i) {
    int failure = 0;
    socket = io.listen(i == 0 ? *endpoint : endpoint->others[i - 1], failure)
                 .value_or(io::Handle::kNone);
    return socket == io::Handle::kNone ? failure : 0;
  });
  if (error == 0) return socket;
  return std::unexpected("cannot listen on " + address + ": " +
                         std::generic_category().message(error) + "; " + advice);
}

bool is_loopback(std::span<const std::byte> address) {
  sockaddr_in v4{};
  sockaddr_in6 v6{};
  std::memcpy(&v4, address.data(), std::min(sizeof v4, address.size()));
  std::memcpy(&v6, address.data(), std::min(sizeof v6, address.size()));
  return v4.sin_family == AF_INET ? ntohl(v4.sin_addr.s_addr) >> 24 == IN_LOOPBACKNET
                                  : IN6_IS_ADDR_LOOPBACK(&v6.sin6_addr);
}

std::uint32_t connections_that_fit(std::uint32_t wanted, std::uint32_t descriptors_each) {
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return wanted;
  return static_cast<std::uint32_t>(
      std::min<rlim_t>(wanted, files.rlim_cur / 2 / descriptors_each));
}

}  // namespace sluice::listeners
