// Appends record batches, and maps Kafka's idempotent producers to Sluice's producers with epochs.
//
// The id is the same. Kafka's sequence has 31 bits and wraps, and Sluice's has 64. So before a
// producer's first batch in each term, the appender asks the log for its position. Its batches wait
// meanwhile, and keep their order. producer_state.h has the rules, and producer_position.h maps the
// epochs and the sequences.
//
// Each shard has one. All batches of a partition pass the appender of the partition's shard, which
// admits and orders them. Batches from one thread arrive there in the order of their calls.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "tools/listeners/kafka/data/appended.h"
#include "tools/listeners/kafka/data/logs.h"
#include "tools/listeners/kafka/data/producer_position.h"
#include "tools/listeners/kafka/data/producer_state.h"
#include "tools/listeners/kafka/data/throttle.h"
#include "tools/listeners/kafka/durability.h"
#include "tools/listeners/kafka/net/memory.h"
#include "tools/listeners/kafka/protocol/record_batch.h"
#include "tools/listeners/kafka/transactions/gate.h"

namespace sluice::kafka {

/// Returns the milliseconds since 1970.
[[nodiscard]] inline std::int64_t wall_clock_ms() {
  return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1);
}

struct Destination {
  GroupId group{};
  bool counted = false;           // LocalEpochAppend::counted
  bool limits_unflushed = false;  // as in Topic
  std::uint32_t copies_min = 1;   // of a batch that is acknowledged
  /// The user may use this id. It is set for each transactional batch.
  std::shared_ptr<const std::string> transactional_id{};
  bool adds_partition = false;  // to the batch's transaction (KIP-890)
  bool is_answered = true;      // false with acks=0
};

class Appender {
 public:
  using Done = OnAppended;

  /// Enters itself into `all`, the appenders by shard.
  Appender(Logs& logs, TransactionGate& gate, Durability durability, const Memory& memory,
           std::vector<Appender*>& all);

  /// Copies the batch. `done` runs on this thread, and can run inside this call. It also takes
  /// batches for a group that another node leads, to refuse them.
  ///
  /// If `batch.has_one_time()`, it gets the time at which it enters the log. Its bytes need not
  /// have that attribute yet.
  void append(const Destination& to, const RecordBatch& batch, Done done);

  struct Active {
    ProducerName producer{};
    std::int32_t last_sequence = -1;
    std::int64_t last_time_ms = -1;
  };
  /// Returns the producers that have stored a batch in a group of this shard in its present term.
  [[nodiscard]] std::vector<Active> active_producers(GroupId group) const;

 private:
  using Key = std::pair<GroupId, ProducerId>;
  struct Held {
    RecordBatch batch;
    std::string bytes;  // empty: they are gone, and the batch waits only for its refusal
    Done done;
  };
  struct Producer {
    Term term{};  // in which the next two fields hold; 0: ask the log
    ProducerState state{};
    ProducerPosition position{};
    Destination destination{};  // of its last batch
    std::int64_t time_ms = -1;  // of its last stored batch
    bool waits = false;         // for its position, or for begin_epoch()
    std::vector<Held> held{};
  };

  /// Adds it to the cache if that lacks it.
  [[nodiscard]] Producer& producer_of(const Key& key);
  void drop_idle_producers();
  void pass_to(Appender& home, const Destination& to, const RecordBatch& batch, Done done);
  /// Admits the batch, at once unless its partition is throttled.
  void arrive(const Destination& to, const RecordBatch& batch, Done done);
  void admit(const Destination& to, const RecordBatch& batch, Done done);
  /// Returns a Done that passes a success on to `done` only when the batch has enough copies.
  [[nodiscard]] Done after_copies(const Destination& to, Done done);
  /// Refuses the batch unless this node leads, and acknowledges as durably as the batch needs.
  [[nodiscard]] BatchRefusal refusal_by(const GroupView* group, const Destination& to,
                                        const RecordBatch& batch) const;
  void admit_transactional(const Key& key, const Destination& to, const RecordBatch& batch,
                           Done done);
  /// `confirmed`: a majority has just answered about this producer.
  void append_idempotent(const Key& key, const RecordBatch& batch, Done done, bool confirmed);
  void hold(Producer& producer, const RecordBatch& batch, Done done);
  void ask_position(const Key& key, Term term);
  void read_last_batch(const Key& key, Index index, Sequence end);
  /// Returns true if a new leader cannot tell whether the batch's transaction has written here.
  [[nodiscard]] bool is_in_doubt(const Producer& producer, const RecordBatch& batch) const;
  void begin_epoch(const Key& key, ProducerEpoch epoch, Sequence first);
  void release(const Key& key, const BatchRefusal& refusal);
  void append_in_epoch(const LocalEpochAppend& where, const RecordBatch& batch, Done done);
  void refuse_forgotten(const Key& key, const RecordBatch& batch, Done done);
  /// Passes the batch to the log. `done` gets the outcome, and the batch without its bytes.
  template <class OnOutcome>
  void store(const LocalEpochAppend& where, RecordBatch batch, OnOutcome done);
  void report_stored_time(GroupId group, const client::AppendOutcome& outcome,
                          std::size_t size_bytes, Done done);

  Logs& logs_;
  TransactionGate& gate_;
  const Durability durability_;
  const std::vector<Appender*>& all_;
  Throttle throttle_;
  /// Only a cache, except for those that wait or append.
  std::unordered_map<GroupId, std::map<ProducerId, Producer>> producers_;
  std::size_t producer_count_ = 0;
  std::size_t kept_producers_ = 0;  // when it was last emptied
};

}  // namespace sluice::kafka
