#include "tools/backup/copier.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdio>
#include <utility>

#include "engine/admin/groups.h"
#include "engine/io/io.h"
#include "wire/copy_notes.h"
#include "wire/gaps.h"
#include "wire/tenure.h"
#include "wire/writers.h"

namespace sluice::tools::backup {
namespace {

/// Notes end a run of batches, and the target's index can fold only runs.
constexpr std::uint64_t kNotePauseNs = 10'000'000'000;
constexpr std::uint64_t kOwnerPauseNsMin = 5'000'000'000, kOwnerPauseNsMax = 1'800'000'000'000;
constexpr std::size_t kPieceBytesMin = 16u << 10;

Task<bool> has_open_writer(LogAt log) {
  const client::LogEndOutcome end = co_await log.ask_end(kWriterProducer);
  co_return end.producer.has_value() && end.producer->next != kNoWriter;
}

}  // namespace

Task<bool> Copier::locate() {
  if (!sure_) co_await find_place();
  co_return sure_;
}

Task<> Copier::check_target() {
  if (next_ == Index{}) co_return;
  const client::ReadOptions for_end{
      .group = target_.group, .from = kBeyondAllLogs, .level = client::ReadLevel::kLinearizable};
  const admin::Read later = co_await target_.at.cluster().read(for_end);
  if (later.code == Errc::kOk && later.commit_index == tip_.prev_index) co_return;
  sure_ = false;
  const client::LogEndOutcome end = co_await target_.ask_end(kCopyClaim);
  if (claim_in(end) == kHandedOver) fail_as_handed_over(end.data_index);
}

void Copier::fail_as_handed_over(Index data_index) const {
  throw TakenOver(fmt::format(
      "group {0} of --to was handed over, so it takes no more copies. To take it back: --group "
      "{1} --if-last {2} --from NEXT",
      target_.group.value(), source_.group.value(), data_index.value()));
}

Task<std::uint64_t> Copier::step(Index end) {
  if (!co_await locate()) co_return 0;
  if (next_ > end) {
    const bool is_whole = co_await stand_in_for_skipped();
    if (is_whole && note_is_due(end)) (void)co_await note_place();
    co_return 0;
  }
  // Small logs leave room for each other.
  const auto bytes_max = static_cast<std::uint32_t>(
      std::clamp<std::size_t>(4 * piece_bytes_, kPieceBytesMin, client::kCopiesBytesMax));
  const std::size_t expected_bytes = std::max<std::size_t>(bytes_max, piece_bytes_);
  const Endpoint::Reservation room = co_await source_.at.reserve(expected_bytes);
  const Piece piece = co_await source_.ask_piece(next_, 0, bytes_max);
  piece_bytes_ = piece.batches.size();
  if (piece.is_trimmed()) skip_trimmed(piece);
  fresh_ &= piece.is_trimmed();
  std::vector<BatchView> originals;
  Point source_tip = source_tip_;
  OldCopyStart old_start = old_start_;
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
    const bool is_gap = old_start.take(batch) || gap_sequence(batch) != Sequence{};
    if (is_of_clients(batch) ? has_copied_options(batch) : !is_gap) continue;
    originals.push_back(batch);
    if (batch.kind() == BatchKind::kData) entries += batch.entry_count();
  }
  // Only now, because --from may be wrong.
  if (!co_await stand_in_for_skipped()) co_return 0;
  if (note_is_due(end)) {
    if (!co_await note_place()) co_return 0;
  }
  if (!originals.empty()) {
    if (!co_await append(originals)) co_return 0;
  }
  source_tip_ = source_tip;
  old_start_ = old_start;
  next_ = next;
  co_return entries;
}

Task<> Copier::copy_owner(GroupOwner owner) {
  using enum GroupOwner::Kind;
  // A benchmark in the target would delete the copy of a scratch group as a leftover. A topic names
  // its partitions by their numbers.
  if (owner.kind == kNone || owner.kind == kBenchmark || owner.kind == kCopy ||
      owner.kind == kSpare)
    co_return;
  if (!owner.topic.empty() && target_.group != source_.group) co_return;
  if (owner == copied_owner_ || !has_place_ || now_ns() < owner_pause_.end_ns) co_return;
  const client::LogEndOutcome end = co_await target_.ask_end(kNoProducer);
  const GroupOwner now = end.config.value_or(GroupConfig{}).owner;
  if (now != owner && now.kind != kListener && now.kind != kOffsets) {
    auto asked = admin::set_owner(target_.at.cluster(), target_.group, owner);
    const auto set = co_await asked;
    if (set || set.error().unknown) sure_ = false;  // the record moves the end of the target
    if (!set) co_return pause_after(owner_pause_, "owner", set.error().message);
  }
  copied_owner_ = owner;
}

