// The part of the State that has transactions. transactions/README.md has the protocol.
//
// Invariants:
// 1. An id has at most one running transaction. The next one begins when all markers are stored.
// 2. A part of a running transaction has no marker exactly if its partition lists it as open.
// 3. Part::from lies after each earlier marker that was reported for its partition.
// 4. Parts and pending offsets of running transactions belong to partitions that exist.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/replica/log_entry.h"
#include "tools/listeners/kafka/state/commands.h"
#include "tools/listeners/kafka/state/partition_transactions.h"
#include "tools/listeners/kafka/state/transactional_ids.h"

namespace sluice::kafka {

struct CommittedOffset {
  std::int64_t offset = 0;
  std::string metadata{};
  std::int32_t leader_epoch = -1;
};

/// A consumer group, and the log of a partition.
using OffsetKey = std::pair<std::string, GroupId>;

struct Transaction {
  struct Part {
    std::int64_t from = 0;
    std::int64_t marker = -1;  // its offset; -1: none is reported yet
  };
  struct Offset {
    CommittedOffset value{};
    std::int64_t added_index = 0;
    std::optional<CommittedOffset> replaced{};  // once the transaction is complete
  };

  std::int64_t number = 0;  // the index of its first command
  std::int64_t producer_id = 0;
  std::int64_t started_ms = 0;
  Decision decision = Decision::kNone;
  std::int64_t decided_index = 0;
  std::map<GroupId, Part> parts{};
  std::map<OffsetKey, Offset> offsets{};
  std::int64_t unmarked = 0;    // the parts without a marker
  std::int64_t size_bytes = 0;  // as counted against the limits
};

/// A transaction whose records a log lacks, or that cannot stay without such a one.
struct Casualty {
  enum class Cause : std::uint8_t { kTorn, kIncomplete, kDependent };
  std::string_view id;
  const Transaction* transaction = nullptr;
  Cause cause{};
  GroupId log{};  // with kTorn
};

/// The limits of the cluster. Each user, or for ranges each topic, has a Share of them. All
/// replicas need the same ones, so changing a default changes the format.
struct TransactionLimits {
  std::int64_t id_bytes_max = std::int64_t{2} << 30;
  std::int64_t running_bytes_max = std::int64_t{1} << 30;
  std::int64_t ranges_max = 100'000'000;
};

class Transactions {
 public:
  Transactions() = default;
  explicit Transactions(const TransactionLimits& limits) : limits_(limits) {}

  /// Until is_upgraded_, these hold instead of TransactionLimits, and refuse everybody.
  static constexpr std::size_t kIdsMax = 100'000;
  static constexpr std::int64_t kRunningBytesMax = 64 << 20;  // of all running transactions
  static constexpr std::size_t kPartitionRangesMax = 250'000, kRangesMax = 2'000'000;

  static constexpr std::size_t kOffsetsMax = 100'000;  // of one transaction
  /// An unused id expires after this time.
  static constexpr std::int64_t kIdleMs = 7 * 24 * 3'600'000;
  /// The newest commits stay, so that a restore can undo them.
  static constexpr std::int64_t kHistoryBytesMax = 16 << 20;
  /// The ends of the logs in a backup may lie so far apart.
  static constexpr std::int64_t kBackupSkewMs = 5000;
  /// No producer gets this epoch. The next one of its id gets a new producer id.
  static constexpr std::int16_t kRetiredEpoch = 32767;

  /// The rest of the state.
  class Context {
   public:
    virtual ~Context() = default;
    [[nodiscard]] virtual std::uint8_t format() const = 0;  // View::format
    /// Returns nullptr if the log is that of no partition.
    [[nodiscard]] virtual const Topic* topic_of(GroupId log) const = 0;
    [[nodiscard]] bool has_partition(GroupId log) const { return topic_of(log) != nullptr; }
    [[nodiscard]] virtual bool is_adopted_by(std::string_view cluster) const = 0;
    [[nodiscard]] virtual ErrorCode admit(const command::AddOffsets& add) const = 0;
    [[nodiscard]] virtual Verdict new_producer() = 0;
    /// Sets or deletes a committed offset, and returns the old one.
    virtual std::optional<CommittedOffset> exchange(const OffsetKey& key,
                                                    std::optional<CommittedOffset> offset) = 0;
  };

  struct Log : PartitionTransactions {
    LogPoint marked{};                 // no complete transaction has records after it
    std::int64_t settled_marker = -1;  // the newest of the commits that have left the history
    /// These commits in a few periods: the least offset of each, by the time of its last commit.
    std::map<std::int64_t, std::int64_t> settled{};
    std::map<std::uint32_t, std::int64_t> cleaned_ends{};  // by node
  };
  struct Completed {
    std::string id;
    std::int64_t completed_ms = 0;
    Transaction transaction{};
  };
  using Running = std::map<std::string, Transaction, std::less<>>;

  [[nodiscard]] const TransactionalIds& ids() const { return ids_; }
  [[nodiscard]] const Running& running() const { return running_; }
  /// These two return nullptr if there is none.
  [[nodiscard]] const TransactionalId* find_id(std::string_view id) const { return ids_.find(id); }
  [[nodiscard]] const Transaction* find_running(std::string_view id) const;
  /// Returns the partitions that have had a transaction.
  [[nodiscard]] const std::map<GroupId, Log>& logs() const { return logs_; }
  [[nodiscard]] const Log& partition(GroupId log) const;
  [[nodiscard]] std::size_t range_count() const { return range_count_; }
  /// Returns the partitions that have changed since forget_changes(), also deleted ones.
  [[nodiscard]] const std::set<GroupId>& changed() const { return changed_; }

