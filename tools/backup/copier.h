// Copies one log into another cluster, batch by batch. Each batch is sealed here for its one place
// in the target (wire/README.md, "Copies"), so no retry and no second copier can double it. After
// every doubt the copier looks where the target ends.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "tools/backup/copy_place.h"

namespace sluice::tools::backup {

class Copier {
 public:
  /// `from`: entries of the source below it are left out; 0: none that it has.
  /// `if_last`: a target whose data ends here takes them, although it ends with no copy.
  Copier(LogAt source, LogAt target, ClusterId target_cluster, Index from, Index if_last)
      : source_(source),
        target_(target),
        target_cluster_(target_cluster),
        from_(from),
        if_last_(if_last) {}

  /// Copies what one request takes of the entries up to `end`, which is committed. Returns the
  /// number of entries. Throws as Remote does, and can go on after Unavailable.
  std::uint64_t step(Index end);

  /// The first index of the source that is not copied; 0: not known yet.
  [[nodiscard]] Index next() const { return next_; }
  /// The time of the batch that it read last; 0: none.
  [[nodiscard]] std::uint64_t time_ns() const { return time_ns_; }

 private:
  [[nodiscard]] Remote::Copied append(std::span<const BatchView> originals);
  [[nodiscard]] Remote::Copied append_plain(std::vector<BatchView> originals);
  void find_place();
  void skip_trimmed(const Remote::Piece& trimmed);

  LogAt source_, target_;
  ClusterId target_cluster_;
  Index from_, if_last_;
  Index next_;
  Point tip_;           // the target up to here has the source below next_
  Point source_tip_;    // the end of the last batch of the source that is done
  bool sure_ = false;   // the target ends at tip_, as far as is known
  bool fresh_ = false;  // it is empty, and begins wherever the source does
  bool told_plain_ = false;
  std::uint64_t time_ns_ = 0;
};

}  // namespace sluice::tools::backup
