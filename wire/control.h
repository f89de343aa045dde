// The control records of a log, and the fences that name its owner. Only this module knows their
// encodings (README.md, "Control records").
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "wire/batch.h"
#include "wire/config_record.h"
#include "wire/history_start.h"
#include "wire/ids.h"

namespace sluice {

/// As the target of a trim, it deletes the group.
inline constexpr Index kWholeLog{~std::uint64_t{0}};

/// The log may begin at `first`. A trim to 0 only gives its time to the entries before it.
struct Trim {
  Index first{};
  /// In a log with local limits, for the nodes that have evicted the entries around `first`.
  std::optional<HistoryStart> start{};
  bool operator==(const Trim&) const = default;
};

/// Nothing is appended any more, and the whole log is given up.
struct DeleteGroup {
  bool operator==(const DeleteGroup&) const = default;
};

/// The form of a new retention that needs no feature. See config_change_of().
struct SetRetention {
  Retention retention{};
  bool operator==(const SetRetention&) const = default;
};

/// The replicas of a state machine take a snapshot here.
struct SnapshotMark {
  std::uint32_t version = 0;  // of the state machine, for the entries after the mark
  bool operator==(const SnapshotMark&) const = default;
};

/// Begins or ends the compaction of a log, or asks for a base.
struct CompactionMark {
  /// The bases cover the entries from this index on. 0: compaction ends, and all bases are void.
  Index from{};
  bool wants_base = false;
  std::uint64_t time_ns = 0;  // of its batch; the entry does not have it
  bool operator==(const CompactionMark&) const = default;
};

/// Each takes effect when it is committed. A ConfigRecord needs the feature kGroupConfig.
using Control =
    std::variant<Trim, DeleteGroup, SetRetention, SnapshotMark, CompactionMark, ConfigRecord>;

/// Reads the encodings of all releases. Returns nothing if the batch has no control record. A
/// kTrim batch that makes no sense is a trim to 0.
[[nodiscard]] std::optional<Control> control_of(BatchView batch);

/// Returns the batch's control record if it has this type.
template <class Record>
[[nodiscard]] std::optional<Record> control_as(BatchView batch) {
  auto control = control_of(batch);
  Record* const record = control ? std::get_if<Record>(&*control) : nullptr;
  return record != nullptr ? std::optional(std::move(*record)) : std::nullopt;
}

/// Returns the index below which the batch gives up the log: 0 if it is no trim, and kWholeLog for
/// a deletion.
[[nodiscard]] Index trim_target(BatchView batch);
/// Returns 0 if the batch is no snapshot mark, or names no version.
[[nodiscard]] std::uint32_t machine_version_of(BatchView batch);
/// Returns the change of the group's properties, in whichever form the batch has it.
[[nodiscard]] std::optional<ConfigRecord> config_change_of(BatchView batch);

/// A control record as a batch with one entry and no producer.
struct ControlEntry {
  BatchKind kind = BatchKind::kTrim;
  Sequence first_sequence{};
  std::vector<std::byte> bytes{};
};
[[nodiscard]] ControlEntry encode_control(const Control& control);

/// A fence of kAdminProducer from this sequence on is an admin mark.
inline constexpr Sequence kAdminMarkMin{std::uint64_t{1} << 63};

/// The admin mark with which a listener takes the group for its state.
struct AdminMark {
  Sequence sequence{};  // names the listener
  /// The group is taken from this epoch on. With 2, the first epoch shuts out other writers, and
  /// the second one says that the log was still empty after that.
  ProducerEpoch taken{1};
};
inline constexpr AdminMark kEtcdMark{kAdminMarkMin + 0x6574'6364, ProducerEpoch(2)};  // "etcd"
inline constexpr AdminMark kRedisMark{kAdminMarkMin + 0x72'6564'6973};                // "redis"
/// In group 0, the same mark points to Kafka's state group.
[[nodiscard]] constexpr AdminMark kafka_mark(GroupId state_group) {
  return {kAdminMarkMin + state_group.value()};
}

/// The first producer of `sluice postgres`. Its fence stays when a later id goes on.
inline constexpr ProducerId kPostgresProducer{0x7067'0000'0000};  // "pg"
[[nodiscard]] constexpr bool is_of_postgres(ProducerId id) {
  return id.value() >> 16 == kPostgresProducer.value() >> 16;
}

/// Returns the owner that a fence in the group proves, with Kind::kNone if it proves none.
/// `next` is the next sequence of its producer.
[[nodiscard]] GroupOwner owner_by_fence(GroupId group, ProducerId producer, ProducerEpoch epoch,
                                        Sequence next);

}  // namespace sluice
