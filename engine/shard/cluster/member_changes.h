// Brings the groups that this node leads to the members that the catalogue names, one step at a
// time (catalogue/next_step.h). It goes on wherever another leader stopped.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "engine/catalogue/catalogue.h"
#include "engine/catalogue/next_step.h"
#include "engine/group/groups.h"
#include "engine/group/successor.h"
#include "engine/io/io.h"

namespace sluice::shard {

class MemberChanges {
 public:
  struct Options {
    /// The shortest election time-out. A learner has caught up when it needs less than this for
    /// what was committed before. A leader that is to be removed tries for so long to hand over.
    std::uint64_t election_ns = 0;
    /// The other members were lost: the log still names them, and has to name this node alone.
    bool recover_alone = false;
  };
  /// True if the node has answered within an election time-out on the link of the group, or on any
  /// link if no group is named. Links differ: each shard of a node refuses a removed node as soon
  /// as its own groups do not need it.
  using Answers = std::function<bool(NodeId, std::optional<GroupId>)>;

  MemberChanges(io::Io& io, Options options, group::Groups& groups, Answers answers)
      : io_(io), options_(options), groups_(groups), answers_(std::move(answers)) {}

  /// How far a group has come, as far as this node led it.
  struct Standing {
    std::uint64_t revision = 0;  // of the catalogue whose members it has, committed
    NodeId waits_for;            // who has to copy the log before the members change
  };
  [[nodiscard]] const Standing& standing_of(const group::Group& group) const;

  /// Once per tick for a group that this node leads. True if the group needs the next tick.
  ///   voters  those of `wanted`, and this node
  bool settle(group::Group& group, const catalogue::Catalogue& wanted,
              const group::Members& voters);
  /// Once per tick. Groups that wait for a silent node need no ticks: this wakes them when the node
  /// answers again.
  void wake_waiting();
  /// See Groups::mark_leaving().
  void let_groups_go() { groups_.erase_leaving_of(changes_); }
  void on_inserted(const group::Group& group) { group::Groups::make_place_in(changes_, group); }

 private:
  /// What a learner has to reach, and since when.
  struct CatchUp {
    NodeId node;
    Index target;
    std::uint64_t began_ns = 0;
  };
  /// Of one group. What it says belongs to one term: the next leader may change the members.
  struct Change {
    Term term{};
    Standing standing{};
    std::vector<CatchUp> catch_ups{};  // of the nodes that are waited for
    // When it was decided whom to wait for. While both are the same, so is the decision.
    std::uint64_t waits_since_revision = 0;
    Index waits_since_configuration{};
    std::uint64_t hand_over_end_ns = 0;  // this leader leaves without a successor then; 0: it stays
    std::uint64_t claims_end_ns = 0;     // a claim of a voter that leaves counts until then
    bool has_skipped_tokens = false;     // for a node that goes on alone
    // Of a group with a wish.
    Index configuration{};                            // that all this is about
    std::optional<std::uint64_t> done_at_revision{};  // of the catalogue: there is no further step
  };

  void take_step(group::Group& group, const catalogue::Catalogue& wanted,
                 const group::Members& voters, Change& change);
  [[nodiscard]] bool still_waits(const group::Group& group, const catalogue::Catalogue& wanted,
                                 Change& change);
  void change_members(group::Group& group, const catalogue::Step& step, std::uint64_t revision,
                      const group::Members& voters, Change& change);
  /// False: there is nothing to do until the next wish or catalogue.
  [[nodiscard]] bool follow_wish(group::Group& group, const catalogue::Catalogue& wanted,
                                 const group::Members& voters, Change& change);
  [[nodiscard]] bool hand_to_staying(group::Group& group, const std::vector<NodeId>& staying,
                                     const group::Members& voters);
  [[nodiscard]] bool hands_over(group::Group& group, const std::vector<NodeId>& staying,
                                const group::Members& voters, Change& change);
  /// True until the closing is committed.
  [[nodiscard]] bool closes_writer(group::Group& group);
  [[nodiscard]] bool skips_lost_tokens(group::Group& group, Change& change);
  [[nodiscard]] bool write_recovered(group::Group& group, const catalogue::Catalogue& wanted);
  [[nodiscard]] bool majority_has_caught_up(const group::Group& group, Change& change,
                                            const std::vector<NodeId>& voters, NodeId self);
  [[nodiscard]] bool has_caught_up(const group::Group& group, Change& change, NodeId node);

  io::Io& io_;
  Options options_;
  group::Groups& groups_;
  Answers answers_;
  std::vector<Change> changes_;  // by Group::position
  std::vector<NodeId> silent_;   // groups wait for them, and they do not answer
};

}  // namespace sluice::shard
