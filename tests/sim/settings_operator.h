// An operator who changes settings and demands at random, with a client of its own. It tells the
// checks what the cluster has confirmed.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "engine/client/client.h"
#include "engine/simulator/process.h"
#include "tests/sim/durability_checks.h"
#include "tests/sim/scenario.h"

namespace sluice::sim {

class SettingsOperator : private client::Events {
 public:
  SettingsOperator(World& world, Network& network, Machine& machine, const Scenario& scenario,
                   std::vector<std::string> addresses, DurabilityChecks& checks);
  ~SettingsOperator() override { process_.kill(); }

  /// Called when a change is asked for, answered or confirmed, from the first success on.
  std::function<void()> on_change = [] {};

  /// No further change begins.
  void drain() { draining_ = true; }
  [[nodiscard]] bool done() const { return process_.ended(); }

 private:
  void main(SimIo& io);
  void make(const client::MembersOptions& change);
  /// Asks the nodes a few times, as `sluice config set` does until its time-out.
  void confirm_policy(const client::MembersOutcome& outcome);
  [[nodiscard]] client::MembersOutcome ask(const client::MembersOptions& options);
  void pause(Time longest);

  void on_append(std::uint64_t, const client::AppendOutcome&) override {}
  void on_members(std::uint64_t, const client::MembersOutcome& outcome) override {
    outcome_ = outcome;
  }
  void on_status(std::uint64_t, const client::NodeStatus& status) override { status_ = status; }

  World& world_;
  const Scenario& scenario_;
  std::vector<std::string> addresses_;
  DurabilityChecks& checks_;
  Random random_;
  SimIo* io_ = nullptr;
  client::Client* client_ = nullptr;
  std::optional<client::MembersOutcome> outcome_;
  std::optional<client::NodeStatus> status_;
  bool has_changed_ = false;
  bool draining_ = false;
  Process process_;
};

}  // namespace sluice::sim
