// State: its snapshots. Each record is "SLKS", the format, its kind (the position in Part), and its
// fields, as in a command. The first record is a Head. Each record has the oldest format that can
// express it, so version 0.3.0 reads a snapshot until a command of format 2 has changed the state.
#include <stdexcept>
#include <utility>

#include "tools/listeners/kafka/state/records.h"
#include "tools/listeners/kafka/state/state.h"

namespace sluice::kafka {
namespace snapshot {

constexpr RecordFamily kRecords{"SLKS", /*kinds_of_format_1=*/7, /*kinds_of_format_2=*/10};

struct Head {
  std::string cluster;
  std::int64_t last_producer_id = 0;
  std::int64_t retain_round = 0;
};

struct TopicPart {
  std::string name;
  TopicId id{};
  std::vector<Partition> partitions{};
  std::vector<OptionChange> options{};
  TopicFormat format = TopicFormat::kOld;  // since format 2
  bool spares_segment = false;             // since format 3
  std::int64_t configured_ms = 0;          // since format 3

  [[nodiscard]] bool needs_format_2() const { return format != TopicFormat::kOld; }
  [[nodiscard]] bool needs_format_3() const { return spares_segment || configured_ms != 0; }
};

struct Chore {
  std::int8_t kind = 0;  // the position in kChoreKinds
  GroupId log{};
};
constexpr std::set<GroupId> Chores::* kChoreKinds[] = {&Chores::retain, &Chores::trim,
                                                       &Chores::remove, &Chores::retain_size};

struct Activity {
  std::string group;
  std::int64_t active_ms = 0;
};

struct TransactionPart {
  std::string record;  // from Transactions::write()

