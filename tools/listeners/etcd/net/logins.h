// Who calls on one connection: the user of its certificate, and those of its calls' tokens.
//
// A client without a certificate may log in later. So its connection stays open while the cluster
// refuses `anonymous`, and only its calls are refused. The same holds for a foreign certificate
// that is mapped to no user. Its client is not even `anonymous`, who has all rights in an open
// cluster.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "engine/listener/listener_connection.h"
#include "tools/listeners/etcd/net/session.h"

namespace sluice::etcd::net {

// etcd's clients log in again after these two.
inline constexpr std::string_view kUserIsEmpty = "etcdserver: user name is empty";
inline constexpr std::string_view kInvalidToken = "etcdserver: invalid auth token";

class Listener;

class Logins {
 public:
  /// The references must outlive it.
  Logins(Listener& listener, ListenerConnection& access) : listener_(listener), access_(access) {}

  /// Call it once, when the first plain bytes have arrived.
  void begin(bool has_tls);
  /// Returns the refusal of the whole connection, which is final.
  [[nodiscard]] const Peer::Refusal& admit() {
    if (refusal_.code != Code::kOk) return refusal_;
    may_log_in_ ? limit_stranger() : admit_own_user();
    return refusal_;
  }
  /// After admit(): returns the user of the calls without a token, or nullptr.
  [[nodiscard]] const std::shared_ptr<const Caller>& own_caller() const {
    if (refusal_.code != Code::kOk || !unmapped_.empty()) return kNoCaller;
    if (may_log_in_) (void)access_.admit();
    return access_.caller();
  }
  /// Returns true if the client has no user's certificate, and may send a password.
  [[nodiscard]] bool may_log_in() const { return may_log_in_; }
  /// Returns true if such a client gets etcd's answers before its login. Otherwise its calls are
  /// simply those of `anonymous`.
  [[nodiscard]] bool may_discover() const { return may_discover_; }
  [[nodiscard]] bool is_stranger() const {
    return refusal_.code != Code::kOk || (!has_logged_in_ && access_.caller() == nullptr);
  }
  [[nodiscard]] bool cluster_has_users() const { return access_.has_users(); }

  /// Passes a token to `done`, on the loop's thread, or ends the call.
  void authenticate(const CallPtr& call, std::string_view user, std::string_view password,
                    std::function<void(Call&, std::string_view token)> done);
  /// Sets Call::login from Call::token. An open cluster ignores tokens, as etcd does.
  /// `may_be_old`: an expired token counts for this call, and for no other.
  [[nodiscard]] Peer::Refusal take_token(Call& call, bool may_be_old = false);
  /// Returns the error for an open call whose caller() is nullptr.
  [[nodiscard]] Peer::Refusal why_refused(const Call& call);

  /// As ListenerConnection::charge(). The traffic counts for each user who is logged in here.
  [[nodiscard]] std::uint64_t charge(std::uint32_t requests, std::size_t size_bytes,
                                     std::uint64_t now_ns);
  /// Drops the logins that have ended. Returns false if the client should connect anew.
  [[nodiscard]] bool sweep();

 private:
  struct ByToken;

  void admit_own_user();
  void limit_stranger();
  [[nodiscard]] Peer::Refusal take_new_token(Call& call, std::string_view token, bool may_be_old);

  Listener& listener_;
  ListenerConnection& access_;
  Peer::Refusal refusal_;
  std::string
      unmapped_;  // why the client's certificate stands for no user; empty: it is mapped, or absent
  bool takes_passwords_ = false, may_log_in_ = false, needs_user_ = false, has_logged_in_ = false;
  bool may_discover_ = false;
  std::uint32_t stranger_check_count_ = 0, password_count_ = 0;
  std::uint64_t turned_away_ns_ = 0;  // when a call first lacked a login; 0: never
  std::vector<std::shared_ptr<ByToken>> logins_;
  const std::shared_ptr<Logins*> self_ = std::make_shared<Logins*>(this);  // for late answers
};

}  // namespace sluice::etcd::net
