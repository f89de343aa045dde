// A user's rights as Kafka's "authorized operations": one bit for each operation of an ACL.
#pragma once

#include <cstdint>

#include "engine/listener/caller.h"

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
  if (caller.may_on_some_group(Grant::kAppend)) bits |= kIdempotentWrite;
  if (caller.may_on_all_groups(Grant::kStatus)) bits |= kDescribe;
  if (caller.may_on_all_groups(Grant::kAdmin))
    bits |= kCreate | kAlter | kClusterAction | kAlterConfigs;
  return bits;
}

/// `first`: the group of the topic's first partition.
[[nodiscard]] inline std::int32_t topic_operations(const Caller& caller, GroupId first) {
  using namespace operation;
  std::int32_t bits = caller.may(Grant::kAnyRight, first) ? kDescribe | kDescribeConfigs : 0;
  if (caller.may(Grant::kRead, first)) bits |= kRead;
  if (caller.may(Grant::kAppend, first)) bits |= kWrite;
  if (caller.may(Grant::kTrim, first)) bits |= kAlterConfigs;
  if (caller.may(Grant::kAdmin, first)) bits |= kDelete;
  if (caller.may_on_all_groups(Grant::kAdmin)) bits |= kCreate | kAlter;
  return bits;
}

}  // namespace sluice::kafka
