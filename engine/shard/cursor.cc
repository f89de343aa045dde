#include "engine/shard/cursor.h"

#include <algorithm>
#include <utility>

namespace sluice::shard {
namespace {

using group::Tier;

/// Groups in use share each tick and each frame with the visited ones, so these stay few.
constexpr std::size_t kVisitsPerTickMax = 256, kVisitsMax = 1024;
/// So the few groups of a simulation wait for their visits too.
constexpr std::size_t kTicksPerLapMin = 16;
constexpr std::size_t kLooksPerTickMax = 4096;
/// A visit that lasts longer, such as one of a group that copies its log, holds up no other.
constexpr std::uint32_t kVisitTimeoutsMax = 4;
/// The slow lap takes this time, but looks at no more groups in it.
constexpr std::uint64_t kSlowLapNs = 16'000'000'000;
constexpr std::size_t kSlowLooksMax = 65'536;

/// Returns how many of `count` turns in `period_ns` have come.
std::size_t take_turns(std::uint64_t& owed, std::size_t count, std::uint64_t passed_ns,
                       std::uint64_t period_ns) {
  owed += count * std::min(passed_ns, period_ns);
  const std::uint64_t turns = owed / period_ns;
  owed %= period_ns;
  return turns;
}

}  // namespace

Cursor::Cursor(const Options& options, group::Groups& groups, Events& events)
    : options_(options), groups_(groups), events_(events) {
  groups.activity().on_roused = [this](group::Group& group) { catch_up(group); };
}

// --- news ------------------------------------------------------------------------------------

void Cursor::tell(News news, std::uint64_t now_ns) {
  group::Activity& activity = groups_.activity();
  news.number = activity.add_news();
  std::erase_if(news_, [&](const News& old) {
    return old.kind == news.kind && old.peer == news.peer && old.lane == news.lane;
  });
  news_.push_back(news);
  activity.for_each_active([&](group::Group& group) { tell(news, group); });
  // The groups in use elect first, and the other nodes get the same news meanwhile. A link that
  // keeps breaking takes half of the time at most.
  if (now_ns >= pause_end_ns_ + options_.election_ns) pause_end_ns_ = now_ns + options_.election_ns;
}

void Cursor::forget(NodeId peer) {
  std::erase_if(news_, [peer](const News& news) { return news.peer == peer; });
}

void Cursor::tell(const News& news, group::Group& group) {
  if (!news.lane.carries(group.id)) return;
  raft::Raft& raft = group.raft;
  switch (news.kind) {
    case News::Kind::kLinkUp:
      raft.on_link_up(news.peer);
      break;
    case News::Kind::kLinkDown:
      raft.on_link_down(news.peer);
      if (raft.role() != raft::Role::kLeader && group.tier == Tier::kInUse) return;
      break;
    case News::Kind::kGone:
      if (raft.leader() != news.peer) return;
      raft.on_node_gone(news.peer);
      break;
    case News::Kind::kSilent:
      if (raft.leader() != news.peer) return;
      raft.on_node_silent(news.peer, news.silent_ticks);
      raft.on_backlog_lost(news.peer);
      break;
  }
  groups_.mark_dirty(group);
}

/// Raft hears the news late, but in their order, and before any message that came after them.
void Cursor::catch_up(group::Group& group) {
  if (group.news_seen == groups_.activity().news()) {
    if (!group.raft.at_rest()) groups_.note_awake(group);
    return;
  }
  group.raft.allow_dormancy(!events_.needs_leader(group));
  for (const News& news : news_) {
    if (news.number > group.news_seen) tell(news, group);
  }
  group.raft.rest_early();
  groups_.mark_dirty(group);
  groups_.note_awake(group);
}

// --- tiers -----------------------------------------------------------------------------------

void Cursor::judge(group::Group& group) {
  groups_.activity().visit(group);
  if (events_.is_in_service(group)) return groups_.use(group);
  if (group.raft.role() != raft::Role::kLeader)
    group.raft.allow_dormancy(!events_.needs_leader(group));
}

/// A group that depends on others needs no ticks either: only news or a message can help it.
bool Cursor::is_done(group::Group& group) {
  const raft::Raft& raft = group.raft;
  const bool waits = raft.at_rest() ? group.awake : !raft.depends_on_others();
  if (waits || group.dirty) return false;
  judge(group);
  if (group.tier != Tier::kVisited) return false;
  if (group.has_news() || (!raft.at_rest() && !raft.depends_on_others())) {
    groups_.mark_dirty(group);
    return false;
  }
  groups_.end_ticks(group);
  events_.on_idle(group);
  return true;
}

void Cursor::end_uses(std::uint64_t passed_ns) {
  group::Activity& activity = groups_.activity();
  std::size_t turns = take_turns(uses_owed_, std::max(uses_in_round_, activity.in_use().size()),
                                 passed_ns, options_.idle_after_ns);
  for (turns = std::min(turns, kLooksPerTickMax); turns > 0; --turns) {
    if (use_at_ >= activity.in_use().size()) {
      use_at_ = 0;
      uses_in_round_ = activity.in_use().size();
      return;
    }
    group::Group& group = *activity.in_use()[use_at_];
    if (std::exchange(group.was_used, false) || events_.is_in_service(group)) {
      ++use_at_;
    } else {
      activity.end_use(use_at_);
    }
  }
}

// --- the laps --------------------------------------------------------------------------------

void Cursor::tick(std::uint64_t now_ns, bool may_move) {
  group::Activity& activity = groups_.activity();
  const std::uint64_t before_ns = std::exchange(ticked_ns_, now_ns);
  const std::uint64_t passed_ns = before_ns == 0 ? 0 : now_ns - before_ns;
  if (!groups_.are_many() && activity.in_use().size() == groups_.all().size() &&
      activity.visited_count() == 0)
    return;
  const std::size_t visits =
      activity.end_visits([this](group::Group& group) { return is_done(group); },
                          kVisitTimeoutsMax * options_.election_ticks);
  if (!may_move) return;
  if (groups_.are_many()) end_uses(passed_ns);
  if (now_ns < pause_end_ns_) return;
  move(passed_ns, std::min({kVisitsPerTickMax, kVisitsMax - std::min(visits, kVisitsMax),
                            1 + groups_.all().size() / kTicksPerLapMin}));
}

void Cursor::move(std::uint64_t passed_ns, std::size_t visits_max) {
  group::Activity& activity = groups_.activity();
  const auto groups = groups_.all();
  const std::uint32_t news = activity.news();
  if (std::exchange(lap_news_, news) != news) lap_left_ = groups.size();
  const std::size_t slow_looks =
      take_turns(looks_owed_, std::min(groups.size(), kSlowLooksMax), passed_ns, kSlowLapNs);
  std::size_t looks = std::min({std::max(lap_left_, slow_looks), kLooksPerTickMax, groups.size()});
  for (; looks > 0 && visits_max > 0; --looks) {
    at_ = (at_ + 1) % groups.size();
    lap_left_ -= lap_left_ > 0;
    group::Group& group = *groups[at_];
    if (group.tier != Tier::kIdle) continue;
    if (group.news_seen != news) {
      activity.visit(group);
    } else {
      events_.look_at_idle(group);
    }
    visits_max -= group.dirty;
  }
}

}  // namespace sluice::shard
