// The duties of a shard about the cluster: admission, settings, clocks, leaders, upgrades,
// deletions and placed groups. This class owns their parts, and orders their steps in a tick.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <span>
#include <string>

#include "engine/shard/cluster/admission.h"
#include "engine/shard/cluster/arrival_watch.h"
#include "engine/shard/cluster/auto_membership.h"
#include "engine/shard/cluster/certificate_watch.h"
#include "engine/shard/cluster/copy_keeper.h"
#include "engine/shard/cluster/deletions.h"
#include "engine/shard/cluster/departure.h"
#include "engine/shard/cluster/disk_pace.h"
#include "engine/shard/cluster/doubt.h"
#include "engine/shard/cluster/fitness_watch.h"
#include "engine/shard/cluster/leadership.h"
#include "engine/shard/cluster/members.h"
#include "engine/shard/cluster/orders.h"
#include "engine/shard/cluster/release.h"
#include "engine/shard/cluster/reports.h"
#include "engine/shard/cluster/scout.h"
#include "engine/shard/cluster/slow_disk.h"
#include "engine/shard/cluster/tuning.h"
#include "engine/shard/cluster/upgrade.h"
#include "engine/upkeep/cluster_clock.h"
#include "engine/upkeep/upkeep.h"

namespace sluice::shard {

class Duties : private Admission::Events {
 public:
  /// What the duties need of the connections that others have dialled, and of the shard.
  class Events : public CopyKeeper::Events {
   public:
    virtual void for_each_peer(const std::function<void(replication::PeerSession&)>& visit) = 0;
    virtual void close_connections_of(NodeId node) = 0;
    /// These four pass news on to the peers and clients that are connected (Hellos).
    virtual void tell_members() = 0;
    virtual void tell_identity() = 0;
    virtual void tell_claim() = 0;
    virtual void tell_certificate(std::uint64_t end_s) = 0;
    /// A placed group has a new report.
    virtual void on_report(GroupId id) = 0;
    /// The node must stop.
    virtual void fail(const std::string& why) = 0;
  };

  /// All outlive the duties.
  struct Parts {
    io::Io& io;
    ShardOptions& options;
    storage::RunMark& run_mark;
    storage::GroupCommit& commit;
    group::Groups& groups;
    GroupMaker& group_maker;
    Reporter& reporter;
    replication::PeerDirectories& directories;
    replication::PeerSessions& sessions;
    Members& members;
    serving::MemberRequests& requests;
    upkeep::Upkeep& upkeep;
    Events& events;
    const bool& stopping;
  };
  Duties(const Parts& parts, const storage::CopiesFile& copies);

  /// The first part of a tick decides whether and how the groups vote, so it precedes their ticks.
  /// `is_new_second` is true once a second while the shard takes part.
  void tick_before_groups(std::uint64_t passed_ticks, bool is_new_second);
  /// The second part may make and destroy groups. So it must not run inside of a loop over them.
  void tick_after_groups();
  /// Before the tick of a group that is awake.
  void prepare(group::Group& group) {
    if (doubt_.suspicion() != nullptr) [[unlikely]]
      tell_suspicion(group);
  }

  /// The groups stop trusting their terms, votes and logs. `is_lost`: a witness has proved a loss.
  void doubt_groups(bool is_lost);
  /// After a change of the members, a link or a claim: finds the limit for batches, and tells the
  /// listeners.
  void look_at_members();
  /// See Members::Events::on_members().
  void on_members();
  void on_link_up(NodeId peer, replication::Lane lane);
  void on_link_down(NodeId peer, replication::Lane lane);
  void on_released(NodeId peer, replication::Lane lane, std::span<const std::uint8_t> groups);
  void on_clock(NodeId peer, std::uint64_t wall_ns);
  /// Takes what a peer says beside Raft's replies. False: it makes no sense.
  [[nodiscard]] bool hear(NodeId peer, replication::Lane lane, const wire::PeerMessages& messages);
  /// See Groups::mark_leaving().
  void let_groups_go();

