#include "tools/listeners/redis/proxy/loop.h"

#include <linux/sockios.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/timerfd.h>

#include <algorithm>
#include <span>

#include "tools/listeners/redis/error.h"
#include "wire/check.h"

namespace sluice::redis {

void Watch::reset(Fd descriptor) {
  if (descriptor_) {
    want(0);  // a forked child may still have the descriptor, and then close() would not do it
    for (epoll_event& event : std::span(loop_.events_).first(loop_.events_count_)) {
      if (event.data.ptr == this) event.data.ptr = nullptr;
    }
  }
  descriptor_ = std::move(descriptor);
}

// A descriptor without a wanted event leaves the set, because epoll always reports a hang-up.
void Watch::want(std::uint32_t events) {
  if (events == events_ || !descriptor_) return;
  const int change = events == 0 ? EPOLL_CTL_DEL : events_ == 0 ? EPOLL_CTL_ADD : EPOLL_CTL_MOD;
  epoll_event event{.events = events, .data = {.ptr = this}};
  SLUICE_CHECK(::epoll_ctl(loop_.epoll_.get(), change, descriptor_.get(), &event) == 0);
  events_ = events;
}

Loop::Loop()
    : epoll_(::epoll_create1(EPOLL_CLOEXEC)),
      received_(Stream::kReadBytesMax),
      waker_(*this, [this](std::uint32_t) { mailbox_.empty_into([](Work& work) { work(); }); }),
      alarm_(*this, [this](std::uint32_t) { alarm_at_ = Clock::time_point::max(); }) {
  waker_.reset(Fd(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)));
  alarm_.reset(Fd(::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK)));
  if (!epoll_ || !waker_.descriptor() || !alarm_.descriptor())
    throw_errno("cannot create an event loop");
  // Each write and each expiry is an edge, so nobody needs to read.
  waker_.want(EPOLLIN | EPOLLET);
  alarm_.want(EPOLLIN | EPOLLET);
}

// An alarm that is too early costs only a turn, so it is never moved back.
void Loop::wake_at(Clock::time_point time) {
  if (time >= alarm_at_) return;
  alarm_at_ = time;
  const auto ns =
      std::max<std::int64_t>(std::chrono::nanoseconds(time.time_since_epoch()).count(), 1);
  const itimerspec alarm{.it_interval = {}, .it_value = {ns / 1'000'000'000, ns % 1'000'000'000}};
  ::timerfd_settime(alarm_.descriptor().get(), TFD_TIMER_ABSTIME, &alarm, nullptr);
}

void Loop::turn() {
  const int count =
      ::epoll_wait(epoll_.get(), events_.data(), static_cast<int>(events_.size()), -1);
  now_ = Clock::now();
  events_count_ = static_cast<std::size_t>(std::max(count, 0));
  for (const epoll_event& event : std::span(events_).first(events_count_)) {
    if (auto* const watch = static_cast<Watch*>(event.data.ptr)) watch->handler_(event.events);
  }
  events_count_ = 0;
}

void Loop::wake() { ::eventfd_write(waker_.descriptor().get(), 1); }

Stream::Stream(Loop& loop, std::function<void(bool)> on_ready)
    : loop_(loop),
      on_ready_(std::move(on_ready)),
      watch_(loop, [this](std::uint32_t events) { on_events(events); }) {}

void Stream::open(Fd socket, std::unique_ptr<Cipher> cipher) {
  watch_.reset(std::move(socket));
  cipher_ = std::move(cipher);
  unsent_.consume(unsent_.size());
  quick_ack_.reset();
  written_bytes_ = 0;
  wants_input_ = ends_sending_ = has_ended_ = has_failed_ = has_hung_up_ = false;
}

