#include "engine/group/producer_table.h"

#include <algorithm>

#include "wire/gaps.h"

namespace sluice::group {
namespace {

/// False if the sequence cannot be one of the writer with this token, which has reached `next`.
bool has_token(Sequence sequence, Sequence token, Sequence next) {
  return token >= kWriterTokenMin && sequence >= token && sequence <= next + kWriterLeadMax;
}

/// A time far ahead is that of a wrong clock, and must not keep new producers out.
bool may_retry(std::uint64_t stamp_ns, std::uint64_t now_ns) {
  return std::max(stamp_ns, now_ns) - std::min(stamp_ns, now_ns) < kIdempotentRetryNs;
}

}  // namespace

// --- questions ---------------------------------------------------------------------------------

const ProducerTable::Life* ProducerTable::newest_life(ProducerId id, bool with_epochs) const {
  const auto found = members_.find({id, with_epochs});
  return found == members_.end() ? nullptr : &found->second.lives.back();
}

/// Of a producer that was pushed out of the table: all but its newest entry is forgotten.
ProducerTable::Life ProducerTable::life_of(const ProducerEnd& end) {
  Life life{.begun_at = end.begun_at, .start = end.start};
  if (end.goes_on || end.start < end.last) life.forgotten_to = end.last_index;
  if (!end.goes_on) life.ranges.push_back({end.last, end.last_index, end.term, 1});
  return life;
}

std::optional<ProducerTable::Life> ProducerTable::ended_life(const Producer& producer) const {
  const ProducerEnd* const end = producer.with_epochs() ? nullptr : ends_.find(producer.id);
  return end == nullptr ? std::nullopt : std::optional(life_of(*end));
}

ProducerTable::Check ProducerTable::check(const Producer& producer, Sequence first,
                                          std::uint32_t count) const {
  if (const Life* const life = newest_life(producer.id, producer.with_epochs())) {
    return check(*life, producer, first, count);
  }
  if (const auto life = ended_life(producer)) return check(*life, producer, first, count);
  if (producer.with_epochs()) return {.answer = Answer::kUnknownProducer, .expected = first};
  const bool may_be_retry = first > Sequence(1) && may_have_lost_ends();
  return {.answer = may_be_retry ? Answer::kTooOld : Answer::kNew, .expected = first};
}

/// A snapshot of release 0.5.0 does not say if it lacks an end. But that needs many producers,
/// which this table then has too, from the snapshot or from the log.
bool ProducerTable::may_have_lost_ends() const {
  constexpr std::size_t kPlacesLeast = 256;  // of a snapshot, with a batch_bytes_max from 32 KiB
  const std::size_t count = members_.size() - idempotent_.size() + ends_.size();
  return ends_.has_dropped() || (is_from_snapshot_ && count >= kPlacesLeast);
}

ProducerTable::Check ProducerTable::check(const Life& life, const Producer& producer,
                                          Sequence first, std::uint32_t count) {
  Check check{.expected = life.next(), .epoch = life.epoch};
  const bool is_replaced =
      producer.with_epochs() && is_reserved(producer.id)
          ? producer.epoch != life.epoch || !has_token(first, life.start, check.expected)
          : producer.epoch < life.epoch;
  if (is_replaced) {
    check.answer = Answer::kFenced;
  } else if (producer.epoch > life.epoch || life.lost) {
    check.answer = Answer::kUnknownProducer;
  } else if (first > check.expected) {
    check.answer = Answer::kGap;
  } else if (first < life.start) {
    check.answer = life.whole ? Answer::kGap : Answer::kTooOld;
  } else if (first < check.expected) {
    check.answer = Answer::kKnown;
    check.known =
        static_cast<std::uint32_t>(std::min<std::uint64_t>(check.expected - first, count));
  }
  // Whoever appended in the last epoch could never be stopped. What landed there is known still.
  const bool has_new = check.answer == Answer::kNew || check.known < count;
  if (producer.epoch == kLastEpoch && life.epoch == kLastEpoch && has_new) {
    check.answer = Answer::kFenced;
  }
  return check;
}

ProducerTable::Check ProducerTable::check_epoch(const Producer& producer, bool fence) const {
  const auto found = members_.find({producer.id, /*with_epochs=*/true});
  const bool known = found != members_.end();
  const ProducerEpoch newest = known ? found->second.lives.back().epoch : kNoEpoch;
  // Also the epoch that it has: two owners may have chosen the same number, and the second's data
  // would be taken for retries of the first's (S113).
  // A writer names its predecessor, so an opening that was delayed fences no successor (S114).
  const bool is_late =
      is_reserved(producer.id) ? producer.epoch != successor_of(newest) : producer.epoch <= newest;
  if (is_late) return {.answer = Answer::kFenced, .epoch = newest};
  const bool one_more = fence && !(known && found->second.fenced);
  if (one_more && 2 * (fences_.size() + 1) > std::max(producers_max_, 2u)) {
    return {.answer = Answer::kTooManyFences, .epoch = newest};
  }
  return {.epoch = newest};
}

void ProducerTable::list_known(const Producer& producer, Sequence first, std::uint32_t count,
                               std::vector<Known>& known) const {
  if (const Life* const life = newest_life(producer.id, producer.with_epochs())) {
    list_known(*life, first, count, known);
  } else if (const auto ended = ended_life(producer)) {
    list_known(*ended, first, count, known);
  }
}

void ProducerTable::list_known(const Life& life, Sequence first, std::uint32_t count,
                               std::vector<Known>& known) {
  const Sequence end = first + count;
  const Sequence oldest = life.ranges.empty() ? end : life.ranges.front().first;
  if (first < oldest) {
    known.push_back({.count = static_cast<std::uint32_t>(std::min(end, oldest) - first),
                     .last_index = life.forgotten_to});
  }
  for (std::size_t i = 0; i < life.ranges.size(); ++i) {
    const Range& range = life.ranges[i];
    const Sequence from = std::max(first, range.first);
    const Sequence to = std::min(end, range.end());
    if (from >= to) continue;
    known.push_back({.offset = static_cast<std::uint32_t>(from - first),
                     .count = static_cast<std::uint32_t>(to - from),
                     .first_index = range.first_index + (from - range.first),
                     .last_index = range.first_index + (to - range.first - 1),
                     .term = range.term});
  }
}

bool ProducerTable::knows(const Producer& producer) const {
  const Life* const life = newest_life(producer.id, producer.with_epochs());
  if (life == nullptr) return !producer.with_epochs() && ends_.find(producer.id) != nullptr;
  return life->epoch == producer.epoch;
}

bool ProducerTable::may_have_forgotten(ProducerId id, std::uint64_t now_ns) const {
  const Life* const life = newest_life(id, /*with_epochs=*/true);
  if (life != nullptr && life->lost) return true;
  return forgotten_ns_ > now_ns - std::min(now_ns, kIdempotentMemoryNs);
}

bool ProducerTable::has_room_for_idempotent(std::uint64_t now_ns) const {
  return idempotent_.size() < std::size_t{producers_max_} * kRetryingProducersFactor ||
         !may_retry(members_.at(idempotent_.front()).stamp_ns, now_ns);
}

std::optional<ProducerTable::Standing> ProducerTable::standing(ProducerId id, bool with_epochs,
                                                               Index commit_index) const {
  const auto found = members_.find({id, with_epochs});
  if (found == members_.end()) {
    const ProducerEnd* const end = with_epochs ? nullptr : ends_.find(id);
    if (end == nullptr || end->goes_on || end->last_index > commit_index) return std::nullopt;
    return Standing{.next = end->last.next(), .last_index = end->last_index};
  }
  const auto& lives = found->second.lives;
  const auto life = std::find_if(lives.rbegin(), lives.rend(),
                                 [&](const Life& l) { return l.begun_at <= commit_index; });
  if (life == lives.rend() || life->lost) return std::nullopt;
  Standing standing{
      .epoch = life->epoch, .fence = life->fence, .next = life->start, .start = life->start};
  for (std::size_t i = life->ranges.size(); i > 0; --i) {
    const Range& range = life->ranges[i - 1];
    if (range.first_index > commit_index) continue;
    standing.last_index = std::min(range.last_index(), commit_index);
    standing.next = range.first + (standing.last_index - range.first_index + 1);
    break;
  }
  return standing;
}

std::optional<ProducerEpoch> ProducerTable::open_writer() const {
  const Life* const life = newest_life(kWriterProducer, /*with_epochs=*/true);
  return life == nullptr || life->start == kNoWriter ? std::nullopt : std::optional(life->epoch);
}

std::optional<Producer> ProducerTable::ending_at(Index index) const {
  for (const auto& [name, member] : members_) {
    const Life& life = member.lives.back();
    if (!life.ranges.empty() && life.last_index() == index) return Producer{name.id, life.epoch};
  }
  return std::nullopt;
}

// --- the log -----------------------------------------------------------------------------------

void ProducerTable::add(BatchView batch, Index commit_index) {
  // A group that refuses all producers because of an unknown time gets no batch from them.
  if (has_unknown_times_) [[unlikely]]
    replace_unknown_times(batch.header().timestamp_ns());
  if (is_lost_data(batch)) [[unlikely]]
    add_lost(batch.last_index());
  if (batch.producer() == kNoProducer) return;
  add({.producer = {batch.producer(), batch.producer_epoch()},
       .kind = batch.kind(),
       .fence = batch.is_fence(),
       .first_sequence = batch.first_sequence(),
       .first_index = batch.first_index(),
       .term = batch.term(),
       .count = batch.entry_count(),
       .stamp_ns = batch.header().timestamp_ns()},
      commit_index);
}

void ProducerTable::add(const Facts& batch, Index commit_index) {
  if (has_unknown_times_) [[unlikely]]
    replace_unknown_times(batch.stamp_ns);
  if (batch.producer.with_epochs()) note_time(batch.stamp_ns);
  has_seen_claim_ |= batch.producer.id == kCopyClaim;
  const bool is_writer = batch.producer.id == kWriterProducer && batch.producer.with_epochs();
  if (is_writer ? batch.kind == BatchKind::kData : batch.producer.id == kGapProducer)
    runs_.add({batch.first_sequence, batch.first_index, batch.count});
  Member& member = touch(batch, commit_index);
  member.stamp_ns = std::max(member.stamp_ns, batch.stamp_ns);
  auto& lives = member.lives;
  const bool begins = batch.kind == BatchKind::kEpoch;
  if (is_writer && begins && lives.empty() && batch.producer.epoch == ProducerEpoch(1))
    plain_to_ = batch.first_index.prev();
  const bool same_owner = !begins && !lives.empty() && lives.back().epoch == batch.producer.epoch;
  // A snapshot without room for all has the life, and none of its ranges (S95).
  const bool goes_on = same_owner && !lives.back().lost && lives.back().ranges.empty() &&
                       lives.back().forgotten_to != Index{} &&
                       batch.first_sequence > lives.back().start;
  if (goes_on) {
    Index& forgotten_to = lives.back().forgotten_to;
    forgotten_to = std::min(forgotten_to, batch.first_index.prev());
  } else if (!same_owner || lives.back().lost || lives.back().next() != batch.first_sequence) {
    // The log knows more than this table did. A fence is one until it is released. A writer is
    // always one, also in a copy that lacks its opening.
    lives.push_back(
        {.epoch = batch.producer.epoch,
         .fence = begins ? batch.fence : is_writer || (same_owner && lives.back().fence),
         .whole = begins,
         .begun_at = batch.first_index,
         .start = batch.first_sequence});
  }
  if (!begins) push(lives.back(), batch);
  forget_old(member, commit_index);
  list_anew(member);
}

void ProducerTable::add_lost(Index last) { runs_.add({kUnknownRecord, last, 1}); }

void ProducerTable::push(Life& life, const Facts& batch) {
  auto& ranges = life.ranges;
  const bool touches = !ranges.empty() && ranges.back().term == batch.term &&
                       ranges.back().last_index().next() == batch.first_index;
  if (touches) {
    ranges.back().count += batch.count;
  } else {
    ranges.push_back({batch.first_sequence, batch.first_index, batch.term, batch.count});
  }
}

void ProducerTable::forget_committed(Index commit_index) {
  for (auto& [name, member] : members_) {
    forget_old(member, commit_index);
    list_anew(member);
  }
}

void ProducerTable::forget_old(Member& member, Index commit_index) {
  auto& lives = member.lives;
  while (lives.size() > 1 && lives[1].begun_at <= commit_index) lives.erase(lives.begin());
  Life& oldest = lives.front();
  auto& ranges = oldest.ranges;
  while (ranges.size() > kRangesRemembered &&
         ranges[kRangesRemembered].last_index() <= commit_index) {
    oldest.forgotten_to = ranges.front().last_index();
    ranges.pop_front();
  }
}

void ProducerTable::truncate_from(Index from) {
  ends_.truncate_from(from);
  runs_.truncate_from(from);
  plain_to_ = std::min(plain_to_, from.prev());
  for (auto at = members_.begin(); at != members_.end();) {
    const Name name = at->first;
    Member& member = at->second;
    ++at;
    cut(member, from);
    if (member.lives.empty()) {
      erase(name);
    } else {
      list_anew(member);
    }
  }
}

void ProducerTable::cut(Member& member, Index from) {
  auto& lives = member.lives;
  while (!lives.empty() && lives.back().begun_at >= from) lives.pop_back();
  if (lives.empty()) return;
  Life& life = lives.back();
  auto& ranges = life.ranges;
  while (!ranges.empty() && ranges.back().first_index >= from) ranges.pop_back();
  if (!ranges.empty() && ranges.back().last_index() >= from) {
    ranges.back().count = from - ranges.back().first_index;
  }
  // Only after a recovery that took for committed what was not. What is left of the sequence is not
  // known: its owner has to begin anew.
  if (ranges.empty() && life.forgotten_to != Index{}) {
    life.lost = life.epoch != kNoEpoch;
    if (!life.lost) lives.pop_back();
  }
}

// --- who is remembered -------------------------------------------------------------------------

ProducerTable::Member& ProducerTable::touch(const Facts& batch, Index commit_index) {
  const Name name{batch.producer.id, batch.producer.with_epochs()};
  if (const auto found = members_.find(name); found != members_.end()) {
    Ages& ages = ages_of(found->second);
    ages.splice(ages.end(), ages, found->second.age);
    return found->second;
  }
  if (name.with_epochs && is_idempotent(batch.first_sequence)) {
    make_room_for_idempotent(1, batch.stamp_ns, commit_index);
  } else {
    make_room(1, commit_index);
  }
  Member& member = members_[name];
  member.age = others_.insert(others_.end(), name);
  if (!name.with_epochs) {
    if (const auto end = ends_.take_end(name.id)) member.lives.push_back(life_of(*end));
  }
  return member;
}

/// For `count` more producers. What is not committed stays, and then there are more than
/// producers_max for a while: its entries may be retried.
void ProducerTable::make_room(std::size_t count, Index commit_index) {
  while (members_.size() - idempotent_.size() + count > producers_max_ && !others_.empty()) {
    const Name oldest = others_.front();
    const Life& life = members_.at(oldest).lives.back();
    if (life.last_index() > commit_index) return;
    if (oldest == Name{kCopyClaim, false}) {  // it says who owns the log
      if (others_.size() == 1) return;
      others_.splice(others_.end(), others_, others_.begin());
      continue;
    }
    if (!oldest.with_epochs && !life.ranges.empty()) {
      const Range& newest = life.ranges.back();
      ends_.add({.id = oldest.id,
                 .start = life.start,
                 .last = newest.first + (newest.count - 1),
                 .last_index = newest.last_index(),
                 .term = newest.term,
                 .begun_at = life.begun_at});
    } else if (!oldest.with_epochs) {
      ends_.add({.id = oldest.id,
                 .start = life.start,
                 .last_index = life.forgotten_to,
                 .begun_at = life.begun_at,
                 .goes_on = true});
    }
    evict(oldest);
  }
}

/// A day without a batch looks like a leader whose clock is a day ahead.
void ProducerTable::note_time(std::uint64_t stamp_ns) {
  const bool jumps = stamp_ns - std::min(stamp_ns, last_stamp_ns_) > kIdempotentMemoryNs;
  if (jumps || stamp_ns < jumped_ns_) jumped_ns_ = stamp_ns;
  last_stamp_ns_ = stamp_ns;
}

/// The time is the log's, and not that of this node.
void ProducerTable::make_room_for_idempotent(std::size_t count, std::uint64_t now_ns,
                                             Index commit_index) {
  // A start can take a batch for ten minutes younger than it is, and clocks differ.
  constexpr std::uint64_t kKeptNs = kIdempotentMemoryNs + kIdempotentMemoryNs / 24;
  while (idempotent_.size() + count > producers_max_) {
    const Member& oldest = members_.at(idempotent_.front());
    const bool has_expired =
        std::max(oldest.stamp_ns, jumped_ns_) < now_ns - std::min(now_ns, kKeptNs);
    const std::size_t factor = may_retry(oldest.stamp_ns, last_stamp_ns_)
                                   ? kRetryingProducersFactor
                                   : kIdempotentProducersFactor;
    if (!has_expired && idempotent_.size() + count <= producers_max_ * factor) return;
    if (oldest.lives.back().last_index() > commit_index) return;
    evict(idempotent_.front());
  }
}

void ProducerTable::evict(Name name) {
  if (name.with_epochs) forgotten_ns_ = std::max(forgotten_ns_, members_.at(name).stamp_ns);
  erase(name);
}

/// All that a snapshot knows of, or has forgotten, lies before the next batch of the log.
void ProducerTable::replace_unknown_times(std::uint64_t stamp_ns) {
  has_unknown_times_ = false;
  if (forgotten_ns_ == kUnknownNs) forgotten_ns_ = stamp_ns;
  for (auto& [name, member] : members_) {
    if (member.stamp_ns == kUnknownNs) member.stamp_ns = stamp_ns;
  }
}

/// A fence is none any more when the epoch that releases it is committed.
void ProducerTable::list_anew(Member& member) {
  const bool fenced = std::ranges::any_of(member.lives, &Life::fence);
  const Life& newest = member.lives.back();
  const bool idempotent = newest.epoch != kNoEpoch && !fenced && is_idempotent(newest.start);
  if (fenced == member.fenced && idempotent == member.idempotent) return;
  Ages& from = ages_of(member);
  member.fenced = fenced;
  member.idempotent = idempotent;
  Ages& to = ages_of(member);
  to.splice(to.end(), from, member.age);
}

void ProducerTable::erase(const Name& name) {
  const auto found = members_.find(name);
  ages_of(found->second).erase(found->second.age);
  members_.erase(found);
}

}  // namespace sluice::group
