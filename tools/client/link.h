// The one client of a command. It runs the tasks of engine/admin, and a data path can share it.
//
//   Link link(cluster_);
//   const client::MembersOutcome members = link.must(admin::promote(link.cluster(), node));
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include "engine/admin/cluster.h"
#include "engine/io/make_io.h"
#include "tools/cli/errors.h"
#include "tools/cli/stop_signal.h"
#include "tools/client/cluster_options.h"

namespace sluice::tools {

using admin::Task;

/// Returns the value, or throws Failure.
template <class T>
T checked(client::Outcome<T> outcome) {
  if (!outcome) throw Failure(outcome.error().message);
  if constexpr (!std::is_void_v<T>) return *std::move(outcome);
}

/// Throws Failure.
[[nodiscard]] std::unique_ptr<io::Io> open_io(const io::IoOptions& options = {});

/// While it lives, SIGINT and SIGTERM stop it, and not the process (StopSignal).
class Link {
 public:
  /// `data_path` is that of admin::Cluster::Options. Throws Failure (no descriptors) or UsageError
  /// (a bad address or login).
  explicit Link(const ClusterOptions& options, client::Events* data_path = nullptr);
  ~Link();
  Link(const Link&) = delete;
  Link& operator=(const Link&) = delete;

  [[nodiscard]] admin::Cluster& cluster() const { return *cluster_; }
  [[nodiscard]] const ClusterOptions& options() const { return options_; }

  /// Returns the result of the task. After a signal it throws Stopped, or a Failure with the text
  /// `if_stopped`. To clean up after a signal, call cluster().run().
  template <class T>
  T run(Task<T> task, const char* if_stopped = nullptr) {
    while (!task.done()) turn_unless_stopped(if_stopped);
    return task.result();
  }
  /// The same for an operation that can fail: it throws its error as a Failure.
  template <class T>
  T must(Task<client::Outcome<T>> task, const char* if_stopped = nullptr) {
    return checked(run(std::move(task), if_stopped));
  }

  /// True if SIGINT or SIGTERM has arrived.
  [[nodiscard]] bool stopped() const { return stop_.stopped(); }
  /// As admin::last_refusal().
  [[nodiscard]] std::string refusal() const;

  // The loop of a data path.

  [[nodiscard]] client::Client& client() const { return cluster_->client(); }
  [[nodiscard]] io::Io& io() const { return *io_; }
  /// Sends the requests, waits for an answer, wake(), a timer or a signal, and runs the handlers.
  void turn() { cluster_->turn(); }
  /// Ends the wait of turn(). Any thread may call it.
  void wake() { waker_->wake(); }
  /// turn() returns at least this often from now on. 0: no longer.
  void set_tick_ms(std::uint32_t tick_ms);
  /// turn() returns at this time of monotonic_ns() at the latest. The earliest one counts.
  void wake_at(std::uint64_t deadline_ns);

 private:
  static constexpr std::uint64_t kNever = ~std::uint64_t{0};

  void turn_unless_stopped(const char* if_stopped);
  void on_wake(std::int32_t result);
  void on_tick(std::int32_t result);
  void on_deadline(std::int32_t result);

  const ClusterOptions options_;
  std::unique_ptr<io::Io> io_;
  std::unique_ptr<io::Waker> waker_;
  StopSignal stop_;  // its thread calls waker_, so it ends before that
  std::unique_ptr<admin::Cluster> cluster_;
  bool closing_ = false;
  std::uint32_t tick_ms_ = 0;
  std::uint64_t deadline_ns_ = kNever;
  io::Completion wake_{io::Completion::bind<&Link::on_wake>(this)};
  io::Completion tick_{io::Completion::bind<&Link::on_tick>(this)};
  io::Completion deadline_{io::Completion::bind<&Link::on_deadline>(this)};
};

}  // namespace sluice::tools
