#include "tools/listeners/kafka/data/produce.h"

#include <memory>
#include <utility>
#include <vector>

#include "tools/listeners/kafka/data/partitions.h"
#include "tools/listeners/kafka/quotas.h"
#include "tools/listeners/kafka/rights.h"
#include "tools/listeners/kafka/state/offset_numbers.h"
#include "tools/listeners/kafka/state/topic_options.h"

namespace sluice::kafka {
namespace {

/// An answer names no more single records.
constexpr std::size_t kRecordErrorsMax = 10'000;
constexpr BatchRefusal kPassesRetry{ErrorCode::kRequestTimedOut,
                                    "the batch is stored ahead of a refused one: send both again"};

struct Production {
  Call call;
  bool answers = true;
  bool refused = false;
  std::size_t open = 1;  // batches without an outcome, and 1 for the request itself
  std::size_t record_errors = 0;
  BatchChecker::Budget budget{};
  ProduceResponse response{};

  void note(ProduceResponse::Partition& result, const BatchRefusal& refusal) {
    // Streams survives only the other code, which ends librdkafka. That has older versions.
    const bool may_abort = refusal.code == ErrorCode::kInvalidTxnState && call.version() >= 11;
    result.error_code = may_abort ? ErrorCode::kInvalidProducerEpoch : refusal.code;
    // If its records seem deleted, Java's transactional producer repeats its sequences from 0.
    if (refusal.code == ErrorCode::kUnknownProducerId) result.log_start_offset = 0;
    if (!refusal.why.empty()) result.error_message.emplace(refusal.why);
    refused |= refusal.code != ErrorCode::kNone;
  }
  void note(ProduceResponse::Partition& result, const std::vector<RecordError>& errors,
            const RecordRules& rules) {
    for (const RecordError& error : errors) {
      if (record_errors++ >= kRecordErrorsMax) return;
      result.record_errors.push_back(
          {static_cast<std::int32_t>(error.position), error.text(rules)});
    }
  }
  void note(ProduceResponse::Partition& result, const Appended& appended, TopicFormat format) {
    note(result, appended.refusal);
    if (appended.refusal.code != ErrorCode::kNone) return;
    result.base_offset = base_offset_of(format, appended.outcome);
    result.log_append_time_ms = appended.time_ms;
  }
  /// For a batch without idempotence, which has no sequence to keep its place. Returns false if it
  /// must not be acknowledged.
  [[nodiscard]] bool keeps_order(GroupId group, const Appended& appended) const {
    if (!answers) return true;
    if (appended.lacks_room()) call.expect_retry(group);
    return appended.refusal.code != ErrorCode::kNone || !call.passes_retry(group);
  }
  void close_one() {
    if (--open > 0) return;
    if (answers) {
      response.throttle_time_ms = throttle_ms(call.caller(), Quota::kProducedBytes);
      call.answer(response);
    } else if (!refused) {
      call.answer_nothing();
    }
  }
};

BatchRefusal check_request(const ProduceRequest& request, const Caller& caller) {
  if (request.acks < -1 || request.acks > 1)
    return {ErrorCode::kInvalidRequiredAcks, "acks must be 0, 1 or all"};
  if (!request.transactional_id) return {};
  if (!may_use_transactional_id(caller, *request.transactional_id))
    return {ErrorCode::kTransactionalIdAuthorizationFailed, kNoRightOnId};
  if (request.transactional_id->size() > kTransactionalIdBytesMax)
    return {ErrorCode::kInvalidRequest, "a transactional id has at most 1,024 bytes"};
  return {};
}

std::expected<RecordBatch, BatchRefusal> batch_in(const Records& records, const Topic& topic,
                                                  bool has_transactional_id) {
  const Slice bytes = records.slices.empty() ? Slice() : records.slices.front();
  if (topic.batch_bytes_max != 0 && bytes.size() > topic.batch_bytes_max) {
    return std::unexpected(BatchRefusal{ErrorCode::kMessageTooLarge,
                                        "the batch is above the topic's max.message.bytes"});
  }
  const std::expected<RecordBatch, BatchRefusal> batch = check_batch(bytes);
  if (batch && has_transactional_id && !batch->is_transactional())  // no abort would cover it
    return std::unexpected(
        BatchRefusal{ErrorCode::kTransactionalIdAuthorizationFailed,
                     "a request with a transactional id needs transactional batches"});
  if (!batch || !batch->is_transactional() || (has_transactional_id && batch->producer_id != -1))
    return batch;
  return std::unexpected(BatchRefusal{
      ErrorCode::kInvalidRecord, "a transactional batch needs a transactional id and a producer"});
}

RecordRules rules_of(const Topic& topic) {
  RecordRules rules{.needs_keys = is_compacted(topic),
                    .log_append_time = topic.times.log_append_time,
                    .is_old_format = topic.format == TopicFormat::kOld};
  const std::int64_t now_ms = wall_clock_ms();
  if (topic.times.before_max_ms != TimeRules::kNoLimit)
    rules.time_ms_min = now_ms - topic.times.before_max_ms;
  if (topic.times.after_max_ms < rules.time_ms_max - now_ms)
    rules.time_ms_max = now_ms + topic.times.after_max_ms;
  return rules;
}

/// Appends a batch that has passed, with the right time in its header.
void append_valid(Appender& appender, const Destination& to, RecordBatch batch,
                  const RecordRules& rules, std::int64_t max_time_ms, Appender::Done done) {
  std::string corrected;
  if (rules.log_append_time) {
    batch.attributes |= RecordBatch::kLogAppendTime;
  } else if (batch.has_one_time() || batch.max_time_ms != max_time_ms) {
    batch.attributes &= static_cast<std::uint16_t>(~RecordBatch::kLogAppendTime);
    batch.max_time_ms = max_time_ms;
    corrected = with_new_times(batch);
    batch.bytes = slice_of(corrected);
  }
  appender.append(to, batch, std::move(done));
}

/// The checks run on the connection's thread, while the bytes are in its cache, and before the
/// batch enters the queue of its partition. A node that does not lead answers `leader_error` for a
/// wrong batch: its clock or its options may differ from the leader's.
void take_batch(const std::shared_ptr<Production>& production, ProduceResponse::Partition& result,
                const Destination& to, const RecordBatch& sent, const RecordRules& rules,
                ErrorCode leader_error, BatchChecker& checker, Appender& appender) {
  ++production->open;
  auto answer = [production, &result, group = to.group, counted = to.counted,
                 is_idempotent = sent.producer_id != -1](const Appended& appended) {
    if (is_idempotent || production->keeps_order(group, appended)) {
      production->note(result, appended, counted ? TopicFormat::kNew : TopicFormat::kOld);
    } else {
      production->note(result, kPassesRetry);
    }
    production->close_one();
  };
  // `answer` keeps the production alive.
  auto go_on = [&whole = *production, &result, to, rules, leader_error, &appender,
                done = std::move(answer)](const RecordBatch& batch,
                                          const Validation& validation) mutable {
    if (validation.refusal.code == ErrorCode::kNone)
      return append_valid(appender, to, batch, rules, validation.max_time_ms, std::move(done));
    if (leader_error != ErrorCode::kNone) return done({{leader_error}});
    whole.note(result, validation.errors, rules);
    done({validation.refusal});
  };
  checker.check(to.group, sent, rules, production->budget, std::move(go_on));
}

}  // namespace

std::optional<std::size_t> shard_of(const ProduceRequest& request, const View* view,
                                    const Logs& logs) {
  std::optional<std::size_t> shard;
  for (const ProduceRequest::Topic& asked : request.topics) {
    const Topic* const topic = view != nullptr ? view->find(asked.name) : nullptr;
    for (const ProduceRequest::Partition& one : asked.partitions) {
      const Partition* const partition = topic != nullptr ? topic->find(one.index) : nullptr;
      if (partition == nullptr) return std::nullopt;
      const std::size_t its = logs.shard_of(partition->group);
      if (shard.value_or(its) != its) return std::nullopt;
      shard = its;
    }
  }
  return shard;
}

void produce(ProduceRequest request, const Call& call, const View* view, const Logs& logs,
             BatchChecker& checker, Appender& appender) {
  const auto production = std::make_shared<Production>(call, request.acks != 0);
  const BatchRefusal of_request = check_request(request, call.caller());
  const auto id = request.transactional_id
                      ? std::make_shared<const std::string>(std::move(*request.transactional_id))
                      : nullptr;
  production->response.topics.reserve(request.topics.size());  // callbacks point into it
  for (ProduceRequest::Topic& asked : request.topics) {
    const RequestedTopic topic(view, asked.name, call, Grant::kAppend, "kafka_produce");
    auto& results = production->response.topics.emplace_back(std::move(asked.name)).partitions;
    results.reserve(asked.partitions.size());
    std::optional<RecordRules> rules;
    for (const auto& [index, records] : asked.partitions) {
      ProduceResponse::Partition& result = results.emplace_back(index);
      const RequestedTopic::Found found = topic.find(index, logs, /*watches=*/false);
      if (of_request.code != ErrorCode::kNone || found.partition == nullptr) {
        production->note(
            result, of_request.code != ErrorCode::kNone ? of_request : BatchRefusal{found.error});
        continue;
      }
      // Also with an error: without it, Java's client repeats a batch of an unknown producer
      // forever.
      if (found.error == ErrorCode::kNone)
        result.log_start_offset = log_start(*found.partition, *found.group);
      const std::expected<RecordBatch, BatchRefusal> batch =
          batch_in(records, topic.topic(), id != nullptr);
      if (!batch) {
        production->note(result, batch.error());
        continue;
      }
      if (!rules) rules = rules_of(topic.topic());
      const Destination to{.group = found.partition->group,
                           .counted = found.partition->format == TopicFormat::kNew,
                           .limits_unflushed = topic.topic().limits_unflushed,
                           // With acks=0, nobody would hear of a refusal.
                           .copies_min = request.acks != 0 ? topic.topic().copies_min : 1,
                           .transactional_id = id,
                           .adds_partition = call.version() >= 12,
                           .is_answered = request.acks != 0};
      take_batch(production, result, to, *batch, *rules, found.error, checker, appender);
    }
  }
  production->close_one();
}

}  // namespace sluice::kafka
