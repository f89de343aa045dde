#include "engine/session/replay.h"

#include <algorithm>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "engine/session/commit_waits.h"
#include "engine/session/data_path.h"
#include "engine/session/history.h"
#include "engine/session/position.h"
#include "wire/checksum.h"
#include "wire/copy_notes.h"
#include "wire/writers.h"

namespace sluice::session {
namespace {

/// The longest wait of a read on a node. A node that is cut off holds a standby back for so long.
constexpr std::uint64_t kWaitMsMax = 500;

/// One call of replay().
class Replay {
 public:
  Replay(Cluster& cluster, ReplayEnds& ends, GroupId group, const client::Checkpoint& wanted,
         std::uint32_t wait_ms, const bool& is_closing, CommitWaits* waits,
         const ReplaySource& source)
      : cluster_(cluster),
        ends_(ends),
        group_(group),
        wanted_(wanted),
        deadline_ms_(cluster.turn_ms() + wait_ms),
        is_closing_(is_closing),
        waits_(waits),
        node_(source.node),
        is_own_(ends.has(group, wanted)),
        is_copy_(source.is_copy) {
    if (is_own_ && !is_of_writer(wanted.sequence)) is_copy_ = wanted.sequence != Sequence{};
  }

  /// Assumes that the checkpoint's record has this index, and proves that.
  Task<Outcome<Batch>> read_behind(Index place);
  /// Returns the index to assume instead.
  Task<Outcome<Index>> search();

 private:
  Task<admin::Read> read_from(Index from, std::uint32_t wait_ms);
  [[nodiscard]] std::uint64_t left_ms() const {
    return deadline_ms_ - std::min(deadline_ms_, cluster_.turn_ms());
  }
  Task<Outcome<Index>> verify(client::Checkpoint after);
  Task<Errc> ask_if_copy();
  Task<Errc> mark_if_copy(Batch& batch);
  [[nodiscard]] Sequence first_mark() const;
  [[nodiscard]] std::unexpected<Error> lost() const;
  [[nodiscard]] std::unexpected<Error> missing(const std::string& where) const;

