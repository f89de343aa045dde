// sluice user: the users of a cluster, their rights and their limits.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "engine/access/changes.h"
#include "engine/access/principals.h"
#include "engine/tls/scram.h"
#include "tools/cli/errors.h"
#include "tools/cli/json.h"
#include "tools/cli/sizes.h"
#include "tools/cli/table.h"
#include "tools/client/members.h"
#include "tools/commands/commands.h"
#include "tools/commands/kept_rights.h"
#include "wire/access_keys.h"
#include "wire/certificate_name.h"
#include "wire/group_names.h"
#include "wire/printable.h"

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

/// An option with names of one kind.
struct NameOption {
  NameKind kind;
  const char* name;
  std::uint32_t rights;  // that mean something for this kind
  const char* help;
};
constexpr std::array kNameOptions = {
    NameOption{NameKind::kTopic, "on-topics", Grant::kAnyRight,
               "the topics of --rights at Kafka's port: orders, 'billing-*' or '*'"},
    NameOption{NameKind::kConsumerGroup, "on-consumer-groups",
               Grant::kRead | Grant::kStatus | Grant::kAdmin,
               "the same for Kafka's consumer groups; they have read, status and admin"},
    NameOption{NameKind::kTransactionalId, "on-transactional-ids", Grant::kAppend | Grant::kAdmin,
               "the same for Kafka's transactional ids; they have append and admin"},
    NameOption{
        access::kKeyKind, "on-keys", Grant::kRead | Grant::kAppend,
        "the keys of --rights at etcd's ports: /config or '/app/*'; they have read and append"},
    NameOption{
        NameKind::kLog, "on-logs", Grant::kAnyRight | Grant::kCreate,
        "the logs of --rights by name: orders, 'acme/*' or '*'; they also have create, which "
        "creates and deletes them"},
};

/// "orders", "billing-*" or "*".
NameGrant parse_name(const NameOption& option, std::string_view text, std::uint32_t rights) {
  constexpr std::string_view kOfTopics =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
  const auto refuse = [&](std::string_view why) {
    throw UsageError(fmt::format("--{}: \"{}\" {}", option.name, printable(text, 80), why));
  };
  const bool is_prefix = text.ends_with('*');
  const std::string_view name = text.substr(0, text.size() - (is_prefix ? 1 : 0));
  if (name.contains('*')) refuse("has a * before its end: give a name, or a prefix with one *");
  if (name.size() > NameGrant::kNameBytesMax) refuse("has more than 255 bytes: give a prefix");
  if (option.kind == NameKind::kTopic &&
      name.find_first_not_of(kOfTopics) != std::string_view::npos)
    refuse("fits no topic: their names have letters, digits, '.', '_' and '-'");
  if (option.kind == NameKind::kLog && !(is_prefix ? is_name_prefix(name) : is_group_name(name)))
    refuse("is neither the name of a log, nor a prefix such as 'acme/*'");
  if ((rights & option.rights) == 0) refuse("can have none of these --rights");
  if (option.kind == access::kKeyKind && (rights & ~option.rights) != 0)
    refuse("can have only read and append: give the other --rights with --on, in another command");
  return {rights & option.rights, option.kind, std::string(name), is_prefix};
}

Json rights_json(std::uint32_t rights) {
  Json names = Json::array();
  for (std::size_t bit = 0; bit < access::kRightNames.size(); ++bit) {
    if ((rights >> bit & 1) != 0) names.push_back(access::kRightNames[bit]);
  }
  return names;
}

Json user_json(const client::AccessOutcome::User& user) {
  Json grants = Json::array(), name_grants = Json::array();
  for (const Grant& grant : user.grants) {
    grants.push_back(
        Json{{"rights", rights_json(grant.rights)}, {"first", grant.first}, {"last", grant.last}});
  }
  for (const NameGrant& grant : user.name_grants) {
    name_grants.push_back(Json{{"rights", rights_json(grant.rights)},
                               {"kind", access::name_of(grant.kind)},
                               {"name", printable(grant.name, kNoticeBytesMax)},
                               {"is_prefix", grant.is_prefix}});
    if (grant.count_max != 0) name_grants.back()["logs_max"] = grant.count_max;
  }
  return {{"name", user.name},
          {"has_password", user.has_password},
          {"grants", grants},
          {"bytes_per_s", user.limits.bytes_per_s},
          {"requests_per_s", user.limits.requests_per_s},
          {"connections", user.limits.connections},
          {"name_grants", name_grants},
          {"has_scram_sha_512", user.has_sha_512},
          {"scram_sha_256_iterations", user.sha_256_iterations},
          {"scram_sha_512_iterations", user.sha_512_iterations}};
}

Json principal_json(const Principal& principal) {
  Json acls = Json::array(), quotas = Json::object();
  for (const Acl& acl : principal.acls) {
    acls.push_back(Json{{"operations", access::operation_names(acl.operations)},
                        {"resource", access::name_of(acl.resource)},
                        {"name", printable(acl.name, kNoticeBytesMax)},
                        {"is_prefix", acl.is_prefix}});
  }
  for (std::size_t i = 0; i < Quotas::kNames.size(); ++i) {
    if (principal.quotas.values[i] != 0)
      quotas[std::string(Quotas::kNames[i])] = principal.quotas.values[i];
  }
  return {{"name", printable(principal.name, kNoticeBytesMax)}, {"acls", acls}, {"quotas", quotas}};
}

