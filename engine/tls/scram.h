// A login by password: SCRAM-SHA-256 (RFC 5802, RFC 7677). The password never leaves the client.
// The server's side has SCRAM-SHA-512 too, for the clients of listeners.
// It runs inside TLS, without channel binding. A password is taken byte by byte, without SASLprep.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "wire/access_state.h"

namespace sluice::tls {

/// A client pays for them once, and a node never.
inline constexpr std::uint32_t kIterations = 100'000;

/// From the generator of OpenSSL.
void fill_random(std::span<std::uint8_t> bytes);
[[nodiscard]] std::string make_nonce();

/// Replaces the keys of one mechanism in `verifier`. False: the mechanism is unknown, or the salted
/// password has another size than its hash.
[[nodiscard]] bool set_credential(const CredentialChange& credential, access::Verifier& verifier);

/// A token stands for a password: USER.TIME.PROOF. As in SCRAM, the proof is the masked ClientKey,
/// so the stored users suffice to check a token, but not to make one.
struct Token {
  std::string user;
  std::uint64_t issued_s = 0;  // since 1970
};
/// Nothing: this is not the user's password. It takes as long as a client's login, for any name.
[[nodiscard]] std::optional<std::string> make_token(const Token& token, const std::string& password,
                                                    const access::State& users);
/// Nothing: the text was not made with the password that its user has now.
[[nodiscard]] std::optional<Token> read_token(std::string_view text, const access::State& users);

/// A password, and its keys for the salt that was used last.
class Password {
 public:
  /// `fallback` is another form in which it may have been stored; empty: there is none.
  explicit Password(std::string text, std::string fallback = {})
      : text_(std::move(text)), fallback_(std::move(fallback)) {}
  [[nodiscard]] const access::Verifier& verifier(const access::Salt& salt,
                                                 std::uint32_t iterations);
  /// With a random salt, and with the keys of SCRAM-SHA-512 too.
  [[nodiscard]] access::Verifier new_verifier();
  /// Belongs to the last verifier.
  [[nodiscard]] const access::Key& client_key() const { return client_key_; }

  [[nodiscard]] bool uses_fallback(const access::Salt& salt) const {
    return std::ranges::count(refused_, salt) != 0;
  }
  /// One form was refused with this salt, so verifier() uses the other one next. True if that is
  /// the fallback.
  [[nodiscard]] bool on_refused(const access::Salt& salt, bool was_fallback);

 private:
  std::string text_, fallback_;
  std::vector<access::Salt> refused_;
  access::Verifier verifier_;
  access::Key client_key_{};
};

class ScramClient {
 public:
  /// Precondition: is_plain_name(user).
  ScramClient(const std::string& user, std::string nonce);
  [[nodiscard]] std::string first() const { return "n,," + first_bare_; }
  /// The answer to the server's first message. Nothing: that breaks the protocol.
  [[nodiscard]] std::optional<std::string> last(std::string_view message, Password& password);
  [[nodiscard]] bool sent_last() const { return !expected_.empty(); }
  /// True if the server's last message proves that it has the verifier.
  [[nodiscard]] bool accepts(std::string_view message) const {
    return sent_last() && message == expected_;
  }
  /// The server refused the last message. True if a new login would try another form of the
  /// password.
  [[nodiscard]] bool may_try_again(Password& password) const {
    return sent_last() && password.on_refused(salt_, used_fallback_);
  }

 private:
  std::string nonce_, first_bare_, expected_;
  access::Salt salt_{};
  bool used_fallback_ = false;
};

class ScramServer {
 public:
  /// The answer to the client's first message. Nothing: that breaks the protocol. A name without a
  /// password gets an answer too, always with the same salt: strangers learn no names.
  [[nodiscard]] std::optional<std::string> first(std::string_view message,
                                                 const access::State& users,
                                                 std::string_view nonce);
  [[nodiscard]] bool sent_first() const { return !messages_.empty(); }
  /// The answer to the client's last message. Nothing: it does not prove the password that the user
  /// has now.
  [[nodiscard]] std::optional<std::string> last(std::string_view message,
                                                const access::State& users) const;
  /// As the client claims it.
  [[nodiscard]] const std::string& user() const { return user_; }
  /// Before first(): the last message may have the client's nonce twice, as older versions of
  /// librdkafka send it. The proof still covers the server's nonce.
  void accept_repeated_nonce() { accepts_repeated_ = true; }
  /// Before first(): the login is by SCRAM-SHA-512. A password without such keys counts as none.
  void use_sha_512() { uses_sha_512_ = true; }
  [[nodiscard]] bool uses_sha_512() const { return uses_sha_512_; }

 private:
  std::string user_;
  std::string messages_;  // the first two, as they are signed
  std::string expected_;  // the client's last one, without its proof
  std::string repeated_;  // the same with the client's nonce twice
  bool accepts_repeated_ = false;
  bool uses_sha_512_ = false;
};

}  // namespace sluice::tls
