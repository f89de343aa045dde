// The transactions of one partition, between the threads of a node. The state's thread writes what
// the state knows, the partition's shard writes the stable offset, and any thread reads both.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>

#include "tools/listeners/kafka/state/partition_transactions.h"
#include "tools/listeners/kafka/transactions/daily_count.h"
#include "wire/ids.h"

namespace sluice::kafka {

class TransactionSlot {
 public:
  /// Returns the last stable offset, without a lock. `term` and `high_watermark` are from one view
  /// of the group in which this node leads. Nothing: the new leader has not read the state yet.
  /// Each rise counts as a change of the group (Logs).
  [[nodiscard]] std::optional<std::int64_t> stable_offset(Term term,
                                                          std::int64_t high_watermark) const {
    if (term_.load() < term) return std::nullopt;
    return std::min(high_watermark, limit_.load());
  }

  /// Never returns null. The result has the aborted ranges below each earlier stable_offset().
  [[nodiscard]] std::shared_ptr<const PartitionTransactions> known() const {
    static const auto kNothing = std::make_shared<const PartitionTransactions>();
    const std::lock_guard lock(mutex_);
    return known_ != nullptr ? known_ : kNothing;
  }

  void set_known(std::shared_ptr<const PartitionTransactions> known) {
    const std::lock_guard lock(mutex_);
    known_.swap(known);
  }
  /// Returns true if readers may get further than before.
  bool set_limit(Term term, std::int64_t limit) {
    const bool rises = limit_.exchange(limit) < limit;
    return term_.exchange(term) != term || rises;
  }

  /// The shard leads the partition, and wants to hear of each set_known().
  std::atomic<bool> is_led = false;
  /// The compactor writes it: this node's base and log have no aborted record below this offset.
  std::atomic<std::int64_t> cleaned_end = 0;
  /// The producers that began to write while this node led, by the steady clock.
  DailyCount new_producers;

 private:
  std::atomic<Term> term_{};
  std::atomic<std::int64_t> limit_ = kNoOffsetLimit;
  mutable std::mutex mutex_;
  std::shared_ptr<const PartitionTransactions> known_;
};

}  // namespace sluice::kafka
