// A node sends whole batches, also to a read whose `count_max` ends within one. The client keeps
// the rest, so a reader that goes through a log in small steps gets each batch once.
//
// The read that continues there still asks a node, but for no entries. So it has the same errors
// and the same level as any other read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <list>
#include <vector>

#include "engine/client/client.h"
#include "wire/batch.h"

namespace sluice::client {

class BatchRests {
 public:
  /// Keeps what `batch` has behind the entries of `outcome`. Precondition: it is not compressed.
  void keep(const ReadOptions& read, BatchView batch, const ReadOutcome& outcome);
  /// Returns true if `read` begins at a rest.
  [[nodiscard]] bool has(const ReadOptions& read) const;
  /// Returns the read that only asks where the log of `read` begins and ends.
  [[nodiscard]] static ReadOptions without_entries(ReadOptions read);
  /// Adds the entries of `read` to the outcome of that question. They are valid until the next
  /// call. Returns false if a node has to send them, because the rest may be out of date.
  [[nodiscard]] bool serve(const ReadOptions& read, ReadOutcome& outcome);

 private:
  struct Rest {
    GroupId group;
    std::uint64_t connection = 0;  // a node that has not restarted has the same committed entries
    Entry before;                  // the entry in front of the rest
    Index last;
    std::vector<std::byte> payload;
    BatchView::Iterator next{};  // in `payload`
  };

  [[nodiscard]] static bool begins_at(const ReadOptions& read, const Rest& rest);
  void drop(std::list<Rest>::iterator rest);

  std::list<Rest> rests_;  // the last one was used last
  std::size_t size_bytes_ = 0;
  std::vector<std::byte> dropped_;  // the last outcome may point into it
};

}  // namespace sluice::client
