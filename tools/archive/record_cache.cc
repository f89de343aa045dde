#include "tools/archive/record_cache.h"

#include <algorithm>
#include <exception>
#include <iterator>

#include "tools/backup/part_reader.h"
#include "tools/cli/errors.h"
#include "tools/cli/usage.h"

namespace sluice::tools::archive {
namespace {

constexpr std::uint64_t kAheadBytesMax = 96u << 20, kUsedBytesMax = 32u << 20;
constexpr std::uint64_t kRequestBytes = 2u << 20;
/// After so long, a reader counts as gone.
constexpr std::uint64_t kReaderPauseNs = 5'000'000'000;
/// What a record costs beside its bytes.
constexpr std::uint32_t kEntryBytes = 512;

}  // namespace

void RecordCache::start() {
  constexpr std::size_t kFetchers = 16;
  fetchers_.start(kFetchers);
}

const backup::Manifest::Part& RecordCache::part_of(const Publication& archive,
                                                   const backup::IndexItem& item) {
  return archive.manifest.parts[archive.positions.at(item.file)];
}

RecordCache::Key RecordCache::key_of(const Publication& archive, const backup::IndexItem& item) {
  return {part_of(archive, item).checksum, item.offset};
}

void RecordCache::add(Queue& queue, Entry entry) {
  queue.size_bytes += entry.size_bytes + kEntryBytes;
  queue.entries.push_back(std::move(entry));
  places_[queue.entries.back().key] = {&queue, std::prev(queue.entries.end())};
}

RecordCache::Entry RecordCache::remove(const Key& key) {
  const auto [queue, at] = places_.extract(key).mapped();
  Entry entry = std::move(*at);
  queue->size_bytes -= entry.size_bytes + kEntryBytes;
  queue->entries.erase(at);
  return entry;
}

std::pair<RecordCache::Batches, RecordCache::Source> RecordCache::get(
    const Publication& archive, const backup::IndexItem& item) {
  const Key key = key_of(archive, item);
  std::vector<Wanted> own;
  Source source = Source::kStore;
  std::shared_future<Batches> batches;
  {
    const std::scoped_lock lock(mutex_);
    if (const auto place = places_.find(key); place != places_.end()) {
      source = place->second.first == &ahead_ ? Source::kFetchedAhead : Source::kUsedBefore;
      batches = remove(key).batches;
    } else {
      batches = own.emplace_back(item).batches.get_future();
    }
    while (used_.size_bytes > kUsedBytesMax) remove(used_.entries.front().key);
    add(used_, {key, batches, item.size_bytes});
  }
  if (!own.empty()) fetch(part_of(archive, item), std::move(own));
  try {
    return {batches.get(), source};
  } catch (const std::exception&) {
    const std::scoped_lock lock(mutex_);
    if (places_.contains(key)) remove(key);
    throw;
  }
}

std::uint64_t RecordCache::share_of(GroupId group) {
  constexpr std::uint64_t kReadersMin = 3;
  const std::uint64_t now_ns = monotonic_ns();
  const std::scoped_lock lock(mutex_);
  readers_[group] = now_ns;
  if (now_ns >= readers_pruned_ns_ + kReaderPauseNs) {
    readers_pruned_ns_ = now_ns;
    std::erase_if(readers_, [&](const auto& one) { return one.second + kReaderPauseNs < now_ns; });
  }
  return kAheadBytesMax / std::max<std::uint64_t>(readers_.size(), kReadersMin);
}

void RecordCache::fetch_ahead(const Publication& archive,
                              std::span<const backup::IndexItem> items) {
  const std::uint64_t now_ns = monotonic_ns();
  const std::scoped_lock lock(mutex_);
  const auto is_missing = [&](const auto& item) {
    return !places_.contains(key_of(archive, item));
  };
  const auto missing = static_cast<std::size_t>(std::ranges::count_if(items, is_missing));
  if (missing == 0 || (!is_missing(items.front()) && 8 * missing < items.size())) return;
  while (!ahead_.entries.empty() && ahead_.size_bytes > kAheadBytesMax / 2 &&
         ahead_.entries.front().asked_ns + kReaderPauseNs < now_ns)
    remove(ahead_.entries.front().key);

  std::vector<Wanted> request;
  std::uint64_t request_bytes = 0;
  const auto send = [&] {
    if (request.empty()) return;
    const backup::Manifest::Part part = part_of(archive, request.front().item);
    fetchers_.post([this, part, wanted = std::exchange(request, {})]() mutable {
      fetch(part, std::move(wanted));
    });
    request_bytes = 0;
  };
  for (const backup::IndexItem& item : items) {
    if (!is_missing(item)) continue;
    if (ahead_.size_bytes + item.size_bytes > kAheadBytesMax) break;
    if (request_bytes >= kRequestBytes ||
        (!request.empty() && request.back().item.file != item.file))
      send();
    request_bytes += item.size_bytes;
    add(ahead_, {key_of(archive, item), request.emplace_back(item).batches.get_future(),
                 item.size_bytes, now_ns});
  }
  send();
}

void RecordCache::fetch(const backup::Manifest::Part& part, std::vector<Wanted> wanted) {
  std::size_t done = 0;
  try {
    std::vector<backup::RecordPlace> places;
    places.reserve(wanted.size());
    for (const Wanted& each : wanted)
      places.push_back({each.item.offset, each.item.group, each.item.size_bytes});
    backup::PartReader reader(store_, part);
    reader.load(places);
    for (; done < wanted.size(); ++done) {
      const backup::IndexItem& item = wanted[done].item;
      const auto record = reader.record_at(item.offset);
      if (!record) throw Failure(record.error());
      if (record->kind != backup::Record::Kind::kBatches || record->bytes.empty() ||
          record->group.value() != item.group ||
          BatchView::trusted(record->bytes).first_index() != item.first)
        throw Failure(reader.path() + " is not the part that the index names");
      wanted[done].batches.set_value(
          {std::make_shared<const backup::Bytes>(reader.take_memory()), record->bytes});
    }
  } catch (const std::exception&) {
    for (; done < wanted.size(); ++done)
      wanted[done].batches.set_exception(std::current_exception());
  }
}

}  // namespace sluice::tools::archive
