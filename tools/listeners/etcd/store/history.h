// The events since the last compaction, in order. Watches read them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>

#include "tools/listeners/etcd/store/record.h"

namespace sluice::etcd {

/// A copy costs one reference count, never changes, and can be used on any thread, also after its
/// store is gone. It keeps all records from being freed that are replaced later. So hold a copy
/// only until the next one comes, and remember a revision instead.
///
///   for (auto at = history.find(next); at < history.end(); ++at) send(history[at]);
///
/// A revision has all its events or none, and they are adjacent. Positions are valid only for the
/// copy that gave them, because a restore() renumbers them.
class History {
 public:
  using Position = std::uint64_t;

  /// Returns the revision of the store.
  [[nodiscard]] Revision revision() const { return revision_; }
  /// Returns the lowest revision at which a watch can start or continue. Cancel a watch that needs
  /// a lower one, with this as its compact_revision. It is at least 1.
  [[nodiscard]] Revision first_revision() const { return first_revision_; }

  /// Returns the first event at or after both `revision` and first_revision(), or end().
  [[nodiscard]] Position find(Revision revision) const;
  [[nodiscard]] Position end() const { return end_; }
  [[nodiscard]] const Record& operator[](Position position) const;

 private:
  friend class HistoryWriter;
  struct Chunk;
  struct Chunks;
  [[nodiscard]] std::size_t chunk_of(Position position) const;

  std::shared_ptr<const Chunks> chunks_;
  Position begin_ = 0;
  Position end_ = 0;
  Revision revision_ = 1;
  Revision first_revision_ = 1;
};

/// Changes a History, on the machine's thread, and frees the records.
///
/// Records have no reference counts. The events lie in chunks. A chunk frees the records that its
/// events have replaced, and owns the next chunk. So a History keeps every record that its store
/// had when it was copied.
class HistoryWriter {
 public:
  /// Resets `history`, which must outlive the writer.
  explicit HistoryWriter(History& history);
  HistoryWriter(const HistoryWriter&) = delete;
  HistoryWriter& operator=(const HistoryWriter&) = delete;

  /// Sets the record's position, and takes over its `previous`.
  void append(Record& record);
  void set_revision(Revision revision) { history_.revision_ = revision; }
  /// Hides the events below `revision`. sweep() frees them.
  void set_first_revision(Revision revision);

  /// Returns the cost of all records that a compaction at `revision` makes unreadable. Only the
  /// difference between two results has a meaning. Precondition: revision >= first_revision() - 1.
  [[nodiscard]] std::uint64_t obsolete_bytes(Revision revision) const;

  [[nodiscard]] bool can_sweep() const;
  /// Drops the oldest chunk. `unlink` gets each deletion in it, and returns true if that was the
  /// newest record of its key and has now left the index. Precondition: can_sweep().
  void sweep(const std::function<bool(const Record&)>& unlink);

  /// Runs `last_will` when the history and all its copies are gone, on any thread.
  void at_end(std::function<void()> last_will);

 private:
  void add_chunk();
  [[nodiscard]] static std::uint64_t made_obsolete_by(const Record& event);

  History& history_;
  History::Chunk* last_ = nullptr;
  std::uint64_t obsolete_bytes_ = 0;
};

}  // namespace sluice::etcd
