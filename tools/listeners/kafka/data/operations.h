// A user's rights as Kafka's "authorized operations": one bit for each operation of an ACL.
#pragma once

#include <cstdint>

#include "engine/listener/caller.h"
#include "tools/listeners/kafka/rights.h"

namespace sluice::kafka {

namespace operation {
inline constexpr std::int32_t kRead = 1 << 3, kWrite = 1 << 4, kCreate = 1 << 5, kDelete = 1 << 6,
                              kAlter = 1 << 7, kDescribe = 1 << 8, kClusterAction = 1 << 9,
                              kDescribeConfigs = 1 << 10, kAlterConfigs = 1 << 11,
                              kIdempotentWrite = 1 << 12;
}  // namespace operation

[[nodiscard]] inline std::int32_t cluster_operations(const Caller& caller) {
  using namespace operation;
  std::int32_t bits = kDescribeConfigs;
  if (may_on_some_topic(caller, Grant::kAppend)) bits |= kIdempotentWrite;
  if (caller.may_on_all_groups(Grant::kStatus)) bits |= kDescribe;
  if (caller.may_on_all_groups(Grant::kAdmin))
    bits |= kCreate | kAlter | kClusterAction | kAlterConfigs;
  return bits;
}

[[nodiscard]] inline std::int32_t topic_operations(const Caller& caller, const Topic& topic) {
  using namespace operation;
  std::int32_t bits =
      may_on_topic(caller, Grant::kAnyRight, topic) ? kDescribe | kDescribeConfigs : 0;
  if (may_on_topic(caller, Grant::kRead, topic)) bits |= kRead;
  if (may_on_topic(caller, Grant::kAppend, topic)) bits |= kWrite;
  if (may_on_topic(caller, Grant::kTrim, topic)) bits |= kAlterConfigs;
  if (may_on_topic(caller, Grant::kAdmin, topic)) bits |= kDelete;
  if (may_create_topic(caller, topic.name)) bits |= kCreate | kAlter;
  return bits;
}

}  // namespace sluice::kafka
