#include "tools/backup/users_file.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <expected>
#include <utility>
#include <vector>

#include "engine/access/access_file.h"
#include "engine/access/changes.h"
#include "engine/access/rights.h"
#include "tools/backup/mode_file.h"
#include "tools/backup/part_reader.h"
#include "tools/cli/sizes.h"
#include "tools/cli/text.h"
#include "wire/access_export.h"

namespace sluice::tools::backup {
namespace {

bool has_users_file(Store& store) {
  const auto object = unless_damaged([&] { return store.get("users"); });
  return !object || object->has_value();
}

/// A cluster that was opened again has forgotten its users.
bool has_users(Store& store, const RecordedMode& mode) {
  return has_users_file(store) && !(mode.is_current && mode.mark->is_open());
}

/// The error is a sentence.
std::expected<access::State, std::string> read_users(Store& store) {
  const std::string path = store.path_of("users");
  const auto object = unless_damaged([&] { return store.get("users"); });
  if (!object) return std::unexpected(object.error());
  if (!*object) return std::unexpected("cannot read " + path + ": No such file or directory");
  auto copy = access::decode_file(as_bytes((*object)->bytes));
  if (!copy || copy->current.mark.is_open()) return std::unexpected(path + " is damaged");
  return std::move(copy->current);
}

/// Users that were taken after the last run are newer than its mark.
bool are_newest(const access::State& users, const AccessMark& mark) {
  return users.mark == mark ||
         (users.mark.origin == mark.origin && users.mark.revision > mark.revision);
}

/// Returns an empty string if the users are not stale.
std::string why_stale(const access::State& users, const RecordedMode& mode) {
  if (!mode.is_current) return "the last run did not record if the users have changed";
  if (are_newest(users, *mode.mark)) return {};
  return "the users were changed after the backup took them";
}

/// Returns their mark. Throws Failure.
AccessMark take_users(Store& store, Endpoint& source, const AccessMark& mark) {
  const access::Copy copy = export_users(source);
  if (!are_newest(copy.current, mark)) throw Failure("the leader or the mode changed meanwhile");
  store.put("users", as_text(access::encode_file(copy)), {.permissions = 0600});
  return copy.current.mark;
}

std::string restored_users_text(const access::State& users) {
  std::vector<std::string> admins;
  for (const access::User& user : users.users) {
    if (access::Rights{{}, user.grants}.on_all(Grant::kAdmin)) admins.push_back(user.name);
  }
  return fmt::format(
      "the new cluster is secure, and gets {} (admins: {}). Its nodes start only with --tls-dir{}",
      counted(users.users.size() - 1, "user"), fmt::join(admins, ", "),  // without anonymous
      users.mark.mode == AccessMode::kBoth
          ? ". 'sluice access both' admits clients without a login again"
          : "");
}

std::optional<access::State> choose_users(Store& store, const RecordedMode& mode,
                                          UsersWanted wanted, Plan& plan) {
  if (wanted == UsersWanted::kNone) return std::nullopt;
  if (!has_users(store, mode) && wanted == UsersWanted::kNewest) return std::nullopt;
  auto users = read_users(store);
  if (!users) {
    plan.shortfalls.push_back(users.error() + ". --users none or --partial leaves the users out");
    return std::nullopt;
  }
  const std::string stale = why_stale(*users, mode);
  if (stale.empty()) return *std::move(users);
  if (wanted == UsersWanted::kNewest) {
    plan.shortfalls.push_back(stale +
                              ", so a removed user could return. --users none or --partial leaves "
                              "the users out, and --users stale takes them");
    return std::nullopt;
  }
  plan.notes.push_back(stale + ": check 'sluice user list' before clients connect");
  return *std::move(users);
}

}  // namespace

access::Copy export_users(Endpoint& source) {
  const client::AccessOutcome exported =
      source.run(source.cluster().access({.change = access::kExportUsers}));
  if (exported.code == Errc::kForbidden) throw NoAdmin();
  source.check(exported.code);
  auto copy = access::decode_copy(as_bytes(exported.message));
  if (!copy || copy->current.mark.is_open()) throw Failure("the mode changed meanwhile");
  return *std::move(copy);
}

std::string AccessTaker::take(const Manifest& manifest, std::uint64_t time_ns, Endpoint& source,
                              const Survey& survey) {
  if (!survey.access)
    throw Failure("the cluster is newer than this program: use that of its nodes");
  AccessMark mark = *survey.access;
  const bool has_file = has_users_file(store_);
  // A node that lags must not make stale users look new again.
  if (!mark.is_open() && has_file)
    mark = std::max(mark, read_mode(store_, manifest).mark.value_or(mark));
  // This comes first, so that a crash leaves no stale users that look new.
  record_mode(store_, manifest, time_ns, mark);
  const bool is_optional = !needs_users_ && !has_file;
  if (mark.is_open() || (is_optional && mark == refused_)) return {};
  if (const auto users = read_users(store_); users && users->mark == mark) return {};
  try {
    if (const AccessMark taken = take_users(store_, source, *survey.access); taken != mark)
      record_mode(store_, manifest, time_ns, taken);
  } catch (const Stopped&) {
    throw;
  } catch (const Failure& why) {
    if (is_optional && dynamic_cast<const NoAdmin*>(&why) != nullptr) {
      refused_ = mark;
      fmt::print(stderr,
                 "the backup has no users, so a restore admits only the admin operator: {}\n",
                 why.what());
      return {};
    }
    return fmt::format(
        "the backup has the entries, but not the newest users: {}{}", why.what(),
        has_file ? ". Let an admin take a run, or delete " + store_.path_of("users") : "");
  }
  return {};
}

void verify_access(Store& store, const Manifest& manifest, std::vector<std::string>& damage,
                   std::vector<std::string>& errors) {
  const RecordedMode mode = read_mode(store, manifest);
  if (!mode.damage.empty()) damage.push_back(mode.damage + ": the next run writes it again");
  if (!has_users(store, mode)) return;
  if (const auto users = read_users(store); !users) {
    damage.push_back(users.error() + ": the next run of an admin writes it again");
  } else if (const std::string stale = why_stale(*users, mode); !stale.empty()) {
    errors.push_back(stale + ", so a restore refuses them: let an admin take the next run");
  }
}

std::optional<access::State> plan_access(Store& store, const Manifest& manifest, UsersWanted wanted,
                                         Plan& plan) {
  const RecordedMode mode = read_mode(store, manifest);
  if (!mode.damage.empty()) plan.damage.push_back(mode.damage);
  std::optional<access::State> users = choose_users(store, mode, wanted, plan);
  const std::string protection = protection_text(mode, manifest);
  const bool has_old_users = users.has_value();
  if (!users && protection.empty()) return std::nullopt;
  // The origin becomes that of the certificates at the first start.
  if (!users)
    users = access::first_state({.revision = 1,
                                 .origin = std::max<std::uint64_t>(manifest.origin, 1),
                                 .mode = AccessMode::kSecure});
  plan.notes.push_back(
      (protection.empty() ? "" : protection + "; ") + restored_users_text(*users) +
      (has_old_users ? "" : ". It gets none of the old ones, so add the users again"));
  users->mark = access::restored_mark(users->mark);
  return users;
}

}  // namespace sluice::tools::backup
