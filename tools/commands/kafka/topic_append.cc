#include "tools/commands/kafka/topic_append.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "engine/client/producer.h"
#include "tools/cli/errors.h"
#include "tools/cli/input_reader.h"
#include "tools/cli/sizes.h"
#include "tools/cli/text.h"
#include "tools/client/answers.h"
#include "tools/client/link.h"
#include "tools/commands/kafka/kafka_link.h"
#include "tools/commands/kafka/new_records.h"
#include "tools/listeners/kafka/state/topic_options.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::tools {
namespace {

struct RecordDefaults {
  std::string_view format;
  NewRecord::Bytes key;
  std::optional<std::size_t> partition;
};

class TopicWriter : private client::Events {
 public:
  TopicWriter(const ClusterOptions& cluster, kafka::Topic topic, RecordDefaults defaults)
      : topic_(std::move(topic)),
        defaults_(std::move(defaults)),
        timeout_ms_(cluster.timeout_ms),
        bytes_max_(std::min(cluster.batch_bytes_max - kLogHeaderBytes,
                            topic_.batch_bytes_max != 0 ? topic_.batch_bytes_max : ~0u)),
        link_(cluster, this),
        keyless_turn_(link_.io().random()) {}

  void run(int fd) {
    const bool is_json = defaults_.format == "json";
    LineInput input(
        fd, [this] { link_.wake(); }, (is_json ? 6 : 1) * bytes_max_, defaults_.format != "raw");
    for (bool more = true; (more || held_) && problem_.empty() && !link_.stopped();) {
      if (held_) add(*std::exchange(held_, std::nullopt));
      if (more) {
        more = input.take_lines([this] { return has_room(); },
                                [this](const LineSplitter::Line& line) { take_line(line); });
      }
      // A round may swallow the wake-up of new input, so the input is asked again after it.
      if (!batches_.empty()) {
        send_round();
      } else if (more && problem_.empty()) {
        link_.turn();
      }
    }
    fmt::print("acknowledged {} {}\n", acknowledged_, acknowledged_ == 1 ? "record" : "records");
    if (!problem_.empty()) throw Failure(problem_);
    if (link_.stopped())
      throw Failure(fmt::format("stopped by a signal after line {}", sent_line_));
    if (input.error() != 0) {
      throw Failure(fmt::format("reading failed after line {}: {}", line_,
                                input.error() == EILSEQ ? "the input is not valid UTF-16"
                                                        : std::strerror(input.error())));
    }
  }

 private:
  static constexpr std::uint32_t kLogHeaderBytes = 256;   // at most, around a batch
  static constexpr std::size_t kBatchBytes = 256u << 10;  // only a single record makes it larger
  static constexpr std::size_t kRoundBytes = 4u << 20;
  static constexpr int kEpochsMax = 3;  // for one batch

  struct Outgoing {
    NewBatch batch;
    int epochs = 0;
  };

  [[nodiscard]] bool has_room() const {
    return !held_ && problem_.empty() && (round_bytes_ < kRoundBytes || batches_.empty());
  }
  [[nodiscard]] std::int64_t now_ms() {
    return static_cast<std::int64_t>(link_.io().wall_ns() / 1'000'000);
  }

  void refuse(std::string_view why) {
    problem_ = fmt::format("stopped before line {}: {}", line_, why);
  }
  void refuse_size() {
    refuse(fmt::format(
        "the record needs a batch above {} bytes: see --batch-bytes-max and max.message.bytes",
        bytes_max_));
  }

  void take_line(const LineSplitter::Line& line) {
    ++line_;
    round_bytes_ += line.text.size() + 1;
    if (line.too_long) return refuse_size();
    std::string_view text = line.text;
    if (defaults_.format == "text" || (defaults_.format == "json" && !is_utf8(text))) {
      if (const std::string_view why = why_no_line(text); !why.empty())
        return refuse(std::string(why));
    }
    if (defaults_.format == "text" && text.ends_with('\r')) text.remove_suffix(1);
    if (defaults_.format != "json") return take_record({.value = std::string(text)});
    if (text.find_first_not_of(" \t\r") == std::string_view::npos) return;
    auto record = parse_record_line(text);
    record ? take_record(*std::move(record)) : refuse(record.error());
  }

