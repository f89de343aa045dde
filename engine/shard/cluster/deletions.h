// Tells the other nodes which groups are deleted, and stores where their logs ended.
//
// A node that has forgotten a group neither leads it nor votes in it. So the others cannot learn of
// the deletion from the log, and get the bits instead: all of them on each new connection, and then
// each page that changes. They have the form of their records.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <tuple>

#include "engine/group/groups.h"
#include "engine/replication/peer_session.h"
#include "engine/shard/cluster/members.h"
#include "engine/shard/common/shard_options.h"
#include "engine/storage/deleted_ends_file.h"
#include "engine/storage/file_replacer.h"

namespace sluice::shard {

class Deletions {
 public:
  /// All outlive this.
  Deletions(io::Io& io, const ShardOptions& options, const Members& members, group::Groups& groups,
            replication::PeerSessions& sessions);

  /// Takes what storage::read_deleted_ends() has found.
  void restore(std::span<const storage::DeletedEnd> ends);
  [[nodiscard]] bool gone() const { return !file_.busy(); }

  /// A message with `deleted`. False: it makes no sense.
  [[nodiscard]] bool hear(const wire::PeerMessages& messages);
  /// Once per tick. True if groups leave now: see Groups::mark_leaving().
  [[nodiscard]] bool tick();

 private:
  struct Heard {
    segments::DeletedPage page;
    GroupId next;  // the numbers below it are taken
  };

  void take_heard();
  void tell(replication::PeerSession& to) const;
  void store_ends();
  void on_stored(std::int32_t result);

  io::Io& io_;
  const ShardOptions& options_;
  const Members& members_;
  group::Groups& groups_;
  replication::PeerSessions& sessions_;
  /// By their first group, and the shard of a range. Pages have none.
  std::map<std::tuple<GroupId, std::uint16_t, std::uint16_t>, Heard> heard_;
  std::uint64_t next_leave_ns_ = 0;

  storage::FileReplacer file_;
  std::uint64_t ends_stored_ = 0, ends_writing_ = 0;  // as DeletedGroups::ends_noted()
  std::uint64_t next_file_ns_ = 0;
  bool is_file_failing_ = false;
  bool has_tried_file_ = false;  // since groups last could leave
};

}  // namespace sluice::shard
