// Tells the other nodes which groups are deleted.
//
// A node that has forgotten a group neither leads it nor votes in it. So the others cannot learn of
// the deletion from the log, and get the bits instead: all of them on each new connection, and then
// each page that changes.
#pragma once

#include <cstdint>
#include <map>

#include "engine/group/groups.h"
#include "engine/replication/peer_session.h"
#include "engine/shard/cluster/members.h"
#include "engine/shard/common/shard_options.h"

namespace sluice::shard {

class Deletions {
 public:
  /// All outlive this.
  Deletions(const ShardOptions& options, const Members& members, group::Groups& groups,
            replication::PeerSessions& sessions)
      : options_(options), members_(members), groups_(groups), sessions_(sessions) {}

  /// A message with `deleted`. False: it makes no sense.
  [[nodiscard]] bool hear(const wire::PeerMessages& messages);
  /// Once per tick. True if groups leave now: see Groups::mark_leaving().
  [[nodiscard]] bool tick();

 private:
  void take_heard();
  void tell(replication::PeerSession& to) const;

  const ShardOptions& options_;
  const Members& members_;
  group::Groups& groups_;
  replication::PeerSessions& sessions_;
  std::map<std::uint32_t, segments::DeletedPage> heard_;  // by first group
};

}  // namespace sluice::shard
