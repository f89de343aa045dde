// The store of users, as one request that manages access uses it. Reads and changes go to the
// leader of group 0, so each sees all changes that any node has answered before.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "engine/client/client.h"
#include "tools/listeners/kafka/control/cluster_requests.h"
#include "wire/acl.h"

namespace sluice::kafka {

/// All functions throw Refusal, or another std::runtime_error if the cluster does not answer.
class AclStore {
 public:
  /// The leader makes one change at a time, for all nodes. Kafka's clients wait 30 s.
  static constexpr std::uint32_t kTimeoutMs = 12'000;

  /// Checks that the user may use `operation` on the cluster, and that the request has not too
  /// many items. `act` names the request in the audit log. It and `context` must outlive this.
  AclStore(const ClusterContext& context, std::string_view act, std::uint32_t operation,
           std::size_t item_count);

  /// An open cluster has no users, and cannot get any.
  void require_users() const;
  [[nodiscard]] client::AccessOutcome read() const;
  /// Returns true if the user is an admin of all groups, and so needs no ACL.
  [[nodiscard]] bool is_for_admin() const;

  /// Returns the pending change of a principal. `what` describes an addition to it, for the audit
  /// log.
  [[nodiscard]] PrincipalChange& change(const std::string& name, std::string_view what);
  /// Makes all pending changes, or none.
  void commit();

 private:
  [[nodiscard]] client::AccessOutcome send();

  const ClusterContext& context_;
  const std::string_view act_;
  const bool is_open_;
  std::map<std::string, PrincipalChange> changes_;
  std::vector<std::string> details_;  // one for each line of the audit log
};

/// Returns true for a name that a user can have.
[[nodiscard]] bool is_user_name(std::string_view name);
/// Throws Refusal unless a client can be this principal: NAME or CN=NAME.
void require_matchable(std::string_view principal);

/// Puts an error into the result of one item.
void refuse_item(auto& result, const Refusal& why) {
  result.error_code = why.code;
  result.error_message = why.what();
}

}  // namespace sluice::kafka
