"""The planted bugs of the first election and of the return of claimed groups."""

from bugs.sim import engine_bug
from entry import Bug, Edit

RAFT = "engine/raft/succession.cc"
LEADERSHIP = "engine/shard/cluster/leadership.cc"


def bug(name: str, what: str, edit: Edit, test: str) -> Bug:
    return engine_bug(name, ("own",), what, (edit,), unit_test=test)


BUGS = (
    bug("every-node-hurries-the-first-election",
        "New groups start at any node, and move later.",
        Edit(LEADERSHIP, "options_.members)) ==\n      options_.members.self", "options_.members)) != kNoNode"),
        "NewGroupsStartAtTheirPreferredNodesAtOnceAndStay"),
    bug("first-leader-needs-no-listener",
        "New groups wait for a node that is down, or start at one that cannot serve them.",
        Edit("engine/group/claims.cc", "(needs_listener && !has_listener(node))", "(needs_listener && false)"),
        "TheOthersShareTheNewGroupsOfANodeThatIsDownOrHasNoListener"),
    bug("first-election-is-hurried-only-for-listeners",
        "The first append to a new group waits for an election time-out.",
        Edit("engine/group/claims.cc", "(needs_listener && !has", "((needs_listener || true) && !has"),
        "WithoutListenersNewGroupsStartAtOnceToo"),
    bug("first-election-is-hurried-only-once",
        "A node that gets a group long before the others loses its election.",
        Edit(RAFT, "Term{} && hurry_ticks_ == 0)", "Term{} && hurry_ticks_ == 0 && ticks_since_leader_ == 0)"),
        "APreferredNodeThatGetsTheGroupsLongBeforeTheOthersWins"),
    bug("first-election-leaves-a-late-voter-out",
        "A healthy node knows no leader of a group that is ready.",
        Edit("engine/raft/election.cc", "} else if (!awaits_voters()) {", "} else {"),
        "TheFirstElectionWaitsForAVoterThatIsALittleLate"),
    bug("first-election-waits-for-every-voter",
        "One disk that hangs delays all new groups by an election time-out.",
        Edit(RAFT, "if (ticks_left_for_voters() == 0) return false;", "if (hurry_ticks_ == 0 || term() != Term{}) return false;"),
        "ANodeWhoseDiskHangsDelaysOnlyItsOwnGroupsAndGetsThemLater"),
    bug("claimed-groups-return-one-by-one",
        "After a restart, one node leads most partitions for minutes.",
        Edit(LEADERSHIP, "!take_turn(now_ns, is_claimed)", "!take_turn(now_ns, false)"),
        "AfterARestartOfAllNodesClaimedGroupsReturnTogether"),
    bug("yielding-to-a-listener-counts-as-a-loss",
        "A node whose listener starts second waits twice as long for its groups.",
        Edit(LEADERSHIP, "      watch.led_s = 0;\n", ""),
        "AfterARestartOfAllNodesClaimedGroupsReturnTogether"),
    bug("busy-disk-restarts-the-wait-of-claimed-groups",
        "Under load, some partitions return much later than the others.",
        Edit(LEADERSHIP, "watch.is_claimed && disk_blocked && same_term", "false && same_term"),
        "ForAClaimedGroupABlockedDiskOnlyPausesTheWait"),
)
