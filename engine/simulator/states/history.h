// The committed log, read from the nodes' own memory, and what a machine makes of it that applies
// every entry alone and is never restored. Replicas are compared with this.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "engine/simulator/states/simulate.h"
#include "engine/simulator/world.h"
#include "wire/batch.h"

namespace sluice::sim::states {

using Model = Simulation<StateMachine>;
/// How often something happened, for the summary.
using Counts = std::map<std::string, std::uint64_t>;

[[nodiscard]] inline std::string at_index(Index index) {
  return " at index " + std::to_string(index.value());
}
/// Returns the two texts in quotes, around their first difference.
[[nodiscard]] std::string difference(std::string_view found, std::string_view expected);

class History : private Replies {
 public:
  struct Command {
    LogEntry entry;
    std::string reply;
  };

  History(World& world, const Model& model);

  /// A batch is in some log. False: it is known already.
  bool see(BatchView batch);
  /// Of the batch with this index, in the log that ends with the batch `last`.
  [[nodiscard]] std::uint64_t checksum_at(Index index, std::uint64_t last) const;
  /// A node has committed up to the batch with this checksum.
  void commit(std::uint64_t checksum);

  [[nodiscard]] const std::map<Index, Command>& commands() const { return commands_; }
  [[nodiscard]] std::size_t state_bytes() const { return states_.at(end_.checksum).size(); }
  /// Returns the version of the machine for the entries after `index`.
  [[nodiscard]] std::uint32_t version_after(Index index) const;
  /// Reports a violation unless `machine` has the state of this committed position.
  void compare(const std::string& who, const StateMachine& machine, const LogPosition& position,
               std::string_view hint = {});

  /// Power failed under a weak fsync policy so often. Each time committed entries may be gone.
  std::uint64_t losses = 0;
  std::uint64_t forks = 0;  // so often they were
  Index acknowledged;       // the highest index that a reply or read has shown, since the last loss

 private:
  void set(const LogEntry& entry, std::string_view reply) override {
    commands_.at(entry.index).reply = reply;
  }
  LogPosition position() const override { return end_; }
  void begin();
  void apply(BatchView batch);

  World& world_;
  const Model& model_;
  std::map<std::uint64_t, std::vector<std::byte>> batches_;  // by checksum
  std::map<std::uint64_t, std::string> states_;              // behind each committed batch
  std::map<Index, Command> commands_;
  std::map<ProducerId, Sequence> next_sequences_;
  std::map<Index, std::uint32_t> versions_;  // by the mark that activates them
  LogPosition end_;
  SimulatedStore store_;
  std::unique_ptr<StateMachine> machine_;
};

}  // namespace sluice::sim::states
