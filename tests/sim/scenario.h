// One run of the simulator, as values: the cluster, the workload, and the faults with their times.
// A seed draws one; a file holds one; the shrinker makes smaller ones.
#pragma once

#include <cstdint>
#include <expected>
#include <string>
#include <string_view>
#include <vector>

#include "engine/simulator/world.h"

namespace sluice::sim {

/// What goes wrong. a and b are machines: nodes from 0, then clients.
enum class FaultKind : std::uint8_t {
  kKill,       // process a is killed, started again at `until`
  kPower,      // machine a loses power, comes back at `until`; amount 1: waits for a moment at
               // which durable writes to two of its files are on their way (S32)
  kStop,       // process a is asked to stop, started again at `until`
  kPause,      // process a stands still
  kCut,        // nothing passes from a to b
  kReset,      // connections between a and b break; amount 1: only one side hears of it
  kSlow,       // from a to b: `amount` us more latency
  kNarrow,     // from a to b: `amount` bytes a millisecond
  kFlip,       // from a to b: `amount` of a million segments arrive with a wrong bit
  kShortIo,    // from a to b: `amount` of a million sends and receives are short
  kDiskStall,  // disk a completes nothing
  kDiskFull,   // disk a has `amount` blocks left
  kDiskShort,  // `amount` of a million transfers of disk a are short
  kReadError,  // of disk a, per million; likewise:
  kWriteError,
  kSyncError,
  kMisdirectedWrite,
  kMisdirectedRead,
  kFlipOnRead,
  kRot,       // a sector of a segment of disk a is damaged, or of the file that `amount` names
  kWipe,      // disk a is replaced by an empty one; the node is down from `at` to `until`
  kOldDisk,   // machine a loses power at `until` and its disk comes back as it was at `at`, if
              // all others hold by then whatever it knew
  kIsolate,   // nothing passes between a and the other nodes; clients still reach it
  kPair,      // nothing passes between a and b and the other nodes; clients still reach them
  kMute,      // what a says to the other nodes is `amount` us late; it hears them as before
  kTamper,    // machine a loses power, comes back at `until`, and somebody handled its files
  kDecay,     // `amount` tries to flip a bit that the cluster must survive, on any disk (decay.h)
  kRollback,  // as kOldDisk, as soon as all others can tell, or at once with Scenario::strict.
              // Node b is killed then, for `amount` ms
  kUnmount,   // the nodes get --cluster-identity; those with a bit in `amount` have empty disks
};
inline constexpr std::size_t kFaultKinds = 29;

/// In Fault::a: the node that leads group (a - kLeaderOf) at that time; node 0 while none does.
inline constexpr std::size_t kLeaderOf = 1000;
/// The node that wins the next election of group (a - kNextLeaderOf): the fault waits for it,
/// begins within moments of it, and lasts as long as it was to last.
inline constexpr std::size_t kNextLeaderOf = 2000;

/// In Fault::amount of kRot: a summary, the producers' checkpoint, the segment that takes chunks,
/// a digest.
inline constexpr std::uint64_t kRotSummary = 1, kRotProducers = 2, kRotNewest = 3, kRotDigest = 4;

/// Of a node, with Scenario::threads.
inline constexpr std::uint32_t kDrawnShardsMax = 4;

struct Fault {
  FaultKind kind{};
  Time at = 0, until = 0;
  std::size_t a = 0, b = 0;
  std::uint64_t amount = 0;
};

struct Scenario {
  std::uint64_t seed = 0;
  bool liveness = false;

  std::uint32_t nodes = 3, shards = 1, groups = 1, clients = 2;
  std::string fsync = "always";
  std::uint32_t tick_ms = 20, election_ms = 400, heartbeat_ms = 100;
  std::uint32_t batch_bytes_max = 4096;
  std::uint64_t segment_bytes = 64u << 10;
  std::uint32_t writes_inflight_max = 4;
  std::uint64_t inflight_bytes_max = 64u << 10, uncommitted_bytes_max = 128u << 10;
  std::uint64_t catch_up_bytes_per_s_min = 128u << 20;
  std::uint32_t latency_us = 50;
  std::uint32_t disk_us = 150;        // a durable write,
  std::uint32_t disk_us_per_kib = 0;  // and so much more for its size
  std::uint32_t clock_ppm = 0;        // how far clocks run apart

