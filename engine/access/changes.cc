#include "engine/access/changes.h"

#include <algorithm>
#include <array>
#include <iterator>

#include "engine/access/import.h"
#include "engine/access/principals.h"
#include "engine/access/removals.h"
#include "wire/access_export.h"
#include "wire/group_names.h"
#include "wire/printable.h"

namespace sluice::access {
namespace {

using enum AccessChangeKind;

bool is_admin(const User& user) { return Rights{{}, user.grants}.on_all(Grant::kAdmin); }

void change_user(User& user, const Change& change) {
  const bool is_new = change.kind == kAdd;
  if (is_new || change.kind == kGrant) {
    std::ranges::copy(change.user.grants, std::back_inserter(user.grants));
    user.grants = combine(user.grants);
    std::ranges::copy(change.user.name_grants, std::back_inserter(user.name_grants));
    user.name_grants = combine_names(user.name_grants);
  }
  if (change.kind == kRevoke) {
    user.grants = combine(user.grants, change.user.grants);
    user.name_grants = combine_names(user.name_grants, change.user.name_grants);
  }
  if (is_new || change.kind == kPassword) user.verifier = change.user.verifier;
  if (!is_new && change.kind != kLimits) return;
  for (const auto limit :
       {&UserLimits::bytes_per_s, &UserLimits::requests_per_s, &UserLimits::connections}) {
    const std::uint64_t value = change.user.limits.*limit;
    if (value != UserLimits::kAsBefore) user.limits.*limit = value;
  }
}

bool is_admin_somewhere(const User& user) {
  const auto has_admin = [](const auto& grant) { return (grant.rights & Grant::kAdmin) != 0; };
  return std::ranges::any_of(user.grants, has_admin) ||
         std::ranges::any_of(user.name_grants, has_admin);
}

std::string problem_of_principals(const State& next) {
  std::size_t acls = 0;
  for (const Principal& principal : next.principals) acls += principal.acls.size();
  if (next.principals.size() <= kPrincipalsMax && acls <= kAclsMax &&
      (!needs_kafka_acls(next) || encode(Copy{next}).size() <= kStateBytesMax))
    return {};
  return "a cluster has ACLs or quotas for at most " + std::to_string(kPrincipalsMax) +
         " principals, ACLs on " + std::to_string(kAclsMax) + " patterns in all, and " +
         std::to_string(kStateBytesMax >> 10) +
         " KiB of users and rights: delete some first, or use prefixes";
}

std::string problem_of_size(const State& next) {
  std::size_t grants = 0, name_grants = 0;
  for (const User& user : next.users) {
    grants += user.grants.size();
    name_grants += user.name_grants.size();
  }
  if (next.users.size() > kUsersMax || grants > kGrantsMax) {
    return "a cluster has at most " + std::to_string(kUsersMax) + " users, with " +
           std::to_string(kGrantsMax) + " ranges of groups in all: remove some first";
  }
  if (name_grants > kNameGrantsMax ||
      (name_grants > 0 && encode(Copy{next}).size() > kStateBytesMax)) {
    return "a cluster has rights on at most " + std::to_string(kNameGrantsMax) +
           " names and prefixes, and " + std::to_string(kStateBytesMax >> 10) +
           " KiB of users and rights: revoke some first, or use prefixes";
  }
  return problem_of_principals(next);
}

std::string problem_of_users(const State& next, const Proof& by) {
  const User* const anonymous = next.find(kAnonymous);
  if (anonymous == nullptr) return "the user anonymous stays: revoke its rights instead";
  if (is_admin_somewhere(*anonymous) || anonymous->verifier.has_password()) {
    return "the user anonymous is never an admin, and has no password";
  }
  if (std::ranges::none_of(next.users, is_admin)) {
    return "this is the last admin: grant 'admin' on all groups to another user first";
  }
  // So an admin remains who can log in.
  const User* const asker = next.find(by.name);
  if (!by.is_node && (asker == nullptr || !is_admin(*asker))) {
    return "an admin cannot take its own right away: let another admin do it";
  }
  return problem_of_size(next);
}

/// True if the user keeps a revoked right, because `admin` includes it.
bool stays_admin(const User& user, const Change& revoke) {
  std::vector<Grant> admin = revoke.user.grants;
  for (Grant& grant : admin) grant.rights = Grant::kAdmin;
  std::vector<NameGrant> admin_of_names = revoke.user.name_grants;
  for (NameGrant& grant : admin_of_names) grant.rights = Grant::kAdmin;
  return combine(user.grants, admin) != user.grants ||
         combine_names(user.name_grants, admin_of_names) != user.name_grants;
}

/// Returns the grant by which the user keeps a revoked right, or nullptr. A prefix cannot have an
/// exception.
const NameGrant* shorter_prefix(const User& user, const Change& revoke) {
  const Rights rest{.name_grants = user.name_grants};
  for (const NameGrant& revoked : revoke.user.name_grants) {
    if (!rest.on_name(revoked.kind, revoked.name, revoked.rights)) continue;
    for (const NameGrant& grant : user.name_grants) {
      if (covers(grant, revoked) && (grant.rights & (revoked.rights | Grant::kAdmin)) != 0)
        return &grant;
    }
  }
  return nullptr;
}

bool names_logs_well(const NameGrant& grant) {
  if (grant.kind != NameKind::kLog) return grant.count_max == 0;
  const bool creates = (grant.rights & (Grant::kCreate | Grant::kAdmin)) != 0;
  return (grant.is_prefix ? is_name_prefix(grant.name) : is_group_name(grant.name)) &&
         (grant.count_max == 0 || (grant.is_prefix && creates));
}

std::string rights_text(std::uint32_t rights) {
  std::string text;
  for (std::size_t bit = 0; bit < kRightNames.size(); ++bit) {
    if ((rights >> bit & 1) != 0) text.append(text.empty() ? "" : ",").append(kRightNames[bit]);
  }
  return text;
}

/// An open state cannot keep the times of removals, because its mark implies it. So all names count
/// as removed until now, and that of the first admin until it got the certificate that asks.
void end_earlier_certificates(State& first, const Proof& by, std::uint64_t now_s) {
  const auto before = [](std::uint64_t time_s) {
    return time_s - std::min<std::uint64_t>(time_s, 1);
  };
  first.forgotten_removal_s = static_cast<std::uint32_t>(before(now_s));
  note_removal(first, kFirstAdmin, before(by.is_node ? now_s : by.issued_s.value_or(now_s)));
}

std::expected<State, std::string> change_mode(State next, AccessMode mode, const Proof& by,
                                              std::uint64_t now_s) {
  if (next.mark.mode == mode) return next;
  const bool was_open = next.mark.is_open();
  if (was_open && !by.is_node && by.name != kFirstAdmin) {
    return std::unexpected("only the certificate of the user 'operator' closes an open cluster");
  }
  next.mark.mode = mode;
  if (was_open || next.mark.is_open()) next = first_state(next.mark);
  if (was_open && next.mark.revision != 0) end_earlier_certificates(next, by, now_s);
  return next;
}

std::expected<State, std::string> change_principals(State next, const Change& change,
                                                    const Proof& by, std::uint64_t now_s) {
  std::string why = edit_principals(next, change, now_s);
  if (why.empty()) why = problem_of_users(next, by);
  if (!why.empty()) return std::unexpected(why);
  return next;
}

std::expected<State, std::string> import_users(const State& now, const State& source,
                                               const Proof& by, std::uint64_t now_s) {
  if (import_opens(now, source)) {
    return std::unexpected(
        "the user anonymous has more rights in the source than here: grant them here too, or run "
        "'sluice access secure' here");
  }
  if (const auto name = of_other_source(now, source, by.name); !name.empty()) {
    return std::unexpected("it has the users of another source, such as " + std::string(name) +
                           ". To change the source, remove those users and their ACLs first");
  }
  State next = with_imported(now, source, by.name, now_s);
  if (auto why = problem_of_users(next, by); !why.empty()) return std::unexpected(why);
  return next;
}

}  // namespace

State first_state(const AccessMark& mark) {
  if (mark.is_open()) return {.mark = mark};
  User anonymous{std::string(kAnonymous)};
  if (mark.mode == AccessMode::kBoth) anonymous.grants = {{Grant::kAnyRight & ~Grant::kAdmin}};
  return {.mark = mark, .users = {anonymous, {std::string(kFirstAdmin), {{Grant::kAdmin}}}}};
}

std::expected<State, std::string> apply(const State& now, const Change& change, const Proof& by,
                                        std::uint64_t now_s) {
  if (std::ranges::find(now.tokens, change.token) != now.tokens.end()) return now;
  if (change.kind == kMode) return change_mode(now, change.mode, by, now_s);
  if (now.mark.is_open()) {
    return std::unexpected("an open cluster has no users: run 'sluice access both' first");
  }
  if (change.kind == kImportUsers) return import_users(now, change.source, by, now_s);
  if (change.kind == kChangePrincipals) return change_principals(now, change, by, now_s);
  if (!std::ranges::all_of(change.user.name_grants, names_logs_well)) {
    return std::unexpected(
        "a right on logs names one log, or a prefix that ends with '/'. Only the right create on a "
        "prefix has a count");
  }
  const std::string& name = change.user.name;
  const bool exists = now.find(name) != nullptr;
  State next = now;
  // A later user of this name inherits nothing.
  if (change.kind == kRemove) note_removal(next, name, now_s);
  const auto is_named = [&](const Principal& principal) { return holder_of(principal) == name; };
  if (change.kind == kRemove && std::erase_if(next.principals, is_named) > 0 && !exists)
    return next;
  if (exists == (change.kind == kAdd)) {
    return std::unexpected("the user " + name + (exists ? " exists already" : " does not exist"));
  }
  auto user = std::ranges::lower_bound(next.users, name, {}, &User::name);
  if (!exists) {
    user = next.users.insert(user, User{.name = name, .added = now.mark.revision + 1});
    note_addition(next, name);
    note_own(next, *user);
  }
  change_user(*user, change);
  if (exists && widens_delegated_password(now, *now.find(name), *user)) {
    return std::unexpected(
        "whoever has the ACL Alter on the cluster may have set the password of " + name +
        ", which would then open other ports: remove the user, and add it again with this right");
  }
  if (change.kind == kRevoke && stays_admin(*user, change)) {
    return std::unexpected(name + " is admin there, which includes every right: revoke that too");
  }
  if (const NameGrant* const kept =
          change.kind == kRevoke ? shorter_prefix(*user, change) : nullptr) {
    return std::unexpected(name + " keeps this right by '" + describe(*kept) +
                           "': revoke that, and grant what should stay");
  }
  if (change.kind == kRemove) next.users.erase(user);
  if (auto why = problem_of_users(next, by); !why.empty()) return std::unexpected(why);
  return next;
}

std::string describe(const Grant& grant) {
  std::string text = rights_text(grant.rights);
  if (grant.first == 0 && grant.last == Grant::kLastGroup) return text + " on all";
  text += " on " + std::to_string(grant.first);
  if (grant.last == grant.first) return text;
  return text + "-" + (grant.last == Grant::kLastGroup ? "" : std::to_string(grant.last));
}

std::string name_of(NameKind kind) {
  const auto number = static_cast<std::size_t>(kind);
  return number - 1 < kNameKindNames.size() ? std::string(kNameKindNames[number - 1])
                                            : "kind_" + std::to_string(number);
}

std::string describe(const NameGrant& grant) {
  return rights_text(grant.rights) + " on " + name_of(grant.kind) + " " +
         printable(grant.name, kNoticeBytesMax) + (grant.is_prefix ? "*" : "") +
         (grant.count_max != 0 ? " up to " + std::to_string(grant.count_max) : "");
}

std::string describe(const Change& change) {
  if (change.kind == kExportUsers) return "export the users with their verifiers";
  if (change.kind == kImportUsers) {
    return "import " + std::to_string(change.source.users.size()) + " users and " +
           std::to_string(change.source.principals.size()) + " principals of revision " +
           std::to_string(change.source.mark.revision);
  }
  if (change.kind == kChangePrincipals) {
    std::string edits;
    for (const Edit& edit : change.edits)
      edits.append(edits.empty() ? "principal " : "; ").append(describe(edit));
    return edits;
  }
  constexpr std::array kVerbs = {"",       "mode ",   "add ",   "remove ",
                                 "grant ", "revoke ", "limit ", "password "};
  std::string text = kVerbs.at(static_cast<std::size_t>(change.kind));
  if (change.kind == kMode) return text.append(mode_name(change.mode));
  text += change.user.name;
  if (change.user.verifier.iterations != 0) text += " with a password";
  for (const Grant& grant : combine(change.user.grants)) text += " " + describe(grant);
  for (const NameGrant& grant : change.user.name_grants) text += " " + describe(grant);
  const auto add = [&](const char* name, std::uint64_t limit) {
    const bool is_set = change.kind == kLimits || (change.kind == kAdd && limit != 0);
    if (is_set && limit != UserLimits::kAsBefore) text += name + std::to_string(limit);
  };
  add(" bytes_per_s ", change.user.limits.bytes_per_s);
  add(" requests_per_s ", change.user.limits.requests_per_s);
  add(" connections ", change.user.limits.connections);
  return text;
}

}  // namespace sluice::access
