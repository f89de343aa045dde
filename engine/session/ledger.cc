#include "engine/session/ledger.h"

#include <algorithm>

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

}  // namespace

bool Team::Member::wants(GroupId log) const { return std::ranges::binary_search(logs, log); }

const Team& Ledger::team(const std::string& name) const {
  static const Team& nobody = *new Team;  // a session's thread may run while the process exits
  const auto found = teams_.find(name);
  return found == teams_.end() ? nobody : found->second;
}

Errc Ledger::apply(const Record& record, Index index, std::uint64_t time_ns) {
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
  if (items() + 2 * record.logs.size() > room) return Errc::kTooLarge;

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

void Ledger::assume_active(std::uint64_t checkpoint_ns) {
  for (auto& [name, each] : teams_) {
    if (each.active_ns == 0) each.active_ns = checkpoint_ns;
  }
}

std::size_t Ledger::items() const {
  std::size_t count = 0;
  for (const auto& [name, each] : teams_) {
    count += each.places.size();
    for (const auto& [id, member] : each.members) count += member.logs.size();
  }
  return count;
}

std::map<GroupId, MemberId> plan_owners(const Team& team) {
  std::map<GroupId, MemberId> owners;
  std::map<MemberId, std::size_t> loads;
  const auto least_loaded = [&](GroupId log) {
    MemberId best = 0;
    for (const auto& [id, member] : team.members) {
      if (!member.alone && member.wants(log) && (best == 0 || loads[id] < loads[best])) best = id;
    }
    return best;
  };
  for (const auto& [log, place] : team.places) {
    if (place.owner != 0) ++loads[owners[log] = place.owner];
  }
  for (const auto& [log, place] : team.places) {
    const MemberId best = place.owner == 0 ? least_loaded(log) : 0;
    if (best != 0) ++loads[owners[log] = best];
  }
  // Members with the highest load give first. Each move lowers the sum of the squares of the loads.
  for (std::size_t level = owners.size(); level > 1; --level) {
    if (std::ranges::none_of(loads, [&](const auto& of) { return of.second >= level; })) continue;
    for (auto& [log, owner] : owners) {
      if (loads[owner] < level || team.members.at(owner).alone) continue;
      const MemberId best = least_loaded(log);
      if (loads[best] + 1 >= loads[owner]) continue;
      --loads[owner];
      ++loads[owner = best];
    }
  }
  return owners;
}

}  // namespace sluice::session
