#include "engine/session/log_tail.h"

#include <string>
#include <utility>

namespace sluice::session {

std::unexpected<Error> failure_of(const client::Cursor& cursor, GroupId group, const Calls& calls) {
  const std::string entry = name_of(group) + ": entry " + std::to_string(cursor.next().value());
  if (cursor.code() == Errc::kTrimmed) {
    return refusal(Errc::kTrimmed, entry + " is deleted; the log begins at " +
                                       std::to_string(cursor.first_index().value()));
  }
  if (cursor.code() == Errc::kConflict) {
    return refusal(Errc::kConflict, entry + " lies beyond the log, which ends at " +
                                        std::to_string(cursor.last_index().value()));
  }
  return calls.explain(group, cursor.code());
}

LogTail::LogTail(Calls& calls, GroupId group, Receiver receiver)
    : calls_(calls), group_(group), receiver_(std::move(receiver)) {
  seek(Index(1));
}

void LogTail::seek(Index from) {
  end_.reset();
  retry_at_ms_ = 0;
  restart(from);
}

void LogTail::restart(Index from) {
  confirmed_ = false;
  cursor_.emplace(client::CursorOptions{.group = group_,
                                        .from = from,
                                        .follow = true,
                                        .timeout_ms = calls_.timeout_ms(),
                                        .level = client::ReadLevel::kLinearizable,
                                        .fail_if_trimmed = true});
}

void LogTail::ask() {
  if (cursor_->asked() || calls_.now_ms() < retry_at_ms_) return;
  cursor_->ask(calls_.client(), Calls::tag<client::ReadOutcome>(
                                    lifetime_.guard([this](const auto& answer) { take(answer); })));
}

void LogTail::take(const client::ReadOutcome& outcome) {
  const auto entries = cursor_->take(outcome);
  if (cursor_->state() == client::Cursor::State::kFailed) {
    retry_at_ms_ = calls_.now_ms() + kRetryMs;
    return receiver_(failure_of(*cursor_, group_, calls_));
  }
  if (outcome.code != Errc::kOk || cursor_->is_unsure()) return;
  if (!end_) end_ = outcome.commit_index;
  if (std::exchange(confirmed_, true) && entries.empty()) restart(cursor_->next());
  receiver_(entries);
}

}  // namespace sluice::session
