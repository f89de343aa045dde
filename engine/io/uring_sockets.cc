// Sockets of UringIo: TCP only, small messages leave at once (TCP_NODELAY).
#include <netinet/tcp.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstring>

#include "engine/io/fork_guard.h"
#include "engine/io/uring_io_impl.h"

namespace sluice::io {
namespace {

constexpr int kListenBacklog = 1024;
constexpr std::size_t kTransferBytesMax = std::size_t{1} << 30;

int descriptor(Handle handle) { return static_cast<int>(handle); }

const sockaddr* system_address(const Endpoint& endpoint) {
  return reinterpret_cast<const sockaddr*>(endpoint.storage);
}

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

/// A TCP socket of the endpoint's family, or -errno.
int make_socket(const Endpoint& endpoint) {
  const int family = system_address(endpoint)->sa_family;
  const int fd = ::socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return -errno;
  const int result = set_options(fd, kOptions);
  if (result == 0) return fd;
  ::close(fd);
  return result;
}

/// 0 or -errno.
int set_reuse(int fd, bool reuse) {
  const Option option{SOL_SOCKET, SO_REUSEADDR, reuse ? 1 : 0};
  return set_options(fd, {&option, 1});
}

/// 0 or -errno. Sockets with SO_REUSEADDR can share an address until one of them listens
/// (socket(7)). So the option is on only to get past the connections of an earlier process.
int bind_socket(int fd, const Endpoint& endpoint) {
  if (::bind(fd, system_address(endpoint), endpoint.size_bytes) == 0) return 0;
  if (const int result = set_reuse(fd, true); result < 0) return result;
  if (::bind(fd, system_address(endpoint), endpoint.size_bytes) != 0) return -errno;
  return set_reuse(fd, false);
}

}  // namespace

bool is_same(const Endpoint& a, const Endpoint& b) {
  return a.size_bytes == b.size_bytes && std::ranges::equal(a.storage, b.storage);
}

Result<Handle> UringIo::bind(const Endpoint& endpoint, int& error) {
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

Result<void> UringIo::begin_listening(Handle socket, int& error) {
  // The connections inherit the option, so that the next process gets past them.
  const int fd = descriptor(socket);
  if (set_reuse(fd, true) == 0 && ::listen(fd, kListenBacklog) == 0) return {};
  error = errno;
  return fail(Errc::kIo);
}

Result<Handle> UringIo::listen(const Endpoint& endpoint, int& error) {
  const Result<Handle> socket = bind(endpoint, error);
  if (!socket) return socket;
  if (begin_listening(*socket, error)) return socket;
  close(*socket);
  return fail(Errc::kIo);
}

std::uint16_t UringIo::local_port(Handle socket) const {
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

// The new socket inherits its options from the listener.
void UringIo::accept(Completion& completion, Handle listener) {
  io_uring_sqe& sqe = begin(completion, Kind::kPlain);
  io_uring_prep_accept(&sqe, descriptor(listener), nullptr, nullptr, SOCK_CLOEXEC);
  name(sqe, completion);
}

void UringIo::connect(Completion& completion, const Endpoint& endpoint) {
  const std::uint32_t index = take_slot();
  Slot& own = slot(index);
  own.cancelled = false;
  own.addresses.assign(endpoint.others.rbegin(), endpoint.others.rend());
  own.addresses.push_back(endpoint);
  own.addresses.back().others.clear();
  std::ranges::stable_partition(own.addresses, [this](const Endpoint& address) {
    return std::ranges::any_of(silent_, [&](const auto& other) { return is_same(address, other); });
  });
  const int fd = open_next_socket(own);
  if (fd < 0) {
    free_slots_.push_back(index);
    return begin_ready(completion, fd);
  }
  io_uring_sqe& sqe = begin(completion, Kind::kConnect, index);
  connect_next(sqe, completion);
}

/// For the last address that this machine has sockets for: the socket, or -errno.
int UringIo::open_next_socket(Slot& slot) {
  for (;;) {
    slot.socket = make_socket(slot.addresses.back());
    if (slot.socket != -EAFNOSUPPORT || slot.addresses.size() == 1) return slot.socket;
    slot.addresses.pop_back();
  }
}

void UringIo::connect_next(io_uring_sqe& sqe, Completion& completion) {
  const Slot& own = slot(completion.io_state[kDetail]);
  const Endpoint& address = own.addresses.back();
  io_uring_prep_connect(&sqe, own.socket, system_address(address), address.size_bytes);
  name(sqe, completion);
}

/// An attempt ended. True: another address of the same name is tried.
bool UringIo::connects_on(Completion& completion, std::int32_t result) {
  Slot& own = slot(completion.io_state[kDetail]);
  if (result == -ECANCELED || result == -ETIMEDOUT) {
    // Who gives up and tries again gets another address first.
    constexpr std::size_t kSilentMax = 64;
    if (silent_.size() == kSilentMax) silent_.erase(silent_.begin());
    silent_.push_back(own.addresses.back());
  } else if (!silent_.empty()) {
    std::erase_if(silent_, [&](const auto& other) { return is_same(own.addresses.back(), other); });
  }
  if (result >= 0 || own.cancelled || own.addresses.size() == 1) return false;
  ::close(own.socket);
  own.addresses.pop_back();
  if (open_next_socket(own) < 0) return false;
  connect_next(ring_->next_submission(), completion);
  return true;
}

void UringIo::recv(Completion& completion, Handle socket, std::span<std::byte> buffer) {
  io_uring_sqe& sqe = begin(completion, Kind::kPlain);
  io_uring_prep_recv(&sqe, descriptor(socket), buffer.data(),
                     std::min(buffer.size(), kTransferBytesMax), 0);
  name(sqe, completion);
}

void UringIo::send(Completion& completion, Handle socket, std::span<const iovec> slices) {
  if (slices.size() == 1) {
    io_uring_sqe& sqe = begin(completion, Kind::kPlain);
    io_uring_prep_send(&sqe, descriptor(socket), slices[0].iov_base,
                       std::min(slices[0].iov_len, kTransferBytesMax), MSG_NOSIGNAL);
    name(sqe, completion);
    return;
  }
  const std::uint32_t index = take_slot();
  msghdr& message = slot(index).message;
  message = {};
  message.msg_iov = const_cast<iovec*>(slices.data());  // read only: this is a send
  message.msg_iovlen = std::min<std::size_t>(slices.size(), IOV_MAX);
  io_uring_sqe& sqe = begin(completion, Kind::kSendMessage, index);
  io_uring_prep_sendmsg(&sqe, descriptor(socket), &message, MSG_NOSIGNAL);
  name(sqe, completion);
}

void UringIo::shutdown(Handle socket) { (void)::shutdown(descriptor(socket), SHUT_RDWR); }

bool UringIo::is_lost(Handle socket) {
  tcp_info info{};
  socklen_t size = sizeof info;
  if (::getsockopt(descriptor(socket), IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return false;
  // A living kernel answers the probes of a full window, too.
  const std::uint32_t unanswered = std::uint32_t{info.tcpi_retransmits} + info.tcpi_probes;
  return unanswered >= kUnansweredMin && info.tcpi_last_ack_recv >= kLostMs;
}

}  // namespace sluice::io
