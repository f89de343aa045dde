// Keeps one Compaction of the engine for each compacted partition, with the options of its topic.
// One thread does this for all partitions. The passes run in the engine's pool.
#pragma once

#include <cstddef>
#include <memory>
#include <string>

#include "tools/listeners/kafka/control/controller.h"
#include "tools/listeners/kafka/data/view_board.h"

namespace sluice::kafka {

class CompactionService {
 public:
  /// The references must outlive it. Temporary files go to `directory`.
  [[nodiscard]] static std::unique_ptr<CompactionService> start(Engine& engine,
                                                                Controller& controller,
                                                                ViewBoard& board,
                                                                std::string directory,
                                                                std::size_t pass_bytes);
  /// Cancels the running passes, and waits for them.
  virtual ~CompactionService() = default;

  /// Any thread may call it. It does not block.
  [[nodiscard]] virtual Report::Compaction report() const = 0;
};

}  // namespace sluice::kafka
