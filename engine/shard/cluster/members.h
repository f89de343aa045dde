// The members of the cluster, as this shard knows them.
//
//   1. the leader of group 0 appends a catalogue to its log (serving/members)
//   2. when it is committed, shard 0 of each node tells the other shards, nodes and clients, and
//      writes it to the file `members` (spread())
//   3. the leader of each group changes the members of its group (MemberChanges)
//
// The list of founders is the first catalogue. It counts when the cluster has begun (Founding).
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "engine/group/groups.h"
#include "engine/group/successor.h"
#include "engine/replication/peer_directories.h"
#include "engine/serving/cluster_view.h"
#include "engine/shard/cluster/founding.h"
#include "engine/shard/cluster/group_maker.h"
#include "engine/shard/cluster/links.h"
#include "engine/shard/cluster/lost_nodes.h"
#include "engine/shard/cluster/member_changes.h"
#include "engine/shard/common/reporter.h"
#include "engine/shard/common/shard_options.h"
#include "engine/storage/members_file.h"

namespace sluice::shard {

class Members : public serving::ClusterView {
 public:
  class Events {
   public:
    virtual ~Events() = default;
    /// This shard takes part from now on.
    virtual void on_founded() = 0;
    /// The catalogue is a newer one, or this node has left. Peers and clients are to hear of it.
    virtual void on_members() = 0;
    /// No group needs this node any more, nor does the cluster.
    virtual void on_left(NodeId node) = 0;
  };

  /// All outlive this. options.config.groups rises when groups are created. has_log: this shard had
  /// one before it started.
  Members(io::Io& io, ShardOptions& options, bool has_log, const GroupMaker& maker,
          storage::GroupCommit& commit, group::Groups& groups,
          replication::PeerDirectories& directories, Reporter& reporter,
          replication::PeerLink::Events& link_events, Events& events);

  /// The groups are there: dials the other members.
  void start(replication::Admitter& admitter);

  /// Once per tick.
  void tick();
  /// Writes the file, makes new groups and links. Not while groups or links are looped over.
  void do_due_work();
  /// Once per tick for a group that this node leads. True if its members still have to change.
  bool settle(group::Group& group) { return changes_.settle(group, *catalogue_, voters_); }
  /// Group 0 was visited, and has catalogues in its log.
  void follow(group::Group& group);
  /// Other nodes take part in a group now (raft::Outbox::members_changed).
  void on_configuration(group::Group& group);

  /// See Groups::mark_leaving().
  void let_groups_go();
  void on_inserted(const group::Group& group) { changes_.on_inserted(group); }
  /// A report has a new stamp, and may be the first or the last to name a removed node.
  void on_report() { links_due_ |= catalogue_->fence_revision != 0; }
  /// True if the group's newest configuration is that of the catalogue, and it is not placed.
  [[nodiscard]] bool has_wanted_members(const group::Group& group) const;
  /// See MemberChanges::Answers.
  [[nodiscard]] bool answers(NodeId node, std::optional<GroupId> group) const;
  /// True if the cluster has a group that this shard has not made yet, and there is room for it. A
  /// node that was away may first have to hear which groups are deleted.
  [[nodiscard]] bool may_add_group() { return misses_group() && has_room_for_group(); }
  /// True if only the memory of this node keeps it from making a group of the cluster.
  [[nodiscard]] bool lacks_room() const { return lacks_room_; }

  /// See group::Members::expired.
  void set_expired(std::vector<NodeId> nodes) { voters_.expired = std::move(nodes); }
  /// See group::Members::ailing.
  void set_ailing(std::vector<NodeId> nodes) { voters_.ailing = std::move(nodes); }
  /// From shard 0.
  void hear_news(const Mailbox::News& news);
  /// From a peer. False: it makes no sense.
  [[nodiscard]] bool hear(const wire::PeerMessages& messages);

  /// This shard votes and answers.
  [[nodiscard]] bool takes_part() const override { return founding_.takes_part() && !left_; }
  /// It takes part, and its witnesses have had their time (Admission). Until then its groups get no
  /// ticks and no messages.
  [[nodiscard]] bool is_admitted() const { return takes_part() && !waits_for_witnesses_; }
  void set_waits_for_witnesses(bool waits) { waits_for_witnesses_ = waits; }
  /// This process saw the cluster begin.
  [[nodiscard]] bool began_here() const { return founding_.began_here(); }
  /// This node was removed, and no group of this shard needs it any more.
  void leave();
  [[nodiscard]] bool has_left() const { return left_; }
  [[nodiscard]] replication::FoundingWord founding_word() const;
  /// Of the cluster, as far as this shard can tell. 0: not known.
  [[nodiscard]] std::uint64_t identity() const;
  /// The identity that the founders get if they begin. 0: this shard has not met all of them.
  [[nodiscard]] std::uint64_t identity_to_found() const { return founders_checksum(true); }
  /// The catalogue lists another address for this node than Config::address.
  [[nodiscard]] bool has_moved() const;
  /// This node is connected to a majority of the voters.
  [[nodiscard]] bool majority_answers() const;

  /// The groups that this node leads and that have the members of the catalogue, committed, and the
  /// forgotten ones: one bit for each number of this shard. Removed nodes may forget them.
  [[nodiscard]] std::vector<std::uint8_t> settled_groups() const;

