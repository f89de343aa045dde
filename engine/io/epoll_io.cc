#include "engine/io/epoll_io.h"

#include <sched.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "engine/io/clock.h"

namespace sluice::io {

Result<std::unique_ptr<Io>> EpollIo::make(std::uint64_t busy_poll_ns, int& error) {
  std::unique_ptr<EpollIo> io(new EpollIo(busy_poll_ns));
  const int bell = io->files_.bell();
  if (bell >= 0) io->epoll_ = ::epoll_create1(EPOLL_CLOEXEC);
  if (io->epoll_ >= 0) io->alarm_ = ::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC);
  if (io->alarm_ >= 0 && io->add_own(io->alarm_) && io->add_own(bell)) return io;
  error = bell < 0 ? -bell : errno;
  return fail(Errc::kIo);
}

EpollIo::EpollIo(std::uint64_t busy_poll_ns) : busy_poll_(busy_poll_ns) {
  // Chance decides how many operations end in one round, so warm-up would not find these sizes.
  reserve_ready(events_.size());
  ended_.reserve(events_.size());
  changed_.reserve(events_.size());
}

/// Each expiry and each write is an edge, so nobody has to read these descriptors.
bool EpollIo::add_own(int fd) const {
  epoll_event event{.events = EPOLLIN | EPOLLET, .data = {.fd = fd}};
  return ::epoll_ctl(epoll_, EPOLL_CTL_ADD, fd, &event) == 0;
}

EpollIo::~EpollIo() {
  end_tenants_and_orphans();
  if (alarm_ >= 0) ::close(alarm_);
  if (epoll_ >= 0) ::close(epoll_);
}

void EpollIo::run_once() {
  end_late_gathering();
  files_.submit();
  submit_changed();
  for (const epoll_event& event : may_block() ? wait() : take_events(0)) on_event(event);
  if (!ended_.empty()) busy_poll_.on_completion();
  for (const Ended& ended : ended_) settle(*ended.completion, ended.result);
  ended_.clear();
  now_ns_ = clock_ns(CLOCK_MONOTONIC);
  expire_timers();
  run_ready();
}

bool EpollIo::may_block() {
  if (has_ready() || !ended_.empty()) return false;
  const std::uint64_t deadline_ns = next_deadline_ns();
  if (deadline_ns <= now_ns_) return false;
  if (deadline_ns >= alarm_ns_) return true;  // an earlier alarm stays, and wakes for nothing
  itimerspec time{};
  time.it_value.tv_sec = static_cast<time_t>(deadline_ns / 1'000'000'000);
  time.it_value.tv_nsec = static_cast<long>(deadline_ns % 1'000'000'000);
  SLUICE_CHECK(::timerfd_settime(alarm_, TFD_TIMER_ABSTIME, &time, nullptr) == 0);
  alarm_ns_ = deadline_ns;
  return true;
}

std::span<const epoll_event> EpollIo::wait() {
  if (!busy_poll_.enabled()) return take_events(-1);
  const std::uint64_t begin_ns = clock_ns(CLOCK_MONOTONIC);
  std::span<const epoll_event> events;
  while (events.empty() && clock_ns(CLOCK_MONOTONIC) - begin_ns < busy_poll_.window_ns()) {
    events = take_events(0);
    if (events.empty()) ::sched_yield();  // a thread of files_ may wait for this core
  }
  busy_poll_.on_polled(clock_ns(CLOCK_MONOTONIC) - begin_ns);
  if (events.empty()) events = take_events(-1);
  busy_poll_.on_waited(clock_ns(CLOCK_MONOTONIC) - begin_ns);
  return events;
}

std::span<const epoll_event> EpollIo::take_events(int timeout_ms) {
  const int count =
      ::epoll_wait(epoll_, events_.data(), static_cast<int>(events_.size()), timeout_ms);
  SLUICE_CHECK(count >= 0 || errno == EINTR);
  // After SIGSTOP and SIGCONT, the messages that came meanwhile count before the timers.
  if (count < 0 && timeout_ms != 0) return take_events(0);
  return {events_.data(), static_cast<std::size_t>(std::max(count, 0))};
}

void EpollIo::on_event(const epoll_event& event) {
  const int fd = event.data.fd;
  if (fd == files_.bell()) return take_jobs();
  if (fd == alarm_) {
    alarm_ns_ = kNoAlarm;
    return;
  }
  // The event may be left over from a cancelled operation. Then a system call says EAGAIN.
  Watch& watch = watch_of(fd);
  watch.armed = 0;
  const bool is_broken = (event.events & (EPOLLERR | EPOLLHUP)) != 0;
  try_waiting(watch, is_broken ? EPOLLIN | EPOLLOUT : event.events);
  if (!watch.waiting.empty()) mark_changed(fd);
}

void EpollIo::settle(Completion& completion, std::int32_t result) {
  const Kind what = kind(completion);
  if (what == Kind::kConnect) {
    const Dialer::Id id = completion.io_state[kDetail];
    if (dialer_.tries_next(id, result)) return add_waiting(completion, dialer_.socket(id));
    result = dialer_.end(id, result);
  } else if (what == Kind::kOpenDirectory || what == Kind::kOpenInUse) {
    result = on_opened(completion, result);
  } else if (what == Kind::kRecv || what == Kind::kSend || what == Kind::kSendMessage) {
    busy_poll_.on_transferred(result);
  }
  make_ready(completion, result);
}

void EpollIo::cancel_in_kernel(Completion& completion) {
  if (event_of(completion) == 0) return;  // an operation on a file ends with its result
  Watch& watch = watches_[completion.io_state[kFd]];
  watch.waiting.erase(std::ranges::find(watch.waiting, &completion));
  if (watch.waiting.empty()) watch.armed = 0;
  if (kind(completion) == Kind::kConnect) dialer_.give_up(completion.io_state[kDetail]);
  settle(completion, -ECANCELED);
}

EpollIo::Watch& EpollIo::watch_of(int fd) {
  SLUICE_CHECK(fd >= 0);
  const auto index = static_cast<std::size_t>(fd);
  if (index >= watches_.size()) watches_.resize(index + 1);
  return watches_[index];
}

}  // namespace sluice::io