  [[nodiscard]] bool needs_format_3() const { return Transactions::needs_format_3(record); }
};

/// These two follow their topic.
struct MayCompact : command::StartCompaction {};
struct HasDemands {
  std::string name;
  TopicId id{};
};

/// Add new kinds at the end.
using Part = std::variant<Head, command::Announce, TopicPart, Chore, command::StoreGeneration,
                          command::Commit, Activity, command::StoreMembers, TransactionPart,
                          MayCompact, HasDemands, command::BeginEpoch, command::ClaimGroup>;

}  // namespace snapshot

static void code(Codec& codec, Partition& value) {
  code_fields(codec, value.group, value.start_offset);
}

static void code(Codec& codec, snapshot::Head& value) {
  code_fields(codec, value.cluster, value.last_producer_id, value.retain_round);
}

static void code(Codec& codec, snapshot::TopicPart& value) {
  code_fields(codec, value.name, value.id, value.partitions, value.options, value.format);
  if (codec.in(3, kStateFormat)) code_fields(codec, value.spares_segment, value.configured_ms);
}

static void code(Codec& codec, snapshot::MayCompact& value) {
  code_fields(codec, value.name, value.id);
}

static void code(Codec& codec, snapshot::HasDemands& value) {
  code_fields(codec, value.name, value.id);
}

static void code(Codec& codec, snapshot::Activity& value) {
  code_fields(codec, value.group, value.active_ms);
}

static void code(Codec& codec, snapshot::TransactionPart& value) {
  code_bytes(codec, value.record);
}

static void code(Codec& codec, snapshot::Chore& value) {
  code_fields(codec, value.kind, value.log);
  if (value.kind < 0 || value.kind >= std::ssize(snapshot::kChoreKinds)) codec.refuse();
}

void State::write(SnapshotWriter& writer) const {
  const auto add = [&](const snapshot::Part& part) {
    writer.put(encode_record(snapshot::kRecords, part));
  };
  add(snapshot::Head{cluster_, last_producer_id_, chores_.retain_round});
  for (const auto& [node, broker] : view_.brokers) add(command::Announce{node, broker});
  for (const auto& [name, topic] : view_.topics) {
    snapshot::TopicPart part{name, topic->id, topic->partitions, {}, topic->format};
    part.spares_segment = topic->spares_segment;
    part.configured_ms = topic->configured_ms;
    for (const auto& [option, value] : topic->options) part.options.push_back({option, value});
    add(std::move(part));
    if (topic->may_compact) add(snapshot::MayCompact{{name, topic->id}});
    if (topic->has_demands) add(snapshot::HasDemands{name, topic->id});
  }
  for (command::BeginEpoch& begin : epochs()) add(std::move(begin));
  for (std::int8_t kind = 0; kind < std::ssize(snapshot::kChoreKinds); ++kind) {
    for (const GroupId log : chores_.*snapshot::kChoreKinds[kind]) add(snapshot::Chore{kind, log});
  }
  for (const auto& [name, group] : groups_) {
    add(command::StoreGeneration{.group = name, .generation = group.generation});
    command::Commit offsets{.group = name};
    for (const auto& [log, committed] : group.offsets)
      offsets.offsets.push_back(
          {log, committed.offset, committed.metadata, committed.leader_epoch});
    add(std::move(offsets));
    add(snapshot::Activity{name, group.active_ms});
    group.consumers.write(name, add);
    if (const std::string_view user = user_of_account(group.charge.account); !user.empty())
      add(command::ClaimGroup{name, std::string(user)});
  }
  // These come last, so a reader that does not need them can stop.
  transactions_.write(
      [&](std::string record) { add(snapshot::TransactionPart{std::move(record)}); });
}

void State::read(SnapshotReader& reader, bool with_transactions) {
  const std::uint64_t revision = view_revision_;
  *this = State(view_.state_group);
  view_revision_ = revision + 1;
  bool is_first = true, is_sound = true;
  while (const auto bytes = reader.get()) {
    auto part = decode_record<snapshot::Part>(snapshot::kRecords, *bytes);
    if (!part && part.error() == Unreadable::kNewerFormat)
      throw std::runtime_error("the snapshot of Kafka's state needs a newer version of Sluice");
    if (!part || std::exchange(is_first, false) != std::holds_alternative<snapshot::Head>(*part))
      throw std::runtime_error("the snapshot is not one of Kafka's state");

    if (auto* const head = std::get_if<snapshot::Head>(&*part)) {
      cluster_ = std::move(head->cluster);
      last_producer_id_ = head->last_producer_id;
      chores_.retain_round = head->retain_round;
    } else if (auto* const announce = std::get_if<command::Announce>(&*part)) {
      put(announce->node, std::move(announce->broker));
    } else if (auto* const topic = std::get_if<snapshot::TopicPart>(&*part)) {
      TopicOptions options;
      for (const auto& [name, value] : topic->options) options[name] = value.value_or("");
      put({.name = std::move(topic->name),
           .id = topic->id,
           .partitions = std::move(topic->partitions),
           .options = std::move(options),
           .format = topic->format,
           .spares_segment = topic->spares_segment,
           .configured_ms = topic->configured_ms});
    } else if (auto* const start = std::get_if<snapshot::MayCompact>(&*part)) {
      (void)run(*start, {});
    } else if (auto* const demands = std::get_if<snapshot::HasDemands>(&*part)) {
      command::NoteDemands note{std::move(demands->name), demands->id, /*has_demands=*/true};
      (void)run(note, {});
    } else if (auto* const begin = std::get_if<command::BeginEpoch>(&*part)) {
      put(*begin);
    } else if (auto* const chore = std::get_if<snapshot::Chore>(&*part)) {
      (chores_.*snapshot::kChoreKinds[chore->kind]).insert(chore->log);
    } else if (auto* const store = std::get_if<command::StoreGeneration>(&*part)) {
      groups_[store->group].generation = std::move(store->generation);
    } else if (auto* const activity = std::get_if<snapshot::Activity>(&*part)) {
      groups_[activity->group].active_ms = activity->active_ms;
    } else if (auto* const claim = std::get_if<command::ClaimGroup>(&*part)) {
      (void)run(*claim, {});
    } else if (auto* const members = std::get_if<command::StoreMembers>(&*part)) {
      StoredMembers& consumers = groups_[members->group].consumers;
      consumers.put(std::move(*members));
    } else if (auto* const transaction = std::get_if<snapshot::TransactionPart>(&*part)) {
      if (!with_transactions) break;
      is_sound &= transactions_.read(transaction->record);
    } else {
      auto& commit = std::get<command::Commit>(*part);
      for (auto& [log, offset, metadata, epoch] : commit.offsets)
        groups_[commit.group].offsets[log] = {offset, std::move(metadata), epoch};
    }
  }
  if (is_first) throw std::runtime_error("the snapshot of Kafka's state is empty");
  if (!is_sound || !transactions_.finish_reading())
    throw std::runtime_error("the snapshot of Kafka's state has malformed transactions");
  for (auto group = groups_.begin(); group != groups_.end();) settle(group++);
}

}  // namespace sluice::kafka