void Stream::abort() {
  const linger at_once{.l_onoff = 1, .l_linger = 0};
  ::setsockopt(watch_.descriptor().get(), SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
  close();
}

// The room in the socket is no measure: epoll reports it only in steps of up to a megabyte.
std::uint64_t Stream::taken_bytes() const {
  int queued = 0;
  ::ioctl(watch_.descriptor().get(), SIOCOUTQ, &queued);
  return written_bytes_ - static_cast<std::uint64_t>(queued);
}

// The end of sending counts as one byte in the queue.
bool Stream::has_delivered() const {
  return unsent_.empty() && written_bytes_ - taken_bytes() <= (ends_sending_ ? 1 : 0);
}

std::size_t Stream::unread_bytes() const {
  int queued = 0;
  ::ioctl(watch_.descriptor().get(), SIOCINQ, &queued);
  return static_cast<std::size_t>(queued);
}

bool Stream::is_connected() const {
  sockaddr_storage peer{};
  socklen_t size = sizeof peer;
  return ::getpeername(watch_.descriptor().get(), reinterpret_cast<sockaddr*>(&peer), &size) == 0;
}

bool Stream::is_closed_by_peer() const {
  pollfd wanted{watch_.descriptor().get(), POLLRDHUP, 0};
  return ::poll(&wanted, 1, 0) == 1;
}

void Stream::on_events(std::uint32_t events) {
  has_hung_up_ |= (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR)) != 0;
  if (!unsent_.empty()) {
    unsent_.consume(write(unsent_.view()));
    if (unsent_.empty() && ends_sending_) ::shutdown(watch_.descriptor().get(), SHUT_WR);
  }
  on_ready_(wants_input_ && (events & (EPOLLIN | EPOLLHUP | EPOLLERR)) != 0);
}

std::string_view Stream::receive(std::size_t bytes_max) {
  const ssize_t got = ::recv(watch_.descriptor().get(), loop_.received_.data(), bytes_max, 0);
  if (got <= 0) {
    if (got < 0 && errno == EAGAIN) return {};
    has_ended_ = true;
    has_failed_ |= got < 0;
    return {};
  }
  if (quick_ack_) acknowledge_if_due();
  const std::string_view bytes(loop_.received_.data(), static_cast<std::size_t>(got));
  if (!cipher_) return bytes;
  loop_.plain_.clear();
  loop_.encrypted_.clear();
  has_ended_ = !cipher_->decrypt(bytes, loop_.plain_, loop_.encrypted_);
  send_raw(loop_.encrypted_);
  return loop_.plain_;
}

void Stream::acknowledge_if_due() {
  const auto now_ns =
      static_cast<std::uint64_t>(std::chrono::nanoseconds(loop_.now().time_since_epoch()).count());
  quick_ack_->on_received(now_ns);
  if (quick_ack_->on_wait(now_ns)) io::acknowledge(watch_.descriptor().get());
}

void Stream::send(std::string_view plain) {
  if (!cipher_ || plain.empty()) return send_raw(plain);
  loop_.encrypted_.clear();
  cipher_->encrypt(plain, loop_.encrypted_);
  send_raw(loop_.encrypted_);
}

void Stream::send_raw(std::string_view bytes) {
  if (bytes.empty()) return;
  if (unsent_.empty()) bytes.remove_prefix(write(bytes));
  if (!bytes.empty()) unsent_.append(bytes);
}

/// Returns the number of bytes that are sent or lost.
std::size_t Stream::write(std::string_view bytes) {
  if (has_failed_) return bytes.size();
  const ssize_t sent = ::send(watch_.descriptor().get(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
  if (sent >= 0) {
    if (quick_ack_) quick_ack_->on_send();
    written_bytes_ += static_cast<std::uint64_t>(sent);
    return static_cast<std::size_t>(sent);
  }
  has_failed_ = errno != EAGAIN;
  return has_failed_ ? bytes.size() : 0;
}

void Stream::end_sending() {
  if (!std::exchange(ends_sending_, true) && unsent_.empty())
    ::shutdown(watch_.descriptor().get(), SHUT_WR);
}

void Stream::want_input(bool wants, bool wants_hang_up) {
  wants_input_ = wants && !has_ended_;
  const std::uint32_t hang_up = wants_hang_up && !has_hung_up() ? std::uint32_t{EPOLLRDHUP} : 0;
  watch_.want((wants_input_ ? std::uint32_t{EPOLLIN} : hang_up) |
              (unsent_.empty() ? 0 : std::uint32_t{EPOLLOUT}));
}

}  // namespace sluice::redis
