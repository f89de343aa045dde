// The replicated state of the listeners: brokers, topics, producer ids, transactions, and the
// offsets and members of consumer groups. It does no IO, and reads no clock.
//
// Invariants:
// 1. A group belongs to one partition at most. Group 0, the state group and groups that wait for
//    their deletion belong to none.
// 2. Each committed offset belongs to a partition that exists.
// 3. A consumer group has members or offsets. All its members use the same protocol.
// 4. Producer ids only grow.
// 5. View::format is the highest Broker::format_max, so a snapshot needs no record for it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "engine/replica/state_machine.h"
#include "tools/listeners/kafka/state/commands.h"
#include "tools/listeners/kafka/state/transactions.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

/// A change is committed here first, and made in the groups afterwards. These groups still wait for
/// that, so a crash between the two steps loses nothing.
struct Chores {
  std::set<GroupId> retain;  // they may not have the retention of their topic
  std::set<GroupId> trim;    // they may have records below Partition::start_offset
  std::set<GroupId> remove;
  /// Like `retain`, but the chore sets no age limit: a restored log can end before a limit that
  /// has deleted its records.
  std::set<GroupId> retain_size;
  /// Grows with each addition to `retain` or `retain_size`. Work that began in an earlier round
  /// does not count.
  std::int64_t retain_round = 0;

  void add_retain(GroupId log) { retain.insert(log), ++retain_round; }
  void add_retain_size(GroupId log) { retain_size.insert(log), ++retain_round; }
  /// Adds the chore that leads from the rule `before` to `wanted`, if they differ.
  void add_change(GroupId log, const Retention& before, const Retention& wanted);
  void erase_retain(GroupId log) { retain.erase(log), retain_size.erase(log); }
  [[nodiscard]] bool empty() const {
    return retain.empty() && retain_size.empty() && trim.empty() && remove.empty();
  }
};

struct StoredGroup {
  using Offset = CommittedOffset;
  Generation generation{};
  std::map<GroupId, Offset> offsets{};  // by the log of their partition
  std::int64_t active_ms = 0;           // of the last commit or generation, since 1970
  Charge charge{};                      // group_limits.h
  StoredMembers consumers{};            // under KIP-848

  [[nodiscard]] std::size_t member_count() const {
    return generation.members.size() + consumers.members.size();
  }
};

class State {
 public:
  static constexpr std::size_t kPartitionsMax = 65'536;  // of all topics
  /// The limits of all consumer groups before format 3. group_limits.h has the later one.
  static constexpr std::size_t kConsumerGroupsMax = 100'000;
  static constexpr std::size_t kGroupBytesMax = std::size_t{256} << 20;
  using Groups = std::map<std::string, StoredGroup, std::less<>>;

  /// A partition of a topic.
  struct Place {
    const Topic* topic = nullptr;
    std::int32_t partition = 0;
    explicit operator bool() const { return topic != nullptr; }
    [[nodiscard]] std::int64_t start_offset() const { return topic->find(partition)->start_offset; }
  };

  explicit State(GroupId state_group) { view_.state_group = state_group; }

  /// Applies an entry of the state group. A malformed one changes nothing.
  ///
  /// Errors    Throws std::runtime_error for a command of a newer format: skipping it would make
  ///           the replicas differ.
  Verdict apply(const LogEntry& entry);

  void write(SnapshotWriter& writer) const;
  /// Replaces the state. Throws std::runtime_error if the snapshot is not of a known format.
  /// Without transactions it reads only the start of a large snapshot. Later commands then keep
  /// only the topics right.
  void read(SnapshotReader& reader, bool with_transactions = true);

  /// Returns the cluster that has adopted the state. After a restore it is still the old one.
  [[nodiscard]] const std::string& cluster() const { return cluster_; }
  [[nodiscard]] const View& view() const { return view_; }
  /// Returns a number that changes whenever view() does.
  [[nodiscard]] std::uint64_t view_revision() const { return view_revision_; }
  [[nodiscard]] const Chores& chores() const { return chores_; }
  [[nodiscard]] const Groups& groups() const { return groups_; }
  [[nodiscard]] const Transactions& transactions() const { return transactions_; }
  /// Empties Transactions::changed().
  void forget_changes() { transactions_.forget_changes(); }
  /// Returns nullptr if there is no such consumer group.
  [[nodiscard]] const StoredGroup* find_group(std::string_view name) const;
  /// Returns the members of a group under KIP-848. A group that does not exist has none.
  [[nodiscard]] const StoredMembers& members_of(std::string_view name) const;
  /// Returns the partition whose log is `log`, if any. It is valid until the state changes.
  [[nodiscard]] Place place_of(GroupId log) const;

