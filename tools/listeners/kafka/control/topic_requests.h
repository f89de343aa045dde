// The admin requests about topics: their rights, their lines in the audit log, and their answers.
//
//   create, grow                    `admin` on all groups, or on the topic's name
//   delete                          `admin` on the topic
//   change options, delete records  `trim` on the topic
//   describe options                any right on the topic
#pragma once

#include <cstdint>
#include <string_view>

#include "engine/listener/caller.h"
#include "tools/listeners/kafka/control/admin.h"
#include "tools/listeners/kafka/protocol/topics_generated.h"

namespace sluice::kafka {

/// The defaults for topics, as this node has them.
struct NodeSettings {
  NodeId node{};
  std::int32_t partitions = 1;
  bool auto_create = false;
  Retention retention{};  // without kAsConfigured
  std::uint32_t batch_bytes_max = 0;
  bool has_archive = false;
};

/// Kafka clients cannot create these topics. A monitor that found one empty would report that all
/// is well.
[[nodiscard]] inline bool is_internal_topic(std::string_view name) {
  return name == "__consumer_offsets" || name == "__transaction_state";
}

struct AdminContext {
  Admin& admin;
  const Caller& caller;
  const NodeSettings& settings;
};

// Each blocks. It throws Refusal if the whole request fails.
[[nodiscard]] CreateTopicsResponse serve(const CreateTopicsRequest&, const AdminContext&);
[[nodiscard]] CreatePartitionsResponse serve(const CreatePartitionsRequest&, const AdminContext&);
[[nodiscard]] DeleteTopicsResponse serve(const DeleteTopicsRequest&, const AdminContext&);
[[nodiscard]] DeleteRecordsResponse serve(const DeleteRecordsRequest&, const AdminContext&);
[[nodiscard]] DescribeConfigsResponse serve(const DescribeConfigsRequest&, const AdminContext&);
[[nodiscard]] AlterConfigsResponse serve(const AlterConfigsRequest&, const AdminContext&);
[[nodiscard]] IncrementalAlterConfigsResponse serve(const IncrementalAlterConfigsRequest&,
                                                    const AdminContext&);

// Each returns the answer that refuses a whole request.
[[nodiscard]] CreateTopicsResponse refusal(const CreateTopicsRequest&, const Refusal&);
[[nodiscard]] CreatePartitionsResponse refusal(const CreatePartitionsRequest&, const Refusal&);
[[nodiscard]] DeleteTopicsResponse refusal(const DeleteTopicsRequest&, const Refusal&);
[[nodiscard]] DeleteRecordsResponse refusal(const DeleteRecordsRequest&, const Refusal&);
[[nodiscard]] DescribeConfigsResponse refusal(const DescribeConfigsRequest&, const Refusal&);
[[nodiscard]] AlterConfigsResponse refusal(const AlterConfigsRequest&, const Refusal&);
[[nodiscard]] IncrementalAlterConfigsResponse refusal(const IncrementalAlterConfigsRequest&,
                                                      const Refusal&);

}  // namespace sluice::kafka
