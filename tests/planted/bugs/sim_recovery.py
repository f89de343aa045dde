"""The planted bugs of `sluice recover --lost`."""

from bugs.sim_placement import bug
from entry import Edit

NODE = "engine/shard/shard_recovery.cc"
STEPS = "engine/recovery/recovery.cc"
VERDICT = "engine/recovery/verdict.cc"

BUGS = (
    bug("recovery-takes-the-first-log",
        "Entries that another survivor has are lost.",
        Edit(VERDICT, "std::tuple(copy.end, ", "std::tuple("),
        "TheLongestSurvivingLogContinues"),
    bug("recovery-prefers-a-later-term-to-a-commit", "A survivor has to give up a committed entry, and stops.",
        Edit("engine/recovery/verdict.cc", "lacks(copy, committed)", "lacks(copy, {})"),
        "ALaterTermDoesNotReplaceAnEntryThatASurvivorHasCommitted"),
    bug("recovery-takes-healthy-groups-for-broken",
        "A group that has lost only a minority is to get a single voter.",
        Edit(VERDICT, "return has_majorities || has_all;", "return has_majorities && has_all;"),
        "OnlyCopiesThatVoteMakeAMajority"),
    bug("recovery-ignores-outgoing-voters",
        "A group that was in a joint change never elects a leader.",
        Edit(VERDICT, "{&candidate.voters, &candidate.outgoing}", "{&candidate.voters}"),
        "AJointChangeNeedsBothSurvivingMajorities"),
    bug("recovery-takes-a-blank-log-for-a-copy",
        "A group whose copies are all lost looks empty.",
        Edit(VERDICT, "copy.end == LogStamp{}", "!copy.is_held"),
        "AGroupWithoutACopyIsEmptiedOnlyOnRequest"),
    bug("forced-term-is-below-a-report",
        "Nodes ignore the reports of the recovered group.",
        Edit(VERDICT, "Term known = group.report.stamp.term;", "Term known;"),
        "TheForcedTermPassesAReportThatNoSurvivingCopyKnows"),
    bug("recovery-skips-a-silent-member",
        "That node neither refuses the lost ones, nor names its logs.",
        Edit(STEPS, "member.state == Member::State::kRemoved", "code != Errc::kOk"),
        "ASilentSurvivorOrALivingLostNodeStopsTheRecovery"),
    bug("lost-nodes-are-not-stored",
        "After a restart, a survivor continues a group with a lost node.",
        Edit(STEPS, "std::uint32_t shard = 0;", "std::uint32_t shard = 1;"),
        "ALostNodeStaysRefusedAfterARestartInTheMiddle"),
    bug("lost-node-goes-on",
        "Two lost nodes hear that they are lost, and acknowledge entries.",
        Edit(NODE, "if (failed_ || (!takes_part()", "if (started_ || (!takes_part()"),
        "StopWhenTheyReturnAndStayStoppedWithoutASurvivor"),
    bug("lost-node-forgets-it",
        "Two lost nodes serve again if they restart while no survivor answers.",
        Edit(NODE, "kDeclaredLost.set(", "kDeclaredLost.is_set("),
        "StopWhenTheyReturnAndStayStoppedWithoutASurvivor"),
    bug("client-tries-a-lost-node",
        "A client that knows the survivors appends to lost nodes while the survivors are down.",
        Edit("engine/client/router.cc", "candidate.foreign() || is_outdated(addresses_[at])", "candidate.foreign()"),
        "GetNoAppendsOfAClientThatKnowsTheSurvivors"),
)
