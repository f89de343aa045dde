#include "engine/serving/local_reader.h"

#include <algorithm>
#include <cerrno>
#include <iterator>
#include <map>
#include <string>
#include <utility>

#include "engine/serving/group_watch.h"
#include "wire/data_count.h"

namespace sluice::serving {
namespace {

constexpr std::size_t kLocalWindows = 4;
constexpr std::size_t kLocalWindowBytes = 4u << 20;
constexpr std::size_t kLocalStretchesMax = 128;
/// A plan of this size ends as soon as its reads are whole. They are copied while the disk fills
/// the next window.
constexpr std::size_t kLocalPlanBytes = 1u << 20;
/// The shard does nothing else while it copies.
constexpr std::size_t kLocalReadBytesMax = 8u << 20;
/// On average. Smaller batches cost less to copy than to send one by one.
constexpr std::size_t kLentBatchBytesMin = 4096;
/// Of a batch beyond its payload: the header and the padding.
constexpr std::size_t kBesidePayloadBytesMax = kBatchHeaderBytes + 7;

}  // namespace

bool LocalReader::read(Read& read, LocalReadOutcome& outcome) {
  if (read.history != nullptr && !*read.history) return false;
  if (read.window != nullptr ? read.window->reading() : read.location && !may_start()) return false;
  const LocalRead& what = *read.what;
  storage::ReadWindow* const window = std::exchange(read.window, nullptr);
  read.location.reset();
  group::Group* const group = groups_.find_log(what.group);
  if (group == nullptr) {
    outcome.code = groups_.why_missing(what.group);
    if (groups_.is_elsewhere(what.group))
      outcome.view = view_of(what.group, groups_.whereabouts().report_of(what.group));
    return true;
  }
  group->has_waiters = true;  // so a follower asks for each commit at once (notice_pace.h)
  outcome.view = view_of(*group);
  if (what.from_count && *what.from_count < outcome.view.trimmed_count) {
    outcome.code = Errc::kTrimmed;
    return true;
  }
  if (what.from_count && *what.from_count < group->trimmed_count())
    return read_history(read, *group, Index{}, outcome);
  const Index from = what.from_count ? group->counts.index_of(*what.from_count)
                                     : std::max({what.from, read.without_data_below, Index(1)});
  outcome.code = from <= outcome.view.trimmed_index ? Errc::kTrimmed : Errc::kOk;
  if (outcome.code != Errc::kOk || from > outcome.view.data_index) return true;
  if (from <= group->data_ends.below(group->index, group->first_index()).last_index)
    return read_history(read, *group, std::max(from, group->start()), outcome);

  std::size_t position = *group->index.position_of(std::max(from, group->first_index()));
  const End end = gather(*group, what, position, window);
  if (end == End::kComplete || !batches_.empty()) {
    if (what.may_borrow && !batches_.empty() && are_in_window_ &&
        window->planned_bytes() <= kLocalWindowBytes &&
        payload_bytes_ >= kLentBatchBytesMin * batches_.size())
      outcome.loan = loans_.lend(*window);
    deliver(from, outcome);
    if (what.from_count) {
      for (LocalEntry& entry : outcome.entries)
        entry.data_before = group->counts.before(entry.index);
    }
    return true;
  }
  const auto& entry = group->index.batch(position);
  storage::Obstacles& obstacles = commit_.obstacles();
  if (end == End::kUnreadable || obstacles.is_lost(entry) || obstacles.is_damaged(entry)) {
    outcome.code = Errc::kDamaged;
    return true;
  }
  if (entry.folded == 0) {
    read.location = entry.location;
    read.index = entry.last_index();
  }
  return false;
}

/// `from` is 0 for a read by count.
bool LocalReader::read_history(Read& read, const group::Group& group, Index from,
                               LocalReadOutcome& outcome) {
  if (const auto answer = std::exchange(read.history, nullptr)) {
    outcome.code = (*answer)->code;
    if (outcome.code != Errc::kOk || take_history(read, **answer, from, outcome)) return true;
    return this->read(read, outcome);
  }
  read.history = std::make_shared<std::optional<HistoryAnswer>>();
  groups_.archive().ask(
      group,
      {.from = from, .from_count = read.what->from_count, .wants_batches = true, .reads_on = true},
      [this, place = read.history](const HistoryAnswer& answer) {
        *place = answer;
        events_.on_window_read();
      });
  return false;
}

bool LocalReader::take_history(Read& read, const HistoryAnswer& answer, Index from,
                               LocalReadOutcome& outcome) {
  const LocalRead& what = *read.what;
  batches_.clear();
  decompressor_.clear();
  payload_bytes_ = 0;
  if (what.from_count) from = answer.found_index;
  std::map<Index, std::uint64_t> counts;  // before each batch of data
  std::uint64_t count = answer.batches_count;
  bool has_data = false;
  for (auto rest = answer.batches; !rest.empty();) {
    const BatchView stored = BatchView::trusted(rest);
    rest = rest.subspan(stored.size_bytes());
    counts[stored.first_index()] = count;
    if (counts_as_data(stored)) count += stored.entry_count();
    if (stored.kind() != BatchKind::kData || stored.last_index() < from) {
      if (!has_data) read.without_data_below = stored.last_index().next();
      continue;
    }
    has_data = true;
    const Result<BatchView> batch = decompressor_.plain(stored);
    if (!batch && batches_.empty()) outcome.code = Errc::kDamaged;
    if (!batch || (payload_bytes_ + batch->payload().size() > what.bytes_max &&
                   !(what.at_least_one && batches_.empty())))
      break;
    payload_bytes_ += batch->payload().size();
    batches_.push_back(*batch);
  }
  deliver(from, outcome);
  // A count can name an entry that `sluice salvage` has lost. That read is empty.
  if (!what.from_count) return has_data;
  for (LocalEntry& entry : outcome.entries) {
    const auto& [first, before] = *std::prev(counts.upper_bound(entry.index));
    entry.data_before = before + (entry.index - first);
  }
  return true;
}

/// Fills batches_ with the committed data from `position` on, which ends at the first batch that is
/// left out.
LocalReader::End LocalReader::gather(const group::Group& group, const LocalRead& what,
                                     std::size_t& position, const storage::ReadWindow* window) {
  batches_.clear();
  decompressor_.clear();
  payload_bytes_ = 0;
  are_in_window_ = true;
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
    const bool is_in_tail = !bytes.empty();
    if (!is_in_tail && window != nullptr) {
      bytes = commit_.obstacles().verified(*window, group.id, entry);
    }
    if (bytes.empty()) return End::kNotInMemory;
    const Result<BatchView> batch = decompressor_.plain(BatchView::trusted(bytes));
    if (!batch) return End::kUnreadable;
    if (!fits(batch->payload().size())) break;
    payload_bytes_ += batch->payload().size();
    batches_.push_back(*batch);
    are_in_window_ &= !is_in_tail && batch->bytes().data() == bytes.data();  // not decompressed
  }
  return End::kComplete;
}

