// The right that a request about the cluster needs, and the partitions that it names.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "engine/listener/caller.h"
#include "tools/listeners/kafka/control/store.h"
#include "tools/listeners/kafka/rights.h"
#include "wire/access.h"

namespace sluice::kafka {

/// An ACL for `operation` on the cluster can stand for the right.
inline void require_on_all(const Caller& caller, std::string_view act, std::uint32_t right,
                           std::uint32_t operation) {
  if (may_on_cluster(caller, right, operation)) return;
  caller.note_refusal({act});
  throw Refusal(ErrorCode::kClusterAuthorizationFailed,
                "user " + std::string(caller.user()) + " needs the right " +
                    (right == Grant::kAdmin ? "admin" : "status") +
                    " on all groups, or an ACL on the cluster");
}

/// Alter stands for `admin`, and Describe for `status`.
inline void require_on_all(const Caller& caller, std::string_view act, std::uint32_t right) {
  require_on_all(caller, act, right, right == Grant::kAdmin ? Acl::kAlter : Acl::kDescribe);
}

/// Returns the partitions that a request names, each once. Null stands for all.
template <class Request>
std::map<std::string_view, std::set<std::int32_t>> named_partitions(const Request& request,
                                                                    const View& view) {
  std::map<std::string_view, std::set<std::int32_t>> named;
  if (request.topics) {
    for (const auto& [name, indexes] : *request.topics)
      named[name].insert(indexes.begin(), indexes.end());
    return named;
  }
  for (const auto& [name, topic] : view.topics) {
    std::set<std::int32_t>& indexes = named[name];
    for (std::int32_t i = 0; i < std::ssize(topic->partitions); ++i) indexes.insert(i);
  }
  return named;
}

inline const Partition* partition_in(const View& view, std::string_view name, std::int32_t index) {
  const Topic* const topic = view.find(name);
  return topic != nullptr ? topic->find(index) : nullptr;
}

}  // namespace sluice::kafka