  void take_record(NewRecord record) {
    if (!record.key) record.key = defaults_.key;
    if (!record.key && kafka::is_compacted(topic_))
      return refuse("a record of a compacted topic needs a key: give --key, or use --format json");
    if (defaults_.partition) record.partition = defaults_.partition;
    if (record.partition && *record.partition >= topic_.partitions.size()) {
      return refuse(fmt::format(
          "its \"partition\" is {}, but the topic has the partitions 0 to {}. Add partitions, or "
          "remove that field, so that the key chooses one: jq -c 'del(.partition)'",
          *record.partition, topic_.partitions.size() - 1));
    }
    const kafka::TimeRules& rules = topic_.times;
    if (rules.log_append_time && record.time_ms) {
      return refuse(
          "the topic stamps its own times (LogAppendTime). Change message.timestamp.type, or "
          "remove \"time_ms\": jq -c 'del(.time_ms)'");
    }
    const std::int64_t now = now_ms();
    const std::int64_t time_ms = record.time_ms.value_or(now);
    if (now - time_ms > rules.before_max_ms || time_ms - now > rules.after_max_ms)
      return refuse("time_ms is outside of message.timestamp.before.max.ms or after.max.ms");
    record.time_ms = time_ms;
    add(std::move(record));
  }

  void add(NewRecord record) {
    const std::size_t count = topic_.partitions.size();
    const std::size_t partition = record.partition.value_or(
        record.key ? partition_of_key(*record.key, count) : keyless_turn_ % count);
    NewBatch& batch = batches_[partition].batch;
    const bool is_first = batch.records() == 0;
    if (batch.add(record, is_first ? bytes_max_ : std::min(bytes_max_, kBatchBytes))) return;
    if (is_first) {
      batches_.erase(partition);
      return refuse_size();
    }
    held_ = std::move(record);
  }

  void send_round() {
    const std::uint64_t last_line = line_ - (held_ || !problem_.empty() ? 1 : 0);
    const std::uint64_t acknowledged_before = acknowledged_;
    for (const auto& [partition, outgoing] : batches_) send(partition);
    // A signal waits for the outcomes, so that the last line is known.
    while (link_.client().pending() > 0 || !ready_.empty()) {
      if (ready_.empty()) link_.turn();
      for (const std::size_t partition : std::exchange(ready_, {})) send(partition);
    }
    if (!batches_.empty()) {
      const bool is_clean = !is_in_doubt_ && acknowledged_ == acknowledged_before;
      problem_ = fmt::format("{}{}. Lines {} to {} {}, and no later line was sent", failure_,
                             link_.refusal(), sent_line_ + 1, last_line,
                             is_clean ? "were not appended" : "may be appended in part");
    }
    sent_line_ = last_line;
    round_bytes_ = 0;
    ++keyless_turn_;
  }

  /// The tag is the partition. An epoch lets the client repeat the batch after a change of leader.
  void send(std::size_t partition) {
    client::Producer& producer =
        producers_
            .try_emplace(partition,
                         client::ProducerOptions{topic_.partitions[partition].group, timeout_ms_},
                         [this] { return link_.io().random(); })
            .first->second;
    Outgoing& outgoing = batches_.at(partition);
    if (producer.can_begin()) {
      ++outgoing.epochs;
      return producer.begin(link_.client(), partition);
    }
    const std::string bytes =
        outgoing.batch.bytes(topic_.times.log_append_time ? std::optional(now_ms()) : std::nullopt);
    producer.append_atomic(link_.client(), partition, as_bytes(bytes), outgoing.batch.records(),
                           Codec::kNone);
  }

  void on_append(std::uint64_t partition, const client::AppendOutcome& outcome) override {
    client::Producer& producer = producers_.at(partition);
    const Outgoing& outgoing = batches_.at(partition);
    if (producer.state() == client::Producer::State::kBeginning) {
      producer.take_begin(outcome);
      if (producer.state() != client::Producer::State::kFailed) return ready_.push_back(partition);
      return fail(partition, producer.code());
    }
    producer.take(outcome);
    const bool is_refused = outcome.status == client::Status::kRefused;
    if (outcome.status == client::Status::kOk) {
      acknowledged_ += outgoing.batch.records();
      batches_.erase(partition);
    } else if (is_refused && outcome.code == Errc::kUnknownProducer &&
               outgoing.epochs < kEpochsMax) {
      ready_.push_back(partition);  // The group has forgotten an idle producer.
    } else {
      is_in_doubt_ |= !is_refused;
      fail(partition, outcome.code);
    }
  }

