// Stands between a replica and the user's machine: compares each call with the History, makes calls
// slow now and then, and pads snapshots so that they have several pieces.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "engine/io/io.h"
#include "engine/replica/replica.h"
#include "engine/simulator/states/history.h"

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
  // What the machine has used so far.
  bool has_digests = false, has_log_id = false;
  std::size_t snapshot_bytes = 0;  // of the last one that a machine has written
};

/// What is special about one replica.
struct Variant {
  std::uint32_t version = 0;
  bool has_wrong_digest = false;
  bool has_foreign_store = false;  // open() and load_log_id() name another cluster
};

class CheckedMachine final : public StateMachine {
 public:
  CheckedMachine(Setting& setting, std::string name, SimulatedStore& store, const Variant& variant,
                 io::Io& machine_io, io::Io& writer_io)
      : setting_(setting),
        name_(std::move(name)),
        machine_io_(machine_io),
        writer_io_(writer_io),
        variant_(variant),
        machine_(variant.version < setting.model.version && setting.model.make_previous
                     ? setting.model.make_previous(store)
                     : setting.model.make(store)) {}

  Position open() override;
  void apply(std::span<const Entry> batch, Replies& replies) override;
  std::unique_ptr<Snapshot> freeze() override;
  void restore(SnapshotReader& reader) override;
  void clear() override;
  void on_role(Role role, Term term) override;
  void save_log_id(std::string_view id) override;
  std::string load_log_id() override;
  void on_active_version(std::uint32_t version) override;
  void on_replica_stopped(std::string_view problem) override {
    machine_->on_replica_stopped(problem);
  }

  void compare(const std::string& when, std::string_view hint = {}) const {
    setting_.history.compare(name_ + ": " + when, *machine_, position_, hint);
  }
  /// Returns the index of the last command in the state.
  [[nodiscard]] Index last_command() const;

  /// The content of a snapshot is written, and the steps that make it durable follow.
  std::function<void()> on_written;

 private:
  void sleep(io::Io& io, Time time_max);
  /// The machine must know the version for the entries after `index`.
  void check_version(Index index);
  void check_replacement();

  Setting& setting_;
  std::string name_;
  io::Io& machine_io_;
  io::Io& writer_io_;
  const Variant variant_;
  std::unique_ptr<StateMachine> machine_;
  std::uint32_t active_version_ = 0;
  Position position_;
  Term leads_;  // 0: it follows
};

}  // namespace sluice::sim::states
