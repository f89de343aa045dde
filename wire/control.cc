#include "wire/control.h"

#include <array>
#include <cstring>
#include <initializer_list>
#include <span>
#include <utility>

#include "wire/writers.h"

namespace sluice {
namespace {

/// It names the no-op that has a ConfigRecord, so other readers skip that.
constexpr Sequence kConfigSequence{0x4746'4350'554F'5247};  // "GROUPCFG"
/// The second word of a longer entry of a kTrim batch. The first one is 0.
constexpr std::uint32_t kSnapshotKind = 1, kCompactionKind = 2;

/// The number of 64-bit words in the entry tells the records apart.
Control control_in_trim(BatchView batch) {
  const auto entry = *batch.begin();
  if (HistoryStart start; entry.size() == sizeof start) {
    std::memcpy(static_cast<void*>(&start), entry.data(), sizeof start);
    return start.first != Index{} && start.first <= batch.first_index() ? Trim{start.first, start}
                                                                        : Trim{};
  }
  std::array<std::uint64_t, 4> words{};
  if (entry.empty() || entry.size() > sizeof words || entry.size() % 8 != 0) return Trim{};
  std::memcpy(words.data(), entry.data(), entry.size());
  switch (entry.size() / 8) {
    case 1:
      return Index(words[0]) == kWholeLog ? Control(DeleteGroup{}) : Trim{Index(words[0])};
    case 2:
      if (words[0] != 0 || static_cast<std::uint32_t>(words[1]) != kSnapshotKind) return Trim{};
      return SnapshotMark{static_cast<std::uint32_t>(words[1] >> 32)};
    case 3:
      return SetRetention{{words[1], words[2]}};
    default:
      if (words[0] != 0 || words[1] != kCompactionKind || Index(words[2]) > batch.first_index())
        return Trim{};
      return CompactionMark{Index(words[2]), words[3] != 0 && words[2] != 0,
                            batch.header().timestamp_ns()};
  }
}

ControlEntry trim_entry(std::initializer_list<std::uint64_t> words) {
  const auto bytes = std::as_bytes(std::span(words));
  return {.bytes = {bytes.begin(), bytes.end()}};
}

struct ControlEncoder {
  ControlEntry operator()(const Trim& trim) const {
    if (!trim.start) return trim_entry({trim.first.value()});
    const auto bytes = std::as_bytes(std::span(&*trim.start, 1));
    return {.bytes = {bytes.begin(), bytes.end()}};
  }
  ControlEntry operator()(const DeleteGroup&) const { return trim_entry({kWholeLog.value()}); }
  ControlEntry operator()(const SetRetention& set) const {
    return trim_entry({0, set.retention.bytes, set.retention.age_ns});
  }
  ControlEntry operator()(const SnapshotMark& mark) const {
    return trim_entry({0, std::uint64_t{mark.version} << 32 | kSnapshotKind});
  }
  ControlEntry operator()(const CompactionMark& mark) const {
    return trim_entry({0, kCompactionKind, mark.from.value(), mark.wants_base ? 1u : 0u});
  }
  ControlEntry operator()(const ConfigRecord& record) const {
    const std::vector<std::uint8_t> encoded = encode_config(record);
    const auto bytes = std::as_bytes(std::span(encoded));
    return {BatchKind::kNoop, kConfigSequence, {bytes.begin(), bytes.end()}};
  }
};

}  // namespace

std::optional<Control> control_of(BatchView batch) {
  if (batch.kind() == BatchKind::kTrim) return control_in_trim(batch);
  if (batch.kind() != BatchKind::kNoop || batch.producer() != kNoProducer ||
      batch.first_sequence() != kConfigSequence || batch.entry_count() != 1) {
    return std::nullopt;
  }
  const auto entry = *batch.begin();
  auto record = decode_config({reinterpret_cast<const std::uint8_t*>(entry.data()), entry.size()});
  if (!record) return std::nullopt;
  return std::move(*record);
}

Index trim_target(BatchView batch) {
  if (batch.kind() != BatchKind::kTrim) return {};
  const Control control = control_in_trim(batch);
  if (const Trim* const trim = std::get_if<Trim>(&control)) return trim->first;
  return std::holds_alternative<DeleteGroup>(control) ? kWholeLog : Index{};
}

std::uint32_t machine_version_of(BatchView batch) {
  return control_as<SnapshotMark>(batch).value_or(SnapshotMark{}).version;
}

std::optional<ConfigRecord> config_change_of(BatchView batch) {
  if (batch.kind() != BatchKind::kTrim) return control_as<ConfigRecord>(batch);
  const auto set = control_as<SetRetention>(batch);
  return set ? std::optional(ConfigRecord{.retention = set->retention}) : std::nullopt;
}

ControlEntry encode_control(const Control& control) {
  return std::visit(ControlEncoder{}, control);
}

GroupOwner owner_by_fence(GroupId group, ProducerId producer, ProducerEpoch epoch, Sequence next) {
  using Kind = GroupOwner::Kind;
  if (producer == kWriterProducer) return {.kind = Kind::kWriter};
  if (producer == kPostgresProducer) return {.kind = Kind::kPostgres};
  if (producer != kAdminProducer) return {};
  const auto is = [&](const AdminMark& mark) {
    return next == mark.sequence && epoch >= mark.taken;
  };
  if (is(kEtcdMark)) return {.kind = Kind::kListener, .name = "etcd"};
  if (is(kRedisMark)) return {.kind = Kind::kListener, .name = "redis"};
  if (group != GroupId(0) && is(kafka_mark(group)))
    return {.kind = Kind::kListener, .name = "kafka"};
  return {};
}

}  // namespace sluice
