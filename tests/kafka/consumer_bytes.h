// The bytes that consumers exchange through their coordinator, for one topic.
#pragma once

#include <cstdint>
#include <set>
#include <string>

namespace sluice::kafka::test {

inline std::string big_endian(std::uint64_t number, int size_bytes) {
  std::string bytes;
  while (size_bytes-- > 0) bytes += static_cast<char>(number >> (8 * size_bytes));
  return bytes;
}

inline std::string partition_list(const std::string& topic, const std::set<std::int32_t>& all) {
  std::string bytes = big_endian(1, 4) + big_endian(topic.size(), 2) + topic;
  bytes += big_endian(all.size(), 4);
  for (const std::int32_t one : all) bytes += big_endian(static_cast<std::uint32_t>(one), 4);
  return bytes;
}

/// Version 2: topics, no user data, the partitions that the member has, and their generation.
inline std::string subscription(const std::string& topic, const std::set<std::int32_t>& owned = {},
                                std::int32_t generation = -1) {
  return big_endian(2, 2) + big_endian(1, 4) + big_endian(topic.size(), 2) + topic +
         big_endian(0xFFFF'FFFF, 4) + partition_list(topic, owned) +
         big_endian(static_cast<std::uint32_t>(generation), 4);
}

inline std::int32_t generation_in(const std::string& subscription) {
  std::uint32_t number = 0;
  for (const char part : subscription.substr(subscription.size() - 4))
    number = number << 8 | static_cast<unsigned char>(part);
  return static_cast<std::int32_t>(number);
}

inline std::string assignment(const std::string& topic, const std::set<std::int32_t>& partitions) {
  return big_endian(0, 2) + partition_list(topic, partitions) + big_endian(0xFFFF'FFFF, 4);
}

}  // namespace sluice::kafka::test
