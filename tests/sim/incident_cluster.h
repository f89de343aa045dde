// The cluster of an incident (incidents.h): up to five nodes, and a client that appends all the
// time and remembers what was acknowledged. Functions that wait run the world meanwhile, and throw
// Ended after a violation.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "engine/client/client.h"
#include "engine/simulator/node.h"
#include "tests/sim/run_scenario.h"

namespace sluice::sim {

class IncidentCluster final : private Node::Watcher, private client::Events {
 public:
  static constexpr std::size_t kNodesMax = 5;
  static constexpr Time kElection = 400 * kMs;
  struct Ended {};
  using Nodes = std::vector<Node*>;

  struct Copy {
    std::shared_ptr<const Disk::Backup> disk;
    std::uint64_t count = 0;  // the disk has no later incarnation
  };

  IncidentCluster(const Scenario& scenario, World& world, std::size_t nodes_max = kNodesMax);
  ~IncidentCluster() override;

  /// It sees the nodes too, but not what they send.
  void watch(Node::Watcher& watcher) { watcher_ = &watcher; }

  // Time.
  void check(bool holds, const std::string& violation);
  void sleep(Time time);
  /// False: not within `longest`.
  bool happens(Time longest, const std::function<bool()>& condition);
  void wait(const std::string& what, const std::function<bool()>& condition);

  // Members.
  /// Of the nodes that are made from now on.
  [[nodiscard]] Config& config() { return config_; }
  std::optional<Node::Idle> idle;  // likewise
  /// Without `with_features` the cluster is like one of the last release, before `sluice upgrade`.
  Nodes found(std::size_t founders, bool strict, bool with_features = true);
  /// On the next machine. It is no member, and does not run.
  Node& add_node();
  /// Starts a learner on the next machine.
  Node& join(std::string zone = {});
  /// Asks once.
  client::MembersOutcome ask_members(const client::MembersOptions& options);
  /// The client appends to them too. `replicas` 0: everywhere.
  void add_groups(std::uint32_t count, std::uint32_t replicas);
  [[nodiscard]] std::uint32_t groups() const { return groups_; }
  [[nodiscard]] client::NodeStatus status_of(const Node& node, bool placement = false);
  client::MembersOutcome change_members(const client::MembersOptions& options);
  /// Until all groups of this node have so many voters, and have committed that.
  void wait_for_voters(const Node& node, std::size_t count);

  // Disks and links.
  [[nodiscard]] Copy take_copy(Node& node);
  void wait_for_witnesses(const Node& node, const Copy& copy, const Nodes& witnesses);
  /// The machine loses power, and has this disk when it is back. nullptr: an empty one. Returns the
  /// disk that it had.
  std::shared_ptr<const Disk::Backup> change_disk(Node& node, const Disk::Backup* disk);
  void roll_back(Node& node, const Copy& copy);
  void restart(Node& node);
  void cut(const Nodes& some, const Nodes& others);
  void mend();
  [[nodiscard]] Network& network() { return network_; }

  /// Returns a further process on the client's machine.
  [[nodiscard]] std::unique_ptr<Process> make_client_process(std::uint64_t number) {
    return std::make_unique<Process>(world_, network_, *machines_.back(),
                                     world_.random_for("further client", number).next());
  }
  /// The same for a command that ends. The cluster keeps it, because events may still name it.
  Process& add_command_process() {
    return *commands_.emplace_back(make_client_process(100 + commands_.size()));
  }

