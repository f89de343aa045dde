// One load of a benchmark under way: keeps it going, shows how far it is, trims behind it, and
// reads back what it got acknowledged.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/bench/load.h"
#include "tools/bench/local.h"
#include "tools/bench/loop.h"
#include "tools/bench/payload.h"
#include "tools/bench/report.h"
#include "tools/bench/retention.h"
#include "tools/bench/session.h"
#include "tools/cli/histogram.h"

namespace sluice::tools {

inline constexpr std::uint64_t kSecondNs = 1'000'000'000;

class BenchDriver {
 public:
  struct Options {
    std::uint32_t timeout_ms = 5000;
    std::optional<BenchRetention> retention;  // none: nothing is trimmed
    std::unique_ptr<BenchLocal> local;        // if the load runs in the node of this process
    std::uint64_t segment_bytes = 0;          // of the run's own nodes; 0: a given cluster
    std::unique_ptr<BenchSession> session{};  // without it and `local`: the loop's clients
  };
  /// The phase that a terminal shows, with its progress.
  struct Phase {
    std::string_view name;
    std::uint64_t begin_ns = 0;
    std::uint64_t length_ns = 0;
    /// A phase without a length lasts while these entries are acknowledged.
    std::uint64_t entries_before = 0, entries = 0;
    /// If set, the phase ends with this event, and `length_ns` is only its limit.
    std::string_view awaited{};
  };

  /// `loop` and `load` outlive the driver.
  BenchDriver(BenchLoop& loop, BenchLoad& load, Options options);

  /// Entries are due from now on. Returns that time.
  std::uint64_t start();
  /// Turns the loop with the load going until `until_ns`, or until `enough` says so (asked a few
  /// times a second), or until the disk of the run's own nodes is full. Adds the latencies to
  /// `latency`.
  void drive(const Phase& phase, std::uint64_t until_ns, Histogram& latency,
             const std::function<bool()>& enough = {});
  /// Waits for all answers. The load belongs to this thread from then on.
  void drain();
  /// The nodes cannot make another segment, and entries are refused or wait.
  [[nodiscard]] bool disk_full() const { return disk_full_; }
  /// After drain(): compares all that the load got acknowledged, and puts the result into `report`.
  void verify(BenchPayload& payload, BenchReport& report);

  /// Precondition: the load goes through one, and is not drained.
  [[nodiscard]] BenchSession& session() const { return *options_.session; }
  /// Runs `what` on the thread that the load belongs to: this one, or that of the node's shard.
  void at_load(const std::function<void()>& what) const;
  [[nodiscard]] std::uint64_t acknowledged();
  void take_recent(Histogram& into);
  /// The last acknowledged index of each group; 0: none.
  [[nodiscard]] std::vector<Index> ends();
  /// Entries of this load that were trimmed.
  [[nodiscard]] std::uint64_t trimmed() const { return trimmed_; }

 private:
  void submit(std::uint64_t now_ns);
  void hand_to_clients(std::uint64_t now_ns);
  void trim_old();
  void look_at_disk();
  void show(const Phase& phase, const Histogram& recent, double entries_per_s,
            std::uint64_t acknowledged);

  BenchLoop& loop_;
  BenchLoad& load_;
  Options options_;
  std::vector<std::pair<std::size_t, Index>> to_trim_;
  std::uint64_t trimmed_ = 0;
  std::uint64_t acknowledged_seen_ = 0;  // by look_at_disk()
  std::uint64_t progress_ns_ = 0;        // when that grew last
  bool disk_full_ = false;
};

}  // namespace sluice::tools
