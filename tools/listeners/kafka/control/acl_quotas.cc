// DescribeClientQuotas and AlterClientQuotas. Only users have quotas.
#include <algorithm>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "tools/listeners/kafka/control/acl_requests.h"
#include "tools/listeners/kafka/control/acl_store.h"
#include "tools/listeners/kafka/quotas.h"

namespace sluice::kafka {
namespace {

constexpr std::string_view kUserEntity = "user";
constexpr std::int8_t kMatchesName = 0, kMatchesDefault = 1, kMatchesAll = 2;

Refusal bad_quota(const std::string& why) { return {ErrorCode::kInvalidRequest, why}; }

void check_components(const DescribeClientQuotasRequest& request) {
  std::set<std::string_view> types;
  for (const auto& [type, match_type, match] : request.components) {
    if (type != kUserEntity && type != "client-id" && type != "ip")
      throw Refusal(ErrorCode::kUnsupportedVersion, "the filter has an unknown type of entity");
    if (!types.insert(type).second) throw bad_quota("the filter has a type of entity twice");
    if (match_type < kMatchesName || match_type > kMatchesAll ||
        match.has_value() != (match_type == kMatchesName))
      throw bad_quota("the filter's type of match is unknown, or does not fit its name");
  }
}

/// `name` is empty for the default entity.
bool passes(const DescribeClientQuotasRequest& request, const std::optional<std::string>& name) {
  if (request.components.empty()) return !request.strict;
  return std::ranges::all_of(request.components, [&](const auto& component) {
    if (component.entity_type != kUserEntity) return false;
    if (component.match_type == kMatchesDefault) return !name.has_value();
    return component.match_type == kMatchesAll || component.match == name;
  });
}

std::string checked_principal(const AlterClientQuotasRequest::Entry& entry) {
  if (entry.entity.size() != 1 || entry.entity.front().entity_type != kUserEntity)
    throw bad_quota("only users have quotas: those of client ids and addresses are not supported");
  const std::optional<std::string>& name = entry.entity.front().entity_name;
  if (name && (name->empty() || name->size() > Acl::kNameBytesMax))
    throw bad_quota("the name of a user has 1 to 255 bytes");
  // An earlier version has stored any name.
  const auto removes = [](const auto& change) {
    const auto& [key, value, is_removal] = change;
    return is_removal;
  };
  if (name && !std::ranges::all_of(entry.ops, removes)) require_matchable(*name);
  return name.value_or(std::string(Principal::kDefault));
}

/// Appends the text for the audit log to `what`.
Quotas checked_quotas(const AlterClientQuotasRequest::Entry& entry, std::string& what) {
  Quotas quotas = PrincipalChange().quotas;
  for (const auto& [key, value, removes] : entry.ops) {
    const auto number =
        static_cast<std::size_t>(std::ranges::find(Quotas::kNames, key) - Quotas::kNames.begin());
    if (number == Quotas::kNames.size()) {
      throw bad_quota(
          "the quotas of a user are producer_byte_rate, consumer_byte_rate, request_percentage and "
          "controller_mutation_rate");
    }
    if (quotas.values[number] != Quotas::kAsBefore) throw bad_quota(key + " is named twice");
    const bool is_in_range = value > 0 && value <= Quotas::kValueMax;
    if (!removes && !is_in_range) throw bad_quota(key + " must be above 0, and at most 2^63");
    if (!removes && key.ends_with("_byte_rate") && value != std::floor(value))
      throw bad_quota(key + " must be a whole number");
    quotas.values[number] = removes ? 0 : value;
    what.append(what.empty() ? "" : ", ").append(key);
    what += removes ? " removed" : "=" + std::to_string(value);
  }
  return quotas;
}

}  // namespace

DescribeClientQuotasResponse serve(const DescribeClientQuotasRequest& request,
                                   const ClusterContext& context) {
  const AclStore store(context, "kafka_describe_quotas", Acl::kDescribeConfigs,
                       request.components.size());
  check_components(request);
  const client::AccessOutcome stored = store.read();
  DescribeClientQuotasResponse response;
  auto& entries = response.entries.emplace();
  for (const Principal& principal : stored.principals) {
    std::optional<std::string> name;
    if (principal.name != Principal::kDefault) name = principal.name;
    if (principal.quotas == Quotas{} || !passes(request, name)) continue;
    DescribeClientQuotasResponse::Entry& entry = entries.emplace_back();
    entry.entity.push_back({std::string(kUserEntity), name});
    for (std::size_t i = 0; i < Quotas::kNames.size(); ++i) {
      if (principal.quotas.values[i] != 0)
        entry.values.push_back({std::string(Quotas::kNames[i]), principal.quotas.values[i]});
    }
  }
  return response;
}

AlterClientQuotasResponse serve(const AlterClientQuotasRequest& request,
                                const ClusterContext& context) {
  AclStore store(context, "kafka_alter_quotas", Acl::kAlterConfigs, request.entries.size());
  AlterClientQuotasResponse response = refusal(request, {ErrorCode::kNone, ""});
  std::set<std::string> names;
  for (std::size_t i = 0; i < request.entries.size(); ++i) {
    response.entries[i].error_message.reset();
    try {
      const std::string name = checked_principal(request.entries[i]);
      if (!names.insert(name).second) throw bad_quota("the request names this user twice");
      std::string what;
      const Quotas quotas = checked_quotas(request.entries[i], what);
      if (!request.validate_only && !what.empty()) store.change(name, what).quotas = quotas;
    } catch (const Refusal& why) {
      refuse_item(response.entries[i], why);
    }
  }
  store.commit();
  return response;
}

AlterClientQuotasResponse refusal(const AlterClientQuotasRequest& request, const Refusal& why) {
  AlterClientQuotasResponse response;
  for (const AlterClientQuotasRequest::Entry& entry : request.entries) {
    auto& result = response.entries.emplace_back(why.code, why.what());
    for (const auto& [type, name] : entry.entity) result.entity.push_back({type, name});
  }
  return response;
}

void spend_partitions(const Caller& caller, std::int64_t count, std::int32_t& throttle_time_ms) {
  // A larger count is a mistake, which is refused later. It must not lock the user out for long.
  constexpr std::int64_t kCountMax = 10'000;
  if (caller.spend(Quota::kPartitionChanges, 0, quota_clock_ns()) > 0) {
    throttle_time_ms = throttle_ms(caller, Quota::kPartitionChanges);
    throw Refusal(ErrorCode::kThrottlingQuotaExceeded,
                  "the user is above its controller_mutation_rate: try again later");
  }
  const std::int64_t amount = std::clamp<std::int64_t>(count, 0, kCountMax);
  throttle_time_ms =
      throttle_ms(caller, Quota::kPartitionChanges, static_cast<std::uint64_t>(amount));
}

}  // namespace sluice::kafka
