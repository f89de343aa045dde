#include "engine/access/import.h"

#include <algorithm>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "engine/access/changes.h"
#include "engine/access/removals.h"
#include "engine/access/rights.h"
#include "wire/checksum.h"

namespace sluice::access {
namespace {

std::uint64_t name_hash(std::string_view name) { return checksum(std::as_bytes(std::span(name))); }
std::uint64_t import_key(const User& user) { return name_hash("user " + user.name); }
std::uint64_t import_key(const Principal& one) { return name_hash("principal " + one.name); }

bool was_imported(const State& state, const auto& named) {
  return std::ranges::binary_search(state.imported, import_key(named));
}

void import_principals(const State& now, const State& source, State& next) {
  next.principals = source.principals;
  for (const Principal& one : source.principals) next.imported.push_back(import_key(one));
  for (const Principal& one : now.principals) {
    if (!was_imported(now, one) && source.find_principal(one.name) == nullptr)
      next.principals.push_back(one);
  }
  std::ranges::sort(next.principals, {}, &Principal::name);
}

/// In the mode `secure` the rights of anonymous have no effect, and they get none in the standby.
User in_effect(User user, const State& source) {
  if (user.name == kAnonymous && source.mark.mode == AccessMode::kSecure) {
    user.grants.clear();
    user.name_grants.clear();
  }
  return user;
}

}  // namespace

bool import_opens(const State& now, const State& source) {
  const User* const own = now.find(kAnonymous);
  const User* const other = source.find(kAnonymous);
  if (now.mark.mode != AccessMode::kBoth || !own || !other || was_imported(now, *own)) return false;
  if (own->grants == first_state(now.mark).find(kAnonymous)->grants) return false;  // it has all
  const User wanted = in_effect(*other, source);
  return !combine(wanted.grants, own->grants).empty() ||
         !combine_names(wanted.name_grants, own->name_grants).empty();
}

std::string_view of_other_source(const State& now, const State& source, std::string_view asker) {
  if (now.imported_from == source.mark.origin) return {};
  for (const User& user : now.users) {
    if (was_imported(now, user) && user.name != asker && user.name != kAnonymous) return user.name;
  }
  for (const Principal& one : now.principals) {
    if (was_imported(now, one)) return one.name;
  }
  return {};
}

void note_own(State& state, const User& user) { std::erase(state.imported, import_key(user)); }

State with_imported(const State& now, const State& source, std::string_view asker,
                    std::uint64_t now_s) {
  State next = now;
  next.users.clear();
  next.imported.clear();
  next.imported_from = source.mark.origin;
  const auto stays = [&](const User& user) {
    if (user.name == asker) return true;
    return !was_imported(now, user) &&
           (source.find(user.name) == nullptr || Rights{{}, user.grants}.on_all(Grant::kAdmin));
  };
  std::vector<std::string_view> staying;
  for (const User& user : now.users) {
    if (!stays(user)) continue;
    staying.push_back(user.name);
    next.users.push_back(user);
    if (was_imported(now, user)) next.imported.push_back(import_key(user));
  }
  for (User user : source.users) {
    const User* const own = now.find(user.name);
    if (own != nullptr && stays(*own)) continue;
    // With another password it may be a later user of this name, so its connections end.
    const bool is_same = own != nullptr && own->verifier == user.verifier;
    user.added = is_same ? own->added : now.mark.revision + 1;
    next.imported.push_back(import_key(user));
    next.users.push_back(in_effect(std::move(user), source));
  }
  std::ranges::sort(next.users, {}, &User::name);
  for (const User& user : source.users) {
    if (now.find(user.name) == nullptr) note_addition(next, user.name);
  }
  for (const User& user : now.users) {
    // A source of 0.5.0 notes no removals.
    if (next.find(user.name) == nullptr && !predates_removal(source, user.name, 0))
      note_removal(next, user.name, now_s);
  }
  take_removals(next, source, staying);
  import_principals(now, source, next);
  std::ranges::sort(next.imported);
  return next;
}

}  // namespace sluice::access
