// How much a log may grow until its next snapshot or base (README.md, "Room"). It does no IO.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

namespace sluice::state {

inline constexpr std::uint64_t kAnyBytes = std::uint64_t{1} << 60;

/// A log that only a snapshot or a base can shorten.
struct LogSizes {
  std::uint64_t snapshot_bytes = 0;  // of the content of the newest one
  std::uint64_t backlog_bytes = 0;   // of the entries after it
  std::uint64_t file_bytes = 0;      // that the next one has on the disk already

  /// Returns the size of the next file if all of the backlog survives.
  [[nodiscard]] std::uint64_t next_file_bytes() const;
  /// Returns what the disk still has to give for that file.
  [[nodiscard]] std::uint64_t owed_bytes() const;
  /// False if the next file would cost far more than it can free.
  [[nodiscard]] bool is_worth_a_snapshot() const;
};

/// The disk below all such logs of a node.
struct DiskRoom {
  std::uint64_t free_bytes = 0;  // beyond the next segment of each stream
  std::int64_t room_bytes = 0;   // what is left when all next files are written
  std::uint64_t logs = 1;
  std::uint64_t segment_bytes = 0;

  /// Returns what each log may take, whatever the disk owes to the others.
  [[nodiscard]] std::uint64_t share_bytes() const;
  /// Returns how much a spare file may exceed what its log needs now.
  [[nodiscard]] std::uint64_t extra_bytes_max() const;
};

/// Returns how much the log may still grow, as far as this node is concerned.
[[nodiscard]] std::uint64_t credit_of(const LogSizes& log, const DiskRoom& disk);
/// Returns the credit that `majority` of the voters have, or all of them if they are fewer. It
/// reorders `credits`.
[[nodiscard]] std::uint64_t credit_of_majority(std::span<std::uint64_t> credits,
                                               std::size_t majority);

/// Spreads a credit over the time until the next snapshot, which nobody knows. Clients give up if
/// nothing moves for long, so the rate falls with the time that has passed, and never to zero.
class CreditPace {
 public:
  /// `point` names the newest snapshot. `left_bytes` is what the log has not used of the last
  /// result. Returns what it may use now.
  [[nodiscard]] std::int64_t grant(std::uint64_t credit_bytes, std::int64_t left_bytes,
                                   std::uint64_t point, std::uint64_t now_ns);
  /// True if writers that can wait should do so. The others are refused later, at zero.
  [[nodiscard]] static bool is_low(std::uint64_t credit_bytes, std::int64_t left_bytes);
  void end() { runs_ = false; }

 private:
  bool runs_ = false;
  std::uint64_t point_ = 0, began_ns_ = 0, granted_ns_ = 0;
};

}  // namespace sluice::state
