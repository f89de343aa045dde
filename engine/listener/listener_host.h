// What a node offers to a listener in its process that speaks another protocol. Such a listener
// appends and reads with a LocalClient, and keeps its own state in a Replica. README.md has the
// whole picture.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "engine/client/client.h"
#include "engine/listener/listener_connection.h"
#include "wire/feature_set.h"
#include "wire/ids.h"
#include "wire/listener_report.h"

#pragma GCC visibility push(default)
namespace sluice {

/// From Engine::listener_host(). Any thread may call its functions. It may outlive the Engine.
class ListenerHost {
 public:
  /// The groups of a listener.
  struct Claim {
    /// These are led by a node that claims them, as long as such a node is up and follows closely.
    std::vector<GroupId> groups{};
    /// If false, this node does not ask for their leadership just to spread the leaders evenly.
    bool spread = true;
  };

  /// Ends the claim, and withdraws the report.
  virtual ~ListenerHost() = default;

  /// Returns the state of a new connection from `address` ("10.0.0.1:4711").
  ///
  /// Lifetime  The host must outlive it.
  [[nodiscard]] virtual std::unique_ptr<ListenerConnection> accept(std::string address) = 0;

  /// Replaces this listener's claim. The other nodes hear of it, also those without a listener.
  virtual void claim(const Claim& claim) = 0;

  /// Returns options for a client::Client that acts as this node, with all rights. It trims, sets
  /// retentions, and creates and deletes groups, wherever their leaders are. Check the rights of
  /// your own caller first. The options depend on the cluster's mode: use a new client for each
  /// job, or after a request has failed.
  [[nodiscard]] virtual client::Options client_options() const = 0;

  /// Returns the largest payload of an atomic batch that the cluster takes now. It follows from the
  /// smallest Config::batch_bytes_max of the members.
  [[nodiscard]] virtual std::uint32_t payload_bytes_max() const = 0;

  /// Returns this node and the members to which it has a connection, in ascending order.
  [[nodiscard]] virtual std::vector<NodeId> connected_nodes() const = 0;
  /// Returns those of them whose listeners claim a group. A new claim counts after a tick.
  [[nodiscard]] virtual std::vector<NodeId> nodes_that_claim(GroupId group) const = 0;

  /// Replaces what `sluice health`, the status page and the metrics show of this listener. Call it
  /// at the start, and then at least once a second from the thread that serves the clients: a
  /// report expires. It does not block.
  virtual void report_conditions(const ListenerReport& /*report*/) {}

  /// Returns the voters of the cluster, in ascending order.
  [[nodiscard]] virtual std::vector<NodeId> voting_nodes() const { return connected_nodes(); }

  /// Returns the features that are active on this node. The set only grows. Other nodes can learn
  /// of a new one a moment later.
  [[nodiscard]] virtual Features active_features() const { return 0; }

  /// Returns the zone of each member that has one.
  [[nodiscard]] virtual std::map<NodeId, std::string> zones() const { return {}; }

  /// What the fsync policy means for this node. It can change at any time. A group can also demand
  /// `always` for itself (GroupView::demands_always).
  struct Fsync {
    bool is_always = true;
    bool stays_always = true;      // false also while a weaker policy is announced
    bool state_is_always = true;   // for groups with a state machine
    bool awaits_listener = false;  // a weaker policy is announced, and waits for kAllowWeakening
  };
  [[nodiscard]] virtual Fsync fsync() const { return {}; }

  /// True if the cluster has an archive, so that the local limits of logs take effect.
  [[nodiscard]] virtual bool has_archive() const { return false; }
};

}  // namespace sluice
#pragma GCC visibility pop
