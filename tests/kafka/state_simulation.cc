// Runs Kafka's state machine on the nodes of the simulator, with its kills, power failures and lost
// disks. Every replica must have the same state and replies, whichever snapshots it has read.
#include "engine/simulator/states/simulate.h"
#include "tests/kafka/snapshot_bytes.h"
#include "tools/listeners/kafka/state/machine.h"

namespace sluice::kafka {
namespace {

std::string random_command(Dice& dice) {
  const auto number = [&](std::uint64_t count) {
    return static_cast<std::uint32_t>(dice.below(count));
  };
  const std::string topic(1, "abc"[number(3)]), group(1, "gh"[number(2)]);
  const std::string cluster(1, "xxxxxxxy"[number(8)]);
  const GroupId log(number(12));
  const GroupRange groups{log, 1 + number(2)};
  const Term term(number(4));
  const std::vector<OptionChange> options{{"retention.ms", std::to_string(number(3))}};
  const auto format = static_cast<TopicFormat>(number(2));
  const TopicId id{static_cast<std::uint8_t>(topic[0])};
  const Broker broker{"host", static_cast<std::uint16_t>(number(9)),
                      static_cast<std::uint8_t>(1 + number(4) / 3), format};
  Generation generation{.number = static_cast<std::int32_t>(number(9))};
  if (number(2) == 0) generation.members.push_back({"m", "i", "c", "h", 1, 2, {{"p", "d"}}, "a"});
  const StoredMember member{
      .id = std::string(1, "mn"[number(2)]), .epoch = 1, .assigned = {{log, 1}}};
  const ProducerName producer{number(4), static_cast<std::int16_t>(number(2))};
  const command::Transact steps[] = {
      {command::InitTransactions{term, group, {}, 1000}},
      {command::AddPartitions{term, group, producer, {{log, number(9)}}}},
      {command::AddOffsets{term, group, producer, group, {{log, number(99), "note"}}}},
      {command::EndTransaction{term, group, producer, number(2) == 0}},
      {command::TimeOut{group, number(3)}},
      {command::Marked{log, producer.id, number(3), {10, 12}}},
      {command::ForgetAborted{log, number(12), number(12), 1, {1}}}};
  const Command commands[] = {
      command::Announce{NodeId(1 + number(3)), broker},
      command::Clamp{cluster, {{log, number(9)}}},
      command::Adopt{cluster, 8 + number(8)},
      command::CreateTopic{topic, id, groups, options, format},
      command::GrowTopic{topic, id, 1 + number(2), groups},
      command::ConfigureTopic{topic, id, number(2) == 0, options},
      command::DeleteTopic{number(4) == 0 ? topic : "none", id},
      command::DeleteRecords{{{log, number(9)}}},
      command::ChoresDone{number(9), {{log, {}}}, {{log, number(9)}}, {log, groups.at(1)}},
      command::NewProducer{},
      command::StoreGeneration{term, group, generation},
      command::Commit{term, group, {{log, number(99), "note"}}, number(3) == 0 ? member.id : "", 1},
      command::DeleteOffsets{term, group, {log}},
      command::DeleteGroup{term, group},
      command::DiscardGroups{groups},
      command::StoreMembers{term, group, number(3), 1, {"m"}, std::vector(number(2), member)},
      steps[number(std::size(steps))],
      command::StartCompaction{topic, id},
      command::ReviveRecords{cluster, log, number(12), {{1, number(12), number(12)}}, true, true},
      command::NoteDemands{topic, id, number(2) == 0},
      command::BeginEpoch{number(2) == 0 ? cluster : "",
                          static_cast<std::int32_t>(2 + number(9)),
                          {{log, number(9)}}},
      command::ClaimGroup{group, cluster},
      command::SwitchProtocol{term, group, number(2) == 0, {"m"}}};
  static_assert(std::size(commands) == std::variant_size_v<Command>);
  std::string bytes = encode_command(commands[number(std::size(commands))]);
  if (number(20) == 0) bytes.resize(number(bytes.size()));
  return bytes;
}

/// The invariants of state.h.
bool is_sound(const Machine& machine) {
  const State& state = machine.state();
  std::uint8_t format_max = 1;
  for (const auto& [node, broker] : state.view().brokers)
    format_max = std::max(format_max, broker.format_max);
  if (state.view().format != format_max) return false;
  if (state.view().topics_by_id.size() != state.view().topics.size()) return false;
  for (const auto& [name, topic] : state.view().topics) {
    if (state.view().find_by_id(topic->id) != topic.get()) return false;
    std::int32_t number = 0;
    for (const auto& [log, start, format] : topic->partitions) {
      if (format != topic->format) return false;
      const State::Place place = state.place_of(log);
      if (place.topic != topic.get() || place.partition != number++) return false;
      if (log.value() < 2 || state.chores().remove.contains(log)) return false;
    }
  }
  for (const auto* logs :
       {&state.chores().retain, &state.chores().retain_size, &state.chores().trim}) {
    for (const GroupId log : *logs) {
      if (!state.place_of(log)) return false;
    }
  }
  for (const auto& [name, group] : state.groups()) {
    if (group.offsets.empty() && group.member_count() == 0) return false;
    if (!group.generation.members.empty() && !group.consumers.members.empty()) return false;
    for (const auto& [log, offset] : group.offsets) {
      if (!state.place_of(log)) return false;
    }
  }
  return true;
}

}  // namespace
}  // namespace sluice::kafka

int main(int argc, char** argv) {
  using namespace sluice::kafka;
  return sluice::simulate<Machine>(
      argc, argv,
      {.command = random_command,
       .describe = [](const Machine& machine) { return test::snapshot_of(machine.state()); },
       .invariant = is_sound,
       .make =
           [](sluice::SimulatedStore&) { return std::make_unique<Machine>(sluice::GroupId(1)); }});
}
