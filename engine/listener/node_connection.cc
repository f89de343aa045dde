#include "engine/listener/node_connection.h"

#include <algorithm>
#include <array>
#include <utility>

#include "engine/access/guesses.h"
#include "engine/io/clock.h"
#include "engine/listener/node_caller.h"
#include "engine/tls/spare_buffers.h"
#include "wire/certificate_name.h"

namespace sluice::listener {
namespace {

constexpr const char* kWaitsForUsers = "this node waits for the newest list of users: try again";
constexpr const char* kWrongPassword = "the user or the password is wrong";
constexpr const char* kWrongOrOldPassword =
    "the user or the password is wrong, or the password is too old for SCRAM-SHA-512. In that case "
    "use SCRAM-SHA-256, or let an admin set it again: 'sluice user password'";
constexpr const char* kWrongToken = "the token is wrong, or its password or user is gone";
constexpr const char* kNeedsTls = "this cluster needs TLS, with a certificate or a password";

}  // namespace

NodeConnection::NodeConnection(NodeHost& host, std::string address)
    : host_(host), node_(*host.access()), address_(std::move(address)) {
  if (node_.audit() == nullptr) return;
  guest_.emplace(*node_.audit(), address_);
  guest_->login.accept_repeated_nonce();
}

NodeConnection::~NodeConnection() {
  if (!counted_as_.empty()) host_.leave(counted_as_);
}

// --- TLS ---------------------------------------------------------------------------------------

NodeConnection::Transport NodeConnection::begin(std::byte first) {
  if (first != tls::kFirstByte) return Transport::kPlain;
  if (foreign_) {
    tls_.emplace(foreign_);
    return Transport::kTls;
  }
  if (node_.certificates() == nullptr) return Transport::kRefused;
  tls_.emplace(*node_.certificates(), tls::Side::kServer);
  return Transport::kTls;
}

TlsSocket* NodeConnection::take_socket(io::Io& io, io::Handle socket,
                                       std::span<const std::byte> received) {
  SLUICE_CHECK(tls_.has_value());
  SLUICE_CHECK(!stream_.has_value());
  stream_.emplace(io, socket, *tls_, received);
  stream_->on_problem = [this] { note_tls_problem(); };
  return this;
}

void NodeConnection::note_tls_problem() {
  if (guest_ && !generation_)
    guest_->note_login(Errc::kForbidden, "", "TLS failed: " + tls_->problem());
}

bool NodeConnection::decrypt(std::span<const std::byte> received, std::string& plain,
                             std::string& to_send) {
  SLUICE_CHECK(tls_.has_value());
  if (tls_->ended()) return false;
  tls_->feed(received);
  if (!tls_->established()) tls_->shake_hands();
  std::array<char, 16u << 10> record;  // NOLINT(cppcoreguidelines-pro-type-member-init)
  while (tls_->established() && tls_->has_input()) {
    plain.append(record.data(), tls_->read(std::as_writable_bytes(std::span(record))));
  }
  take_output(to_send);
  if (!tls_->problem().empty()) note_tls_problem();
  return !tls_->ended();
}

void NodeConnection::encrypt(std::span<const std::byte> plain, std::string& to_send) {
  SLUICE_CHECK(tls_.has_value());
  auto record = tls::take_spare_buffer(tls::kRecordBytes + tls::kRecordOverheadBytes);
  while (!plain.empty()) {
    const iovec slice{const_cast<std::byte*>(plain.data()), plain.size()};
    record.clear();
    plain = plain.subspan(tls_->write({&slice, 1}, tls::kRecordBytes, record));
    to_send.append(reinterpret_cast<const char*>(record.data()), record.size());
  }
  tls::keep_spare_buffer(std::move(record));
}

void NodeConnection::take_output(std::string& to_send) {
  std::vector<std::byte> output;
  tls_->take_output(output);
  to_send.append(reinterpret_cast<const char*>(output.data()), output.size());
}

// --- the login ---------------------------------------------------------------------------------

NodeConnection::Verdict NodeConnection::may_log_in(const access::Policy& policy,
                                                   bool needs_tls) const {
  if (login_ == Login::kOver || generation_) {
    return {Errc::kForbidden, "a connection can log in only once, before its first request"};
  }
  if (!policy.is_sure) return {Errc::kOverloaded, kWaitsForUsers};
  if (policy.state.mark.is_open() || !guest_) {
    return {Errc::kForbidden, "this cluster is open and has no users: connect without a login"};
  }
  if (!tls_ && policy.state.mark.mode == AccessMode::kSecure) return {Errc::kForbidden, kNeedsTls};
  if (!tls_ && needs_tls) return {Errc::kForbidden, "a password in clear text needs TLS"};
  return {};
}

NodeConnection::Verdict NodeConnection::refuse_login(std::string_view user, Verdict verdict) const {
  if (guest_ && verdict.code == Errc::kForbidden) {
    guest_->note_login(verdict.code, is_plain_name(user) ? user : "", verdict.text);
  }
  return verdict;
}

NodeConnection::Verdict NodeConnection::scram(std::string_view message) {
  const auto policy = node_.policy();
  Verdict verdict = may_log_in(*policy, /*needs_tls=*/false);
  login_ = Login::kOver;
  if (verdict.code != Errc::kOk) return refuse_login("", std::move(verdict));
  const bool is_last = guest_->login.sent_first();
  auto [code, answer] =
      guest_->scram(message, policy->state, node_.guesses(), io::clock_ns(CLOCK_MONOTONIC));
  if (code == Errc::kForbidden) return refuse_scram(policy->state);
  if (code == Errc::kOk && is_last) by_scram_ = true;
  if (code == Errc::kOk && !is_last) login_ = Login::kBegun;
  return {code, std::move(answer)};
}

NodeConnection::Verdict NodeConnection::scram_sha_512(std::string_view message) {
  if (guest_ && login_ == Login::kNone) guest_->login.use_sha_512();
  return scram(message);
}

/// All clients get the same text, so that strangers learn no names. The audit log has the reason.
NodeConnection::Verdict NodeConnection::refuse_scram(const access::State& users) const {
  const tls::ScramServer& server = guest_->login;
  Verdict wrong{Errc::kForbidden, kWrongPassword};
  if (!server.uses_sha_512()) return refuse_login(server.user(), std::move(wrong));
  const access::User* const user = users.find(server.user());
  if (user != nullptr && user->verifier.iterations != 0 && !user->verifier.sha_512)
    wrong.text = "the password has no verifier for SCRAM-SHA-512: set it again";
  return {refuse_login(server.user(), std::move(wrong)).code, kWrongOrOldPassword};
}

void NodeConnection::check_password(std::string_view user, std::string_view password,
                                    std::function<void(const Verdict&)> done) {
  const auto policy = node_.policy();
  Verdict verdict = may_log_in(*policy, /*needs_tls=*/true);
  login_ = Login::kOver;
  if (verdict.code != Errc::kOk) return done(refuse_login(user, std::move(verdict)));
  password_ = std::make_shared<PasswordCheck>(std::string(user), policy);
  const auto answer = [weak_check = std::weak_ptr(password_), done](const Verdict& outcome) {
    const bool is_right = outcome.code == Errc::kOk;
    if (const auto check = weak_check.lock()) check->is_right = is_right;
    done(is_right ? Verdict{} : outcome);
  };
  verify(user, password, policy, password_, answer);
}

void NodeConnection::verify(std::string_view user, std::string_view password,
                            std::shared_ptr<const access::Policy> policy,
                            std::weak_ptr<const void> request,
                            const std::function<void(const Verdict&)>& done) {
  constexpr std::size_t kPasswordBytesMax = 64u << 10;
  if (!is_plain_name(user) || password.size() > kPasswordBytesMax) {
    return done(refuse_login(user, {Errc::kForbidden, kWrongPassword}));
  }
  // The connection may be gone by then, and its Guest with it.
  auto may_verify = [name = std::string(user), node = host_.access(), address = address_, done] {
    constexpr std::string_view kRefusal = access::Guesses::kRefusal;
    if (node->guesses().admits(address, name, io::clock_ns(CLOCK_MONOTONIC))) return true;
    access::Guest(*node->audit(), address).note_login(Errc::kOverloaded, name, kRefusal);
    done({Errc::kOverloaded, std::string(kRefusal)});
    return false;
  };
  auto on_checked = [name = std::string(user), node = host_.access(), address = address_,
                     guess = '=' + std::string(password),
                     done](const std::optional<std::string>& token) {
    if (token) return done({Errc::kOk, *token});
    node->guesses().note_wrong(address, name, io::clock_ns(CLOCK_MONOTONIC), guess);
    access::Guest(*node->audit(), address).note_login(Errc::kForbidden, name, kWrongPassword);
    done({Errc::kForbidden, kWrongPassword});
  };
  auto on_dropped = [done] { done({Errc::kOverloaded, "the client has given up its login"}); };
  if (!host_.passwords().check({std::string(guest_->host()), std::string(user),
                                std::string(password), std::move(policy), std::move(request),
                                may_verify, on_checked, on_dropped})) {
    done({Errc::kOverloaded, "too many passwords wait to be verified: try again"});
  }
}

void NodeConnection::issue_token(std::string_view user, std::string_view password,
                                 const std::function<void(const Verdict&)>& done) {
  issue_token_while(host_.access(), user, password, done);  // That lives as long as the checker.
}

void NodeConnection::issue_token_while(const std::weak_ptr<const void>& request,
                                       std::string_view user, std::string_view password,
                                       const std::function<void(const Verdict&)>& done) {
  auto policy = node_.policy();
  if (!policy->is_sure) return done({Errc::kOverloaded, kWaitsForUsers});
  if (!guest_) return done({Errc::kForbidden, kWrongPassword});
  verify(user, password, std::move(policy), request, done);
}

NodeConnection::TokenLogin NodeConnection::accept_token(std::string_view token) {
  const auto policy = node_.policy();
  if (!policy->is_sure) return {Errc::kOverloaded};
  const auto content = tls::read_token(token, policy->state);
  if (!content || !guest_) return {refuse_login("", {Errc::kForbidden, kWrongToken}).code};
  auto login = std::make_unique<NodeConnection>(host_, address_);
  login->vouched_ = content->user;
  login->token_ = token;
  login->token_has_tls_ = tls_.has_value();
  return {Errc::kOk, content->user, content->issued_s, std::move(login)};
}

// --- requests ----------------------------------------------------------------------------------

const NodeConnection::Verdict& NodeConnection::admit() {
  const std::uint64_t generation = node_.generation();
  if (generation == generation_ || verdict_.code != Errc::kOk) return verdict_;
  const bool is_first = !std::exchange(generation_, generation);
  if (!guest_) {
    caller_ = std::make_shared<NodeCaller>(host_.access(),
                                           *access::rights_of({}, {.name = vouched_}), address_);
    return verdict_;
  }
  const auto policy = node_.policy();
  if (is_first) verdict_ = take_proof();
  if (verdict_.code == Errc::kOk) verdict_ = follow(*policy);
  if (verdict_.code != Errc::kOk) {
    caller_ = nullptr;
    if (policy->is_sure) guest_->note_login(verdict_.code, guest_->proof.name, verdict_.text);
    return verdict_;
  }
  const auto meters = policy->quotas.find(guest_->rights().user);
  caller_ = std::make_shared<NodeCaller>(host_.access(), guest_->rights(), address_,
                                         meters != policy->quotas.end() ? meters->second : nullptr);
  const auto allowance = policy->allowances.find(guest_->rights().user);
  allowance_ = allowance != policy->allowances.end() ? allowance->second : nullptr;
  if (is_first) note_welcome();
  return verdict_;
}

NodeConnection::Verdict NodeConnection::take_proof() {
  if (login_ != Login::kNone && !has_logged_in()) {
    return {Errc::kForbidden, "the login has not succeeded"};
  }
  if (password_) {
    guest_->on_password(password_->policy->state, password_->user);
    password_->policy = nullptr;
  }
  if (!has_logged_in()) guest_->proof = {.name = vouched_};
  if (!has_logged_in() && tls_ && tls_->established() && tls_->peer()) {
    guest_->proof = {tls_->peer()->is_node, tls_->peer()->text};
    guest_->proof.has_certificate_acls = uses_certificate_acls_;
  }
  if (!has_logged_in() && tls_) guest_->proof.issued_s = tls_->peer_issued_s();
  return {};
}

NodeConnection::Verdict NodeConnection::follow(const access::Policy& policy) {
  if (!policy.is_sure) return {Errc::kOverloaded, kWaitsForUsers};
  if (!token_.empty()) {
    if (!tls::read_token(token_, policy.state)) return {Errc::kForbidden, kWrongToken};
  } else if (!tls_ && policy.state.mark.mode == AccessMode::kSecure) {
    return {Errc::kForbidden, kNeedsTls};
  }
  if (!guest_->follow(policy)) {
    const std::string& name = guest_->proof.name;
    return {Errc::kForbidden,
            name.empty() ? kNeedsTls : access::why_no_user(policy.state, guest_->proof)};
  }
  const std::string& user = guest_->rights().user;
  if (user == counted_as_) return {};
  // A limit refuses new connections, and closes none.
  const std::uint64_t limit = counted_as_.empty() ? guest_->limits().connections : 0;
  if (!host_.enter(user, limit)) {
    return {Errc::kOverloaded, "the user " + user + " has its limit of " + std::to_string(limit) +
                                   " connections: try again later"};
  }
  if (!counted_as_.empty()) host_.leave(counted_as_);
  counted_as_ = user;
  return {};
}

void NodeConnection::note_welcome() {
  const char* const how = guest_->by_password           ? "by password"
                          : !token_.empty()             ? "by token"
                          : !vouched_.empty()           ? "by a foreign certificate"
                          : !guest_->proof.name.empty() ? "by certificate"
                                                        : "without a login";
  const char* const transport = token_has_tls_                              ? ""
                                : !tls_                                     ? ", without TLS"
                                : tls_->established() && tls_->is_tls_1_2() ? ", with TLS 1.2"
                                                                            : "";
  guest_->note_login(Errc::kOk, guest_->rights().user,
                     std::string("at a listener, ") + how + transport);
  if (guest_->rights().user == kAnonymous) node_.note_anonymous(std::string(guest_->host()));
}

std::uint64_t NodeConnection::charge(std::uint32_t requests, std::size_t size_bytes,
                                     std::uint64_t now_ns) {
  if (!allowance_) return 0;
  allowance_->requests.charge(requests, now_ns);
  allowance_->bytes.charge(size_bytes, now_ns);
  const std::uint64_t ready_ns =
      std::max(allowance_->requests.admits_at_ns(), allowance_->bytes.admits_at_ns());
  return ready_ns > now_ns ? ready_ns : 0;
}

}  // namespace sluice::listener
