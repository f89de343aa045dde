// Where a checkpoint lies in a log. The sequence of a writer's record is its position, because
// copies and backups keep it. Index and term are hints. These rules do no IO.
#pragma once

#include <cstdint>
#include <expected>
#include <optional>
#include <span>

#include "engine/session/history.h"

namespace sluice::session {

/// A writer's record enters a log only behind its predecessor, which proves the checkpoint.
[[nodiscard]] bool continues(const client::Checkpoint& after, const client::Entry& entry);

enum class Proof : std::uint8_t {
  kNone,
  kByIndex,  // it holds only if the checkpoint comes from this log
  kBySequence,
};
/// Tells if the checkpoint's record is the last one up to its index, or else up to the start of the
/// log. `found` is the probe of that index.
[[nodiscard]] Proof proof_of(const client::Checkpoint& after, const Probe& found);

/// Follows the entries behind a checkpoint, and finds where records are missing.
class Walk {
 public:
  explicit Walk(const client::Checkpoint& after) : after_(after) {}

  /// Returns the first entries, up to a gap that follows one of their records. Precondition: the
  /// earlier calls had no record.
  [[nodiscard]] std::span<const client::Entry> take(std::span<const client::Entry> entries);
  /// True if records are missing between the checkpoint and the first record so far, or the end.
  [[nodiscard]] bool is_blocked() const { return is_blocked_; }

 private:
  client::Checkpoint after_;
  bool is_blocked_ = false;
  bool is_before_notes_ = false;  // it has seen the whole log so far, and no gap or place
};

/// Finds the place of a writer's record whose index is no help. Read at wanted(), and pass the
/// answer on, until result() has a value. The records of a writer follow each other, so it leaps
/// over most of them.
class RecordSearch {
 public:
  explicit RecordSearch(const client::Checkpoint& record) : record_(record) {}

  [[nodiscard]] Index wanted() const { return next_ + leap_; }
  /// Precondition: `read` has no error.
  void take(const client::ReadOutcome& read);
  /// For a probe of wanted(), after a read has found that deleted.
  void take_start(const Probe& found);
  /// The index behind which the records after it follow.
  /// Errors  kTrimmed: it lies in a gap, or probably does. kConflict: the log does not have it.
  [[nodiscard]] const std::optional<std::expected<Index, Errc>>& result() const { return result_; }

 private:
  [[nodiscard]] bool may_leap_to(Sequence landing) const;
  void take_gap(Index index, Sequence gap);
  void take_record(const client::Entry& entry);

  const client::Checkpoint record_;
  Index next_{1};
  std::uint64_t leap_ = 0;
  std::uint64_t read_indexes_ = 0;  // of the last read that counted; a shorter leap gains nothing
  bool has_overshot_ = false;       // the records of the present writer
  Sequence last_;                   // of the last record, if no gap follows it
  std::optional<Index> gap_;        // the last one so far, if it names the record
  bool seems_missing_ = false;
  std::optional<std::expected<Index, Errc>> result_;
};

}  // namespace sluice::session