  /// With `is_to_stop`, the hand-over of the leaderships begins.
  void on_wake(bool is_to_stop);
  /// Run the Io until gone().
  void stop();
  [[nodiscard]] bool gone() const {
    return upgrade_.gone() && copies_.gone() && admission_.gone() && deletions_.gone() &&
           scout_.gone();
  }

  [[nodiscard]] Tuning& tuning() { return tuning_; }
  [[nodiscard]] Admission& admission() { return admission_; }
  [[nodiscard]] Upgrade& upgrade() { return upgrade_; }
  [[nodiscard]] Deletions& deletions() { return deletions_; }
  [[nodiscard]] Leadership& leadership() { return leadership_; }
  [[nodiscard]] const Leadership& leadership() const { return leadership_; }
  [[nodiscard]] Reports& reports() { return reports_; }
  [[nodiscard]] Orders& orders() { return orders_; }
  [[nodiscard]] CopyKeeper& copies() { return copies_; }
  [[nodiscard]] const CertificateWatch& certificates() const { return certificates_; }
  [[nodiscard]] const upkeep::ClusterClock& clock() const { return clock_; }
  [[nodiscard]] DiskPace& disk_pace() { return disk_pace_; }
  [[nodiscard]] const SlowDisk& slow_disk() const { return slow_disk_; }
  [[nodiscard]] const FitnessWatch& fitness() const { return fitness_; }
  [[nodiscard]] const AutoMembership& auto_membership() const { return auto_membership_; }

 private:
  void on_rolled_back() override;
  void let_copy_vote();
  void look_at_doubt(std::uint64_t passed_ticks);
  void tell_suspicion(group::Group& group);
  void wake_leaders();
  void look_at_clocks();
  void end_age_pause();
  void compare_disks();
  void look_at_certificate();
  void look_at_own_claim();
  void tick_placement();
  void on_report(GroupId id, bool has_new_stamp);
  [[nodiscard]] bool hear_news(NodeId peer, const wire::PeerMessages& messages);

  io::Io& io_;
  ShardOptions& options_;
  storage::GroupCommit& commit_;
  group::Groups& groups_;
  GroupMaker& group_maker_;
  Reporter& reporter_;
  replication::PeerDirectories& directories_;
  Members& members_;
  serving::MemberRequests& requests_;
  upkeep::Upkeep& upkeep_;
  Events& events_;
  const bool& stopping_;

  Tuning tuning_;
  Admission admission_;
  Scout scout_{io_, options_, members_, admission_};
  Doubt doubt_{options_.config, members_.voters()};
  Release release_{options_, members_, reporter_};
  Upgrade upgrade_;
  Deletions deletions_;
  CertificateWatch certificates_;
  Leadership leadership_;
  upkeep::ClusterClock clock_{options_.identity.node};
  DiskPace disk_pace_{{.self = options_.identity.node,
                       .tick_ms = options_.config.tick_ms,
                       .election_ms = options_.config.election_timeout_ms}};
  SlowDisk slow_disk_;
  FitnessWatch fitness_{io_, options_, members_, groups_};
  ArrivalWatch arrival_{io_, options_, members_, groups_, fitness_};
  Reports reports_;
  Orders orders_;
  AutoMembership auto_membership_;
  Departure departure_{io_, options_, members_, groups_, fitness_, auto_membership_, reporter_};
  CopyKeeper copies_;

  std::uint64_t next_certificate_ns_ = 0;
  std::uint64_t claim_revision_ = 0;  // of the ListenerBoard, at the last tick
  std::set<NodeId> unlisted_;         // clients were told other addresses than the listed ones
  bool wakes_leaders_ = false;        // with the next tick
  bool copy_abstains_ = false;        // as its groups were told last
};

}  // namespace sluice::shard
