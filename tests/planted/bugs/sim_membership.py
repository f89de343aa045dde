"""The planted bugs of automatic membership."""

from bugs.sim_leaders import bug
from entry import Edit

RULES = "engine/placement/membership.cc"
RUNNER = "engine/shard/cluster/auto_membership.cc"

BUGS = (
    bug("dead-node-is-removed-while-groups-need-it", "A group without a majority loses the node that could return.",
        Edit(RULES, " || facts_.groups.needed.contains(node)) continue;", ") continue;"),
        "AGroupWithoutAMajorityKeepsItsDeadNodes"),
    bug("dead-node-keeps-its-groups", "Redundancy never returns.",
        Edit(RUNNER, "orders_.set_dead(dead_);", ""), "RandomHistoriesLoseNothingAndComeToRest"),
    bug("dead-voter-leaves-without-a-successor", "The cluster has fewer voters than before.",
        Edit(RULES, "    if (voters_.size() > policy_.voters)\n      return choose(", "    if (voters_.size() >= policy_.voters)\n      return choose("),
        "RandomHistoriesLoseNothingAndComeToRest"),
    bug("empty-disk-gets-groups-at-once", "Groups move to a machine whose volume is only unmounted.",
        Edit(RULES, "former != nullptr && !is_dead(former)", "former != nullptr && false"), "AnEmptyDiskReplacesItsOldSelfOnlyAfterTheDelay"),
    bug("membership-never-pauses", "A broken network makes all groups move.",
        Edit(RULES, "3 * missing.size() > machines", "missing.size() > machines"), "AfterAPauseTheLastNodesGetTheWholeDelay"),
    bug("pause-counts-as-absence", "After an outage, the node that starts last is replaced.",
        Edit(RUNNER, "is_outage = is_paused || ", "is_outage = "), "AfterAPauseTheLastNodesGetTheWholeDelay"),
    bug("voters-change-while-groups-follow", "Two changes of the voters overlap.",
        Edit(RULES, "if (!facts_.groups.is_settled) return", "if (false) return"), "TheNextChangeWaitsForTheGroupsButNotForADeadNewcomer"),
    bug("maintenance-is-ignored", "A node in maintenance is replaced.",
        Edit(RULES, "is_overdue && !member->in_maintenance", "is_overdue"), "MaintenanceExemptsANode"),
    bug("voters-ignore-zones", "One zone keeps most voters.",
        Edit(RULES, "neighbours(next, weakest) < neighbours(weakest, nullptr)", "false"), "RandomHistoriesLoseNothingAndComeToRest"),
)
