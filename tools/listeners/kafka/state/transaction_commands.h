// The commands of transactions. Those with a term have no effect in another one, as those of
// consumer groups.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "wire/ids.h"

namespace sluice::kafka {

inline constexpr std::size_t kTransactionalIdBytesMax = 1024;

struct LogOffset {
  GroupId log{};
  std::int64_t offset = 0;
};

struct ConsumerOffset {
  GroupId log{};
  std::int64_t offset = 0;
  std::string metadata{};
  std::int32_t leader_epoch = -1;  // since format 3
};

[[nodiscard]] inline bool has_leader_epochs(const std::vector<ConsumerOffset>& offsets) {
  return std::ranges::any_of(offsets, [](const auto& one) { return one.leader_epoch != -1; });
}

/// A producer in one epoch.
struct ProducerName {
  std::int64_t id = -1;
  std::int16_t epoch = -1;
  bool operator==(const ProducerName&) const = default;
};

/// The end of some data in a log. A salvage can raise the offset, and keeps the index.
struct LogPoint {
  std::int64_t offset = 0;      // after the last record
  std::int64_t last_index = 0;  // of that record
};

/// A log after a restore, or after a loss.
struct FoundLog {
  GroupId log{};
  LogPoint end{};
  /// A salvage has lost records between these offsets, and has raised the later ones by `shift`.
  std::int64_t lost_from = 0, lost_end = 0, shift = 0;
};

namespace command {

/// Begins the next epoch of an id. It first aborts an open transaction, and is refused with
/// kConcurrentTransactions until that is complete.
struct InitTransactions {
  Term term{};
  std::string id;
  ProducerName producer{};  // if it wants to go on after an error
  std::int32_t timeout_ms = 0;
  std::string user{};  // since format 3: the id counts against this user's share of the limits

  [[nodiscard]] bool needs_format_3() const { return !user.empty(); }
};

/// Opens a transaction unless one is open, and adds partitions.
struct AddPartitions {
  Term term{};
  std::string id;
  ProducerName producer{};
  std::vector<LogOffset> ends{};  // each was an end of its log at some time
};

struct AddOffsets {
  Term term{};
  std::string id;
  ProducerName producer{};
  std::string group{};
  std::vector<ConsumerOffset> offsets{};
  std::string member_id{};  // under KIP-848, as in Commit
  std::int32_t member_epoch = 0;

  [[nodiscard]] bool needs_format_3() const { return has_leader_epochs(offsets); }
};

struct EndTransaction {
  Term term{};
  std::string id;
  ProducerName producer{};
  bool commits = false;
  bool ends_epoch = false;  // since format 3: the verdict has the producer's next epoch (KIP-890)

  [[nodiscard]] bool needs_format_3() const { return ends_epoch; }
};

/// Aborts the transaction if it is still open, and ends the epoch of its producer.
struct TimeOut {
  std::string id;
  std::int64_t number = 0;
};

/// From the leader of a partition: its log has the marker of a transaction.
struct Marked {
  GroupId log{};
  std::int64_t producer_id = 0;
  std::int64_t number = 0;
  LogPoint end{};  // of the marker
};

/// Forgets the ids without a transaction that were last used before this time.
struct ExpireIds {
  std::int64_t before_ms = 0;
};

/// From each node: the aborted ranges that it does not need any more.
struct ForgetAborted {
  GroupId log{};
  std::int64_t deleted_end = 0, cleaned_end = 0;  // as in PartitionTransactions
  std::uint32_t node = 0;
  std::vector<std::uint32_t> voters{};
};

/// Makes the transactions fit the logs (transaction_repair.cc). The logs come in several commands,
/// and the last one does the work.
struct RepairTransactions {
  /// After a restore: the new cluster. The command has no effect once that has adopted the state.
  std::string cluster{};
  std::vector<FoundLog> logs{};
  bool is_last = false;
};

/// As AddPartitions, for a request that adds its partition or its group implicitly (KIP-890). Any
/// node sends it, so it has no term: a late one has an epoch that has ended.
struct JoinTransaction {
  std::string id;
  ProducerName producer{};
  std::vector<LogOffset> ends{};
  /// The fsync policy is weak, so the topics must still have flush.messages=1. The sender's state
  /// may be old.
  bool needs_always_topics = false;

  [[nodiscard]] static bool needs_format_3() { return true; }
};

/// Its first byte is the position of the step. Add new ones at the end.
struct Transact {
  std::variant<InitTransactions, AddPartitions, AddOffsets, EndTransaction, TimeOut, Marked,
               ExpireIds, ForgetAborted, RepairTransactions, JoinTransaction>
      step;

  [[nodiscard]] bool needs_format_3() const {
    const auto of_step = [](const auto& fields) {
      if constexpr (requires { fields.needs_format_3(); }) {
        return fields.needs_format_3();
      } else {
        return false;
      }
    };
    return std::visit(of_step, step);
  }
};

}  // namespace command
}  // namespace sluice::kafka
