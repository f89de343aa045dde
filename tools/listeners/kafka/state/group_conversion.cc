// State: the change of a group with members between the classic protocol and that of KIP-848.
//
// The state converts what it has stored, because the coordinator may not know the outcome of its
// last command. So the way in which the members' bytes are read here is a part of the format.
#include <algorithm>
#include <cstddef>
#include <limits>
#include <set>
#include <utility>

#include "tools/listeners/kafka/groups/consumer_protocol.h"
#include "tools/listeners/kafka/protocol/codec.h"
#include "tools/listeners/kafka/state/state.h"

namespace sluice::kafka {
namespace {

/// A snapshot has one record for a member, and a Codec must be able to read it. Its topics and
/// partitions were only bytes until now, so no command has proved that.
constexpr std::size_t kConvertedTopicsMax = 100'000;
static_assert(kConvertedTopicsMax + State::kPartitionsMax < Codec::kElementsMax);

std::string_view chosen_metadata(const Generation& generation, const Generation::Member& member) {
  const auto found =
      std::ranges::find(member.protocols, generation.protocol, &Generation::Protocol::name);
  return found != member.protocols.end() ? std::string_view(found->metadata) : "";
}

StoredMember converted_member(const Generation& generation, const Generation::Member& old) {
  StoredMember member{.id = old.id,
                      .instance_id = old.instance_id,
                      .client_id = old.client_id,
                      .host = old.host,
                      .epoch = generation.number,
                      .previous_epoch = generation.number,
                      .rebalance_ms = old.rebalance_ms,
                      .classic = ClassicJoin{old.session_ms}};
  for (const auto& [name, metadata] : old.protocols)
    member.classic->protocols.push_back({name, metadata});
  if (const auto topics = subscribed_topics(chosen_metadata(generation, old))) {
    for (const std::string& topic : *topics) {
      if (member.subscription.topics.size() == kConvertedTopicsMax) break;
      if (is_topic_name(topic)) member.subscription.topics.push_back(topic);
    }
  }
  return member;
}

std::vector<StoredMember> converted_members(const View& view, const Generation& generation) {
  std::set<GroupId> owned;
  const auto take = [&](const PartitionSet& partitions) {
    std::vector<OwnedPartition> taken;
    for (const auto& [name, number] : partitions) {
      const Topic* const topic = view.find(name);
      const Partition* const partition = topic != nullptr ? topic->find(number) : nullptr;
      if (partition != nullptr && owned.insert(partition->group).second)
        taken.push_back({partition->group, generation.number});
    }
    std::ranges::sort(taken, {}, &OwnedPartition::log);
    return taken;
  };
  std::vector<StoredMember> members;
  for (const Generation::Member& old : generation.members) {
    members.push_back(converted_member(generation, old));
    members.back().assigned = take(assigned_partitions(old.assignment));
  }
  // A cooperative member may still work on the partitions that its assignment has left out.
  for (auto member = members.begin(); const Generation::Member& old : generation.members)
    member++->revoking = take(owned_partitions(chosen_metadata(generation, old)));
  return members;
}

/// The generation has no leader, so its coordinator begins with a rebalance.
Generation converted_generation(const State& state, const StoredMembers& stored) {
  Generation generation{.number = stored.epoch, .protocol_type = std::string(kConsumerProtocol)};
  for (const auto& [id, member] : stored.members) {
    std::map<std::string, std::vector<std::int32_t>> topics;
    for (const OwnedPartition& partition : member.assigned) {
      if (const State::Place place = state.place_of(partition.log))
        topics[place.topic->name].push_back(place.partition);
    }
    generation.members.push_back({id,
                                  member.instance_id,
                                  member.client_id,
                                  member.host,
                                  member.classic->session_ms,
                                  member.rebalance_ms,
                                  {},
                                  assignment_bytes(std::move(topics))});
    for (const auto& [name, metadata] : member.classic->protocols)
      generation.members.back().protocols.push_back({name, metadata});
  }
  for (const Generation::Protocol& protocol : generation.members.front().protocols) {
    const auto offers = [&](const auto& of) { return of.second.classic->offers(protocol.name); };
    if (generation.protocol.empty() && std::ranges::all_of(stored.members, offers))
      generation.protocol = protocol.name;
  }
  return generation;
}

}  // namespace

Verdict State::run(command::SwitchProtocol& change, const LogEntry& entry) {
  if (change.term != entry.term) return {ErrorCode::kNotCoordinator};
  const auto group = groups_.find(change.group);
  if (group == groups_.end()) return {};
  Generation& generation = group->second.generation;
  StoredMembers& consumers = group->second.consumers;
  if (change.to_classic ? consumers.members.empty() : generation.members.empty()) return {};
  if (change.to_classic) {
    if (!consumers.can_become_classic()) return {ErrorCode::kRebalanceInProgress};
    generation = converted_generation(*this, consumers);
    consumers.remove_all();
    consumers.revision = 0;
  } else {
    std::ranges::sort(change.staying);
    std::erase_if(generation.members, [&](const Generation::Member& member) {
      return !std::ranges::binary_search(change.staying, member.id);
    });
    // No member has the new epoch, so each joins again, and reports its partitions.
    const std::int32_t last = std::max(consumers.epoch, generation.number);
    consumers.put({.revision = consumers.revision + 1,
                   .epoch = last == std::numeric_limits<std::int32_t>::max() ? 1 : last + 1,
                   .changed = converted_members(view_, generation)});
    generation = {generation.number, generation.protocol_type};
  }
  group->second.active_ms = static_cast<std::int64_t>(entry.time_ns / 1'000'000);
  settle(group);
  return {};
}

}  // namespace sluice::kafka
