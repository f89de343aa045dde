// What one process runs beside its node: a compactor, a writer, and a reader of the base.
#pragma once

#include <array>

#include "engine/compaction/pool.h"
#include "engine/simulator/node.h"
#include "tests/replica/compaction/history.h"

namespace sluice::sim::compacted {

/// The entries of the neighbour stay, so they keep the shared segments.
inline constexpr GroupId kNeighbour(0), kLog(1);
inline constexpr std::string_view kSecret = "SECRET";

using Counts = std::map<std::string, std::uint64_t>;

/// What the programs of a run share.
struct Setting {
  World& world;
  Counts& counts;
  Random random;
  CompactionOptions options{};
  std::size_t padding_bytes = 0;  // of a base
  bool calm = false, writes = true, reads = true;
  bool writes_much = false;
  std::uint64_t writes_per_key = 0;  // of large entries with ever new keys; 0: there are none
  std::uint64_t keyed_entries = 0;
  bool passes_stall = false;
  bool has_secret = true;  // false: its key gets other values
  std::uint64_t writes_done = 0;
  std::map<std::uint64_t, std::string> bases{};  // by checksum, as they have to be
};

class Program final : private serving::LocalPort::Events {
 public:
  Program(Setting& setting, Node& node);

  void start_compaction();
  void stop_compaction();
  /// Ends the pool, so that the process can end.
  void stop() { stop_compaction(), pool_->stop(); }
  [[nodiscard]] bool has_stopped() const { return worker_ == nullptr; }
  /// Makes the next requests.
  void act();

  std::shared_ptr<compaction::Member> compaction;
  GroupView view;               // of the last step
  std::uint64_t base_read = 0;  // the checksum of the last one
  bool always_fails = false;    // the compactor

 private:
  class KeyCompactor;
  struct Slot {
    bool is_busy = false;
    alignas(8) std::array<std::byte, 8192> memory{};
  };
  static constexpr std::size_t kWriteSlot = 0, kNeighbourSlot = 1, kReadSlot = 2;

  void on_turn() override;
  void on_closed(serving::LocalPort&) override {}
  void write(std::size_t slot, GroupId group);
  [[nodiscard]] std::string next_entry(GroupId group);
  void read();
  void check_read();

  Setting& setting_;
  const std::string name_;
  const std::shared_ptr<shard::Mailbox> mailbox_;
  const std::shared_ptr<compaction::Pool> pool_ = std::make_shared<compaction::Pool>();
  compaction::Worker* worker_ = nullptr;
  std::array<Slot, 3> slots_;
  std::array<serving::LocalBatch, 3> batches_;
  serving::LocalQuestion question_;
  serving::LocalPort port_{batches_, *this};
};

}  // namespace sluice::sim::compacted
