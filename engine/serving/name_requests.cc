#include "engine/serving/name_requests.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "engine/access/guest.h"
#include "engine/tls/digest.h"

namespace sluice::serving {
namespace {

/// The grants that let the user create the log. Empty: one has no limit.
std::vector<names::Quota> quotas_for(const access::Rights& rights, std::string_view name) {
  std::vector<names::Quota> quotas;
  if (rights.on_all(Grant::kAdmin)) return quotas;
  const NameGrant wanted{.kind = NameKind::kLog, .name = std::string(name)};
  for (const NameGrant& grant : rights.name_grants) {
    if (!access::covers(grant, wanted) || (grant.rights & (Grant::kCreate | Grant::kAdmin)) == 0)
      continue;
    if (grant.count_max == 0 || !grant.is_prefix) return {};
    quotas.push_back({grant.name, grant.count_max});
  }
  return quotas;
}

}  // namespace

bool is_about_names(const wire::ClientMembers& request) {
  using enum wire::MemberChange;
  const wire::MemberChange change = request.change();
  return change == SetName || change == ListNames || change == ForgetName ||
         ((change == None || change == AddGroups) &&
          !flatbuffers::GetStringView(request.name()).empty());
}

bool only_reads_names(const wire::ClientMembers& request) {
  return request.change() == wire::MemberChange::None ||
         request.change() == wire::MemberChange::ListNames;
}

std::expected<names::Request, names::Answer> name_request_of(const ClientSession& from,
                                                             const wire::ClientMembers& request) {
  using Kind = names::Request::Kind;
  using enum wire::MemberChange;
  const wire::MemberChange change = request.change();
  names::Request wanted{.kind = change == None        ? Kind::kFind
                                : change == AddGroups ? Kind::kOpen
                                : change == SetName   ? Kind::kSetName
                                : change == ListNames ? Kind::kList
                                                      : Kind::kForget,
                        .name = flatbuffers::GetString(request.name()),
                        .group = GroupId(request.group()),
                        .replicas = request.replicas(),
                        .token = request.token(),
                        .after = flatbuffers::GetString(request.after())};
  // The commands of 0.5.0 ask for this name, or for none, when they want all.
  if (change == None && (wanted.name == "any" || wanted.name.empty()) &&
      !has_all(from.features, kGroupConfig))
    wanted = {.kind = Kind::kList};
  if (change == ListNames && request.groups() != 0)
    wanted.count_max = std::min(request.groups(), names::kListedMax);
  const auto refuse = [](const char* why) {
    return std::unexpected(names::Answer{Errc::kInvalidRequest, why});
  };
  if (change == AddGroups && request.groups() != 1) return refuse("a name is for one group");
  if (!only_reads_names(request) && !is_group_name(wanted.name) &&
      (change != SetName || !wanted.name.empty()))
    return refuse(kGroupNameRule);
  if (from.guest == nullptr) return wanted;
  const access::Rights& rights = from.guest->rights();
  if (change == AddGroups) wanted.quotas = quotas_for(rights, wanted.name);
  // The catalogue shows the tokens of other creations. With one of them, its group would be named.
  if (wanted.token != 0 && !rights.on_all(Grant::kAdmin))
    wanted.token = tls::short_digest(wanted.name + ' ' + std::to_string(wanted.token));
  if (!only_reads_names(request) || rights.on_all(Grant::kAnyRight)) return wanted;
  wanted.is_visible =
      [own = access::Rights{.grants = rights.grants, .name_grants = rights.name_grants}](
          std::string_view name, GroupId group) {
        return own.on(group, Grant::kAnyRight) ||
               own.on_name(NameKind::kLog, name, Grant::kAnyRight | Grant::kCreate);
      };
  return wanted;
}

}  // namespace sluice::serving