  void fail(std::size_t partition, Errc code) {
    failure_ = fmt::format("partition {}: {}", partition, explain(code));
  }

  const kafka::Topic topic_;
  const RecordDefaults defaults_;
  const std::uint32_t timeout_ms_;
  const std::size_t bytes_max_;  // of a record batch
  Link link_;
  std::uint64_t keyless_turn_;  // Records without a key share a partition for one round.
  std::map<std::size_t, client::Producer> producers_;
  std::map<std::size_t, Outgoing> batches_;  // of this round, until they are acknowledged
  std::vector<std::size_t> ready_;           // partitions whose next request can be sent
  std::optional<NewRecord> held_;            // of the last line; its batch was full
  std::size_t round_bytes_ = 0;
  std::uint64_t line_ = 0, sent_line_ = 0, acknowledged_ = 0;
  bool is_in_doubt_ = false;
  std::string failure_, problem_;
};

/// Sluice's own port waits for more than a majority only if the group's owner says so.
void require_copies(kafka::Cluster& cluster, const kafka::Topic& topic) {
  if (topic.copies_min <= 1) return;
  const std::size_t of_cluster = cluster.voters().size();
  // A placed group has at least 3 voters.
  const auto placed =
      topic.copies_min > 2 ? cluster.placed_groups() : std::map<GroupId, GroupReport>();
  std::vector<client::LogEndOptions> above_majority;
  for (const kafka::Partition& partition : topic.partitions) {
    const auto report = placed.find(partition.group);
    const std::size_t voters = report != placed.end() ? report->second.voters.size() : of_cluster;
    if (topic.copies_min > voters) {
      throw Failure(fmt::format("topic {} has min.insync.replicas={}, but {}: lower that option",
                                topic.name, topic.copies_min, counted(voters, "replica")));
    }
    if (topic.copies_min > voters / 2 + 1)
      above_majority.push_back({.group = partition.group, .with_config = true});
  }
  for (const client::LogEndOutcome& end : cluster.log_ends(above_majority)) {
    cluster.check("asking a partition for its owner", end.code);
    if (end.config && end.config->owner.copies_min >= topic.copies_min) continue;
    throw Failure(fmt::format(
        "min.insync.replicas of topic {} does not hold at this port yet: run 'sluice upgrade', and "
        "try again",
        topic.name));
  }
}

}  // namespace

void TopicAppend::declare(OptionSet& options) {
  options.text(
      "topic", topic_, "NAME",
      "append each line as a record of this Kafka topic. With --format json, it takes the "
      "lines of 'sluice read --topic --format json', with partition, key, headers and time_ms");
  options.text("key", key_, "TEXT", "with --topic: the key of the records that have none");
  options.number("partition", partition_, {},
                 "with --topic: the partition of all records (default: the one in a line of JSON, "
                 "or else the one that Kafka's Java client chooses for the key; without a key, "
                 "another one for each batch)");
}

bool TopicAppend::check(const OptionSet& options) const {
  if (topic_.empty()) {
    if (options.given("key") || options.given("partition"))
      throw UsageError("--key and --partition need --topic");
    return false;
  }
  for (const char* const other : {"group", "if-last"}) {
    if (options.given_here(other))
      throw UsageError(fmt::format("give --topic or --{}, not both", other));
  }
  options.refuse_unused({"compression"}, "with --topic");
  return true;
}

void TopicAppend::run(const OptionSet& options, const ClusterOptions& cluster, int fd,
                      std::string_view format) const {
  kafka::Topic topic = [&] {
    KafkaLink link(cluster);
    kafka::Topic found = kafka::existing_topic(link.store.current().view(), topic_);
    require_copies(link.cluster, found);
    return found;
  }();
  if (partition_ >= topic.partitions.size()) {
    throw Failure(
        fmt::format("topic {} has the partitions 0 to {}", topic_, topic.partitions.size() - 1));
  }
  if (topic.limits_unflushed && !topic.has_demands) {
    throw Failure(
        fmt::format("the fsync policy of topic {} is not in effect yet: try again", topic_));
  }
  RecordDefaults defaults{format, std::nullopt, std::nullopt};
  if (options.given("key")) defaults.key = key_;
  if (options.given("partition")) defaults.partition = partition_;
  ClusterOptions plain = cluster;
  plain.compression = "none";
  TopicWriter(plain, std::move(topic), std::move(defaults)).run(fd);
}

}  // namespace sluice::tools
