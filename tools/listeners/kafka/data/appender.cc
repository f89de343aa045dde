#include "tools/listeners/kafka/data/appender.h"

#include <algorithm>

#include "tools/listeners/kafka/data/partitions.h"

namespace sluice::kafka {
namespace {

constexpr std::size_t kProducersCachedMax = 100'000;

constexpr BatchRefusal kOutOfOrder{ErrorCode::kOutOfOrderSequenceNumber,
                                   "this is not the producer's next sequence"};
constexpr BatchRefusal kOldEpoch{ErrorCode::kInvalidProducerEpoch,
                                 "the producer has a newer epoch"};
constexpr BatchRefusal kForgotten{ErrorCode::kUnknownProducerId,
                                  "the partition does not know the producer in this epoch"};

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
      return {ErrorCode::kStorageError, "a disk of the cluster is full"};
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
    case Errc::kVersionInactive:
      return {ErrorCode::kUnsupportedForMessageFormat, "the cluster waits for 'sluice upgrade'"};
    default:  // clients send the batch again after this code
      return {ErrorCode::kNotEnoughReplicas, code_name(code)};
  }
}

void report(const client::AppendOutcome& outcome, Appender::Done& done) {
  if (outcome.status == client::Status::kOk)
    return done({}, outcome.index == Index{} ? -1 : offset_of(outcome.index));
  // After this code, clients know that the batch may be in the log.
  if (outcome.status == client::Status::kUnknown && outcome.code != Errc::kSequenceTooOld)
    return done({ErrorCode::kRequestTimedOut, "the leader changed: the batch may be stored"}, -1);
  done(refusal_of(outcome.status == client::Status::kNotLeader ? Errc::kNotLeader : outcome.code),
       -1);
}

ProducerEpoch epoch_of(const RecordBatch& batch) {
  return ProducerEpoch(static_cast<std::uint16_t>(batch.producer_epoch + 1));
}

}  // namespace

void Appender::append(GroupId group, const RecordBatch& batch, Done done) {
  Appender& home = *all_[logs_.shard_of(group)];
  if (&home == this) return admit(group, batch, std::move(done));
  pass_to(home, group, batch, std::move(done));
}

void Appender::pass_to(Appender& home, GroupId group, const RecordBatch& batch, Done done) {
  auto reply = [&home, thread = logs_.thread(), to = std::move(done)](
                   const BatchRefusal& refusal, std::int64_t base_offset) mutable {
    home.logs_.post(thread, [finish = std::move(to), refusal, base_offset]() mutable {
      finish(refusal, base_offset);
    });
  };
  Held copy{batch, std::string(text_of(batch.bytes)), std::move(reply)};
  logs_.post(home.logs_.thread(), [&home, group, held = std::move(copy)]() mutable {
    held.batch.bytes = slice_of(held.bytes);
    home.admit(group, held.batch, std::move(held.done));
  });
}

void Appender::admit(GroupId group, const RecordBatch& batch, Done done) {
  if (batch.producer_id == -1) {
    if (const ErrorCode error = leadership_error(logs_.view(group)); error != ErrorCode::kNone)
      return done({error}, -1);
    return logs_.append({.group = group}, batch.bytes, batch.records,
                        [done = std::move(done)](const client::AppendOutcome& outcome) mutable {
                          report(outcome, done);
                        });
  }
  const ProducerId id(static_cast<std::uint64_t>(batch.producer_id));
  // The highest id marks the state group.
  if (id == kNoProducer || id.value() >= kProducerIdMax || batch.producer_epoch < 0 ||
      batch.base_sequence < 0) {
    return done({ErrorCode::kInvalidRecord, "the producer's id, epoch or sequence is invalid"}, -1);
  }
  // Those that wait stay. Without room for as many again, each new one would scan them all.
  if (producers_.size() >= std::max(kProducersCachedMax, 2 * kept_producers_) &&
      !producers_.contains({group, id})) {
    std::erase_if(producers_, [](const auto& entry) { return !entry.second.waits; });
    kept_producers_ = producers_.size();
  }
  append_idempotent({group, id}, batch, std::move(done), /*confirmed=*/false);
}

