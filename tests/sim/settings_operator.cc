#include "tests/sim/settings_operator.h"

#include <utility>

#include "engine/io/blocking.h"
#include "engine/simulator/sim_io.h"
#include "tests/sim/settings_change.h"

namespace sluice::sim {

SettingsOperator::SettingsOperator(World& world, Network& network, Machine& machine,
                                   const Scenario& scenario, std::vector<std::string> addresses,
                                   DurabilityChecks& checks)
    : world_(world),
      scenario_(scenario),
      addresses_(std::move(addresses)),
      checks_(checks),
      random_(world.random_for("operator of settings")),
      process_(world, network, machine, random_.next()) {
  process_.spawn([this](SimIo& io) { main(io); });
}

void SettingsOperator::main(SimIo& io) {
  std::string what;
  auto made = client::Client::make({.nodes = addresses_, .cluster_name = "sim"}, io, *this, what);
  SLUICE_CHECK(made.has_value());
  io_ = &io;
  client_ = made->get();
  while (!draining_) {
    make(draw_change(scenario_, random_));
    pause(scenario_.settings_ms * kMs);
  }
  client_->close();
  while (!client_->closed()) io.run_once();
}

void SettingsOperator::make(const client::MembersOptions& change) {
  using Change = client::MembersOptions::Change;
  const bool is_demand = change.change == Change::kSetFsync;
  if (is_demand && !change.always) checks_.expect_end(change.group);
  const Time asked = world_.now();
  world_.trace("operator", to_text(change));
  if (has_changed_) on_change();
  const client::MembersOutcome outcome = ask(change);
  world_.trace("operator", code_name(outcome.code));
  if (outcome.code == Errc::kInvalidRequest)
    world_.report("the cluster refuses '" + to_text(change) + "': " + outcome.message);
  if (outcome.code != Errc::kOk) return;
  has_changed_ = true;
  if (is_demand && change.always) checks_.confirm_demand(change.group, asked);
  on_change();
  if (!is_demand && random_.coin()) confirm_policy(outcome);
}

void SettingsOperator::confirm_policy(const client::MembersOutcome& outcome) {
  std::vector<GroupId> open = groups_to_confirm(outcome, scenario_.groups);
  for (int round = 0; round < 4 && !open.empty() && !draining_; ++round) {
    for (const client::Member& member : outcome.members) {
      if (member.state == client::Member::State::kRemoved) continue;
      status_.reset();
      client_->status(0, member.node, /*timeout_ms=*/100);
      for (client_->flush(); !status_; client_->flush()) io_->run_once();
      std::erase_if(open, [&](GroupId group) {
        if (!confirms(*status_, group, outcome.revision)) return false;
        checks_.confirm_policy(group, outcome.revision);
        return true;
      });
    }
    if (!open.empty()) {
      pause(2 * scenario_.tick_ms * kMs);
      continue;
    }
    world_.trace("operator", "all groups have confirmed the policy");
    on_change();
  }
}

client::MembersOutcome SettingsOperator::ask(const client::MembersOptions& options) {
  outcome_.reset();
  client_->members(0, options);
  for (client_->flush(); !outcome_; client_->flush()) io_->run_once();
  return *outcome_;
}

void SettingsOperator::pause(Time longest) {
  const Time end = io_->now_ns() + random_.below(longest);
  (void)io::run_blocking(*io_, [&](io::Completion& timer) { io_->timer(timer, end); });
}

}  // namespace sluice::sim
