#include "engine/client/append_queue.h"

#include <algorithm>
#include <bit>

#include "engine/client/append_rules.h"
#include "wire/check.h"
#include "wire/prefetch.h"

namespace sluice::client {
namespace {

constexpr std::size_t kLanesKept = 4096;  // above it, lanes that rest for kLaneRestNs are forgotten
constexpr std::size_t kPlainLanesMax = 65'536;
constexpr std::uint64_t kLoadRestNs = 1'000'000'000;  // after it a lane's load is a new one
constexpr std::uint64_t kLaneRestNs = 10'000'000'000;
constexpr std::uint64_t kSweepNs = 1'000'000'000;
constexpr std::uint64_t kRetryMinNs = 20'000'000;
constexpr std::uint64_t kRetrySpreadNs = 30'000'000;

}  // namespace

AppendQueue::AppendQueue(const Options& options, ClientIo& io, Router& router, BatchPool& batches,
                         AppendSender& sender, Outbox& outbox)
    : inflight_bytes_max_(options.inflight_bytes_max),
      io_(io),
      router_(router),
      batches_(batches),
      sender_(sender),
      outbox_(outbox) {}

// --- entries -------------------------------------------------------------------------------------

/// Flattened: the calls of its parts would cost an entry as much as their work.
[[gnu::flatten]] void AppendQueue::append(std::uint64_t tag, const AppendOptions& options,
                                          const Payload& payload) {
  if (const Errc code = obstacle(options, payload); code != Errc::kOk) {
    if (code != Errc::kInvalidRequest) return refuse_at_once(tag, options, code);
    return refuse_invalid(tag, options, broken_rule(options, payload));
  }
  const std::uint64_t now_ns = io_.now_ns();
  const Lane* const lane_before = last_lane_;
  Lane& lane = lane_of({options.group, options.producer, options.node, options.epoch});
  if (lane.batches().empty() && lane.used_ns + kLoadRestNs < now_ns) lane.pace = {};
  if (lane.is_behind_gap(options.sequence)) {
    return refuse_at_once(tag, options, Errc::kSequenceGap);
  }
  gather(lane, options, payload,
         {.tag = tag,
          .deadline_ns = now_ns + std::uint64_t{options.timeout_ms} * 1'000'000,
          .timeout_ms = options.timeout_ms});
  if (&lane != lane_before) lane.batches().back()->expect_entry(payload.data.size());
  lane.used_ns = now_ns;
  lane.expect_outcome();
  sender_.add(lane);
}

Errc AppendQueue::obstacle(const AppendOptions& options, const Payload& payload) const {
  if (closed_) return Errc::kShuttingDown;
  if (router_.fault() != Errc::kOk) return router_.fault();
  if (!is_plain(options, payload) && !makes_sense(options, payload)) return Errc::kInvalidRequest;
  const std::size_t data_bytes = payload.data.size();
  if (BatchBuilder::size_for(data_bytes) > router_.batch_bytes_max()) return Errc::kTooLarge;
  const std::uint64_t cost_bytes =
      data_bytes + BatchPool::kEntryCostBytes + BatchPool::kBatchCostBytes;
  if (batches_.cost_bytes() + cost_bytes > inflight_bytes_max_) return Errc::kOverloaded;
  return Errc::kOk;
}

bool AppendQueue::makes_sense(const AppendOptions& options, const Payload& payload) {
  if (options.epoch == kNoEpoch) {
    const bool is_old = options.condition.kind == Condition::Kind::kNone && payload.records == 0;
    return is_old && options.producer != kNoProducer && is_sequence(options.sequence);
  }
  const bool atomic = payload.records != 0;
  return is_in_epoch(options.producer, options.epoch, options.sequence,
                     atomic ? payload.records : 1) &&
         (!atomic || is_atomic_batch(payload.data.size(), payload.records, payload.codec));
}

/// Precondition: !makes_sense().
const char* AppendQueue::broken_rule(const AppendOptions& options, const Payload& payload) {
  if (payload.records != 0) {
    const bool is_whole = is_atomic_batch(payload.data.size(), payload.records, payload.codec);
    return is_whole ? kEpochRule : kAtomicRule;
  }
  const bool is_old = options.epoch == kNoEpoch && options.condition.kind == Condition::Kind::kNone;
  return is_old ? kSequenceRule : kEpochRule;
}

[[gnu::noinline]] void AppendQueue::refuse_invalid(std::uint64_t tag, const AppendOptions& options,
                                                   const char* rule) {
  router_.note_invalid(rule);
  refuse_at_once(tag, options, Errc::kInvalidRequest);
}

[[gnu::noinline]] void AppendQueue::refuse_at_once(std::uint64_t tag, const AppendOptions& options,
                                                   Errc code) {
  const bool leaves_gap =
      code == Errc::kTooLarge || code == Errc::kOverloaded || code == Errc::kSequenceGap;
  if (options.producer == kNoProducer || !leaves_gap) {
    return outbox_.add(tag, {.status = Status::kRefused, .code = code});
  }
  Lane& lane = lane_of({options.group, options.producer, options.node, options.epoch});
  lane.used_ns = io_.now_ns();
  lane.refuse_new(tag, options.sequence, code);
}

/// Adds an entry to the lane's open batch, or to a new one.
void AppendQueue::gather(Lane& lane, const AppendOptions& options, const Payload& payload,
                         const PendingEntry& entry) {
  const Sequence sequence = lane.has_producer() ? options.sequence : Sequence(0);
  const auto data = payload.data;
  AppendBatch* batch = lane.batches().back();
  const bool follows = batch && (!lane.has_producer() || batch->next_sequence() == sequence) &&
                       payload.records == 0 && batch->takes(options.condition);
  if (!follows ||
      lane.pace.is_full(batch->load_bytes, lane.load_bytes(),
                        lane.split_place(router_.batch_bytes_max())) ||
      !lane.add(*batch, data, entry)) {
    const std::size_t hint_bytes =
        std::max(lane.size_hint_bytes, BatchBuilder::size_for(data.size()));
    batch = &lane.open_batch(router_, sequence, nullptr, hint_bytes, io_.now_ns());
    batch->condition = options.condition;
    if (payload.records != 0) {
      lane.set_atomic(*batch, data, payload.records, payload.codec, entry);
    } else {
      SLUICE_CHECK(lane.add(*batch, data, entry));
    }
  }
}

// --- lanes ---------------------------------------------------------------------------------------

Lane& AppendQueue::lane_of(const LaneKey& key) {
  if (last_lane_ && last_lane_->key == key) return *last_lane_;
  Lane** const plain = plain_lane(key);
  if (plain != nullptr && *plain != nullptr) return *(last_lane_ = *plain);
  return look_up_lane(key, plain);
}

[[gnu::noinline]] Lane& AppendQueue::look_up_lane(const LaneKey& key, Lane** plain) {
  auto& lane = lanes_[key];
  if (!lane) lane = std::make_unique<Lane>(key, router_.group(key.group), batches_, outbox_);
  if (plain != nullptr) *plain = lane.get();
  last_lane_ = lane.get();
  return *lane;
}

/// Returns the place for the lane of a group's entries without a producer. nullptr for other lanes,
/// and for a group above kPlainLanesMax, because the table would be too large.
Lane** AppendQueue::plain_lane(const LaneKey& key) {
  const std::size_t group = key.group.value();
  if (key.producer != kNoProducer || key.node != kNoNode || group >= kPlainLanesMax) return nullptr;
  if (group >= plain_lanes_.size()) plain_lanes_.resize(std::bit_ceil(group + 1));
  return &plain_lanes_[group];
}

void AppendQueue::forget_idle_lanes(std::uint64_t now_ns) {
  if (now_ns < next_sweep_ns_) return;
  next_sweep_ns_ = now_ns + kSweepNs;
  if (lanes_.size() <= kLanesKept) return;
  last_lane_ = nullptr;
  std::erase_if(lanes_, [&](const auto& item) {
    const Lane& lane = *item.second;
    const bool idle =
        lane.batches().empty() && !lane.placed() && lane.used_ns + kLaneRestNs < now_ns;
    if (Lane** const plain = idle ? plain_lane(lane.key) : nullptr) *plain = nullptr;
    return idle;
  });
}

// --- answers -------------------------------------------------------------------------------------

bool AppendQueue::on_reply(Connection& connection, const wire::ClientAppendReply& reply) {
  if (!reply.results()) return true;
  sender_.note_crowd(connection, reply.crowded());
  sender_.note_open_entries(connection, outbox_.expected());
  // Each result is about another batch, and thousands of them are in no cache.
  const auto& results = *reply.results();
  const std::size_t number = connection.place().number;
  const auto batch_at = [&](flatbuffers::uoffset_t at) -> const AppendBatch* {
    if (at >= results.size()) return nullptr;
    return batches_.find(results.Get(at)->request_id(), number);
  };
  constexpr flatbuffers::uoffset_t kFar = 6, kNear = 3;
  for (flatbuffers::uoffset_t i = 0; i < results.size(); ++i) {
    if (const AppendBatch* const batch = batch_at(i + kFar)) prefetch_object(*batch);
    if (const AppendBatch* const batch = batch_at(i + kNear)) {
      prefetch_object(*batch->lane);
      prefetch_line(batch->entries.data());
    }
    if (!on_result(connection, *results.Get(i))) return false;
  }
  return true;
}

bool AppendQueue::on_result(Connection& connection, const wire::AppendResult& result) {
  AppendBatch* const batch = batches_.find(result.request_id(), connection.place().number);
  if (!batch) return true;  // everybody it concerned has an outcome already
  const std::size_t offset = result.offset();
  std::size_t count = result.count();
  if (batch->records != 0) {
    // It is answered whole, as one entry.
    if (offset != 0 || count != batch->records) return false;
    count = 1;
  }
  if (count == 0 || offset + count > batch->entries.size()) return false;

  Lane& lane = *batch->lane;
  const AppendOutcome answer = outcome_of(result);
  if (result.request_id() == batch->former_id) {
    on_late_answer(*batch, offset, count, answer);
    return true;
  }
  const Lane::Verdict verdict = lane.take_answer(*batch, offset, count, answer);
  if (verdict == Lane::Verdict::kDone) {
    lane.redirects = 0;
    lane.group.denials = 0;
    if (lane.group.leader == kNoNode && !lane.directed()) router_.on_leader(lane.group, connection);
  } else if (verdict == Lane::Verdict::kAgain || verdict == Lane::Verdict::kAgainUnknown) {
    if (answer.code == Errc::kNoSpace) lane.group.full = answer.full_node;
    plan_retry(lane, connection, answer.code, answer.leader);
  }
  if (batch->unanswered == 0) sender_.end_request(*batch);
  sender_.go_on(lane);
  return true;
}

/// An answer to a transmission that was taken back. Entries that are in the log are there, whoever
/// was asked for them again. The answer to the present transmission may overtake anything else.
void AppendQueue::on_late_answer(AppendBatch& batch, std::size_t first, std::size_t count,
                                 const AppendOutcome& answer) {
  if (answer.code != Errc::kOk) return;
  Lane& lane = *batch.lane;
  lane.take_landed(batch, first, count, answer);
  if (batch.unresolved == 0) sender_.drop(batch);
  sender_.go_on(lane);
}

/// Stops the lane until everything in flight has its answer, and says when it goes on.
void AppendQueue::plan_retry(Lane& lane, Connection& connection, Errc code, NodeId hint) {
  const bool is_first = lane.phase() != Lane::Phase::kDraining;
  lane.drain(io_.now_ns());
  if (code == Errc::kSequenceGap) return;
  bool at_once = false;
  if (code == Errc::kNotLeader || code == Errc::kLeadershipLost || code == Errc::kShuttingDown) {
    const bool named = router_.on_not_leader(lane.group, connection, hint);
    // Two nodes that name each other are asked at a walking pace.
    at_once = named && lane.redirects == 0;
    if (!is_first) return;
    ++lane.redirects;
  }
  if (at_once) return;
  lane.retry_at_ns =
      std::max(lane.retry_at_ns, io_.now_ns() + kRetryMinNs + io_.random() % kRetrySpreadNs);
}

}  // namespace sluice::client
