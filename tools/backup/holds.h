// The holds with which a run keeps entries that the cluster trims meanwhile (README.md, "Holds").
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "tools/backup/endpoint.h"

namespace sluice::tools::backup {

/// A read from here gets its answer at once, and without entries.
inline constexpr Index kBeyondAllLogs{std::uint64_t{1} << 63};

/// All calls throw as Endpoint::run().
class Holds {
 public:
  /// The nodes hold what their archive lacks without being asked. Its reads only have to say so.
  explicit Holds(Endpoint& source, bool is_of_archive = false)
      : source_(source), is_of_archive_(is_of_archive) {}

  struct Extent {
    Index first_index, commit_index;
  };
  /// Asks a node of each group to keep its entries from the given index on, also if they are
  /// trimmed. Returns the logs as these nodes had them then. Groups without an answer are left out.
  [[nodiscard]] std::map<GroupId, Extent> begin(const std::map<GroupId, Index>& needed);
  /// Renews the holds if that is due.
  void keep();
  /// Without this call, the holds end two minutes after their last renewal.
  void release();

  /// Lets a read get held entries. One without `count_max` moves the group's hold on to its start.
  void attach(client::ReadOptions& options);
  /// True if the entries are trimmed, but another node than the one that answered holds them.
  [[nodiscard]] bool may_have_more(GroupId group, const admin::Read& answer) const;
  /// Reads with attach(), and asks that other node.
  admin::Task<admin::Read> read(client::ReadOptions options);

 private:
  struct Hold {
    NodeId node{};  // kNoNode: the leader is asked
    Index from{};
  };

  /// Returns the logs of the nodes that answer. It does not ask the silent ones.
  std::map<GroupId, Extent> ask(const std::vector<GroupId>& groups, std::uint32_t lease_ms);
  void renew(std::uint32_t lease_ms);
  /// Returns true if the node has not answered.
  bool note_silence(NodeId node, Errc code);

  Endpoint& source_;
  const bool is_of_archive_;
  std::uint64_t token_ = 0;
  std::map<GroupId, Hold> holds_;
  std::uint64_t renewal_ms_ = 0;
  std::set<NodeId> silent_;  // they are not asked until the next renewal
};

}  // namespace sluice::tools::backup
