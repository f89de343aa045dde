#include "engine/session/ledger.h"

#include <algorithm>
#include <set>

namespace sluice::session {
namespace {

using Kind = Record::Kind;

void remove_member(Team& team, MemberId member) {
  team.members.erase(member);
  for (auto& [log, place] : team.places) {
    if (place.owner == member) place = {.next = place.next, .entry = place.entry};
  }
}

/// A member stays if it wrote a record that the accuser had not seen.
Errc expire(Team& team, const Record& record) {
  const auto other = team.members.find(record.other);
  if (other == team.members.end() || other->second.seen != record.index) return Errc::kFenced;
  remove_member(team, record.other);
  return Errc::kOk;
}

void claim(Team& team, const Record& record, Index index) {
  for (const GroupId log : record.logs) {
    if (!team.members.at(record.member).wants(log)) continue;
    Team::Place& place = team.places.at(log);
    if (place.owner == 0 || record.kind == Kind::kJoin) {
      place = {record.member, index.value(), place.next, place.entry};
    }
  }
}

Errc change_place(Team& team, const Record& record) {
  if (record.logs.size() != 1) return Errc::kFenced;
  const auto found = team.places.find(record.logs.front());
  if (found == team.places.end()) return Errc::kFenced;
  Team::Place& place = found->second;
  if (place.owner != record.member || place.token != record.token) return Errc::kFenced;
  if (record.kind == Kind::kCommit) {
    place.next = record.index;
    place.entry = record.entry;
  } else {
    place = {.next = place.next, .entry = place.entry};
  }
  return Errc::kOk;
}

/// The last consumer of a name stays a member after a crash. One that lives has long noticed a
/// deletion.
bool is_abandoned(const Team::Member& member, std::uint64_t time_ns) {
  constexpr std::uint64_t kSilenceNs = 3'600'000'000'000;
  return time_ns > member.seen_ns + std::uint64_t{member.lease_ms} * 1'000'000 + kSilenceNs;
}

std::set<GroupId> used_logs(const Team& team, std::uint64_t time_ns) {
  std::set<GroupId> used;
  for (const auto& [id, member] : team.members) {
    if (!is_abandoned(member, time_ns)) used.insert(member.logs.begin(), member.logs.end());
  }
  return used;
}

}  // namespace

bool Team::Member::wants(GroupId log) const { return std::ranges::binary_search(logs, log); }

const Team& Ledger::team(const std::string& name) const {
  static const Team& nobody = *new Team;  // a session's thread may run while the process exits
  const auto found = teams_.find(name);
  return found == teams_.end() ? nobody : found->second;
}

Errc Ledger::apply(const Record& record, Index index, std::uint64_t time_ns) {
  if (record.drops_logs()) {
    const std::size_t before = items_;
    drop_logs(record.logs, time_ns);
    dropped_items_ += static_cast<std::uint32_t>(before - items_);
    return Errc::kOk;
  }
  if (record.kind == Kind::kStopOlder) {
    dropped_items_ = 0;
    return Errc::kOk;
  }
  const bool changes_members = record.kind == Kind::kJoin || record.kind == Kind::kLeave ||
                               record.kind == Kind::kExpire || record.kind == Kind::kForget;
  if (!changes_members) return carry_out(record, index, time_ns);
  const std::size_t of_others = items_ - items_of(team(record.name));
  const Errc verdict = carry_out(record, index, time_ns);
  items_ = of_others + items_of(team(record.name));
  return verdict;
}

Errc Ledger::carry_out(const Record& record, Index index, std::uint64_t time_ns) {
  if (record.kind == Kind::kJoin) return join(record, index, time_ns);
  if (record.kind == Kind::kForget) {
    teams_.erase(record.name);
    return Errc::kOk;
  }
  if (!teams_.contains(record.name)) return Errc::kFenced;
  Team& own = teams_.at(record.name);
  const auto writer = own.members.find(record.member);
  if (writer != own.members.end()) {
    writer->second.seen = index;
    writer->second.seen_ns = own.active_ns = time_ns;
  }
  // Anybody may: if dead members fill the ledger, nobody can join.
  if (record.kind == Kind::kExpire) return expire(own, record);
  if (writer == own.members.end()) return Errc::kFenced;
  if (record.kind == Kind::kCommit || record.kind == Kind::kRelease) {
    return change_place(own, record);
  }
  if (record.kind == Kind::kLeave) remove_member(own, record.member);
  if (record.kind == Kind::kClaim) claim(own, record, index);
  return Errc::kOk;
}

Errc Ledger::join(const Record& record, Index index, std::uint64_t time_ns) {
  if (record.member == 0 || record.logs.empty()) return Errc::kFenced;
  const Team& before = team(record.name);
  if (before.members.contains(record.member)) return Errc::kOk;
  // New names get only half of the room, so that the consumers of the others can still restart.
  const std::size_t room = before.places.empty() ? kItemsMax / 2 : kItemsMax;
  if (items_ + 2 * record.logs.size() > room) return Errc::kTooLarge;

  Team& own = teams_[record.name];
  for (const GroupId log : record.logs) {
    const MemberId owner = own.places[log].owner;
    if (record.alone && owner != 0 && own.members.at(owner).alone) remove_member(own, owner);
  }
  // A consumer that is alone may be of a version that sends no heartbeats for an age.
  const bool may_be_silent =
      own.forget_after_ms == 0 &&
      std::ranges::any_of(own.members, [](const auto& each) { return each.second.alone; });
  own.forget_after_ms = may_be_silent ? 0 : record.forget_after_ms;
  own.active_ns = time_ns;
  own.members[record.member] = {record.logs, record.alone, record.lease_ms,
                                index,       time_ns,      record.process};
  if (record.alone) claim(own, record, index);
  return Errc::kOk;
}

std::vector<GroupId> Ledger::unused_logs(std::uint64_t time_ns) const {
  std::set<GroupId> unused;
  for (const auto& [name, each] : teams_) {
    const std::set<GroupId> used = used_logs(each, time_ns);
    for (const auto& [log, place] : each.places) {
      if (!used.contains(log)) unused.insert(log);
    }
  }
  return {unused.begin(), unused.end()};
}

void Ledger::drop_logs(const std::vector<GroupId>& logs, std::uint64_t time_ns) {
  const auto is_deleted = [&](GroupId log) { return std::ranges::binary_search(logs, log); };
  items_ = 0;
  for (auto& [name, each] : teams_) {
    // Sessions of 0.5.0 keep the member, so it must own no log that is left.
    std::vector<MemberId> gone;
    for (const auto& [id, member] : each.members) {
      if (is_abandoned(member, time_ns) && std::ranges::all_of(member.logs, is_deleted))
        gone.push_back(id);
    }
    for (const MemberId id : gone) remove_member(each, id);
    const std::set<GroupId> used = used_logs(each, /*time_ns=*/0);
    std::erase_if(each.places, [&](const auto& place) {
      return is_deleted(place.first) && !used.contains(place.first);
    });
    items_ += items_of(each);
  }
  std::erase_if(teams_, [](const auto& each) { return each.second.places.empty(); });
}

void Ledger::assume_active(std::uint64_t checkpoint_ns) {
  for (auto& [name, each] : teams_) {
    if (each.active_ns == 0) each.active_ns = checkpoint_ns;
  }
}

std::size_t Ledger::items_of(const Team& team) {
  std::size_t count = team.places.size();
  for (const auto& [id, member] : team.members) count += member.logs.size();
  return count;
}

}  // namespace sluice::session
