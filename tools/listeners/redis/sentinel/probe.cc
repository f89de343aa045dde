#include "tools/listeners/redis/sentinel/probe.h"

#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <array>
#include <string_view>

#include "tools/listeners/redis/error.h"

namespace sluice::redis::sentinel {
namespace {

/// Only Redis gives these. An operator must find a Redis that is busy, to kill its script.
bool is_of_redis(std::string_view reply) {
  static constexpr auto kBeginnings =
      std::to_array<std::string_view>({"+PONG", "-NOAUTH ", "-NOPERM ", "-BUSY "});
  return std::ranges::any_of(kBeginnings,
                             [reply](std::string_view one) { return reply.starts_with(one); });
}

}  // namespace

Probe::Probe(std::function<void(Fd)> admit, std::function<void(bool)> report)
    : admit_(std::move(admit)),
      report_(std::move(report)),
      bell_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  if (!bell_) throw_errno("cannot create an eventfd");
  thread_ = std::thread([this] { run(); });
}

Probe::~Probe() {
  stops_ = true;
  ::eventfd_write(bell_.get(), 1);
  thread_.join();
}

void Probe::ask() {
  if (!is_asked_.exchange(true)) ::eventfd_write(bell_.get(), 1);
}

void Probe::keep_connection(bool keeps) {
  if (keeps_.exchange(keeps) != keeps) ::eventfd_write(bell_.get(), 1);
}

void Probe::run() {
  ::pthread_setname_np(::pthread_self(), "redis-probe");
  while (!stops_) {
    std::array<pollfd, 3> events{
        {{bell_.get(), POLLIN, 0}, {socket_.get(), POLLIN, 0}, {overdue_.get(), POLLIN, 0}}};
    ::poll(events.data(), events.size(), -1);
    eventfd_t rings = 0;
    ::eventfd_read(bell_.get(), &rings);
    const bool is_asked = is_asked_.exchange(false), was_awaiting = awaits_reply_;
    if (events[2].revents != 0) receive_overdue();
    if (events[1].revents != 0) receive();
    if (is_asked && (!was_awaiting || set_aside_if_overdue())) send_ping();
    if (!awaits_reply_ && !keeps_) socket_ = Fd();
  }
}

void Probe::send_ping() {
  constexpr std::string_view kPing = "*1\r\n$4\r\nPING\r\n";
  if (!socket_) {
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()) != 0)
      return conclude(false);
    socket_ = Fd(ends[0]);
    admit_(Fd(ends[1]));
  }
  awaits_reply_ = true;
  sent_at_ = std::chrono::steady_clock::now();
  if (::send(socket_.get(), kPing.data(), kPing.size(), MSG_NOSIGNAL) < 0) conclude(false);
}

/// A +PONG can wait for the end of a script, while a new connection gets -BUSY. The oldest
/// connection stays open, because only its end tells a new primary from a slow one.
bool Probe::set_aside_if_overdue() {
  constexpr std::chrono::seconds kReplyTimeMax(1);
  if (!awaits_reply_ || std::chrono::steady_clock::now() - sent_at_ < kReplyTimeMax) return false;
  if (!overdue_) overdue_ = std::move(socket_);
  socket_ = Fd();
  reply_.clear();
  awaits_reply_ = false;
  return true;
}

void Probe::receive_overdue() {
  std::array<char, 512> block{};
  const ssize_t got = ::recv(overdue_.get(), block.data(), block.size(), 0);
  if (got < 0 && errno == EAGAIN) return;
  overdue_ = Fd();
  report_(got > 0 && is_of_redis({block.data(), static_cast<std::size_t>(got)}));
}

void Probe::receive() {
  std::array<char, 512> block{};
  const ssize_t got = ::recv(socket_.get(), block.data(), block.size(), 0);
  if (got < 0 && errno == EAGAIN) return;
  if (got <= 0) return conclude(false);
  reply_.append(block.data(), static_cast<std::size_t>(got));
  if (!reply_.ends_with("\r\n")) return;
  conclude(is_of_redis(reply_));
}

void Probe::conclude(bool serves) {
  awaits_reply_ = false;
  reply_.clear();
  if (!serves) socket_ = Fd();
  report_(serves);
}

}  // namespace sluice::redis::sentinel
