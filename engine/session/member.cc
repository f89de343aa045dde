#include "engine/session/member.h"

#include <algorithm>
#include <limits>
#include <string>
#include <utility>

namespace sluice::session {

Member::Member(Cluster& cluster, OffsetsLog& log, const Plan& plan, std::vector<GroupId> groups,
               client::ConsumerOptions options, bool alone, std::shared_ptr<LossCount> losses,
               Wake wake)
    : cluster_(cluster),
      log_(log),
      plan_(plan),
      groups_(std::move(groups)),
      options_(std::move(options)),
      alone_(alone),
      losses_(std::move(losses)),
      wake_(std::move(wake)),
      id_(cluster.io().random() | 1),
      answered_ms_(cluster.turn_ms()) {
  SLUICE_CHECK(!groups_.empty() && std::ranges::is_sorted(groups_));
}

void Member::next(std::uint32_t wait_ms, Done<Batch> done) {
  if (ended_) return done(std::unexpected(*ended_));
  if (next_) return done(refusal(Errc::kInvalidRequest, "an earlier call of next() still waits"));
  next_ = std::move(done);
  next_until_ms_ = wait_ms == client::Consumer::kForever ? std::numeric_limits<std::uint64_t>::max()
                                                         : cluster_.turn_ms() + wait_ms;
}

void Member::resume(std::optional<Outcome<Batch>> earlier, std::uint32_t wait_ms,
                    Done<Batch> done) {
  if (next_) answer(Batch());
  const bool counts =
      !ended_ && earlier && *earlier && ((*earlier)->deleted || owns((*earlier)->offset));
  counts ? done(std::move(*earlier)) : next(wait_ms, std::move(done));
}

bool Member::owns(const Offset& offset) const {
  const auto found = owned_.find(offset.group);
  return found != owned_.end() && found->second.feed.token() == offset.token;
}

/// An application that commits too late was slow, not stuck. With the same limit, its batch would
/// pass from one consumer to the next for ever.
Error Member::why_fenced(const Offset& offset) {
  if (!overdue_tokens_.contains(offset.token)) {
    return {Errc::kFenced, name_of(offset.group) + " has had another owner since"};
  }
  constexpr std::uint64_t kGrowthMax = 16;
  const std::uint64_t took_ms = cluster_.turn_ms() - overdue_since_ms_;
  work_ms_max_ = std::min(2 * took_ms, kGrowthMax * overdue_limit_ms_);
  return {Errc::kFenced, name_of(offset.group) + " was given away: the work on a batch took " +
                             std::to_string(took_ms) + " ms, and work_ms_max was " +
                             std::to_string(overdue_limit_ms_) +
                             ". Raise it, lower count_max, or commit more often"};
}

void Member::commit(const Offset& offset, Done<void> done) {
  if (ended_) return done(std::unexpected(*ended_));
  if (offset.next == Index(0)) return done({});
  const auto found = owned_.find(offset.group);
  if (offset.token != 0 && !owns(offset)) return done(std::unexpected(why_fenced(offset)));
  if (offset.token == 0 || offset.next > found->second.feed.delivered()) {
    return done(refusal(Errc::kInvalidRequest, "offset " + std::to_string(offset.next.value()) +
                                                   " is not from a batch of this consumer"));
  }
  if (offset.next > found->second.feed.committed()) answered_ms_ = cluster_.turn_ms();
  touch(offset.group, found->second);
  store(offset.group, found->second, offset.next, std::move(done));
}

void Member::seek(GroupId group, Index to, Done<void> done) {
  if (ended_) return done(std::unexpected(*ended_));
  const auto found = owned_.find(group);
  if (found == owned_.end() || leaving_.contains(group)) {
    return done(
        refusal(Errc::kFenced, name_of(group) + " is not a log that this consumer owns now"));
  }
  const Offset place{group, to, found->second.feed.token()};
  drop(group);
  start_feed({.stored = place, .from = to});
  // So every call of next() from before has entries of the old position, or none.
  if (next_) answer(Batch());
  // step() writes the new offset before it answers this, so a close() cannot drop the seek. After
  // a temporary error the position has moved all the same.
  logs([this, reply = std::move(done)](const Outcome<std::vector<GroupId>>&) mutable {
    if (ended_) return reply(std::unexpected(*ended_));
    reply({});
  });
}

void Member::logs(Done<std::vector<GroupId>> done) {
  if (ended_) return done(std::unexpected(*ended_));
  asked_logs_.push_back(std::move(done));
}

void Member::end(const Error& error) {
  if (ended_) return;
  ended_ = error;
  leave();
  report(error);
}

void Member::start_feed(const Feed::Start& start) {
  const GroupId group = start.stored.group;
  const Wake wake = [this, group] {
    touch(group, owned_.at(group));
    wake_();
  };
  touch(group, owned_.try_emplace(group, cluster_, options_, start, wake).first->second);
}

void Member::touch(GroupId group, Owned& owned) {
  if (!std::exchange(owned.is_touched, true)) touched_.push_back(group);
}

void Member::drop(GroupId group) {
  owned_.erase(group);
  ready_.erase(group);
  unplaced_.erase(group);
  leaving_.erase(group);
}

/// `visit` may touch further logs.
template <class Visit>
void Member::for_touched(Visit&& visit) {
  for (std::size_t i = 0; i < touched_.size(); ++i) {
    if (const auto found = owned_.find(touched_[i]); found != owned_.end())
      visit(found->first, found->second);
  }
}

void Member::step(bool sweeps) {
  if (log_.fault()) end(*log_.fault());
  if (!ended_ && log_.group() && std::ranges::binary_search(groups_, *log_.group())) {
    end({Errc::kInvalidRequest, "the offsets group cannot be a log of a consumer"});
  }
  if (!ended_) follow_losses();
  if (!ended_) follow_ledger();
  SLUICE_CHECK(joined_ || owned_.empty());  // only the ledger gives logs
  SLUICE_CHECK(!ended_ || (owned_.empty() && !next_ && asked_logs_.empty()));
  if (ended_) return;
  if (sweeps) {
    for (auto& [group, owned] : owned_) touch(group, owned);
  }
  for_touched([this](GroupId group, Owned& owned) {
    if (owned.feed.has_output()) ready_.insert(group);
    const std::optional<Index> free = owned.feed.free_commit();
    if (!free || owned.released || cluster_.turn_ms() < retry_at_ms_) return;
    store(group, owned, *free, [](const Outcome<void>&) {});
  });
  keep_membership();
  deliver();
  bool meets_deleted = false;
  for_touched([&](GroupId group, Owned& owned) {
    owned.feed.read_ahead(options_.read_ahead_bytes / owned_.size());
    owned.is_touched = false;
    meets_deleted |= owned.feed.is_deleted();
    if (owned.feed.is_placed()) {
      unplaced_.erase(group);
    } else {
      unplaced_.insert(group);
    }
  });
  touched_.clear();
  if (meets_deleted) end_without_logs();
  tell_logs();
}

void Member::tell_logs() {
  const bool is_settled = joined_ && unplaced_.empty() && to_claim_.empty();
  if (asked_logs_.empty() || (announced_ && !is_settled)) return;
  std::vector<GroupId> groups;
  for (const auto& [group, owned] : owned_) {
    if (!owned.feed.is_deleted()) groups.push_back(group);
  }
  for (auto& done : std::exchange(asked_logs_, {})) done(groups);
}

/// A log of this member, or the offsets group, has lost entries that the member had read.
void Member::follow_losses() {
  const bool lost_offsets = std::exchange(log_losses_, log_.losses()) != log_.losses() && joined_;
  if (lost_offsets && options_.on_lost == client::ConsumerOptions::OnLost::kFail) {
    return end({Errc::kConflict,
                "the offsets group has lost its last records (by a recovery or a weak fsync "
                "policy): start the consumer again, or let it rewind"});
  }
  bool has_lost = lost_offsets;
  for_touched([&](GroupId, const Owned& owned) { has_lost |= owned.feed.is_obsolete(); });
  if (!has_lost) return;
  // The other logs may have lost entries in the same outage.
  for (const auto& [group, owned] : owned_) rewound_.insert(group);
  leave();
}

void Member::write(Record record, Done<void> done) {
  record.name = options_.name;
  record.member = id_;
  wrote_ms_ = cluster_.turn_ms();
  auto note = lifetime_.guard([this](const Outcome<void>& verdict) {
    wake_();
    if (verdict || !verdict.error().is_temporary()) on_heard();
  });
  log_.write(std::move(record), [note, reply = std::move(done)](Outcome<void> verdict) mutable {
    note(verdict);
    reply(std::move(verdict));
  });
}

void Member::store(GroupId group, Owned& owned, Index next, Done<void> done) {
  Feed& feed = owned.feed;
  const Offset at{group, feed.commit(next), feed.token()};
  auto note = owned.lifetime.guard([this, &owned, at](const Outcome<void>& verdict) {
    touch(at.group, owned);
    owned.feed.on_commit(at.next, verdict.has_value());
    if (!verdict) on_failure(verdict.error());
  });
  write({.kind = Record::Kind::kCommit,
         .logs = {group},
         .token = at.token,
         .index = at.next,
         .entry = feed.committed_entry()},
        [note, reply = std::move(done)](Outcome<void> verdict) mutable {
          note(verdict);
          if (!verdict)
            verdict.error().unknown |= verdict.error().is_temporary();  // it is repeated
          reply(std::move(verdict));
        });
}

/// A record of this member has failed.
void Member::on_failure(const Error& error) {
  if (error.code == Errc::kFenced) return;  // follow_ledger() sees why
  retry_at_ms_ = cluster_.turn_ms() + kRetryMs;
  // Dead members may fill the ledger. watch_others() removes them within their lease.
  const bool may_find_room = error.code == Errc::kTooLarge && !team().members.empty() &&
                             cluster_.turn_ms() - made_ms_ < 3 * options_.lease_ms;
  if (!may_find_room) error.is_temporary() ? report(error) : end(error);
}

/// The logs take turns.
void Member::deliver() {
  if (!next_) return;
  while (!ready_.empty()) {
    auto at = ready_.upper_bound(served_);
    if (at == ready_.end()) at = ready_.begin();
    Owned& owned = owned_.at(*at);
    std::optional<Outcome<Batch>> batch;
    if (!leaving_.contains(*at)) batch = owned.feed.take();
    if (!batch) {
      ready_.erase(at);
      continue;
    }
    served_ = *at;
    touch(served_, owned);
    if (!*batch && batch->error().code == Errc::kUnknownGroup && groups_.size() > 1) {
      batch->error().message +=
          "; to go on with the other logs, let the consumer skip deleted ones";
    }
    if (!*batch && !batch->error().is_temporary()) return end(batch->error());
    return answer(std::move(*batch));
  }
  if (cluster_.turn_ms() >= next_until_ms_) answer(Batch());
}

void Member::end_without_logs() {
  const auto is_deleted = [](const auto& each) { return each.second.feed.is_deleted(); };
  if (owned_.size() == groups_.size() && std::ranges::all_of(owned_, is_deleted)) {
    end({Errc::kUnknownGroup, "all logs of this consumer are deleted"});
  }
}

void Member::answer(Outcome<Batch> outcome) {
  answered_ms_ = cluster_.turn_ms();
  std::exchange(next_, nullptr)(std::move(outcome));
}

void Member::report(const Error& error) {
  if (next_) answer(refusal(error.code, error.message));
  for (auto& done : std::exchange(asked_logs_, {})) done(refusal(error.code, error.message));
}

}  // namespace sluice::session
