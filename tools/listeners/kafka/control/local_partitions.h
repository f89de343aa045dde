// This node's copies of the partitions, for the thread of the state.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <vector>

#include "tools/listeners/kafka/protocol/error_code.h"
#include "tools/listeners/kafka/state/partition_transactions.h"
#include "tools/listeners/kafka/state/transaction_commands.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {

/// A partition that a batch adds to its transaction (KIP-890).
struct JoiningPartition {
  LogOffset end{};
  /// It runs on any thread. With kCoordinatorNotAvailable the outcome is not known.
  std::function<void(ErrorCode)> done;
};

class LocalPartitions {
 public:
  /// The offsets can be lower than those of the leader.
  struct Log {
    bool is_deleted = false;
    std::int64_t start = 0, end = 0;
    std::int64_t cleaned_end = 0;  // TransactionSlot::cleaned_end
    bool is_elsewhere = false;     // only `end` is known then
    bool leads = false;
    std::vector<NodeId> placed_on{};  // its voters; empty: it is on all nodes
  };

  /// Of the demand of a group for the fsync policy `always`.
  struct Demand {
    bool leads = false;
    bool is_committed = false;  // GroupView::demands_always
  };

  virtual ~LocalPartitions() = default;
  [[nodiscard]] virtual Log look(const Partition& partition) = 0;
  /// Any thread may call it, for any group.
  [[nodiscard]] virtual Demand demand(GroupId group) = 0;
  /// Passes a change to the readers of a partition, and to its leader.
  virtual void publish(GroupId log, std::shared_ptr<const PartitionTransactions> known) = 0;
};

}  // namespace sluice::kafka