  Cluster& cluster_;
  ReplayEnds& ends_;
  const GroupId group_;
  const client::Checkpoint wanted_;
  const std::uint64_t deadline_ms_;
  const bool& is_closing_;
  CommitWaits* const waits_;
  const NodeId node_;
  const bool is_own_;  // this session has read the checkpoint in this log
  std::optional<bool> is_copy_;
};

Task<Outcome<Batch>> Replay::read_behind(Index place) {
  const client::Checkpoint after{place, wanted_.term, wanted_.sequence};
  Index start = place.next();  // no record lies between the checkpoint and this index
  Index from = start;
  Walk walk(after);
  bool may_wait_long = is_own_ || place == Index{};
  // A read that waits on its node brings the entries one round trip earlier. Only the few logs that
  // have just had some are worth that place.
  bool is_held = is_own_ || waits_ == nullptr;
  bool has_waited = false;
  std::optional<Index> awaited;
  for (bool may_wait = true;;) {
    const auto held_ms =
        static_cast<std::uint32_t>(may_wait && is_held ? std::min(left_ms(), kWaitMsMax) : 0);
    has_waited |= held_ms != 0;
    admin::Read read = co_await read_from(from, held_ms);
    if (read.code == Errc::kTrimmed) {
      const Outcome<Index> first = co_await verify(after);
      if (!first) co_return std::unexpected(first.error());
      from = start = std::max(start, *first);
      walk = Walk(after);
      may_wait = true;
      continue;
    }
    if (read.code != Errc::kOk) co_return cluster_.failure(group_, read.code);
    if (read.commit_index < place) co_return lost();
    const auto entries = walk.take(read.entries);
    const Index next = entries.empty() ? from : entries.back().next();
    Batch batch = take_entries(read, entries, {group_, next});
    const bool is_at_end = batch.entries.empty() && next > read.commit_index;
    if (walk.is_blocked() && (is_at_end || !batch.entries.empty())) {
      const Index resumes = is_at_end ? next : batch.entries.front().index;
      co_return missing("the log has a gap before index " + std::to_string(resumes.value()));
    }
    if (batch.entries.empty()) {
      const bool is_over = is_at_end && (cluster_.turn_ms() >= deadline_ms_ || is_closing_);
      if (place != Index{} && (is_over || (is_at_end && !may_wait_long))) {
        const Outcome<Index> first = co_await verify(after);
        if (!first) co_return std::unexpected(first.error());
        may_wait_long = true;
      }
      if (is_over) co_return batch;
      may_wait = is_at_end;
      from = std::min(next, read.commit_index.next());
      if (!is_at_end || waits_ == nullptr) continue;
      // A wait that has ended for nothing might do so again at once.
      is_held = (!is_held && awaited == from) || !waits_->is_usable();
      if (is_held) continue;
      awaited = from;
      has_waited = true;
      co_await waits_->wait(group_, from, left_ms());
      continue;
    }
    // A node that has not restarted replaces an entry only with those of a later term.
    const bool is_known = from == start && batch.entries.front().term == after.term &&
                          ends_.has({group_, after, read.connection});
    if (!is_known && !continues(after, batch.entries.front())) {
      // The entries of the cluster that this call has skipped may have been replaced meanwhile.
      if (std::exchange(has_waited, false) && from != start) {
        from = start;
        walk = Walk(after);
        may_wait = false;
        continue;
      }
      // It comes after the read. So a log that was replaced before the read is found out.
      if (place != Index{}) {
        const Outcome<Index> first = co_await verify(after);
        if (!first) co_return std::unexpected(first.error());
      }
    }
    const Errc marked = co_await mark_if_copy(batch);
    if (marked != Errc::kOk) co_return cluster_.failure(group_, marked);
    ends_.add({group_, batch.entries.back().checkpoint(), read.connection});
    co_return batch;
  }
}

Task<Outcome<Index>> Replay::search() {
  RecordSearch search(wanted_);
  while (!search.result()) {
    if (is_closing_) co_return refusal(Errc::kShuttingDown, "the session is closed");
    const admin::Read read = co_await read_from(search.wanted(), 0);
    if (read.code == Errc::kOk) {
      search.take(read);
      continue;
    }
    if (read.code != Errc::kTrimmed) co_return cluster_.failure(group_, read.code);
    const Probe found = co_await probe(cluster_, group_, Index(1), node_);
    if (found.code != Errc::kOk) co_return cluster_.failure(group_, found.code);
    search.take_start(found);
  }
  const auto place = *search.result();
  if (place) co_return *place;
  co_return place.error() == Errc::kTrimmed ? missing("they were trimmed, or not copied") : lost();
}

Task<admin::Read> Replay::read_from(Index from, std::uint32_t wait_ms) {
  return read_at(cluster_, node_,
                 {.group = group_, .from = from, .count_max = 0, .wait_ms = wait_ms});
}

/// Returns the start of the log, if the checkpoint has a proof.
Task<Outcome<Index>> Replay::verify(client::Checkpoint after) {
  const Probe found = co_await probe(cluster_, group_, std::max(after.index, Index(1)), node_);
  if (found.code != Errc::kOk) co_return cluster_.failure(group_, found.code);
  const Proof proof = proof_of(after, found);
  if (proof == Proof::kNone) {
    if (found.missing.index <= after.index) co_return lost();
    co_return missing("the log begins at " + std::to_string(found.first.value()));
  }
  // Who gives only an index vouches for it.
  if (proof == Proof::kBySequence || after == client::Checkpoint{after.index})
    co_return found.first;
  if (is_of_writer(after.sequence)) {
    // Only release 0.5.0 can have forgotten the sequence, and only of a writer that was replaced.
    const client::LogEndOptions of_writer{group_, kWriterProducer, /*with_epochs=*/true};
    const client::LogEndOutcome end = co_await cluster_.log_end(of_writer);
    if (end.code != Errc::kOk) co_return cluster_.failure(group_, end.code);
    if (!end.producer || end.producer->epoch <= ProducerEpoch(1)) co_return lost();
  }
  const Errc asked = co_await ask_if_copy();
  if (asked != Errc::kOk) co_return cluster_.failure(group_, asked);
  const bool is_of_original = after.sequence == Sequence{} || is_of_writer(after.sequence);
  if (*is_copy_ ? after.sequence != first_mark() + after.index.value() : !is_of_original)
    co_return lost();
  co_return found.first;
}

/// A copy of release 0.5.0 has no claim, and a restored one has no place.
Task<Errc> Replay::ask_if_copy() {
  if (is_copy_) co_return Errc::kOk;
  const client::LogEndOptions of_claim{group_, kCopyClaim}, of_place{group_, kCopyPlace};
  auto place_asked = cluster_.log_end(of_place);
  const client::LogEndOutcome claim = co_await cluster_.log_end(of_claim);
  const client::LogEndOutcome place = co_await place_asked;
  const Errc code = claim.code != Errc::kOk ? claim.code : place.code;
  if (code == Errc::kOk) is_copy_ = claim.producer || place.producer;
  co_return code;
}

Task<Errc> Replay::mark_if_copy(Batch& batch) {
  const auto has_no_writer = [](const client::Entry& each) { return each.sequence == Sequence{}; };
  if (std::ranges::none_of(batch.entries, has_no_writer)) co_return Errc::kOk;
  const Errc asked = co_await ask_if_copy();
  if (asked != Errc::kOk || !*is_copy_) co_return asked;
  const Sequence first = first_mark();
  for (client::Entry& entry : batch.entries)
    if (has_no_writer(entry)) entry.sequence = first + entry.index.value();
  co_return Errc::kOk;
}

/// An entry without a writer has only its index and term, which name another entry in a copy. So a
/// copy marks its own ones with a sequence: this one plus the index. It is below those of writers.
Sequence Replay::first_mark() const {
  const std::string name =
      std::string(cluster_.client().cluster_name()) + " " + std::to_string(group_.value());
  return Sequence(checksum(std::as_bytes(std::span(name))) >> 4 | 1);
}

std::unexpected<Error> Replay::lost() const {
  return refusal(Errc::kConflict,
                 cluster_.name_of(group_) + " does not have the checkpoint's record at index " +
                     std::to_string(wanted_.index.value()) +
                     ": the log was restored or recovered, or the checkpoint is of another log");
}

std::unexpected<Error> Replay::missing(const std::string& where) const {
  return refusal(Errc::kTrimmed, cluster_.name_of(group_) + ": records after index " +
                                     std::to_string(wanted_.index.value()) + " are deleted; " +
                                     where);
}

Task<Outcome<Batch>> run_replay(Cluster& cluster, ReplayEnds& ends, GroupId group,
                                client::Checkpoint after, std::uint32_t wait_ms,
                                const bool& is_closing, CommitWaits* waits, ReplaySource source) {
  if (after.index == Index{}) after = {};
  Replay call(cluster, ends, group, after, wait_ms, is_closing, waits, source);
  const Index hint = ends.place_of(group, after);
  Outcome<Batch> batch = co_await call.read_behind(hint);
  const Errc code = batch ? Errc::kOk : batch.error().code;
  if (!is_of_writer(after.sequence) || (code != Errc::kConflict && code != Errc::kTrimmed))
    co_return batch;
  const Outcome<Index> place = co_await call.search();
  if (!place && place.error().code != code) co_return std::unexpected(place.error());
  if (!place || *place == hint) co_return batch;
  ends.set_place(group, after.sequence, *place);
  co_return co_await call.read_behind(*place);
}

}  // namespace

bool ReplayEnds::has(const End& end) const { return std::ranges::find(ends_, end) != ends_.end(); }

bool ReplayEnds::has(GroupId group, const client::Checkpoint& checkpoint) const {
  return checkpoint.index != Index{} && std::ranges::any_of(ends_, [&](const End& end) {
           return end.group == group && end.checkpoint == checkpoint;
         });
}

Index ReplayEnds::place_of(GroupId group, const client::Checkpoint& checkpoint) const {
  const auto found = places_.find(group);
  const bool is_there = found != places_.end() && found->second.sequence == checkpoint.sequence;
  return is_there ? found->second.index : checkpoint.index;
}

void ReplayEnds::set_place(GroupId group, Sequence sequence, Index index) {
  if (places_.size() >= kPlacesMax) places_.erase(places_.begin());
  places_[group] = {index, Term{}, sequence};
}

Task<Outcome<Batch>> replay(Cluster& cluster, ReplayEnds& ends, GroupId group,
                            client::Checkpoint after, std::uint32_t wait_ms, const bool& is_closing,
                            CommitWaits* waits) {
  return run_replay(cluster, ends, group, after, wait_ms, is_closing, waits, {});
}

Task<Outcome<Batch>> replay(Cluster& cluster, ReplayEnds& ends, GroupId group,
                            client::Checkpoint after, std::uint32_t wait_ms,
                            const bool& is_closing) {
  return replay(cluster, ends, group, after, wait_ms, is_closing, nullptr);
}

Task<Outcome<Batch>> replay_at(Cluster& cluster, ReplayEnds& ends, GroupId group,
                               client::Checkpoint after, ReplaySource source) {
  static constexpr bool kIsClosing = false;  // its caller destroys the task instead
  return run_replay(cluster, ends, group, after, /*wait_ms=*/0, kIsClosing, nullptr, source);
}

}  // namespace sluice::session
