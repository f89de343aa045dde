// What runs on a listener's thread beside its sockets: timers, and jobs from any thread.
#pragma once

#include <cstdint>
#include <expected>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "engine/config.h"
#include "engine/io/io.h"
#include "tools/listeners/common/mailbox.h"

namespace sluice::listeners {

inline constexpr std::uint64_t kMsNs = 1'000'000;

/// Makes the Io for a listener's thread, of the same kind as those of the node.
///
/// Errors    One line of text.
[[nodiscard]] std::expected<std::unique_ptr<io::Io>, std::string> make_loop_io(
    const Config& config, std::uint32_t busy_poll_us);

class Loop {
 public:
  /// Names a timer: its time, and a number.
  using Timer = std::pair<std::uint64_t, std::uint64_t>;

  explicit Loop(io::Io& io) : io_(io) {}
  /// For an Io that somebody else runs, such as a shard. After `on_news`, the owner of the loop
  /// must make a round: begin_round(), its work, end_round(). It calls neither wait() nor end().
  Loop(io::Io& io, std::function<void()> on_news) : io_(io), on_news_(std::move(on_news)) {}

  [[nodiscard]] io::Io& io() const { return io_; }
  /// Any thread may use it to end a wait().
  [[nodiscard]] io::Waker& waker() const { return shared_->bell; }
  /// A copy of the pointer may outlive the loop.
  [[nodiscard]] const std::shared_ptr<Mailbox>& mailbox() const { return mailbox_; }
  [[nodiscard]] std::uint64_t now_ns() const { return io_.now_ns(); }

  Timer at(std::uint64_t deadline_ns, Job job);
  /// Does nothing if the timer has run.
  void cancel(const Timer& timer) { timers_.erase(timer); }

  /// Runs the jobs that are posted. Returns false if there were none.
  bool run_jobs();
  /// Sleeps until an operation, a job or a timer is due, and runs the handlers and timers. Look for
  /// the news of other threads after each call.
  void wait();
  /// Drops all timers, and runs the Io until no operation is pending. Cancel the others first.
  void end();

  /// A handler has left work for the next round.
  void note_news() const {
    if (on_news_) on_news_();
  }
  void begin_round() { shared_->bell.reset(); }
  void end_round();
  /// Drops all timers. Make rounds without end_round() from then on, until has_ended().
  void cancel_all();
  [[nodiscard]] bool has_ended() const { return !wake_.pending() && !timer_.pending(); }

 private:
  struct Shared {
    explicit Shared(io::Io& its_io) : waker(its_io.make_waker()) {}
    const std::unique_ptr<io::Waker> waker;
    Bell bell{*waker};
    Mailbox mailbox{bell};
  };

  // NOLINTNEXTLINE(readability-make-member-function-const): a completion needs this type
  void on_wake(std::int32_t) { note_news(); }
  void on_timer(std::int32_t result);

  io::Io& io_;
  const std::function<void()> on_news_;
  const std::shared_ptr<Shared> shared_ = std::make_shared<Shared>(io_);
  const std::shared_ptr<Mailbox> mailbox_{shared_, &shared_->mailbox};
  std::map<Timer, Job> timers_;
  std::uint64_t timer_count_ = 0;
  std::uint64_t armed_ns_ = 0;
  io::Completion wake_ = io::Completion::bind<&Loop::on_wake>(this);
  io::Completion timer_ = io::Completion::bind<&Loop::on_timer>(this);
};

}  // namespace sluice::listeners
