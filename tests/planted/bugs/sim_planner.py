"""The planted bugs of the planner."""

from bugs.sim_leaders import bug
from entry import Edit

ROUND = "engine/placement/round.cc"
MEMORY = "engine/placement/planner.cc"

BUGS = (
    bug("planner-balances-by-count", "The first disk is full while half of all space is free.",
        Edit(ROUND, "std::max(static_cast<double>(report.size_bytes), weight_min_)", "weight_min_"),
        "UnequalGroupsUseNineTenthsOfSixtyFourDisks"),
    bug("empty-groups-weigh-nothing", "New nodes get none of the groups that will grow.",
        Edit(ROUND, "std::min(weight_min_, usual_bytes / 1024)", "0"),
        "EmptyGroupsSpreadByTheirNumberOverAllThreads"),
    bug("planner-chases-any-difference", "Groups move whenever their sizes change a little.",
        Edit(ROUND, "> mean / 10)", "> 0)"), "ADifferenceBelowATenthMovesNothing"),
    bug("move-turns-the-difference-around", "A large group moves back and forth.",
        Edit(ROUND, "1.5 * evens_out", "2.5 * evens_out"), "OneLargeGroupDoesNotWander"),
    bug("room-ignores-moves-in-flight", "A target overfills.",
        Edit(ROUND, " + incoming_bytes + bytes", " + bytes"), "NoTargetOverfillsWhilePlannersChange"),
    bug("drains-come-before-removed-nodes", "Groups stay with too few copies.",
        Edit(ROUND, "std::tie(one->removed,", "std::tie(other->removed,"),
        "ARemovedNodeComesBeforeADrainAndSmallMovesDoNotOvertake"),
    bug("balance-ignores-zones", "Balance and zones undo each other.",
        Edit(ROUND, "staying, neighbours(from, staying))", "staying, kAnyNeighbours)"),
        "AZoneThatReturnsIsRepairedOnceAsFarAsItHasRoom"),
    bug("all-moves-start-at-once", "No move ends early, and all take space twice.",
        Edit(ROUND, "if (busy != 0 || !may_start)", "if (!may_start)"), "ADrainOnSlowDisksEndsAndRepeatsNoMove"),
    bug("planner-forgets-its-orders", "A late report lets a node take more moves than its limit.",
        Edit(MEMORY, "each.second.time_ns + kOrderNs", "each.second.time_ns"), "AnOrderCountsUntilItIsTakenForLost"),
    bug("dead-target-is-never-given-up", "A drain never ends.",
        Edit(MEMORY, "? known->second : now_ns", "? now_ns + 1 : now_ns"), "ATargetMayRestartButOneThatStaysDownIsReplaced"),
)
