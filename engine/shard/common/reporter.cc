#include "engine/shard/common/reporter.h"

#include <algorithm>
#include <utility>

namespace sluice::shard {
namespace {

using Level = Notice::Level;

constexpr std::uint64_t kSecondNs = 1'000'000'000;
constexpr std::uint64_t kLookNs = kSecondNs / 4;
constexpr std::uint64_t kPauseNsMax = 60 * kSecondNs;
/// Without a line for so long after it might have come, a kind is told at once again.
constexpr std::uint64_t kCalmNs = 10 * kSecondNs;

/// "0.4 s"
std::string seconds(std::uint64_t ns) {
  const std::uint64_t tenths = ns / (kSecondNs / 10);
  return std::to_string(tenths / 10) + "." + std::to_string(tenths % 10) + " s";
}

std::string node(NodeId id) { return "node " + std::to_string(id.value()); }

/// " (3 times)", if it is more than once.
std::string times(std::uint64_t count) {
  return count > 1 ? " (" + std::to_string(count) + " times)" : "";
}

}  // namespace

void Reporter::Pace::said(std::uint64_t now_ns) {
  const bool calm = pause_ns == 0 || now_ns >= next_ns + kCalmNs;
  pause_ns = calm ? kLookNs : std::min(2 * pause_ns, kPauseNsMax);
  next_ns = now_ns + pause_ns;
}

template <class T>
bool Reporter::Watched<T>::changed(std::uint64_t now_ns, std::uint64_t patience_ns) {
  if (now == told) {
    since_ns = 0;
    return false;
  }
  if (since_ns == 0) since_ns = now_ns;
  return now_ns - since_ns >= patience_ns && pace.allows(now_ns);
}

void Reporter::say(Notice notice) {
  notice.shard = options_.shard;
  options_.tell(notice);
}

void Reporter::on_possible_loss(GroupId group, Term term, bool has_weak_fsync) {
  if (std::exchange(losses_told_[group], term) == term) return;
  Notice notice(Notice::Level::kError, "entries_lost",
                has_weak_fsync
                    ? "a majority of its members lost power under an fsync policy that does not "
                      "wait for the disk; the longest log that is left goes on, and entries that "
                      "were acknowledged in the last moments before may be missing"
                    : "no majority of its members has kept its logs whole; the longest log that is "
                      "left goes on, and acknowledged entries may be missing");
  notice.groups = std::to_string(group.value());
  tell_now(std::move(notice));
}

void Reporter::on_batch_limit(std::uint32_t bytes, NodeId smallest) {
  std::string text = "the cluster takes batches of up to " + std::to_string(bytes) + " bytes";
  if (smallest != kNoNode) {
    text += ", until node " + std::to_string(smallest.value()) + " has a larger --batch-bytes-max";
  }
  Notice notice(Notice::Level::kInfo, "batch_limit", text);
  notice.numbers = {{"bytes", bytes}};
  tell_now(std::move(notice));
}

// --- states --------------------------------------------------------------------------------------

void Reporter::see_group(GroupId group, NodeId leader, Term term) {
  if (!options_.tell) return;
  Led& led = groups_[group];
  led.leader = leader;
  led.term = term;
  if (leader != kNoNode) led.without_ns = 0;
  if (!led.is_told()) untold_.insert(group);
}

void Reporter::forget_group(GroupId group) {
  groups_.erase(group);
  untold_.erase(group);
  losses_told_.erase(group);
}

void Reporter::see_peer(NodeId peer, bool up, const std::string& address) {
  Peer& state = peers_[peer];
  state.seen = true;
  state.up = up;
  if (up) state.refusal.clear();
  if (state.address != address) state.address = address;
}

void Reporter::tell(std::uint64_t now_ns) {
  next_ns_ = now_ns + kLookNs;
  tell_leaders(now_ns);
  tell_leaderless(now_ns);
  std::erase_if(untold_, [this](GroupId id) { return groups_[id].is_told(); });
  std::erase_if(peers_, [](const auto& peer) { return !peer.second.seen; });
  for (auto& [id, peer] : peers_) {
    tell_peer(id, peer, now_ns);
    tell_refusal(id, peer, now_ns);
    peer.seen = false;
  }
  tell_disk(now_ns);
  tell_descriptors(now_ns);
  tell_clock(now_ns);
  tell_connections(now_ns);
}

// --- groups --------------------------------------------------------------------------------------

/// One line for each leader that groups got.
void Reporter::tell_leaders(std::uint64_t now_ns) {
  if (!leaders_pace_.allows(now_ns)) return;
  std::map<NodeId, std::vector<GroupId>> news;
  for (const GroupId id : untold_) {
    Led& led = groups_[id];
    if (led.leader == kNoNode) continue;
    led.told_without = false;
    if (led.leader == led.told_leader && led.term == led.told_term) continue;
    led.told_leader = led.leader;
    led.told_term = led.term;
    news[led.leader].push_back(id);
  }
  for (const auto& [leader, groups] : news) {
    Term first = groups_[groups.front()].term, last = first;
    for (const GroupId id : groups) {
      first = std::min(first, groups_[id].term);
      last = std::max(last, groups_[id].term);
    }
    Notice notice(Level::kInfo, "leader",
                  (leader == options_.self ? "this node leads" : node(leader) + " leads") +
                      (first == last ? " in term " + std::to_string(last.value())
                                     : " in terms " + std::to_string(first.value()) + " to " +
                                           std::to_string(last.value())));
    notice.groups = ranges_of(groups, options_.shards);
    notice.numbers = {
        {"leader", leader.value()}, {"term", last.value()}, {"group_count", groups.size()}};
    say(std::move(notice));
  }
  if (!news.empty()) leaders_pace_.said(now_ns);
}

void Reporter::tell_leaderless(std::uint64_t now_ns) {
  std::vector<GroupId> groups;
  std::uint64_t longest_ns = 0;
  for (const GroupId id : untold_) {
    Led& led = groups_[id];
    if (led.leader != kNoNode) continue;
    if (led.without_ns == 0) led.without_ns = now_ns;
    const std::uint64_t without_ns = now_ns - led.without_ns;
    if (led.told_without || without_ns < options_.patience_ns) continue;
    if (!leaderless_pace_.allows(now_ns)) continue;
    led.told_without = true;
    led.told_leader = kNoNode;  // whoever leads next is news, also the same node in the same term
    groups.push_back(id);
    longest_ns = std::max(longest_ns, without_ns);
  }
  if (groups.empty()) return;
  const auto up = std::ranges::count_if(peers_, [](const auto& peer) { return peer.second.up; });
  Notice notice(Level::kWarning, "no_leader",
                "no leader for " + seconds(longest_ns) + ", so appends wait; " +
                    std::to_string(up) + " of " + std::to_string(peers_.size()) +
                    " other nodes are connected");
  notice.groups = ranges_of(groups, options_.shards);
  notice.numbers = {{"group_count", groups.size()},
                    {"nodes_connected", static_cast<std::uint64_t>(up)},
                    {"other_nodes", peers_.size()}};
  say(std::move(notice));
  leaderless_pace_.said(now_ns);
}

// --- nodes ---------------------------------------------------------------------------------------

void Reporter::tell_peer(NodeId id, Peer& peer, std::uint64_t now_ns) {
  if (peer.since_ns == 0) peer.since_ns = now_ns;
  const bool is_new = !peer.told_up.has_value();
  const bool was_up = peer.told_up.value_or(false);
  const bool is_news = is_new || peer.up != was_up || (peer.up && peer.losses > 0);
  if (!is_news || !peer.pace.allows(now_ns)) return;
  const std::string name = node(id) + " (" + peer.address + ")";
  const std::string passed = seconds(now_ns - peer.since_ns);
  const auto tell = [&](Level level, std::string_view event, std::string text) {
    Notice notice(level_here(level), event, std::move(text));
    notice.numbers = {{"node", id.value()}, {"losses", peer.losses}};
    say(std::move(notice));
    peer.told_up = peer.up;
    peer.since_ns = now_ns;
    peer.losses = 0;
    peer.pace.said(now_ns);
  };
  if (peer.up && is_new) {
    tell(Level::kInfo, "peer_connected", name + " is connected");
  } else if (peer.up && !was_up) {
    tell(Level::kInfo, "peer_connected", name + " is connected after " + passed);
  } else if (peer.up && peer.losses > 0) {
    tell(Level::kWarning, "peer_lost",
         "lost the connection to " + name + times(peer.losses) + " and made a new one");
  } else if (!peer.up && was_up) {
    tell(Level::kWarning, "peer_lost", "lost the connection to " + name + times(peer.losses));
  } else if (!peer.up && is_new && now_ns - peer.since_ns >= options_.patience_ns) {
    tell(Level::kWarning, "peer_missing", name + " was not reached in " + passed + "; trying on");
  }
}

/// The same refusal comes with each attempt.
void Reporter::tell_refusal(NodeId id, Peer& peer, std::uint64_t now_ns) {
  if (peer.refusal.empty() || !peer.refusal_pace.allows(now_ns)) return;
  const bool same = peer.refusal == peer.told_refusal;
  if (same && now_ns < peer.refusal_ns + kPauseNsMax) return;
  Notice notice(level_here(Level::kWarning), "peer_refused",
                node(id) + " is not usable: " + peer.refusal);
  notice.numbers = {{"node", id.value()}};
  say(std::move(notice));
  peer.told_refusal = std::exchange(peer.refusal, {});
  peer.refusal_ns = now_ns;
  peer.refusal_pace.said(now_ns);
}

// --- resources -----------------------------------------------------------------------------------

/// SlowDisk changes its mind seldom, so each change is told.
void Reporter::see_speed(Speed speed) {
  if (std::exchange(speed_, speed) == speed) return;
  switch (speed) {
    case Speed::kOutrun:
      say({Level::kWarning, "disk_slow",
           "the disk is much slower than those of most other nodes (sluice health has the "
           "figures); this node gives its leaderships to them"});
      break;
    case Speed::kSlow:
      say({Level::kWarning, "disk_slow", "the disk is slow (sluice health has the figures)"});
      break;
    case Speed::kWell:
      say({Level::kInfo, "disk_keeps_up", "the disk is no longer slow"});
      break;
  }
}

void Reporter::tell_disk(std::uint64_t now_ns) {
  const bool slow = disk_.now == Disk::kHung;
  if (!disk_.changed(now_ns, slow ? options_.patience_ns : 0)) return;
  switch (disk_.now) {
    case Disk::kWell:
      say({Level::kInfo, "disk_well",
           "the disk takes writes again after " + seconds(now_ns - disk_.told_ns)});
      break;
    case Disk::kHung:
      say({Level::kWarning, "disk_hung",
           "the disk completed nothing for " + seconds(now_ns - disk_.since_ns) +
               "; this node gives its leaderships to others, if their disks work"});
      break;
    case Disk::kFull:
      say({Level::kError, "disk_full",
           "the disk is full: this node takes no entries, and goes on when logs are trimmed or "
           "files "
           "are deleted there"});
      break;
  }
  disk_.told = disk_.now;
  disk_.told_ns = now_ns;
  disk_.pace.said(now_ns);
}

void Reporter::tell_descriptors(std::uint64_t now_ns) {
  if (!descriptors_.changed(now_ns, 0)) return;
  if (descriptors_.now) {
    say({Level::kError, "descriptors_missing",
         "no file descriptor or no memory is left: new connections and segments wait; raise the "
         "limit of open files (ulimit -n, LimitNOFILE=)"});
  } else {
    say({Level::kInfo, "descriptors_well",
         "files and connections are opened again after " + seconds(now_ns - descriptors_.told_ns)});
  }
  descriptors_.told = descriptors_.now;
  descriptors_.told_ns = now_ns;
  descriptors_.pace.said(now_ns);
}

void Reporter::tell_clock(std::uint64_t now_ns) {
  if (!clock_.changed(now_ns, options_.patience_ns)) return;
  if (clock_.now) {
    const bool ahead = clock_error_ns_ > 0;
    const auto error_ns = static_cast<std::uint64_t>(ahead ? clock_error_ns_ : -clock_error_ns_);
    Notice notice(level_here(Level::kWarning), "clock_wrong",
                  "the clock of this node is " + seconds(error_ns) +
                      (ahead ? " ahead of" : " behind") +
                      " the other nodes' clocks; new entries get their time. Set it");
    notice.numbers = {{"error_ms", error_ns / 1'000'000}};
    say(std::move(notice));
  } else {
    say({level_here(Level::kInfo), "clock_right", "the clock of this node is right again"});
  }
  clock_.told = clock_.now;
  clock_.told_ns = now_ns;
  clock_.pace.said(now_ns);
}

void Reporter::tell_connections(std::uint64_t now_ns) {
  if (refused_ > 0 && refused_pace_.allows(now_ns)) {
    Notice notice(Level::kWarning, "refused",
                  "refused a connection" + times(refused_) + ": " + refusal_);
    notice.numbers = {{"count", refused_}};
    say(std::move(notice));
    refused_ = 0;
    refused_pace_.said(now_ns);
  }
  if (slow_readers_ > 0 && slow_readers_pace_.allows(now_ns)) {
    Notice notice(
        Level::kWarning, "slow_reader",
        "closed a connection whose client did not read its answers" + times(slow_readers_));
    notice.numbers = {{"count", slow_readers_}};
    say(std::move(notice));
    slow_readers_ = 0;
    slow_readers_pace_.said(now_ns);
  }
}

}  // namespace sluice::shard
