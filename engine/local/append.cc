// LocalClientImpl: from an append to the queue of a shard.
#include <algorithm>
#include <atomic>
#include <cstddef>
#include <utility>

#include "engine/client/append_rules.h"
#include "engine/local/local_client_impl.h"
#include "wire/batch.h"
#include "wire/check.h"
#include "wire/urgent_batch.h"

namespace sluice {
namespace {

constexpr const char* kHomeRule =
    "the group belongs to another shard than the client's home thread";
constexpr std::size_t kLargeBytesMax = 16u << 20;
/// Batches in flight before further groups wait. With 1,000 groups, 128 leave the nodes idle, and
/// with 1,024 the batches do not grow. The groups that wait need buffers too.
constexpr std::uint32_t kPacedMin = 128, kPacedMax = 512;

const char* unless(bool holds, const char* rule) { return holds ? nullptr : rule; }

}  // namespace

// --- entries -------------------------------------------------------------------------------------

/// The path of every plain entry: it does nothing that only writers with epochs need.
Errc LocalClientImpl::append(std::uint64_t tag, const LocalAppend& where,
                             std::span<const std::byte> data) {
  if (!knows(where.group)) return Errc::kUnknownGroup;
  ShardQueue* queue = queue_of(where.group);
  if (queue == nullptr) return invalid(kHomeRule);
  if (where.producer != kNoProducer && !client::is_sequence(where.sequence)) {
    return invalid(client::kSequenceRule);
  }
  if (const std::size_t size = BatchBuilder::size_for(data.size()); size > options_.batch_bytes) {
    const Errc code = prepare_large(*queue, where.group, size);
    return code == Errc::kOk ? append_to_new(*queue, tag, where, data) : code;
  }
  if (queue->port.closed.load(std::memory_order_relaxed)) return Errc::kShuttingDown;

  const std::uint32_t number = groups_[where.group].open;
  if (number != kNoBatch) {
    GatheredBatch& open = queue->gathered[number];
    if (open.continues(where) && open.builder->append(data)) return add_tag(open, tag);
  }
  return append_to_new(*queue, tag, where, data);
}

Errc LocalClientImpl::append_in_epoch(std::uint64_t tag, const LocalEpochAppend& where,
                                      std::span<const std::byte> data) {
  const bool valid = client::is_in_epoch(where.producer, where.epoch, where.sequence);
  const Result<ShardQueue*> queue = queue_for(where.group, unless(valid, client::kEpochRule),
                                              BatchBuilder::size_for(data.size()));
  if (!queue) return queue.error();
  const std::uint32_t number = groups_[where.group].open;
  if (number != kNoBatch) {
    GatheredBatch& open = (*queue)->gathered[number];
    if (open.continues(where) && open.builder->append(data)) return add_tag(open, tag);
  }
  return append_to_new(**queue, tag, where, data);
}

/// Begins a batch with this entry, behind what gathers for the group.
template <class Where>
Errc LocalClientImpl::append_to_new(ShardQueue& queue, std::uint64_t tag, const Where& where,
                                    std::span<const std::byte> data) {
  if (!make_place(queue, groups_[where.group])) return Errc::kOverloaded;
  GatheredBatch& open = begin(queue, where);
  SLUICE_CHECK(open.builder->append(data));
  return add_tag(open, tag);
}

/// Groups may have been created since the client began.
bool LocalClientImpl::find_new_groups(GroupId group) {
  known_below_ = std::max(known_below_, host_->local_node().groups);
  groups_.forget_unused();
  return group.value() < known_below_;
}

/// The queue to the group's shard, or why nothing is taken for it.
Result<ShardQueue*> LocalClientImpl::queue_for(GroupId group, const char* broken_rule,
                                               std::size_t size_bytes) {
  if (!knows(group)) return fail(Errc::kUnknownGroup);
  ShardQueue* const queue = queue_of(group);
  if (queue == nullptr) return fail(invalid(kHomeRule));
  if (broken_rule != nullptr) return fail(invalid(broken_rule));
  if (size_bytes > options_.batch_bytes) {
    const Errc code = prepare_large(*queue, group, size_bytes);
    return code == Errc::kOk ? Result<ShardQueue*>(queue) : fail(code);
  }
  if (queue->port.closed.load(std::memory_order_relaxed)) return fail(Errc::kShuttingDown);
  return queue;
}

/// With kOk, the group has no open batch, and the next one that is opened has `size_bytes`.
Errc LocalClientImpl::prepare_large(ShardQueue& queue, GroupId group, std::size_t size_bytes) {
  if (!takes_large_ || size_bytes > node_.batch_bytes_max) return Errc::kTooLarge;
  if (queue.port.closed.load(std::memory_order_relaxed)) return Errc::kShuttingDown;
  if (!make_place(queue, groups_[group]) || queue.large_bytes >= kLargeBytesMax) {
    return Errc::kOverloaded;
  }
  queue.enlarge(queue.free.back(), size_bytes);
  return Errc::kOk;
}

// --- batches with a tag of their own -------------------------------------------------------------

Errc LocalClientImpl::append_atomic(std::uint64_t tag, const LocalEpochAppend& where,
                                    std::span<const std::byte> payload, std::uint32_t records,
                                    Codec codec) {
  const bool has_none = where.producer == kNoProducer && where.epoch == kNoEpoch &&
                        where.sequence == Sequence{} &&
                        where.condition.kind == client::Condition::Kind::kNone;
  const bool valid =
      has_none || client::is_in_epoch(where.producer, where.epoch, where.sequence, records);
  const char* const broken_rule = client::is_atomic_batch(payload.size(), records, codec)
                                      ? unless(valid, client::kEpochRule)
                                      : client::kAtomicRule;
  const Result<ShardQueue*> queue =
      queue_for(where.group, broken_rule, BatchBuilder::size_for(payload.size()));
  if (!queue) return queue.error();
  OfGroup& group = groups_[where.group];
  if (!make_place(**queue, group)) return Errc::kOverloaded;
  LocalEpochAppend tagged = where;
  if (where.may_use_reserve && has_none) tagged.sequence = kUrgentSequence;
  GatheredBatch& open = begin(**queue, tagged);
  SLUICE_CHECK(open.builder->set_atomic(payload, records, codec));
  (void)add_tag(open, tag);
  (*queue)->batches[group.open].counted = where.counted;
  (*queue)->batches[group.open].term = where.term;
  hand_over(**queue, group.open);
  return Errc::kOk;
}

Errc LocalClientImpl::begin_epoch(std::uint64_t tag, const LocalEpoch& epoch) {
  const bool valid = client::is_in_epoch(epoch.producer, epoch.epoch, epoch.first);
  const Result<ShardQueue*> queue =
      queue_for(epoch.group, unless(valid, client::kEpochRule), BatchBuilder::size_for(0));
  if (!queue) return queue.error();
  OfGroup& group = groups_[epoch.group];
  if (!make_place(**queue, group)) return Errc::kOverloaded;
  GatheredBatch& open = (*queue)->gathered[open_batch(**queue, {.cluster = node_.cluster,
                                                                .group = epoch.group,
                                                                .kind = BatchKind::kEpoch,
                                                                .producer = epoch.producer,
                                                                .first_sequence = epoch.first,
                                                                .epoch = epoch.epoch,
                                                                .fence = epoch.fence})];
  SLUICE_CHECK(open.builder->append({}));
  (void)add_tag(open, tag);
  hand_over(**queue, group.open);
  return Errc::kOk;
}

Errc LocalClientImpl::log_end(std::uint64_t tag, const LocalLogEnd& question) {
  const Result<ShardQueue*> queue = queue_for(question.group, nullptr, 0);
  if (!queue) return queue.error();
  // Entries of an earlier turn may still wait for their pace. The question comes after them.
  if (options_.shard) (void)make_place(**queue, groups_[question.group]);
  return ask(**queue, tag,
             {.log_end = {.group = question.group,
                          .producer = question.producer,
                          .with_epochs = question.with_epochs,
                          .at_any_node = question.at_any_node,
                          .find_count = question.find_count,
                          .find_index = question.find_index,
                          .copies = question.at_any_node ? 0 : question.copies}});
}

Errc LocalClientImpl::read(std::uint64_t tag, const LocalRead& what) {
  const Result<ShardQueue*> queue = queue_for(what.group, nullptr, 0);
  return queue ? ask(**queue, tag, {.read = what}) : queue.error();
}

Errc LocalClientImpl::ask(ShardQueue& queue, std::uint64_t tag, serving::LocalQuestion question) {
  if (queue.free.empty()) return Errc::kOverloaded;
  const std::uint32_t number = queue.free.back();
  queue.free.pop_back();
  GatheredBatch& asked = queue.gathered[number];
  asked.count = asked.reported = 0;
  asked.question = std::move(question);
  queue.batches[number].question = &asked.question;
  (void)add_tag(asked, tag);
  submit(queue, number);
  return Errc::kOk;
}

// --- batches -------------------------------------------------------------------------------------

/// Hands over what gathers for the group, so that the next batch comes behind it. False: no buffer
/// is free.
bool LocalClientImpl::make_place(ShardQueue& queue, OfGroup& group) {
  if (group.open != kNoBatch) {
    hand_over(queue, group.open);
    ring(queue);
  }
  return !queue.free.empty();
}

/// Opens a batch, which gathers for its group from now on. Precondition: make_place() said yes.
std::uint32_t LocalClientImpl::open_batch(ShardQueue& queue, const BatchBuilder::Options& options) {
  const std::uint32_t number = queue.free.back();
  queue.free.pop_back();
  GatheredBatch& open = queue.gathered[number];
  open.builder.emplace(open.buffer, options);
  open.count = open.reported = open.plain_max = 0;
  open.group = options.group;
  open.producer = options.producer;
  open.epoch = options.epoch;
  open.first = options.first_sequence;
  serving::LocalBatch& batch = queue.batches[number];
  batch.follows = batch.counted = false;
  batch.term = {};
  batch.condition = nullptr;
  batch.question = nullptr;
  OfGroup& group = groups_[options.group];
  group.open = number;
  if (!std::exchange(group.gathering, true)) {
    gathering_.push_back(options.group);
    if (options_.shard) group.queued_ns = queue.port.now_ns;
  }
  return number;
}

GatheredBatch& LocalClientImpl::begin(ShardQueue& queue, const LocalAppend& where) {
  const Sequence first = where.producer == kNoProducer ? Sequence{} : where.sequence;
  const std::uint32_t number = open_batch(queue, {.cluster = node_.cluster,
                                                  .group = where.group,
                                                  .producer = where.producer,
                                                  .first_sequence = first});
  GatheredBatch& open = queue.gathered[number];
  open.plain_max = static_cast<std::uint32_t>(open.tags.size());
  if (where.producer == kNoProducer) return open;
  OfGroup& group = groups_[where.group];
  for (std::uint32_t i = group.newest; i != kNoBatch; i = queue.gathered[i].older) {
    const GatheredBatch& other = queue.gathered[i];
    if (other.producer == open.producer && other.first < open.first) {
      queue.batches[number].follows = true;
    }
  }
  open.older = std::exchange(group.newest, number);
  return open;
}

/// Such a batch never `follows`: data of an epoch that is not known is refused anyway.
GatheredBatch& LocalClientImpl::begin(ShardQueue& queue, const LocalEpochAppend& where) {
  const std::uint32_t number = open_batch(queue, {.cluster = node_.cluster,
                                                  .group = where.group,
                                                  .producer = where.producer,
                                                  .first_sequence = where.sequence,
                                                  .epoch = where.epoch});
  GatheredBatch& open = queue.gathered[number];
  open.condition = where.condition;
  if (where.condition.kind != client::Condition::Kind::kNone) {
    open.condition_on_wire = client::condition_on_wire(where.condition, 0);
    queue.batches[number].condition = &open.condition_on_wire;
  }
  return open;
}

/// Finishes a batch, which hashes its payload: the one time that it is hashed on this node.
void LocalClientImpl::hand_over(ShardQueue& queue, std::uint32_t number) {
  GatheredBatch& open = queue.gathered[number];
  std::size_t size_bytes = open.builder->finish().size_bytes();
  if (options_.compression != Codec::kNone) {
    size_bytes = compressor_.compress(options_.compression, open.buffer).size_bytes();
  }
  open.builder.reset();
  groups_[open.group].open = kNoBatch;
  queue.batches[number].bytes = open.buffer.first(size_bytes);
  if (options_.shard) {
    open.handed_ns = queue.port.now_ns;
    ++load_.inflight_batches;
  }
  submit(queue, number);
}

void LocalClientImpl::submit(ShardQueue& queue, std::uint32_t number) {
  queue.ring_due = true;
  queue.port.submitted.push(&queue.batches[number]);
}

void LocalClientImpl::flush() {
  for (const GroupId group : gathering_) {
    OfGroup& of = groups_[group];
    of.gathering = false;
    if (of.open != kNoBatch) hand_over(*queue_of(group), of.open);
  }
  gathering_.clear();
  for (const auto& queue : queues_) ring(*queue);
}

/// After each turn of a client that is at home in a shard. Like the lanes of the network's client,
/// further groups wait for answers, and their batches grow meanwhile.
void LocalClientImpl::flush_at_pace() {
  ShardQueue& queue = *queues_.front();
  const std::uint32_t inflight_max = std::clamp(options_.batches / 2, kPacedMin, kPacedMax);
  auto next = gathering_.begin();
  for (; next != gathering_.end(); ++next) {
    OfGroup& of = groups_[*next];
    if (of.open != kNoBatch) {
      const bool is_late = queue.port.now_ns >= client::SendPace::turn_ns(of.queued_ns, load_);
      if (load_.inflight_batches >= inflight_max && !is_late) break;
      hand_over(queue, of.open);
    }
    of.gathering = false;
  }
  gathering_.erase(gathering_.begin(), next);
  // The answers may never come: the other groups may have no majority.
  queue.port.flush_at_ns =
      gathering_.empty() ? 0
                         : client::SendPace::turn_ns(groups_[gathering_.front()].queued_ns, load_);
  ring(queue);
}

/// Says that batches were handed over. A shard that is at home here looks into the queue anyway
/// when it is done with us.
void LocalClientImpl::ring(ShardQueue& queue) {
  if (std::exchange(queue.ring_due, false) && !options_.shard && queue.mailbox)
    queue.mailbox->ring();
}

}  // namespace sluice