  /// The parts of the limits. `user` is a position in TransactionalIds::users().
  [[nodiscard]] Share id_share(std::size_t user) const;
  [[nodiscard]] Share running_share(std::size_t user) const;
  [[nodiscard]] Share range_share(const Topic& topic) const;

  /// Returns kNone if the producer owns the id.
  [[nodiscard]] ErrorCode check_owner(std::string_view id, ProducerName producer) const;
  /// Returns kNone if its open transaction has the partition.
  [[nodiscard]] ErrorCode check_batch(std::string_view id, ProducerName producer,
                                      GroupId log) const;
  /// Returns the partitions for which running transactions have offsets of a consumer group.
  [[nodiscard]] std::set<GroupId> pending_logs(const std::string& group) const;
  /// Returns the newest of these offsets whose transactions commit (answered_offsets.cc).
  [[nodiscard]] std::map<GroupId, CommittedOffset> decided_offsets(const std::string& group) const;
  /// Returns the offset below which a compaction may rely on the decisions. A restore that uses the
  /// base of this mark undoes no commit below it.
  [[nodiscard]] std::int64_t compactable_end(GroupId log, std::int64_t mark_time_ms) const;
  /// Returns the commits that do not survive with these logs, in the order of their decisions. They
  /// are valid until the state changes.
  [[nodiscard]] std::vector<Casualty> casualties(const std::map<GroupId, FoundLog>& logs) const;
  /// Returns true if the batch of a producer at `offset` is in an aborted range, in a running
  /// transaction, or in a commit that a restore can undo.
  [[nodiscard]] bool knows_outcome(GroupId log, std::int64_t producer_id,
                                   std::int64_t offset) const;

  Verdict apply(command::Transact& command, const LogEntry& entry, Context& context);
  void revive(const command::ReviveRecords& revive);
  /// Call it after partitions were deleted.
  void drop_partitions(const LogEntry& entry, Context& context);
  /// An offset was committed or deleted, now or at `index`. Older pending ones must not replace it.
  void supersede(const std::string& group, GroupId log, std::int64_t index = INT64_MAX);
  void forget_changes() { changed_.clear(); }

  /// The records of a snapshot (transaction_records.cc). read() returns false for a malformed one.
  void write(const std::function<void(std::string)>& add) const;
  [[nodiscard]] bool read(std::string_view record);
  [[nodiscard]] static bool needs_format_3(std::string_view record);
  /// Call it after the last record. Returns false if the records contradict each other.
  [[nodiscard]] bool finish_reading();

 private:
  struct Step {
    Step(const LogEntry& entry, Context& rest)
        : index(static_cast<std::int64_t>(entry.index.value())),
          time_ms(static_cast<std::int64_t>(entry.time_ns / 1'000'000)),
          context(rest) {}
    std::int64_t index, time_ms;
    Context& context;
  };

  Verdict run(command::InitTransactions& init, const Step& step);
  Verdict run(command::AddPartitions& add, const Step& step);
  Verdict run(command::JoinTransaction& join, const Step& step);
  Verdict run(command::AddOffsets& add, const Step& step);
  Verdict run(command::EndTransaction& end, const Step& step);
  Verdict run(command::TimeOut& late, const Step& step);
  Verdict run(command::Marked& marked, const Step& step);
  Verdict run(command::ExpireIds& expire, const Step& step);
  Verdict run(command::ForgetAborted& forget, const Step&);
  Verdict run(command::RepairTransactions& repair, const Step& step);

  [[nodiscard]] bool has_room_for_id(std::size_t user) const;
  [[nodiscard]] bool has_room_to_run(std::string_view id) const;
  /// Returns why a transaction cannot add these partitions, or kNone.
  [[nodiscard]] ErrorCode check_partitions(const std::vector<LogOffset>& ends,
                                           const Context& context) const;
  /// Returns the producer that follows `last`, which may be none.
  [[nodiscard]] static Verdict successor_of(ProducerName last, const Step& step);
  /// Gives the id its next epoch, and lets the present one ask for it.
  Verdict end_epoch(const std::string& id, EpochCause cause, const Step& step);
  /// Answers a request whose epoch has ended with a transaction.
  [[nodiscard]] Verdict repeat_end(const command::EndTransaction& end) const;

  /// These three may erase `running`.
  void fence(Running::iterator running, ProducerName successor, const Step& step);
  void decide(Running::iterator running, Decision decision, const Step& step);
  void complete_if_marked(Running::iterator running, const Step& step);
  void remember(Completed commit);
  void trim_history(std::int64_t bytes_max);
  void charge(Running::iterator running, std::size_t bytes);
  void drop_pending(const std::string& id, const OffsetKey& key);
  Log& change(GroupId log);
  void abort_part(const Transaction& transaction, GroupId log);

  // transaction_repair.cc
  void undo_casualties(const Step& step);
  void fit_to(const FoundLog& found);

  TransactionLimits limits_;
  /// A command has been applied in format 3. That stays true in a restored cluster, whose format
  /// falls for a while: the older limits would expire its ids.
  bool is_upgraded_ = false;
  TransactionalIds ids_;
  Running running_;
  std::map<GroupId, Log> logs_;
  std::deque<std::shared_ptr<const Completed>> history_;
  std::map<GroupId, FoundLog> found_;  // between the commands of a repair

  // These follow from the others.
  std::map<OffsetKey, std::set<std::string>> pending_;  // the ids that have an offset
  std::int64_t history_bytes_ = 0;
  std::size_t range_count_ = 0;
  std::set<GroupId> changed_;
};

}  // namespace sluice::kafka
