"""The planted bugs of the planner."""

from bugs.sim_leaders import bug
from entry import Edit

ROUND = "engine/placement/round.cc"
BALANCE = "engine/placement/round_balance.cc"
FULL = "engine/placement/full_nodes.cc"
MEMORY = "engine/placement/planner.cc"

BUGS = (
    bug("planner-balances-by-count", "The first disk is full while half of all space is free.",
        Edit(ROUND, "if (unheard_ == 0) balance(kBytes);", ""), "UnequalGroupsUseNineTenthsOfSixtyFourDisks"),
    bug("empty-groups-weigh-nothing", "New nodes get none of the groups that will grow.",
        Edit(ROUND, "  balance(kCount);", ""), "EmptyGroupsSpreadByTheirNumberOverAllThreads"),
    bug("planner-chases-any-difference", "Groups move whenever their sizes change a little.",
        Edit(BALANCE, "> mean / 10)", "> 0)"), "ADifferenceBelowATenthMovesNothing"),
    bug("move-turns-the-difference-around", "A large group moves back and forth.",
        Edit(BALANCE, "0.75 * difference", "1.25 * difference"), "OneLargeGroupDoesNotWander"),
    bug("room-ignores-moves-in-flight", "A target overfills.",
        Edit(ROUND, " + incoming_bytes + bytes", " + bytes"), "NoTargetOverfillsWhilePlannersChange"),
    bug("drains-come-before-removed-nodes", "Groups stay with too few copies.",
        Edit(ROUND, "std::pair(item->removed + ", "std::pair("),
        "ARemovedNodeComesBeforeADrainAndSmallMovesDoNotOvertake"),
    bug("balance-ignores-zones", "Balance and zones undo each other.",
        Edit(ROUND, "staying, neighbours(from, staying))", "staying, kAnyNeighbours)"),
        "AZoneThatReturnsIsRepairedOnceAsFarAsItHasRoom"),
    bug("all-moves-start-at-once", "No move ends early, and all take space twice.",
        Edit(ROUND, "if (busy == 0 && may_start)", "if (may_start)"), "ADrainOnSlowDisksEndsAndRepeatsNoMove"),
    bug("planner-forgets-its-orders", "A late report lets a node take more moves than its limit.",
        Edit(MEMORY, "each.second.time_ns + kOrderNs", "each.second.time_ns"), "AnOrderCountsUntilItIsTakenForLost"),
    bug("dead-target-is-never-given-up", "A drain never ends.",
        Edit(MEMORY, "? known->second : now_ns", "? now_ns + 1 : now_ns"), "ATargetMayRestartButOneThatStaysDownIsReplaced"),
    bug("drains-come-before-dead-nodes", "Groups stay with too few copies.",
        Edit(ROUND, " + std::popcount(item->wish & ~fit_ & ~up_)", ""), "ADeadNodeComesBeforeADrain"),
    bug("dead-voter-stays-instead-of-a-drained-one", "A group stays with too few copies.",
        Edit(ROUND, "{up_, ~up_}", "{~up_, up_}"), "TheOnlyTargetReplacesTheDeadNodeAndNotTheDrainedOne"),
    bug("full-nodes-keep-their-groups", "Groups refuse appends while other disks are empty.",
        Edit(ROUND, "  leave_full_nodes();", ""), "GroupsLeaveDisksThatOtherFilesFillAndReturnOnlyWithRoom"),
    bug("groups-leave-at-the-mark-for-targets", "Groups leave and return whenever a disk passes one mark.",
        Edit(FULL, ">= kFullPercent", ">= kTargetPercentMax"), "GroupsLeaveDisksThatOtherFilesFillAndReturnOnlyWithRoom"),
    bug("full-node-ignores-groups-that-leave", "All groups leave a disk on which a few would make room.",
        Edit(ROUND, " + hosts_[from].outgoing_bytes", ""), "AFullDiskGivesUpOnlyWhatMakesRoom"),
    bug("full-nodes-are-avoided-without-an-emptier-one", "All new groups gather on three full nodes.",
        Edit(FULL, "std::ranges::none_of(nodes, has_room)", "std::ranges::none_of(nodes, has_room) && nodes.empty()"),
        "NewGroupsAvoidFullNodesIfAnotherHasRoom"),
    bug("bytes-count-on-empty-disks", "Queues move in each cycle of trims.",
        Edit(BALANCE, "kCalmLoadMax = 0.25", "kCalmLoadMax = 0"), "QueuesThatAreTrimmedInTurnMoveNothingOnNearlyEmptyDisks"),
    bug("numbers-ignore-bytes", "The balance of numbers and that of bytes undo each other.",
        Edit(BALANCE, "by == kBytes || keeps_bytes_even(i, item.weight[kBytes])", "true"), "AllRulesTogetherComeToRest"),
    bug("unheard-group-holds-up-new-nodes", "A fill moves nothing because of one lost group.",
        Edit(ROUND, "  balance(kCount);", "  if (unheard_ == 0) balance(kCount);"), "AGroupWithoutAReportDoesNotHoldUpTheShareOfANewNode"),
    bug("unheard-groups-are-nowhere", "Groups move after a restart, before all have reported.",
        Edit(BALANCE, "load(by, unheard_)", "load(by)"), "GroupsWithoutReportsMayBeOnTheEmptierNodes"),
    bug("moves-ignore-neighbours", "A fill or a drain leaves a topic on few nodes.",
        Edit(ROUND, "return crowd_at(item, host) + lot_of(", "return lot_of("), "StayEvenWhileNodesAreFilledAndDrained"),
    bug("neighbours-never-trade-places", "A topic stays on half of the nodes.",
        Edit(ROUND, "plan_.postponed == 0) spread_neighbours();", "plan_.postponed == 0) {}"), "ThatHaveNodesOfTheirOwnTradePlaces"),
    bug("any-crowding-is-too-much", "The partitions of a new topic move at once.",
        Edit(BALANCE, "kCrowdDifferenceMax = 0.5", "kCrowdDifferenceMax = 0.01"), "ThatAreNewDoNotMove"),
    bug("move-forgets-its-former-nodes", "The log does not say where a group was.",
        Edit(MEMORY, "found->second->former = report.wish", "found->second->former = {}"), "EachOrderNamesItsReasonAndTheFormerNodes"),
)
