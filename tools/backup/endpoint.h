// A cluster that an option of backup or copy names: its link, its failures and its rate limit.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "tools/cli/errors.h"
#include "tools/client/link.h"

namespace sluice::tools::backup {

/// The same request may succeed later.
struct Unavailable : Failure {
  using Failure::Failure;
};
struct NoSuchGroup : Failure {
  using Failure::Failure;
};

/// So many requests about groups are under way at once.
inline constexpr std::size_t kQuestionsMax = 256;
/// So many reads fit into one request.
inline constexpr std::size_t kReadsMax = 1024;

class Endpoint {
 public:
  /// `option` names the cluster in messages. Reads take at most `bytes_per_s`; 0: no limit.
  Endpoint(const ClusterOptions& cluster, std::string option, std::uint64_t bytes_per_s = 0);
  /// A second cluster on the Io of `first`, which outlives it. A task can then wait for both, and
  /// either one runs it.
  Endpoint(Endpoint& first, const ClusterOptions& cluster, std::string option);
  /// A cluster that somebody else has opened, so pause() must not be called. Without `is_stopped`
  /// its owner runs the tasks, and run() must not be called either.
  Endpoint(admin::Cluster& cluster, std::string option, std::function<bool()> is_stopped = {});
  ~Endpoint();

  [[nodiscard]] admin::Cluster& cluster() const { return cluster_; }
  [[nodiscard]] const std::string& option() const { return option_; }
  [[nodiscard]] std::uint64_t wall_ns() const { return cluster().io().wall_ns(); }

  /// Throws Stopped after a signal, and what the task throws: see fail().
  template <class T>
  T run(admin::Task<T> task) {
    while (!task.done()) turn();
    return task.result();
  }
  /// Runs the tasks for this time, or until `ends` is true.
  void pause(std::uint64_t ns, const bool& ends = false);
  [[nodiscard]] bool stopped() const {
    return is_stopped_ ? is_stopped_() : first_.link_->stopped();
  }
  /// After Stopped, run() works again until this time of monotonic_ns().
  void go_on_until(std::uint64_t deadline_ns) { first_.grace_ns_ = deadline_ns; }

  [[nodiscard]] std::string explain(Errc code, std::optional<GroupId> group = {}) const;
  /// Throws Unavailable, NoSuchGroup or another Failure.
  [[noreturn]] void fail(Errc code, std::optional<GroupId> group = {}) const;
  void check(Errc code, std::optional<GroupId> group = {}) const {
    if (code != Errc::kOk) fail(code, group);
  }
  /// From now on, another cluster at these addresses is no mistake in the options.
  void note_answer() { has_answered_ = true; }

  [[nodiscard]] std::uint32_t read_bytes_max() const;
  /// Returns how much the reads that are under way may bring together.
  [[nodiscard]] std::uint64_t ahead_bytes_max() const;
  /// Pauses for the time that these bytes take at the rate limit.
  void throttle(std::size_t bytes) { run(pay(bytes)); }
  admin::Task<> pay(std::size_t bytes);

  struct Release {
    std::size_t bytes;
    void operator()(Endpoint* at) const { at->reserved_bytes_ -= bytes; }
  };
  using Reservation = std::unique_ptr<Endpoint, Release>;
  /// Waits until few bytes are under way, so that requests for many groups neither fill the memory
  /// nor run out of time behind each other.
  admin::Task<Reservation> reserve(std::size_t bytes);

 private:
  void turn();

  const std::string option_;
  const std::uint64_t bytes_per_s_;
  std::uint64_t paid_ns_ = 0;   // the bytes that were read take until then
  std::uint64_t grace_ns_ = 0;  // a stop signal counts from then on
  bool has_answered_ = false;
  std::size_t reserved_bytes_ = 0;
  Endpoint& first_ = *this;
  std::optional<Link> link_;             // of a first one
  Endpoint* second_ = nullptr;           // of a first one
  std::unique_ptr<admin::Cluster> own_;  // of a second one
  admin::Cluster& cluster_;
  const std::function<bool()> is_stopped_{};  // of one without a link
  admin::Task<bool> stop_check_;              // likewise
};

}  // namespace sluice::tools::backup
