// peer_kafka: a load of librdkafka on one topic, with acks=all and idempotence. Each partition is
// a group of the load. With --consume, a record counts when a consumer has it.
#include <fmt/format.h>
#include <librdkafka/rdkafka.h>
#include <poll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstring>
#include <map>
#include <optional>
#include <random>
#include <span>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "perf/peers/load.h"
#include "tools/cli/usage.h"

namespace sluice::peers {
namespace {

using tools::monotonic_ns;

struct Options {
  LoadOptions load;
  std::string brokers;
  std::string topic = "perf";
  std::uint32_t producers = 4;
  std::uint32_t batch_records = 256;
  /// With the default, a batch leaves when it is full.
  std::uint32_t linger_ms = 50;
  bool consume = false;
  /// Of a topic that is created for this run; 0: the topic exists.
  int replicas = 0;
  std::vector<std::string> topic_settings;
};

/// The process ends after one run, so nothing is destroyed.
struct Client {
  rd_kafka_t* handle = nullptr;
  rd_kafka_topic_t* topic = nullptr;
};

void check(rd_kafka_resp_err_t error, std::string_view what) {
  if (error != RD_KAFKA_RESP_ERR_NO_ERROR)
    throw std::runtime_error(fmt::format("{}: {}", what, rd_kafka_err2str(error)));
}

Client make_client(rd_kafka_type_t type, const Options& options,
                   std::map<std::string, std::string> settings) {
  settings["bootstrap.servers"] = options.brokers;
  settings["socket.nagle.disable"] = "true";
  std::array<char, 512> problem{};
  rd_kafka_conf_t* const config = rd_kafka_conf_new();
  for (const auto& [name, value] : settings) {
    if (rd_kafka_conf_set(config, name.c_str(), value.c_str(), problem.data(), problem.size()) != 0)
      throw std::runtime_error(problem.data());
  }
  if (type == RD_KAFKA_PRODUCER) rd_kafka_conf_set_events(config, RD_KAFKA_EVENT_DR);
  rd_kafka_t* const handle = rd_kafka_new(type, config, problem.data(), problem.size());
  if (handle == nullptr) throw std::runtime_error(problem.data());
  return {handle, rd_kafka_topic_new(handle, options.topic.c_str(), nullptr)};
}

/// Creates and deletes the topic of a run.
class Admin {
 public:
  explicit Admin(const Options& options) : options_(options) {}

  void create_topic() {
    std::array<char, 512> problem{};
    rd_kafka_NewTopic_t* topic =
        rd_kafka_NewTopic_new(options_.topic.c_str(), static_cast<int>(options_.load.groups),
                              options_.replicas, problem.data(), problem.size());
    if (topic == nullptr) throw std::runtime_error(problem.data());
    for (const std::string& setting : options_.topic_settings) {
      const std::size_t equals = setting.find('=');
      if (equals == std::string::npos)
        throw std::runtime_error(fmt::format("--set needs NAME=VALUE, not {}", setting));
      check(rd_kafka_NewTopic_set_config(topic, setting.substr(0, equals).c_str(),
                                         setting.substr(equals + 1).c_str()),
            setting);
    }
    rd_kafka_CreateTopics(client_.handle, &topic, 1, nullptr, answers_);
    await("create the topic", rd_kafka_CreateTopics_result_topics);
    wait_for_leaders();
  }

  void delete_topic() {
    rd_kafka_DeleteTopic_t* topic = rd_kafka_DeleteTopic_new(options_.topic.c_str());
    rd_kafka_DeleteTopics(client_.handle, &topic, 1, nullptr, answers_);
    await("delete the topic", rd_kafka_DeleteTopics_result_topics);
  }

 private:
  /// librdkafka fails the request after a minute, so an answer always comes.
  void await(std::string_view what, auto topics_of) {
    rd_kafka_event_t* const answer = rd_kafka_queue_poll(answers_, -1);
    check(rd_kafka_event_error(answer), what);
    std::size_t count = 0;
    const rd_kafka_topic_result_t* const* const topics = topics_of(answer, &count);
    for (const rd_kafka_topic_result_t* const topic : std::span(topics, count))
      check(rd_kafka_topic_result_error(topic), what);
  }

