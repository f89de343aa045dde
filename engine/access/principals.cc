#include "engine/access/principals.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstddef>

#include "engine/access/changes.h"
#include "engine/access/removals.h"
#include "wire/access_keys.h"
#include "wire/printable.h"

namespace sluice::access {
namespace {

void edit_acls(std::vector<Acl>& acls, const Edit& edit) {
  for (const Acl& acl : edit.principal.acls) {
    const auto at = std::ranges::lower_bound(acls, pattern_of(acl), {}, pattern_of);
    if (at != acls.end() && pattern_of(*at) == pattern_of(acl)) {
      at->operations |= acl.operations;
    } else {
      acls.insert(at, acl);
    }
  }
  for (const Acl& acl : edit.deleted) {
    const auto at = std::ranges::lower_bound(acls, pattern_of(acl), {}, pattern_of);
    if (at != acls.end() && pattern_of(*at) == pattern_of(acl)) at->operations &= ~acl.operations;
  }
  std::erase_if(acls, [](const Acl& acl) { return acl.operations == 0; });
}

void edit_principal(std::vector<Principal>& principals, const Edit& edit) {
  const std::string& name = edit.principal.name;
  auto at = std::ranges::lower_bound(principals, name, {}, &Principal::name);
  if (at == principals.end() || at->name != name) at = principals.insert(at, Principal{name});
  edit_acls(at->acls, edit);
  for (std::size_t i = 0; i < Quotas::kNames.size(); ++i) {
    const double value = edit.principal.quotas.values[i];
    if (value != Quotas::kAsBefore) at->quotas.values[i] = value;
  }
  if (at->acls.empty() && at->quotas == Quotas{}) principals.erase(at);
}

void edit_credentials(Verifier& verifier, const Edit& edit) {
  auto sha_512 = edit.verifier.sha_512 ? edit.verifier.sha_512 : verifier.sha_512;
  if (edit.deletes_sha_512) sha_512.reset();
  if (edit.verifier.iterations != 0) verifier = edit.verifier;
  if (edit.deletes_sha_256) verifier = {};
  verifier.sha_512 = sha_512;
}

void revoke_exactly(std::vector<NameGrant>& grants, const std::vector<NameGrant>& revoked) {
  for (const NameGrant& lost : revoked) {
    const auto at = std::ranges::lower_bound(grants, key_of(lost), {}, key_of);
    if (at != grants.end() && key_of(*at) == key_of(lost)) at->rights &= ~lost.rights;
  }
  std::erase_if(grants, [](const NameGrant& grant) { return grant.rights == 0; });
}

bool reaches_other_ports(const User& user) { return !user.grants.empty() || has_key_grants(user); }

/// Returns why it is refused.
std::string edit_user(State& state, const Edit& edit, bool is_delegated, std::uint64_t now_s) {
  const std::string& name = edit.principal.name;
  auto user = std::ranges::lower_bound(state.users, name, {}, &User::name);
  if (user == state.users.end() || user->name != name) {
    if (!edit.verifier.has_password()) return {};
    user = state.users.insert(
        user, User{.name = name, .added = state.mark.revision + 1, .ends_with_credentials = true});
    note_addition(state, name);
  }
  revoke_exactly(user->name_grants, edit.revoked);
  if (!edit.verifier.has_password() && !edit.deletes_sha_256 && !edit.deletes_sha_512) return {};
  // A password opens every port, and an ACL must give nothing beyond Kafka's.
  if (is_delegated && reaches_other_ports(*user)) {
    return name + " has rights beyond Kafka's port, so only an admin can change its credentials";
  }
  edit_credentials(user->verifier, edit);
  const bool is_empty = !user->verifier.has_password() && user->grants.empty() &&
                        user->name_grants.empty() && user->limits == UserLimits{};
  if (!is_empty || !user->ends_with_credentials) return {};
  state.users.erase(user);
  // A client that has moved from a password to a certificate keeps that.
  const Principal* const certified = state.find_principal(certificate_of(name));
  if (certified == nullptr || certified->acls.empty()) note_removal(state, name, now_s);
  return {};
}

}  // namespace

std::string edit_principals(State& state, const Change& change, std::uint64_t now_s) {
  for (const Edit& edit : change.edits) {
    edit_principal(state.principals, edit);
    if (auto why = edit_user(state, edit, change.is_delegated, now_s); !why.empty()) return why;
  }
  return {};
}

bool widens_delegated_password(const State& state, const User& before, const User& after) {
  if (!before.verifier.has_password() || reaches_other_ports(before) || !reaches_other_ports(after))
    return false;
  const auto alters = [](const Acl& acl) {
    return acl.resource == AclResource::kCluster &&
           (acl.operations & (Acl::kAlter | Acl::kAll)) != 0;
  };
  return std::ranges::any_of(state.principals, [&](const Principal& other) {
    return holder_of(other) != before.name && std::ranges::any_of(other.acls, alters);
  });
}

Quotas quotas_of(const State& state, std::string_view user) {
  Quotas quotas;
  const std::string other =
      user == kAnonymous ? std::string(kKafkasAnonymous) : certificate_of(user);
  for (const std::string_view name : {Principal::kDefault, std::string_view(other), user}) {
    const Principal* const principal = state.find_principal(name);
    for (std::size_t i = 0; principal != nullptr && i < quotas.values.size(); ++i) {
      if (principal->quotas.values[i] != 0) quotas.values[i] = principal->quotas.values[i];
    }
  }
  return quotas;
}

std::vector<std::string_view> operation_names(std::uint32_t operations) {
  // clang-format off
  constexpr std::array<std::string_view, 16> kByNumber = {
      "", "", "All", "Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction",
      "DescribeConfigs", "AlterConfigs", "IdempotentWrite", "CreateTokens", "DescribeTokens",
      "TwoPhaseCommit"};
  // clang-format on
  std::vector<std::string_view> names;
  for (std::size_t bit = 0; bit < kByNumber.size(); ++bit) {
    if ((operations >> bit & 1) != 0) names.push_back(kByNumber[bit]);
  }
  return names;
}

std::string_view name_of(AclResource resource) {
  constexpr std::array<std::string_view, 8> kByNumber = {
      "", "", "topic", "consumer_group", "cluster", "transactional_id", "delegation_token", "user"};
  return kByNumber.at(static_cast<std::size_t>(resource));
}

std::string describe(const Acl& acl) {
  std::string text;
  for (const std::string_view name : operation_names(acl.operations))
    text.append(text.empty() ? "" : ",").append(name);
  return text.append(" on ").append(name_of(acl.resource)) + " " +
         printable(acl.name, kNoticeBytesMax) + (acl.is_prefix ? "*" : "");
}

std::string describe(const Quotas& quotas, bool is_change) {
  std::string text;
  for (std::size_t i = 0; i < quotas.values.size(); ++i) {
    if (quotas.values[i] == (is_change ? Quotas::kAsBefore : 0)) continue;
    std::array<char, 32> digits{};
    char* const end = std::to_chars(digits.data(), digits.data() + digits.size(), quotas.values[i],
                                    std::chars_format::general, /*precision=*/15)
                          .ptr;
    text.append(text.empty() ? "" : " ").append(Quotas::kNames[i]).append("=");
    text.append(digits.data(), end);
  }
  return text;
}

std::string describe(const Edit& edit) {
  const Principal& principal = edit.principal;
  std::string text = principal.name == Principal::kDefault
                         ? "<default>"
                         : printable(principal.name, kNoticeBytesMax);
  for (const Acl& acl : principal.acls) text += " create " + describe(acl);
  for (const Acl& acl : edit.deleted) text += " delete " + describe(acl);
  for (const NameGrant& grant : edit.revoked) text += " revoke " + describe(grant);
  if (auto quotas = describe(principal.quotas, /*is_change=*/true); !quotas.empty())
    text += " " + quotas;
  if (edit.verifier.iterations != 0) text += " set SCRAM-SHA-256";
  if (edit.verifier.sha_512) text += " set SCRAM-SHA-512";
  if (edit.deletes_sha_256) text += " delete SCRAM-SHA-256";
  if (edit.deletes_sha_512) text += " delete SCRAM-SHA-512";
  return text;
}

}  // namespace sluice::access
