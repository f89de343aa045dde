// A cluster that an option of backup or copy names: its link, its failures and its rate limit.
#pragma once

#include <cstddef>
#include <cstdint>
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

class Endpoint {
 public:
  /// `option` names the cluster in messages. Reads take at most `bytes_per_s`; 0: no limit.
  Endpoint(const ClusterOptions& cluster, std::string option, std::uint64_t bytes_per_s = 0);

  [[nodiscard]] admin::Cluster& cluster() const { return link_.cluster(); }
  [[nodiscard]] const std::string& option() const { return option_; }
  [[nodiscard]] std::uint64_t wall_ns() const { return link_.io().wall_ns(); }

  /// Throws Stopped after a signal, and what the task throws: see fail().
  template <class T>
  T run(admin::Task<T> task) {
    while (!task.done()) turn();
    return task.result();
  }
  void pause(std::uint64_t ns);
  [[nodiscard]] bool stopped() const { return link_.stopped(); }
  /// After Stopped, run() works again until this time of monotonic_ns().
  void go_on_until(std::uint64_t deadline_ns) { grace_ns_ = deadline_ns; }

  [[nodiscard]] std::string explain(Errc code, std::optional<GroupId> group = {}) const;
  /// Throws Unavailable, NoSuchGroup or another Failure.
  [[noreturn]] void fail(Errc code, std::optional<GroupId> group = {}) const;
  void check(Errc code, std::optional<GroupId> group = {}) const {
    if (code != Errc::kOk) fail(code, group);
  }
  /// From now on, another cluster at these addresses is no mistake in the options.
  void note_answer() { has_answered_ = true; }

  [[nodiscard]] std::uint32_t read_bytes_max() const;
  /// Pauses for the time that these bytes take at the rate limit.
  void throttle(std::size_t bytes);

 private:
  void turn();

  const std::string option_;
  const std::uint64_t bytes_per_s_;
  std::uint64_t paid_ns_ = 0;   // the bytes that were read take until then
  std::uint64_t grace_ns_ = 0;  // a stop signal counts from then on
  bool has_answered_ = false;
  Link link_;
};

}  // namespace sluice::tools::backup
