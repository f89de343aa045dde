// sluice user: the users of a cluster, their rights and their limits.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "engine/access/changes.h"
#include "tools/cli/errors.h"
#include "tools/cli/json.h"
#include "tools/cli/sizes.h"
#include "tools/cli/table.h"
#include "tools/client/access.h"
#include "tools/commands/commands.h"
#include "wire/certificate_name.h"

namespace sluice::tools {
namespace {

struct UserAction {
  std::string_view name;
  AccessChangeKind kind;
  bool has_rights = false, has_limits = false, has_password = false;
};
constexpr std::array kUserActions = {
    UserAction{"list", AccessChangeKind::kNone},
    UserAction{"add", AccessChangeKind::kAdd, true, true, true},
    UserAction{"remove", AccessChangeKind::kRemove},
    UserAction{"grant", AccessChangeKind::kGrant, true},
    UserAction{"revoke", AccessChangeKind::kRevoke, true},
    UserAction{"limit", AccessChangeKind::kLimits, false, true},
    UserAction{"password", AccessChangeKind::kPassword, false, false, true},
};

/// "3", "3-5", "3-" or "all".
Grant parse_range(std::string_view text, std::uint32_t rights) {
  if (text == "all") return {rights};
  const std::size_t dash = text.find('-');
  const auto first = parse_number(text.substr(0, dash));
  auto last = first;
  if (dash != std::string_view::npos) {
    last = dash + 1 == text.size() ? Grant::kLastGroup : parse_number(text.substr(dash + 1));
  }
  if (!first || !last || *first > *last || *last > Grant::kLastGroup) {
    throw UsageError(fmt::format("--on: \"{}\" is none of 3, 3-5, 3- and all", text));
  }
  return {rights, static_cast<std::uint32_t>(*first), static_cast<std::uint32_t>(*last)};
}

Json user_json(const client::AccessOutcome::User& user) {
  Json grants = Json::array();
  for (const Grant& grant : user.grants) {
    Json rights = Json::array();
    for (std::size_t bit = 0; bit < access::kRightNames.size(); ++bit) {
      if ((grant.rights >> bit & 1) != 0) rights.push_back(access::kRightNames[bit]);
    }
    grants.push_back(Json{{"rights", rights}, {"first", grant.first}, {"last", grant.last}});
  }
  return {{"name", user.name},
          {"has_password", user.has_password},
          {"grants", grants},
          {"bytes_per_s", user.limits.bytes_per_s},
          {"requests_per_s", user.limits.requests_per_s},
          {"connections", user.limits.connections}};
}

std::vector<std::string> user_row(const client::AccessOutcome::User& user) {
  const auto limit = [](std::uint64_t value) { return value == 0 ? "-" : std::to_string(value); };
  std::string rights;
  for (const Grant& grant : user.grants)
    rights += (rights.empty() ? "" : "; ") + access::describe(grant);
  return {user.name,
          user.has_password ? "yes" : "no",
          limit(user.limits.bytes_per_s),
          limit(user.limits.requests_per_s),
          limit(user.limits.connections),
          rights.empty() ? "-" : rights};
}

/// In the mode `both`, everybody keeps the rights of anonymous.
void warn_of_anonymous(const client::AccessOptions& change, const client::AccessOutcome& outcome) {
  const bool removes = change.change == AccessChangeKind::kRemove;
  if (outcome.mode != AccessMode::kBoth || (!removes && change.change != AccessChangeKind::kRevoke))
    return;
  for (const client::AccessOutcome::User& user : outcome.users) {
    if (user.name != kAnonymous || user.grants.empty()) continue;
    if (!removes && access::combine(user.grants, change.grants) == user.grants) continue;
    fmt::print(stderr,
               "{} still has the rights of anonymous, until 'sluice user revoke anonymous' or "
               "'sluice access secure'\n",
               change.user);
  }
}

class UserCommand : public Command {
 public:
  const char* name() const override { return "user"; }
  const char* summary() const override {
    return "Shows and changes the users of a cluster. 'list' shows them. 'add NAME' adds one, who "
           "logs in with a certificate of this name ('sluice tls user') or with a password. 'grant "
           "NAME' and 'revoke NAME' change its rights, 'limit NAME' its limits, 'password NAME' "
           "its "
           "password. 'remove NAME' also closes its connections.";
  }

