#include "engine/session/feed.h"

#include <algorithm>
#include <utility>

namespace sluice::session {
namespace {

std::uint64_t held_by(const Batch& batch) {
  std::uint64_t size_bytes = sizeof(Batch);
  for (const client::Entry& entry : batch.entries) size_bytes += sizeof(entry) + entry.data.size();
  return size_bytes;
}

}  // namespace

using client::ConsumerOptions;

Feed::Feed(Calls& calls, const ConsumerOptions& options, const Offset& stored)
    : calls_(calls),
      options_(options),
      group_(stored.group),
      token_(stored.token),
      start_(options.from.value_or(stored.next)),
      tail_(calls, group_, [this](const LogTail::Entries& entries) { on_entries(entries); }),
      committed_(options.from ? Index(0) : stored.next) {}

void Feed::read_ahead(std::uint64_t bytes_max) {
  if (failure_ && !failure_->is_temporary()) return;
  if (needs_end_) return ask_for_end();
  if (batches_.empty() || held_bytes_ < bytes_max) tail_.ask();
}

/// This also finds the leader, which has new entries first.
void Feed::ask_for_end() {
  if (calls_.now_ms() < retry_at_ms_ || std::exchange(asks_end_, true)) return;
  calls_.log_end(group_, lifetime_.guard([this](const auto& end) { on_end(end); }));
}

void Feed::on_end(const client::LogEndOutcome& end) {
  asks_end_ = false;
  if (end.code != Errc::kOk) {
    failure_ = calls_.explain(group_, end.code).error();
    retry_at_ms_ = calls_.now_ms() + kRetryMs;
    return;
  }
  needs_end_ = false;
  if (!trimmed_) {
    const bool at_end = start_ == Index(0) && options_.start == ConsumerOptions::Start::kEnd;
    return tail_.seek(at_end ? end.commit_index.next() : start_);
  }
  const Index next = tail_.cursor().next();
  const Index first = tail_.cursor().first_index();
  if (end.data_index >= next) {  // else the deleted part had no data
    if (options_.on_trimmed == ConsumerOptions::OnTrimmed::kFail) {
      failure_ = trimmed_;
      return;
    }
    skipped_ += first - next;
  }
  tail_.seek(first);
}

void Feed::on_entries(const LogTail::Entries& entries) {
  if (!entries) {
    needs_end_ = entries.error().code == Errc::kTrimmed;
    (needs_end_ ? trimmed_ : failure_) = entries.error();
    return;
  }
  failure_.reset();
  read_to_ = tail_.cursor().next();
  for (auto rest = *entries; !rest.empty();) {
    const auto part = rest.first(std::min<std::size_t>(rest.size(), options_.count_max));
    rest = rest.subspan(part.size());
    Batch batch = copy_entries(part, {group_, {}, token_});
    if (batch.entries.empty()) continue;
    batch.offset.next = batch.entries.back().next();
    batch.skipped = std::exchange(skipped_, 0);
    held_bytes_ += held_by(batch);
    batches_.push_back(std::move(batch));
  }
}

std::optional<Outcome<Batch>> Feed::take() {
  if (batches_.empty()) {
    if (!failure_) return std::nullopt;
    return Outcome<Batch>(std::unexpect, *std::exchange(failure_, std::nullopt));
  }
  if (!is_anchored()) return std::nullopt;
  Batch batch = std::move(batches_.front());
  batches_.pop_front();
  held_bytes_ -= held_by(batch);
  delivered_ = batch.offset.next;
  return batch;
}

Index Feed::commit(Index next) {
  commit_failed_ = false;
  return committed_ = std::max({committed_, next, start_});
}

void Feed::on_commit(Index next, bool is_stored) {
  if (is_stored) stored_ = std::max(stored_, next);
  commit_failed_ = !is_stored;
}

std::optional<Index> Feed::free_commit() const {
  if (commit_failed_) return committed_;
  // A gap stays before the offset until the application has heard of it.
  const bool has_gap = (batches_.empty() ? skipped_ : batches_.front().skipped) > 0;
  if (committed_ < delivered_ || (has_gap && is_anchored())) return {};
  const Index next = batches_.empty() ? read_to_ : batches_.front().entries.front().index;
  return next > committed_ ? std::optional(next) : std::nullopt;
}

}  // namespace sluice::session
