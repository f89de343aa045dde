#include "tools/listeners/kafka/data/appender.h"

#include <algorithm>

#include "tools/listeners/kafka/data/copies.h"
#include "tools/listeners/kafka/data/partitions.h"
#include "wire/idempotent.h"

namespace sluice::kafka {
namespace {

constexpr std::size_t kProducersCachedMax = 100'000;

constexpr BatchRefusal kOutOfOrder{ErrorCode::kOutOfOrderSequenceNumber,
                                   "this is not the producer's next sequence"};
constexpr BatchRefusal kOldEpoch{ErrorCode::kInvalidProducerEpoch,
                                 "the producer has a newer epoch"};
constexpr BatchRefusal kForgotten{ErrorCode::kUnknownProducerId,
                                  "the partition may have forgotten the producer"};
/// Java's producer aborts after this code, and goes on.
constexpr BatchRefusal kLastBatchUnread{
    ErrorCode::kInvalidProducerEpoch,
    "the producer's last batch is trimmed, so a retry cannot be recognized: abort the transaction"};
/// Each client resends after this code, and librdkafka does not count it as a retry.
constexpr BatchRefusal kSendAgain{
    ErrorCode::kNotLeaderOrFollower,
    "an earlier batch of the producer may be missing: send its oldest one again"};
constexpr BatchRefusal kFewReplicas{
    ErrorCode::kNotEnoughReplicas,
    "fewer replicas are in sync than min.insync.replicas: start the others, or lower that option"};
constexpr BatchRefusal kFewCopies{
    ErrorCode::kNotEnoughReplicasAfterAppend,
    "the batch is stored, but on fewer replicas than min.insync.replicas"};

BatchRefusal refusal_of(Errc code) {
  switch (code) {
    case Errc::kOk:
      return {};
    case Errc::kNotLeader:
    case Errc::kShuttingDown:
      return {ErrorCode::kNotLeaderOrFollower};
    case Errc::kUnknownGroup:
      return {ErrorCode::kUnknownTopicOrPartition};
    case Errc::kTooLarge:
      return {ErrorCode::kMessageTooLarge, "the batch is above the cluster's --batch-bytes-max"};
    case Errc::kNoSpace:
      return Appended::kNoRoom;
    case Errc::kSequenceGap:
    case Errc::kPartlyKnown:
    case Errc::kSequenceTooOld:
      return kOutOfOrder;
    case Errc::kFenced:
      return kOldEpoch;
    case Errc::kUnknownProducer:
      return kForgotten;
    case Errc::kInvalidRequest:
      return {ErrorCode::kInvalidRecord, "the log refuses the batch"};
    default:  // clients send the batch again after this code
      return {ErrorCode::kNotEnoughReplicas, code_name(code)};
  }
}

BatchRefusal refusal_of(ProducerState::Step step) {
  switch (step) {
    case ProducerState::Step::kOutOfOrder:
      return kOutOfOrder;
    case ProducerState::Step::kOldEpoch:
      return kOldEpoch;
    case ProducerState::Step::kForgotten:
      return kForgotten;
    default:
      return kSendAgain;
  }
}

BatchRefusal refusal_in_transaction(ErrorCode error) {
  switch (error) {
    // Java's producer can abort after this code, and Streams knows it.
    case ErrorCode::kTransactionAbortable:
    case ErrorCode::kProducerFenced:
      return {ErrorCode::kInvalidProducerEpoch,
              "the transaction has ended or timed out, or a newer producer has its id"};
    case ErrorCode::kPolicyViolation:
      return {error,
              "the fsync policy or a limit refuses the transaction: see 'sluice health' and the "
              "node's log"};
    case ErrorCode::kUnsupportedForMessageFormat:
      return {error, "transactions need a topic of the new format"};
    case ErrorCode::kInvalidTxnState:
      return {error, "the partition is not in an open transaction of this producer"};
    default:
      return {error};
  }
}

Appended appended(const client::AppendOutcome& outcome, const RecordBatch& batch) {
  if (outcome.status == client::Status::kOk) {
    return {.outcome = outcome,
            .time_ms = batch.has_one_time() && !outcome.duplicate ? batch.max_time_ms : -1};
  }
  // After this code, clients know that the batch may be in the log.
  if (outcome.status == client::Status::kUnknown && outcome.code != Errc::kSequenceTooOld)
    return {{ErrorCode::kRequestTimedOut, "the leader changed: the batch may be stored"}};
  const bool is_elsewhere = outcome.status == client::Status::kNotLeader;
  return {refusal_of(is_elsewhere ? Errc::kNotLeader : outcome.code)};
}

std::uint64_t steady_clock_ms() {
  const auto now = std::chrono::steady_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(now / std::chrono::milliseconds(1));
}

ProducerEpoch epoch_of(const RecordBatch& batch) {
  return ProducerEpoch(static_cast<std::uint16_t>(batch.producer_epoch + 1));
}

}  // namespace

Appender::Appender(Logs& logs, TransactionGate& gate, Durability durability, const Memory& memory,
                   std::vector<Appender*>& all)
    : logs_(logs), gate_(gate), durability_(durability), all_(all), throttle_(logs, memory) {
  all[logs.thread()] = this;
}

Appender::Producer& Appender::producer_of(const Key& key) {
  const auto [place, is_new] = producers_[key.first].try_emplace(key.second);
  producer_count_ += is_new ? 1 : 0;
  return place->second;
}

void Appender::drop_idle_producers() {
  for (auto& [group, of_group] : producers_) {
    producer_count_ -= std::erase_if(of_group, [](const auto& entry) {
      return !entry.second.waits && !entry.second.position.has_appends();
    });
  }
  std::erase_if(producers_, [](const auto& entry) { return entry.second.empty(); });
  kept_producers_ = producer_count_;
}

void Appender::append(const Destination& to, const RecordBatch& batch, Done done) {
  Appender& home = *all_[logs_.shard_of(to.group)];
  if (&home == this) return arrive(to, batch, std::move(done));
  pass_to(home, to, batch, std::move(done));
}

void Appender::pass_to(Appender& home, const Destination& to, const RecordBatch& batch, Done done) {
  auto reply = [&home, thread = logs_.thread(),
                back = std::move(done)](const Appended& result) mutable {
    home.logs_.post(thread, [finish = std::move(back), result]() mutable { finish(result); });
  };
  Held copy{batch, std::string(text_of(batch.bytes)), std::move(reply)};
  logs_.post(home.logs_.thread(), [&home, to, held = std::move(copy)]() mutable {
    held.batch.bytes = slice_of(held.bytes);
    home.arrive(to, held.batch, std::move(held.done));
  });
}

void Appender::arrive(const Destination& to, const RecordBatch& batch, Done done) {
  // An idempotent producer repeats a batch itself, and the log keeps its order. Without an
  // answer nobody resends, so a batch must not be refused for the sake of order.
  const bool repeats = batch.producer_id == -1 && to.is_answered;
  if (!throttle_.holds(to.group, repeats)) [[likely]]
    return admit(to, batch, std::move(done));
  auto attempt = [this, to, copy = RecordBatch(batch),
                  bytes = std::string(text_of(batch.bytes))](Done finish) mutable {
    copy.bytes = slice_of(bytes);
    admit(to, copy, std::move(finish));
  };
  throttle_.add(to.group, {batch.bytes.size(), repeats, std::move(attempt), std::move(done)});
}

template <class OnOutcome>
void Appender::store(const LocalEpochAppend& where, RecordBatch batch, OnOutcome done) {
  Slice bytes = std::exchange(batch.bytes, {});
  std::string stamped;
  if (batch.has_one_time()) {
    batch.max_time_ms = wall_clock_ms();
    RecordBatch whole = batch;
    whole.bytes = bytes;
    bytes = slice_of(stamped = with_new_times(whole));
  }
  logs_.append(where, bytes, batch.records,
               [batch, to = std::move(done)](const client::AppendOutcome& outcome) mutable {
                 to(outcome, batch);
               });
}

BatchRefusal Appender::refusal_by(const GroupView* group, const Destination& to,
                                  const RecordBatch& batch) const {
  if (const ErrorCode error = leadership_error(group); error != ErrorCode::kNone) return {error};
  if (to.copies_min > 1 && !logs_.copies().can_reach(*group, to.copies_min)) return kFewReplicas;
  if (!to.limits_unflushed && !batch.is_transactional()) return {};
  if (durability_.holds(group->demands_always)) return {};
  if (!to.limits_unflushed && !durability_.policy().is_always)
    return {ErrorCode::kPolicyViolation, kTransactionsNeedAlways};
  return {ErrorCode::kNotEnoughReplicas, "the partition is changing to the fsync policy always"};
}

/// A retry waits too: its first answer may have been kFewCopies.
Appender::Done Appender::after_copies(const Destination& to, Done done) {
  const auto needs_more = [this, group = to.group, count = to.copies_min] {
    const GroupView* const view = logs_.peek(group);
    return view == nullptr || Copies::exceeds_majority(*view, count);
  };
  // The voters can change meanwhile.
  return [this, group = to.group, count = to.copies_min, needs_more, needed_more = needs_more(),
          finish = std::move(done)](const Appended& result) mutable {
    if (result.refusal.code != ErrorCode::kNone || !(needed_more || needs_more()))
      return finish(result);
    logs_.copies().await(group, count,
                         [result, answer = std::move(finish)](bool has_enough) mutable {
                           answer(has_enough ? result : Appended{kFewCopies});
                         });
  };
}

void Appender::admit(const Destination& to, const RecordBatch& batch, Done done) {
  const GroupId group = to.group;
  if (to.copies_min > 1) done = after_copies(to, std::move(done));
  if (batch.producer_id == -1) {
    const BatchRefusal refusal = refusal_by(logs_.view(group), to, batch);
    if (refusal.code != ErrorCode::kNone) return done({refusal});
    return store({.group = group, .counted = to.counted}, batch,
                 [finish = std::move(done)](const client::AppendOutcome& outcome,
                                            const RecordBatch& header) mutable {
                   finish(appended(outcome, header));
                 });
  }
  const ProducerId id(static_cast<std::uint64_t>(batch.producer_id));
  // The highest id marks the state group.
  if (id == kNoProducer || id.value() >= kProducerIdMax || batch.producer_epoch < 0 ||
      batch.base_sequence < 0) {
    return done({{ErrorCode::kInvalidRecord, "the producer's id, epoch or sequence is invalid"}});
  }
  // Without room for as many again, each new one would scan them all.
  if (producer_count_ > std::max(kProducersCachedMax, 2 * kept_producers_)) drop_idle_producers();
  Producer& producer = producer_of({group, id});
  producer.destination = to;
  producer.state.note_order(epoch_of(batch), batch.base_sequence, batch.records);
  if (epoch_of(batch) > producer.state.epoch)
    producer.state.note(epoch_of(batch), batch.base_sequence, steady_clock_ms());
  if (batch.is_transactional()) return admit_transactional({group, id}, to, batch, std::move(done));
  append_idempotent({group, id}, batch, std::move(done), /*confirmed=*/false);
}

void Appender::admit_transactional(const Key& key, const Destination& to, const RecordBatch& batch,
                                   Done done) {
  const ProducerName producer{batch.producer_id, batch.producer_epoch};
  if (gate_.admits(*to.transactional_id, producer, to.group))
    return append_idempotent(key, batch, std::move(done), /*confirmed=*/false);
  Held copy{batch, std::string(text_of(batch.bytes)), std::move(done)};
  gate_.wait(*to.transactional_id, producer, to.group, to.adds_partition,
             [this, key, to, held = std::move(copy)](ErrorCode error) mutable {
               if (error != ErrorCode::kNone) return held.done({refusal_in_transaction(error)});
               held.batch.bytes = slice_of(held.bytes);
               producer_of(key).destination = to;  // the cache may have dropped it
               append_idempotent(key, held.batch, std::move(held.done), /*confirmed=*/false);
             });
}

std::vector<Appender::Active> Appender::active_producers(GroupId group) const {
  std::vector<Active> active;
  const auto of_group = producers_.find(group);
  if (of_group == producers_.end()) return active;
  for (const auto& [id, producer] : of_group->second) {
    if (producer.term != logs_.peek(group)->term || producer.state.epoch == kNoEpoch) continue;
    if (producer.position.has_unread_from(0)) continue;  // Kafka's epoch is not known
    const ProducerName name{static_cast<std::int64_t>(id.value()),
                            static_cast<std::int16_t>(producer.state.epoch.value() - 1)};
    active.push_back({name, producer.position.last_sequence(), producer.time_ms});
  }
  return active;
}

void Appender::append_idempotent(const Key& key, const RecordBatch& batch, Done done,
                                 bool confirmed) {
  Producer& producer = producer_of(key);
  if (producer.waits) return hold(producer, batch, std::move(done));
  const GroupView* const group = logs_.view(key.first);
  const BatchRefusal refusal = refusal_by(group, producer.destination, batch);
  if (refusal.code != ErrorCode::kNone) return done({refusal});
  // A replaced leader does not know an epoch that began at the new one.
  const ProducerEpoch epoch = epoch_of(batch);
  const bool is_newer = epoch > producer.state.epoch;
  const bool seems_unknown = is_newer && batch.base_sequence != 0;
  if (producer.term != group->term || (seems_unknown && !confirmed) ||
      (is_newer && !producer.position.is_exact())) {
    hold(producer, batch, std::move(done));
    return ask_position(key, group->term);
  }
  // After kForgotten, Java's transactional producer can give new records its old sequences.
  if (producer.state.epoch == kNoEpoch && !batch.is_transactional() &&
      producer.state.has_stored(epoch, batch.base_sequence, batch.records))
    return done({.outcome = {.status = client::Status::kOk, .duplicate = true}});
  const Destination& to = producer.destination;
  const bool begins_transaction = is_newer && batch.is_transactional() && to.adds_partition;
  // Another leader may have continued the epoch.
  if (begins_transaction && is_in_doubt(producer, batch)) return done({kLastBatchUnread});
  const bool continues = begins_transaction && producer.position.log_epoch() != kNoEpoch;
  const ProducerState::Step step = producer.state.step_for(epoch, batch.base_sequence);
  const bool is_taken =
      step == ProducerState::Step::kAppend || step == ProducerState::Step::kBeginEpoch;
  if (!is_taken || batch.bytes.empty()) return done({refusal_of(step)});
  if (continues) {
    producer.state.learn(epoch);
    producer.position.continue_log_epoch();
  } else if (step == ProducerState::Step::kBeginEpoch) {
    if (producer.state.epoch == kNoEpoch)
      logs_.slot(key.first).transactions.new_producers.add(steady_clock_ms());
    hold(producer, batch, std::move(done));
    return begin_epoch(key, epoch,
                       kIdempotentSequence + static_cast<std::uint64_t>(batch.base_sequence));
  }
  const std::optional<Sequence> sequence = producer.position.sequence_of(batch.base_sequence);
  if (!sequence) return done({kOutOfOrder});
  LocalEpochAppend where{.group = key.first,
                         .producer = key.second,
                         .epoch = producer.position.log_epoch(),
                         .sequence = *sequence,
                         .counted = to.counted};
  if (batch.is_transactional()) {
    // While the batch was held, the marker may have passed it. Its retry gets the exact reason.
    where.term = gate_.term_for({batch.producer_id, batch.producer_epoch}, key.first);
    if (where.term != producer.term) return done({{ErrorCode::kNotLeaderOrFollower}});
  }
  append_in_epoch(where, batch, std::move(done));
}

bool Appender::is_in_doubt(const Producer& producer, const RecordBatch& batch) const {
  if (!producer.position.has_unread_from(0)) return false;
  const auto known = logs_.slot(producer.destination.group).transactions.known();
  const auto open = known->open.find(batch.producer_id);
  return open == known->open.end() || open->second.epoch != batch.producer_epoch ||
         producer.position.has_unread_from(open->second.from);
}

void Appender::hold(Producer& producer, const RecordBatch& batch, Done done) {
  producer.waits = true;
  producer.held.push_back({batch, std::string(text_of(batch.bytes)), std::move(done)});
}

void Appender::ask_position(const Key& key, Term term) {
  producer_of(key).position.on_question();
  logs_.log_end({.group = key.first, .producer = key.second, .with_epochs = true},
                [this, key, term](const client::LogEndOutcome& outcome) {
                  if (outcome.code != Errc::kOk) {
                    producer_of(key).term = Term{};  // The next batch must ask again.
                    return release(key, {retry_error(outcome.code)});
                  }
                  const auto position =
                      outcome.producer.value_or(client::LogEndOutcome::Producer{});
                  Producer& producer = producer_of(key);
                  producer.term = term;
                  producer.state.learn(position.epoch);
                  producer.state.may_be_forgotten = outcome.may_have_forgotten;
                  producer.position.on_answer(position.epoch, position.next);
                  const auto is_newer = [&](const Held& held) {
                    return epoch_of(held.batch) > position.epoch;
                  };
                  if (position.epoch != kNoEpoch && std::ranges::any_of(producer.held, is_newer))
                    return read_last_batch(key, position.last_index, position.next);
                  release(key, {});
                });
}

/// `index` is 0 if the log's epoch has no batch, or if a trim has dropped its index.
void Appender::read_last_batch(const Key& key, Index index, Sequence end) {
  if (index == Index{}) {
    producer_of(key).position.on_last_batch_unread(
        static_cast<std::int64_t>(logs_.peek(key.first)->trimmed_count));
    return release(key, {});
  }
  const LocalRead what{.group = key.first, .from = index, .bytes_max = 1};
  logs_.read(what, [this, key, end](LocalReadOutcome&& read) {
    Producer& producer = producer_of(key);
    if (read.code != Errc::kOk && read.code != Errc::kTrimmed && read.code != Errc::kDamaged) {
      producer.term = Term{};
      return release(key, {retry_error(read.code)});
    }
    const auto last = read.entries.empty()
                          ? std::nullopt
                          : stored_batch(read.entries.front().data, read.entries.front().records);
    if (last && static_cast<std::uint64_t>(last->producer_id) == key.second.value() &&
        epoch_of(*last) >= producer.position.log_epoch()) {
      producer.state.learn(epoch_of(*last));
      producer.position.on_last_batch(epoch_of(*last), last->base_sequence, last->records, end);
    } else {
      producer.position.on_last_batch_unread(static_cast<std::int64_t>(
          read.code == Errc::kTrimmed ? read.view.trimmed_count : read.view.data_count));
    }
    release(key, {});
  });
}

void Appender::begin_epoch(const Key& key, ProducerEpoch epoch, Sequence first) {
  logs_.begin_epoch({.group = key.first, .producer = key.second, .epoch = epoch, .first = first},
                    [this, key, epoch, first](const client::AppendOutcome& outcome) {
                      Producer& producer = producer_of(key);
                      if (outcome.status == client::Status::kOk) {
                        producer.state.learn(epoch);
                        producer.position.on_log_epoch(epoch, first);
                        return release(key, {});
                      }
                      producer.term = Term{};
                      // kFenced: this epoch has begun before, or a newer one. The log says which.
                      if (outcome.code == Errc::kFenced) return release(key, {});
                      // The batches themselves are in no log.
                      const bool refused = outcome.status == client::Status::kRefused;
                      release(key, refusal_of(refused ? outcome.code : Errc::kNotLeader));
                    });
}

void Appender::release(const Key& key, const BatchRefusal& refusal) {
  Producer& producer = producer_of(key);
  producer.waits = false;
  for (Held& held : std::exchange(producer.held, {})) {
    held.batch.bytes = slice_of(held.bytes);
    if (refusal.code == ErrorCode::kNone) {
      append_idempotent(key, held.batch, std::move(held.done), /*confirmed=*/true);
    } else {
      held.done({refusal});
    }
  }
}

void Appender::append_in_epoch(const LocalEpochAppend& where, const RecordBatch& batch, Done done) {
  const Key key{where.group, where.producer};
  producer_of(key).position.on_append();
  store(where, batch,
        [this, key, log_epoch = where.epoch, end = where.sequence + batch.records,
         size_bytes = batch.bytes.size(), to = std::move(done)](
            const client::AppendOutcome& outcome, const RecordBatch& header) mutable {
          Producer& producer = producer_of(key);
          producer.position.on_outcome(log_epoch, end, outcome.status);
          if (outcome.code == Errc::kUnknownProducer)
            return refuse_forgotten(key, header, std::move(to));
          if (outcome.code == Errc::kSequenceGap)
            return to(
                {refusal_of(producer.state.step_for_gap(epoch_of(header), header.base_sequence))});
          if (outcome.status != client::Status::kOk) return to(appended(outcome, header));
          producer.state.note_stored(epoch_of(header), header.base_sequence, header.records);
          if (producer.state.epoch == epoch_of(header)) producer.time_ms = header.max_time_ms;
          if (outcome.duplicate && header.has_one_time() && outcome.index != Index{})
            return report_stored_time(key.first, outcome, size_bytes, std::move(to));
          to(appended(outcome, header));
        });
}

/// The group has forgotten a producer that the cache still had. The log decides the code:
/// librdkafka survives kForgotten only as the first answer to a batch.
void Appender::refuse_forgotten(const Key& key, const RecordBatch& batch, Done done) {
  Producer& producer = producer_of(key);
  if (producer.state.epoch == epoch_of(batch)) {
    producer.term = Term{};
    producer.state.learn(kNoEpoch);
  }
  producer.state.note(epoch_of(batch), batch.base_sequence, steady_clock_ms());
  append_idempotent(key, batch, std::move(done), /*confirmed=*/false);
}

/// A retry gets the time of the batch that is in the log.
void Appender::report_stored_time(GroupId group, const client::AppendOutcome& outcome,
                                  std::size_t size_bytes, Done done) {
  const LocalRead what{group, outcome.index, static_cast<std::uint32_t>(size_bytes + 4),
                       /*at_least_one=*/false};
  logs_.read(what, [result = appended(outcome, {}),
                    to = std::move(done)](LocalReadOutcome&& read) mutable {
    const auto batch = read.entries.empty()
                           ? std::nullopt
                           : stored_batch(read.entries.front().data, read.entries.front().records);
    if (batch && batch->has_one_time()) result.time_ms = batch->max_time_ms;
    to(result);
  });
}

}  // namespace sluice::kafka
