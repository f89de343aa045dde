// The load: makes entries in a stream, seals them into batches, and measures the time until they
// are committed. It runs in the leader, or in a client.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <deque>
#include <nlohmann/json.hpp>
#include <string>
#include <vector>

#include "bench/floor/batch.h"
#include "bench/floor/byte_ring.h"
#include "bench/floor/disk.h"
#include "bench/floor/options.h"
#include "tools/cli/histogram.h"

namespace sluice::floor {

/// The size of a stream that holds all entries in flight.
[[nodiscard]] std::uint64_t ring_bytes(const Options& options);

class Load {
 public:
  /// A process whose time is reported.
  struct Process {
    std::string name;
    pid_t pid;
  };
  /// The end of a batch.
  struct Boundary {
    std::uint64_t end;
    std::uint64_t end_sequence;
  };

  /// `disk`: the one whose writes are reported; may be null. It and `stream` outlive the load.
  Load(const Options& options, const ByteRing& stream, std::vector<Process> processes,
       const Disk* disk);

  /// The warm-up begins.
  void start();
  /// Call it once per loop. All entries below `committed` are committed.
  void advance(std::uint64_t committed, std::uint64_t now_ns);
  /// Makes the entries that are due. The stream before `released_end` may be overwritten.
  void generate(std::uint64_t now_ns, std::uint64_t released_end);
  /// Closes the open batch, if there is one.
  void seal();
  /// Returns true if generate() has another part of a closed loop at once.
  [[nodiscard]] bool has_next_part() const {
    return !open_loop() && phase_ != Phase::kDraining && may_make_entry();
  }
  /// The time until an entry is due; 0: wait for a completion.
  [[nodiscard]] std::uint64_t wait_ns(std::uint64_t now_ns) const;
  /// Returns true if the measurement is over, and no further entry will be made.
  [[nodiscard]] bool finished() const;
  [[nodiscard]] nlohmann::ordered_json report() const;

  /// Of the stream, the open batch included.
  [[nodiscard]] std::uint64_t end() const { return end_; }
  [[nodiscard]] std::uint64_t next_sequence() const { return next_sequence_; }
  /// The sealed batches. The caller removes those that it has dealt with.
  [[nodiscard]] std::deque<Boundary>& sealed() { return sealed_; }

 private:
  /// Entries of a closed loop that were made at the same moment.
  struct Cohort {
    std::uint64_t end_sequence;
    std::uint64_t made_ns;
  };
  /// Counters at one moment.
  struct Snapshot {
    std::uint64_t at_ns = 0;
    std::uint64_t committed = 0;
    std::uint64_t writes = 0;
    std::uint64_t written_bytes = 0;
    std::uint64_t batches = 0;
    std::vector<std::uint64_t> cpu_ns;  // by process
    std::uint64_t machine_busy_ns = 0;
  };
  enum class Phase { kWarmUp, kMeasuring, kDraining };

  void change_phase(std::uint64_t now_ns);
  void record(std::uint64_t first, std::uint64_t end, std::uint64_t now_ns);
  void make_entry();
  [[nodiscard]] bool may_make_entry() const;
  [[nodiscard]] bool open_loop() const { return options_.rate > 0; }
  [[nodiscard]] std::uint64_t due_ns(std::uint64_t sequence) const;
  [[nodiscard]] Snapshot snapshot(std::uint64_t now_ns) const;

  Options options_;
  const ByteRing& stream_;
  std::vector<Process> processes_;
  const Disk* disk_;
  std::vector<std::byte> source_;  // what each entry is a copy of

  std::uint64_t end_ = 0;         // of the stream, the open batch included
  std::uint64_t open_begin_ = 0;  // where the header of the open batch will be
  std::uint32_t open_entries_ = 0;
  std::uint64_t released_end_ = 0;
  std::uint64_t next_sequence_ = 0;
  std::uint64_t batches_ = 0;
  std::deque<Boundary> sealed_;
  std::uint64_t committed_ = 0;  // all entries below

  Phase phase_ = Phase::kWarmUp;
  std::uint64_t start_ns_ = 0;
  std::uint64_t measure_ns_ = 0;  // when measuring begins, and ends
  std::uint64_t stop_ns_ = 0;
  std::deque<Cohort> cohorts_;
  Snapshot begin_;
  Snapshot done_;
  std::uint64_t unsent_ = 0;
  tools::Histogram latency_ns_;
};

}  // namespace sluice::floor