  // The client.
  std::uint32_t append_timeout_ms = 1000;
  /// The new one knows only these addresses.
  void restart_client(std::vector<std::string> addresses) {
    next_addresses_ = std::move(addresses);
  }
  void resume_appends() { appends_ = true; }
  /// Returns when all appends have an outcome.
  void stop_appends();
  void append_at_once(GroupId group, std::uint32_t count);
  /// Does not wait. Reads begin at `first` from now on.
  void trim(GroupId group, Index first);
  /// Until each group has acknowledged a new entry.
  void wait_for_service();
  void wait_for_service(GroupId group) { wait_for_entry(group, last_entry_); }
  [[nodiscard]] std::uint64_t acknowledgements() const { return acknowledgements_; }
  /// The time of the group's last acknowledgement.
  [[nodiscard]] Time acknowledged_at(GroupId group) { return acknowledged_at_[group]; }
  [[nodiscard]] std::uint64_t failed_appends() const { return failed_appends_; }
  /// Reads the log, which must have all acknowledged entries. Appends must have stopped.
  void check_log(GroupId group);
  /// From now on two entries may be acknowledged for one index.
  void allow_loss() { allows_loss_ = true; }
  /// Of the entries that were appended until now, those after `kept` may be lost.
  void allow_loss(GroupId group, Index kept);
  /// Until these nodes vote, and have committed the same logs. Appends must have stopped.
  void wait_until_equal(const Nodes& nodes);
  /// These nodes come to serve all acknowledged entries, and none of them reports a loss.
  void check_recovery(const Nodes& nodes);

  /// nullptr: the node is not up.
  [[nodiscard]] static const raft::Raft* raft_of(const Node& node, GroupId group);
  [[nodiscard]] static const shard::NodeAdmission* admission_of(const Node& node);
  [[nodiscard]] static bool votes(const Node& node);
  /// Waits for one among these nodes.
  Node& leader_of(GroupId group, const Nodes& nodes);

 private:
  using Job = std::function<void(client::Client&)>;

  void run_client(SimIo& io);
  void append(client::Client& client, GroupId group);
  void wait_for_entry(GroupId group, std::uint64_t last_old);
  void on_pause(std::int32_t) {}
  [[nodiscard]] std::string state_text() const;

  void on_recovered(Node& node, shard::Shard& shard) override {
    if (watcher_ != nullptr) watcher_->on_recovered(node, shard);
  }
  void on_step(Node& node, shard::Shard& shard) override;
  void on_sent(Node&, const Socket&, std::span<const std::byte>) override {}
  void on_gone(Node& node) override {
    if (watcher_ != nullptr) watcher_->on_gone(node);
  }
  void on_append(std::uint64_t tag, const client::AppendOutcome& outcome) override;
  void on_read(std::uint64_t tag, const client::ReadOutcome& outcome) override;
  void on_status(std::uint64_t, const client::NodeStatus& status) override { status_ = status; }
  void on_members(std::uint64_t, const client::MembersOutcome& outcome) override {
    members_ = outcome;
  }

  const Scenario& scenario_;
  World& world_;
  std::uint32_t groups_ = scenario_.groups;  // that the client appends to
  Network network_;
  std::vector<std::unique_ptr<Machine>> machines_;
  std::vector<std::unique_ptr<Node>> nodes_;
  std::unique_ptr<Process> client_;
  std::vector<std::unique_ptr<Process>> commands_;
  Config config_;  // of all nodes
  Node::Watcher* watcher_ = nullptr;

  io::Completion pause_{io::Completion::bind<&IncidentCluster::on_pause>(this)};
  std::vector<std::string> next_addresses_;  // not empty: for a new client
  std::vector<Job> jobs_;
  std::map<GroupId, Time> acknowledged_at_;
  bool appends_ = true, allows_loss_ = false;
  std::uint64_t last_entry_ = 0, acknowledgements_ = 0;  // an entry is its number
  std::map<std::uint64_t, GroupId> in_flight_;           // by entry
  std::map<GroupId, std::map<Index, std::uint64_t>> acknowledged_;
  std::map<std::uint64_t, Index> kept_;  // by entry in flight: it may be lost after this index
  std::map<GroupId, Index> trimmed_;
  std::map<Index, std::uint64_t> read_;  // of the group that check_log() reads
  std::optional<client::ReadOutcome> last_read_;
  std::optional<client::MembersOutcome> members_;
  std::optional<client::NodeStatus> status_;
  std::uint64_t failed_appends_ = 0;
};

}  // namespace sluice::sim
