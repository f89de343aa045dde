#include "tools/listeners/kafka/state/commands.h"

#include "tools/listeners/kafka/state/records.h"

namespace sluice::kafka {
namespace {

constexpr RecordFamily kCommands{"SLKC", kCommandKindsOfFormat1, kCommandKindsOfFormat2};

/// Broker::topic_format is this bit in the byte of Broker::format_max.
constexpr std::uint8_t kWantsNewTopics = 0x80;
/// The two bits below it have half of Broker::replicas.
constexpr std::uint8_t kReplicaPair = 0x20;

template <class Unsigned>
void code_unsigned(Codec& codec, Unsigned& value) {
  const std::uint64_t result = codec.integer(value, sizeof(Unsigned));
  if (codec.reads()) value = static_cast<Unsigned>(result);
}

template <class Strong>
void code_strong(Codec& codec, Strong& value) {
  auto number = value.value();
  code_unsigned(codec, number);
  if (codec.reads()) value = Strong(number);
}

}  // namespace

void code(Codec& codec, std::uint32_t& value) { code_unsigned(codec, value); }
void code(Codec& codec, GroupId& value) { code_strong(codec, value); }
void code(Codec& codec, Term& value) { code_strong(codec, value); }
static void code(Codec& codec, GroupRange& value) { code_fields(codec, value.first, value.count); }
void code(Codec& codec, LogOffset& value) { code_fields(codec, value.log, value.offset); }

static void code(Codec& codec, Retention& value) {
  code_unsigned(codec, value.bytes);
  code_unsigned(codec, value.age_ns);
}

void code(Codec& codec, TopicFormat& value) {
  if (!codec.in(2, kStateFormat)) return;
  const std::uint64_t number = codec.integer(std::to_underlying(value), 1);
  if (!codec.reads()) return;
  if (number > std::to_underlying(TopicFormat::kNew)) return codec.refuse();
  value = static_cast<TopicFormat>(number);
}

void code(Codec& codec, OptionChange& value) {
  code(codec, value.name);
  code(codec, value.value, /*null_from=*/0);
}

static void code(Codec& codec, Generation::Protocol& value) {
  code(codec, value.name);
  code_bytes(codec, value.metadata);
}

static void code(Codec& codec, Generation::Member& value) {
  code(codec, value.id);
  code(codec, value.instance_id, /*null_from=*/0);
  code_fields(codec, value.client_id, value.host, value.session_ms, value.rebalance_ms,
              value.protocols);
  code_bytes(codec, value.assignment);
}

void code(Codec& codec, command::Announce& value) {
  code_strong(codec, value.node);
  code(codec, value.broker.host);
  code_unsigned(codec, value.broker.port);
  std::uint8_t formats = value.broker.format_max;
  if (value.broker.topic_format == TopicFormat::kNew) formats |= kWantsNewTopics;
  formats |= static_cast<std::uint8_t>(value.broker.replicas / 2 * kReplicaPair);
  code_unsigned(codec, formats);
  if (!codec.reads()) return;
  value.broker.format_max = formats % kReplicaPair;
  const int pairs = formats % kWantsNewTopics / kReplicaPair;
  value.broker.replicas = static_cast<std::uint8_t>(pairs == 0 ? 0 : 2 * pairs + 1);
  value.broker.topic_format = formats >= kWantsNewTopics ? TopicFormat::kNew : TopicFormat::kOld;
}

void code(Codec& codec, command::BeginEpoch& value) {
  code_fields(codec, value.cluster, value.epoch, value.ends);
}

static void code(Codec& codec, command::Clamp& value) {
  code_fields(codec, value.cluster, value.ends);
}

static void code(Codec& codec, command::Adopt& value) {
  code_fields(codec, value.cluster, value.group_numbers);
}

static void code(Codec& codec, command::CreateTopic& value) {
  code_fields(codec, value.name, value.id, value.groups, value.options, value.format);
  if (codec.in(3, kStateFormat)) code(codec, value.spares_segment);
}

static void code(Codec& codec, command::GrowTopic& value) {
  code_fields(codec, value.name, value.id, value.partitions_before, value.groups, value.retention);
}

static void code(Codec& codec, command::ConfigureTopic& value) {
  code_fields(codec, value.name, value.id, value.replaces_all, value.changes);
  if (codec.in(3, kStateFormat)) code(codec, value.spares_segment);
}

static void code(Codec& codec, command::StartCompaction& value) {
  code_fields(codec, value.name, value.id);
}

static void code(Codec& codec, command::DeleteTopic& value) {
  code_fields(codec, value.name, value.id);
}

static void code(Codec& codec, command::DeleteRecords& value) { code(codec, value.starts); }

static void code(Codec& codec, command::ChoresDone::Retained& value) {
  code_fields(codec, value.log, value.retention);
}

static void code(Codec& codec, command::ChoresDone& value) {
  code_fields(codec, value.retain_round, value.retained, value.trimmed, value.deleted);
}

static void code(Codec&, command::NewProducer&) {}

void code(Codec& codec, command::StoreGeneration& value) {
  Generation& generation = value.generation;
  code_fields(codec, value.term, value.group, generation.number, generation.protocol_type,
              generation.protocol, generation.leader, generation.members);
}

void code(Codec& codec, ConsumerOffset& value) {
  code_fields(codec, value.log, value.offset, value.metadata);
  if (codec.in(3, kStateFormat)) code(codec, value.leader_epoch);
}

void code(Codec& codec, command::Commit& value) {
  code_fields(codec, value.term, value.group, value.offsets);
  if (codec.in(2, kStateFormat)) code_fields(codec, value.member_id, value.member_epoch);
}

static void code(Codec& codec, command::DeleteOffsets& value) {
  code_fields(codec, value.term, value.group, value.logs);
}

static void code(Codec& codec, command::DeleteGroup& value) {
  code_fields(codec, value.term, value.group, value.active_ms);
}

static void code(Codec& codec, command::DiscardGroups& value) { code(codec, value.groups); }

static void code(Codec& codec, command::ReviveRecords& value) {
  code_fields(codec, value.cluster, value.log, value.forgotten_end, value.aborted,
              value.completes_ranges, value.resets_start);
}

static void code(Codec& codec, command::NoteDemands& value) {
  code_fields(codec, value.name, value.id, value.has_demands);
}

std::string encode_command(const Command& command) { return encode_record(kCommands, command); }

std::expected<Command, Unreadable> decode_command(std::string_view bytes) {
  return decode_record<Command>(kCommands, bytes);
}

std::string encode_verdict(const Verdict& verdict) {
  Encoded output;
  Codec codec(output, kStateFormat, /*flexible=*/true);
  Verdict fields = verdict;
  code_fields(codec, fields.error, fields.producer_id, fields.producer_epoch);
  return std::move(output.bytes);
}

Verdict decode_verdict(std::string_view bytes) {
  Codec codec(std::as_bytes(std::span(bytes)), kStateFormat, /*flexible=*/true);
  Verdict verdict;
  code_fields(codec, verdict.error, verdict.producer_id, verdict.producer_epoch);
  return codec.ok() ? verdict : Verdict{ErrorCode::kUnknownServerError};
}

}  // namespace sluice::kafka
