// What a user may do with topics, transactional ids and the cluster (docs/kafka/access.md). A right
// comes from a grant on groups, or from one on a name. In its place an ACL can allow the operation
// that Kafka checks. control/consumer_rights.h has the consumer groups.
#pragma once

#include <cstdint>
#include <string_view>

#include "engine/listener/caller.h"
#include "tools/listeners/kafka/state/view.h"
#include "wire/acl.h"

namespace sluice::kafka {

/// Returns true if an ACL allows the operation.
[[nodiscard]] inline bool has_acl(const Caller& caller, std::uint32_t operation,
                                  AclResource resource, std::string_view name) {
  return (caller.operations_on(resource, name) & operation) != 0;
}

[[nodiscard]] inline bool has_cluster_acl(const Caller& caller, std::uint32_t operation) {
  return has_acl(caller, operation, AclResource::kCluster, Acl::kClusterName);
}

[[nodiscard]] inline bool has_some_acl(const Caller& caller) {
  using enum AclResource;
  return (caller.operations_on_some(kTopic) | caller.operations_on_some(kConsumerGroup) |
          caller.operations_on_some(kCluster) | caller.operations_on_some(kTransactionalId)) != 0;
}

// --- the cluster ---------------------------------------------------------------------------------

/// `right` is needed on all groups.
[[nodiscard]] inline bool may_on_cluster(const Caller& caller, std::uint32_t right,
                                         std::uint32_t operation) {
  return caller.may_on_all_groups(right) || has_cluster_acl(caller, operation);
}

/// No right is needed for this. Only a user who has nothing but ACLs needs Kafka's operation.
[[nodiscard]] inline bool may_describe_brokers(const Caller& caller) {
  return caller.may_on_some_group(Grant::kAnyRight) ||
         caller.may_on_some_name(Grant::kAnyRight, NameKind::kTopic) ||
         caller.may_on_some_name(Grant::kAnyRight, NameKind::kConsumerGroup) ||
         caller.may_on_some_name(Grant::kAnyRight, NameKind::kTransactionalId) ||
         !has_some_acl(caller) || has_cluster_acl(caller, Acl::kDescribeConfigs);
}

// --- topics --------------------------------------------------------------------------------------

/// One of `rights` is enough, and so is an ACL for `operation`.
[[nodiscard]] inline bool may_on_topic(const Caller& caller, std::uint32_t rights,
                                       std::uint32_t operation, const Topic& topic) {
  return caller.may(rights, topic.partitions.front().group) ||
         caller.may_on_name(rights, NameKind::kTopic, topic.name) ||
         has_acl(caller, operation, AclResource::kTopic, topic.name);
}

/// Returns Kafka's operation for a request that looks at a topic, reads it or appends to it. The
/// rights `trim` and `admin` stand for several operations, so their requests have to name one.
[[nodiscard]] constexpr std::uint32_t operation_for(std::uint32_t rights) {
  if ((rights & Grant::kStatus) != 0) return Acl::kDescribe;
  return rights == Grant::kRead ? Acl::kRead : rights == Grant::kAppend ? Acl::kWrite : Acl::kAll;
}

[[nodiscard]] inline bool may_on_topic(const Caller& caller, std::uint32_t rights,
                                       const Topic& topic) {
  return may_on_topic(caller, rights, operation_for(rights), topic);
}

[[nodiscard]] inline bool may_on_some_topic(const Caller& caller, std::uint32_t rights) {
  return caller.may_on_some_group(rights) || caller.may_on_some_name(rights, NameKind::kTopic) ||
         (caller.operations_on_some(AclResource::kTopic) & operation_for(rights)) != 0;
}

/// Returns true if the user may get a producer id outside of transactions.
[[nodiscard]] inline bool may_write_idempotently(const Caller& caller) {
  return may_on_some_topic(caller, Grant::kAppend) ||
         has_cluster_acl(caller, Acl::kIdempotentWrite);
}

/// `admin` on a topic's group is not enough to create or grow it.
[[nodiscard]] inline bool may_add_groups_to(const Caller& caller, std::uint32_t operation,
                                            std::string_view name) {
  return caller.may_on_all_groups(Grant::kAdmin) ||
         caller.may_on_name(Grant::kAdmin, NameKind::kTopic, name) ||
         has_acl(caller, operation, AclResource::kTopic, name);
}

[[nodiscard]] inline bool may_create_topic(const Caller& caller, std::string_view name) {
  return may_add_groups_to(caller, Acl::kCreate, name) || has_cluster_acl(caller, Acl::kCreate);
}

[[nodiscard]] inline bool may_grow_topic(const Caller& caller, std::string_view name) {
  return may_add_groups_to(caller, Acl::kAlter, name);
}

[[nodiscard]] inline bool may_delete_topic(const Caller& caller, const Topic& topic) {
  return may_on_topic(caller, Grant::kAdmin, Acl::kDelete, topic) ||
         has_cluster_acl(caller, Acl::kDelete);
}

// --- transactional ids ---------------------------------------------------------------------------

inline constexpr std::string_view kNoRightOnId =
    "the user lacks the right append on this transactional id";

/// It notes a refusal.
[[nodiscard]] inline bool may_use_transactional_id(const Caller& caller, std::string_view id) {
  if (caller.may_on_all_groups(Grant::kAdmin) ||
      caller.may_on_name(Grant::kAppend, NameKind::kTransactionalId, id) ||
      has_acl(caller, Acl::kWrite, AclResource::kTransactionalId, id))
    return true;
  caller.note_refusal({"kafka_transaction", id});
  return false;
}

[[nodiscard]] inline bool may_describe_transactional_id(const Caller& caller, std::string_view id) {
  return caller.may_on_all_groups(Grant::kStatus) ||
         caller.may_on_name(Grant::kAnyRight, NameKind::kTransactionalId, id) ||
         has_acl(caller, Acl::kDescribe, AclResource::kTransactionalId, id);
}

}  // namespace sluice::kafka
