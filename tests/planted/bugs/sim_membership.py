"""The planted bugs of automatic membership."""

from bugs.sim_leaders import bug
from entry import Edit

RULES = "engine/placement/membership.cc"
MACHINES = "engine/placement/machines.cc"
RUNNER = "engine/shard/cluster/auto_membership.cc"

BUGS = (
    bug("dead-node-is-removed-while-groups-need-it", "A group without a majority loses the node that could return.",
        Edit(RULES, " || facts_.groups.needed.contains(node)) continue;", ") continue;"),
        "AGroupWithoutAMajorityKeepsItsDeadNodes"),
    bug("dead-node-keeps-its-groups", "Redundancy never returns.",
        Edit(RUNNER, "orders_.set_vacated(vacated_);", ""), "RandomHistoriesLoseNothingAndComeToRest"),
    bug("dead-voter-leaves-without-a-successor", "The cluster has fewer voters than before.",
        Edit(RULES, "    if (voters_.size() > policy_.voters)\n      return choose(", "    if (voters_.size() >= policy_.voters)\n      return choose("),
        "RandomHistoriesLoseNothingAndComeToRest"),
    bug("membership-never-pauses", "A broken network makes all groups move.",
        Edit(MACHINES, "3 * missing.size() > machines", "missing.size() > machines"), "AfterAPauseTheLastNodesGetTheWholeDelay"),
    bug("emptied-machine-counts-as-absent", "Two emptied machines pause the membership for ever.",
        Edit(MACHINES, "is_absent = are_all_in(absent, machine);", "is_absent = absent.contains(machine.front()->node);"),
        "AMachineThatAnswersUnderANewNumberIsNotAbsent"),
    bug("idle-learner-counts-towards-the-pause", "A replacement that dies keeps the next one from its vote.",
        Edit(RUNNER, "if (voting_ && !voting_->contains(node)) idle", "if (false) idle"), "ADeadLearnerWithoutVotesPausesNothing"),
    bug("maintenance-outlives-the-disk", "A machine that returns empty never gets its vote back.",
        Edit("engine/catalogue/changes.cc", "member.in_maintenance = false;", ""), "MaintenanceEndsWithTheDisk"),
    bug("zone-outage-removes-the-zone", "The nodes of a zone serve nobody after its outage.",
        Edit(RULES, "if (is_awaited(node)) continue;", ""), "TheMachinesOfAZoneReturnOneByOneAndServeAgain"),
    bug("first-machine-of-a-zone-ends-the-wait", "After an outage, the machines that start later are removed.",
        Edit(RULES, "since->second < policy_.replace_after_ns", "since->second == 0"), "TheMachinesOfAZoneReturnOneByOneAndServeAgain"),
    bug("pause-counts-as-absence", "After an outage, the node that starts last is replaced.",
        Edit(RUNNER, "is_outage = is_paused || ", "is_outage = "), "AfterAPauseTheLastNodesGetTheWholeDelay"),
    bug("voters-change-while-groups-follow", "Two changes of the voters overlap.",
        Edit(RULES, "if (!facts_.groups.is_settled) return", "if (false) return"), "TheNextChangeWaitsForTheGroupsButNotForADeadNewcomer"),
    bug("maintenance-is-ignored", "A node in maintenance is replaced.",
        Edit(RULES, "time_ns >= limit_ns && !member->in_maintenance", "time_ns >= limit_ns"), "MaintenanceExemptsANode"),
    bug("voters-ignore-zones", "One zone keeps most voters.",
        Edit(RULES, "neighbours(next, weakest) < neighbours(weakest, nullptr)", "false"), "RandomHistoriesLoseNothingAndComeToRest"),
)
