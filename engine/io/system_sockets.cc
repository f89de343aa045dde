// Sockets of SystemIo: TCP only, small messages leave at once (TCP_NODELAY).
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "engine/io/any_host.h"
#include "engine/io/clock.h"
#include "engine/io/fork_guard.h"
#include "engine/io/quick_ack.h"
#include "engine/io/system_io.h"

namespace sluice::io {
namespace {

constexpr int kListenBacklog = 1024;

struct Option {
  int level, name, value;
};

/// Keep-alive ends an idle connection whose other side is gone. (TCP_USER_TIMEOUT would also end
/// those of programs that only do not read for a while. is_lost() finds the others.)
constexpr Option kOptions[] = {
    {IPPROTO_TCP, TCP_NODELAY, 1},   {SOL_SOCKET, SO_KEEPALIVE, 1},
    {IPPROTO_TCP, TCP_KEEPIDLE, 15},  // seconds
    {IPPROTO_TCP, TCP_KEEPINTVL, 5}, {IPPROTO_TCP, TCP_KEEPCNT, 3},
};
constexpr std::uint32_t kLostMs = 30'000;
constexpr std::uint32_t kUnansweredMin = 3;

/// 0 or -errno.
int set_options(int fd, std::span<const Option> options) {
  for (const Option& option : options) {
    if (::setsockopt(fd, option.level, option.name, &option.value, sizeof option.value) != 0) {
      return -errno;
    }
  }
  return 0;
}

/// 0 or -errno.
int set_reuse(int fd, bool reuse) {
  const Option option{SOL_SOCKET, SO_REUSEADDR, reuse ? 1 : 0};
  return set_options(fd, {&option, 1});
}

/// 0 or -errno. Sockets with SO_REUSEADDR can share an address until one of them listens
/// (socket(7)). So the option is on only to get past the connections of an earlier process.
int bind_socket(int fd, const Endpoint& endpoint) {
  take_ipv4_too(fd, system_address(endpoint)->sa_family);
  if (::bind(fd, system_address(endpoint), endpoint.size_bytes) == 0) return 0;
  if (const int result = set_reuse(fd, true); result < 0) return result;
  if (::bind(fd, system_address(endpoint), endpoint.size_bytes) != 0) return -errno;
  return set_reuse(fd, false);
}

}  // namespace

int make_socket(const Endpoint& endpoint) {
  const int family = system_address(endpoint)->sa_family;
  const int fd = ::socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return -errno;
  const int result = set_options(fd, kOptions);
  if (result == 0) return fd;
  ::close(fd);
  return result;
}

bool is_same(const Endpoint& a, const Endpoint& b) {
  return a.size_bytes == b.size_bytes && std::ranges::equal(a.storage, b.storage);
}

Result<Handle> SystemIo::bind(const Endpoint& endpoint, int& error) {
  const ForkGuard guard;
  const int fd = make_socket(endpoint);
  const int result = fd < 0 ? fd : bind_socket(fd, endpoint);
  if (result < 0) {
    if (fd >= 0) ::close(fd);
    error = -result;
    return fail(Errc::kIo);
  }
  guard.close_in_children(fd);
  return Handle{fd};
}

Result<void> SystemIo::begin_listening(Handle socket, int& error) {
  // The connections inherit the option, so that the next process gets past them.
  const int fd = descriptor(socket);
  if (set_reuse(fd, true) == 0 && ::listen(fd, kListenBacklog) == 0) return {};
  error = errno;
  return fail(Errc::kIo);
}

Result<Handle> SystemIo::listen(const Endpoint& endpoint, int& error) {
  const Result<Handle> socket = bind(endpoint, error);
  if (!socket) return socket;
  if (begin_listening(*socket, error)) return socket;
  close(*socket);
  return fail(Errc::kIo);
}

std::uint16_t SystemIo::local_port(Handle socket) const {
  sockaddr_storage address{};
  socklen_t size = sizeof address;
  SLUICE_CHECK(::getsockname(descriptor(socket), reinterpret_cast<sockaddr*>(&address), &size) ==
               0);
  // The port stands at the same place in sockaddr_in and sockaddr_in6.
  static_assert(offsetof(sockaddr_in, sin_port) == offsetof(sockaddr_in6, sin6_port));
  in_port_t port = 0;
  std::memcpy(&port, reinterpret_cast<const char*>(&address) + offsetof(sockaddr_in, sin_port),
              sizeof port);
  return ntohs(port);
}

std::string SystemIo::peer_address(Handle socket) const {
  sockaddr_storage storage{};
  auto* const address = reinterpret_cast<sockaddr*>(&storage);
  socklen_t size = sizeof storage;
  char host[NI_MAXHOST], port[NI_MAXSERV];
  if (::getpeername(descriptor(socket), address, &size) != 0) return {};
  constexpr int kNumbers = NI_NUMERICHOST | NI_NUMERICSERV;
  if (::getnameinfo(address, size, host, sizeof host, port, sizeof port, kNumbers) != 0) return {};
  // A client of IPv4 has the same address at a port on [::].
  constexpr std::string_view kMapped = "::ffff:";
  if (const std::string_view text = host; text.starts_with(kMapped) && text.contains('.'))
    return std::string(text.substr(kMapped.size())) + ":" + port;
  const bool is_v6 = storage.ss_family == AF_INET6;
  return std::string(is_v6 ? "[" : "") + host + (is_v6 ? "]:" : ":") + port;
}

namespace {

struct SocketRules {
  std::optional<QuickAck> acks = QuickAck();  // nothing for a dialled socket
  GatherRules gather;
};

/// The rules of one descriptor. All Ios of the process share them, because a socket can move to
/// another Io with each request, and its client would stall at each one.
struct alignas(64) SharedRules {
  std::atomic<bool> is_in_use = false;
  SocketRules rules;
};

/// The blocks are never freed. Descriptors above a million share their entries with lower ones.
SharedRules& rules_of(std::size_t fd) {
  using Block = std::array<SharedRules, 256>;
  static constinit std::array<std::atomic<Block*>, 4096> blocks{};
  std::atomic<Block*>& place = blocks[fd / std::tuple_size_v<Block> % blocks.size()];
  Block* block = place.load(std::memory_order_acquire);
  if (block == nullptr) {
    auto made = std::make_unique<Block>();
    if (place.compare_exchange_strong(block, made.get())) block = made.release();
  }
  return (*block)[fd % block->size()];
}

/// A socket has one thread at a time. If not, this skips `use`: a forked child would wait forever.
template <class Use>
void with_rules(int fd, Use use) {
  if (fd < 0) return;
  SharedRules& shared = rules_of(static_cast<std::size_t>(fd));
  if (shared.is_in_use.exchange(true, std::memory_order_acquire)) return;
  use(shared.rules);
  shared.is_in_use.store(false, std::memory_order_release);
}

}  // namespace

void skip_quick_acks(int socket) {
  with_rules(socket, [](SocketRules& rules) { rules.acks.reset(); });
}

void SystemIo::forget_socket(int fd) {
  with_rules(fd, [](SocketRules& rules) { rules = {}; });
}

// The other side of a dialled socket is a node, which does not use Nagle's algorithm.
void SystemIo::on_socket(int fd, Kind made_by) {
  forget_socket(fd);
  if (made_by == Kind::kConnect) skip_quick_acks(fd);
}

bool SystemIo::before_recv(const Completion& completion, Handle socket, std::size_t lacking_bytes) {
  bool ack_is_due = false, gathers = false;
  with_rules(descriptor(socket), [&](SocketRules& rules) {
    ack_is_due = rules.acks && rules.acks->on_wait(now_ns_);
    gathers = lacking_bytes >= Gathering::kLackingBytesMin && rules.gather.gathers(now_ns_);
  });
  if (ack_is_due) acknowledge(descriptor(socket));
  // A sender that may wait for this ACK would wait for the next one too.
  if (!gathers || ack_is_due) return false;
  // Not the time of the round: after a long one, the wait would be late before it has begun.
  return gathering_.begin(completion, descriptor(socket), lacking_bytes, clock_ns(CLOCK_MONOTONIC));
}

void SystemIo::before_send(Handle socket) {
  with_rules(descriptor(socket), [](SocketRules& rules) {
    if (rules.acks) rules.acks->on_send();
  });
}

void SystemIo::on_received(const Completion& completion, std::int32_t result) {
  gathering_.end(completion);
  if (result <= 0) return;
  with_rules(static_cast<int>(completion.io_state[kFd]), [&](SocketRules& rules) {
    if (rules.acks) rules.acks->on_received(now_ns_);
    rules.gather.on_received(static_cast<std::size_t>(result));
  });
}

void SystemIo::on_late(int fd) const {
  with_rules(fd, [this](SocketRules& rules) { rules.gather.on_late(now_ns_); });
}

void SystemIo::shutdown(Handle socket) { (void)::shutdown(descriptor(socket), SHUT_RDWR); }

bool SystemIo::is_lost(Handle socket) {
  tcp_info info{};
  socklen_t size = sizeof info;
  if (::getsockopt(descriptor(socket), IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return false;
  // A living kernel answers the probes of a full window, too.
  const std::uint32_t unanswered = std::uint32_t{info.tcpi_retransmits} + info.tcpi_probes;
  return unanswered >= kUnansweredMin && info.tcpi_last_ack_recv >= kLostMs;
}

}  // namespace sluice::io
