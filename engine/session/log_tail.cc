#include "engine/session/log_tail.h"

#include <algorithm>
#include <string>
#include <utility>

namespace sluice::session {

std::unexpected<Error> failure_of(const client::Cursor& cursor, GroupId group,
                                  const Cluster& cluster) {
  const std::string entry =
      cluster.name_of(group) + ": entry " + std::to_string(cursor.next().value());
  if (cursor.code() == Errc::kTrimmed) {
    return refusal(Errc::kTrimmed, entry + " is deleted; the log begins at " +
                                       std::to_string(cursor.first_index().value()));
  }
  if (cursor.code() == Errc::kConflict) {
    return refusal(Errc::kConflict, entry + " lies beyond the log, which ends at " +
                                        std::to_string(cursor.last_index().value()));
  }
  return cluster.failure(group, cursor.code());
}

LogTail::LogTail(Cluster& cluster, GroupId group, Receiver receiver, Wake wake)
    : cluster_(cluster), group_(group), receiver_(std::move(receiver)), wake_(std::move(wake)) {
  seek(Index(1));
}

void LogTail::seek(Index from, const EntryId& before) {
  SLUICE_CHECK(!cursor_ || !cursor_->asked());
  last_ = before;
  term_ = {};
  doubted_ = from > Index(1);
  end_.reset();
  retry_at_ms_ = 0;
  restart(from);
}

void LogTail::restart(Index from) {
  confirmed_ = false;
  cursor_.emplace(client::CursorOptions{.group = group_,
                                        .from = from,
                                        .follow = true,
                                        .timeout_ms = cluster_.timeout_ms(),
                                        .level = client::ReadLevel::kLinearizable,
                                        .fail_if_trimmed = true});
}

void LogTail::ask() {
  if (!check_.done() || cursor_->asked() || cluster_.turn_ms() < retry_at_ms_) return;
  doubted_ |= last_.is_known() && !is_fresh();
  if (doubted_) {
    check_ = verify();
    return;
  }
  cursor_->ask(
      cluster_.client(),
      tag_of<client::ReadOutcome>(lifetime_.guard([this](const auto& answer) { take(answer); })));
}

void LogTail::take(const client::ReadOutcome& outcome) {
  wake_();
  const Index from = cursor_->next();
  const auto entries = cursor_->take(outcome);
  if (cursor_->state() == client::Cursor::State::kFailed) {
    // The check has the better message.
    doubted_ = cursor_->code() == Errc::kConflict && last_.is_known();
    if (doubted_ && !verified_) return;
    return give_up(failure_of(*cursor_, group_, cluster_));
  }
  if (outcome.code != Errc::kOk || cursor_->is_unsure()) return;
  if (!continues(entries, outcome.connection)) {
    doubted_ = true;
    return restart(from);
  }
  if (!end_) end_ = outcome.commit_index;
  if (std::exchange(confirmed_, true) && entries.empty()) restart(cursor_->next());
  sound_ms_ = cluster_.turn_ms();
  before_ = last_;
  if (!entries.empty()) {
    term_ = entries.back().term;
    last_ = {entries.back().next().prev(), term_, entries.back().time_ns};
  }
  receiver_(entries);
}

/// A node answers a waiting read after a second.
bool LogTail::is_fresh() const {
  constexpr std::uint64_t kFreshMs = 2000;
  return cluster_.turn_ms() - sound_ms_ < kFreshMs;
}

/// Returns true if `entries` follow last_ without doubt. The first answer after a check may take
/// any time, or a slow network would stop the tail.
bool LogTail::continues(std::span<const client::Entry> entries, std::uint64_t connection) {
  const bool same_node = std::exchange(connection_, connection) == connection;
  const bool unbroken = std::exchange(verified_, false) || (same_node && is_fresh());
  const bool same_term =
      entries.empty() || std::exchange(term_, entries.front().term) == entries.front().term;
  return !last_.is_known() || (unbroken && same_term);
}

/// Without last_, this finds out which entry is before the position.
Chore LogTail::verify() {
  const Index wanted = last_.is_known() ? last_.index : cursor_->next().prev();
  const Probe found = co_await probe(cluster_, group_, wanted);
  wake_();
  if (found.code != Errc::kOk) {
    // The next read reports a lasting error, unless only the entry before it has one.
    const auto failure = cluster_.failure(group_, found.code);
    if (failure.error().is_temporary()) co_return give_up(failure);
  } else if (!last_.is_known()) {
    if (found.entry.index.next() == cursor_->next()) last_ = found.entry;
  } else if (is_lost(last_, found)) {
    co_return give_up(
        refusal(Errc::kConflict, name_of(group_) + ": the log has lost entry " +
                                     std::to_string(last_.index.value()) +
                                     " since it was read (by a restore, a recovery or a weak fsync "
                                     "policy), and now ends at " +
                                     std::to_string(found.last.value())));
  }
  term_ = std::max(term_, last_.term);
  sound_ms_ = cluster_.turn_ms();
  doubted_ = false;
  verified_ = true;
}

void LogTail::give_up(const Entries& failure) {
  verified_ = false;
  retry_at_ms_ = cluster_.turn_ms() + kRetryMs;
  receiver_(failure);
}

}  // namespace sluice::session
