// DescribeUserScramCredentials and AlterUserScramCredentials.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "tools/listeners/kafka/control/acl_requests.h"
#include "tools/listeners/kafka/control/acl_store.h"

namespace sluice::kafka {
namespace {

using ScramMechanism = CredentialChange::Mechanism;
using StoredUser = client::AccessOutcome::User;

/// One item of a request.
struct WantedCredential {
  std::int8_t mechanism = 0;
  const AlterUserScramCredentialsRequest::Upsertion* upsertion = nullptr;  // nullptr: a deletion
};

const StoredUser* find_user(const client::AccessOutcome& store, std::string_view name) {
  const auto at = std::ranges::lower_bound(store.users, name, std::less(), &StoredUser::name);
  return at != store.users.end() && at->name == name ? &*at : nullptr;
}

/// 0: there is no such credential.
std::uint32_t iterations_of(const StoredUser* user, ScramMechanism mechanism) {
  if (user == nullptr) return 0;
  return mechanism == ScramMechanism::kSha256 ? user->sha_256_iterations : user->sha_512_iterations;
}

/// The leader of group 0 checks these rules again, but it could only refuse the whole request.
void check_user(std::string_view name, const StoredUser* user, bool is_for_admin) {
  if (!is_user_name(name)) {
    throw Refusal(ErrorCode::kUnacceptableCredential,
                  "a user's name has 1 to 64 letters, digits, '.', '_', '-' and '@'");
  }
  if (name == kAnonymous)
    throw Refusal(ErrorCode::kUnacceptableCredential, "the user anonymous has no password");
  const auto is_foreign = [](const NameGrant& grant) {
    return grant.kind > NameKind::kTransactionalId;
  };
  if (!is_for_admin && user != nullptr &&
      (!user->grants.empty() || std::ranges::any_of(user->name_grants, is_foreign))) {
    throw Refusal(ErrorCode::kClusterAuthorizationFailed,
                  user->name +
                      " has rights beyond Kafka's port, so only an admin of all groups can change "
                      "its credentials");
  }
}

CredentialChange checked_credential(const WantedCredential& wanted, const StoredUser* user) {
  constexpr std::int32_t kIterationsLeast = 4'096, kIterationsMax = 16'384;  // as in Kafka
  const auto mechanism = static_cast<ScramMechanism>(wanted.mechanism);
  if (mechanism != ScramMechanism::kSha256 && mechanism != ScramMechanism::kSha512) {
    throw Refusal(ErrorCode::kUnsupportedSaslMechanism,
                  "the mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512");
  }
  if (wanted.upsertion == nullptr) {
    if (iterations_of(user, mechanism) != 0) return {mechanism};
    throw Refusal(ErrorCode::kResourceNotFound, "the user has no credential of this mechanism");
  }
  const auto& given = *wanted.upsertion;
  const auto refuse = [](const char* why) {
    return Refusal(ErrorCode::kUnacceptableCredential, why);
  };
  if (given.iterations < kIterationsLeast || given.iterations > kIterationsMax)
    throw refuse("a credential has 4,096 to 16,384 iterations");
  if (given.salt.empty() || given.salt.size() > CredentialChange::kSaltBytesMax)
    throw refuse("a salt has 1 to 256 bytes");
  if (given.salted_password.size() != (mechanism == ScramMechanism::kSha256 ? 32u : 64u))
    throw refuse("the salted password must have the size of the mechanism's hash");
  return {mechanism, static_cast<std::uint32_t>(given.iterations), given.salt,
          given.salted_password};
}

/// Adds all changes of one user to the store, or throws Refusal.
void change_credentials(AclStore& store, const std::string& name, const StoredUser* user,
                        const std::vector<WantedCredential>& items) {
  check_user(name, user, store.is_for_admin());
  std::vector<CredentialChange> changes;
  std::string what;
  for (const WantedCredential& item : items) {
    CredentialChange change = checked_credential(item, user);
    if (std::ranges::count(changes, change.mechanism, &CredentialChange::mechanism) > 0)
      throw Refusal(ErrorCode::kDuplicateResource, "a request can change a credential only once");
    what.append(what.empty() ? "" : ", ").append(change.iterations != 0 ? "set" : "delete");
    what += change.mechanism == ScramMechanism::kSha256 ? " SCRAM-SHA-256" : " SCRAM-SHA-512";
    changes.push_back(std::move(change));
  }
  store.change(name, what).credentials = std::move(changes);
}

std::map<std::string, std::vector<WantedCredential>> by_user(
    const AlterUserScramCredentialsRequest& request) {
  std::map<std::string, std::vector<WantedCredential>> users;
  for (const auto& item : request.deletions) users[item.name].push_back({item.mechanism});
  for (const auto& item : request.upsertions) users[item.name].push_back({item.mechanism, &item});
  return users;
}

}  // namespace

DescribeUserScramCredentialsResponse serve(const DescribeUserScramCredentialsRequest& request,
                                           const ClusterContext& context) {
  const std::size_t asked_count = request.users ? request.users->size() : 0;
  const client::AccessOutcome store =
      AclStore(context, "kafka_describe_credentials", Acl::kDescribe, asked_count).read();
  std::map<std::string, std::size_t> counts;
  for (std::size_t i = 0; i < asked_count; ++i) ++counts[(*request.users)[i].name];
  for (const StoredUser& user : store.users) {
    if (asked_count == 0 && user.has_password) counts[user.name] = 1;
  }
  DescribeUserScramCredentialsResponse response;
  for (const auto& [name, count] : counts) {
    auto& result = response.results.emplace_back(name);
    const StoredUser* const user = find_user(store, name);
    if (count > 1) {
      refuse_item(result, {ErrorCode::kDuplicateResource, "the request names this user twice"});
    } else if (user == nullptr || !user->has_password) {
      refuse_item(result, {ErrorCode::kResourceNotFound, "the user has no credential"});
    } else {
      for (const ScramMechanism mechanism : {ScramMechanism::kSha256, ScramMechanism::kSha512}) {
        if (const auto iterations = static_cast<std::int32_t>(iterations_of(user, mechanism)))
          result.credentials.push_back({static_cast<std::int8_t>(mechanism), iterations});
      }
    }
  }
  return response;
}

AlterUserScramCredentialsResponse serve(const AlterUserScramCredentialsRequest& request,
                                        const ClusterContext& context) {
  constexpr std::string_view kAct = "kafka_alter_credentials";
  AclStore store(context, kAct, Acl::kAlter, request.deletions.size() + request.upsertions.size());
  const client::AccessOutcome before = store.read();
  AlterUserScramCredentialsResponse response;
  for (const auto& [name, items] : by_user(request)) {
    auto& result = response.results.emplace_back(name);
    try {
      change_credentials(store, name, find_user(before, name), items);
    } catch (const Refusal& why) {
      if (why.code == ErrorCode::kClusterAuthorizationFailed)
        context.caller.note_refusal({kAct, name});
      refuse_item(result, why);
    }
  }
  store.commit();
  return response;
}

AlterUserScramCredentialsResponse refusal(const AlterUserScramCredentialsRequest& request,
                                          const Refusal& why) {
  AlterUserScramCredentialsResponse response;
  for (const auto& [name, items] : by_user(request))
    response.results.push_back({name, why.code, why.what()});
  return response;
}

}  // namespace sluice::kafka
