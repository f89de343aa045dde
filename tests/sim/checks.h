// What must hold at every step of a cluster, whatever fails: looked at from inside each node
// between two steps of a shard, and at every message that a node says. The disk model, not the
// node, says what is durable.
//
// Raft's properties are those of Figure 3 of the Raft paper; "durable" is DESIGN's promise.
//
//   checks.cc           the rules of Raft and the bounds, between two steps
//   checks_disk.cc      what a start finds, and what is durable
//   checks_messages.cc  what nodes say
//   checks_copies.cc    copies of placed groups
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <span>
#include <string>
#include <tuple>
#include <unordered_map>
#include <vector>

#include "engine/simulator/node.h"
#include "engine/simulator/shadow_log.h"
#include "tests/sim/acknowledgements.h"
#include "tests/sim/durability_checks.h"
#include "tests/sim/feature_checks.h"
#include "tests/sim/frame_tap.h"
#include "tests/sim/member_checks.h"

namespace sluice::sim {

class Checks final : public Node::Watcher {
 public:
  struct Options {
    std::uint32_t groups = 1;
    std::size_t nodes = 3;
    bool fsync_always = true;   // acknowledged means durable on a majority
    bool has_settings = false;  // an operator changes them
    /// No group has a rule that lets more go.
    Retention retention{Retention::kAll, Retention::kAll};
  };
  Checks(World& world, ShadowLog& shadow, Options options);

  void add(Node& node) { nodes_.push_back(&node); }

  void on_recovered(Node& node, shard::Shard& shard) override;
  void on_step(Node& node, shard::Shard& shard) override;
  void on_sent(Node& node, const Socket& socket, std::span<const std::byte> bytes) override;
  void on_gone(Node& node) override;

  /// It sees only runs with weak policies or settings.
  [[nodiscard]] DurabilityChecks& durability() { return durability_; }

  /// Called when a node is seen to lead for the first time in a term.
  std::function<void(GroupId, const Node&)> on_election;

  /// The node's disk was set back to what it held earlier: what it promised since is not there.
  void set_back(const Node& node);
  /// The same, and its vote must not count until it has the committed entries again.
  void roll_back(const Node& node);

  /// The cluster is at rest: has the node marked its newest chunks durable? (S29)
  [[nodiscard]] bool has_marks(const Node& node) const;

  /// Every other node has written down which directory this one has: it has sent it something in
  /// every shard.
  [[nodiscard]] bool is_known_to_all(const Node& node) const;

  /// Elections won so far, and by whom the newest of a group was.
  [[nodiscard]] std::uint64_t elections() const { return elections_; }
  struct Leadership {
    Term term;
    const Node* node = nullptr;
  };
  [[nodiscard]] Leadership newest_leader(GroupId group) const { return newest_[group.value()]; }
  /// The leader of `term` has asked some node to take over since then.
  [[nodiscard]] bool gave_away(GroupId group, Term term, Time since) const {
    const auto asked = gave_away_.find({group.value(), term.value()});
    return asked != gave_away_.end() && asked->second >= since;
  }
  /// The leader of `term` asked this node to take over, and it won the next term.
  [[nodiscard]] bool was_handed(GroupId group, Term term, const Node& node) const {
    const auto next = leaders_.find({group.value(), term.next().value()});
    return next != leaders_.end() && next->second == node.number() &&
           asked_to_campaign_.contains({group.value(), term.value(), node.number()});
  }

 private:
  [[nodiscard]] bool checks_durability() const {
    return options_.has_settings || !options_.fsync_always;
  }
  /// PassingGroups checks its own groups.
  [[nodiscard]] bool is_passing(GroupId group) const { return group.value() >= options_.groups; }

  /// What a node's log of a group said last, and what the node has promised about it.
  struct Seen {
    Term term;
    Index commit;
    std::uint64_t last_checksum = 0;
    Index last_index;
    bool led = false;
    std::uint64_t uncommitted_when_elected = 0;
    // Whom its leadership moves to, and since when.
    NodeId transfer_to;
    std::uint32_t transfer_ticks = 0;
    // The term and vote on disk, and the chunk that they were first written in (records move).
    raft::HardState state;
    ChunkSeq state_seq;
    // Outlives the process:
    Term
        spoken_term;  // of votes, acknowledgements and leadership, which depend on it being durable
    bool awaits_term = false;  // its stream has lost its end, and it has not heard the others yet
    bool has_lost = false;     // ever: its votes up to then are replaced by one for itself
    Index owed_index;          // committed when it lost it
    Index rolled_back_from;    // committed, and acknowledged with a directory that is gone
    Term durable_term;         // that the node took for durable
    // The newest acknowledgement, to a leader of this term, of everything up to this index; and the
    // batch that stood there.
    Term promise_term;
    Index promise_index;
    std::uint64_t promise_checksum = 0;
    ChunkSeq promise_seq;                   // of the chunk that holds that batch
    std::map<std::uint64_t, NodeId> votes;  // by term: granted, or its own as leader
    Acknowledgements acknowledged;
    std::map<Index, std::vector<std::byte>> before_trim;  // see keep_uncommitted()
    LogStamp copy_stamp;
    bool is_frozen = false;
  };
  struct ShardSeen {
    ChunkSeq verified;  // the disk model holds every chunk up to here
    ChunkSeq marked;    // and a chunk in it says that every chunk up to here was durable
    std::uint64_t steps = 0;
    bool keeps_cut_files = false;
  };

