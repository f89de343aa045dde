// Idempotent producers and consumers of librdkafka for peer_stream. The process ends after one run,
// so no handle is destroyed.
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <librdkafka/rdkafka.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <stdexcept>
#include <string_view>
#include <thread>

#include "perf/peers/stream.h"
#include "tools/cli/usage.h"

namespace sluice::peers {
namespace {

constexpr const char* kTopic = "perf";
/// The queues are emptied at this interval. A wake-up for each answer would take the processor from
/// the nodes.
constexpr std::uint64_t kCollectNs = 2'000'000;

void check(rd_kafka_resp_err_t error, std::string_view what) {
  if (error != RD_KAFKA_RESP_ERR_NO_ERROR)
    throw std::runtime_error(fmt::format("{}: {}", what, rd_kafka_err2str(error)));
}

class KafkaClients : public StreamClients {
 public:
  KafkaClients(const StreamOptions& options, StreamCounts& counts)
      : options_(options), counts_(counts), batch_(options.batch_records) {
    std::vector<std::string> settings = {"enable.idempotence=true"};
    settings.insert(settings.end(), options.settings.begin(), options.settings.end());
    while (producers_.size() < options.producers)
      producers_.push_back(make(RD_KAFKA_PRODUCER, settings));
    // With the default limits, a consumer pauses for a second when its queue is full.
    settings = {"socket.nagle.disable=true", "auto.offset.reset=error",
                "queued.min.messages=10000000", "queued.max.messages.kbytes=2097151"};
    while (consumers_.size() < options.consumers)
      consumers_.push_back(make(RD_KAFKA_CONSUMER, settings));
    if (options.consumers > 0) start_consumers();
  }

  void send(std::uint32_t producer, std::uint32_t partition, std::string& value) override {
    for (rd_kafka_message_t& record : batch_) {
      record = {};
      record.payload = value.data();
      record.len = value.size();
    }
    rd_kafka_produce_batch(producers_[producer].topic, static_cast<std::int32_t>(partition), 0,
                           batch_.data(), static_cast<int>(batch_.size()));
    for (const rd_kafka_message_t& record : batch_) check(record.err, "produce");
  }

  void poll(std::uint64_t until_ns) override {
    std::uint64_t now_ns = tools::monotonic_ns();
    if (now_ns >= collect_ns_) {
      collect_ns_ = now_ns + kCollectNs;
      for (const Client& producer : producers_) counts_.acknowledged += collect(producer);
      for (const Client& consumer : consumers_) counts_.consumed += collect(consumer);
      return;
    }
    until_ns = std::min(until_ns, collect_ns_);
    if (until_ns > now_ns) std::this_thread::sleep_for(std::chrono::nanoseconds(until_ns - now_ns));
  }

 private:
  struct Client {
    rd_kafka_t* handle = nullptr;
    rd_kafka_topic_t* topic = nullptr;
    rd_kafka_queue_t* queue = nullptr;  // of the delivery reports, or of the records
  };

  [[nodiscard]] Client make(rd_kafka_type_t type, std::vector<std::string> settings) const {
    // Otherwise a client that has not connected yet asks for its topic a second later.
    settings.emplace_back("enable.sparse.connections=false");
    settings.push_back(fmt::format("bootstrap.servers={}", fmt::join(options_.servers, ",")));
    if (const std::string& dir = options_.tls_dir; !dir.empty()) {
      settings.insert(
          settings.end(),
          {"security.protocol=ssl", "ssl.ca.location=" + dir + "/ca.crt",
           "ssl.certificate.location=" + dir + "/tls.crt", "ssl.key.location=" + dir + "/tls.key"});
    }
    std::array<char, 512> problem{};
    rd_kafka_conf_t* const config = rd_kafka_conf_new();
    for (const std::string& setting : settings) {
      const std::size_t sign = setting.find('=');
      if (rd_kafka_conf_set(config, setting.substr(0, sign).c_str(),
                            setting.substr(sign + 1).c_str(), problem.data(),
                            problem.size()) != RD_KAFKA_CONF_OK)
        throw std::runtime_error(problem.data());
    }
    const bool produces = type == RD_KAFKA_PRODUCER;
    if (produces) rd_kafka_conf_set_events(config, RD_KAFKA_EVENT_DR);
    rd_kafka_t* const handle = rd_kafka_new(type, config, problem.data(), problem.size());
    if (handle == nullptr) throw std::runtime_error(problem.data());
    return {handle, rd_kafka_topic_new(handle, kTopic, nullptr),
            produces ? rd_kafka_queue_get_main(handle) : rd_kafka_queue_new(handle)};
  }

  void start_consumers() const {
    // First all offsets: a question would wait behind a long poll.
    std::vector<std::int64_t> from(options_.partitions);
    for (std::uint32_t i = 0; options_.producers > 0 && i < from.size(); ++i) {
      std::int64_t first = 0;
      check(
          rd_kafka_query_watermark_offsets(consumers_.front().handle, kTopic,
                                           static_cast<std::int32_t>(i), &first, &from[i], 30'000),
          "the end of a partition");
    }
    for (std::uint32_t i = 0; i < from.size(); ++i) {
      const Client& consumer = consumers_[options_.consumer_of(i)];
      if (rd_kafka_consume_start_queue(consumer.topic, static_cast<std::int32_t>(i), from[i],
                                       consumer.queue) != 0)
        check(rd_kafka_last_error(), "consume");
    }
  }

  /// Returns the number of records that were in the queue.
  [[nodiscard]] std::uint64_t collect(const Client& client) const {
    std::uint64_t count = 0;
    while (rd_kafka_event_t* const event = rd_kafka_queue_poll(client.queue, 0)) {
      if (rd_kafka_event_type(event) == RD_KAFKA_EVENT_ERROR)
        throw std::runtime_error(rd_kafka_event_error_string(event));
      for (; const rd_kafka_message_t* const record = rd_kafka_event_message_next(event); ++count) {
        check(record->err, "a record");
        if (record->len != options_.record_bytes) throw std::runtime_error("a record is cut");
      }
      rd_kafka_event_destroy(event);
    }
    return count;
  }

  const StreamOptions& options_;
  StreamCounts& counts_;
  std::vector<Client> producers_, consumers_;
  std::vector<rd_kafka_message_t> batch_;
  std::uint64_t collect_ns_ = 0;
};

}  // namespace

std::unique_ptr<StreamClients> kafka_clients(const StreamOptions& options, StreamCounts& counts) {
  return std::make_unique<KafkaClients>(options, counts);
}

}  // namespace sluice::peers
