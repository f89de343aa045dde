#include "engine/access/rights.h"

#include <algorithm>
#include <array>
#include <bit>
#include <initializer_list>
#include <iterator>
#include <map>
#include <utility>

#include "engine/access/principals.h"
#include "engine/access/removals.h"

namespace sluice::access {
namespace {

bool gives(const auto& grant, std::uint32_t wanted) {
  return (grant.rights & (wanted | Grant::kAdmin)) != 0;
}

/// Returns the sum of the rights of the `ordered` grants that cover a name, or a prefix.
std::uint32_t rights_covering(std::span<const NameGrant> ordered, NameKind kind,
                              std::string_view name, bool is_prefix) {
  // Each prefix of a name is ordered before it.
  const auto up_to = [&](std::string_view last) {
    const auto end = std::ranges::upper_bound(ordered, std::tuple(kind, last, true), {}, key_of);
    return std::span(ordered.begin(), end);
  };
  std::uint32_t rights = 0;
  for (ordered = up_to(name); !ordered.empty() && ordered.back().kind == kind;) {
    const NameGrant& grant = ordered.back();
    const auto common =
        static_cast<std::size_t>(std::ranges::mismatch(name, grant.name).in1 - name.begin());
    if (common < grant.name.size()) {
      ordered = up_to(name.substr(0, common));
      continue;
    }
    if (grant.is_prefix || (!is_prefix && common == name.size())) rights |= grant.rights;
    ordered = ordered.first(ordered.size() - 1);
  }
  return rights;
}

/// Grants with the same key become one. The last one that creates logs sets their number.
std::vector<NameGrant> in_order(std::span<const NameGrant> grants) {
  std::map<decltype(key_of(NameGrant{})), NameGrant> sums;
  for (const NameGrant& grant : grants) {
    NameGrant& sum = sums.try_emplace(key_of(grant), grant).first->second;
    sum.rights |= grant.rights;
    if (gives(grant, Grant::kCreate)) sum.count_max = grant.count_max;
  }
  std::vector<NameGrant> result;
  result.reserve(sums.size());
  for (auto& [key, sum] : sums) result.push_back(std::move(sum));
  return result;
}

std::uint32_t with_implied(std::uint32_t operations) {
  if ((operations & Acl::kAll) != 0) return Acl::kAnyOperation;
  if ((operations & (Acl::kRead | Acl::kWrite | Acl::kDelete | Acl::kAlter)) != 0)
    operations |= Acl::kDescribe;
  if ((operations & Acl::kAlterConfigs) != 0) operations |= Acl::kDescribeConfigs;
  return operations;
}

NameKind kind_of(AclResource resource) { return NameKind{static_cast<std::uint8_t>(resource)}; }

/// Returns Rights::acls for a client that counts as each of these principals.
std::vector<NameGrant> acls_of(const State& state, std::initializer_list<std::string_view> names) {
  std::vector<NameGrant> grants;
  for (const std::string_view name : names) {
    const Principal* const principal = state.find_principal(name);
    if (principal == nullptr) continue;
    for (const Acl& acl : principal->acls) {
      const bool is_for_all = !acl.is_prefix && acl.name == Acl::kAnyName;
      grants.push_back({with_implied(acl.operations), kind_of(acl.resource),
                        is_for_all ? "" : acl.name, acl.is_prefix || is_for_all});
    }
  }
  return in_order(grants);
}

/// Returns the principal of the client's certificate if that has ACLs that count, or nullptr.
const Principal* certificate_principal(const State& state, const Proof& proof) {
  if (!proof.has_certificate_acls || !proof.issued_s || proof.name == kAnonymous) return nullptr;
  if (predates_removal(state, proof.name, *proof.issued_s)) return nullptr;
  // Without a user, the name's removal may be among the forgotten ones.
  if (state.find(proof.name) == nullptr && *proof.issued_s <= state.forgotten_removal_s)
    return nullptr;
  const Principal* const principal = state.find_principal(certificate_of(proof.name));
  return principal != nullptr && !principal->acls.empty() ? principal : nullptr;
}

/// For each right: how many ranges give it, and how many take it.
struct Cover {
  static constexpr std::size_t kRights = std::popcount(Grant::kAnyRight);
  using Counts = std::array<int, kRights>;
  Counts given{}, taken{};
};

}  // namespace

bool Rights::on(GroupId group, std::uint32_t wanted) const {
  const auto at = std::ranges::lower_bound(grants, group.value(), {}, &Grant::last);
  if (at != grants.end() && at->first <= group.value() && gives(*at, wanted)) return true;
  if (logs == nullptr) return false;
  const std::string_view name = logs->of(group).name;
  return !name.empty() && on_name(NameKind::kLog, name, wanted);
}

bool Rights::on_some(std::uint32_t wanted) const {
  return std::ranges::any_of(grants, [&](const Grant& grant) { return gives(grant, wanted); }) ||
         on_some_name(NameKind::kLog, wanted);
}

bool Rights::on_all(std::uint32_t wanted) const {
  std::uint64_t next = 0;
  for (const Grant& grant : grants) {
    if (grant.first != next || !gives(grant, wanted)) return false;
    next = std::uint64_t{grant.last} + 1;
  }
  return next > Grant::kLastGroup;
}

bool Rights::on_name(NameKind kind, std::string_view name, std::uint32_t wanted) const {
  return (rights_covering(name_grants, kind, name, /*is_prefix=*/false) &
          (wanted | Grant::kAdmin)) != 0;
}

bool Rights::on_some_name(NameKind kind, std::uint32_t wanted) const {
  return std::ranges::any_of(name_grants, [&](const NameGrant& grant) {
    return grant.kind == kind && gives(grant, wanted);
  });
}

std::uint32_t Rights::operations_on(AclResource resource, std::string_view name) const {
  return rights_covering(acls, kind_of(resource), name, /*is_prefix=*/false);
}

std::uint32_t Rights::operations_on_some(AclResource resource) const {
  std::uint32_t operations = 0;
  for (const NameGrant& acl : acls) operations |= acl.kind == kind_of(resource) ? acl.rights : 0;
  return operations;
}

const User* user_of(const State& state, const Proof& proof) {
  if (proof.is_node || (proof.issued_s && predates_removal(state, proof.name, *proof.issued_s)))
    return nullptr;
  return state.find(proof.name);
}

std::string why_no_user(const State& state, const Proof& proof) {
  if (state.find(proof.name) == user_of(state, proof))
    return "the cluster has no user " + proof.name;
  return "this certificate was issued before " + proof.name +
         " was removed: get a new one with 'sluice tls user " + proof.name + "'";
}

std::optional<Rights> rights_of(const State& state, const Proof& proof) {
  // A node gets every log anyway. No user's name has a '/'.
  if (proof.is_node) return Rights{"node/" + proof.name, {{Grant::kAdmin}}};
  if (state.mark.is_open()) {
    return Rights{proof.name.empty() ? std::string(kAnonymous) : proof.name, {{Grant::kAdmin}}};
  }
  const User* const user = proof.name == kAnonymous ? nullptr : user_of(state, proof);
  const Principal* const certified = certificate_principal(state, proof);
  // The empty name has no ACLs.
  const std::string_view as_user = user != nullptr ? std::string_view(user->name) : "";
  const std::string_view as_certificate =
      certified != nullptr ? std::string_view(certified->name) : "";
  if (state.mark.mode == AccessMode::kSecure) {
    if (user == nullptr && certified == nullptr) return std::nullopt;
    auto acls = acls_of(state, {as_user, as_certificate, Principal::kEverybody});
    if (user == nullptr) return Rights{.user = proof.name, .acls = std::move(acls)};
    return Rights{user->name, user->grants, user->name_grants, std::move(acls)};
  }
  // A login takes no right away: the client could leave it out.
  Rights rights{certified != nullptr ? proof.name : std::string(kAnonymous)};
  if (const User* const anonymous = state.find(kAnonymous)) {
    rights.grants = combine(anonymous->grants, std::array{Grant{Grant::kAdmin}});
    rights.name_grants = anonymous->name_grants;
  }
  rights.acls = acls_of(
      state, {as_user, as_certificate, kAnonymous, kKafkasAnonymous, Principal::kEverybody});
  if (user == nullptr) return rights;
  std::ranges::copy(user->grants, std::back_inserter(rights.grants));
  std::ranges::copy(user->name_grants, std::back_inserter(rights.name_grants));
  return Rights{user->name, combine(rights.grants), in_order(rights.name_grants),
                std::move(rights.acls)};
}

std::vector<Grant> combine(std::span<const Grant> given, std::span<const Grant> taken) {
  std::map<std::uint64_t, Cover> steps;  // by the group at which the cover changes
  const auto note = [&](const Grant& grant, Cover::Counts Cover::* counts) {
    for (std::size_t bit = 0; bit < Cover::kRights; ++bit) {
      if ((grant.rights >> bit & 1) == 0) continue;
      ++(steps[grant.first].*counts)[bit];
      --(steps[std::uint64_t{grant.last} + 1].*counts)[bit];
    }
  };
  for (const Grant& grant : given) note(grant, &Cover::given);
  for (const Grant& grant : taken) note(grant, &Cover::taken);
  std::vector<Grant> result;
  Cover cover;
  std::uint32_t before = 0;
  for (const auto& [group, step] : steps) {
    std::uint32_t rights = 0;
    for (std::size_t bit = 0; bit < Cover::kRights; ++bit) {
      cover.given[bit] += step.given[bit];
      cover.taken[bit] += step.taken[bit];
      if (cover.given[bit] > 0 && cover.taken[bit] == 0) rights |= 1u << bit;
    }
    if (rights == before) continue;
    if (before != 0) result.back().last = static_cast<std::uint32_t>(group - 1);
    if (rights != 0) result.push_back({rights, static_cast<std::uint32_t>(group)});
    before = rights;
  }
  return result;
}

bool covers(const NameGrant& wide, const NameGrant& narrow) {
  if (wide.kind != narrow.kind) return false;
  return wide.is_prefix ? narrow.name.starts_with(wide.name) : key_of(wide) == key_of(narrow);
}

std::vector<NameGrant> combine_names(std::span<const NameGrant> given,
                                     std::span<const NameGrant> taken) {
  const std::vector<NameGrant> lost = in_order(taken);
  std::vector<NameGrant> result = in_order(given);
  for (NameGrant& grant : result) {
    grant.rights &= ~rights_covering(lost, grant.kind, grant.name, grant.is_prefix);
    if (!gives(grant, Grant::kCreate)) grant.count_max = 0;
  }
  std::erase_if(result, [](const NameGrant& grant) { return grant.rights == 0; });
  return result;
}

}  // namespace sluice::access
