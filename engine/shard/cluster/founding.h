// When a new cluster begins.
//
// A node that lost its disk has forgotten its votes, and the entries that it acknowledged. If two
// of three nodes lost their disks, they must not begin a new cluster, because the third node still
// has the log.
//
// So a new shard votes only when all founders have stored the ids of the same data directories.
// From then on each founder refuses a node with another directory. If one founder takes part
// already, all of them have stored the ids before, and its word is enough.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "engine/replication/peer_dialer.h"
#include "wire/ids.h"

namespace sluice::shard {

class Founding {
 public:
  /// takes_part: this shard has a log, or joined a cluster that others founded.
  Founding(NodeId self, bool takes_part)
      : self_(self), takes_part_(takes_part), had_begun_(takes_part) {}

  /// This shard votes and answers.
  [[nodiscard]] bool takes_part() const { return takes_part_; }
  /// It takes part, and did not when it started.
  [[nodiscard]] bool began_here() const { return takes_part_ && !had_begun_; }
  /// The cluster was founded long ago.
  void take_part() { takes_part_ = true; }

  /// Another founder is connected.
  ///   own   the checksum of the founders' directories, as this shard remembers them; 0: not all
  ///   said  in the founder's last hello
  void hear(NodeId founder, std::uint64_t own, replication::FoundingWord said);
  /// The founders that have not said yet that they remember the same directories.
  [[nodiscard]] std::vector<NodeId> missing(std::span<const NodeId> founders) const;
  /// Takes part if all founders know the same. Returns takes_part().
  bool begin_if_all_know(std::uint64_t own, std::span<const NodeId> founders);

 private:
  NodeId self_;
  bool takes_part_;
  bool had_begun_;
  std::vector<NodeId> knowing_;  // founders that remember the same directories as this shard
};

}  // namespace sluice::shard