  [[nodiscard]] const Accounts& group_accounts() const { return group_accounts_; }
  /// Returns true if the consumer groups take so much that idle ones expire.
  [[nodiscard]] bool is_crowded() const;
  /// Returns commands that delete some groups, the oldest first, which have had no member and no
  /// commit for 7 days. Kafka would have deleted them by now.
  [[nodiscard]] std::vector<command::DeleteGroup> expired_groups(std::int64_t now_ms) const;

 private:
  Verdict run(command::Announce& announce, const LogEntry&);
  Verdict run(command::Clamp& clamp, const LogEntry&);
  Verdict run(command::ReviveRecords& revive, const LogEntry&);
  Verdict run(command::Adopt& adopt, const LogEntry& entry);
  Verdict run(command::CreateTopic& create, const LogEntry&);
  Verdict run(command::GrowTopic& grow, const LogEntry&);
  Verdict run(command::ConfigureTopic& configure, const LogEntry&);
  Verdict run(command::StartCompaction& start, const LogEntry&);
  Verdict run(command::NoteDemands& note, const LogEntry&);
  Verdict run(command::DeleteTopic& remove, const LogEntry& entry);
  Verdict run(command::DeleteRecords& remove, const LogEntry&);
  Verdict run(command::ChoresDone& done, const LogEntry&);
  Verdict run(command::NewProducer&, const LogEntry& entry);
  Verdict run(command::StoreGeneration& store, const LogEntry& entry);
  Verdict run(command::Commit& commit, const LogEntry& entry);
  Verdict run(command::DeleteOffsets& remove, const LogEntry& entry);
  Verdict run(command::DeleteGroup& remove, const LogEntry& entry);
  Verdict run(command::DiscardGroups& unused, const LogEntry&);
  Verdict run(command::StoreMembers& store, const LogEntry& entry);     // in members.cc
  Verdict run(command::ClaimGroup& claim, const LogEntry&);             // in group_limits.cc
  Verdict run(command::SwitchProtocol& change, const LogEntry& entry);  // in group_conversion.cc

  // leader_epochs.cc
  Verdict run(command::BeginEpoch& begin, const LogEntry& entry);
  void put(const command::BeginEpoch& begin);
  /// Returns them in ascending order, for a snapshot.
  [[nodiscard]] std::vector<command::BeginEpoch> epochs() const;

  // transaction_context.cc
  class TransactionContext;
  Verdict run(command::Transact& transact, const LogEntry& entry);
  /// Call it after cut().
  void cut_transactions(const LogEntry& entry);

  [[nodiscard]] const Topic* find_topic(std::string_view name, const TopicId& id) const;
  [[nodiscard]] bool are_unused(const GroupRange& groups) const;
  /// Refuses a command, and has the groups deleted that were created for it.
  Verdict discard(const GroupRange& groups, ErrorCode error);
  void put(NodeId node, Broker broker);
  /// Adds or replaces a topic. Precondition: it has all partitions that it had.
  void put(Topic topic);
  /// Removes the partitions from `count` on, with their offsets. Without any, the topic goes too.
  void cut(Topic topic, std::size_t count);
  void move_starts(const std::map<GroupId, std::int64_t>& starts);
  [[nodiscard]] ErrorCode admit(Term term, std::string_view group, const LogEntry& entry) const;
  [[nodiscard]] ErrorCode admit_offsets(const command::Commit& commit, const LogEntry& entry,
                                        bool needs_member) const;
  [[nodiscard]] ErrorCode admit_member(const command::Commit& commit) const;  // in members.cc
  [[nodiscard]] bool groups_are_full() const;
  /// Call it after each change of a group. It counts its bytes, and erases an empty one.
  void settle(Groups::iterator group);

  std::string cluster_;
  View view_;
  std::uint64_t view_revision_ = 0;
  std::map<GroupId, Place> places_;  // they point into the topics of view_
  Chores chores_;
  Groups groups_;
  Transactions transactions_;
  Accounts group_accounts_{kSharedGroupBytesMax};
  std::int64_t last_producer_id_ = 0;
};

}  // namespace sluice::kafka