Task<> Copier::copy_token(std::uint64_t last_token) {
  const std::uint64_t enough = last_token + kLostTokensMax / 2;
  if (last_token == 0 || target_token_ >= enough || !has_place_ || now_ns() < token_pause_.end_ns)
    co_return;
  const client::LogEndOutcome before = co_await target_.ask_end(kNoProducer);
  target_token_ = before.last_token;
  if (target_token_ >= enough) co_return;
  // The release of no opening only raises the token.
  const client::TenureOptions raise{.change = client::TenureOptions::Change::kRelease,
                                    .group = target_.group,
                                    .token_min = tenure_after_loss(last_token).last_token};
  const client::LogEndOutcome after = co_await target_.at.cluster().change_tenure(raise);
  sure_ = false;  // the record moves the end of the target
  if (after.code != Errc::kOk)
    co_return pause_after(token_pause_, "token", admin::explain(after.code));
  target_token_ = after.last_token;
}

void Copier::pause_after(Pause& pause, const char* what, const std::string& why) const {
  if (pause.length_ns == 0)
    fmt::print(stderr, "--to gets the entries of group {}, but not yet its {}: {}\n",
               source_.group.value(), what, why);
  pause.length_ns = std::clamp(4 * pause.length_ns, kOwnerPauseNsMin, kOwnerPauseNsMax);
  pause.end_ns = now_ns() + pause.length_ns;
}

/// The search for the place ignores options, so it can end before some that are copied.
bool Copier::has_copied_options(BatchView original) const {
  return original.producer() == kOptionsProducer &&
         std::ranges::any_of(batches_in(last_options_),
                             [&](BatchView copy) { return is_copy_of(copy, original); });
}

/// Seals a batch with these options behind the tip. Returns its end.
Point Copier::add_options(const OptionsEntry& options, Bytes& batches) const {
  alignas(8) std::array<std::byte, 128> buffer{};
  BatchBuilder builder(buffer, {.kind = BatchKind::kEpoch,
                                .producer = kOptionsProducer,
                                .first_sequence = options.value,
                                .epoch = options.epoch,
                                .fence = true});
  (void)builder.append({});
  return end_of(reseal(
      builder.finish(),
      {target_cluster_, target_.group, tip_.prev_term, tip_, options.value, tip_ns_}, batches));
}

Point Copier::add_gap(Sequence gap, const Point& tip, Bytes& batches) const {
  return add_note(target_cluster_, target_.group, tip, tip_ns_, {kGapProducer, gap}, batches);
}

/// A writer's record is named even if no data was skipped: a source that has lost entries can have
/// another record there than the target. A copy that begins without a gap passes for one of release
/// 0.5.0 that has skipped records.
void Copier::skip(Index from, const LastMissing& last) {
  has_skipped_ = true;
  if (last.index >= from || is_of_writer(last.sequence) || from == Index(1)) gap_ = gap_up_to(last);
}

Task<bool> Copier::stand_in_for_skipped() {
  if (!has_skipped_) co_return true;
  if (gap_ != Sequence{}) {
    Bytes note;
    const Point tip = add_gap(gap_, tip_, note);
    if (!co_await send(note, tip)) co_return false;
    gap_ = {};
  }
  const auto wanted = co_await options_before(source_, next_);
  if (wanted) {
    const client::LogEndOutcome end = co_await target_.ask_end(kOptionsProducer);
    const auto& own = end.producer;
    if (wanted->value != (own ? own->next : sequence_of({}))) {
      Bytes batch;
      const Point tip = add_options(*wanted, batch);
      if (!co_await send(batch, tip)) co_return false;
    }
  }
  has_skipped_ = false;
  co_return true;
}

bool Copier::note_is_due(Index end) const {
  if (notes_ != Notes::kBehind) return notes_ == Notes::kMissing;
  return (ends_ && next_ > end) || now_ns() - noted_ns_ >= kNotePauseNs;
}

Task<bool> Copier::note_place() {
  if (notes_ == Notes::kCurrent) co_return true;
  // After the note, a new start would not know of the skipped entries.
  if (!has_place_ || has_skipped_) co_return false;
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
  if (!co_await send(notes, tip)) co_return false;
  notes_ = Notes::kCurrent;
  noted_ns_ = now_ns();
  co_return true;
}

Task<bool> Copier::append(std::span<const BatchView> originals) {
  Bytes copies;
  Point tip = tip_;
  for (const BatchView batch : originals) {
    if (!is_of_clients(batch)) {
      tip = add_gap(std::max(gap_sequence(batch), kUnknownRecord), tip, copies);
      continue;
    }
    tip = end_of(reseal(batch,
                        {target_cluster_, target_.group, tip.prev_term, tip,
                         sequence_of_copy(batch), time_of(batch)},
                        copies));
  }
  notes_ = Notes::kBehind;
  if (!co_await send(copies, tip)) co_return false;
  tip_ns_ = time_of(originals.back());
  co_return true;
}

Task<bool> Copier::send(std::span<const std::byte> batches, const Point& tip) {
  Endpoint& at = target_.at;
  const Endpoint::Reservation room = co_await at.reserve(batches.size());
  sure_ = false;
  const client::AppendOutcome outcome = co_await at.cluster().append_copies(target_.group, batches);
  const Errc code = outcome.code;
  if (code == Errc::kConflict || code == Errc::kLeadershipLost || code == Errc::kUnknownGroup)
    co_return false;
  if (code == Errc::kForbidden) {
    throw Failure(fmt::format(
        "{}, group {}: {}. The options of a log need the right 'admin', and a writer-only log "
        "takes only the records of a writer",
        at.option(), target_.group.value(), admin::explain(code)));
  }
  at.check(code, target_.group);
  sure_ = true;
  tip_ = tip;
  co_return true;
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
  skip(next_, last_before(trimmed));
  old_start_ = {};
  next_ = trimmed.first_index;
}

