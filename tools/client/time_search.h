// Finds the place of a time in a log, for `read --since` and `trim --before`.
#pragma once

#include <algorithm>
#include <cstdint>

#include "tools/client/link.h"
#include "wire/ids.h"

namespace sluice::tools {

/// A binary search over the entries [first, end). Its result is only a guess, because times need
/// not rise along a log. Pure.
class TimeSearch {
 public:
  TimeSearch(Index first, Index end, std::uint64_t since_ns)
      : low_(first), high_(end), since_ns_(since_ns) {}

  [[nodiscard]] bool done() const { return low_ >= high_; }
  /// The entry whose time is needed next. Precondition: !done().
  [[nodiscard]] Index probe() const { return Index((low_.value() + high_.value()) / 2); }
  /// The entry at probe() was appended at `time_ns`.
  void take(std::uint64_t time_ns) {
    if (time_ns >= since_ns_) {
      high_ = probe();
    } else {
      low_ = probe().next();
    }
  }
  /// The entries up to here are gone.
  void trimmed(Index first) {
    if (first > low_) low_ = first;
  }
  /// Once done(): the first entry of that time or later; `end` if there is none.
  [[nodiscard]] Index found() const { return low_; }

 private:
  Index low_, high_;  // the entries below are older; those from high_ on are not
  std::uint64_t since_ns_;
};

/// Finds where the old entries of a log end, for any order of times. It takes each batch in turn.
///
/// An entry is not older than the entries before it. So a time that steps back says nothing, and
/// the next time that does not step back decides for that entry too. Pure.
class TimeScan {
 public:
  TimeScan(Index first, std::uint64_t since_ns) : found_(first), since_ns_(since_ns) {}

  /// Takes the batch that ends at `last`. If `is_evidence` is false, its time says nothing about
  /// later entries: a cluster's own entries are newer than the copies that follow them.
  void take(Index last, std::uint64_t time_ns, bool is_evidence = true) {
    if (done()) return;
    if (time_ns >= since_ns_) {
      if (is_evidence) young_ns_ = std::max<std::uint64_t>(time_ns, 1);
    } else if (time_ns >= latest_ns_) {
      found_ = last.next();
      if (is_evidence) latest_ns_ = time_ns;
    }
  }
  /// True if later batches cannot change the result.
  [[nodiscard]] bool done() const { return young_ns_ != 0; }
  /// All entries below this index are older than `since_ns`.
  [[nodiscard]] Index found() const { return found_; }
  /// The time that ended the scan; 0: none did.
  [[nodiscard]] std::uint64_t young_ns() const { return young_ns_; }

 private:
  Index found_;
  std::uint64_t since_ns_;
  std::uint64_t latest_ns_ = 1'767'225'600'000'000'000;  // 2026-01-01: no entry is older
  std::uint64_t young_ns_ = 0;
};

/// A node can name entries that a search need not read. It can be wrong about entries that Sluice
/// 0.2 stored, because their summaries have only the time of the last batch.
enum class Skipping : std::uint8_t { kAsTheNodeSays, kNone };

/// Returns an index below which all entries are older than `since_ns`: that of the first younger
/// entry, if the times rise. It warns on standard error if wrong times have lowered the result.
/// Throws Failure. If no leader confirms the end of the log in time and `is_unconfirmed` is given,
/// it sets that, and searches what is known.
[[nodiscard]] Index first_index_since(Link& link, GroupId group, std::uint64_t since_ns,
                                      Skipping skipping, bool* is_unconfirmed = nullptr);

}  // namespace sluice::tools