void Appender::append_idempotent(const Key& key, const RecordBatch& batch, Done done,
                                 bool confirmed) {
  Producer& producer = producers_[key];
  const ProducerEpoch epoch = epoch_of(batch);
  if (batch.base_sequence == 0 && epoch > producer.epoch) producer.announced = epoch;
  if (producer.waits) return hold(producer, batch, std::move(done));
  const GroupView* const group = logs_.view(key.first);
  if (const ErrorCode error = leadership_error(group); error != ErrorCode::kNone)
    return done({error}, -1);
  // A replaced leader does not know an epoch that began at the new one.
  const bool seems_unknown = epoch > producer.epoch && batch.base_sequence != 0;
  if (producer.term != group->term || (seems_unknown && !confirmed)) {
    hold(producer, batch, std::move(done));
    return ask_position(key, group->term);
  }
  if (epoch < producer.epoch) return done(kOldEpoch, -1);
  // If a later batch began the epoch, the first one could never land.
  if (seems_unknown) return done(producer.announced == epoch ? kOutOfOrder : kForgotten, -1);
  if (epoch > producer.epoch) {
    hold(producer, batch, std::move(done));
    return begin_epoch(key, epoch);
  }
  if (producer.announced == epoch) producer.announced = kNoEpoch;
  const std::optional<Sequence> sequence = widen(batch.base_sequence, producer.next);
  if (!sequence) return done(kOutOfOrder, -1);
  append_in_epoch(key, batch, *sequence, std::move(done));
}

void Appender::hold(Producer& producer, const RecordBatch& batch, Done done) {
  producer.waits = true;
  producer.held.push_back({batch, std::string(text_of(batch.bytes)), std::move(done)});
}

void Appender::ask_position(const Key& key, Term term) {
  logs_.log_end({.group = key.first, .producer = key.second, .with_epochs = true},
                [this, key, term](const client::LogEndOutcome& outcome) {
                  if (outcome.code != Errc::kOk) return release(key, {retry_error(outcome.code)});
                  const auto position =
                      outcome.producer.value_or(client::LogEndOutcome::Producer{});
                  Producer& producer = producers_.at(key);
                  producer.term = term;
                  producer.epoch = position.epoch;
                  producer.next = position.next;
                  release(key, {});
                });
}

void Appender::begin_epoch(const Key& key, ProducerEpoch epoch) {
  logs_.begin_epoch({.group = key.first, .producer = key.second, .epoch = epoch},
                    [this, key, epoch](const client::AppendOutcome& outcome) {
                      Producer& producer = producers_.at(key);
                      if (outcome.status == client::Status::kOk) {
                        producer.epoch = epoch;
                        producer.next = Sequence{};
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
  Producer& producer = producers_.at(key);
  producer.waits = false;
  for (Held& held : std::exchange(producer.held, {})) {
    held.batch.bytes = slice_of(held.bytes);
    if (refusal.code == ErrorCode::kNone) {
      append_idempotent(key, held.batch, std::move(held.done), /*confirmed=*/true);
    } else {
      held.done(refusal, -1);
    }
  }
}

void Appender::append_in_epoch(const Key& key, const RecordBatch& batch, Sequence sequence,
                               Done done) {
  const LocalEpochAppend where{key.first, key.second, epoch_of(batch), sequence};
  logs_.append(where, batch.bytes, batch.records,
               [this, key, epoch = where.epoch, end = sequence + batch.records,
                done = std::move(done)](const client::AppendOutcome& outcome) mutable {
                 const auto found = producers_.find(key);
                 if (found != producers_.end() && found->second.epoch == epoch) {
                   Producer& producer = found->second;
                   if (outcome.status == client::Status::kOk)
                     producer.next = std::max(producer.next, end);
                   if (outcome.code == Errc::kUnknownProducer) producer.term = Term{};
                 }
                 report(outcome, done);
               });
}

}  // namespace sluice::kafka
