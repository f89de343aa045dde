"""The planted bugs of the verdict on a node, and of the readiness of new nodes."""

from bugs.sim_leaders import bug
from entry import Edit

VERDICT = "wire/fitness.h"
RULES = "engine/placement/membership.cc"
ARRIVAL = "engine/placement/arrival.cc"
WATCH = "engine/shard/cluster/arrival_watch.cc"
REPLACED = "ANewNodeIsReadyWhenNoGroupNeedsTheAbsentOne"
HUNG = "AVoterWithAHungDiskIsUnreadyAndGivesWayToASpareThatWorks"

BUGS = (
    bug("new-node-is-ready-before-it-votes", "The next step of a rolling replacement takes the quorum.",
        Edit(ARRIVAL, "return may_improve ? Prospect::kAwaited : Prospect::kSettled;", "return may_improve ? Prospect::kSettled : Prospect::kSettled;"),
        "ANewNodeWaitsForEachStepOfAVote"),
    bug("new-node-ignores-placed-groups", "A rolling replacement loses the placed groups.",
        Edit(WATCH, "      add(judge.of(report));\n", ""), REPLACED),
    bug("new-node-does-not-wait-for-its-copies", "A node is ready while the groups still count on the absent one.",
        Edit(ARRIVAL, "counting(wanted) > counting(voters)) return Prospect::kUnderWay;", "counting(wanted) > counting(voters)) return Prospect::kSettled;"),
        "ANewNodeWaitsForEachStepOfAVote"),
    bug("new-node-waits-for-replace-after", "Each step of a rolling replacement takes a quarter of an hour.",
        Edit(RULES, "is_awaited ? std::min(short_ns", "is_awaited && false ? std::min(short_ns"), REPLACED),
    bug("new-node-waits-for-a-node-in-maintenance", "A node that can improve nothing blocks all evictions.",
        Edit(ARRIVAL, "(is_automatic_ && !member->in_maintenance)", "is_automatic_"), "ItDoesNotWaitForWhatNoMoveImproves"),
    bug("restart-ends-the-wait-of-a-new-node", "A new node that crashes once is ready without a vote.",
        Edit("engine/node/node_start.cc", "joins_ || storage::kNew.is_set(io_, config_.data_dir)", "joins_"), "ANodeStaysNewOverARestart"),
    bug("node-is-new-after-each-restart", "A restart of two nodes moves votes and replicas.",
        Edit(WATCH, "  storage::kNew.remove(io_, config.data_dir);\n", ""), "ANodeThatWasReadyHurriesNothingAfterItsRestart"),
    bug("new-node-gives-up-during-an-outage", "After the outage all nodes are ready, and one more loss takes the quorum.",
        Edit(WATCH, "if (!can_act()) return", "if (false) return"), "ANewNodeOutwaitsTheLossOfTheMajority"),
    bug("returned-volume-is-ready-at-once", "The votes stay with an empty disk that is gone.",
        Edit(ARRIVAL, "own->successor != kNoNode", "false"), "AVolumeThatReturnsTakesItsVotesBackBeforeItIsReady"),
    bug("stop-hurries-nothing", "A stop waits in vain, and then takes the quorum.",
        Edit(RULES, "has_newcomer || facts_.awaits_relief;", "has_newcomer;"), "AStopWaitsUntilASpareHasTheVotesThatItsQuorumsLack"),
    bug("successor-counts-as-a-refusal", "Each replacement raises an alert until the old node is removed.",
        Edit("engine/shard/meter.cc", "return other.node != node &&", "return other.node != node && false &&"),
        "ASuccessorAtTheAddressOfAnAbsentNodeIsNoRefusal"),
    bug("hung-voter-keeps-its-vote", "The cluster tolerates no failure, although it has a spare.",
        Edit(RULES, "    add(facts_.hung_ns, Vitals::kSurelyHungNs);\n", ""), HUNG),
    bug("hung-spare-gets-a-vote", "A vote goes to a node that acknowledges nothing.",
        Edit("engine/shard/cluster/auto_membership.cc", "return !fitness_of(node).may_grow;", "return node.is_absent;"),
        "ASpareWithAHungDiskGetsNoVote"),
    bug("nodes-keep-their-flaws-to-themselves", "No other node knows of a hung disk.",
        Edit("engine/shard/cluster/fitness_watch.cc", "messages.add_vitals(node_bits_);", "messages.add_vitals(1);"), HUNG),
    bug("lagging-voter-counts", "The tolerance counts a voter that could not stand in.",
        Edit(VERDICT, " && !node.is_behind;", ";"), "EachFlawCostsItsOwnRights"),
    bug("balance-relies-on-a-postponed-move", "Groups move back and forth without end.",
        Edit("engine/placement/round_balance.cc", " && !relies_on_postponed(only(from), only(to))", ""), "NoMoveForBytesReliesOnAPostponedOne"),
)
