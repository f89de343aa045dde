// The index of an archive: where its records lie, sorted by log (README.md, "The index").
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "tools/backup/format.h"
#include "tools/objects/store.h"

namespace sluice::tools::backup {

/// The position in Manifest::parts, by Part::file. An item of another file is dead.
using PartPositions = std::unordered_map<std::uint64_t, std::size_t>;
[[nodiscard]] PartPositions positions_of(const Manifest& manifest);

/// Returns nothing for a record that names no entries or state of a log.
[[nodiscard]] std::optional<IndexItem> item_of(const Record& record, std::uint64_t file,
                                               const RecordPlace& place);

/// Throws Failure.
[[nodiscard]] std::vector<IndexItem> read_items(objects::Store& store, const IndexFile& index);

/// Writes Manifest::new_items as one object, together with the newest indexes if those are not much
/// larger. `newest` caches the items of the last index between two calls.
void write_index(objects::Store& store, Manifest& manifest, std::vector<IndexItem>& newest);

/// Drops the indexes that cannot be read, and makes Manifest::new_items of the parts that no other
/// one has. Returns true if it has dropped one. Throws Failure.
bool repair_indexes(objects::Store& store, Manifest& manifest);
/// Returns a sentence for each index that cannot be read.
[[nodiscard]] std::vector<std::string> find_damaged_indexes(objects::Store& store,
                                                            const Manifest& manifest);

/// Looks up the batches of a log. It keeps the pages that it has read. Several threads may call it
/// at once. All calls throw Failure.
class IndexReader {
 public:
  /// The living items of one stretch of a log.
  struct Scope {
    std::span<const IndexFile> indexes;
    const PartPositions& positions;
    GroupId group;
    std::uint32_t stretch = 0;
  };
  /// It is true for the first items of a stretch, and false for the rest.
  using IsEarly = std::function<bool(const IndexItem&)>;

  explicit IndexReader(objects::Store& store) : store_(store) {}

  /// Returns the last early item, or else the last item of an earlier stretch of the log.
  [[nodiscard]] std::optional<IndexItem> find_last(const Scope& scope, const IsEarly& is_early);
  /// Returns the items behind the early ones, in order, until they have `size_bytes`.
  [[nodiscard]] std::vector<IndexItem> list_later(const Scope& scope, const IsEarly& is_early,
                                                  std::uint64_t size_bytes);

 private:
  using Memory = std::shared_ptr<const Bytes>;

  /// Returns the number of the items of this index that lie before the scope or are early.
  [[nodiscard]] std::uint64_t count_early(const IndexFile& index, const Scope& scope,
                                          const IsEarly& is_early);
  [[nodiscard]] Memory directory_of(const IndexFile& index);
  [[nodiscard]] Memory page_of(const IndexFile& index, std::uint64_t page);
  [[nodiscard]] Memory cached(const IndexFile& index, std::uint64_t page,
                              const std::function<Bytes()>& load);

  objects::Store& store_;
  std::mutex mutex_;
  std::map<std::pair<std::uint64_t, std::uint64_t>, Memory> cache_, older_;  // by checksum and page
  std::size_t cache_bytes_ = 0;  // when `cache_` is full, it replaces `older_`
};

}  // namespace sluice::tools::backup
