// An operator who upgrades the cluster, and creates, fills and deletes groups while faults happen.
// These groups come behind those of the scenario, and the shadow log does not know them.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "engine/client/client.h"
#include "engine/simulator/node.h"
#include "engine/simulator/process.h"

namespace sluice::sim {

class PassingGroups : private client::Events {
 public:
  PassingGroups(World& world, Network& network, Machine& machine,
                std::vector<std::string> addresses, bool places);
  ~PassingGroups() override { process_.kill(); }

  /// No more groups are created.
  void drain() { draining_ = true; }
  /// All groups that it has created are deleted.
  [[nodiscard]] bool done() const { return process_.ended(); }
  /// True if the node has a bit for each of them, and nothing else.
  [[nodiscard]] bool are_forgotten_by(const Node& node) const;

 private:
  void main(SimIo& io);
  void fill_and_delete(GroupId group);
  void append(GroupId group);
  [[nodiscard]] Errc ask(const std::function<void()>& request);
  void insist(const std::function<void()>& request);
  void pause(Time longest);

  void on_append(std::uint64_t, const client::AppendOutcome& outcome) override {
    code_ = outcome.code;
  }
  void on_trim(std::uint64_t, const client::TrimOutcome& outcome) override { code_ = outcome.code; }
  void on_members(std::uint64_t, const client::MembersOutcome& outcome) override {
    code_ = outcome.code;
    first_created_ = outcome.first_created;
  }

  World& world_;
  std::vector<std::string> addresses_;
  const bool places_;  // most groups are placed, and deleted during a move
  Random random_;
  SimIo* io_ = nullptr;
  client::Client* client_ = nullptr;
  std::optional<Errc> code_;  // of the last request
  std::optional<GroupId> first_created_;
  std::set<GroupId> deleted_;
  bool draining_ = false;
  Process process_;
};

}  // namespace sluice::sim
