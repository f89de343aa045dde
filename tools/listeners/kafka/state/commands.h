// The entries of the state group. State::apply() gives them their meaning.
//
// A command is "SLKC", its format (1 byte), its kind (1 byte: the position in Command), and its
// fields in the compact encoding of Kafka's protocol. A later format may add kinds and fields.
//
// Each command has the oldest format that can express it (records.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "tools/listeners/kafka/protocol/error_code.h"
#include "tools/listeners/kafka/state/aborted_ranges.h"
#include "tools/listeners/kafka/state/group_limits.h"
#include "tools/listeners/kafka/state/members.h"
#include "tools/listeners/kafka/state/transaction_commands.h"
#include "tools/listeners/kafka/state/view.h"
#include "wire/retention.h"

namespace sluice::kafka {

/// The newest format of commands and of snapshots.
inline constexpr std::uint8_t kStateFormat = 3;

/// Groups that were created together.
struct GroupRange {
  GroupId first{};
  std::uint32_t count = 0;
  [[nodiscard]] GroupId at(std::uint32_t position) const {
    return GroupId(first.value() + position);
  }
};

struct OptionChange {
  std::string name;
  std::optional<std::string> value;  // nothing: back to the default
};

/// The members of a consumer group after a rebalance. A new coordinator continues with them.
struct Generation {
  struct Protocol {
    std::string name;
    std::string metadata;
    bool operator==(const Protocol&) const = default;
  };
  struct Member {
    std::string id;
    std::optional<std::string> instance_id{};  // of a static member
    std::string client_id{};
    std::string host{};
    std::int32_t session_ms = 0;
    std::int32_t rebalance_ms = 0;
    std::vector<Protocol> protocols{};
    std::string assignment{};
  };
  std::int32_t number = 0;
  std::string protocol_type{};
  std::string protocol{};
  std::string leader{};
  std::vector<Member> members{};
};

namespace command {

/// It also raises View::format.
struct Announce {
  NodeId node{};
  Broker broker{};
};

/// After a restore: moves committed offsets and log starts back to the ends of their logs. It has
/// no effect once `cluster` has adopted the state.
struct Clamp {
  std::string cluster;
  std::vector<LogOffset> ends{};
};

/// Makes the state that of a new or restored cluster, which has the groups below `group_numbers`.
struct Adopt {
  std::string cluster;
  std::uint32_t group_numbers = 0;
};

/// The groups have the retention of `options` already. If the command is refused, they are deleted.
struct CreateTopic {
  std::string name;
  TopicId id{};
  GroupRange groups{};
  std::vector<OptionChange> options{};
  TopicFormat format = TopicFormat::kOld;  // since format 2
  bool spares_segment = false;             // since format 3

  [[nodiscard]] bool needs_format_2() const { return format != TopicFormat::kOld; }
  [[nodiscard]] bool needs_format_3() const { return spares_segment; }
};

/// The groups have `retention` already. If the command is refused, they are deleted.
struct GrowTopic {
  std::string name;
  TopicId id{};
  std::uint32_t partitions_before = 0;
  GroupRange groups{};
  Retention retention{};
};

struct ConfigureTopic {
  std::string name;
  TopicId id{};
  bool replaces_all = false;
  std::vector<OptionChange> changes{};
  bool spares_segment = false;  // since format 3; false: no change

  [[nodiscard]] bool needs_format_3() const { return spares_segment; }
};

struct DeleteTopic {
  std::string name;
  TopicId id{};
};

struct DeleteRecords {
  std::vector<LogOffset> starts{};
};

/// Reports work on the groups (Chores in state.h).
struct ChoresDone {
  struct Retained {
    GroupId log{};
    Retention retention{};
  };
  std::int64_t retain_round = 0;
  std::vector<Retained> retained{};
  std::vector<LogOffset> trimmed{};
  std::vector<GroupId> deleted{};
};

struct NewProducer {};

// The following commands have the term of the coordinator that made them, and have no effect in
// another term: a replica forwards its commands, so those of a deposed coordinator could overwrite
// newer ones. An operator's command has the term 0, and has no effect while the group has members.

struct StoreGeneration {
  Term term{};
  std::string group;
  Generation generation{};
};

struct Commit {
  using Offset = ConsumerOffset;
  Term term{};
  std::string group;
  std::vector<Offset> offsets{};
  /// Since format 2: the sender under KIP-848. The state checks its epoch.
  std::string member_id{};
  std::int32_t member_epoch = 0;

  [[nodiscard]] bool needs_format_2() const { return !member_id.empty(); }
  [[nodiscard]] bool needs_format_3() const { return has_leader_epochs(offsets); }
};

struct DeleteOffsets {
  Term term{};
  std::string group;
  std::vector<GroupId> logs{};
};

struct DeleteGroup {
  Term term{};
  std::string group;
  std::int64_t active_ms = 0;  // unless 0, StoredGroup::active_ms must still have this value
};

/// Has groups deleted that were created for a topic in vain. It has no term.
struct DiscardGroups {
  GroupRange groups{};
};

/// Sets Topic::may_compact. It has no term.
struct StartCompaction {
  std::string name;
  TopicId id{};
};

/// After a restore: a log has records again that the state knows as removed. Its aborted ranges
/// come in several commands. They have no effect once `cluster` has adopted the state.
struct ReviveRecords {
  std::string cluster;
  GroupId log{};
  /// As the proposer saw it. If it has changed, another node has completed the ranges.
  std::int64_t forgotten_end = 0;
  std::vector<AbortedRange> aborted{};
  bool completes_ranges = false;  // the state then has those of all records
  bool resets_start = false;      // it undoes DeleteRecords
};

/// Sets Topic::has_demands.
struct NoteDemands {
  std::string name;
  TopicId id{};
  bool has_demands = false;
};

/// After a restore or a recovery: a leader epoch begins, with these ends of logs (leader_epochs.h).
struct BeginEpoch {
  std::string cluster;     // as in Clamp
  std::int32_t epoch = 0;  // the least one; the entry's time can give a higher one
  std::vector<LogOffset> ends{};
};

}  // namespace command

/// Add new kinds at the end.
using Command = std::variant<
    command::Announce, command::Clamp, command::Adopt, command::CreateTopic, command::GrowTopic,
    command::ConfigureTopic, command::DeleteTopic, command::DeleteRecords, command::ChoresDone,
    command::NewProducer, command::StoreGeneration, command::Commit, command::DeleteOffsets,
    command::DeleteGroup, command::DiscardGroups, command::StoreMembers, command::Transact,
    command::StartCompaction, command::ReviveRecords, command::NoteDemands, command::BeginEpoch,
    command::ClaimGroup, command::SwitchProtocol>;
/// The kinds after these have the next format.
inline constexpr std::size_t kCommandKindsOfFormat1 = 15, kCommandKindsOfFormat2 = 18;

/// The reply to a command.
struct Verdict {
  ErrorCode error = ErrorCode::kNone;
  std::int64_t producer_id = 0;  // of NewProducer, InitTransactions and EndTransaction::ends_epoch
  std::int16_t producer_epoch = 0;
};

enum class Unreadable : std::uint8_t { kMalformed, kNewerFormat };

[[nodiscard]] std::string encode_command(const Command& command);
[[nodiscard]] std::expected<Command, Unreadable> decode_command(std::string_view bytes);

/// A reply never leaves its process, so it has no format.
[[nodiscard]] std::string encode_verdict(const Verdict& verdict);
[[nodiscard]] Verdict decode_verdict(std::string_view bytes);

}  // namespace sluice::kafka