  /// Gives up these nodes permanently. Call it until it returns true: then their links are gone,
  /// and shard 0 has stored the list.
  [[nodiscard]] bool refuse(std::span<const NodeId> nodes);
  [[nodiscard]] const LostNodes& lost() const { return lost_; }

  [[nodiscard]] const Links& links() const { return links_; }
  /// Of the cluster. The pointer changes with each newer catalogue.
  [[nodiscard]] const std::shared_ptr<const catalogue::Catalogue>& catalogue() const {
    return catalogue_;
  }

  /// Nothing more is dialled or written. Run the Io until gone().
  void stop();
  [[nodiscard]] bool gone() const { return links_.gone() && !file_.busy() && !lost_.busy(); }

  [[nodiscard]] std::shared_ptr<const catalogue::Catalogue> members() const override {
    return catalogue_;
  }
  [[nodiscard]] catalogue::Catalogue with_founding(catalogue::Catalogue members) const override;
  [[nodiscard]] bool reaches(NodeId node) const override {
    return node == options_.identity.node ||
           links_.any_to(node, [](const replication::PeerLink& link) { return link.up(); });
  }
  [[nodiscard]] bool reaches_as_listed(NodeId node) const override;
  [[nodiscard]] bool is_elsewhere(NodeId node) const override;
  [[nodiscard]] const group::Members& voters() const override { return voters_; }
  [[nodiscard]] std::vector<serving::PeerView> peers() const override;
  [[nodiscard]] std::uint32_t groups_configured() const override;
  [[nodiscard]] std::vector<std::uint32_t> groups_forgotten() const override;
  [[nodiscard]] std::vector<GroupId> deleted_with_names() const override;
  [[nodiscard]] std::uint32_t shards_fewest() const override;
  [[nodiscard]] catalogue::GroupLimit group_limit() const override;
  [[nodiscard]] std::uint32_t replicas_most() const override;
  [[nodiscard]] std::vector<NodeId> full_nodes() const override {
    return options_.node->placement.full_nodes();
  }
  [[nodiscard]] wire::DiskSpace disk_space() const override {
    if (options_.node_space) return options_.node_space();
    return options_.disk_space ? options_.disk_space() : wire::DiskSpace();
  }
  [[nodiscard]] FeatureState features() const override {
    const Features active = options_.node->active_features;
    return {.raised = options_.node->raised_features, .active = active};
  }
  [[nodiscard]] bool founds_with_features() const override {
    return began_here() && options_.founds_with_features &&
           std::ranges::count(catalogue()->founders, options_.identity.node) != 0;
  }
  [[nodiscard]] serving::MembersStanding standing_of(const group::Group& group) const override;

 private:
  [[nodiscard]] std::uint64_t founders_checksum(bool founded) const;

  void await_news_of_groups();
  void found();
  void hear_founder(NodeId node);
  void agree_on_shards();
  void agree_on_retention();
  [[nodiscard]] bool misses_group();
  [[nodiscard]] bool has_room_for_group();
  void watch_room();
  void report_many_links();
  void ask_founders_again();
  void use(std::shared_ptr<const catalogue::Catalogue> catalogue);
  void adopt(std::shared_ptr<const catalogue::Catalogue> catalogue);
  void spread(std::shared_ptr<const catalogue::Catalogue> catalogue);
  void report();
  void write_file();
  void on_file(std::int32_t result);
  void add_new_groups();
  void count_configured();
  void trim_catalogues();
  [[nodiscard]] std::vector<NodeId> nodes_needed() const;
  [[nodiscard]] bool lacks_reports() const;
  void look_for_reports();
  void update_links();
  [[nodiscard]] bool is_first_shard() const { return options_.shard == ShardId(0); }

  io::Io& io_;
  ShardOptions& options_;
  const GroupMaker& maker_;
  group::Groups& groups_;
  replication::PeerDirectories& directories_;
  Reporter& reporter_;
  Events& events_;

  std::shared_ptr<const catalogue::Catalogue> catalogue_;
  group::Members voters_;  // of it, and this node
  std::vector<NodeId> learners_;
  Founding founding_;
  Links links_;
  MemberChanges changes_;
  bool links_due_ = true;              // others are needed now, or groups have to be made
  std::uint64_t addresses_known_ = 0;  // the revision of the AddressBook that the links have
  bool left_ = false;
  bool waits_for_witnesses_ = false;
  bool stopping_ = false;
  bool retention_told_ = false;  // that the options of this node do not apply

  GroupId unconfigured_{options_.shard.value()};  // the first without a committed configuration
  std::uint64_t next_hello_ns_ = 0;       // to founders that did not know all directories yet
  std::uint64_t founding_notice_ns_ = 0;  // when people are told whom this shard waits for
  std::uint64_t groups_known_ns_ = 0;     // by then a peer has told of new groups; 0: it has

  std::uint64_t next_search_ns_ = 0;
  std::uint32_t looks_without_reports_ = 0;  // in a row
  bool lacks_room_ = false;
  std::int64_t groups_counted_ = 0;  // in NodeFacts::groups_held

  bool file_due_ = false;
  std::uint64_t next_file_ns_ = 0;    // after a failure
  std::uint32_t groups_written_ = 0;  // in the file that is on its way
  storage::MembersWriter file_;
  LostNodes lost_{io_, options_.config.data_dir};
};

}  // namespace sluice::shard
