// Finds out if a log still has an entry, and where its history changed if it has not.
#pragma once

#include <optional>

#include "engine/session/done.h"
#include "engine/session/entry_id.h"
#include "wire/log_start.h"

namespace sluice::session {

/// What a log has at one index, as a majority has confirmed.
struct Probe {
  Errc code = Errc::kOk;  // a deleted entry is no error
  Index first{};          // of the log
  Index last{};
  /// The entry at the index, or else the last deleted one. Not known beyond the end of the log.
  EntryId entry{};
  /// If the entry is deleted: the last deleted entry with data, or a later one.
  Index deleted_data{};
  LastMissing missing{};                // the same, but a gap counts too
  std::optional<client::Entry> kept{};  // the entry at the index, without its data
};

/// Reads what `node` knows as committed, which wakes no group. With kNoNode it is linearizable.
Task<admin::Read> read_at(Cluster& cluster, NodeId node, client::ReadOptions options);

Task<Probe> probe(Cluster& cluster, GroupId group, Index index);
/// As read_at().
Task<Probe> probe(Cluster& cluster, GroupId group, Index index, NodeId node);

/// Returns true if a probe of `id.index` proves that the log has lost this entry. An entry that was
/// trimmed is not lost.
[[nodiscard]] bool is_lost(const EntryId& id, const Probe& found);

/// Finds the first entry that a log got after it had lost `lost`. Probe wanted(), and pass the
/// answer to take(), until result() has a value.
///
/// An entry is new if its term or its time is above that of the lost one. A new history begins with
/// a new term, so a second search goes back to the start of that term. This covers a clock that was
/// behind for a while. If the search is in doubt, its result is too early.
class ForkSearch {
 public:
  explicit ForkSearch(const EntryId& lost) : lost_(lost), wanted_(lost.index) {}

  [[nodiscard]] Index wanted() const { return wanted_; }
  /// Precondition: `found` has no error.
  void take(const Probe& found);
  [[nodiscard]] std::optional<Index> result() const { return result_; }

 private:
  [[nodiscard]] bool is_new(const EntryId& entry) const;

  const EntryId lost_;
  Index wanted_;
  Index low_;     // the entries before it are old
  EntryId high_;  // the lowest entry that is known to be new
  bool seeks_term_ = false;
  std::optional<Index> result_;
};

}  // namespace sluice::session
