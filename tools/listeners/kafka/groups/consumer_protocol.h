// The bytes that consumers exchange through their coordinator. Other kinds of members, such as the
// workers of Kafka Connect, have other bytes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace sluice::kafka {

inline constexpr std::string_view kConsumerProtocol = "consumer";

/// Returns the topics in the metadata of a member, or nothing if it is malformed.
[[nodiscard]] std::optional<std::set<std::string>> subscribed_topics(std::string_view metadata);

using PartitionSet = std::set<std::pair<std::string, std::int32_t>>;

/// Returns the partitions that a cooperative member had when it joined. Malformed bytes have none.
[[nodiscard]] PartitionSet owned_partitions(std::string_view metadata);
[[nodiscard]] PartitionSet assigned_partitions(std::string_view assignment);
/// Returns true if an assignor has added bytes of its own.
[[nodiscard]] bool has_user_data(std::string_view assignment);

/// Both return version 0 of the bytes.
[[nodiscard]] std::string subscription_bytes(std::vector<std::string> topics);
[[nodiscard]] std::string assignment_bytes(std::map<std::string, std::vector<std::int32_t>> topics);

}  // namespace sluice::kafka