  /// Each broker learns of a new topic by itself, and a consumer fails at one that lacks it. A
  /// client cannot choose the broker that it asks, so the answers must be good for a second.
  void wait_for_leaders() const {
    const std::uint64_t until_ns = monotonic_ns() + 60'000'000'000;
    for (int good = 0; good < 10; good = has_leaders() ? good + 1 : 0) {
      if (monotonic_ns() > until_ns) throw std::runtime_error("the new topic gets no leaders");
      std::this_thread::sleep_for(std::chrono::milliseconds(100));
    }
  }

  bool has_leaders() const {
    const rd_kafka_metadata_t* metadata = nullptr;
    if (rd_kafka_metadata(client_.handle, 0, client_.topic, &metadata, 5000) != 0) return false;
    const rd_kafka_metadata_topic_t& topic = metadata->topics[0];
    const auto led = std::ranges::count_if(
        std::span(topic.partitions, static_cast<std::size_t>(topic.partition_cnt)),
        [](const rd_kafka_metadata_partition_t& partition) { return partition.leader >= 0; });
    rd_kafka_metadata_destroy(metadata);
    return led == std::int64_t{options_.load.groups};
  }

  const Options& options_;
  Client client_ =
      make_client(RD_KAFKA_PRODUCER, options_, {{"allow.auto.create.topics", "false"}});
  rd_kafka_queue_t* answers_ = rd_kafka_queue_new(client_.handle);
};

class Driver {
 public:
  explicit Driver(const Options& options)
      : options_(options),
        load_(options.load),
        values_(std::size_t{options.load.outstanding} * options.load.entry_bytes, '\0') {
    std::minstd_rand random;
    for (char& byte : values_) byte = static_cast<char>(random() >> 8);
    for (std::uint32_t slot = 0; slot < load_.slots(); ++slot)
      std::memcpy(value_of(slot), &slot, sizeof slot);
    for (std::uint32_t i = 0; i < options.producers; ++i) add_producer();
    if (options.consume) add_consumer();
  }

  nlohmann::ordered_json run() {
    prime();
    load_.start();
    for (std::uint64_t now_ns = monotonic_ns(); load_.go_on(now_ns); now_ns = monotonic_ns()) {
      while (load_.may_begin(now_ns)) send(load_.begin(now_ns));
      for (std::size_t own = 0; own < producers_.size(); ++own) hand_over(own);
      poll(load_.wait_ms(now_ns), [&](std::uint32_t slot) { load_.complete(slot, polled_ns_); });
    }
    return load_.report();
  }

 private:
  char* value_of(std::uint32_t slot) {
    return &values_[slot * std::size_t{options_.load.entry_bytes}];
  }

  void add_producer() {
    producers_.push_back(
        make_client(RD_KAFKA_PRODUCER, options_,
                    {{"enable.idempotence", "true"},
                     {"linger.ms", std::to_string(options_.linger_ms)},
                     {"batch.num.messages", std::to_string(options_.batch_records)},
                     {"delivery.report.only.error", options_.consume ? "true" : "false"},
                     {"queue.buffering.max.messages", "10000000"}}));
    watch(rd_kafka_queue_get_main(producers_.back().handle));
  }

  void watch(rd_kafka_queue_t* queue) {
    const std::uint64_t one = 1;
    rd_kafka_queue_io_event_enable(queue, wake_, &one, sizeof one);
    queues_.push_back(queue);
  }

  void add_consumer() {
    // With the default, the consumer pauses for a second when its queue is full.
    const Client consumer = make_client(
        RD_KAFKA_CONSUMER, options_,
        {{"queued.min.messages", "10000000"}, {"queued.max.messages.kbytes", "2097151"}});
    rd_kafka_queue_t* const records = rd_kafka_queue_new(consumer.handle);
    watch(records);
    for (std::int32_t partition = 0; partition < std::int64_t{options_.load.groups}; ++partition) {
      if (rd_kafka_consume_start_queue(consumer.topic, partition, 0, records) != 0)
        check(rd_kafka_last_error(), "consume");
    }
  }

  /// Connections, ids and leaders are there before the clock starts.
  void prime() {
    std::size_t open = 0;
    for (const Client& producer : producers_)
      for (std::uint32_t group = 0; group < options_.load.groups; ++group, ++open)
        produce(producer, group, 0);
    const std::uint64_t until_ns = monotonic_ns() + 60'000'000'000;
    while (open > 0) {
      if (monotonic_ns() > until_ns) throw std::runtime_error("the first records get no answer");
      poll(100, [&](std::uint32_t) { --open; });
    }
  }

