#include "tools/listeners/kafka/data/produce.h"

#include <memory>
#include <utility>

#include "tools/listeners/kafka/data/partitions.h"

namespace sluice::kafka {
namespace {

struct Production {
  Call call;
  bool answers = true;
  bool refused = false;
  std::size_t open = 1;  // batches without an outcome, and 1 for the request itself
  ProduceResponse response{};

  void note(ProduceResponse::Partition& result, const BatchRefusal& refusal) {
    result.error_code = refusal.code;
    if (!refusal.why.empty()) result.error_message.emplace(refusal.why);
    refused |= refusal.code != ErrorCode::kNone;
  }
  void close_one() {
    if (--open > 0) return;
    if (answers) {
      call.answer(response);
    } else if (!refused) {
      call.answer_nothing();
    }
  }
};

BatchRefusal check_request(const ProduceRequest& request) {
  if (request.acks < -1 || request.acks > 1)
    return {ErrorCode::kInvalidRequiredAcks, "acks must be 0, 1 or all"};
  if (request.transactional_id)
    return {ErrorCode::kTransactionalIdAuthorizationFailed, "Sluice does not support transactions"};
  return {};
}

/// Every check of a batch's bytes belongs here. It runs on the connection's thread, while the bytes
/// are in its cache, and before the batch enters the queue of its partition.
std::expected<RecordBatch, BatchRefusal> check_records(const Records& records, const Topic& topic) {
  const Slice bytes = records.slices.empty() ? Slice() : records.slices.front();
  if (topic.batch_bytes_max != 0 && bytes.size() > topic.batch_bytes_max) {
    return std::unexpected(BatchRefusal{ErrorCode::kMessageTooLarge,
                                        "the batch is above the topic's max.message.bytes"});
  }
  return check_batch(bytes);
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
             Appender& appender) {
  const auto production = std::make_shared<Production>(call, request.acks != 0);
  const BatchRefusal of_request = check_request(request);
  production->response.topics.reserve(request.topics.size());  // callbacks point into it
  for (ProduceRequest::Topic& asked : request.topics) {
    const RequestedTopic topic(view, asked.name, call, Grant::kAppend, "kafka_produce");
    auto& results = production->response.topics.emplace_back(std::move(asked.name)).partitions;
    results.reserve(asked.partitions.size());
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
      const std::expected<RecordBatch, BatchRefusal> batch = check_records(records, topic.topic());
      if (!batch) {
        production->note(result, batch.error());
        continue;
      }
      ++production->open;
      appender.append(found.partition->group, *batch,
                      [production, &result](const BatchRefusal& refusal, std::int64_t base_offset) {
                        result.base_offset = base_offset;
                        production->note(result, refusal);
                        production->close_one();
                      });
    }
  }
  production->close_one();
}

}  // namespace sluice::kafka
