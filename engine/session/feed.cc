#include "engine/session/feed.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

namespace sluice::session {
namespace {

std::uint64_t held_by(const Batch& batch) {
  std::uint64_t size_bytes = sizeof(Batch);
  for (const client::Entry& entry : batch.entries) size_bytes += sizeof(entry) + entry.data.size();
  return size_bytes;
}

/// Each answer of a node has become a batch, and one that follows the end of a log has few entries.
/// An application pays for each batch, so it would never catch up with them one by one. Adds the
/// next ones to `batch` without a copy of their data, and returns the bytes that they have held.
std::uint64_t join_waiting(Batch& batch, std::deque<Batch>& waiting, std::size_t count_max) {
  constexpr std::uint64_t kJoinedBytesMax = 1u << 20;
  std::vector<std::shared_ptr<const void>> memories;
  std::uint64_t joined_bytes = 0;
  for (; !waiting.empty(); waiting.pop_front()) {
    Batch& next = waiting.front();
    if (next.skipped > 0 || next.rewound) break;
    if (batch.entries.size() + next.entries.size() > count_max) break;
    const std::uint64_t size_bytes = held_by(next);
    if (joined_bytes + size_bytes > kJoinedBytesMax) break;
    joined_bytes += size_bytes;
    batch.entries.insert(batch.entries.end(), next.entries.begin(), next.entries.end());
    batch.offset = next.offset;
    memories.push_back(std::move(next.memory));
  }
  if (memories.empty()) return 0;
  memories.push_back(std::move(batch.memory));
  batch.memory = std::make_shared<decltype(memories)>(std::move(memories));
  return joined_bytes;
}

}  // namespace

using client::ConsumerOptions;

Feed::Feed(Cluster& cluster, const ConsumerOptions& options, const Start& start, Wake wake)
    : cluster_(cluster),
      options_(options),
      group_(start.stored.group),
      token_(start.stored.token),
      start_(start.from.value_or(start.stored.next)),
      start_entry_(start.from ? EntryId{} : start.entry),
      wake_(std::move(wake)),
      tail_(
          cluster, group_, [this](const LogTail::Entries& entries) { on_entries(entries); }, wake_),
      rewound_(start.rewound),
      committed_(start.from ? Index(0) : start.stored.next) {}

void Feed::read_ahead(std::uint64_t bytes_max) {
  if ((failure_ && !failure_->is_temporary()) || obsolete_) return;
  if (!search_.done() || cluster_.turn_ms() < retry_at_ms_) return;
  if (fork_ || needs_end_) {
    search_ = fork_ ? search_fork() : find_place();
  } else if (batches_.empty() || held_bytes_ < bytes_max) {
    tail_.ask();
  }
}

/// Puts the tail at the start, or behind a trimmed part. The question for the end also finds the
/// leader, which has new entries first.
Chore Feed::find_place() {
  const client::LogEndOutcome end = co_await cluster_.log_end(group_);
  wake_();
  if (end.code != Errc::kOk) co_return fail(cluster_.failure(group_, end.code).error());
  if (!trimmed_) {
    needs_end_ = false;
    const bool at_end = start_ == Index(0) && options_.start == ConsumerOptions::Start::kEnd;
    co_return tail_.seek(at_end ? end.commit_index.next() : start_, start_entry_);
  }
  const Index next = tail_.cursor().next();
  Index first = tail_.cursor().first_index();
  bool loses_data = false;
  if (end.data_index >= next) {  // that data may all be in the part that is kept
    const Probe found = co_await probe(cluster_, group_, next);
    wake_();
    if (found.code != Errc::kOk) co_return fail(cluster_.failure(group_, found.code).error());
    first = std::max(found.first, next);
    loses_data = found.deleted_data >= next;
  }
  needs_end_ = false;
  if (loses_data) {
    if (options_.on_trimmed == ConsumerOptions::OnTrimmed::kFail) co_return fail(*trimmed_);
    skipped_ += first - next;
  }
  tail_.seek(first);
}

void Feed::on_conflict(const Error& error) {
  if (!tail_.last().is_known()) return fail(error);
  if (options_.on_lost == ConsumerOptions::OnLost::kFail) {
    return fail({error.code, error.message + ": let the consumer rewind, or move its offset with "
                                             "'sluice consumer seek'"});
  }
  obsolete_ = read_to_ != Index(0);
  fork_.emplace(tail_.last());
}

Chore Feed::search_fork() {
  while (!fork_->result()) {
    const Probe found = co_await probe(cluster_, group_, fork_->wanted());
    wake_();
    if (found.code != Errc::kOk) co_return fail(cluster_.failure(group_, found.code).error());
    fork_->take(found);
  }
  start_ = committed_ = std::min(*fork_->result(), tail_.cursor().next());
  rewound_ = true;
  fork_.reset();
  tail_.seek(start_);
}

void Feed::fail(Error error) {
  // A group that does not exist may be one that is being created.
  constexpr std::uint64_t kLookAgainMs = 10'000;
  deleted_ =
      error.code == Errc::kUnknownGroup && options_.on_deleted == ConsumerOptions::OnDeleted::kSkip;
  retry_at_ms_ = cluster_.turn_ms() + (deleted_ ? kLookAgainMs : kRetryMs);
  failure_ = deleted_ ? std::nullopt : std::optional(std::move(error));
}

void Feed::on_entries(const LogTail::Entries& entries) {
  if (!entries) {
    if (entries.error().code == Errc::kConflict) return on_conflict(entries.error());
    if (entries.error().code != Errc::kTrimmed) return fail(entries.error());
    needs_end_ = true;
    trimmed_ = entries.error();
    return;
  }
  failure_.reset();
  deleted_ = deletion_told_ = false;
  read_to_ = tail_.cursor().next();
  if (tail_.before().index < (entries->empty() ? read_to_ : entries->front().index)) {
    ids_.add(tail_.before());
  }
  ids_.add(*entries);
  for (auto rest = *entries; !rest.empty();) {
    const auto part = rest.first(std::min<std::size_t>(rest.size(), options_.count_max));
    rest = rest.subspan(part.size());
    Batch batch = copy_entries(part, {group_, {}, token_});
    if (batch.entries.empty()) continue;
    batch.offset.next = batch.entries.back().next();
    batch.skipped = std::exchange(skipped_, 0);
    batch.rewound = std::exchange(rewound_, false);
    held_bytes_ += held_by(batch);
    batches_.push_back(std::move(batch));
  }
}

std::optional<Outcome<Batch>> Feed::take() {
  if (batches_.empty()) {
    if (deleted_ && !std::exchange(deletion_told_, true)) {
      return Batch{.entries = {}, .offset = {group_}, .memory = {}, .deleted = true};
    }
    if (!failure_) return std::nullopt;
    return Outcome<Batch>(std::unexpect, *std::exchange(failure_, std::nullopt));
  }
  if (!is_anchored()) return std::nullopt;
  Batch batch = std::move(batches_.front());
  batches_.pop_front();
  held_bytes_ -= held_by(batch);
  held_bytes_ -= join_waiting(batch, batches_, options_.count_max);
  SLUICE_CHECK(batches_.empty() == (held_bytes_ == 0));
  delivered_ = batch.offset.next;
  ids_.shrink(delivered_);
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
  // A gap or a loss stays at the offset until the application has heard of it.
  const bool has_gap = batches_.empty() ? skipped_ > 0 || rewound_
                                        : batches_.front().skipped > 0 || batches_.front().rewound;
  if (committed_ < delivered_ || (has_gap && is_anchored())) return {};
  const Index next = batches_.empty() ? read_to_ : batches_.front().entries.front().index;
  return next > committed_ ? std::optional(next) : std::nullopt;
}

}  // namespace sluice::session
