#include "tools/listeners/etcd/net/logins.h"

#include <algorithm>
#include <ctime>
#include <utility>

#include "tools/listeners/etcd/net/listener.h"

namespace sluice::etcd::net {
namespace {

using Verdict = ListenerConnection::Verdict;

// Of one connection.
constexpr std::size_t kLoginsMax = 64;
constexpr std::uint32_t kPasswordsMax = 32;  // that wait to be verified
/// A call is checked one to five times.
constexpr std::uint32_t kStrangerChecksMax = 1024, kStrangerChecksWhenTightMax = 32;
/// A refusal of `anonymous` is final, and the cluster's mode is not.
constexpr std::uint64_t kTurnedAwayNs = 10'000 * kMsNs;

constexpr std::string_view kLoginFailed =
    "etcdserver: authentication failed, invalid user ID or password";
constexpr const char* kPasswordNeedsTls =
    "passwords and tokens need https, or a node with --allow-passwords-without-tls";

Peer::Refusal token_refusal(const Verdict& verdict = {Errc::kForbidden}) {
  if (verdict.code == Errc::kOverloaded) return {Code::kUnavailable, verdict.text};
  return {Code::kUnauthenticated, std::string(kInvalidToken)};
}

std::string why_unmapped(std::string_view name) {
  if (name.empty()) {
    return "the certificate has no common name, or several: log in with a password, or pass "
           "--client-cert-user =anonymous";
  }
  std::string shown(name.substr(0, 64));
  std::ranges::replace_if(shown, [](char letter) { return letter < ' ' || letter > '~'; }, '?');
  return "--client-cert-user has no user for the common name \"" + shown + "\"";
}

}  // namespace

/// All tokens of a user share one login, because Go's client gets a new one for each stream.
struct Logins::ByToken final : Login {
  const std::shared_ptr<const Caller>& caller() override {
    (void)access->admit();
    return access->caller();
  }

