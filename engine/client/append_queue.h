// From append() to a batch of a lane, and from the answer of a node back to the lane.
//
// A lane (lane.h) keeps the order of its entries and decides their outcomes. AppendSender sends its
// batches. Here is the rest: finding the lane of an entry, the limit of memory, and the answers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <unordered_map>
#include <vector>

#include "engine/client/append_rules.h"
#include "engine/client/append_sender.h"
#include "engine/client/client.h"
#include "engine/client/client_io.h"
#include "engine/client/lane.h"
#include "engine/client/outbox.h"
#include "engine/client/router.h"
#include "wire/messages_generated.h"

namespace sluice::client {

class AppendQueue {
 public:
  AppendQueue(const Options& options, ClientIo& io, Router& router, BatchPool& batches,
              AppendSender& sender, Outbox& outbox);

  void append(std::uint64_t tag, const AppendOptions& options, std::span<const std::byte> data) {
    append(tag, options, {.data = data});
  }
  void append_atomic(std::uint64_t tag, const AppendOptions& options,
                     std::span<const std::byte> payload, std::uint32_t records, Codec codec) {
    if (records == 0) return refuse_invalid(tag, options, kAtomicRule);
    append(tag, options, {.data = payload, .records = records, .codec = codec});
  }
  /// False: the answer makes no sense.
  [[nodiscard]] bool on_reply(Connection& connection, const wire::ClientAppendReply& reply);
  /// Forgets lanes that rest, if there are many.
  void forget_idle_lanes(std::uint64_t now_ns);
  /// Takes no further entries.
  void close() { closed_ = true; }

 private:
  struct Payload {
    std::span<const std::byte> data;
    std::uint32_t records = 0;  // of an atomic batch; else 0
    Codec codec{};
  };

  void append(std::uint64_t tag, const AppendOptions& options, const Payload& payload);
  [[nodiscard]] Errc obstacle(const AppendOptions& options, const Payload& payload) const;
  /// An entry without a producer, as most are: nothing about it can be wrong.
  [[nodiscard]] static bool is_plain(const AppendOptions& options, const Payload& payload) {
    return options.producer == kNoProducer && options.epoch == kNoEpoch &&
           options.condition.kind == Condition::Kind::kNone && payload.records == 0;
  }
  [[nodiscard]] static bool makes_sense(const AppendOptions& options, const Payload& payload);
  [[nodiscard]] static const char* broken_rule(const AppendOptions& options,
                                               const Payload& payload);
  void refuse_invalid(std::uint64_t tag, const AppendOptions& options, const char* rule);
  void refuse_at_once(std::uint64_t tag, const AppendOptions& options, Errc code);
  void gather(Lane& lane, const AppendOptions& options, const Payload& payload,
              const PendingEntry& entry);
  [[nodiscard]] Lane& lane_of(const LaneKey& key);
  [[nodiscard]] Lane& look_up_lane(const LaneKey& key, Lane** plain);
  [[nodiscard]] Lane** plain_lane(const LaneKey& key);

  [[nodiscard]] bool on_result(Connection& connection, const wire::AppendResult& result);
  void on_late_answer(AppendBatch& batch, std::size_t first, std::size_t count,
                      const AppendOutcome& answer);
  void plan_retry(Lane& lane, Connection& connection, Errc code, NodeId hint);

  const std::uint64_t inflight_bytes_max_;
  ClientIo& io_;
  Router& router_;
  BatchPool& batches_;
  AppendSender& sender_;
  Outbox& outbox_;

  std::unordered_map<LaneKey, std::unique_ptr<Lane>, LaneKeyHash> lanes_;
  Lane* last_lane_ = nullptr;       // of the last append()
  std::vector<Lane*> plain_lanes_;  // by group: without producer or node, what most append to
  std::uint64_t next_sweep_ns_ = 0;
  bool closed_ = false;
};

}  // namespace sluice::client
