// A well-formed body for each of Kafka's messages, with an element in each array.
#pragma once

#include <cstdint>
#include <string>

#include "tools/listeners/kafka/protocol/messages_generated.h"

namespace sluice::fuzz {

/// It begins with zeros, which are empty arrays and texts. Then it sets one byte after the other to
/// the length 1, if the message stays well-formed with that.
template <class Message>
std::string kafka_sample(std::int16_t version) {
  const auto rewritten = [version](const std::string& bytes) {
    Message message;
    kafka::Encoded encoded;
    if (kafka::decode(kafka::slice_of(bytes), version, message))
      kafka::encode(message, version, encoded);
    return encoded.joined();
  };
  const bool flexible = version >= Message::kApi.flexible_from;
  const std::string zeros(256, '\0');
  std::string sample = rewritten(zeros);
  for (std::size_t at = 0; at < sample.size(); ++at) {
    std::string tried = sample.substr(0, at) + static_cast<char>(flexible ? 2 : 1) + zeros;
    tried = rewritten(tried);
    if (tried.size() > at && tried[at] != '\0') sample = tried;
  }
  return sample;
}

}  // namespace sluice::fuzz
