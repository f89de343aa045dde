// Changes topics, for the listener and for `sluice topic`. Its functions block, and throw Refusal.
// The caller checks the rights.
//
// What a crash leaves:
//   create, grow   The groups are made first, with their owner, retention and demands. They stay
//                  unused.
//   the others     The state changes first, and notes the rest as Chores. The controller does them.
//                  It also completes the demands (demands.h).
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "tools/listeners/kafka/control/cluster.h"
#include "tools/listeners/kafka/control/replication.h"
#include "tools/listeners/kafka/control/store.h"

namespace sluice::kafka {

struct NewTopic {
  std::string name;
  std::int32_t partitions = 1;
  std::int32_t replicas = -1;  // the fewest; -1: any
  std::vector<OptionChange> options{};
  TopicFormat format = TopicFormat::kNew;
  std::optional<std::uint32_t> exact_replicas{};  // replaces Replication::choose()
};

class Admin {
 public:
  static constexpr std::int32_t kPartitionsMax = 10'000;  // of one topic

  /// With `only_checks`, the functions change nothing.
  Admin(Store& store, Cluster& cluster, bool only_checks = false)
      : store_(store), cluster_(cluster), only_checks_(only_checks) {}

  [[nodiscard]] View view();
  [[nodiscard]] std::size_t voters() { return replication_.voters(); }
  [[nodiscard]] Replication& replication() { return replication_; }

  /// Creates the groups of all topics at once. Returns the error of each topic.
  [[nodiscard]] std::vector<std::optional<Refusal>> create(const std::vector<NewTopic>& topics);
  void grow(const Topic& topic, std::int32_t partitions);
  /// Returns when the groups have the new retention, min.insync.replicas and flush.*.
  void configure(const Topic& topic, const std::vector<OptionChange>& changes, bool replaces_all);
  /// Lets the policy `compact` take effect in a topic of the old format.
  void start_compaction(const Topic& topic);
  void remove(const Topic& topic);

  /// Deletes the records before an offset in each partition. The offset -1 is the end of the log.
  /// Returns the new start of each partition, or -1 if the offset lies beyond the end.
  /// Precondition: the partitions exist.
  [[nodiscard]] std::map<std::int32_t, std::int64_t> delete_records(
      const Topic& topic, const std::map<std::int32_t, std::int64_t>& offsets);

  /// Returns an empty string if no chore is left, otherwise the problem of one.
  [[nodiscard]] std::string do_chores(bool only_retention = false);

  /// Deletes some expired consumer groups if the state is crowded, and returns their number.
  [[nodiscard]] std::size_t expire_groups(std::int64_t now_ms);

  /// Makes the state that of this cluster, unless it is. After a restore, the state can be newer
  /// than a log. Offsets beyond the end would skip the next records, so they move back to the end.
  /// Returns a sentence for each surprise.
  ///
  /// With `after_loss` it also checks a state of this cluster: a log may have lost its end. That
  /// check leaves out `unchecked`.
  [[nodiscard]] std::vector<std::string> adopt(bool after_loss = false,
                                               const std::set<GroupId>& unchecked = {});

 private:
  using Creations = std::map<std::size_t, command::CreateTopic>;  // by their place in the request
  /// What new groups get before they become partitions.
  struct Preparation {
    void add(const GroupRange& groups, const std::string& topic, std::uint32_t first_partition,
             const TopicOptions& options);

    std::map<GroupId, GroupOwner> owners;
    std::map<GroupId, Retention> retentions;
    std::set<GroupId> always;  // they demand that fsync policy
  };

  void create_alike(Creations commands, std::uint32_t replicas,
                    std::vector<std::optional<Refusal>>& errors);
  void check_new(const NewTopic& topic, const View& now);
  /// Prepares new groups for their topics. If that fails, it has them deleted.
  void prepare(const GroupRange& groups, const Preparation& preparation);
  /// Follows a change of min.insync.replicas.
  void settle_owners(const TopicId& id);
  /// Follows a change of the options. `before` is the topic before that change.
  void settle_demands(const Topic& before);
  /// Throws if the state refuses the command.
  void submit(const std::string& topic, const Command& command);

  Store& store_;
  Cluster& cluster_;
  const bool only_checks_;
  Replication replication_{cluster_};
};

/// Throws if there is no such topic.
[[nodiscard]] const Topic& existing_topic(const View& view, std::string_view name);

}  // namespace sluice::kafka
