"""Bugs in engine/raft, each with the world of the model checker that finds it."""

from detectors import World
from entry import Bug, Edit

# These worlds are too large for a complete search, so the run without the bug always reaches its limit.
STATES_MAX = dict.fromkeys(("log-start-crash", "reads-large", "replacement"), 2_000_000)


def bug(name: str, world: str, what: str, edits: tuple[Edit, ...], is_safe: bool = False) -> Bug:
    detector = World(world, is_safe, STATES_MAX.get(world, World.states_max))
    return Bug(name, what, edits, detector, is_slow=world.endswith("-large"))


# A change by one node needs no joint configuration (dissertation §4.1). Two rules make that safe, and
# each of them is broken below. With joint configurations they could be weaker.
WITHOUT_JOINT = Edit(
    "engine/raft/membership.cc",
    "  if (!same_voters) next.outgoing = now.voters;\n",
    "  const bool by_one = next.voters.size() != now.voters.size();\n"
    "  if (!same_voters && !by_one) next.outgoing = now.voters;\n",
)

BUGS = (
    bug(
        "single-changes",
        "members-large",
        "No bug: changes by one node without a joint configuration keep every promise.",
        (WITHOUT_JOINT,),
        is_safe=True,
    ),
    bug(
        "vote-given-twice",
        "elections",
        "A voter forgets that it has voted in this term.",
        (
            Edit(
                "engine/raft/election.cc",
                "      request.term == hard_state_.term &&\n"
                "      (hard_state_.vote == from || (hard_state_.vote == kNoNode && "
                "term_leader_ == kNoNode));\n"
                "  if (!vote_free || hears_leader()",
                "      request.term == hard_state_.term && term_leader_ == kNoNode;\n"
                "  if (!vote_free || hears_leader()",
            ),
            Edit(
                "engine/raft/election.cc",
                "  if (hard_state_.vote == kNoNode) {\n",
                "  if (hard_state_.vote != from) {\n",
            ),
        ),
    ),
    bug(
        "vote-answered-before-durable",
        "elections",
        "A vote leaves before it is on the disk, and a crash takes it back.",
        (
            Edit(
                "engine/raft/election.cc",
                "  if (pending_grant_ == kNoNode || durable_hard_state_ != hard_state_) return;\n",
                "  if (pending_grant_ == kNoNode) return;\n",
            ),
        ),
    ),
    bug(
        "vote-forgotten-at-restart",
        "elections",
        "A node that starts again knows its term and not its vote.",
        (
            Edit(
                "engine/raft/raft.cc",
                "    : hard_state_(hard_state),\n      durable_hard_state_(hard_state),\n",
                "    : hard_state_{hard_state.term, kNoNode},\n"
                "      durable_hard_state_{hard_state.term, kNoNode},\n",
            ),
        ),
    ),
    bug(
        "old-term-entry-committed-by-copies",
        "leaders",
        "A leader commits an entry of an older term because a majority has it (Raft, Figure 8).",
        (
            Edit(
                "engine/raft/leader.cc",
                "  if (!log_.has(reached, hard_state_.term)) return;\n  commit_to",
                "  commit_to",
            ),
        ),
    ),
    bug(
        "longer-log-wins",
        "leaders",
        "Votes compare the lengths of the logs and not their last terms.",
        (
            Edit(
                "engine/raft/election.cc",
                "  if (request.last_term != log_.last_term()) return request.last_term > "
                "log_.last_term();\n",
                "",
            ),
        ),
    ),
    bug(
        "change-before-the-no-op-is-committed",
        "members-large",
        "Single changes, the first one before the leader has committed an entry of its term "
        "(Ongaro, raft-dev, 2015).",
        (
            WITHOUT_JOINT,
            Edit(
                "engine/raft/membership.cc",
                "!transfer_.under_way() && log_.has(commit_index_, hard_state_.term);",
                "!transfer_.under_way();",
            ),
        ),
    ),
    bug(
        "two-changes-under-way",
        "replacement",
        "Single changes, the second one before the first is committed.",
        (
            WITHOUT_JOINT,
            Edit(
                "engine/raft/membership.cc",
                "configuration_due_ || configurations_.back().index > commit_index_;\n",
                "configuration_due_;\n",
            ),
        ),
    ),
    bug(
        "new-configuration-used-too-late",
        "members-large",
        "A configuration is in force only when it is committed.",
        (
            Edit(
                "engine/raft/membership.cc",
                "  const Configuration& now = configurations_.back().configuration;\n"
                "  const auto seats_of",
                "  const Configuration& now = configurations_.front().configuration;\n"
                "  const auto seats_of",
            ),
            Edit(
                "engine/raft/membership.cc",
                "    configurations_.erase(configurations_.begin());\n  }\n",
                "    configurations_.erase(configurations_.begin());\n"
                "    use_newest_configuration();\n  }\n",
            ),
        ),
    ),
    bug(
        "old-configuration-dropped-too-early",
        "members-large",
        "In a joint configuration the new voters decide alone.",
        (Edit("engine/raft/membership.cc", "  joint_ = now.joint();\n", "  joint_ = false;\n"),),
    ),
    bug(
        "learner-counted",
        "learners",
        "A learner counts as a voter.",
        (
            Edit(
                "engine/raft/membership.cc",
                "(stands_in(now.voters) ? kVoter : 0)",
                "(stands_in(now.voters) || stands_in(now.learners) ? kVoter : 0)",
            ),
        ),
    ),
    bug(
        "stale-timeout-now-obeyed",
        "transfer",
        "A node campaigns because a leader of the past had asked for it.",
        (
            Edit(
                "engine/raft/raft.cc",
                "  if (peer == nullptr || control.term != hard_state_.term) return;\n",
                "  if (peer == nullptr) return;\n",
            ),
            Edit(
                "engine/raft/transfer.cc",
                "  if (role_ != Role::kFollower || leader_ != from || request.term != "
                "hard_state_.term) return;\n",
                "  if (role_ != Role::kFollower) return;\n",
            ),
        ),
    ),
    bug(
        "log-start-of-an-older-term-accepted",
        "log-start",
        "A leader of the past replaces the log of a node that follows another one.",
        (
            Edit(
                "engine/raft/follower.cc",
                "  if (start.term < hard_state_.term) {\n",
                "  if (start.term < log_.last_term()) {\n",
            ),
        ),
    ),
    bug(
        "log-start-acknowledged-before-it-is-durable",
        "log-start-crash",
        "A follower counts the new beginning of its log before it is on the disk.",
        (
            Edit(
                "engine/raft/follower.cc",
                "  durable_index_ = answered_index_ = Index{};\n",
                "  durable_index_ = prev_index;\n  answered_index_ = Index{};\n",
            ),
        ),
    ),
    bug(
        "read-index-without-a-round",
        "reads",
        "A leader answers without asking whether it still leads.",
        (Edit("engine/raft/read_index.cc", "  if (!is_majority(confirmed)) return;\n", ""),),
    ),
    bug(
        "read-index-before-the-first-commit",
        "reads-large",
        "A new leader answers with a commit index that may be older than that of the last one.",
        (
            Edit(
                "engine/raft/read_index.cc",
                "  if (!log_.has(commit_index_, hard_state_.term)) return;\n",
                "",
            ),
        ),
    ),
    bug(
        "votes-while-it-abstains",
        "lost-ends",
        "A node that lost the end of its log votes before a leader has given it the rest.",
        (Edit("engine/raft/election.cc", "hears_leader() || !may_vote_for(from) || ", "hears_leader() || "),),
    ),
    bug(
        "outdated-copy-campaigns",
        "old-copy-grown",
        "A copy from the time when it was the only voter elects itself.",
        (Edit("engine/raft/eligibility.cc", "is_outdated() ? Eligibility::kOutdated : ", ""),),
    ),
    bug(
        "copy-votes-for-a-removed-node",
        "old-copy-shrunk",
        "A copy and a removed node count as all voters.",
        (Edit("engine/raft/eligibility.cc", "!suspicion_->is_copy || was_placed_", "!frozen_"),),
    ),
    bug(
        "demand-ignored",
        "power",
        "A group that demands the disk acknowledges from memory.",
        (Edit("engine/raft/durability.cc", "  if (durable_index_ < disk_needed_until_) return false;\n", ""),),
    ),
    bug(
        "end-of-a-demand-in-memory",
        "power",
        "A power failure brings the demand back, and the node trusts a log that has lost entries.",
        (Edit("engine/raft/durability.cc", "disk_needed_until_ = log_.last_index();", "disk_needed_until_ = {};"),),
    ),
    bug(
        "truncation-of-a-demand-in-memory",
        "power-truncation",
        "The same for a demand that a leader has replaced.",
        (Edit("engine/raft/follower.cc", "disk_needed_until_ = from;", "disk_needed_until_ = {};"),),
    ),
    bug(
        "power-failure-ignored",
        "power",
        "The vote of a node that has lost entries from its memory counts.",
        (Edit("engine/raft/raft.cc", "demand.any()) unproven_ = true;", "demand.any()) unproven_ = false;"),),
    ),
    bug(
        "term-bound-ignored",
        "lost-ends",
        "A node that lost its term follows a leader of the past.",
        (Edit("engine/raft/raft.cc", "  if (bound > hard_state_.term) become_follower(bound);\n", ""),),
    ),
    bug(
        "vote-left-free",
        "lost-ends-large",
        "No bug: when the node votes again, its log is ahead of each candidate of that term.",
        (Edit("engine/raft/raft.cc", "  hard_state_.vote = options_.self;\n", ""),),
        is_safe=True,
    ),
    bug(
        "acknowledges-behind-a-hole",
        "damage",
        "A follower acknowledges all that is durable, damaged or not.",
        (
            Edit(
                "engine/raft/follower.cc",
                "std::min(intact_index(), verified_index_)",
                "std::min(durable_index_, verified_index_)",
            ),
        ),
    ),
    bug(
        "hole-begins-one-entry-late",
        "damage",
        "The damaged entry itself still counts.",
        (
            Edit(
                "engine/raft/raft.cc",
                "kNoHole : first.prev();",
                "kNoHole : first;",
            ),
        ),
    ),
    bug(
        "leader-counts-its-hole",
        "damage",
        "A leader counts its own damaged copy for a commit.",
        (
            Edit(
                "engine/raft/membership.cc",
                "positions[count++] = intact_index();",
                "positions[count++] = durable_index_;",
            ),
        ),
    ),
    bug(
        "votes-as-if-the-log-ended-at-the-hole",
        "damage",
        "A voter does not defend its damaged entries, which may be committed.",
        (
            Edit(
                "engine/raft/election.cc",
                "  return request.last_index >= log_.last_index();\n",
                "  return request.last_index >= std::min(log_.last_index(), before_hole_);\n",
            ),
        ),
    ),
    bug(
        "hole-forgotten-in-a-new-term",
        "damage",
        "A new term ends the hole without a repair.",
        (
            Edit(
                "engine/raft/raft.cc",
                "  leader_begins_at_ = Index{};\n",
                "  leader_begins_at_ = Index{};\n"
                "  before_hole_ = kNoHole;\n",
            ),
        ),
    ),
    bug(
        "hole-forgotten-at-any-truncation",
        "damage-truncation",
        "A truncation behind the hole ends the hole.",
        (
            Edit(
                "engine/raft/follower.cc",
                "  if (before_hole_ >= from.prev()) before_hole_ = kNoHole;\n",
                "  before_hole_ = kNoHole;\n",
            ),
        ),
    ),
    bug(
        "hole-outlives-its-entry",
        "damage",
        "The hole stays when a leader replaces the damaged entry.",
        (
            Edit(
                "engine/raft/follower.cc",
                "  if (before_hole_ >= from.prev()) before_hole_ = kNoHole;\n",
                "",
            ),
        ),
    ),
    bug(
        "hole-outlives-its-log",
        "damage-log-start",
        "The hole stays when a log start replaces the log.",
        (
            Edit(
                "engine/raft/follower.cc",
                "  before_hole_ = kNoHole;\n"
                "  pending_answer_.reset();",
                "  pending_answer_.reset();",
            ),
        ),
    ),
    bug(
        "no-commit-after-a-repair",
        "damage",
        "A repaired leader does not count the copies again.",
        (
            Edit(
                "engine/raft/raft.cc",
                "    advance_commit();\n"
                "  } else if",
                "  } else if",
            ),
        ),
    ),
    bug(
        "no-answer-after-a-repair",
        "damage",
        "A repaired follower does not acknowledge the entries that it held back.",
        (
            Edit(
                "engine/raft/raft.cc",
                "  answered_index_ = std::min(answered_index_, before_hole_);\n",
                "  answered_index_ = std::min(answered_index_, before_hole_);\n"
                "  if (role_ != Role::kLeader) return;\n",
            ),
        ),
    ),
    bug(
        "learner-ahead-of-the-voters",
        "promotion",
        "A new leader sends entries to a learner before it has committed in its term.",
        (Edit("engine/raft/leader.cc", "is_held_back = peer.seats == 0 &&", "is_held_back = false &&"),),
    ),
)
