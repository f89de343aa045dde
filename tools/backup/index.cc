#include "tools/backup/index.h"

#include <algorithm>
#include <cstring>
#include <set>
#include <string>
#include <tuple>

#include "tools/backup/part_reader.h"
#include "tools/backup/store.h"
#include "tools/cli/errors.h"
#include "tools/cli/text.h"
#include "wire/checksum.h"
#include "wire/control.h"
#include "wire/log_start.h"

namespace sluice::tools::backup {
namespace {

constexpr std::uint64_t kPageItems = 512;
constexpr std::uint64_t kDirectoryPage = ~std::uint64_t{0};

/// The object begins with one of these for each page.
struct PageHead {
  IndexItem first;
  std::uint64_t checksum = 0;
};

auto order_of(const IndexItem& item) {
  return std::tuple(item.group, item.stretch, item.first, item.file, item.offset);
}

std::uint64_t pages_of(const IndexFile& index) {
  return (index.items + kPageItems - 1) / kPageItems;
}

std::uint64_t items_in_page(const IndexFile& index, std::uint64_t page) {
  return std::min(kPageItems, index.items - page * kPageItems);
}

template <class Element>
std::span<const Element> elements_in(const Bytes& bytes) {
  return {reinterpret_cast<const Element*>(bytes.data()), bytes.size() / sizeof(Element)};
}

void verify(const objects::Store& store, const IndexFile& index, std::span<const std::byte> bytes,
            std::uint64_t wanted) {
  if (checksum(bytes) != wanted) throw Failure(store.path_of(index.name()) + " is damaged");
}

}  // namespace

PartPositions positions_of(const Manifest& manifest) {
  PartPositions positions;
  for (std::size_t i = 0; i < manifest.parts.size(); ++i) positions[manifest.parts[i].file] = i;
  return positions;
}

std::optional<IndexItem> item_of(const Record& record, std::uint64_t file,
                                 const RecordPlace& place) {
  using enum Record::Kind;
  if (record.kind == kEnd || (record.kind == kBatches && record.bytes.empty())) return std::nullopt;
  IndexItem item{.group = record.group.value(),
                 .stretch = IndexItem::kNoStretch,
                 .first = record.point.prev_index.next(),
                 .file = file,
                 .offset = static_cast<std::uint32_t>(place.offset),
                 .size_bytes = place.size_bytes,
                 .kind = record.kind,
                 .has_state = record.kind == kPiece ? 1u : 0u};
  if (std::span<const std::byte> start = record.bytes; record.kind == kStart) {
    const auto fields = take_start_fields(start);
    item.trim = Index(record.number);
    item.has_state = !fields || fields->has_state || fields->compacted_from != Index{} ? 1 : 0;
  }
  if (record.kind != kBatches) return item;
  item.stretch = static_cast<std::uint32_t>(record.before.stretch);
  item.first = BatchView::trusted(record.bytes).first_index();
  item.entries_before = record.before.entries;
  item.bytes_before = record.before.bytes;
  item.time_before_ns = record.before.time_ns;
  for (const BatchView batch : batches_in(record.bytes)) {
    if (batch.kind() != BatchKind::kTrim) continue;
    if (control_as<SnapshotMark>(batch) || control_as<CompactionMark>(batch)) item.has_state = 1;
    if (trim_target(batch) <= batch.first_index())
      item.trim = std::max(item.trim, trim_target(batch));
  }
  return item;
}

std::vector<IndexItem> read_items(objects::Store& store, const IndexFile& index) {
  const auto object = store.get(index.name());
  const std::size_t heads_bytes = pages_of(index) * sizeof(PageHead);
  if (!object || object->bytes.size() != heads_bytes + index.items * sizeof(IndexItem))
    throw Failure(store.path_of(index.name()) + " is missing or damaged");
  const std::span<const std::byte> bytes = as_bytes(object->bytes);
  verify(store, index, bytes.first(heads_bytes), index.checksum);
  std::vector<PageHead> heads(pages_of(index));
  std::vector<IndexItem> items(index.items);
  std::ranges::copy(bytes.first(heads_bytes), std::as_writable_bytes(std::span(heads)).begin());
  std::ranges::copy(bytes.subspan(heads_bytes), std::as_writable_bytes(std::span(items)).begin());
  for (std::uint64_t page = 0; page < heads.size(); ++page) {
    const auto own = std::span(items).subspan(page * kPageItems, items_in_page(index, page));
    verify(store, index, std::as_bytes(own), heads[page].checksum);
  }
  return items;
}

void write_index(objects::Store& store, Manifest& manifest, std::vector<IndexItem>& newest) {
  constexpr std::uint64_t kSmallItems = 2 * kPageItems, kMergedItemsMax = 400'000;
  std::vector<IndexItem> items = std::exchange(manifest.new_items, {});
  // So the indexes double in size, and an item is written about as often as there are indexes.
  while (!manifest.indexes.empty()) {
    const IndexFile& last = manifest.indexes.back();
    if (last.items > std::max<std::uint64_t>(kSmallItems, items.size()) ||
        last.items + items.size() > kMergedItemsMax)
      break;
    items.append_range(newest.empty() ? read_items(store, last) : std::exchange(newest, {}));
    manifest.indexes.pop_back();
  }
  const PartPositions positions = positions_of(manifest);
  std::erase_if(items, [&](const IndexItem& item) { return !positions.contains(item.file); });
  newest.clear();
  if (items.empty()) return;
  std::ranges::sort(items, {}, order_of);

  IndexFile index{.file = ++manifest.last_file, .ticket = new_ticket(), .items = items.size()};
  std::vector<PageHead> heads;
  for (std::uint64_t page = 0; page < pages_of(index); ++page) {
    const auto own = std::span(items).subspan(page * kPageItems, items_in_page(index, page));
    heads.push_back({own.front(), checksum(std::as_bytes(own))});
  }
  index.checksum = checksum(std::as_bytes(std::span(heads)));
  std::string object(as_text(std::as_bytes(std::span(heads))));
  object += as_text(std::as_bytes(std::span(items)));
  store.put(index.name(), object, {});
  manifest.indexes.push_back(index);
  newest = std::move(items);
}

bool repair_indexes(objects::Store& store, Manifest& manifest) {
  std::set<std::uint64_t> files;  // the items of a part stay together
  const auto is_damaged = [&](const IndexFile& index) {
    const auto items = unless_damaged([&] { return read_items(store, index); });
    for (const IndexItem& item : items.value_or(std::vector<IndexItem>())) files.insert(item.file);
    return !items;
  };
  const bool has_dropped = std::erase_if(manifest.indexes, is_damaged) > 0;
  if (!has_dropped) return false;
  manifest.new_items.clear();
  for (const Manifest::Part& part : manifest.parts) {
    if (files.contains(part.file)) continue;
    PartReader reader(store, part);
    reader.load();
    for (std::uint64_t offset = 0; offset < part.size_bytes; offset += reader.bytes().size()) {
      const auto record = reader.record_at(offset);
      if (!record) throw Failure(record.error());
      const auto size_bytes = static_cast<std::uint32_t>(reader.bytes().size());
      if (const auto item = item_of(*record, part.file, {offset, 0, size_bytes}))
        manifest.new_items.push_back(*item);
    }
  }
  return true;
}

std::vector<std::string> find_damaged_indexes(objects::Store& store, const Manifest& manifest) {
  std::vector<std::string> found;
  for (const IndexFile& index : manifest.indexes) {
    const auto items = unless_damaged([&] { return read_items(store, index); });
    // The nodes delete an index soon after a merge.
    if (!items && std::ranges::contains(read_manifest(store).indexes, index.file, &IndexFile::file))
      found.push_back(
          items.error() +
          ": the nodes make it anew within a day, or after a restart, if no part is damaged");
  }
  return found;
}

IndexReader::Memory IndexReader::cached(const IndexFile& index, std::uint64_t page,
                                        const std::function<Bytes()>& load) {
  constexpr std::size_t kCacheBytesMax = 32u << 20;
  const std::pair key(index.checksum, page);
  Memory memory;
  {
    const std::scoped_lock lock(mutex_);
    if (const auto found = cache_.find(key); found != cache_.end()) return found->second;
    if (const auto found = older_.extract(key)) memory = found.mapped();
  }
  if (memory == nullptr) memory = std::make_shared<const Bytes>(load());
  const std::scoped_lock lock(mutex_);
  if (cache_bytes_ > kCacheBytesMax) {
    older_ = std::exchange(cache_, {});
    cache_bytes_ = 0;
  }
  cache_bytes_ += memory->size();
  cache_[key] = memory;
  return memory;
}

IndexReader::Memory IndexReader::directory_of(const IndexFile& index) {
  return cached(index, kDirectoryPage, [&] {
    Bytes bytes(pages_of(index) * sizeof(PageHead));
    store_.open(index.name())->read(bytes, 0);
    verify(store_, index, bytes, index.checksum);
    return bytes;
  });
}

IndexReader::Memory IndexReader::page_of(const IndexFile& index, std::uint64_t page) {
  return cached(index, page, [&] {
    const Memory directory = directory_of(index);
    Bytes bytes(items_in_page(index, page) * sizeof(IndexItem));
    store_.open(index.name())
        ->read(bytes, directory->size() + page * kPageItems * sizeof(IndexItem));
    verify(store_, index, bytes, elements_in<PageHead>(*directory)[page].checksum);
    return bytes;
  });
}

std::uint64_t IndexReader::count_early(const IndexFile& index, const Scope& scope,
                                       const IsEarly& is_early) {
  const auto is_before = [&](const IndexItem& item) {
    const std::pair own(item.group, item.stretch), wanted(scope.group.value(), scope.stretch);
    return own < wanted || (own == wanted && is_early(item));
  };
  const Memory directory = directory_of(index);
  const auto heads = elements_in<PageHead>(*directory);
  const auto pages = static_cast<std::uint64_t>(
      std::ranges::partition_point(heads, is_before, &PageHead::first) - heads.begin());
  if (pages == 0) return 0;
  const Memory page = page_of(index, pages - 1);
  const auto items = elements_in<IndexItem>(*page);
  return (pages - 1) * kPageItems +
         static_cast<std::uint64_t>(std::ranges::partition_point(items, is_before) - items.begin());
}

/// A dead item hides no living one: what is left of its record has an item in a later index.
std::optional<IndexItem> IndexReader::find_last(const Scope& scope, const IsEarly& is_early) {
  std::optional<IndexItem> last;
  for (const IndexFile& index : scope.indexes) {
    const std::uint64_t count = count_early(index, scope, is_early);
    if (count == 0) continue;
    const Memory page = page_of(index, (count - 1) / kPageItems);
    const IndexItem& item = elements_in<IndexItem>(*page)[(count - 1) % kPageItems];
    if (item.group == scope.group.value() && scope.positions.contains(item.file) &&
        (!last || order_of(item) > order_of(*last)))
      last = item;
  }
  return last;
}

std::vector<IndexItem> IndexReader::list_later(const Scope& scope, const IsEarly& is_early,
                                               std::uint64_t size_bytes) {
  constexpr std::uint64_t kItemsMax = 256;
  std::vector<IndexItem> later;
  for (const IndexFile& index : scope.indexes) {
    std::uint64_t at = count_early(index, scope, is_early), own_bytes = 0;
    const std::uint64_t end = std::min(index.items, at + kItemsMax);
    for (Memory page; at < end && own_bytes < size_bytes; ++at) {
      if (page == nullptr || at % kPageItems == 0) page = page_of(index, at / kPageItems);
      const IndexItem& item = elements_in<IndexItem>(*page)[at % kPageItems];
      if (item.group != scope.group.value() || item.stretch != scope.stretch) break;
      if (!scope.positions.contains(item.file)) continue;
      later.push_back(item);
      own_bytes += item.size_bytes;
    }
  }
  std::ranges::sort(later, {}, order_of);
  std::size_t count = 0;
  for (std::uint64_t sum = 0; count < std::min(later.size(), kItemsMax) && sum < size_bytes;)
    sum += later[count++].size_bytes;
  later.resize(count);
  return later;
}

}  // namespace sluice::tools::backup
