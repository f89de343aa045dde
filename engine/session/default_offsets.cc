#include "engine/session/default_offsets.h"

#include <algorithm>
#include <string>
#include <utility>

namespace sluice::session {

std::optional<DefaultOffsets::Found> DefaultOffsets::step(bool creates) {
  if (asks_ || calls_.now_ms() < retry_at_ms_) return std::nullopt;
  if (!result_ && !group_ && is_missing_ && !creates) result_.emplace(std::nullopt);
  if (result_) {
    is_missing_ = false;
    group_.reset();
    give_up_ms_.reset();
    return std::exchange(result_, std::nullopt);
  }
  asks_ = true;
  if (group_) {
    calls_.log_end(*group_, [this](const client::LogEndOutcome& end) { on_end(end.code); });
    return std::nullopt;
  }
  // Every user may ask, but only an admin may create.
  using Change = client::MembersOptions::Change;
  calls_.client().members(
      Calls::tag<client::MembersOutcome>([this](const auto& outcome) { on_members(outcome); }),
      {.change = is_missing_ ? Change::kAddOffsetsGroup : Change::kNone,
       .timeout_ms = calls_.timeout_ms()});
  return std::nullopt;
}

void DefaultOffsets::on_members(const client::MembersOutcome& outcome) {
  asks_ = false;
  group_ = outcome.offsets_group;
  if (group_) return;
  if (outcome.code == Errc::kOk && !std::exchange(is_missing_, true)) return;
  // A cluster that has just been founded activates its features a moment later.
  if (outcome.code == Errc::kVersionInactive && waits()) return;
  const Error failure = calls_.explain(GroupId(0), outcome.code).error();
  if (!is_missing_ || failure.is_temporary()) {
    result_ = refusal(failure.code, "cannot find the default offsets group: " + failure.message);
    return;
  }
  const std::string why = outcome.code == Errc::kForbidden
                              ? "an admin creates it with 'sluice consumer init'"
                              : outcome.message;
  result_ =
      refusal(outcome.code == Errc::kOk ? Errc::kInvalidRequest : outcome.code,
              "the session names no offsets_group, and the cluster has no default one: " + why);
}

void DefaultOffsets::on_end(Errc code) {
  asks_ = false;
  const std::string name = "the default offsets " + name_of(*group_);
  if (code == Errc::kOk) {
    result_ = group_;
  } else if (code == Errc::kUnknownGroup) {
    if (waits()) return;  // the nodes are creating it
    result_ = refusal(code, name + " is deleted: 'sluice consumer init' creates another one");
  } else if (code == Errc::kForbidden) {
    result_ = refusal(code, name + " needs a grant: sluice user grant NAME --rights " +
                                "read,append,trim --on " + std::to_string(group_->value()));
  } else {
    result_ = calls_.explain(*group_, code);
  }
}

bool DefaultOffsets::waits() {
  constexpr std::uint32_t kWaitMsMax = 5000;
  if (!give_up_ms_) give_up_ms_ = calls_.now_ms() + std::min(calls_.timeout_ms(), kWaitMsMax);
  retry_at_ms_ = calls_.now_ms() + kRetryMs;
  return calls_.now_ms() < *give_up_ms_;
}

}  // namespace sluice::session