/// Copies the data, unless `outcome` has a loan.
void LocalReader::deliver(Index from, LocalReadOutcome& outcome) const {
  if (batches_.empty()) return;
  if (!outcome.loan) outcome.memory = std::make_unique_for_overwrite<std::byte[]>(payload_bytes_);
  outcome.entries.reserve(batches_.size());
  for (const BatchView batch : batches_) {
    const auto add = [&](Index index, std::uint32_t records, std::span<const std::byte> data) {
      const std::span place(outcome.loan ? const_cast<std::byte*>(data.data())
                                         : outcome.memory.get() + outcome.size_bytes,
                            data.size());
      if (!outcome.loan) std::copy_n(data.data(), data.size(), place.data());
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

/// The bytes under way are bounded too, because live writes need the disk.
bool LocalReader::may_start() const {
  std::size_t count = 0, size_bytes = 0;
  for (const auto& window : windows_) {
    if (!window->reading()) continue;
    ++count;
    size_bytes += window->planned_bytes();
  }
  return count < kLocalWindows && size_bytes < kLocalWindowBytes;
}

void LocalReader::start(std::span<Read* const> reads) {
  for (; !reads.empty(); reads = reads.subspan(1)) {
    const Read& oldest = *reads.front();
    if (!oldest.location || oldest.window != nullptr) continue;
    if (!may_start()) return;
    list_wanted(reads);
    if (!wanted_.empty()) plan(free_window(), oldest);
  }
}

/// Precondition: may_start().
storage::ReadWindow& LocalReader::free_window() {
  for (const auto& window : windows_) {
    if (!window->reading()) return *window;
  }
  storage::ReadWindow::Events& events = *this;
  return *windows_.emplace_back(std::make_unique<storage::ReadWindow>(
      io_, commit_.files(), kLocalWindowBytes, events, kLocalStretchesMax));
}

/// Fills wanted_ for the first of `reads`, and for the others in its segment. Those that begin long
/// before it are left out: they would fill the window, and the oldest read could starve.
void LocalReader::list_wanted(std::span<Read* const> reads) {
  wanted_.clear();
  const segments::Location oldest = *reads.front()->location;
  std::size_t size_bytes = 0;
  for (Read* const read : reads) {
    if (!read->location || read->window != nullptr || read->location->epoch != oldest.epoch)
      continue;
    const std::size_t offset = read->location->offset;
    if (offset < oldest.offset &&
        offset + kLocalWindowBytes / 2 < oldest.offset + oldest.size_bytes)
      continue;
    size_bytes += add_wanted(*read);
    if (size_bytes == 0 || size_bytes >= 2 * kLocalWindowBytes) break;
  }
  std::ranges::sort(wanted_, {}, [](const Wanted& wanted) { return wanted.location.offset; });
}

/// Adds the batches of the read that follow each other in one segment, and returns their size. It
/// is 0 if the log has changed since read().
std::size_t LocalReader::add_wanted(Read& read) {
  const group::Group* const group = groups_.find_log(read.what->group);
  const auto first = group != nullptr ? group->index.position_of(read.index) : std::nullopt;
  if (!first) return 0;
  const std::size_t bytes_max = std::min<std::size_t>(read.what->bytes_max, kLocalWindowBytes);
  std::size_t size_bytes = 0, payload_bytes = 0;
  for (std::size_t position = *first; position < group->index.batch_count(); ++position) {
    const auto& entry = group->index.batch(position);
    const segments::Location& at = entry.location;
    if (entry.folded != 0 || at.epoch != read.location->epoch) break;
    if (entry.kind != BatchKind::kData) continue;
    payload_bytes += at.size_bytes - kBesidePayloadBytesMax;
    const bool is_first = size_bytes == 0;
    if (!is_first) {
      if (payload_bytes > bytes_max || size_bytes >= kLocalWindowBytes) break;
      if (at.offset < wanted_.back().location.offset || !commit_.tail().find(at).empty()) break;
      wanted_.back().is_last = false;
    }
    wanted_.push_back({at, &read, is_first, true});
    size_bytes += at.size_bytes;
  }
  return size_bytes;
}

/// The plan begins with the first batch of a read. So each plan ends one read at least: with its
/// entries, or as damaged (ReadWindow::tried()).
void LocalReader::plan(storage::ReadWindow& window, const Read& oldest) {
  loans_.detach(window);
  window.plan(wanted_.front().location, commit_.log().written_seq());
  std::size_t incomplete = 0;  // reads
  for (const Wanted& wanted : wanted_) {
    if (&wanted != &wanted_.front() && !window.add(wanted.location)) break;
    if (wanted.is_first) {
      wanted.read->window = &window;
      ++incomplete;
    }
    if (wanted.is_last) --incomplete;
    if (incomplete == 0 && oldest.window != nullptr && window.planned_bytes() >= kLocalPlanBytes)
      break;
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
