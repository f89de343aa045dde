// The ids of the entries that a consumer has read and not committed. An Offset has no room for
// one, so a commit looks it up here.
#pragma once

#include <deque>
#include <span>

#include "engine/client/client.h"
#include "engine/session/entry_id.h"

namespace sluice::session {

class EntryIds {
 public:
  /// Both ignore entries that are not after the earlier ones.
  void add(const EntryId& id) { add_run(id.index, id); }
  void add(std::span<const client::Entry> entries);

  /// Returns the id of the entry before `next`, and forgets the earlier ones.
  [[nodiscard]] EntryId take_before(Index next);
  /// Bounds the memory of a consumer that seldom commits. For an old offset, take_before() then
  /// returns a later entry: a log that has it also has those before it.
  void shrink(Index delivered);

 private:
  /// Entries with one term and time, as a leader has appended them together.
  struct Run {
    Index first;
    EntryId last;
  };
  void add_run(Index first, const EntryId& last);

  std::deque<Run> runs_;
  bool has_shrunk_ = false;
};

}  // namespace sluice::session
