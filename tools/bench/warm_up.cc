#include "tools/bench/warm_up.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

#include "tools/bench/driver.h"
#include "tools/bench/segment_watch.h"
#include "tools/cli/errors.h"
#include "tools/cli/usage.h"

namespace sluice::tools {
namespace {

constexpr std::uint64_t kRecycleNsMax = 30 * kSecondNs;
constexpr std::string_view kAwaited = "the nodes reuse segment files";
/// Kept on each thread while filling, beyond what the load itself keeps: what is trimmed is given
/// back a moment later.
constexpr std::uint64_t kSegmentsMore = 2;
/// Large entries fill fast, but each group keeps some dozens of them: with many groups smaller
/// ones.
constexpr std::uint64_t kFillEntryBytesMin = 256, kFillEntryBytesMax = 16u << 10;
constexpr std::uint64_t kFillGroupsBytes = 4u << 20;  // entry bytes, summed over the groups
constexpr std::uint64_t kFillBytesInFlight = 16u << 20;
/// The nodes have so much in memory. To read all entries back from disk would take seconds.
constexpr std::uint64_t kFillComparedBytes = 16u << 20;

/// The threads of a node that have a group. They are the first ones.
std::uint32_t busy_shards(const BenchReport& report) {
  return std::min(report.shards, report.groups);
}

/// Leaves only the newest entries of each group to be compared.
void forget_older(BenchLoad& load, std::uint64_t entry_bytes) {
  const std::uint64_t kept = kFillComparedBytes / entry_bytes / load.acked().size() + 1;
  for (AckedIndex& acked : load.acked())
    if (acked.count() > kept) acked.forget_below(Index(acked.last().value() + 1 - kept));
}

BenchFilling left_by(const BenchLoad& load, std::uint64_t entry_bytes) {
  BenchFilling left{.groups = {}, .entry_bytes = entry_bytes};
  for (const AckedIndex& acked : load.acked())
    left.groups.push_back(acked.count() == 0 ? BenchRetention::Older{}
                                             : BenchRetention::Older{acked.first(), acked.last()});
  return left;
}

/// Appends for kRecycleNsMax at most. Sets report.recycled if each node has recycled a segment.
/// Compares the newest entries.
BenchFilling fill(BenchLoop& loop, BenchSettings& settings, SegmentWatch& watch) {
  BenchReport& report = settings.report;
  const std::uint64_t run_id = loop.random();
  const std::uint64_t entry_bytes =
      std::min(std::clamp(kFillGroupsBytes / report.groups, kFillEntryBytesMin, kFillEntryBytesMax),
               report.batch_bytes_max - 128);
  const auto outstanding = static_cast<std::uint32_t>(kFillBytesInFlight / entry_bytes);
  const std::uint32_t timeout_ms = settings.target.timeout_ms;
  BenchPayload payload(run_id, entry_bytes);
  BenchLoad load({.groups = report.groups,
                  .outstanding = outstanding,
                  .timeout_ms = timeout_ms,
                  .run_id = run_id},
                 payload);
  const BenchRetention retention(
      {.bytes = report.retain_bytes + kSegmentsMore * busy_shards(report) * report.segment_bytes,
       .groups = report.groups,
       .entry_bytes = entry_bytes,
       .outstanding = outstanding});
  BenchDriver driver(loop, load,
                     {.timeout_ms = timeout_ms,
                      .retention = retention,
                      .local = nullptr,
                      .segment_bytes = report.segment_bytes});
  std::optional<std::uint64_t> recycled_ns;
  Histogram ignored;
  const std::uint64_t start_ns = driver.start();
  const BenchDriver::Phase phase{
      .name = "warming up", .begin_ns = start_ns, .length_ns = kRecycleNsMax, .awaited = kAwaited};
  driver.drive(phase, start_ns + kRecycleNsMax, ignored, [&] {
    watch.look();
    if (!watch.all_recycled()) return false;
    const std::uint64_t now_ns = monotonic_ns();
    if (!recycled_ns) recycled_ns = now_ns;
    // Nodes never settle if a trim frees more segments than they keep as spares.
    return watch.all_settled() || now_ns - *recycled_ns >= *recycled_ns - start_ns;
  });
  load.stop();
  driver.drain();
  if (driver.disk_full()) throw Failure(disk_full_text(report));
  BenchFilling left = left_by(load, entry_bytes);
  forget_older(load, entry_bytes);
  driver.verify(payload, report);
  report.recycled = recycled_ns && report.problem.empty();
  return left;
}

}  // namespace

BenchFilling recycle_segments(BenchLoop& loop, BenchSettings& settings) {
  loop.begin_phase(
      fmt::format("warming up until {}, for {} s at most", kAwaited, kRecycleNsMax / kSecondNs));
  const std::uint64_t began_ns = monotonic_ns();
  SegmentWatch watch(loop.nodes()->cluster().shard_directories(busy_shards(settings.report)));
  BenchFilling left = fill(loop, settings, watch);
  std::string reached = "past the first recycled segment";
  if (!watch.all_settled()) reached += ", but new files follow";
  settings.report.warm_up = fmt::format(
      "{:.1f} s, {}; then {:.1f} s of load", static_cast<double>(monotonic_ns() - began_ns) / 1e9,
      settings.report.recycled
          ? reached
          : fmt::format("no segment was recycled within {} s", kRecycleNsMax / kSecondNs),
      settings.warm_up_s);
  return left;
}

}  // namespace sluice::tools
