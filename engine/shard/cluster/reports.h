// Sends the reports of the placed groups that this shard leads, and keeps the highest report of
// each group (engine/placement/README.md).
#pragma once

#include <functional>
#include <map>

#include "engine/group/groups.h"
#include "engine/replication/peer_session.h"
#include "engine/shard/cluster/members.h"
#include "engine/shard/common/reporter.h"

namespace sluice::shard {

class Reports {
 public:
  /// All outlive this. on_news(group, has_new_stamp) follows each change of a report.
  Reports(io::Io& io, const ShardOptions& options, const Members& members, group::Groups& groups,
          Reporter& reporter, std::function<void(GroupId, bool)> on_news)
      : io_(io),
        options_(options),
        members_(members),
        groups_(groups),
        reporter_(reporter),
        on_news_(std::move(on_news)) {}

  /// After each tick of a group with a wish.
  void look_at(group::Group& group);
  /// Renews the sizes and ends from time to time.
  void tick();
  /// Once per tick for each peer. A new connection gets all reports.
  void tell(replication::PeerSession& to) const;
  /// False: the message makes no sense.
  [[nodiscard]] bool hear(const wire::PeerMessages& messages);
  void on_link_down(NodeId peer, replication::Lane lane);
  /// See Groups::mark_leaving().
  void let_groups_go();

 private:
  struct Own {
    GroupReport report;
    std::uint64_t news = 0;
    Index old_commit;  // at the last renewal: a voter below it lags
  };

  [[nodiscard]] GroupReport make(group::Group& group, Index old_commit) const;
  void add_move(const group::Group& group, GroupReport& report) const;
  void publish(Own& own, GroupReport report);
  void report_arrival(const GroupReport& report);
  void take(const GroupReport& report);
  void forget_own(GroupId id);

  io::Io& io_;
  const ShardOptions& options_;
  const Members& members_;
  group::Groups& groups_;
  Reporter& reporter_;
  std::function<void(GroupId, bool)> on_news_;
  std::map<GroupId, Own> own_;  // until another leader has reported
  std::map<std::uint64_t, GroupId> by_news_;
  std::uint64_t news_ = 0;
  std::uint64_t next_renewal_ns_ = 0;
};

}  // namespace sluice::shard
