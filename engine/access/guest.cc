#include "engine/access/guest.h"

#include <algorithm>
#include <cstring>

namespace sluice::access {
namespace {
constexpr std::size_t kActsMax = 65'536, kReadGroupsMax = 256;
constexpr std::string_view kUnknown = "unknown";
using Source = AuditLog::Source;

std::array<std::uint8_t, kSaltBytes> start_of_salt(const User& user) {
  std::array<std::uint8_t, kSaltBytes> start{};
  std::copy_n(user.verifier.salt.begin(), std::min(user.verifier.salt.size(), kSaltBytes),
              start.begin());
  return start;
}
}  // namespace

Guest::~Guest() {
  for (auto& [id, act] : acts_) note_once(act, std::nullopt);
}

Guest::LoginStep Guest::scram(std::string_view message, const State& state, Guesses& guesses,
                              std::uint64_t now_ns) {
  const bool is_last = login.sent_first();
  if (is_last && !guesses.admits(address_, login.user(), now_ns)) {
    note_login(Errc::kOverloaded, login.user(), Guesses::kRefusal);
    return {Errc::kOverloaded, std::string(Guesses::kRefusal)};
  }
  auto answer =
      is_last ? login.last(message, state) : login.first(message, state, tls::make_nonce());
  if (is_last && !answer) guesses.note_wrong(address_, login.user(), now_ns);
  if (!answer) return {Errc::kForbidden, "the user or the password is wrong"};
  if (is_last) on_password(state, login.user());
  return {Errc::kOk, std::move(*answer)};
}

void Guest::on_password(const State& state, const std::string& user) {
  proof.name = user;
  proof.issued_s.reset();
  by_password = true;
  seen_ = {state.mark.revision, start_of_salt(*state.find(proof.name))};
}

std::string Guest::export_login() const {
  if (!by_password) return {};
  return std::string(reinterpret_cast<const char*>(&seen_), sizeof seen_) + proof.name;
}

void Guest::import_login(std::string_view bytes) {
  if (bytes.size() <= sizeof seen_) return;
  std::memcpy(&seen_, bytes.data(), sizeof seen_);
  proof.name = bytes.substr(sizeof seen_);
  by_password = true;
}

/// False if `user` only has the name of the user in seen_. A node can miss the states in between.
bool Guest::is_known(const User& user, std::uint64_t revision) const {
  if (user.added != 0) return user.added <= seen_.revision;
  // Version 0.2.0 has written this user. A removal and an addition take two revisions, and then
  // look like a new password. A certificate fits the later user too.
  return !by_password || revision <= seen_.revision + 1 || start_of_salt(user) == seen_.salt;
}

bool Guest::follow(const Policy& policy) {
  // A password proves nothing about a later user of the same name.
  const bool is_open = policy.state.mark.is_open();
  if (is_open && std::exchange(by_password, false)) proof = {};
  const User* const user = user_of(policy.state, proof);
  const std::uint64_t revision = policy.state.mark.revision;
  const bool was_user = is_user_ || by_password;
  if (was_user && !is_open && (user == nullptr || !is_known(*user, revision))) return false;
  is_user_ = user != nullptr;
  if (is_user_) seen_ = {revision, start_of_salt(*user)};
  auto next = rights_of(policy.state, proof);
  if (!next) return false;
  if (next->on_some_name(NameKind::kLog, Grant::kAnyRight | Grant::kCreate)) next->logs = logs;
  const auto is_readable = [&](GroupId group) {
    return allows(*next, Act::kRead, group) || (next->logs != nullptr && logs->of(group).is_absent);
  };
  const auto stays_readable = [&](const NameGrant& old) {
    return old.kind != NameKind::kLog || (old.rights & (Grant::kRead | Grant::kAdmin)) == 0 ||
           next->on_name(old.kind, old.name, Grant::kRead);
  };
  const bool keeps_reading = read_.size() < kReadGroupsMax
                                 ? std::ranges::all_of(read_, is_readable)
                                 : (next->grants == rights_.grants &&
                                    std::ranges::all_of(rights_.name_grants, stays_readable)) ||
                                       next->on_all(Grant::kRead);
  rights_ = std::move(*next);
  const auto found = policy.allowances.find(rights_.user);
  allowance_ = found != policy.allowances.end() ? found->second : nullptr;
  return keeps_reading;
}

Errc Guest::check(const Request& request) {
  if (allows(rights_, request)) return Errc::kOk;
  if (rights_.logs != nullptr && request.group && allows(rights_, request.act)) {
    const LogNames::Known log = rights_.logs->of(*request.group);
    if (log.is_absent) return Errc::kOk;
    if (log.name.empty() && !log.is_sure) return Errc::kNotLeader;
  }
  audit_.add(line_of(Source::kRefusal, request, code_name(Errc::kForbidden)));
  return forbidden;
}

Errc Guest::begin_read(GroupId group) {
  const Request request{Act::kRead, 0, group};
  const Errc code = check(request);
  if (code == Errc::kOk) begin(request);
  return code;
}

bool Guest::may_append_as_admin(GroupId group) {
  if (rights_.on(group, Grant::kAdmin)) return true;
  audit_.add(line_of(Source::kRefusal, {Act::kAppend, 0, group, "it needs admin"},
                     code_name(Errc::kForbidden)));
  return false;
}

bool Guest::has_room_for(const Request& request) const {
  return !need_of(request.act).is_audited || audit_.has_room(rights_.on_all(Grant::kAdmin));
}

bool Guest::may_begin(const Request& request) const {
  return !need_of(request.act).is_audited || !allows(rights_, request) ||
         audit_.admits_change(rights_.user);
}

void Guest::begin(const Request& request) {
  if (request.act == Act::kRead && request.group && read_.size() < kReadGroupsMax) {
    read_.insert(*request.group);
  }
  if (!need_of(request.act).is_audited) return;
  audit_.reserve(line_of(Source::kAdmin, request, kUnknown));
  if (acts_.size() == kActsMax) {
    note_once(acts_.begin()->second, std::nullopt);
    acts_.erase(acts_.begin());
  }
  // Acts with one id could swap their outcomes. Each stays until an answer with this id has come.
  const auto twin = acts_.lower_bound(request.id);
  const bool has_twin = twin != acts_.end() && twin->first == request.id;
  if (has_twin) note_once(twin->second, std::nullopt);
  OpenAct& act = acts_.emplace(request.id, OpenAct{request})->second;
  if (has_twin) note_once(act, std::nullopt);
}

void Guest::on_answer(std::uint64_t request_id, Errc code) {
  const auto act = acts_.lower_bound(request_id);
  if (act == acts_.end() || act->first != request_id) return;
  if (code != Errc::kNotLeader) {
    note_once(act->second, code);
  } else if (!act->second.is_noted) {  // the leader notes it
    audit_.release(line_of(Source::kAdmin, act->second.request, kUnknown));
  }
  acts_.erase(act);
}

void Guest::note_once(OpenAct& open, std::optional<Errc> code) const {
  if (std::exchange(open.is_noted, true)) return;
  const Source source = code && is_refused(*code) ? Source::kFailure : Source::kAdmin;
  audit_.add(line_of(source, open.request, code ? code_name(*code) : kUnknown));
}

AuditLog::Line Guest::line_of(Source source, const Request& request,
                              std::string_view outcome) const {
  // A refused client does not choose how long its lines are.
  const std::size_t detail_max = source == Source::kRefusal ? 100 : std::string_view::npos;
  return {source,       need_of(request.act).name,
          rights_.user, address_,
          outcome,      std::string_view(request.detail).substr(0, detail_max),
          request.group};
}

void Guest::note_login(Errc code, std::string_view user, std::string_view detail) const {
  const bool is_user = code == Errc::kOk && user != kAnonymous;
  constexpr std::size_t kDetailBytesMax = 200;  // a refusal can quote the hello
  audit_.add({is_user ? Source::kLogin : Source::kStranger, "login", user, address_,
              code_name(code), detail.substr(0, kDetailBytesMax)});
}

bool Guest::pay_for_request(std::size_t size_bytes, std::uint64_t now_ns) {
  if (!allowance_) return true;
  if (!allowance_->bytes.admits(now_ns) || !allowance_->requests.admits(now_ns)) return false;
  allowance_->bytes.charge(size_bytes, now_ns);
  allowance_->requests.charge(1, now_ns);
  return true;
}

void Guest::pay_for_parts(std::size_t count, std::uint64_t now_ns) {
  if (allowance_ && count > 1) allowance_->requests.charge(count - 1, now_ns);
}

void Guest::pay_for_answers(std::uint64_t total_bytes, std::uint64_t now_ns) {
  if (total_bytes <= paid_bytes_) return;
  if (allowance_) allowance_->bytes.charge(total_bytes - paid_bytes_, now_ns);
  paid_bytes_ = total_bytes;
}

}  // namespace sluice::access
