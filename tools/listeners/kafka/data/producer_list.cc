#include "tools/listeners/kafka/data/producer_list.h"

#include <atomic>
#include <map>
#include <memory>

#include "tools/listeners/kafka/data/partitions.h"

namespace sluice::kafka {
namespace {

/// Each shard fills its own partitions. The last one answers.
struct ProducerInquiry {
  Call call;
  DescribeProducersResponse response{};
  std::atomic<std::size_t> open = 1;

  void close_one() {
    if (--open == 0) call.answer(response);
  }
};

void list_producers(const std::vector<Appender::Active>& active, const PartitionTransactions& known,
                    DescribeProducersResponse::Partition& result) {
  std::map<std::int64_t, DescribeProducersResponse::Producer> producers;
  for (const auto& [name, sequence, time_ms] : active)
    producers[name.id] = {name.id, name.epoch, sequence, time_ms};
  for (const auto& [id, open] : known.open) {
    // Without a time, kafka-transactions would take each open transaction for an old one.
    auto& producer = producers.try_emplace(id, id, open.epoch, -1, open.started_ms).first->second;
    producer.transaction_start_offset = open.from;
  }
  for (const auto& [id, producer] : producers) result.producers.push_back(producer);
}

}  // namespace

void describe_producers(const DescribeProducersRequest& request, const Call& call, const View* view,
                        Logs& logs, const std::vector<Appender*>& appenders) {
  const auto inquiry = std::make_shared<ProducerInquiry>(call);
  inquiry->response.topics.reserve(request.topics.size());  // the jobs point into it
  Repeats repeats;
  for (const auto& [name, indexes] : request.topics) {
    const RequestedTopic topic(view, name, call, Grant::kRead, "kafka_fetch");
    auto& results = inquiry->response.topics.emplace_back(name).partitions;
    results.reserve(indexes.size());
    for (const std::int32_t index : indexes) {
      RequestedTopic::Found found = topic.find(index, logs, /*watches=*/false);
      if (found.group != nullptr && !found.group->deleted && !found.group->elsewhere)
        found.error = ErrorCode::kNone;  // a follower answers too
      auto& result = results.emplace_back(index, repeats.check(found));
      if (result.error_code != ErrorCode::kNone) continue;
      const GroupId group = found.partition->group;
      const std::size_t shard = logs.shard_of(group);
      ++inquiry->open;
      logs.post(
          shard, [inquiry, &result, group, appender = appenders[shard], &slot = logs.slot(group)] {
            list_producers(appender->active_producers(group), *slot.transactions.known(), result);
            inquiry->close_one();
          });
    }
  }
  inquiry->close_one();
}

}  // namespace sluice::kafka
