// The class behind ListenerConnection. It applies the rules of shard/inbound/gate_login.cc.
#pragma once

#include <atomic>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "engine/access/guest.h"
#include "engine/listener/listener_connection.h"
#include "engine/listener/node_host.h"
#include "engine/tls/session.h"
#include "engine/tls/stream.h"

namespace sluice::listener {

class NodeConnection final : public ListenerConnection, private TlsSocket {
 public:
  NodeConnection(NodeHost& host, std::string address);
  ~NodeConnection() override;

  Transport begin(std::byte first) override;
  bool decrypt(std::span<const std::byte> received, std::string& plain,
               std::string& to_send) override;
  void encrypt(std::span<const std::byte> plain, std::string& to_send) override;
  Verdict scram(std::string_view message) override;
  void check_password(std::string_view user, std::string_view password,
                      std::function<void(const Verdict&)> done) override;
  bool has_logged_in() const override { return by_scram_ || (password_ && password_->is_right); }
  const Verdict& admit() override;
  const std::shared_ptr<const Caller>& caller() const override { return caller_; }
  std::uint64_t charge(std::uint32_t requests, std::size_t size_bytes,
                       std::uint64_t now_ns) override;
  void offer_protocols(std::span<const std::string> names) override {
    if (tls_) tls_->offer_protocols(names);
  }
  TlsSocket* take_socket(io::Io& io, io::Handle socket,
                         std::span<const std::byte> received) override;
  void allow_tls_1_2() override {
    if (tls_) tls_->allow_tls_1_2();
  }
  void use_certificate_acls() override { uses_certificate_acls_ = true; }
  Verdict scram_sha_512(std::string_view message) override;
  void use_foreign_tls(const std::shared_ptr<ssl_ctx_st>& context) override { foreign_ = context; }
  std::optional<std::string> common_name() const override {
    return tls_ ? tls_->common_name() : std::nullopt;
  }
  void vouch_for(std::string_view user) override { vouched_ = user; }
  std::string tls_problem() const override { return tls_ ? tls_->problem() : ""; }
  bool has_users() const override { return guest_ && !node_.policy()->state.mark.is_open(); }
  void issue_token(std::string_view user, std::string_view password,
                   const std::function<void(const Verdict&)>& done) override;
  TokenLogin accept_token(std::string_view token) override;
  void issue_token_while(const std::weak_ptr<const void>& request, std::string_view user,
                         std::string_view password,
                         const std::function<void(const Verdict&)>& done) override;

 private:
  /// A password on its way through the PasswordChecker.
  struct PasswordCheck {
    std::string user;
    std::shared_ptr<const access::Policy> policy;
    std::atomic<bool> is_right = false;
  };
  enum class Login : std::uint8_t { kNone, kBegun, kOver };

  void recv(io::Completion& done, std::span<std::byte> buffer) override {
    stream_->recv(done, buffer);
  }
  void send(io::Completion& done, std::span<const iovec> slices) override {
    stream_->send(done, slices);
  }
  void cancel_recv() override { stream_->cancel_recv(); }
  void move_to(io::Io& io) override { stream_->move_to(io); }
  void recv_rest(io::Completion& done, std::span<std::byte> buffer,
                 std::size_t lacking_bytes) override {
    stream_->recv(done, buffer, lacking_bytes);
  }

  void note_tls_problem();
  void take_output(std::string& to_send);
  [[nodiscard]] Verdict may_log_in(const access::Policy& policy, bool needs_tls) const;
  [[nodiscard]] Verdict refuse_login(std::string_view user, Verdict verdict) const;
  [[nodiscard]] Verdict refuse_scram(const access::State& users) const;
  /// With kOk, the text for `done` is a token.
  void verify(std::string_view user, std::string_view password,
              std::shared_ptr<const access::Policy> policy, std::weak_ptr<const void> request,
              const std::function<void(const Verdict&)>& done);
  [[nodiscard]] Verdict take_proof();
  [[nodiscard]] Verdict follow(const access::Policy& policy);
  void note_welcome();

  NodeHost& host_;
  access::NodeAccess& node_;
  const std::string address_;
  std::optional<access::Guest> guest_;  // nothing: the node checks and notes nothing
  std::shared_ptr<ssl_ctx_st> foreign_;
  std::optional<tls::Session> tls_;
  std::optional<tls::Stream> stream_;  // after take_socket()

  Login login_ = Login::kNone;
  bool by_scram_ = false;
  std::shared_ptr<PasswordCheck> password_;  // the only owner: the check ends with the connection
  std::string vouched_;                      // the user of a foreign certificate, or of `token_`
  std::string token_;                        // not empty: accept_token() has made this connection
  bool token_has_tls_ = false;
  bool uses_certificate_acls_ = false;

  std::optional<std::uint64_t> generation_;  // of the policy at the last admit()
  Verdict verdict_;
  std::shared_ptr<const Caller> caller_;
  std::shared_ptr<access::Allowance> allowance_;  // nullptr: no limits
  std::string counted_as_;                        // in NodeHost::enter(); empty: not counted
};

}  // namespace sluice::listener
