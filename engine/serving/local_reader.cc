#include "engine/serving/local_reader.h"

#include <algorithm>
#include <cerrno>
#include <string>

#include "engine/serving/group_watch.h"

namespace sluice::serving {
namespace {

constexpr std::size_t kLocalWindows = 4;
constexpr std::size_t kLocalWindowBytes = 1u << 20;
/// The shard does nothing else while it copies.
constexpr std::size_t kLocalReadBytesMax = 8u << 20;
/// Of a batch beyond its payload: the header and the padding.
constexpr std::size_t kBesidePayloadBytesMax = kBatchHeaderBytes + 7;

}  // namespace

bool LocalReader::read(const LocalRead& what, storage::ReadWindow::Hold& window,
                       LocalReadOutcome& outcome) {
  if (window.get() != nullptr && window.get()->reading()) return false;
  group::Group* const group = groups_.find_log(what.group);
  if (group == nullptr) {
    outcome.code = groups_.why_missing(what.group);
    return true;
  }
  outcome.view = view_of(*group);
  const Index from = std::max(what.from, Index(1));
  outcome.code = from <= outcome.view.trimmed_index ? Errc::kTrimmed : Errc::kOk;
  if (outcome.code != Errc::kOk || from > outcome.view.data_index) return true;

  std::size_t position = *group->index.position_of(std::max(from, outcome.view.first_index));
  const End end = gather(*group, what, position, window.get());
  if (end == End::kComplete || !batches_.empty()) {
    copy(from, outcome);
    return true;
  }
  const auto& entry = group->index.batch(position);
  storage::Obstacles& obstacles = commit_.obstacles();
  if (end == End::kUnreadable || obstacles.is_lost(entry) || obstacles.is_damaged(entry)) {
    outcome.code = Errc::kDamaged;
    return true;
  }
  if (entry.folded != 0) {
    window.release();
    return false;
  }
  if (window.get() == nullptr) window = hold_window();
  if (window.get() != nullptr) read_from_disk(*window.get(), *group, position, what.bytes_max);
  return false;
}

/// Fills batches_ with the committed data from `position` on, which ends at the first batch that is
/// left out.
LocalReader::End LocalReader::gather(const group::Group& group, const LocalRead& what,
                                     std::size_t& position, const storage::ReadWindow* window) {
  batches_.clear();
  decompressor_.clear();
  payload_bytes_ = 0;
  const std::size_t bytes_max = std::min<std::size_t>(what.bytes_max, kLocalReadBytesMax);
  const auto fits = [&](std::size_t size_bytes) {
    return payload_bytes_ + size_bytes <= bytes_max || (what.at_least_one && batches_.empty());
  };
  for (; position < group.index.batch_count(); ++position) {
    const auto& entry = group.index.batch(position);
    if (entry.folded != 0) {
      commit_.obstacles().want_unfolded(group.id, entry);
      return End::kNotInMemory;
    }
    if (entry.last_index() > group.raft.commit_index()) break;
    if (entry.kind != BatchKind::kData) continue;
    if (!fits(entry.location.size_bytes - kBesidePayloadBytesMax)) break;
    auto bytes = commit_.tail().find(entry.location);
    if (bytes.empty() && window != nullptr) {
      bytes = commit_.obstacles().verified(*window, group.id, entry);
    }
    if (bytes.empty()) return End::kNotInMemory;
    const Result<BatchView> batch = decompressor_.plain(BatchView::trusted(bytes));
    if (!batch) return End::kUnreadable;
    if (!fits(batch->payload().size())) break;
    payload_bytes_ += batch->payload().size();
    batches_.push_back(*batch);
  }
  return End::kComplete;
}

void LocalReader::copy(Index from, LocalReadOutcome& outcome) const {
  if (batches_.empty()) return;
  outcome.memory = std::make_unique_for_overwrite<std::byte[]>(payload_bytes_);
  outcome.entries.reserve(batches_.size());
  for (const BatchView batch : batches_) {
    const auto add = [&](Index index, std::uint32_t records, std::span<const std::byte> data) {
      const std::span place(outcome.memory.get() + outcome.size_bytes, data.size());
      std::ranges::copy(data, place.begin());
      outcome.size_bytes += data.size();
      outcome.entries.push_back(
          {index, records, batch.codec(), batch.header().timestamp_ns(), place});
    };
    Index index = batch.first_index();
    if (batch.is_atomic()) add(index, batch.entry_count(), batch.payload());
    for (const auto data : batch) {
      if (index >= from) add(index, 0, data);
      index = index.next();
    }
  }
}

storage::ReadWindow::Hold LocalReader::hold_window() {
  for (const auto& window : windows_) {
    if (window->is_free()) return window->try_hold();
  }
  if (windows_.size() == kLocalWindows) return {};
  storage::ReadWindow::Events& events = *this;
  windows_.push_back(
      std::make_unique<storage::ReadWindow>(io_, commit_.files(), kLocalWindowBytes, events));
  return windows_.back()->try_hold();
}

void LocalReader::read_from_disk(storage::ReadWindow& window, const group::Group& group,
                                 std::size_t position, std::size_t bytes_max) {
  const segments::Location& first = group.index.batch(position).location;
  window.plan(first, commit_.log().written_seq());
  std::size_t bytes = first.size_bytes - kBesidePayloadBytesMax;
  while (++position < group.index.batch_count()) {
    const segments::Location& next = group.index.batch(position).location;
    bytes += next.size_bytes - kBesidePayloadBytesMax;
    if (bytes > bytes_max || !window.add(next)) break;
  }
  window.start();
}

void LocalReader::on_read(storage::ReadWindow&, int error) {
  if (storage::is_passing(error)) return;  // the next tick tries again (S51)
  if (error == 0 || error == ENOENT) return events_.on_window_read();
  events_.on_log_damaged("reading a segment failed with error " + std::to_string(error));
}

bool LocalReader::gone() const {
  return std::ranges::none_of(windows_, [](const auto& window) { return window->reading(); });
}

}  // namespace sluice::serving