std::vector<std::string> principal_row(const Principal& principal) {
  std::string acls;
  for (const Acl& acl : principal.acls) acls += (acls.empty() ? "" : "; ") + access::describe(acl);
  const std::string quotas = access::describe(principal.quotas, /*is_change=*/false);
  return {principal.name == Principal::kDefault ? "<default>"
                                                : printable(principal.name, kNoticeBytesMax),
          quotas.empty() ? "-" : quotas, acls.empty() ? "-" : acls};
}

/// Returns true if the ACLs and quotas of a principal count for this user. Empty: for any user.
bool counts_for(const Principal& principal, const std::string& user) {
  return user.empty() || access::holder_of(principal) == user ||
         principal.name == Principal::kEverybody || principal.name == Principal::kDefault;
}

std::vector<std::string> user_row(const client::AccessOutcome::User& user) {
  const auto limit = [](std::uint64_t value) { return value == 0 ? "-" : std::to_string(value); };
  std::string rights;
  for (const Grant& grant : user.grants)
    rights += (rights.empty() ? "" : "; ") + access::describe(grant);
  for (const NameGrant& grant : user.name_grants)
    rights += (rights.empty() ? "" : "; ") + access::describe(grant);
  return {user.name,
          user.has_password ? "yes" : "no",
          limit(user.limits.bytes_per_s),
          limit(user.limits.requests_per_s),
          limit(user.limits.connections),
          rights.empty() ? "-" : rights};
}

/// In the mode `both`, everybody has the rights of anonymous.
void fail_if_anonymous_has_rights(const std::string& removed,
                                  const client::AccessOutcome& outcome) {
  if (outcome.mode != AccessMode::kBoth) return;
  for (const client::AccessOutcome::User& user : outcome.users) {
    if (user.name != kAnonymous || (user.grants.empty() && user.name_grants.empty())) continue;
    throw Failure(
        fmt::format("{} still has the rights of anonymous, until 'sluice user revoke anonymous' or "
                    "'sluice access secure'",
                    removed));
  }
}

/// Certificates have their time in seconds, and the nodes refuse those of a removal's second.
void await_next_second() {
  using namespace std::chrono_literals;
  constexpr auto kTick = 20ms;  // time(2), by which OpenSSL dates them, is up to a tick behind
  std::this_thread::sleep_for(1s - std::chrono::system_clock::now().time_since_epoch() % 1s +
                              kTick);
}

/// This command does not know which group has the store. It is never group 0.
void warn_of_all_keys(const client::AccessOptions& change, const client::AccessOutcome& outcome) {
  const auto user =
      std::ranges::find(outcome.users, change.user, &client::AccessOutcome::User::name);
  const auto keys = std::ranges::find(change.name_grants, access::kKeyKind, &NameGrant::kind);
  if (user == outcome.users.end() || keys == change.name_grants.end()) return;
  for (const Grant& grant : user->grants) {
    if (grant.last == 0 || (grant.rights & (keys->rights | Grant::kAdmin)) == 0) continue;
    fmt::print(stderr, "{} also has '{}', which covers all keys of a store in these groups\n",
               change.user, access::describe(grant));
  }
}

/// Only a new password can give them the verifier.
void warn_of_old_passwords(const std::string& name, const client::AccessOutcome& outcome) {
  std::vector<std::string_view> names;
  for (const client::AccessOutcome::User& user : outcome.users) {
    // Kafka's requests set each mechanism by itself, and with fewer iterations.
    if (user.sha_256_iterations == tls::kIterations && !user.has_sha_512 &&
        (name.empty() || user.name == name))
      names.push_back(user.name);
  }
  if (names.empty()) return;
  fmt::print(stderr,
             "no SCRAM-SHA-512 at Kafka's port for {}: set the password "
             "again with 'sluice user password'. It may be the same one\n",
             fmt::join(names, ", "));
}

class UserCommand : public Command {
 public:
  const char* name() const override { return "user"; }
  const char* summary() const override {
    return "Shows and changes the users of a cluster, with their rights and quotas.";
  }

