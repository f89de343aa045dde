#include "engine/state/room_rules.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "segments/snapshot_file.h"

namespace sluice::state {
namespace {

std::uint64_t excess(std::uint64_t bytes, std::uint64_t over) {
  return bytes - std::min(bytes, over);
}

std::uint64_t positive_part(std::int64_t bytes) {
  return static_cast<std::uint64_t>(std::max<std::int64_t>(bytes, 0));
}

}  // namespace

std::uint64_t LogSizes::next_file_bytes() const {
  const std::uint64_t bytes = snapshot_bytes + backlog_bytes;
  return bytes != 0 ? segments::snapshot_file_bytes(bytes) : 0;
}

std::uint64_t LogSizes::owed_bytes() const { return excess(next_file_bytes(), file_bytes); }

bool LogSizes::is_worth_a_snapshot() const {
  constexpr std::uint64_t kWrittenPerFreedByte = 64;
  return backlog_bytes > 0 && backlog_bytes >= snapshot_bytes / kWrittenPerFreedByte;
}

std::uint64_t DiskRoom::share_bytes() const { return free_bytes / 4 / logs; }

std::uint64_t DiskRoom::extra_bytes_max() const {
  return std::max(share_bytes(), positive_part(room_bytes) / 4);
}

/// A backlog may have four times the room that is left. So the longest ones stop first, and some
/// room stays for the others (Choudhury and Hahne, "Dynamic Queue Length Thresholds for
/// Shared-Memory Packet Switches", 1998). Each new byte takes room twice: in the log, and in the
/// next file.
std::uint64_t credit_of(const LogSizes& log, const DiskRoom& disk) {
  constexpr std::uint64_t kBacklogPerRoom = 4;
  const std::uint64_t by_room =
      excess(kBacklogPerRoom * positive_part(disk.room_bytes), log.backlog_bytes) /
      (1 + 2 * kBacklogPerRoom);
  // On a disk that others have filled, the log goes round in its segments and its spare file.
  const std::uint64_t by_spare =
      std::min(excess(log.file_bytes, log.next_file_bytes()),
               excess(disk.segment_bytes / 2 / disk.logs, log.backlog_bytes));
  return std::max({by_room, by_spare, excess(disk.share_bytes(), log.backlog_bytes)});
}

std::uint64_t credit_of_majority(std::span<std::uint64_t> credits, std::size_t majority) {
  if (credits.empty()) return kAnyBytes;
  std::ranges::sort(credits, std::greater<>());
  return credits[std::min(majority, credits.size()) - 1];
}

std::int64_t CreditPace::grant(std::uint64_t credit_bytes, std::int64_t left_bytes,
                               std::uint64_t point, std::uint64_t now_ns) {
  // After 10,000 times this time, a tenth of the credit is left.
  constexpr double kFirstNs = 50e6, kSlowdown = 4;
  const auto burst_bytes = static_cast<std::int64_t>((credit_bytes + 1) / 2);
  const auto passed_ns = static_cast<double>(now_ns - std::exchange(granted_ns_, now_ns));
  const bool is_new_point = std::exchange(point_, point) != point;
  if (!std::exchange(runs_, true) || is_new_point) {
    began_ns_ = now_ns;
    return burst_bytes;
  }
  const double part = passed_ns / kSlowdown / (kFirstNs + static_cast<double>(now_ns - began_ns_));
  const auto new_bytes = static_cast<std::int64_t>(part * static_cast<double>(credit_bytes));
  return std::min(burst_bytes, left_bytes + new_bytes);
}

bool CreditPace::is_low(std::uint64_t credit_bytes, std::int64_t left_bytes) {
  return std::cmp_less_equal(left_bytes, credit_bytes / 4);
}

}  // namespace sluice::state
