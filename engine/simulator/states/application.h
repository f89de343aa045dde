// The user's program on one node: it runs a replica in each process, proposes and reads, and checks
// the outcomes.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <set>
#include <string>

#include "engine/replica/runner.h"
#include "engine/simulator/node.h"
#include "engine/simulator/states/checked_machine.h"

namespace sluice::sim::states {

class Application : private Dice {
 public:
  Application(Setting& setting, Node& node) : setting_(setting), node_(node) {
    variant.version = setting.model.version - (setting.model.version > 0 ? 1 : 0);
  }

  /// Starts a replica, unless one runs. Precondition: the node is up.
  void start();
  /// nullptr: no replica runs.
  [[nodiscard]] replica::Runner* runner() const;
  void stop();
  [[nodiscard]] bool has_threads() const { return !threads_.expired(); }

  /// Both do nothing without a replica.
  void propose();
  void read(bool linearizable);

  void sync_store() { durable_ = store_; }
  void lose_power() { store_ = durable_ = setting_.random.coin() ? durable_ : store_; }
  void lose_disk() { store_ = durable_ = {}; }

  /// At the end: no refused command is in the log.
  void check_refusals() const;
  [[nodiscard]] std::uint64_t waiting() const { return lives_.back().waiting; }

  Variant variant;  // of the next replica
  std::uint32_t started_version = 0, started_version_max = 0;
  std::uint64_t due_stops = 0;  // of replicas that stopped by themselves, as their variant demands
  std::uint64_t replies = 0, reads = 0;  // that succeeded
  std::function<void()> on_snapshot_written;

 private:
  /// The fibers own it, so a kill destroys it.
  struct Threads {
    std::unique_ptr<replica::Runner> runner;
    bool writer_ended = false;
    bool stop_asked = false;
  };
  /// Of one replica.
  struct Life {
    ProducerId producer;  // known from the first reply
    std::uint64_t next_sequence = 0, waiting = 0;
    std::set<std::uint64_t> refused;
    Index shown;  // the highest index in a reply or a read
  };

  std::uint64_t below(std::uint64_t count) override { return setting_.random.below(count); }
  void run(Threads& threads, const std::shared_ptr<shard::Mailbox>& mailbox, SimIo& machine_io,
           SimIo& writer_io);
  /// True if a replica of this variant had to stop so. The next one is then an ordinary one.
  [[nodiscard]] bool takes_stop(const Variant& of, const std::string& problem);
  void check(Life& life, std::uint64_t sequence, const std::string& command, const Reply& reply);
  void show(Life& life, Index index);

  Setting& setting_;
  Node& node_;
  SimulatedStore store_, durable_;
  std::weak_ptr<Threads> threads_;
  std::deque<Life> lives_;
};

}  // namespace sluice::sim::states