  std::unique_ptr<ListenerConnection> access;
  std::optional<std::string> token;  // the last one, unless that had expired
  auth::TokenUses::Use use;
};

// --- the connection's own user -----------------------------------------------------------------

void Logins::begin(bool has_tls) {
  const ListenerOptions& options = listener_.options();
  const std::optional<std::string> name = access_.common_name();
  takes_passwords_ = has_tls || options.auth.takes_passwords_without_tls;
  needs_user_ = options.needs_certificate;
  may_log_in_ = takes_passwords_ && !name && !needs_user_;
  may_discover_ = may_log_in_ && options.auth.allows_discovery;
  if (!name || options.auth.files.chain.empty()) return;

  const auto mapped = options.auth.users.find(*name);
  if (mapped == options.auth.users.end()) {
    unmapped_ = why_unmapped(*name);
    if (!cluster_has_users()) refusal_ = {Code::kUnauthenticated, unmapped_};
    may_log_in_ = true;
    may_discover_ = options.auth.allows_discovery;
  } else if (mapped->second == kAnonymous) {
    may_log_in_ = may_discover_ = true;
    needs_user_ = false;
  } else {
    access_.vouch_for(mapped->second);
  }
}

void Logins::admit_own_user() {
  if (const Verdict& verdict = access_.admit(); verdict.code != Errc::kOk) {
    refusal_ = {verdict.code == Errc::kForbidden ? Code::kUnauthenticated : Code::kUnavailable,
                verdict.text};
  } else if (needs_user_ && access_.caller()->user() == kAnonymous) {
    refusal_ = {Code::kUnauthenticated, "this port needs the certificate of a user"};
  }
}

/// A client that never logs in must not hold much memory.
void Logins::limit_stranger() {
  if (!is_stranger()) return;
  const bool is_tight = listener_.memory().is_tight();
  if (++stranger_check_count_ > (is_tight ? kStrangerChecksWhenTightMax : kStrangerChecksMax) &&
      own_caller() == nullptr)
    refusal_ = {Code::kUnavailable, "the connection has made too many calls without a login"};
}

Peer::Refusal Logins::why_refused(const Call& call) {
  if (refusal_.code != Code::kOk) return refusal_;
  if (call.login) return token_refusal(static_cast<ByToken&>(*call.login).access->admit());
  const Verdict verdict =
      unmapped_.empty() ? access_.admit() : Verdict{Errc::kForbidden, unmapped_};
  if (verdict.code == Errc::kOverloaded) return refusal_ = {Code::kUnavailable, verdict.text};
  const bool is_first = turned_away_ns_ == 0;
  if (is_first) turned_away_ns_ = listener_.io().now_ns();
  if (may_discover_ && is_first && !unmapped_.empty()) call.peer().note(unmapped_);
  if (may_discover_) return {Code::kInvalidArgument, std::string(kUserIsEmpty)};
  if (is_first) {
    call.peer().note(
        verdict.text +
        ". If it logs in later, as Patroni does, pass --allow-discovery-without-login");
  }
  return {Code::kUnauthenticated, verdict.text};
}

// --- passwords and tokens ----------------------------------------------------------------------

void Logins::authenticate(const CallPtr& call, std::string_view user, std::string_view password,
                          std::function<void(Call&, std::string_view)> done) {
  if (!cluster_has_users())
    return call->finish(Code::kFailedPrecondition, "etcdserver: authentication is not enabled");
  if (!takes_passwords_) return call->finish(Code::kFailedPrecondition, kPasswordNeedsTls);
  if (password_count_ == kPasswordsMax)
    return call->finish(Code::kUnavailable, "too many passwords wait to be verified: try again");
  ++password_count_;
  // Another thread destroys this function, so it must not own the call.
  const auto answer = [weak_self = std::weak_ptr(self_), weak_call = std::weak_ptr(call),
                       on_token = std::move(done)](const Verdict& verdict) {
    if (const auto self = weak_self.lock()) {
      --(*self)->password_count_;
      (*self)->has_logged_in_ |= verdict.code == Errc::kOk;
    }
    const CallPtr asker = weak_call.lock();
    if (!asker) return;
    if (verdict.code == Errc::kOk) return on_token(*asker, verdict.text);
    if (verdict.code == Errc::kOverloaded) return asker->finish(Code::kUnavailable, verdict.text);
    asker->finish(Code::kInvalidArgument, kLoginFailed);
  };
  access_.issue_token_while(call->while_open(), user, password,
                            [answer, mailbox = listener_.mailbox()](const Verdict& verdict) {
                              mailbox->post([answer, verdict] { answer(verdict); });
                            });
}

Peer::Refusal Logins::take_token(Call& call, bool may_be_old) {
  std::string_view token = call.token;
  if (constexpr std::string_view kScheme = "Bearer "; token.starts_with(kScheme))
    token.remove_prefix(kScheme.size());
  const std::uint64_t now_ns = listener_.io().now_ns();
  for (const auto& login : logins_) {
    if (login->token != token || !login->caller()) continue;
    if (listener_.token_uses().has_expired(login->use, now_ns)) break;
    *login->use = now_ns;
    call.login = login;
    return {};
  }
  // A proxy may add a header of another scheme, such as "Basic ...".
  if (token.contains(' ') || !cluster_has_users()) return {};
  if (!takes_passwords_) return {Code::kFailedPrecondition, kPasswordNeedsTls};
  return take_new_token(call, token, may_be_old);
}

Peer::Refusal Logins::take_new_token(Call& call, std::string_view token, bool may_be_old) {
  ListenerConnection::TokenLogin accepted = access_.accept_token(token);
  if (accepted.code != Errc::kOk)
    return token_refusal({accepted.code, "this node waits for the newest users: try again"});
  const auto now_s = static_cast<std::uint64_t>(std::time(nullptr));
  auth::TokenUses::Use use = listener_.token_uses().use(
      std::string(token), now_s - std::min(now_s, accepted.issued_s), listener_.io().now_ns());
  if (!use && !may_be_old) return token_refusal();

  std::erase_if(logins_, [](const auto& each) { return !each->caller(); });
  auto login = std::ranges::find(logins_, std::string_view(accepted.user),
                                 [](const auto& each) { return each->access->caller()->user(); });
  if (login == logins_.end()) {
    if (logins_.size() == kLoginsMax)
      std::erase_if(logins_, [](const auto& each) { return each.use_count() == 1; });
    if (logins_.size() == kLoginsMax)
      return {Code::kResourceExhausted, "a connection has calls of at most 64 users at a time"};
    if (const Verdict& verdict = accepted.access->admit(); verdict.code != Errc::kOk)
      return token_refusal(verdict);
    login = logins_.insert(logins_.end(), std::make_shared<ByToken>());
    (*login)->access = std::move(accepted.access);
  }
  (*login)->token = use ? std::optional<std::string>(token) : std::nullopt;
  (*login)->use = use ? std::move(use) : std::make_shared<std::uint64_t>(listener_.io().now_ns());
  call.login = *login;
  has_logged_in_ = true;
  return {};
}

std::uint64_t Logins::charge(std::uint32_t requests, std::size_t size_bytes, std::uint64_t now_ns) {
  if (logins_.empty()) return access_.charge(requests, size_bytes, now_ns);
  const Caller* own = access_.caller().get();
  std::uint64_t ready_ns = 0;
  for (const auto& login : logins_) {
    ready_ns = std::max(ready_ns, login->access->charge(requests, size_bytes, now_ns));
    const Caller* const other = login->access->caller().get();
    if (own != nullptr && other != nullptr && other->user() == own->user()) own = nullptr;
  }
  if (own == nullptr || own->user() == kAnonymous) return ready_ns;
  return std::max(ready_ns, access_.charge(requests, size_bytes, now_ns));
}

bool Logins::sweep() {
  const std::uint64_t now_ns = listener_.io().now_ns();
  std::erase_if(logins_, [&](const std::shared_ptr<ByToken>& login) {
    if (login.use_count() > 1) *login->use = now_ns;  // It has an open call.
    if (login->caller()) return listener_.token_uses().has_expired(login->use, now_ns);
    has_logged_in_ = false;
    return true;
  });
  has_logged_in_ |= !logins_.empty();
  if (has_logged_in_) stranger_check_count_ = 0;
  if (!logins_.empty() || password_count_ > 0) turned_away_ns_ = 0;
  return turned_away_ns_ == 0 || now_ns - turned_away_ns_ < kTurnedAwayNs;
}

}  // namespace sluice::etcd::net