/// `is_forced`: the operator has said where the copy goes on.
Task<std::optional<Index>> Copier::search_place(const client::LogEndOutcome& end, bool is_forced) {
  const bool is_other = is_of_other_founding(origin_, end);
  if (is_other && !is_forced && end.data_index != Index{})
    throw Failure(fmt::format(
        "group {0} of --to does not end with a copy from this cluster: it comes from another one, "
        "perhaps with the same name. Copy into an empty group, or go on with --group {1} --if-last "
        "{2} --from NEXT",
        target_.group.value(), source_.group.value(), end.data_index.value()));
  std::optional<NotedPlace> noted;
  try {
    if (!is_other) noted = co_await noted_place(source_, origin_, target_, end);
  } catch (const Unavailable&) {
    throw;
  } catch (const Failure&) {
    if (!is_forced) throw;
  }
  if (!noted || noted->next < from_ || (origin_.founding != 0 && !end.producer)) {
    notes_ = Notes::kMissing;
  } else {
    notes_ = noted->is_current ? Notes::kCurrent : Notes::kBehind;
  }
  if (is_other) co_return end.data_index == Index{} ? std::optional(Index{}) : std::nullopt;
  if (noted && noted->is_current) co_return noted->next;
  const std::optional<Index> found = co_await find_next_to_copy(source_, target_, end);
  if (found || !noted) co_return found;
  if (is_forced) notes_ = Notes::kMissing;
  co_return co_await find_next_after_trim(source_, noted->next, target_, end);
}

/// The last committed batch of a leader has its term. A request that is still under way may land
/// later; then the next one is refused, and this is done again.
Task<> Copier::find_place() {
  const client::LogEndOutcome end = co_await target_.ask_end(kCopyFounding);
  // It is asked after the end, so notes at that end cannot pass a hand-over.
  auto claim_asked = target_.ask_end(kCopyClaim);
  auto gaps_asked = target_.ask_end(kGapProducer);
  const Piece last = co_await target_.ask_piece(end.commit_index, 1);
  const client::LogEndOutcome of_claim = co_await claim_asked;
  const client::LogEndOutcome of_gaps = co_await gaps_asked;
  if (last.is_trimmed()) co_return;
  const bool begins = next_ == Index{};
  const bool is_forced = from_ != Index{} && if_last_ == end.data_index;
  has_place_ = false;
  const Sequence claim = claim_in(of_claim);
  if (claim == kHandedOver && !(is_forced && begins)) fail_as_handed_over(end.data_index);
  const std::optional<Index> found = co_await search_place(end, is_forced);
  const bool known = begins ? is_forced : end.data_index <= tip_.prev_index;
  // A writer owns its log from its opening on, also before its first record. In an empty log the
  // opening may be trimmed.
  const bool is_new = begins && !is_forced && found == Index{} && notes_ == Notes::kMissing;
  bool has_writer = false;
  if (is_new) has_writer = co_await has_open_writer(target_);
  if (!found && !begins)
    has_writer = co_await has_writer_epoch(target_, tip_.prev_index.next(), end.commit_index);
  if (has_writer)
    throw TakenOver(fmt::format(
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
    const Piece original = co_await source_.ask_piece(found->prev(), 1);
    if (!original.is_trimmed()) source_tip_ = end_of(original.front());
  }
  if (claim != kClaimedByCopy) notes_ = Notes::kMissing;
  last_options_ = co_await options_at_end(target_, end);
  const Index copied_to = std::max({found.value_or(next_), next_, Index(1)});
  const Index next = std::max(copied_to, from_);
  const bool ends_with_gap = of_gaps.producer && of_gaps.producer->last_index > of_gaps.data_index;
  // Without a place, the source need not continue the target even from its first index.
  const bool skips = next > copied_to || (begins && !found);
  LastMissing before;
  if (skips || ends_with_gap) before = co_await last_before(source_, next);
  if (copied_to > next_) gap_ = {};  // another copier has gone on
  if (next != next_) old_start_ = {};
  if (skips) skip(copied_to, before);
  // An earlier run can have ended behind its gap, and this one need not go on at the same place.
  if (ends_with_gap) {
    gap_ = of_gaps.producer->next == gap_up_to(before).next() ? Sequence{} : gap_up_to(before);
    has_skipped_ |= gap_ != Sequence{};
  }
  if (begins) fresh_ = found == Index{} && from_ == Index{};
  next_ = next;
  tip_ = end_of(last.front());
  tip_ns_ = std::max<std::uint64_t>(time_of(last.front()), 1);
  sure_ = has_place_ = true;
}

}  // namespace sluice::tools::backup