  [[nodiscard]] static std::string number(auto id) { return std::to_string(id.value()); }
  [[nodiscard]] Seen& seen(const Node& node, GroupId group);
  [[nodiscard]] ShardSeen& shard_seen(const Node& node, ShardId shard);
  [[nodiscard]] static ShardId shard_of(GroupId group, std::size_t shards);
  using Entry = segments::GroupIndex::Entry;
  /// The batch with this index. Inside a folded run it is the one that some log had with the run's
  /// term, without a place.
  [[nodiscard]] std::optional<Entry> batch_at(const group::Group& group, Index index) const;
  [[nodiscard]] static bool has_cut_files(Node& node, ShardId id);
  void check_cut_files(Node& node, shard::Shard& shard, ShardId id);
  void check_rejoin(Node& node, const group::Group& group, Seen& was);
  void check_group(Node& node, shard::Shard& shard, const group::Group& group);
  void note_new_copy(Node& node, shard::Shard& shard, const group::Group& group, Seen& was);
  void check_copy(Node& node, shard::Shard& shard, const group::Group& group, Seen& was);
  void check_terms(Node& node, const group::Group& group, Seen& was);
  void check_new_batches(Node& node, const group::Group& group, Seen& was);
  void check_leader(Node& node, shard::Shard& shard, const group::Group& group, Seen& was);
  void check_transfer(Node& node, const group::Group& group, Seen& was, Index log_end_before);
  void check_commit(Node& node, const group::Group& group, Seen& was, Index log_end_before);
  void check_first(Node& node, const group::Group& group);
  void check_counts(Node& node, const group::Group& group);
  void check_config(Node& node, const group::Group& group);
  void keep_uncommitted(Node& node, const group::Group& group, Index below);
  void check_expiry(Node& node, const group::Group& group, const group::PendingTrim& trim);
  void check_durable(Node& node, shard::Shard& shard);
  void check_bounds(Node& node, shard::Shard& shard);
  void check_quorum(Node& node, const group::Group& group, const segments::GroupIndex::Entry& entry,
                    Index log_end_before);
  [[nodiscard]] bool holds_durably(Node& node, GroupId group,
                                   const segments::GroupIndex::Entry& entry);
  [[nodiscard]] std::vector<std::byte> bytes_of(GroupId group,
                                                const segments::GroupIndex::Entry& entry);
  [[nodiscard]] bool has_mark_on_disk(Node& node, shard::Shard& shard, ShardId id,
                                      ChunkSeq seq) const;
  [[nodiscard]] static Epoch newest_epoch(Node& node, ShardId id);
  [[nodiscard]] std::string file_of(const Node& node, ShardId shard, Epoch epoch) const;
  void on_peer_messages(Node& node, const Socket& socket, const wire::PeerMessages& messages);
  void on_vote(Node& node, std::size_t to, const wire::VoteReply& reply);
  void on_append_reply(Node& node, const wire::AppendReply& reply);
  void on_timeout_now(Node& node, const Socket& socket, const wire::Control& control);
  void on_vote_request(Node& node, const wire::VoteRequest& request);
  void promise(Seen& was, Index index, Term term, const segments::GroupIndex::Entry& entry);
  void take_back_promise(Node& node, const group::Group& group, Seen& was);
  void record_vote(Node& node, GroupId group, Term term, NodeId candidate);
  void violated(const Node& node, GroupId group, const std::string& what);

  World& world_;
  ShadowLog& shadow_;
  Options options_;
  std::vector<Node*> nodes_;
  std::map<std::pair<std::size_t, std::uint32_t>, Seen> seen_;              // node, group
  std::map<std::pair<std::size_t, std::uint32_t>, ShardSeen> shard_seen_;   // node, stream
  std::map<std::pair<std::uint32_t, std::uint64_t>, std::size_t> leaders_;  // group, term
  struct Held {
    std::uint64_t checksum = 0;
    Time since = 0;
    std::uint32_t entry_count = 0, size_bytes = 0;
  };
  /// Every batch that any log ever held: (group, term, first index) has one checksum.
  std::map<std::tuple<std::uint32_t, std::uint64_t, std::uint64_t>, Held> batches_;
  /// Trims that check_expiry() has seen: group, index, first index.
  std::set<std::tuple<std::uint32_t, std::uint64_t, std::uint64_t>> judged_;
  std::map<std::uint32_t, Index> trimmed_;  // by group: the highest index that a trim named
  /// By group: the checksum of the last committed batch, and the properties there.
  std::map<std::uint32_t, std::pair<std::uint64_t, StoredConfig>> configs_;
  std::unordered_map<std::uint64_t, FrameTap> taps_;                   // by socket
  std::set<std::tuple<std::size_t, std::size_t, std::uint32_t>> met_;  // by, whom, group
  /// Who was asked by its leader to campaign: group, term of the leader, machine.
  std::set<std::tuple<std::uint32_t, std::uint64_t, std::size_t>> asked_to_campaign_;
  std::map<std::pair<std::uint32_t, std::uint64_t>, Time> gave_away_;  // group, term: last asked
  std::map<std::pair<NodeId, GroupId>, Index> ever_durable_;           // of groups with a wish
  MemberChecks members_;
  FeatureChecks features_;
  DurabilityChecks durability_{world_};
  std::vector<Leadership> newest_;
  std::uint64_t elections_ = 0;
};

}  // namespace sluice::sim
