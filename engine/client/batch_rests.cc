#include "engine/client/batch_rests.h"

#include <algorithm>
#include <utility>

namespace sluice::client {
namespace {

/// To get a smaller rest again costs little beside the round trip.
constexpr std::ptrdiff_t kRestBytesMin = 4 << 10;
/// For readers that take turns, and for those that never come back.
constexpr std::size_t kRestsMax = 64, kRestsBytesMax = 16u << 20;
constexpr Index kBeyondEveryLog{1ull << 62};

/// A probe (`bytes_max` 1) wants to know what the node has. The other options ask about `from`.
bool wants_only_entries(const ReadOptions& read) {
  return read.count_max != 0 && read.bytes_max == 0 && !read.whole_batches && read.since_ns == 0 &&
         !read.with_counts && read.hold.token == 0;
}

}  // namespace

void BatchRests::keep(const ReadOptions& read, BatchView batch, const ReadOutcome& outcome) {
  if (!wants_only_entries(read) || outcome.entries.empty()) return;
  const Entry& before = outcome.entries.back();
  if (before.internal || before.index < batch.first_index() || before.index >= batch.last_index() ||
      batch.last_index() > outcome.commit_index) {
    return;
  }
  const std::byte* const begin = before.data.data() + before.data.size();
  const std::byte* const end = batch.payload().data() + batch.payload().size();
  if (end - begin < kRestBytesMin) return;
  Rest& rest = rests_.emplace_back(Rest{.group = read.group,
                                        .connection = outcome.connection,
                                        .before = before,
                                        .last = batch.last_index(),
                                        .payload = std::vector<std::byte>(begin, end)});
  rest.next = BatchView::Iterator(rest.payload.data());
  size_bytes_ += rest.payload.size();
  while (rests_.size() > kRestsMax || (size_bytes_ > kRestsBytesMax && rests_.size() > 1))
    drop(rests_.begin());
}

bool BatchRests::begins_at(const ReadOptions& read, const Rest& rest) {
  return rest.group == read.group && rest.before.next() == read.from;
}

bool BatchRests::has(const ReadOptions& read) const {
  return wants_only_entries(read) &&
         std::ranges::any_of(rests_, [&](const Rest& rest) { return begins_at(read, rest); });
}

ReadOptions BatchRests::without_entries(ReadOptions read) {
  read.from = kBeyondEveryLog;
  read.wait_ms = 0;
  return read;
}

bool BatchRests::serve(const ReadOptions& read, ReadOutcome& outcome) {
  const auto rest =
      std::ranges::find_if(rests_, [&](const Rest& one) { return begins_at(read, one); });
  if (rest == rests_.end()) return false;
  if (outcome.code != Errc::kOk || outcome.connection != rest->connection ||
      outcome.first_index > read.from || outcome.commit_index < rest->last) {
    drop(rest);
    return false;
  }
  Entry& entry = rest->before;
  for (; entry.index < rest->last && outcome.entries.size() < read.count_max; ++rest->next) {
    entry.index = entry.index.next();
    if (entry.sequence != Sequence{}) entry.sequence = entry.sequence.next();
    entry.data = *rest->next;
    outcome.entries.push_back(entry);
  }
  rests_.splice(rests_.end(), rests_, rest);
  if (entry.index == rest->last) drop(rest);
  return true;
}

void BatchRests::drop(std::list<Rest>::iterator rest) {
  size_bytes_ -= rest->payload.size();
  dropped_ = std::move(rest->payload);
  rests_.erase(rest);
}

}  // namespace sluice::client
