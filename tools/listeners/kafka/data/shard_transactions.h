// Connects the TransactionGate of each shard with its logs, and with the thread of the state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <tuple>
#include <vector>

#include "tools/listeners/kafka/control/controller.h"
#include "tools/listeners/kafka/control/local_partitions.h"
#include "tools/listeners/kafka/data/logs.h"
#include "tools/listeners/kafka/transactions/gate.h"

namespace sluice::kafka {

/// The shards, as the thread of the state sees them.
class ShardPartitions final : public LocalPartitions {
 public:
  ShardPartitions(ViewBoard& board, std::size_t shards) : board_(board), gates_(shards) {}

  /// Call it before the gate hears of a group. It gets no call after its mailbox is closed.
  void add_gate(std::size_t shard, TransactionGate& gate,
                std::shared_ptr<listeners::Mailbox> mailbox) {
    gates_[shard] = {&gate, std::move(mailbox)};
  }

  [[nodiscard]] Log look(const Partition& partition) override;
  [[nodiscard]] Demand demand(GroupId group) override;
  void publish(GroupId log, std::shared_ptr<const PartitionTransactions> known) override;

 private:
  struct Address {
    TransactionGate* gate = nullptr;
    std::shared_ptr<listeners::Mailbox> mailbox;
  };

  ViewBoard& board_;
  std::vector<Address> gates_;
};

class ShardTransactions final : private TransactionGate::Host {
 public:
  ShardTransactions(Loop& loop, Logs& logs, Controller& controller, ShardPartitions& partitions)
      : loop_(loop), logs_(logs), controller_(controller) {
    partitions.add_gate(logs.thread(), gate_, loop.mailbox());
  }

  [[nodiscard]] TransactionGate& gate() { return gate_; }

 private:
  [[nodiscard]] TransactionSlot& slot(GroupId log) override { return logs_.slot(log).transactions; }
  [[nodiscard]] std::int64_t high_watermark(GroupId log) const override;
  void read_state(std::function<void(bool)> done) override;
  void check_batch(const std::string& id, ProducerName producer, GroupId log,
                   std::function<void(std::optional<ErrorCode>)> done) override;
  void add_partition(const std::string& id, ProducerName producer, GroupId log,
                     std::function<void(std::optional<ErrorCode>)> done) override;
  void send_joins();
  void append_marker(GroupId log, Term term, ProducerName producer, bool commits,
                     std::function<void(std::optional<LogPoint>)> done) override;
  void await_copies(GroupId log, Term term, LogPoint end,
                    std::function<void(std::optional<LogPoint>)> done);
  [[nodiscard]] std::uint32_t copies_min(GroupId log);
  void propose(const command::Marked& marked, std::function<void()> on_failure) override;
  void retry_later(std::function<void()> job) override;
  void wake_readers(GroupId log) override;

  Loop& loop_;
  Logs& logs_;
  Controller& controller_;
  TransactionGate gate_{*this};
  /// The partitions of one request share a command, so they are gathered until the loop's next job.
  std::map<std::tuple<std::string, std::int64_t, std::int16_t>, std::vector<JoiningPartition>>
      joins_;
  std::map<GroupId, std::uint32_t> copies_min_;  // min.insync.replicas, where it is above 1
  std::uint64_t view_count_ = 0;                 // of the view that it is from
};

}  // namespace sluice::kafka
