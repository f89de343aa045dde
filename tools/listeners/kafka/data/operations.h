// A user's rights as Kafka's "authorized operations": one bit for each operation of an ACL.
#pragma once

#include <cstdint>

#include "engine/listener/caller.h"
#include "tools/listeners/kafka/rights.h"
#include "wire/acl.h"

namespace sluice::kafka {

[[nodiscard]] inline std::int32_t cluster_operations(const Caller& caller) {
  std::uint32_t bits = may_describe_brokers(caller) ? Acl::kDescribeConfigs : 0;
  if (may_write_idempotently(caller)) bits |= Acl::kIdempotentWrite;
  if (may_on_cluster(caller, Grant::kStatus, Acl::kDescribe)) bits |= Acl::kDescribe;
  for (const auto bit : {Acl::kCreate, Acl::kAlter, Acl::kClusterAction, Acl::kAlterConfigs}) {
    if (may_on_cluster(caller, Grant::kAdmin, bit)) bits |= bit;
  }
  return static_cast<std::int32_t>(bits);
}

[[nodiscard]] inline std::int32_t topic_operations(const Caller& caller, const Topic& topic) {
  std::uint32_t bits = 0;
  const auto add = [&](std::uint32_t rights, std::uint32_t operation) {
    if (may_on_topic(caller, rights, operation, topic)) bits |= operation;
  };
  add(Grant::kAnyRight, Acl::kDescribe);
  add(Grant::kAnyRight, Acl::kDescribeConfigs);
  add(Grant::kRead, Acl::kRead);
  add(Grant::kAppend, Acl::kWrite);
  add(Grant::kTrim, Acl::kAlterConfigs);
  add(Grant::kAdmin, Acl::kDelete);
  if (may_add_groups_to(caller, Acl::kCreate, topic.name)) bits |= Acl::kCreate;
  if (may_grow_topic(caller, topic.name)) bits |= Acl::kAlter;
  return static_cast<std::int32_t>(bits);
}

}  // namespace sluice::kafka
