#include "tools/backup/copier.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <utility>

#include "engine/admin/groups.h"
#include "tools/cli/usage.h"
#include "wire/copy_notes.h"
#include "wire/writers.h"

namespace sluice::tools::backup {
namespace {

/// Notes end a run of batches, and the target's index can fold only runs.
constexpr std::uint64_t kNotePauseNs = 10'000'000'000;
constexpr std::uint64_t kOwnerPauseNsMin = 5'000'000'000, kOwnerPauseNsMax = 1'800'000'000'000;

bool has_open_writer(LogAt log) {
  const auto writer = log.end(kWriterProducer).producer;
  return writer && writer->next != kNoWriter;
}

}  // namespace

bool Copier::locate() {
  if (!sure_) find_place();
  return sure_;
}

std::uint64_t Copier::step(Index end) {
  if (!locate()) return 0;
  if (next_ > end) {
    if (copy_skipped_options() && note_is_due(end)) (void)note_place();
    return 0;
  }
  const Piece piece = source_.read(next_);
  if (piece.is_trimmed()) skip_trimmed(piece);
  fresh_ &= piece.is_trimmed();
  std::vector<BatchView> originals;
  Point source_tip = source_tip_;
  Index next = next_;
  std::uint64_t entries = 0;
  for (const BatchView batch : batches_in(piece.batches)) {
    if (next > Index(1) && source_tip.prev_index.next() == next && !follows(batch, source_tip))
      throw Failure(
          fmt::format("group {} does not continue its copy at index {}: --cluster is another "
                      "cluster, or it has lost entries. A new start checks if the copy can go on",
                      source_.group.value(), next.value()));
    if (batch.first_index() != next)
      throw Failure(fmt::format(
          "index {} lies inside a batch of group {}: give --from {} or --from {}", next.value(),
          source_.group.value(), batch.first_index().value(), batch.last_index().value() + 1));
    if (originals.empty()) time_ns_ = time_of(batch);
    next = batch.last_index().next();
    source_tip = end_of(batch);
    if (!is_of_clients(batch) || has_copied_options(batch)) continue;
    originals.push_back(batch);
    if (batch.kind() == BatchKind::kData) entries += batch.entry_count();
  }
  // Only now, because --from may be wrong.
  if (!copy_skipped_options()) return 0;
  if (note_is_due(end) && !note_place()) return 0;
  if (!originals.empty() && !append(originals)) return 0;
  source_tip_ = source_tip;
  next_ = next;
  return entries;
}

void Copier::copy_owner(const GroupOwner& owner) {
  using enum GroupOwner::Kind;
  // A benchmark in the target would delete the copy of a scratch group as a leftover. A topic names
  // its partitions by their numbers.
  if (owner.kind == kNone || owner.kind == kBenchmark || owner.kind == kCopy) return;
  if (!owner.topic.empty() && target_.group != source_.group) return;
  if (owner == copied_owner_ || !has_place_ || monotonic_ns() < owner_retry_ns_) return;
  const GroupOwner now = target_.end().config.value_or(GroupConfig{}).owner;
  if (now != owner && now.kind != kListener && now.kind != kOffsets) {
    Endpoint& at = target_.at;
    const auto set = at.run(admin::set_owner(at.cluster(), target_.group, owner));
    if (set || set.error().unknown) sure_ = false;  // the record moves the end of the target
    if (!set) {
      if (owner_pause_ns_ == 0)
        fmt::print(stderr, "--to gets the entries of group {}, but not yet its owner: {}\n",
                   source_.group.value(), set.error().message);
      owner_pause_ns_ = std::clamp(4 * owner_pause_ns_, kOwnerPauseNsMin, kOwnerPauseNsMax);
      owner_retry_ns_ = monotonic_ns() + owner_pause_ns_;
      return;
    }
  }
  copied_owner_ = owner;
}

/// The search for the place ignores options, so it can end before some that are copied.
bool Copier::has_copied_options(BatchView original) const {
  return original.producer() == kOptionsProducer &&
         std::ranges::any_of(batches_in(last_options_),
                             [&](BatchView copy) { return is_copy_of(copy, original); });
}

bool Copier::copy_skipped_options() {
  if (!has_skipped_) return true;
  if (const auto wanted = options_before(source_, next_)) {
    const auto own = target_.end(kOptionsProducer).producer;
    if (wanted->value != (own ? own->next : sequence_of({}))) {
      alignas(8) std::array<std::byte, 128> buffer{};
      BatchBuilder builder(buffer, {.kind = BatchKind::kEpoch,
                                    .producer = kOptionsProducer,
                                    .first_sequence = wanted->value,
                                    .epoch = wanted->epoch,
                                    .fence = true});
      (void)builder.append({});
      Bytes batch;
      const Point tip = end_of(reseal(
          builder.finish(),
          {target_cluster_, target_.group, tip_.prev_term, tip_, wanted->value, tip_ns_}, batch));
      if (!send(batch, tip)) return false;
    }
  }
  has_skipped_ = false;
  return true;
}

bool Copier::note_is_due(Index end) const {
  if (notes_ != Notes::kBehind) return notes_ == Notes::kMissing;
  return (ends_ && next_ > end) || monotonic_ns() - noted_ns_ >= kNotePauseNs;
}

bool Copier::note_place() {
  if (notes_ == Notes::kCurrent) return true;
  // After the note, a new start would not know of the skipped entries.
  if (!has_place_ || has_skipped_) return false;
  const std::uint64_t checksum =
      source_tip_.prev_index.next() == next_ ? source_tip_.prev_checksum : 0;
  Bytes notes;
  Point tip = tip_;
  const auto add = [&](ProducerId producer, Sequence sequence) {
    tip = add_note(target_cluster_, target_.group, tip, tip_ns_, {producer, sequence}, notes);
  };
  add(kCopyClaim, kClaimedByCopy);
  if (origin_.founding != 0) add(kCopyFounding, founding_note(origin_.founding));
  add(kCopyPlace, Sequence(next_.value()));
  add(kCopyCheck, check_note(origin_, next_, checksum));
  if (!send(notes, tip)) return false;
  notes_ = Notes::kCurrent;
  noted_ns_ = monotonic_ns();
  return true;
}

bool Copier::append(std::span<const BatchView> originals) {
  Bytes copies;
  Point tip = tip_;
  for (const BatchView batch : originals) {
    tip = end_of(reseal(batch,
                        {target_cluster_, target_.group, tip.prev_term, tip,
                         sequence_of_copy(batch), time_of(batch)},
                        copies));
  }
  notes_ = Notes::kBehind;
  if (!send(copies, tip)) return false;
  tip_ns_ = time_of(originals.back());
  return true;
}

bool Copier::send(std::span<const std::byte> batches, const Point& tip) {
  Endpoint& at = target_.at;
  sure_ = false;
  const Errc code = at.run(at.cluster().append_copies(target_.group, batches)).code;
  if (code == Errc::kConflict || code == Errc::kLeadershipLost || code == Errc::kUnknownGroup)
    return false;
  if (code == Errc::kForbidden) {
    throw Failure(fmt::format(
        "{}, group {}: {}. The options of a log need the right 'admin', and a writer-only log "
        "takes only the records of a writer",
        at.option(), target_.group.value(), admin::explain(code)));
  }
  at.check(code, target_.group);
  sure_ = true;
  tip_ = tip;
  return true;
}

void Copier::skip_trimmed(const Piece& trimmed) {
  if (last_trimmed_data(trimmed) >= next_) {
    const bool has_state = is_of_state_machine(trimmed);
    const char* const about_state = has_state
                                        ? ". The state of its state machine is not copied, nor the "
                                          "base of a compacted log, and no replica may run on the "
                                          "copy: use 'sluice backup' and 'sluice restore' for it"
                                        : "";
    // The target stays empty, so each later run says this again.
    if (!fresh_ || has_state)
      throw PlaceLost(fmt::format(
          "entries {1} to {2} of group {0} were trimmed before they were copied{4}. To go on "
          "without them: --group {0} --from {3}{5}",
          source_.group.value(), next_.value(), trimmed.first_index.value() - 1,
          trimmed.first_index.value(), about_state,
          has_state && is_one_of_all_
              ? fmt::format(". To leave the group out: --except {}", source_.group.value())
              : ""));
    fmt::print(stderr, "group {}: the copy begins at index {}; earlier entries are trimmed\n",
               source_.group.value(), trimmed.first_index.value());
  }
  next_ = trimmed.first_index;
  has_skipped_ = true;
}

/// `is_forced`: the operator has said where the copy goes on.
std::optional<Index> Copier::search_place(const client::LogEndOutcome& end, bool is_forced) {
  const bool is_other = is_of_other_founding(origin_, end);
  if (is_other && !is_forced && end.data_index != Index{})
    throw Failure(fmt::format(
        "group {0} of --to does not end with a copy from this cluster: it comes from another one, "
        "perhaps with the same name. Copy into an empty group, or go on with --group {1} --if-last "
        "{2} --from NEXT",
        target_.group.value(), source_.group.value(), end.data_index.value()));
  const auto noted = [&]() -> std::optional<NotedPlace> {
    try {
      if (!is_other) return noted_place(source_, origin_, target_, end);
    } catch (const Unavailable&) {
      throw;
    } catch (const Failure&) {
      if (!is_forced) throw;
    }
    return std::nullopt;
  }();
  if (!noted || noted->next < from_ || (origin_.founding != 0 && !end.producer)) {
    notes_ = Notes::kMissing;
  } else {
    notes_ = noted->is_current ? Notes::kCurrent : Notes::kBehind;
  }
  if (is_other) return end.data_index == Index{} ? std::optional(Index{}) : std::nullopt;
  if (noted && noted->is_current) return noted->next;
  const std::optional<Index> found = find_next_to_copy(source_, target_, end);
  if (found || !noted) return found;
  if (is_forced) notes_ = Notes::kMissing;
  return find_next_after_trim(source_, noted->next, target_, end);
}

/// The last committed batch of a leader has its term. A request that is still under way may land
/// later; then the next one is refused, and this is done again.
void Copier::find_place() {
  const client::LogEndOutcome end = target_.end(kCopyFounding);
  const Piece last = target_.read(end.commit_index, 1);
  if (last.is_trimmed()) return;
  const bool begins = next_ == Index{};
  const bool is_forced = from_ != Index{} && if_last_ == end.data_index;
  has_place_ = false;
  // It is asked after the end, so notes at that end cannot pass a hand-over.
  const Sequence claim = claim_in(target_.end(kCopyClaim));
  if (claim == kHandedOver && !(is_forced && begins))
    throw PlaceLost(fmt::format(
        "group {0} of --to was handed over, so it takes no more copies. To take it back: --group "
        "{1} --if-last {2} --from NEXT",
        target_.group.value(), source_.group.value(), end.data_index.value()));
  const std::optional<Index> found = search_place(end, is_forced);
  const bool known = begins ? is_forced : end.data_index <= tip_.prev_index;
  // A writer owns its log from its opening on, also before its first record. In an empty log the
  // opening may be trimmed.
  const bool is_new = begins && !is_forced && found == Index{} && notes_ == Notes::kMissing;
  if ((is_new && has_open_writer(target_)) ||
      (!found && !begins && has_writer_epoch(target_, tip_.prev_index.next(), end.commit_index)))
    throw PlaceLost(fmt::format(
        "group {} of --to has got a writer of its own, so it takes no more copies from group {}",
        target_.group.value(), source_.group.value()));
  if (!found && !known)
    throw PlaceLost(fmt::format(
        "group {0} of --to does not end with a copy from group {1}: somebody else appends to it, "
        "or the last copied entry was trimmed. To go on: --group {1} --if-last {2} --from NEXT",
        target_.group.value(), source_.group.value(), end.data_index.value()));
  if (!begins && end.commit_index < tip_.prev_index)
    throw Failure(fmt::format("group {} of --to has lost entries: start the copy again",
                              target_.group.value()));
  if (found > std::max(next_, Index(1))) {
    const Piece original = source_.read(found->prev(), 1);
    if (!original.is_trimmed()) source_tip_ = end_of(original.front());
  }
  if (claim != kClaimedByCopy) notes_ = Notes::kMissing;
  last_options_ = options_at_end(target_, end);
  if (begins) fresh_ = found == Index{} && from_ == Index{};
  const Index copied_to = std::max({found.value_or(next_), next_, Index(1)});
  has_skipped_ |= from_ > copied_to;
  next_ = std::max(copied_to, from_);
  tip_ = end_of(last.front());
  tip_ns_ = std::max<std::uint64_t>(time_of(last.front()), 1);
  sure_ = has_place_ = true;
}

}  // namespace sluice::tools::backup
