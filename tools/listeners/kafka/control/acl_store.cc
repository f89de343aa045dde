#include "tools/listeners/kafka/control/acl_store.h"

#include <stdexcept>
#include <utility>

#include "tools/listeners/kafka/control/request_scope.h"

namespace sluice::kafka {

bool is_user_name(std::string_view name) {
  constexpr std::size_t kUserBytesMax = 64;
  constexpr std::string_view kOfNames =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-@";
  return !name.empty() && name.size() <= kUserBytesMax &&
         name.find_first_not_of(kOfNames) == std::string_view::npos;
}

void require_matchable(std::string_view principal) {
  const bool is_certificate = principal.starts_with(Principal::kCertificate);
  if (is_certificate) principal.remove_prefix(Principal::kCertificate.size());
  if (is_user_name(principal) && !(is_certificate && principal == kAnonymous)) return;
  throw Refusal(ErrorCode::kInvalidRequest,
                "no client can be this principal: use User:NAME, or User:CN=NAME without other "
                "parts of the subject. A name has 1 to 64 letters, digits, '.', '_', '-' and '@'");
}

// A client of the node has credentials in every mode but `open`.
AclStore::AclStore(const ClusterContext& context, std::string_view act, std::uint32_t operation,
                   std::size_t item_count)
    : context_(context),
      act_(act),
      is_open_(context.host.client_options().credentials.tls_dir.empty()) {
  constexpr std::size_t kItemCountMax = 10'000;
  const bool changes = operation == Acl::kAlter || operation == Acl::kAlterConfigs;
  // `status` is not enough to look: it never showed the users, and `anonymous` can have it.
  require_on_all(context.caller, act, Grant::kAdmin, operation);
  if (changes) require_users();
  if (changes && context.caller.user() == kAnonymous) {
    context.caller.note_refusal({act});
    throw Refusal(ErrorCode::kClusterAuthorizationFailed,
                  "a client without a login never changes ACLs, credentials or quotas");
  }
  if (item_count > kItemCountMax) {
    throw Refusal(ErrorCode::kInvalidRequest,
                  "a request can have at most " + std::to_string(kItemCountMax) + " items");
  }
}

void AclStore::require_users() const {
  if (!is_open_) return;
  throw Refusal(ErrorCode::kSecurityDisabled,
                "the cluster is open, so everybody may do everything: run 'sluice access both'");
}

client::AccessOutcome AclStore::read() const {
  return is_open_ ? client::AccessOutcome() : context_.calls.users();
}

bool AclStore::is_for_admin() const { return context_.caller.may_on_all_groups(Grant::kAdmin); }

PrincipalChange& AclStore::change(const std::string& name, std::string_view what) {
  constexpr std::size_t kDetailBytesMax = 4000;  // the audit log would cut a longer line
  const std::string text =
      "User:" + (name == Principal::kDefault ? "<default>" : name) + " " + std::string(what);
  if (details_.empty() || details_.back().size() + text.size() > kDetailBytesMax) {
    details_.push_back(text);
  } else {
    details_.back() += "; " + text;
  }
  return changes_.try_emplace(name, PrincipalChange{name}).first->second;
}

client::AccessOutcome AclStore::send() {
  client::AccessOptions options{.change = kChangePrincipals, .is_delegated = !is_for_admin()};
  for (auto& [name, change] : changes_) options.principals.push_back(std::move(change));
  try {
    return context_.calls.wait(context_.calls->access(std::move(options)));
  } catch (const std::runtime_error& error) {
    return {.code = Errc::kTimeout, .message = error.what(), .users = {}};
  }
}

void AclStore::commit() {
  if (changes_.empty()) return;
  const Caller& caller = context_.caller;
  std::size_t begun = 0;
  while (begun < details_.size() && caller.begin_change({act_, details_[begun]})) ++begun;
  client::AccessOutcome outcome{.code = Errc::kOverloaded,
                                .message = "the audit log takes no line now: try again later",
                                .users = {}};
  if (begun == details_.size()) outcome = send();
  for (std::size_t i = 0; i < begun; ++i) caller.end_change({act_, details_[i]}, outcome.code);
  if (outcome.code == Errc::kOk) return;
  throw Refusal(
      outcome.code == Errc::kInvalidRequest ? ErrorCode::kPolicyViolation
                                            : ErrorCode::kRequestTimedOut,
      outcome.message.empty()
          ? context_.calls->failure("the change", outcome.code, /*changes=*/true).error().message
          : outcome.message);
}

}  // namespace sluice::kafka
