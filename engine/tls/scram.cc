#include "engine/tls/scram.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "engine/tls/base64.h"
#include "wire/certificate_name.h"
#include "wire/check.h"

namespace sluice::tls {
namespace {

using access::Key;
using access::LongKey;
constexpr std::size_t kMessageBytesMax = 512;

const std::uint8_t* bytes_of(std::string_view text) {
  return reinterpret_cast<const std::uint8_t*>(text.data());
}

/// The size of a key says which mechanism it belongs to.
const EVP_MD* hash_of(const Key&) { return EVP_sha256(); }
const EVP_MD* hash_of(const LongKey&) { return EVP_sha512(); }

template <class AnyKey>
AnyKey hmac(const AnyKey& key, std::string_view text) {
  AnyKey result{};
  SLUICE_CHECK(HMAC(hash_of(key), key.data(), sizeof key, bytes_of(text), text.size(),
                    result.data(), nullptr) != nullptr);
  return result;
}

template <class AnyKey>
AnyKey digest(const AnyKey& key) {
  AnyKey result{};
  SLUICE_CHECK(EVP_Digest(key.data(), key.size(), result.data(), nullptr, hash_of(key), nullptr) ==
               1);
  return result;
}

template <class AnyKey>
AnyKey salted_password(const std::string& text, const access::Salt& salt,
                       std::uint32_t iterations) {
  AnyKey salted{};
  SLUICE_CHECK(PKCS5_PBKDF2_HMAC(text.data(), static_cast<int>(text.size()), salt.data(),
                                 static_cast<int>(salt.size()), static_cast<int>(iterations),
                                 hash_of(salted), sizeof salted, salted.data()) == 1);
  return salted;
}

template <class AnyKey>
AnyKey exclusive_or(AnyKey one, const AnyKey& other) {
  std::ranges::transform(one, other, one.begin(), std::bit_xor<std::uint8_t>());
  return one;
}

std::string base64(std::span<const std::uint8_t> bytes) {
  return base64_encode({reinterpret_cast<const char*>(bytes.data()), bytes.size()});
}

/// False unless the text is exactly that of so many bytes.
bool from_base64(std::string_view text, std::span<std::uint8_t> bytes) {
  const std::string decoded = base64_decode(text).value_or("");
  if (decoded.size() == bytes.size()) std::ranges::copy(decoded, bytes.begin());
  return decoded.size() == bytes.size();
}

/// Empty: the text is malformed.
access::Salt salt_from_base64(std::string_view text) {
  access::Salt salt((text.find_last_not_of('=') + 1) * 3 / 4);
  return !salt.empty() && from_base64(text, salt) ? salt : access::Salt{};
}

/// Takes "NAME=VALUE," from the front, and returns the value. Empty: something else is there.
std::string_view take_attribute(std::string_view& rest, char name) {
  if (rest.size() < 2 || rest[0] != name || rest[1] != '=') return {};
  const std::size_t end = std::min(rest.find(','), rest.size());
  const std::string_view value = rest.substr(2, end - 2);
  rest.remove_prefix(std::min(end + 1, rest.size()));
  return value;
}

/// No proof fits the keys of a made-up verifier.
access::Verifier verifier_of(const std::string& name, const access::State& users) {
  access::Verifier made_up{.iterations = kIterations};
  std::copy_n(hmac(users.secret, name).begin(), made_up.salt.size(), made_up.salt.begin());
  const access::User* const user = users.find(name);
  return user != nullptr && user->verifier.iterations != 0 ? user->verifier : made_up;
}

/// A password without these keys gets its salt all the same, as it does from version 0.4.0.
access::Sha512Keys sha_512_keys_of(const std::string& name, const access::State& users) {
  const access::User* const user = users.find(name);
  const access::Verifier other = verifier_of(name, users);
  const access::Sha512Keys made_up{other.iterations, other.salt};
  return user != nullptr ? user->verifier.sha_512.value_or(made_up) : made_up;
}

/// `Keys` is a Verifier, or Sha512Keys.
template <class Keys>
bool derive_keys(const CredentialChange& credential, Keys& keys) {
  decltype(keys.stored_key) salted{};
  if (credential.salted_password.size() != salted.size()) return false;
  std::copy_n(bytes_of(credential.salted_password), salted.size(), salted.begin());
  keys.iterations = credential.iterations;
  keys.salt.assign(bytes_of(credential.salt), bytes_of(credential.salt) + credential.salt.size());
  keys.stored_key = digest(hmac(salted, "Client Key"));
  keys.server_key = hmac(salted, "Server Key");
  return true;
}

/// Without the cluster's secret, passwords cannot be guessed against a token.
Key token_mask(std::string_view head, const access::Verifier& keys, const access::State& users) {
  return hmac(hmac(users.secret, "token " + base64(keys.server_key)), head);
}

/// Returns the server's last message if the client's proof of `messages` fits the keys.
std::optional<std::string> check_proof(std::string_view text, const std::string& messages,
                                       const auto& keys) {
  auto proof = keys.stored_key;
  if (!from_base64(text, proof)) return std::nullopt;
  const auto stored = digest(exclusive_or(proof, hmac(keys.stored_key, messages)));
  if (CRYPTO_memcmp(stored.data(), keys.stored_key.data(), stored.size()) != 0) return std::nullopt;
  return "v=" + base64(hmac(keys.server_key, messages));
}

}  // namespace

void fill_random(std::span<std::uint8_t> bytes) {
  SLUICE_CHECK(RAND_bytes(bytes.data(), static_cast<int>(bytes.size())) == 1);
}

std::string make_nonce() {
  std::array<std::uint8_t, 18> bytes{};
  fill_random(bytes);
  return base64(bytes);
}

bool set_credential(const CredentialChange& credential, access::Verifier& verifier) {
  using enum CredentialChange::Mechanism;
  if (credential.mechanism == kSha256) return derive_keys(credential, verifier);
  return credential.mechanism == kSha512 && derive_keys(credential, verifier.sha_512.emplace());
}

std::optional<std::string> make_token(const Token& token, const std::string& password,
                                      const access::State& users) {
  const access::Verifier keys = verifier_of(token.user, users);
  Password given(password);
  const Key stored = given.verifier(keys.salt, keys.iterations).stored_key;
  if (CRYPTO_memcmp(stored.data(), keys.stored_key.data(), stored.size()) != 0) return std::nullopt;
  const std::string head = token.user + "." + std::to_string(token.issued_s);
  return head + "." + base64(exclusive_or(given.client_key(), token_mask(head, keys, users)));
}

std::optional<Token> read_token(std::string_view text, const access::State& users) {
  const std::string_view head = text.substr(0, text.rfind('.'));
  const std::size_t dot = head.rfind('.');
  Key proof{};
  if (dot == std::string_view::npos || !from_base64(text.substr(head.size() + 1), proof))
    return std::nullopt;
  Token token{std::string(head.substr(0, dot))};
  const access::Verifier keys = verifier_of(token.user, users);
  const Key stored = digest(exclusive_or(proof, token_mask(head, keys, users)));
  if (CRYPTO_memcmp(stored.data(), keys.stored_key.data(), stored.size()) != 0) return std::nullopt;
  std::from_chars(head.data() + dot + 1, head.data() + head.size(), token.issued_s);
  return token;
}

const access::Verifier& Password::verifier(const access::Salt& salt, std::uint32_t iterations) {
  if (verifier_.salt == salt && verifier_.iterations == iterations) return verifier_;
  const std::string& text = uses_fallback(salt) ? fallback_ : text_;
  const auto salted = salted_password<Key>(text, salt, iterations);
  client_key_ = hmac(salted, "Client Key");
  verifier_ = {iterations, salt, digest(client_key_), hmac(salted, "Server Key")};
  return verifier_;
}

bool Password::on_refused(const access::Salt& salt, bool was_fallback) {
  if (fallback_.empty()) return false;
  // The earlier refusal may have been that of an older password.
  const bool was_refused = std::erase(refused_, salt) > 0;
  if (!was_fallback) refused_.push_back(salt);
  if (was_refused == was_fallback) verifier_ = {};
  return !was_fallback;
}

access::Verifier Password::new_verifier() {
  access::Salt salt(access::kSaltBytes);
  fill_random(salt);
  access::Verifier keys = verifier(salt, kIterations);
  const auto salted = salted_password<LongKey>(text_, salt, kIterations);
  keys.sha_512 = {kIterations, salt, digest(hmac(salted, "Client Key")),
                  hmac(salted, "Server Key")};
  return keys;
}

ScramClient::ScramClient(const std::string& user, std::string nonce)
    : nonce_(std::move(nonce)), first_bare_("n=" + user + ",r=" + nonce_) {}

std::optional<std::string> ScramClient::last(std::string_view message, Password& password) {
  if (message.size() > 2 * kMessageBytesMax) return std::nullopt;
  std::string_view rest = message;
  const std::string nonce(take_attribute(rest, 'r'));
  if (!nonce.starts_with(nonce_) || nonce == nonce_) return std::nullopt;
  const access::Salt salt = salt_from_base64(take_attribute(rest, 's'));
  if (salt.empty()) return std::nullopt;
  const std::string_view count = take_attribute(rest, 'i');
  std::uint32_t iterations = 0;
  if (std::from_chars(count.begin(), count.end(), iterations).ptr != count.end() ||
      iterations < access::kIterationsLeast || iterations > access::kIterationsMax) {
    return std::nullopt;
  }
  salt_ = salt;
  used_fallback_ = password.uses_fallback(salt);
  const access::Verifier& keys = password.verifier(salt, iterations);
  const std::string bare = "c=biws,r=" + nonce;
  const std::string all = first_bare_ + "," + std::string(message) + "," + bare;
  expected_ = "v=" + base64(hmac(keys.server_key, all));
  return bare + ",p=" + base64(exclusive_or(password.client_key(), hmac(keys.stored_key, all)));
}

std::optional<std::string> ScramServer::first(std::string_view message, const access::State& users,
                                              std::string_view nonce) {
  // "y": the client could bind the channel, and sees that the server does not.
  const bool has_header = message.starts_with("n,,") || message.starts_with("y,,");
  if (!has_header || message.size() > kMessageBytesMax) return std::nullopt;
  std::string_view rest = message.substr(3);
  const std::string_view name = take_attribute(rest, 'n');
  const std::string_view theirs = take_attribute(rest, 'r');
  const bool is_text = std::ranges::all_of(theirs, [](char c) { return c > ' ' && c <= '~'; });
  if (!is_plain_name(name) || theirs.empty() || !is_text) return std::nullopt;
  user_ = name;
  const auto challenge = [](const auto& keys) {
    return ",s=" + base64(keys.salt) + ",i=" + std::to_string(keys.iterations);
  };
  const std::string nonces = std::string("r=").append(theirs).append(nonce);
  std::string answer = nonces + (uses_sha_512_ ? challenge(sha_512_keys_of(user_, users))
                                               : challenge(verifier_of(user_, users)));
  messages_ = std::string(message.substr(3)) + "," + answer;
  const std::string binding = "c=" + base64({bytes_of(message), 3}) + ",";
  expected_ = binding + nonces;
  if (accepts_repeated_) repeated_ = binding + "r=" + std::string(theirs) + nonces.substr(2);
  return answer;
}

std::optional<std::string> ScramServer::last(std::string_view message,
                                             const access::State& users) const {
  const bool is_repeated = accepts_repeated_ && message.starts_with(repeated_ + ",p=");
  const std::string& bare = is_repeated ? repeated_ : expected_;
  const std::string front = bare + ",p=";
  if (!sent_first() || !message.starts_with(front)) return std::nullopt;
  const std::string_view proof = message.substr(front.size());
  const std::string all = messages_ + "," + bare;
  // No proof fits keys of zeros.
  return uses_sha_512_ ? check_proof(proof, all, sha_512_keys_of(user_, users))
                       : check_proof(proof, all, verifier_of(user_, users));
}

}  // namespace sluice::tls
