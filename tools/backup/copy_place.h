// Finds where a copy goes on. It needs no file. Notes in the target say it, and the target
// remembers them through trims (wire/README.md, "Copies").
//
// Without notes, or with copies after them, the last copied batch says which one of the source it
// is. A batch with a producer is known by its producer, sequence and time. A batch without one has
// no use for its sequence, so its copy has the index of the source there.
//
// Batches with the options of a log say nothing about the place: an operator may set options on the
// target too.
#pragma once

#include <optional>

#include "tools/backup/log_at.h"
#include "wire/log_start.h"

namespace sluice::tools::backup {

/// The copy cannot go on without a gap, or its place is not known.
struct PlaceLost : Failure {
  using Failure::Failure;
};

/// The target belongs to applications now.
struct TakenOver : PlaceLost {
  using PlaceLost::PlaceLost;
};

/// The log from which a copy comes.
struct Origin {
  ClusterId cluster;
  GroupId group;
  std::uint64_t founding = 0;  // 0: not known
};

/// The sequence of the note kCopyFounding.
[[nodiscard]] constexpr Sequence founding_note(std::uint64_t founding) {
  return Sequence(founding >> 1 | 1);
}
/// `target_end` is the answer for kCopyFounding.
[[nodiscard]] inline bool is_of_other_founding(const Origin& origin,
                                               const client::LogEndOutcome& target_end) {
  return origin.founding != 0 && target_end.producer &&
         target_end.producer->next != founding_note(origin.founding).next();
}
/// The sequence of the note kCopyCheck.
///   checksum  of the source's batch before `next`; 0: not known
[[nodiscard]] Sequence check_note(const Origin& origin, Index next, std::uint64_t checksum);

struct NotedPlace {
  Index next;               // of the source
  bool is_current = false;  // no entry of a client follows the notes, except options
};
/// Returns the place in the notes of the target. Empty: it has none, or they are about another log.
/// Throws Failure if the source has lost copied entries.
Task<std::optional<NotedPlace>> noted_place(LogAt source, const Origin& origin, LogAt target,
                                            const client::LogEndOutcome& target_end);

/// The same, but it does not ask the source, whose group may be deleted.
Task<std::optional<NotedPlace>> noted_place(const Origin& origin, LogAt target);

/// Returns the place of a copy whose entries after its notes were trimmed. The target remembers the
/// producer of its last data. Empty: that data has none, or is no copy.
Task<std::optional<Index>> find_next_after_trim(LogAt source, Index noted, LogAt target,
                                                const client::LogEndOutcome& target_end);

/// True if the group holds the offsets of consumers.
Task<bool> is_offsets_group(LogAt log);

struct Note {
  ProducerId producer;
  Sequence sequence;
};
/// Seals a note that continues the log at `tip`, and adds it to `batches`. Returns the new tip.
[[nodiscard]] Point add_note(ClusterId cluster, GroupId group, const Point& tip,
                             std::uint64_t time_ns, Note note, Bytes& batches);
/// Returns the last note of kCopyClaim, or 0. Precondition: `end` answers for that producer.
[[nodiscard]] Sequence claim_in(const client::LogEndOutcome& end);

[[nodiscard]] inline Sequence sequence_of_copy(BatchView original) {
  return original.producer() != kNoProducer ? original.first_sequence()
                                            : Sequence(original.first_index().value());
}

/// Returns the first index of the source that the target, up to `target_end`, does not have; 0 if
/// it has no entries. Empty: the two logs do not tell.
Task<std::optional<Index>> find_next_to_copy(LogAt source, LogAt target,
                                             const client::LogEndOutcome& target_end);

[[nodiscard]] bool is_copy_of(BatchView copy, BatchView original);

/// Returns the last entry with data, or gap, before the index `next`. If the log does not tell, it
/// is the entry before `next`, without a sequence.
Task<LastMissing> last_before(LogAt log, Index next);
/// The same before the start of the log.
[[nodiscard]] LastMissing last_before(const Piece& trimmed);
/// Returns the sequence of a gap that ends with this entry (wire/gaps.h).
[[nodiscard]] Sequence gap_up_to(const LastMissing& last);

/// A copy of release 0.5.0 has no gaps, so only its first note of the place tells that it lacks the
/// beginning. That note enters no other log, and a gap must stand in for it.
class OldCopyStart {
 public:
  /// Takes the batches of a log in order. Returns true for that note.
  [[nodiscard]] bool take(BatchView batch);

 private:
  bool is_before_notes_ = false;
};

/// The last trimmed entry with data.
[[nodiscard]] Index last_trimmed_data(const Piece& trimmed);
/// True if a snapshot has replaced the trimmed entries.
[[nodiscard]] bool is_of_state_machine(const Piece& trimmed);

/// The content of a batch that sets the options of a log.
struct OptionsEntry {
  ProducerEpoch epoch;
  Sequence value;
};
/// Returns the last one before the index `next`, also if it is trimmed.
Task<std::optional<OptionsEntry>> options_before(LogAt log, Index next);
/// Returns the batches with options that follow the last data.
Task<Bytes> options_at_end(LogAt log, const client::LogEndOutcome& end);

/// True if a writer was opened or closed at an index from `from` to `last`.
Task<bool> has_writer_epoch(LogAt log, Index from, Index last);

}  // namespace sluice::tools::backup