  void declare(OptionSet& options) override {
    constexpr Limits kRange{0, std::uint64_t{1} << 50};
    cluster_.declare(options);
    cluster_.from_operator = true;
    cluster_.declare_timeout(options);
    options.positional("ACTION", action_, "list, add, remove, grant, revoke, limit or password");
    options.require("ACTION");
    options.positional("NAME", name_, "the name of the user");
    options.list("rights", rights_, "RIGHT,...",
                 "add, grant, revoke: read, append, trim, status, admin or create");
    options.list("on", groups_, "GROUPS,...", "the groups of --rights: 3, 3-5, 3- or all");
    for (std::size_t i = 0; i < kNameOptions.size(); ++i)
      options.list(kNameOptions[i].name, names_[i], "NAME,...", kNameOptions[i].help);
    options.number(
        "logs-max", logs_max_, {0, 0xFFFF'FFFF},
        "add, grant: the right create ends while so many logs have the prefix; 0: no limit");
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
    client::AccessOptions change{.change = action->kind, .user = name_};
    add_grants(change);
    const UserLimits untouched = change.limits;
    if (options.given("bytes-per-s")) change.limits.bytes_per_s = limits_.bytes_per_s;
    if (options.given("requests-per-s")) change.limits.requests_per_s = limits_.requests_per_s;
    if (options.given("connections")) change.limits.connections = limits_.connections;
    expect(action->has_rights, !rights_.empty(), "--rights with --on");
    expect(action->has_limits, change.limits != untouched,
           "--bytes-per-s, --requests-per-s or --connections");
    expect(action->has_password, no_password_ || !password_file_.empty(),
           "--new-password-file or --no-password");
    if (!password_file_.empty()) {
      if (no_password_)
        throw UsageError("--new-password-file and --no-password exclude each other");
      change.password = read_new_password(password_file_);
    }
    Link link(cluster_);
    const client::AccessOutcome outcome = ask_access(link, change);
    show(outcome);
    if (change.change == AccessChangeKind::kRevoke) {
      if (const std::string why = why_right_stays(link, change, outcome); !why.empty())
        throw Failure(why);
    }
    if (change.change == AccessChangeKind::kRemove) {
      await_next_second();
      fail_if_anonymous_has_rights(name_, outcome);
    }
    if (change.change != AccessChangeKind::kRevoke) warn_of_all_keys(change, outcome);
    if (!json_ && (action->kind == AccessChangeKind::kNone || !change.password.empty()))
      warn_of_old_passwords(name_, outcome);
    return kExitOk;
  }

 private:
  void expect(bool wanted, bool given, std::string_view what) const {
    if (wanted == given || action_ == "add") return;
    throw UsageError(fmt::format("'{}' {} {}", action_, wanted ? "needs" : "takes no", what));
  }

  void add_grants(client::AccessOptions& change) const {
    const bool has_names =
        std::ranges::any_of(names_, [](const auto& list) { return !list.empty(); });
    if (rights_.empty() != (groups_.empty() && !has_names)) {
      throw UsageError(
          "give --rights and --on together; --on-topics, --on-consumer-groups, "
          "--on-transactional-ids, --on-keys and --on-logs can stand for --on");
    }
    std::uint32_t rights = 0;
    for (const std::string& right : rights_) {
      const auto* const known = std::ranges::find(access::kRightNames, right);
      if (known == access::kRightNames.end()) {
        throw UsageError(
            fmt::format("\"{}\" is no right: read, append, trim, status, admin or create", right));
      }
      rights |= 1u << (known - access::kRightNames.begin());
    }
    for (const std::string& range : groups_) change.grants.push_back(parse_range(range, rights));
    for (std::size_t i = 0; i < kNameOptions.size(); ++i) {
      for (const std::string& text : names_[i])
        change.name_grants.push_back(parse_name(kNameOptions[i], text, rights));
    }
    const bool has_logs =
        std::ranges::count(change.name_grants, NameKind::kLog, &NameGrant::kind) > 0;
    if ((rights & Grant::kCreate) != 0 && (!has_logs || !groups_.empty()))
      throw UsageError("the right create is for names: give --on-logs 'PREFIX/*', and no --on");
    if (logs_max_ == 0) return;
    if (!has_logs || (rights & (Grant::kCreate | Grant::kAdmin)) == 0 || action_ == "revoke")
      throw UsageError("--logs-max goes with --rights create and --on-logs, for add and grant");
    for (NameGrant& grant : change.name_grants) {
      if (grant.kind == NameKind::kLog && grant.is_prefix) grant.count_max = logs_max_;
    }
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
    Json principals = Json::array();
    std::vector<std::vector<std::string>> principal_rows{{"KAFKA PRINCIPAL", "QUOTAS", "ACLS"}};
    for (const Principal& principal : outcome.principals) {
      if (!counts_for(principal, name_)) continue;
      principals.push_back(principal_json(principal));
      principal_rows.push_back(principal_row(principal));
    }
    if (json_) {
      const Json all{{"mode", mode_name(outcome.mode)},
                     {"revision", outcome.revision},
                     {"users", users},
                     {"principals", principals}};
      fmt::print("{}\n", all.dump());
    } else if (action_ == "remove") {
      fmt::print("the user {} is removed\n", name_);
    } else {
      fmt::print("{}", table_text(rows));
      if (!principals.empty()) fmt::print("\n{}", table_text(principal_rows));
    }
  }

  ClusterOptions cluster_;
  std::string action_, name_, password_file_;
  std::vector<std::string> rights_, groups_;
  std::array<std::vector<std::string>, kNameOptions.size()> names_;
  UserLimits limits_;
  std::uint32_t logs_max_ = 0;
  bool no_password_ = false, json_ = false;
};

}  // namespace

std::unique_ptr<Command> make_user_command() { return std::make_unique<UserCommand>(); }

}  // namespace sluice::tools
