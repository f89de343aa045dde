// The records that readers of history use, or will use next. Their memory has one limit, however
// many readers there are. Several threads may call it at once.
#pragma once

#include <cstddef>
#include <cstdint>
#include <future>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <span>
#include <utility>
#include <vector>

#include "tools/archive/published.h"
#include "tools/archive/workers.h"

namespace sluice::tools::archive {

class RecordCache {
 public:
  /// The verified batches of a record.
  struct Batches {
    std::shared_ptr<const backup::Bytes> memory;
    std::span<const std::byte> bytes;
  };
  enum class Source : std::uint8_t { kStore, kFetchedAhead, kUsedBefore };

  explicit RecordCache(objects::Store& store) : store_(store) {}

  void start();
  void stop() { fetchers_.stop(); }

  /// Blocks until it has them. Throws Failure.
  [[nodiscard]] std::pair<Batches, Source> get(const Publication& archive,
                                               const backup::IndexItem& item);
  /// Returns how far a reader of this log may fetch ahead, so that all readers have room.
  [[nodiscard]] std::uint64_t share_of(GroupId group);
  /// Begins to fetch the items, if enough of them are missing to fill some requests.
  void fetch_ahead(const Publication& archive, std::span<const backup::IndexItem> items);

 private:
  using Key = std::pair<std::uint64_t, std::uint32_t>;  // names the part; the offset
  struct Entry {
    Key key;
    std::shared_future<Batches> batches;
    std::uint32_t size_bytes = 0;
    std::uint64_t asked_ns = 0;
  };
  /// The oldest first.
  struct Queue {
    std::list<Entry> entries;
    std::uint64_t size_bytes = 0;
  };
  struct Wanted {
    backup::IndexItem item;
    std::promise<Batches> batches;
  };

  [[nodiscard]] static const backup::Manifest::Part& part_of(const Publication& archive,
                                                             const backup::IndexItem& item);
  [[nodiscard]] static Key key_of(const Publication& archive, const backup::IndexItem& item);
  void fetch(const backup::Manifest::Part& part, std::vector<Wanted> wanted);

  // These need the lock.
  void add(Queue& queue, Entry entry);
  Entry remove(const Key& key);

  objects::Store& store_;
  std::mutex mutex_;
  Queue ahead_, used_;
  std::map<Key, std::pair<Queue*, std::list<Entry>::iterator>> places_;
  std::map<GroupId, std::uint64_t> readers_;  // when each log was read last
  std::uint64_t readers_pruned_ns_ = 0;
  Workers fetchers_;
};

}  // namespace sluice::tools::archive
