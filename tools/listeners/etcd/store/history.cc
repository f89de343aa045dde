#include "tools/listeners/etcd/store/history.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <span>
#include <utility>
#include <vector>

namespace sluice::etcd {

/// Other threads read only the events below their History::end(). The rest belongs to the writer,
/// and then to the thread that drops the last reference.
struct History::Chunk {
  static constexpr std::size_t kEventsMax = 1024;
  /// A chunk is freed as a whole. This bounds the compacted memory that one can hold back.
  static constexpr std::uint64_t kObsoleteBytesMax = 4 << 20;

  static void release(Chunk* chunk) {
    while (chunk != nullptr && chunk->references.fetch_sub(1, std::memory_order_acq_rel) == 1) {
      for (const Record* event : chunk->filled()) Record::Free()(event->previous);
      for (const Record* deletion : chunk->unlinked) Record::Free()(deletion);
      if (chunk->last_will) chunk->last_will();
      delete std::exchange(chunk, chunk->next);
    }
  }
  [[nodiscard]] std::span<const Record* const> filled() const { return {events.data(), count}; }

  std::atomic<std::uint32_t> references = 0;  // from Chunks, and from the chunk before
  Chunk* next = nullptr;
  std::uint64_t obsolete_bytes_before = 0;
  std::size_t count = 0;
  std::vector<const Record*> unlinked;
  std::function<void()> last_will;
  std::array<const Record*, kEventsMax> events{};
};

/// An immutable list of adjacent chunks, at least one.
struct History::Chunks {
  struct Item {
    Position first;
    Chunk* chunk;
  };
  explicit Chunks(std::vector<Item> given) : items(std::move(given)) {
    items.front().chunk->references.fetch_add(1, std::memory_order_relaxed);
  }
  Chunks(const Chunks&) = delete;
  Chunks& operator=(const Chunks&) = delete;
  ~Chunks() { Chunk::release(items.front().chunk); }

  const std::vector<Item> items;
};

std::size_t History::chunk_of(Position position) const {
  const auto& items = chunks_->items;
  if (position >= items.back().first) return items.size() - 1;
  const auto after = std::ranges::upper_bound(items, position, {}, &Chunks::Item::first);
  return static_cast<std::size_t>(after - items.begin()) - 1;
}

const Record& History::operator[](Position position) const {
  const auto& [first, chunk] = chunks_->items[chunk_of(position)];
  return *chunk->events[position - first];
}

History::Position History::find(Revision revision) const {
  revision = std::max(revision, first_revision_);
  if (revision > revision_) return end_;
  // Most watches ask for the newest events, so the search begins at the end.
  Position low = begin_, high = end_;
  for (Position step = 1; high - low > step; step *= 4) {
    if ((*this)[high - step].mod_revision < revision) {
      low = high - step + 1;
      break;
    }
    high -= step;
  }
  while (low < high) {
    const Position middle = low + (high - low) / 2;
    if ((*this)[middle].mod_revision < revision) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

HistoryWriter::HistoryWriter(History& history) : history_(history) {
  history_ = {};
  add_chunk();
}

void HistoryWriter::add_chunk() {
  std::vector<History::Chunks::Item> items;
  if (history_.chunks_ != nullptr) {
    items.reserve(history_.chunks_->items.size() + 1);
    items = history_.chunks_->items;
  }
  auto* const chunk = new History::Chunk;
  chunk->obsolete_bytes_before = obsolete_bytes_;
  if (last_ != nullptr) {
    chunk->references = 1;
    last_->next = chunk;
  }
  last_ = chunk;
  items.push_back({history_.end_, chunk});
  history_.chunks_ = std::make_shared<const History::Chunks>(std::move(items));
}

std::uint64_t HistoryWriter::made_obsolete_by(const Record& event) {
  return (event.replaced() != nullptr ? event.replaced()->cost_bytes() : 0) +
         (event.is_deletion() ? event.cost_bytes() : 0);
}

void HistoryWriter::append(Record& record) {
  if (last_->count == History::Chunk::kEventsMax ||
      obsolete_bytes_ - last_->obsolete_bytes_before >= History::Chunk::kObsoleteBytesMax) {
    add_chunk();
  }
  record.position = history_.end_++;
  last_->events[last_->count++] = &record;
  obsolete_bytes_ += made_obsolete_by(record);
}

void HistoryWriter::set_first_revision(Revision revision) { history_.first_revision_ = revision; }

std::uint64_t HistoryWriter::obsolete_bytes(Revision revision) const {
  const History::Position end = history_.find(revision + 1);
  const auto& [first, chunk] = history_.chunks_->items[history_.chunk_of(end)];
  std::uint64_t bytes = chunk->obsolete_bytes_before;
  for (const Record* event : chunk->filled().first(end - first)) bytes += made_obsolete_by(*event);
  return bytes;
}

bool HistoryWriter::can_sweep() const {
  const History::Chunk* const oldest = history_.chunks_->items.front().chunk;
  return oldest != last_ && oldest->filled().back()->mod_revision < history_.first_revision_;
}

void HistoryWriter::sweep(const std::function<bool(const Record&)>& unlink) {
  const auto& items = history_.chunks_->items;
  History::Chunk& oldest = *items.front().chunk;
  for (const Record* event : oldest.filled()) {
    if (event->is_deletion() && unlink(*event)) oldest.unlinked.push_back(event);
  }
  history_.begin_ = items[1].first;
  history_.chunks_ =
      std::make_shared<const History::Chunks>(std::vector(items.begin() + 1, items.end()));
}

void HistoryWriter::at_end(std::function<void()> last_will) {
  last_->last_will = std::move(last_will);
}

}  // namespace sluice::etcd
