#include "tools/listeners/kafka/groups/consumer_protocol.h"

#include <vector>

#include "tools/listeners/kafka/protocol/codec.h"
#include "tools/listeners/kafka/state/view.h"

namespace sluice::kafka {
namespace {

/// Returns a codec after the version. Later versions only add fields at the end.
Codec open_consumer_bytes(std::string_view bytes) {
  Codec codec(std::as_bytes(std::span(bytes)), 0, /*flexible=*/false);
  codec.integer(0, 2);
  return codec;
}

PartitionSet read_partitions(Codec& codec) {
  PartitionSet all;
  for (std::int64_t left = codec.count(0); left > 0; --left) {
    std::string topic;
    std::vector<std::int32_t> partitions;
    code(codec, topic);
    code(codec, partitions);
    if (!codec.ok() || !is_topic_name(topic)) return {};
    for (const std::int32_t partition : partitions) all.emplace(topic, partition);
  }
  return all;
}

}  // namespace

std::optional<std::set<std::string>> subscribed_topics(std::string_view metadata) {
  Codec codec = open_consumer_bytes(metadata);
  std::vector<std::string> topics;
  code(codec, topics);
  if (!codec.ok()) return std::nullopt;
  return std::set(topics.begin(), topics.end());
}

PartitionSet owned_partitions(std::string_view metadata) {
  Codec codec = open_consumer_bytes(metadata);
  std::vector<std::string> topics;
  Bytes user_data;
  code(codec, topics);
  code_bytes(codec, user_data);
  return read_partitions(codec);
}

PartitionSet assigned_partitions(std::string_view assignment) {
  Codec codec = open_consumer_bytes(assignment);
  return read_partitions(codec);
}

bool has_user_data(std::string_view assignment) {
  Codec codec = open_consumer_bytes(assignment);
  Bytes user_data;
  (void)read_partitions(codec);
  code_bytes(codec, user_data);
  return !user_data.empty();
}

std::string subscription_bytes(std::vector<std::string> topics) {
  Encoded output;
  Codec codec(output, 0, /*flexible=*/false);
  codec.integer(0, 2);
  code(codec, topics);
  codec.length(0, 4);  // of the user's data
  return std::move(output.bytes);
}

std::string assignment_bytes(std::map<std::string, std::vector<std::int32_t>> topics) {
  Encoded output;
  Codec codec(output, 0, /*flexible=*/false);
  codec.integer(0, 2);
  codec.count(std::ssize(topics));
  for (auto& [topic, partitions] : topics) {
    std::string name = topic;
    code(codec, name);
    code(codec, partitions);
  }
  codec.length(0, 4);  // of the user's data
  return std::move(output.bytes);
}

}  // namespace sluice::kafka