  std::uint32_t writers = 0;
  std::uint32_t producers = 2, interval_us = 5000, burst = 4, entry_bytes_max = 200, window = 32;
  std::uint64_t operations_max = 1'000'000;
  bool plain = true, named = true, reads = true, trims = false;
  std::uint32_t producers_max = 1024;  // that a group remembers in full
  bool locals = false;                 // clients in the nodes' processes, one a shard
  bool brief = false;                  // their producers hear late, end soon, and others begin
  bool transfers = false;              // clients move leaderships
  bool spread = false;        // nodes ask for the leaderships of the groups that prefer them
  bool full_disks = false;    // in the end every disk is full, until logs are trimmed
  bool passing = false;       // groups are created and deleted (passing_groups.h)
  bool threads = false;       // nodes have other numbers of shards, and starts change them
  bool rests_early = false;   // as among many groups
  std::uint32_t idle_ms = 0;  // groups are idle after this time without use; 0: never
  bool overlaps_writes = false, spaces_writes = false;  // small ones, without trials
  bool compression = false;  // all clients but the first compress their batches
  bool counted = false;      // logs are counted, and have idempotent producers (counted_producer.h)
  bool strict = false;       // Config::strict_start
  bool incident = false;     // the run is one of incidents.h
  bool upgrades = true;      // the new cluster activates the newest feature by itself
  std::uint32_t retain_ms = 0, retain_kib = 0;  // how much of a log stays; 0: no bound
  std::uint32_t reserve_segments = 0;           // with full_disks; 0: large, for small segments
  std::uint32_t scrub_ms = 0;                   // the period of scrubbing; 0: as by default
  std::uint32_t move_ms = 0;  // the longest pause between two wishes of a group; 0: none is placed
  std::uint32_t settings_ms = 0;   // the longest pause between two changes of settings; 0: none
  bool weak_settings = false;      // they and the nodes' own options can name weak fsync policies
  bool outages = false;            // the run is that of outages.h
  std::uint32_t episodes = 0;      // not 0: the run is that of operations.h, with a bit for each
  std::uint32_t wrong_clock = 0;   // the node whose clock is wrong, from 1; 0: none
  std::int64_t clock_error_s = 0;  // by so much

  // Bottlenecks, in runs without faults (run_bottlenecks.cc). 0: none.
  std::uint32_t link_bytes_per_ms = 0;  // between all nodes
  std::uint32_t slow_disk_ms = 0;       // a write on the node that leads group 0
  bool slow_names = false;              // not its writes take so long, but renames and the like

  Time faults_end = 5 * kSecond;
  std::vector<Fault> faults;

  /// More events than this: something runs in circles.
  std::uint64_t events_max = 20'000'000;

  /// The nodes whose disks may lie: a minority, so that a good copy of everything is left.
  std::uint32_t liars = 0;  // bit per node
};

struct DrawOptions {
  bool liveness = false;
  bool calm = false;         // no faults: for measuring
  bool bottlenecks = false;  // no faults, but slow links or one slow disk
  bool damage = false;       // always with damage on disk, and restarts behind it
  bool threads = false;      // always with different and changing numbers of shards
  bool admission = false;    // always with old copies and missing disks
  bool incidents = false;    // always one of incidents.h
  bool full_disks = false;   // always with full disks in the end, and the reserves of users
  bool moves = false;        // always with placed groups that move
  bool settings = false;     // always with settings and demands that change
  bool operations = false;   // always the run of operations.h
  bool idle = false;         // always with groups that are idle between their requests
};

[[nodiscard]] inline bool has_weak_policies(const Scenario& scenario) {
  return scenario.fsync != "always" || scenario.weak_settings;
}

/// The scenario that is `seed`.
[[nodiscard]] Scenario draw_scenario(std::uint64_t seed, const DrawOptions& options);

/// A line per setting and per fault; parse_scenario() reads it back.
[[nodiscard]] std::string to_text(const Scenario& scenario);
[[nodiscard]] std::expected<Scenario, std::string> parse_scenario(std::string_view text);
[[nodiscard]] std::string to_text(const Fault& fault);

}  // namespace sluice::sim
