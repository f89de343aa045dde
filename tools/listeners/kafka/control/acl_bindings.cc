// DescribeAcls, CreateAcls and DeleteAcls.
#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/listeners/kafka/control/acl_requests.h"
#include "tools/listeners/kafka/control/acl_store.h"

namespace sluice::kafka {
namespace acl_bindings {
namespace {

constexpr std::int8_t kAny = 1;  // in a filter: as resource, pattern, operation or permission
constexpr std::int8_t kMatch = 2, kLiteral = 3, kPrefixed = 4;
constexpr std::int8_t kDeny = 2, kAllow = 3;
constexpr std::int8_t kFirstOperation = 2, kLastOperation = 15;
constexpr std::string_view kUserType = "User:", kAnyHost = "*";

/// A right on a name is listed as one operation, and deleting that ACL revokes the right.
struct RightAsOperation {
  std::uint32_t right, operation;
};
constexpr std::array kRightsAsOperations = {
    RightAsOperation{Grant::kRead, Acl::kRead}, RightAsOperation{Grant::kAppend, Acl::kWrite},
    RightAsOperation{Grant::kTrim, Acl::kAlterConfigs},
    RightAsOperation{Grant::kStatus, Acl::kDescribe}, RightAsOperation{Grant::kAdmin, Acl::kAll}};

struct Pattern {
  AclResource resource{};
  std::string name;
  bool is_prefix = false;
  std::string user;

