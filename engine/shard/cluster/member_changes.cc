#include "engine/shard/cluster/member_changes.h"

#include <algorithm>

#include "engine/catalogue/next_step.h"
#include "engine/group/tenure.h"
#include "engine/shard/cluster/node_list.h"

namespace sluice::shard {
const MemberChanges::Standing& MemberChanges::standing_of(const group::Group& group) const {
  static const Standing kNone;
  return group.position < changes_.size() ? changes_[group.position].standing : kNone;
}

bool MemberChanges::settle(group::Group& group, const catalogue::Catalogue& wanted,
                           const group::Members& voters) {
  if (group.position >= changes_.size()) changes_.resize(groups_.all().size());
  Change& change = changes_[group.position];
  if (change.term != group.raft.term()) {
    change = {.term = group.raft.term()};
  }
  if (options_.recover_alone && closes_writer(group)) return true;
  if (options_.recover_alone && skips_lost_tokens(group, change)) return true;
  const bool has_wish = group.raft.configuration().configuration.wish.has_value();
  if (has_wish) {
    if (!follow_wish(group, wanted, voters, change)) return false;
  } else {
    if (change.standing.revision >= wanted.revision) return false;
    take_step(group, wanted, voters, change);
  }
  const NodeId awaited = change.standing.waits_for;
  // The next entries that leave for it end the rest.
  const raft::Progress* const progress = group.raft.progress(awaited);
  if (group.raft.at_rest() && progress != nullptr && progress->link_up() &&
      progress->held_index() < group.raft.commit_index())
    return false;
  if (awaited == kNoNode || answers_(awaited, group.id))
    return has_wish || change.standing.revision < wanted.revision;
  if (!contains(silent_, awaited)) silent_.push_back(awaited);
  return false;
}

void MemberChanges::wake_waiting() {
  if (std::erase_if(silent_, [this](NodeId node) { return answers_(node, std::nullopt); }) == 0)
    return;
  groups_.wake_all();
}

void MemberChanges::take_step(group::Group& group, const catalogue::Catalogue& wanted,
                              const group::Members& voters, Change& change) {
  if (still_waits(group, wanted, change)) return;
  change.standing.waits_for = kNoNode;
  const raft::ConfigurationAt& now = group.raft.configuration();
  if (now.configuration.joint() || now.index > group.raft.commit_index()) return;
  // Another leader knew of later changes than this node does. It will hear of them.
  if (now.configuration.revision > wanted.revision) return;
  const catalogue::Step step = catalogue::next_step(
      now.configuration, wanted, [&](NodeId node) { return has_caught_up(group, change, node); });
  switch (step.kind) {
    case catalogue::Step::Kind::kDone:
      if (options_.recover_alone && write_recovered(group, wanted)) break;
      // The catalogue can forget its ranges only when all groups before them name their members.
      if (now.index == Index{} && 2 * wanted.ranges.size() >= catalogue::kRangesMax &&
          wanted.uses_placement()) {
        (void)group.raft.change_members(now.configuration.voters, now.configuration.learners,
                                        wanted.revision);
        break;
      }
      change.standing.revision = wanted.revision;
      change.catch_ups = {};
      change.hand_over_end_ns = change.claims_end_ns = 0;
      break;
    case catalogue::Step::Kind::kChange:
      change_members(group, step, wanted.revision, voters, change);
      break;
    case catalogue::Step::Kind::kWait:
      change.standing.waits_for = step.waits_for;
      change.waits_since_revision = wanted.revision;
      change.waits_since_configuration = now.index;
      break;
  }
}

void MemberChanges::change_members(group::Group& group, const catalogue::Step& step,
                                   std::uint64_t revision, const group::Members& voters,
                                   Change& change) {
  const raft::Configuration& now = group.raft.configuration().configuration;
  const bool same_voters = std::ranges::is_permutation(step.voters, now.voters);
  if (!same_voters && !group::hold_trimmed_part(group, step.voters)) return;
  if (!contains(step.voters, voters.self) && hands_over(group, step.voters, voters, change)) return;
  // A listener on a node that leaves may have just led the group. It needs the log to answer
  // its last clients, and ends its claim afterwards.
  if (std::ranges::any_of(now.voters, [&](NodeId node) {
        return !contains(step.voters, node) && groups_.claims().has(node, group.id);
      })) {
    if (change.claims_end_ns == 0) change.claims_end_ns = io_.now_ns() + 2 * options_.election_ns;
    if (io_.now_ns() < change.claims_end_ns) return;
  }
  if (!same_voters && !majority_has_caught_up(group, change, step.voters, voters.self)) return;
  // Refused while another change, or the leader's first entry, is under way: again with the
  // next tick.
  (void)group.raft.change_members(step.voters, step.learners, revision);
}

/// Thousands of groups may wait for one node. Each of them looks at that node alone in each tick.
bool MemberChanges::still_waits(const group::Group& group, const catalogue::Catalogue& wanted,
                                Change& change) {
  return change.standing.waits_for != kNoNode && change.waits_since_revision == wanted.revision &&
         change.waits_since_configuration == group.raft.configuration().index &&
         !has_caught_up(group, change, change.standing.waits_for);
}

/// Before the members change, a leader that is not among them any more hands over. So appends wait
/// for the next leader, and none loses its answer. True while a successor may be found.
bool MemberChanges::hands_over(group::Group& group, const std::vector<NodeId>& staying,
                               const group::Members& voters, Change& change) {
  const std::uint64_t now = io_.now_ns();
  if (change.hand_over_end_ns == 0) change.hand_over_end_ns = now + options_.election_ns;
  if (now >= change.hand_over_end_ns) return false;
  const bool has_wish = group.raft.configuration().configuration.wish.has_value();
  if (has_wish ? hand_to_staying(group, staying, voters)
               : group::hand_over(group, voters).has_value())
    groups_.mark_dirty(group);
  return true;
}

/// It comes before the new members, so that no crash leaves a log with a quorum and its old writer.
bool MemberChanges::closes_writer(group::Group& group) {
  if (group.producers.open_writer()) groups_.propose_closing(group);
  const auto writer = group.producers.standing(kWriterProducer, true, group.raft.commit_index());
  return group.producers.open_writer() || (writer && writer->next != kNoWriter);
}

bool MemberChanges::skips_lost_tokens(group::Group& group, Change& change) {
  const std::uint64_t last_token = group::tenure_record(group).last_token;
  if (last_token == 0) return false;
  if (change.has_skipped_tokens)
    return group::tenure_record(group, group.raft.commit_index()).last_token != last_token;
  change.has_skipped_tokens =
      groups_.propose_tenure_after_loss(group).answer == group::Proposed::Answer::kPlaced;
  return true;
}

/// The log still names the members that are lost: the next start would wait for them. False: it
/// says so no more.
bool MemberChanges::write_recovered(group::Group& group, const catalogue::Catalogue& wanted) {
  const raft::Configuration& now = group.raft.configuration().configuration;
  if (now.revision < wanted.revision) {
    (void)group.raft.change_members(now.voters, now.learners, wanted.revision);
    return true;
  }
  if (group.id != GroupId(0)) return false;
  const auto& all = group.catalogues;
  const bool written = !all.empty() && all.back().catalogue->revision == wanted.revision;
  if (!written) (void)groups_.propose_catalogue(group, wanted);
  return !written || all.back().index > group.raft.commit_index();
}

/// Without such a majority, the joint configuration would commit nothing for as long as the others
/// copy, and could not be undone. Any of them may complete it, so the next tick looks at all again.
bool MemberChanges::majority_has_caught_up(const group::Group& group, Change& change,
                                           const std::vector<NodeId>& voters, NodeId self) {
  const auto is_current = [&](NodeId node) {
    const raft::Progress* const progress = group.raft.progress(node);
    return progress != nullptr && progress->counted_index() >= group.raft.commit_index();
  };
  std::size_t count = 0;
  NodeId copying;
  for (const NodeId node : voters) {
    if (node != self && !answers_(node, group.id)) continue;
    if (node == self || is_current(node) || has_caught_up(group, change, node)) {
      ++count;
    } else {
      copying = node;
    }
  }
  if (2 * count > voters.size()) return true;
  change.standing.waits_for = copying;
  change.waits_since_revision = 0;
  return false;
}

/// A learner has caught up when it got in less than an election time-out what was committed before:
/// nobody waits longer for it then than for a leader (dissertation §4.2.1).
///
/// It must be there now (S121). A node that copied everything and then died has an old match_index,
/// and would take the vote of a living one.
bool MemberChanges::has_caught_up(const group::Group& group, Change& change, NodeId node) {
  const raft::Progress* const progress = group.raft.progress(node);
  if (progress == nullptr) return false;
  // Until a leader has committed in its own term, its commit index can be far behind.
  if (!group.raft.log().has(group.raft.commit_index(), group.raft.term())) return false;
  if (!group::hold_trimmed_part(group, std::span(&node, 1))) return false;
  auto round = std::ranges::find(change.catch_ups, node, &CatchUp::node);
  if (round == change.catch_ups.end())
    round = change.catch_ups.insert(round, {.node = node, .target = {}});
  const std::uint64_t now = io_.now_ns();
  const bool reached =
      round->target != Index{} && progress->link_up() && progress->counted_index() >= round->target;
  if (reached && now - round->began_ns <= options_.election_ns) return answers_(node, group.id);
  if (reached || round->target == Index{}) {
    round->target = group.raft.commit_index();
    round->began_ns = now;
  }
  return false;
}

}  // namespace sluice::shard
