// One run of `sluice backup`.
//
//   1. It asks for the end of each log, and copies up to there.
//   2. The latest time among these entries is the cut.
//   3. It asks for the ends again, and copies the entries up to the cut.
//
// Step 1 has all that was acknowledged before the run. Step 3 makes the groups fit together: if an
// entry of the backup was sent after another one was acknowledged, that one has an earlier time.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "tools/backup/remote.h"
#include "tools/backup/store.h"
#include "tools/cli/progress.h"

namespace sluice::tools::backup {

class Taker {
 public:
  Taker(Remote& source, StoreWriter& store)
      : source_(source), store_(store), manifest_(store.manifest()) {}

  /// `only`: rising; empty: as before, or all. Returns the number of new entries of clients.
  std::uint64_t run(const std::vector<GroupId>& only);

 private:
  void match_cluster(const std::vector<GroupId>& only);
  void match_founding() const;
  void adopt_founding();
  void take_groups(std::uint64_t cut_ns);
  void compare_ends(GroupId group, Index end);
  void take_group(GroupId group, Index end, std::uint64_t cut_ns);
  /// Returns false at the cut.
  bool take_batches(GroupId group, const Bytes& batches, Index end, std::uint64_t cut_ns);
  void begin_anew(GroupId group, const Remote::Piece& trimmed);
  // snapshots.cc
  void take_snapshot(GroupId group);
  /// Returns false if the node stopped giving them.
  bool take_pieces(GroupId group, NodeId node, const client::SnapshotPiece& first);

  Remote& source_;
  StoreWriter& store_;
  Manifest& manifest_;
  Remote::Survey survey_;
  std::set<NodeId> silent_;  // Each question to these nodes would cost a time-out.
  std::uint64_t entries_ = 0;
  bool is_linked_ = false;  // a checksum has shown that a log continues an earlier run
  ProgressBar bar_;
};

}  // namespace sluice::tools::backup
