#include "engine/access/guest.h"

#include <algorithm>

namespace sluice::access {
namespace {
constexpr std::size_t kActsMax = 256, kReadGroupsMax = 256;
using Source = AuditLog::Source;
}  // namespace

Guest::~Guest() {
  for (OpenAct& act : acts_) note_once(act, "unknown");
}

bool Guest::follow(const Policy& policy) {
  // A password proves nothing about a later user of the same name.
  const bool is_open = policy.state.mark.is_open();
  if (is_open && std::exchange(by_password, false)) proof = {};
  const bool is_user = !proof.is_node && policy.state.find(proof.name) != nullptr;
  const bool was_user = std::exchange(is_user_, is_user) || by_password;
  if (was_user && !is_user && !is_open) return false;
  auto next = rights_of(policy.state, proof);
  if (!next) return false;
  const auto may_read = [&](GroupId group) { return allows(*next, Act::kRead, group); };
  const bool keeps_reading = read_.size() < kReadGroupsMax
                                 ? std::ranges::all_of(read_, may_read)
                                 : next->grants == rights_.grants || next->on_all(Grant::kRead);
  rights_ = std::move(*next);
  const auto found = policy.allowances.find(rights_.user);
  allowance_ = found != policy.allowances.end() ? found->second : nullptr;
  return keeps_reading;
}

Errc Guest::check(const Request& request) {
  if (allows(rights_, request.act, request.group)) return Errc::kOk;
  note(Source::kRefusal, request, code_name(Errc::kForbidden));
  return forbidden;
}

bool Guest::may_append(GroupId group) { return check({Act::kAppend, 0, group}) == Errc::kOk; }

void Guest::begin(const Request& request) {
  if (request.act == Act::kRead && request.group && read_.size() < kReadGroupsMax) {
    read_.insert(*request.group);
  }
  if (!need_of(request.act).is_audited) return;
  if (acts_.size() == kActsMax) {
    note_once(acts_.front(), "unknown");
    acts_.erase(acts_.begin());
  }
  // Acts with one id could swap their outcomes. Each stays until an answer with this id has come.
  const auto twin = std::ranges::find(acts_, request.id, &OpenAct::id);
  const bool has_twin = twin != acts_.end();
  if (has_twin) note_once(*twin, "unknown");
  acts_.push_back({request});
  if (has_twin) note_once(acts_.back(), "unknown");
}

void Guest::on_answer(std::uint64_t request_id, Errc code) {
  const auto act = std::ranges::find(acts_, request_id, &OpenAct::id);
  if (act == acts_.end()) return;
  if (code != Errc::kNotLeader) note_once(*act, code_name(code));  // otherwise the leader notes it
  acts_.erase(act);
}

void Guest::note_once(OpenAct& open, std::string_view outcome) const {
  if (std::exchange(open.is_noted, true)) return;
  const bool is_of_admin = need_of(open.request.act).rights == Grant::kAdmin;
  note(is_of_admin ? Source::kAdmin : Source::kTrim, open.request, outcome);
}

void Guest::note(Source source, const Request& request, std::string_view outcome) const {
  // A refused client does not choose how long its lines are.
  const std::size_t detail_max = source == Source::kRefusal ? 100 : std::string_view::npos;
  audit_.add({source, need_of(request.act).name, rights_.user, address_, outcome,
              std::string_view(request.detail).substr(0, detail_max), request.group});
}

void Guest::note_login(Errc code, std::string_view user, std::string_view detail) const {
  const bool is_known = code == Errc::kOk && user != kAnonymous;
  constexpr std::size_t kDetailBytesMax = 200;  // a refusal can quote the hello
  audit_.add({is_known ? Source::kLogin : Source::kStranger, "login", user, address_,
              code_name(code), detail.substr(0, kDetailBytesMax)});
}

bool Guest::pay_for_request(std::size_t size_bytes, std::uint64_t now_ns) {
  if (!allowance_) return true;
  if (!allowance_->bytes.admits(now_ns) || !allowance_->requests.admits(now_ns)) return false;
  allowance_->bytes.charge(size_bytes, now_ns);
  allowance_->requests.charge(1, now_ns);
  return true;
}

void Guest::pay_for_answers(std::uint64_t total_bytes, std::uint64_t now_ns) {
  if (total_bytes <= paid_bytes_) return;
  if (allowance_) allowance_->bytes.charge(total_bytes - paid_bytes_, now_ns);
  paid_bytes_ = total_bytes;
}

}  // namespace sluice::access
