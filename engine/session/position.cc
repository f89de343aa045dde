#include "engine/session/position.h"

#include <algorithm>

#include "wire/gaps.h"
#include "wire/writers.h"

namespace sluice::session {
namespace {

bool is_place(const client::Entry& entry) {
  return entry.sequence == kPlaceAtBeginning || entry.sequence == kLaterPlace;
}

bool is_gap(const client::Entry& entry) {
  return entry.internal && entry.sequence != Sequence{} && !is_place(entry);
}

bool is_record(const client::Entry& entry) { return !entry.internal; }

/// Each writer begins at a random one of 2^61 sequences. Two of them are this close once in 2^24
/// pairs, so the answer may only refuse a checkpoint that has no other proof, or guide a search.
bool have_one_writer(Sequence one, Sequence other) {
  return is_of_writer(one) && is_of_writer(other) &&
         std::max(one, other) - std::min(one, other) < kWriterLeadMax;
}

bool names(const client::Checkpoint& after, Sequence gap) {
  if (after.index == Index{}) return gap == kNoRecord;
  return is_of_writer(after.sequence) && gap == after.sequence;
}

Proof proof_by_index(const client::Checkpoint& after, Index index, Term term) {
  const bool has_term = after.term == Term{} || term == Term{} || term == after.term;
  return index == after.index && has_term ? Proof::kByIndex : Proof::kNone;
}

}  // namespace

bool continues(const client::Checkpoint& after, const client::Entry& entry) {
  return is_of_writer(after.sequence) && entry.sequence == after.sequence.next();
}

Proof proof_of(const client::Checkpoint& after, const Probe& found) {
  if (after.index >= found.first) {
    if (!found.kept || found.kept->checkpoint().index != after.index) return Proof::kNone;
    if (is_of_writer(after.sequence))
      return names(after, found.kept->checkpoint().sequence) ? Proof::kBySequence : Proof::kNone;
    if (found.kept->internal) return Proof::kNone;
    return proof_by_index(after, after.index, found.kept->term);
  }
  const LastMissing& missing = found.missing;
  if (names(after, missing.sequence) || (after.index == Index{} && missing.index == Index{}))
    return Proof::kBySequence;
  const bool is_named = missing.sequence != Sequence{};
  const bool is_other = is_of_writer(after.sequence) ? is_named || missing.is_plain
                                                     : is_named && !is_of_writer(missing.sequence);
  return is_other ? Proof::kNone : proof_by_index(after, missing.index, missing.term);
}

std::span<const client::Entry> Walk::take(std::span<const client::Entry> entries) {
  const auto first = std::ranges::find_if(entries, is_record);
  // Of several gaps in a row, the last one says what is missing.
  for (const client::Entry& entry : std::span(entries.begin(), first)) {
    is_before_notes_ |= entry.index == Index(1);
    if (is_gap(entry)) is_blocked_ = !names(after_, entry.sequence);
    if (is_before_notes_ && entry.sequence == kLaterPlace) is_blocked_ = true;
    is_before_notes_ &= entry.sequence == Sequence{};
  }
  if (first != entries.end() && continues(after_, *first)) is_blocked_ = false;
  return {entries.begin(), std::find_if(first, entries.end(), is_gap)};
}

bool RecordSearch::may_leap_to(Sequence landing) const {
  const bool passes = have_one_writer(landing, record_.sequence) && landing > record_.sequence;
  return have_one_writer(landing, last_) && !passes;
}

void RecordSearch::take(const client::ReadOutcome& read) {
  auto first = read.entries.begin();
  if (leap_ != 0) {
    first = std::ranges::find_if(read.entries, is_record);
    if (first == read.entries.end() || !may_leap_to(first->sequence)) {
      has_overshot_ = true;
      leap_ = leap_ / 2 < read_indexes_ ? 0 : leap_ / 2;
      return;
    }
  }
  for (const client::Entry& entry : std::span(first, read.entries.end())) {
    if (is_gap(entry)) take_gap(entry.index, entry.sequence);
    if (is_record(entry)) take_record(entry);
    if (result_) return;
    read_indexes_ = entry.next() - first->index;
    next_ = entry.next();
  }
  if (next_ <= read.commit_index) {
    if (!has_overshot_) leap_ = std::max(2 * leap_, read_indexes_);
    if (!is_of_writer(last_)) leap_ = 0;
  } else if (gap_) {
    result_ = *gap_;
  } else {
    result_ = std::unexpected(seems_missing_ ? Errc::kTrimmed : Errc::kConflict);
  }
}

void RecordSearch::take_start(const Probe& found) {
  if (found.first <= next_) return;  // this node has not trimmed yet
  take_gap(found.first.prev(), found.missing.sequence);
  if (!have_one_writer(found.missing.sequence, record_.sequence))
    seems_missing_ = found.missing.index > record_.index;
  next_ = found.first;
  leap_ = 0;
}

void RecordSearch::take_gap(Index index, Sequence gap) {
  gap_ = gap == record_.sequence ? std::optional(index) : std::nullopt;
  seems_missing_ = !have_one_writer(gap, record_.sequence) || gap > record_.sequence;
  last_ = {};
}

void RecordSearch::take_record(const client::Entry& entry) {
  if (!have_one_writer(entry.sequence, last_)) has_overshot_ = false;
  const client::Checkpoint end = entry.checkpoint();
  last_ = end.sequence;
  if (gap_) {
    result_ = *gap_;
  } else if (continues(record_, entry)) {
    result_ = entry.index.prev();
  } else if (end.sequence == record_.sequence) {
    result_ = end.index;
  } else if (have_one_writer(end.sequence, record_.sequence)) {
    seems_missing_ = false;
    // The checkpoint lies before this entry, or inside an atomic one.
    if (end.sequence > record_.sequence)
      result_ =
          std::unexpected(entry.sequence > record_.sequence ? Errc::kTrimmed : Errc::kConflict);
  }
}

}  // namespace sluice::session
