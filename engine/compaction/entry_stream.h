// Reads the entries of a pass once, as a subscription does. Its functions throw SnapshotError.
#pragma once

#include <deque>
#include <optional>
#include <vector>

#include "engine/codec/decompressor.h"
#include "engine/compaction/batch_cache.h"
#include "engine/compaction/pool.h"

namespace sluice::compaction {

inline constexpr const char* kPassIsCancelled = "the pass is cancelled";

class EntryStream {
 public:
  struct Range {
    Index from, end;
    std::uint64_t first_count = 0;  // of the data entries before `from`
  };

  EntryStream(Worker& worker, const Member& member, const Range& range, BatchCache& cache,
              std::uint64_t patience_ns);
  EntryStream(const EntryStream&) = delete;
  EntryStream& operator=(const EntryStream&) = delete;
  ~EntryStream();

  /// Returns the entries of the next batch with data, or none at the end.
  [[nodiscard]] std::span<const CountedEntry> next();
  /// Instead of next(): returns true if the first data is a record of the consumers' offsets.
  /// Precondition: the cache is empty.
  [[nodiscard]] bool begins_with_offsets();

 private:
  [[nodiscard]] BatchView next_batch();
  void await_deliveries();

  Worker& worker_;
  const Member& member_;
  BatchCache& cache_;
  std::size_t cache_position_ = 0;
  const Index end_;
  const std::uint64_t patience_ns_;
  const std::shared_ptr<state::Port> port_ = std::make_shared<state::Port>();
  std::deque<state::Lease> deliveries_;
  std::size_t batches_used_ = 0;  // of the first delivery
  Index next_;
  std::uint64_t count_;  // of the data entries before it
  codec::Decompressor decompressor_;
  std::vector<LogEntry> listed_;
  std::vector<CountedEntry> entries_;
};

}  // namespace sluice::compaction
