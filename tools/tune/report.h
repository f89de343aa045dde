// The result of `sluice tune`: for people and for scripts.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/cli/json_fwd.h"
#include "tools/tune/disk_facts.h"
#include "tools/tune/disk_probe.h"
#include "tools/tune/result.h"

namespace sluice::tools {

/// The most nodes that tune and bench start themselves.
inline constexpr std::uint32_t kTuneNodesMax = 7;

/// What only a search on a running cluster has.
struct TuneClusterReport {
  std::string name;
  std::string why_policy_stays{};  // empty: the fsync policies may be compared
  std::string config_set{};        // the command for the chosen settings; empty: none is needed
  bool applied = false;
};

struct TuneReport {
  TuneGoal goal;
  std::uint64_t entry_bytes = 256, entry_bytes_max = 0;  // as in TuneStart
  std::string load_lines{};  // the user's further options for the load, in TOML
  bool has_own_content = false;
  std::uint32_t groups = 0;  // 0: one for each shard
  std::uint32_t nodes = 3;
  std::uint32_t shards = 1;
  double seconds_each = 0;  // measured at each point
  bool complete = false;    // neither stopped nor out of time
  DiskFacts disk;
  std::vector<ProbeResult> probes;
  std::vector<TuneResult> results;  // one for each point
  std::size_t chosen = 0;           // position in `results`
  std::vector<TuneResult> codecs;   // the chosen point with entries of JSON and each of kTuneCodecs
  TunePoint usual;                  // as in TuneStart
  std::optional<TuneClusterReport> cluster;  // with it, the disk is not probed

  [[nodiscard]] TuneStart start() const { return {entry_bytes, usual, entry_bytes_max}; }
};

/// "p99 at most 5 ms" or "most throughput".
[[nodiscard]] std::string goal_text(const TuneGoal& goal);
/// "3 nodes on MACHINE" or "3 nodes of cluster orders".
[[nodiscard]] std::string tuned_nodes_text(const TuneReport& report, std::string_view machine);
/// The goal is met by what was chosen.
[[nodiscard]] bool is_met(const TuneReport& report);

/// Throughput against p99 as characters: `*` what was chosen, `o` points that no other one beats in
/// both, `.` the rest.
[[nodiscard]] std::string curve_text(const TuneReport& report);
/// The curve, a table of the points, and the verdicts.
[[nodiscard]] std::string tune_text(const TuneReport& report);
[[nodiscard]] Json tune_json(const TuneReport& report);

}  // namespace sluice::tools
