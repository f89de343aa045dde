// The Compactor of all partitions of a node. It gives the cleaner the state, the clock and a file.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "tools/listeners/kafka/compaction/cleaner.h"
#include "tools/listeners/kafka/compaction/spent_files.h"
#include "tools/listeners/kafka/control/controller.h"

namespace sluice::kafka {

class PartitionCompactor final : public Compactor {
 public:
  /// `controller` outlives the passes. Each pass takes `pass_bytes` of memory for entries and keys.
  PartitionCompactor(Controller& controller, std::string directory, std::size_t pass_bytes)
      : controller_(controller), directory_(std::move(directory)), pass_bytes_(pass_bytes) {}

  PassResult compact(CompactionPass& pass) override;

  std::atomic<std::uint64_t> passes = 0, written_bytes = 0, removed_records = 0;
  std::atomic<bool> spares_heads = true;  // false while the disk is nearly full
  SpentFiles spent_files;

 private:
  [[nodiscard]] PassFacts read_facts(const CompactionPass& pass);

  Controller& controller_;
  const std::string directory_;
  const std::size_t pass_bytes_;
};

}  // namespace sluice::kafka
