// Stands between a replica and the user's machine: compares each call with the History, makes calls
// slow now and then, and pads snapshots so that they have several pieces.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "engine/io/io.h"
#include "engine/replica/replica.h"
#include "tests/sim/states/history.h"

namespace sluice::sim::states {

/// What all replicas of a run share.
struct Setting {
  World& world;
  const Model& model;
  History& history;
  Counts& counts;
  Random random;
  GroupId group{};
  ReplicaOptions options{};
  std::size_t padding_bytes = 0;
  bool calm = false;  // the faults are over
};

class CheckedMachine final : public StateMachine {
 public:
  CheckedMachine(Setting& setting, std::string name, SimulatedStore& store, io::Io& machine_io,
                 io::Io& writer_io)
      : setting_(setting),
        name_(std::move(name)),
        machine_io_(machine_io),
        writer_io_(writer_io),
        machine_(setting.model.make(store)) {}

  Position open() override { return position_ = machine_->open(); }
  void apply(std::span<const Entry> batch, Replies& replies) override;
  std::unique_ptr<Snapshot> freeze() override;
  void restore(SnapshotReader& reader) override;
  void clear() override;
  void on_role(Role role, Term term) override;

  void compare(const std::string& when) const {
    setting_.history.compare(name_ + ": " + when, *machine_, position_);
  }
  /// Returns the index of the last command in the state.
  [[nodiscard]] Index last_command() const;

  /// The content of a snapshot is written, and the steps that make it durable follow.
  std::function<void()> on_written;

 private:
  void sleep(io::Io& io, Time time_max);

  Setting& setting_;
  std::string name_;
  io::Io& machine_io_;
  io::Io& writer_io_;
  std::unique_ptr<StateMachine> machine_;
  Position position_;
  Term leads_;  // 0: it follows
};

}  // namespace sluice::sim::states
