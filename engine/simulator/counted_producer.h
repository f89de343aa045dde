// A client in a node's process that uses its logs as Kafka's listener does: atomic batches in
// counted logs, from idempotent producers that append once. Later any node repeats such a batch, or
// tries to resume its producer.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "engine/group/groups.h"
#include "engine/simulator/local_producer.h"

namespace sluice::sim {

/// Of all nodes' counted producers together.
struct CountedWorkload {
  /// The one batch of a producer.
  struct Sent {
    GroupId group;
    ProducerId producer;  // kNoProducer: none
    Uid uid = 0;
    std::uint32_t records = 0;
    Term term{};  // in which it was acknowledged
  };

  LocalWorkload& shared;
  /// No group gets more producers, and so none may forget one. 0: there is no such limit.
  std::uint32_t producers_max = 0;
  bool resumes = true;  // false: a clock is wrong, so a group may take a minute for a day
  std::map<GroupId, std::uint32_t> producers{};
  std::map<GroupId, std::vector<Sent>> acknowledged{};  // those with a producer
  std::uint64_t next_id = 1;
};

class CountedProducer final : private serving::LocalPort::Events {
 public:
  CountedProducer(CountedWorkload& workload, const LocalProducer::Place& place,
                  const group::Groups& groups, io::Io& io);

  void attach(shard::Mailbox& mailbox) { (void)mailbox.attach(port_); }
  /// As LocalProducer::check_acknowledged().
  void check_acknowledged();

 private:
  using Sent = CountedWorkload::Sent;
  enum class Purpose : std::uint8_t { kFree, kEpoch, kFirstTry, kRetry };
  struct Slot {
    Purpose purpose = Purpose::kFree;
    Sent sent{};
    bool may_be_deposed = false;  // then this node can lack the first try
    std::vector<std::uint64_t> memory = std::vector<std::uint64_t>(32);
  };
  struct Acknowledged {
    ShadowLog::Place place;
    Uid uid = 0;
    std::optional<std::uint64_t> data_before;
  };

  void on_turn() override;
  void on_closed(serving::LocalPort&) override {}

  void issue();
  void submit(Purpose purpose, const Sent& sent, Sequence first = kIdempotentSequence);
  void hear(const serving::LocalBatch& answered);

  CountedWorkload& workload_;
  const LocalProducer::Place place_;
  const group::Groups& groups_;
  io::Io& io_;
  Random random_;
  std::vector<Slot> slots_;
  std::vector<serving::LocalBatch> batches_;  // by the same numbers
  serving::LocalPort port_;
  std::vector<Acknowledged> acknowledged_;  // in this step
  std::uint64_t next_ns_ = 0;
};

}  // namespace sluice::sim
