// What the leader of a partition does for transactions: it admits their batches, appends their
// markers, and sets the stable offset. One gate serves all partitions of a shard, on the thread
// that orders their appends. It does no IO, and reads no clock.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "tools/listeners/kafka/protocol/error_code.h"
#include "tools/listeners/kafka/state/transaction_commands.h"
#include "tools/listeners/kafka/transactions/slot.h"

namespace sluice::kafka {

class TransactionGate {
 public:
  /// No callback runs inside its call.
  class Host {
   public:
    virtual ~Host() = default;
    [[nodiscard]] virtual TransactionSlot& slot(GroupId log) = 0;
    [[nodiscard]] virtual std::int64_t high_watermark(GroupId log) const = 0;
    /// Calls back with true when the slots have all that the state had committed before this call.
    virtual void read_state(std::function<void(bool)> done) = 0;
    /// The same, with the result of Transactions::check_batch(). Nothing: the read has failed.
    virtual void check_batch(const std::string& id, ProducerName producer, GroupId log,
                             std::function<void(std::optional<ErrorCode>)> done) = 0;
    /// The same, after it has tried to add the partition to the producer's transaction.
    virtual void add_partition(const std::string& id, ProducerName producer, GroupId log,
                               std::function<void(std::optional<ErrorCode>)> done) = 0;
    /// Appends after all earlier batches, and only in `term`. Nothing: it may not be stored.
    virtual void append_marker(GroupId log, Term term, ProducerName producer, bool commits,
                               std::function<void(std::optional<LogPoint>)> done) = 0;
    virtual void propose(const command::Marked& marked, std::function<void()> on_failure) = 0;
    virtual void retry_later(std::function<void()> job) = 0;
    virtual void wake_readers(GroupId log) = 0;
  };

  explicit TransactionGate(Host& host) : host_(host) {}

  /// Call it for each change of a group. `term` is 0 unless GroupView::leads.
  void on_group(GroupId log, Term term) {
    if (term != leadership(log).term) change_term(log, term);
  }
  /// Call it after TransactionSlot::set_known().
  void on_known(GroupId log);

  /// Returns true if a batch that has just arrived need not wait().
  [[nodiscard]] bool admits(std::string_view id, ProducerName producer, GroupId log) const;
  /// Calls back when the batch is admitted or refused, also inside this call. The admitted batches
  /// of a producer keep their order. With `adds`, the batch adds its partition (KIP-890), and waits
  /// until the state has committed that.
  void wait(const std::string& id, ProducerName producer, GroupId log, bool adds,
            std::move_only_function<void(ErrorCode)> done);
  /// Ask directly before the append, which must hold only in the returned term. 0: the admission
  /// has ended meanwhile.
  [[nodiscard]] Term term_for(ProducerName producer, GroupId log) const;

 private:
  struct Leadership {
    Term term{};
    bool has_read = false;  // the state, in this term
  };
  struct Progress {
    std::int64_t hold = 0;  // of the stable offset
    bool is_marking = false;
  };
  struct Waiting {
    std::uint64_t serial = 0;
    std::string id;
    ProducerName producer{};
    std::move_only_function<void(ErrorCode)> done;
  };
  /// A partition with open transactions, or with batches that wait.
  struct Busy {
    std::shared_ptr<const PartitionTransactions> known{};  // null until the state is read
    std::map<std::int64_t, Progress> progress{};           // by the number of a transaction
    std::list<Waiting> waiting{};
  };

  [[nodiscard]] Leadership leadership(GroupId log) const {
    const auto found = leaderships_.find(log);
    return found != leaderships_.end() ? found->second : Leadership{};
  }
  void change_term(GroupId log, Term term);
  void read_state();
  void on_read(GroupId log, Term term);
  void follow(GroupId log, bool is_first);
  [[nodiscard]] const OpenTransaction* find_open(ProducerName producer, GroupId log) const;
  void refuse(GroupId log, std::uint64_t serial, ErrorCode error);
  [[nodiscard]] bool is_unmarked(const command::Marked& marked, Term term) const;
  void mark(command::Marked marked, Term term, std::int16_t epoch, bool commits);
  void report(const command::Marked& marked, Term term);

  Host& host_;
  std::unordered_map<GroupId, Leadership> leaderships_;
  std::map<GroupId, Busy> busy_;
  std::map<GroupId, Term> unread_;  // they wait for the next read of the state
  bool reads_ = false;
  std::uint64_t last_serial_ = 0;
};

}  // namespace sluice::kafka