  [[nodiscard]] std::int8_t resource_type() const { return static_cast<std::int8_t>(resource); }
  [[nodiscard]] std::int8_t pattern_type() const { return is_prefix ? kPrefixed : kLiteral; }
  [[nodiscard]] std::string principal() const { return std::string(kUserType) + user; }
  auto operator<=>(const Pattern&) const = default;
};

/// What one user has on one pattern.
struct Listed {
  std::uint32_t operations = 0;  // of its ACLs and of `grant`
  std::optional<NameGrant> grant{};
};

std::optional<AclResource> resource_of(NameKind kind) {
  if (kind == NameKind::kTopic) return AclResource::kTopic;
  if (kind == NameKind::kConsumerGroup) return AclResource::kConsumerGroup;
  if (kind == NameKind::kTransactionalId) return AclResource::kTransactionalId;
  return std::nullopt;
}

std::map<Pattern, Listed> list(const client::AccessOutcome& store) {
  std::map<Pattern, Listed> all;
  for (const Principal& principal : store.principals) {
    for (const Acl& acl : principal.acls)
      all[{acl.resource, acl.name, acl.is_prefix, principal.name}].operations = acl.operations;
  }
  for (const client::AccessOutcome::User& user : store.users) {
    for (const NameGrant& grant : user.name_grants) {
      const std::optional<AclResource> resource = resource_of(grant.kind);
      // No ACL can name only the group "*".
      if (!resource || (grant.name == Acl::kAnyName && !grant.is_prefix)) continue;
      const bool is_for_all = grant.name.empty();
      Listed& listed = all[{*resource, is_for_all ? std::string(Acl::kAnyName) : grant.name,
                            grant.is_prefix && !is_for_all, user.name}];
      listed.grant = grant;
      for (const auto [right, operation] : kRightsAsOperations)
        listed.operations |= (grant.rights & right) != 0 ? operation : 0;
    }
  }
  return all;
}

/// Returns the numbers of the operations in a sum.
std::vector<std::int8_t> numbers_of(std::uint32_t operations) {
  std::vector<std::int8_t> numbers;
  for (std::int8_t number = kFirstOperation; operations >> number != 0; ++number) {
    if ((operations >> number & 1) != 0) numbers.push_back(number);
  }
  return numbers;
}

std::string text_of(const Pattern& pattern, std::uint32_t operations) {
  // clang-format off
  constexpr std::array<std::string_view, kLastOperation + 1> kOperations = {
      "", "", "All", "Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction",
      "DescribeConfigs", "AlterConfigs", "IdempotentWrite", "CreateTokens", "DescribeTokens",
      "TwoPhaseCommit"};
  constexpr std::array<std::string_view, 8> kResources = {
      "", "", "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User"};
  // clang-format on
  std::string text;
  for (const std::int8_t number : numbers_of(operations))
    text.append(text.empty() ? "" : ",").append(kOperations.at(static_cast<std::size_t>(number)));
  return text.append(" on ").append(kResources.at(std::to_underlying(pattern.resource))) +
         (pattern.is_prefix ? ":PREFIXED:" : ":LITERAL:") + pattern.name;
}

void require(bool holds, std::string_view otherwise) {
  if (!holds) throw Refusal(ErrorCode::kInvalidRequest, std::string(otherwise));
}

bool is_resource(std::int8_t type) {
  return type >= std::to_underlying(AclResource::kTopic) &&
         type <= std::to_underlying(AclResource::kUser);
}

bool is_operation(std::int8_t number) {
  return number >= kFirstOperation && number <= kLastOperation;
}

Pattern checked_pattern(const CreateAclsRequest::Creation& acl) {
  require(acl.permission_type != kDeny,
          "DENY is not supported, because rights only add up: allow less instead");
  require(acl.host == kAnyHost, "an ACL for one host is not supported: use the host *");
  require(acl.permission_type == kAllow, "the permission of an ACL must be ALLOW");
  require(is_resource(acl.resource_type), "an ACL needs a known type of resource");
  require(is_operation(acl.operation), "an ACL needs a known operation");
  require(acl.pattern_type == kLiteral || acl.pattern_type == kPrefixed,
          "the pattern of an ACL must be LITERAL or PREFIXED");
  require(!acl.resource_name.empty() && acl.resource_name.size() <= Acl::kNameBytesMax,
          "the name of a resource has 1 to 255 bytes");
  require(acl.principal.starts_with(kUserType), "a principal is User:NAME, User:CN=NAME or User:*");
  const std::string user = acl.principal.substr(kUserType.size());
  if (user != Principal::kEverybody) require_matchable(user);
  const auto resource = static_cast<AclResource>(acl.resource_type);
  require(resource != AclResource::kCluster || acl.resource_name == Acl::kClusterName,
          "the name of the resource Cluster must be kafka-cluster");
  return {resource, acl.resource_name, acl.pattern_type == kPrefixed, user};
}

// A filter is a DescribeAclsRequest, or an item of a DeleteAclsRequest.

void check_filter(const auto& filter) {
  require((filter.resource_type == kAny || is_resource(filter.resource_type)) &&
              (filter.operation == kAny || is_operation(filter.operation)) &&
              filter.pattern_type >= kAny && filter.pattern_type <= kPrefixed &&
              filter.permission_type >= kAny && filter.permission_type <= kAllow,
          "the filter has an unknown resource, pattern, operation or permission");
}

/// MATCH finds the patterns that count for a name. The other types compare the names.
bool matches_name(const auto& filter, const Pattern& pattern) {
  if (filter.pattern_type >= kLiteral && filter.pattern_type != pattern.pattern_type())
    return false;
  if (!filter.resource_name || *filter.resource_name == pattern.name) return true;
  if (filter.pattern_type != kMatch) return false;
  return pattern.is_prefix ? filter.resource_name->starts_with(pattern.name)
                           : pattern.name == Acl::kAnyName;
}

/// Returns those of `operations` that pass the filter.
std::uint32_t matching(const auto& filter, const Pattern& pattern, std::uint32_t operations) {
  const auto is_user = [&](std::string_view principal) {
    return principal.starts_with(kUserType) && principal.substr(kUserType.size()) == pattern.user;
  };
  const bool matches =
      (filter.resource_type == kAny || filter.resource_type == pattern.resource_type()) &&
      filter.permission_type != kDeny && (!filter.host || *filter.host == kAnyHost) &&
      (!filter.principal || is_user(*filter.principal)) && matches_name(filter, pattern);
  if (!matches) return 0;
  return filter.operation == kAny ? operations : operations & 1u << filter.operation;
}

void delete_from(AclStore& store, const Pattern& pattern, const Listed& listed,
                 std::uint32_t operations) {
  PrincipalChange& change = store.change(pattern.user, text_of(pattern, operations));
  change.deleted.push_back({operations, pattern.resource, pattern.name, pattern.is_prefix});
  if (!listed.grant) return;
  NameGrant revoked = *listed.grant;
  for (const auto [right, operation] : kRightsAsOperations)
    revoked.rights &= (operations & operation) != 0 ? ~0u : ~right;
  if (revoked.rights != 0) change.revoked.push_back(std::move(revoked));
}

}  // namespace
}  // namespace acl_bindings

DescribeAclsResponse serve(const DescribeAclsRequest& request, const ClusterContext& context) {
  using namespace acl_bindings;
  const AclStore store(context, "kafka_describe_acls", Acl::kDescribe, 1);
  store.require_users();
  check_filter(request);
  DescribeAclsResponse response;
  auto& resources = response.resources;
  for (const auto& [pattern, listed] : list(store.read())) {
    for (const std::int8_t operation : numbers_of(matching(request, pattern, listed.operations))) {
      if (resources.empty() || resources.back().resource_type != pattern.resource_type() ||
          resources.back().resource_name != pattern.name ||
          resources.back().pattern_type != pattern.pattern_type())
        resources.push_back({pattern.resource_type(), pattern.name, pattern.pattern_type()});
      resources.back().acls.push_back(
          {pattern.principal(), std::string(kAnyHost), operation, kAllow});
    }
  }
  return response;
}

CreateAclsResponse serve(const CreateAclsRequest& request, const ClusterContext& context) {
  using namespace acl_bindings;
  AclStore store(context, "kafka_create_acls", Acl::kAlter, request.creations.size());
  CreateAclsResponse response;
  std::map<Pattern, std::uint32_t> created;
  for (const CreateAclsRequest::Creation& acl : request.creations) {
    auto& result = response.results.emplace_back();
    try {
      Pattern pattern = checked_pattern(acl);
      created[std::move(pattern)] |= 1u << acl.operation;
    } catch (const Refusal& why) {
      refuse_item(result, why);
    }
  }
  for (const auto& [pattern, operations] : created) {
    store.change(pattern.user, acl_bindings::text_of(pattern, operations))
        .created.push_back({operations, pattern.resource, pattern.name, pattern.is_prefix});
  }
  store.commit();
  return response;
}

/// It deletes exactly the ACLs that it names in its answer. One that is created meanwhile stays.
DeleteAclsResponse serve(const DeleteAclsRequest& request, const ClusterContext& context) {
  using namespace acl_bindings;
  constexpr std::size_t kMatchesMax = 100'000;  // more than a cluster has
  AclStore store(context, "kafka_delete_acls", Acl::kAlter, request.filters.size());
  const std::map<Pattern, Listed> all = list(store.read());
  DeleteAclsResponse response;
  std::map<Pattern, std::uint32_t> deleted;
  std::size_t match_count = 0;
  for (const DeleteAclsRequest::Filter& filter : request.filters) {
    auto& result = response.results.emplace_back();
    try {
      check_filter(filter);
    } catch (const Refusal& why) {
      refuse_item(result, why);
      continue;
    }
    for (const auto& [pattern, listed] : all) {
      for (const std::int8_t operation : numbers_of(matching(filter, pattern, listed.operations))) {
        acl_bindings::require(++match_count <= kMatchesMax,
                              "the filters have more than 100,000 matches: send fewer");
        deleted[pattern] |= 1u << operation;
        result.matching_acls.push_back({ErrorCode::kNone, std::nullopt, pattern.resource_type(),
                                        pattern.name, pattern.pattern_type(), pattern.principal(),
                                        std::string(kAnyHost), operation, kAllow});
      }
    }
  }
  for (const auto& [pattern, operations] : deleted)
    delete_from(store, pattern, all.at(pattern), operations);
  store.commit();
  return response;
}

CreateAclsResponse refusal(const CreateAclsRequest& request, const Refusal& why) {
  CreateAclsResponse response;
  response.results.assign(request.creations.size(), {why.code, why.what()});
  return response;
}

DeleteAclsResponse refusal(const DeleteAclsRequest& request, const Refusal& why) {
  DeleteAclsResponse response;
  response.results.assign(request.filters.size(), {why.code, why.what()});
  return response;
}

}  // namespace sluice::kafka