  /// Each producer has an equal share of the slots, like the clients of `sluice bench`. An
  /// idempotent producer of librdkafka sends to a partition only after all its answers from there
  /// have come. So a record that went to a waiting producer would count as in flight, and only lie
  /// in a queue.
  void send(std::uint32_t slot) {
    const std::size_t own = slot % producers_.size();
    // Runs of records fill whole batches, as Kafka's sticky partitioner does.
    const std::uint64_t run = sent_[own]++ / options_.batch_records;
    const std::uint32_t groups = options_.load.groups;
    std::vector<rd_kafka_message_t>& records = runs_[own];
    rd_kafka_message_t& record = records.emplace_back();
    record.partition = static_cast<std::int32_t>((run + own * groups / producers_.size()) % groups);
    record.payload = value_of(slot);
    record.len = options_.load.entry_bytes;
    if (sent_[own] % options_.batch_records == 0) hand_over(own);
  }

  /// One call for many records saves the client a lock and a look at the clock for each.
  void hand_over(std::size_t own) {
    std::vector<rd_kafka_message_t>& records = runs_[own];
    if (records.empty()) return;
    rd_kafka_produce_batch(producers_[own].topic, records.front().partition, 0, records.data(),
                           static_cast<int>(records.size()));
    for (const rd_kafka_message_t& record : records) check(record.err, "produce");
    records.clear();
  }

  void produce(const Client& producer, std::uint64_t partition, std::uint32_t slot) {
    if (rd_kafka_produce(producer.topic, static_cast<std::int32_t>(partition), 0, value_of(slot),
                         options_.load.entry_bytes, nullptr, 0, nullptr) != 0) {
      check(rd_kafka_last_error(), "produce");
    }
  }

  /// Takes up to a batch of records from each queue. If there are none, it sleeps.
  template <class Complete>
  void poll(int wait_ms, Complete complete) {
    polled_ns_ = monotonic_ns();
    std::uint32_t count = 0;
    for (rd_kafka_queue_t* const queue : queues_) {
      for (const std::uint32_t end = count + options_.batch_records; count < end;) {
        rd_kafka_event_t* const event = rd_kafka_queue_poll(queue, 0);
        if (event == nullptr) break;
        while (const rd_kafka_message_t* const message = rd_kafka_event_message_next(event)) {
          check(message->err, "a record");
          std::uint32_t slot = 0;
          std::memcpy(&slot, message->payload, sizeof slot);
          complete(slot);
          ++count;
        }
        rd_kafka_event_destroy(event);
      }
    }
    pollfd wait{wake_, POLLIN, 0};
    if (eventfd_t rings = 0; count == 0 && ::poll(&wait, 1, wait_ms) > 0)
      ::eventfd_read(wake_, &rings);
  }

  const Options options_;
  Load load_;
  std::string values_;  // one for each slot, which begins with its number
  std::vector<Client> producers_;
  std::vector<rd_kafka_queue_t*> queues_;
  int wake_ = ::eventfd(0, EFD_NONBLOCK);
  std::vector<std::uint64_t> sent_ = std::vector<std::uint64_t>(options_.producers);
  /// Of each producer: records for one partition that it has not got yet.
  std::vector<std::vector<rd_kafka_message_t>> runs_{options_.producers};
  std::uint64_t polled_ns_ = 0;
};

nlohmann::ordered_json run(const Options& options) {
  std::optional<Admin> admin;
  if (options.replicas > 0) admin.emplace(options).create_topic();
  // It is never destroyed: the threads of librdkafka may still read its values.
  nlohmann::ordered_json report = (new Driver(options))->run();
  if (admin) admin->delete_topic();
  return report;
}

}  // namespace
}  // namespace sluice::peers

int main(int argc, char** argv) {
  sluice::peers::Options options;
  CLI::App app("A load of librdkafka");
  declare(app, options.load);
  app.add_option("--brokers", options.brokers)->required();
  app.add_option("--topic", options.topic);
  app.add_option("--producers", options.producers)->check(CLI::Range(1, 1000));
  app.add_option("--batch-records", options.batch_records)->check(CLI::Range(1, 1'000'000));
  app.add_flag("--consume", options.consume, "the topic must be empty");
  app.add_option("--linger-ms", options.linger_ms);
  CLI::Option* const replicas =
      app.add_option("--replicas", options.replicas, "create the topic, and delete it at the end")
          ->check(CLI::Range(1, 7));
  app.add_option("--set", options.topic_settings, "NAME=VALUE of that topic")->needs(replicas);
  return sluice::peers::run_driver(app, argc, argv, [&] { return sluice::peers::run(options); });
}