  void declare(OptionSet& options) override {
    constexpr Limits kRange{0, std::uint64_t{1} << 50};
    cluster_.declare(options);
    cluster_.from_operator = true;
    cluster_.declare_timeout(options);
    options.positional("ACTION", action_, "list, add, remove, grant, revoke, limit or password");
    options.require("ACTION");
    options.positional("NAME", name_, "of the user");
    options.list("rights", rights_, "RIGHT,...",
                 "add, grant, revoke: read, append, trim, status or admin");
    options.list("on", groups_, "GROUPS,...", "the groups of --rights: 3, 3-5, 3- or all");
    options.text("new-password-file", password_file_, "FILE",
                 "add, password: its first line is the user's password");
    options.flag("no-password", no_password_, "password: only a certificate lets the user in");
    options.size("bytes-per-s", limits_.bytes_per_s, kRange,
                 "add, limit: of requests and answers, on each node; 0: no limit");
    options.number("requests-per-s", limits_.requests_per_s, kRange,
                   "add, limit: on each node; 0: no limit");
    options.number("connections", limits_.connections, kRange,
                   "add, limit: to each thread of a node; 0: no limit");
    options.flag("json", json_, "print a JSON object");
  }

  int run(const OptionSet& options) override {
    const auto* const action = std::ranges::find(kUserActions, action_, &UserAction::name);
    if (action == kUserActions.end()) {
      throw UsageError(fmt::format(
          "\"{}\" is no action: list, add, remove, grant, revoke, limit or password", action_));
    }
    if (action->kind != AccessChangeKind::kNone && !is_plain_name(name_)) {
      throw UsageError("NAME has 1 to 64 letters, digits, '.', '_', '-' and '@'");
    }
    client::AccessOptions change{.change = action->kind, .user = name_, .grants = grants()};
    const UserLimits untouched = change.limits;
    if (options.given("bytes-per-s")) change.limits.bytes_per_s = limits_.bytes_per_s;
    if (options.given("requests-per-s")) change.limits.requests_per_s = limits_.requests_per_s;
    if (options.given("connections")) change.limits.connections = limits_.connections;
    expect(action->has_rights, !change.grants.empty(), "--rights with --on");
    expect(action->has_limits, change.limits != untouched,
           "--bytes-per-s, --requests-per-s or --connections");
    expect(action->has_password, no_password_ || !password_file_.empty(),
           "--new-password-file or --no-password");
    if (!password_file_.empty()) {
      if (no_password_)
        throw UsageError("--new-password-file and --no-password exclude each other");
      change.password = read_new_password(password_file_);
    }
    const client::AccessOutcome outcome = ask_access(cluster_, change);
    show(outcome);
    warn_of_anonymous(change, outcome);
    return kExitOk;
  }

 private:
  void expect(bool wanted, bool given, std::string_view what) const {
    if (wanted == given || action_ == "add") return;
    throw UsageError(fmt::format("'{}' {} {}", action_, wanted ? "needs" : "takes no", what));
  }

  [[nodiscard]] std::vector<Grant> grants() const {
    if (rights_.empty() != groups_.empty()) throw UsageError("give --rights and --on together");
    std::uint32_t rights = 0;
    for (const std::string& right : rights_) {
      const auto* const known = std::ranges::find(access::kRightNames, right);
      if (known == access::kRightNames.end()) {
        throw UsageError(
            fmt::format("\"{}\" is no right: read, append, trim, status or admin", right));
      }
      rights |= 1u << (known - access::kRightNames.begin());
    }
    std::vector<Grant> all;
    for (const std::string& range : groups_) all.push_back(parse_range(range, rights));
    return all;
  }

  /// With a NAME only this user.
  void show(const client::AccessOutcome& outcome) const {
    Json users = Json::array();
    std::vector<std::vector<std::string>> rows{
        {"USER", "PASSWORD", "BYTES/S", "REQUESTS/S", "CONNECTIONS", "RIGHTS"}};
    for (const client::AccessOutcome::User& user : outcome.users) {
      if (!name_.empty() && user.name != name_) continue;
      users.push_back(user_json(user));
      rows.push_back(user_row(user));
    }
    if (json_) {
      const Json all{
          {"mode", mode_name(outcome.mode)}, {"revision", outcome.revision}, {"users", users}};
      fmt::print("{}\n", all.dump());
    } else if (action_ == "remove") {
      fmt::print("the user {} is removed\n", name_);
    } else {
      fmt::print("{}", table_text(rows));
    }
  }

  ClusterOptions cluster_;
  std::string action_, name_, password_file_;
  std::vector<std::string> rights_, groups_;
  UserLimits limits_;
  bool no_password_ = false, json_ = false;
};

}  // namespace

std::unique_ptr<Command> make_user_command() { return std::make_unique<UserCommand>(); }

}  // namespace sluice::tools
