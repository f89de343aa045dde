// The class behind ListenerHost.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>

#include "engine/access/node_access.h"
#include "engine/listener/listener_host.h"
#include "engine/listener/password_checker.h"
#include "engine/shard/common/listener_board.h"

namespace sluice::listener {

class NodeHost final : public ListenerHost {
 public:
  struct Node {
    NodeId id;
    std::string cluster_name, tls_dir;
    std::uint16_t port = 0;
    std::shared_ptr<access::NodeAccess> access;
    std::shared_ptr<shard::ListenerBoard> board;
    std::shared_ptr<const std::atomic<Features>> active_features{};
  };

  explicit NodeHost(Node node) : node_(std::move(node)) {}
  ~NodeHost() override;

  std::unique_ptr<ListenerConnection> accept(std::string address) override;
  void claim(const Claim& claim) override { node_.board->claim(this, claim.groups, claim.spread); }
  client::Options client_options() const override;
  std::uint32_t payload_bytes_max() const override;
  std::vector<NodeId> connected_nodes() const override { return node_.board->cluster()->connected; }
  std::vector<NodeId> nodes_that_claim(GroupId group) const override;
  void report_conditions(const ListenerReport& report) override;
  std::vector<NodeId> voting_nodes() const override;
  std::map<NodeId, std::string> zones() const override;
  Fsync fsync() const override {
    const shard::ListenerBoard::Fsync now = node_.board->cluster()->fsync;
    return {now.is_always, now.stays_always, now.state_is_always, now.awaits_listener};
  }
  bool has_archive() const override {
    return node_.board->cluster()->members->settings.contains(ClusterSetting::kArchive);
  }
  Features active_features() const override {
    return node_.active_features ? node_.active_features->load() : 0;
  }

  // For its connections.
  [[nodiscard]] const std::shared_ptr<access::NodeAccess>& access() const { return node_.access; }
  [[nodiscard]] PasswordChecker& passwords() { return passwords_; }
  /// Counts a connection of a user. False: it has `limit` already. 0: there is no limit.
  [[nodiscard]] bool enter(const std::string& user, std::uint64_t limit);
  void leave(const std::string& user);

 private:
  const Node node_;
  std::mutex mutex_;
  std::map<std::string, std::uint64_t> connections_;  // by user
  PasswordChecker passwords_;
};

}  // namespace sluice::listener
