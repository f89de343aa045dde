// Sockets and wakers of EpollIo. A send or a connect is tried first, and waits only if it must. The
// other operations wait first, because their bytes are seldom there already.
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <utility>

#include "engine/io/epoll_io.h"

namespace sluice::io {
namespace {

constexpr int kSendFlags = MSG_DONTWAIT | MSG_NOSIGNAL;

std::int32_t or_errno(ssize_t result) {
  if (result >= 0) return static_cast<std::int32_t>(result);
  return errno == EINTR ? -EAGAIN : -errno;
}

/// accept(2) and connect(2) have no MSG_DONTWAIT.
bool stop_blocking(int fd) {
  int on = 1;
  return ::ioctl(fd, FIONBIO, &on) == 0;
}

std::int32_t try_accept(int fd) {
  return or_errno(stop_blocking(fd) ? ::accept4(fd, nullptr, nullptr, SOCK_CLOEXEC) : -1);
}

/// A further call reports how the first one ended.
std::int32_t try_connect(int fd, const Endpoint& address) {
  if (!stop_blocking(fd)) return -errno;
  const std::int32_t result = or_errno(::connect(fd, system_address(address), address.size_bytes));
  if (result == -EINPROGRESS || result == -EALREADY) return -EAGAIN;
  return result == -EISCONN ? 0 : result;
}

std::int32_t try_recv(int fd, void* buffer, std::size_t size_bytes) {
  if (size_bytes > 0) return or_errno(::recv(fd, buffer, size_bytes, MSG_DONTWAIT));
  char next = 0;
  return std::min(or_errno(::recv(fd, &next, 1, MSG_DONTWAIT | MSG_PEEK)), 0);
}

std::int32_t try_send_message(int fd, iovec* slices, std::size_t count) {
  msghdr message{};
  message.msg_iov = slices;
  message.msg_iovlen = count;
  return or_errno(::sendmsg(fd, &message, kSendFlags));
}

std::int32_t try_wake(EventWaker& waker) {
  const std::int32_t result = or_errno(::eventfd_read(waker.fd(), &waker.count));
  if (result == 0) waker.on_read();
  return result;
}

}  // namespace

int EpollIo::waker_flags() const { return EFD_NONBLOCK; }

void EpollIo::wait_for_wake(Completion& completion, Waker& waker) {
  auto& own = static_cast<EventWaker&>(waker);
  enter(completion, Kind::kWake, reinterpret_cast<std::uint64_t>(&own));
  add_waiting(completion, own.fd());
}

void EpollIo::accept(Completion& completion, Handle listener) {
  enter(completion, Kind::kAccept);
  add_waiting(completion, descriptor(listener));
}

void EpollIo::connect(Completion& completion, const Endpoint& endpoint) {
  const Dialer::Id id = dialer_.begin(endpoint);
  const int fd = dialer_.socket(id);
  if (fd < 0) return begin_ready(completion, dialer_.end(id, fd));
  enter(completion, Kind::kConnect, id);
  add_waiting(completion, fd);
}

void EpollIo::recv(Completion& completion, Handle socket, std::span<std::byte> buffer) {
  recv_rest(completion, socket, buffer, 0);
}

void EpollIo::recv_rest(Completion& completion, Handle socket, std::span<std::byte> buffer,
                        std::size_t lacking_bytes) {
  before_recv(completion, socket, lacking_bytes);
  enter(completion, Kind::kRecv, reinterpret_cast<std::uint64_t>(buffer.data()));
  add_waiting(completion, descriptor(socket), std::min(buffer.size(), kTransferBytesMax));
}

void EpollIo::send(Completion& completion, Handle socket, std::span<const iovec> slices) {
  before_send(socket);
  if (slices.size() == 1) {
    enter(completion, Kind::kSend, reinterpret_cast<std::uint64_t>(slices[0].iov_base));
    add_waiting(completion, descriptor(socket), std::min(slices[0].iov_len, kTransferBytesMax));
  } else {
    enter(completion, Kind::kSendMessage, reinterpret_cast<std::uint64_t>(slices.data()));
    add_waiting(completion, descriptor(socket), std::min<std::size_t>(slices.size(), IOV_MAX));
  }
}

void EpollIo::add_waiting(Completion& completion, int fd, std::size_t count) {
  if (fd < 0) return make_ready(completion, -EBADF);
  completion.io_state[kFd] = static_cast<std::uint64_t>(fd);
  completion.io_state[kCount] = count;
  watch_of(fd).waiting.push_back(&completion);
  mark_changed(fd);
}

void EpollIo::mark_changed(int fd) {
  if (!std::exchange(watch_of(fd).is_changed, true)) changed_.push_back(fd);
}

void EpollIo::submit_changed() {
  for (const int fd : changed_) {
    Watch& watch = watch_of(fd);
    watch.is_changed = false;
    try_waiting(watch, EPOLLOUT);
    arm(fd);
  }
  changed_.clear();
}

void EpollIo::try_waiting(Watch& watch, std::uint32_t events) {
  std::size_t kept = 0;
  for (Completion* const completion : watch.waiting) {
    const std::uint32_t event = event_of(*completion);
    const std::int32_t result = (events & event) != 0 ? attempt(*completion) : -EAGAIN;
    if (result == -EAGAIN) {
      events &= ~event;  // later operations in this direction must not overtake it
      watch.waiting[kept++] = completion;
    } else {
      ended_.push_back({completion, result});
    }
  }
  watch.waiting.resize(kept);
  if (kept == 0) watch.armed = 0;
}

std::uint32_t EpollIo::event_of(const Completion& completion) {
  switch (kind(completion)) {
    case Kind::kWake:
    case Kind::kAccept:
    case Kind::kRecv:
      return EPOLLIN;
    case Kind::kConnect:
    case Kind::kSend:
    case Kind::kSendMessage:
      return EPOLLOUT;
    default:
      return 0;
  }
}

std::int32_t EpollIo::attempt(const Completion& completion) {
  const int fd = static_cast<int>(completion.io_state[kFd]);
  const std::uint64_t detail = completion.io_state[kDetail];
  const std::size_t count = completion.io_state[kCount];
  switch (kind(completion)) {
    case Kind::kWake:
      return try_wake(*reinterpret_cast<EventWaker*>(detail));
    case Kind::kAccept:
      return try_accept(fd);
    case Kind::kRecv:
      return try_recv(fd, reinterpret_cast<void*>(detail), count);
    case Kind::kConnect:
      return try_connect(fd, dialer_.address(detail));
    case Kind::kSend:
      return or_errno(::send(fd, reinterpret_cast<const void*>(detail), count, kSendFlags));
    default:
      SLUICE_CHECK(kind(completion) == Kind::kSendMessage);
      return try_send_message(fd, reinterpret_cast<iovec*>(detail), count);
  }
}

void EpollIo::arm(int fd) {
  Watch& watch = watch_of(fd);
  std::uint32_t wanted = 0;
  for (const Completion* completion : watch.waiting) wanted |= event_of(*completion);
  if ((wanted & ~watch.armed) == 0) return;
  epoll_event event{.events = wanted | EPOLLONESHOT, .data = {.fd = fd}};
  // Only the kernel knows if this is still the socket that had the number last time.
  const bool is_armed = ::epoll_ctl(epoll_, EPOLL_CTL_MOD, fd, &event) == 0 ||
                        (errno == ENOENT && ::epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event) == 0);
  watch.armed = is_armed ? wanted : 0;
  if (is_armed) return;
  const std::int32_t result = -errno;
  for (Completion* const completion : watch.waiting) ended_.push_back({completion, result});
  watch.waiting.clear();
}

}  // namespace sluice::io
