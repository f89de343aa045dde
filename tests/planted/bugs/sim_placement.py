"""The planted bugs of placed groups, in the order of their rules."""

from bugs.sim import engine_bug
from entry import Bug, Edit

COPIES = "engine/placement/copies.cc"
SURVEY = "engine/placement/log_survey.cc"
WISHES = "engine/placement/wishes.cc"
CLUSTER = "engine/shard/cluster/"


def bug(name: str, what: str, edit: Edit, test: str = "") -> Bug:
    return engine_bug(name, ("own",), what, (edit,), () if test else ("--moves",), unit_test=test)


BUGS = (
    bug("dropped-copy-has-no-stamp",
        "The report of a paused old leader brings a copy back.",
        Edit(COPIES, "report.stamp <= copy.stamp", "copy.is_held && report.stamp <= copy.stamp"),
        "AnOldLeaderGivesNoCopyBackToANodeThatHasCutItsStream"),
    bug("records-of-a-dropped-copy-count",
        "A start reads what is left of a dropped log, and finds damage or keeps its segments.",
        Edit(COPIES, "copy.is_held ? copy.void_to : segments::kWholeStream", "copy.void_to")),
    bug("new-copy-keeps-older-records",
        "A start mixes the records of two copies of a group.",
        Edit(COPIES, "copy.is_held ? copy.void_to :", "copy.is_held ? segments::StreamPoint{} :")),
    bug("new-copy-votes-at-once",
        "A node that is wanted again elects an old leader, and there are two histories.",
        Edit("engine/raft/eligibility.cc", "(unproven_ && reaches_floor)", "!reaches_floor"),
        "ANodeThatIsWantedAgainElectsNobodyByAnOldConfiguration"),
    bug("late-report-drops-a-copy",
        "The report of an earlier removal deletes the entries of a voter.",
        Edit(COPIES, "report.stamp >= end", "end >= LogStamp{}"),
        "ALateReportDropsNothing"),
    bug("reports-are-sent-once",
        "A node that was away keeps a group that has moved.",
        Edit(CLUSTER + "reports.cc", "upper_bound(to.reports_told)", "upper_bound(to.reports_told == 0 && news_ > 1 ? news_ : to.reports_told)"),
        "ANodeThatWasAwayDropsAGroupThatRestsElsewhere"),
    bug("voter-without-a-copy-begins-anew",
        "An old copy of a directory votes from its floor on, without acknowledged entries.",
        Edit(CLUSTER + "copy_keeper.cc", "if (notes_rollback(", "if (is_writing_ && notes_rollback("),
        "AVoterWithoutItsCopyKnowsThatItIsOldWithoutAWitness"),
    bug("old-voter-waits-for-a-report",
        "After a strict start of all nodes, a group needs the vote of a node without a copy.",
        Edit(CLUSTER + "copy_keeper.cc", "bounds->voter_at > floor", "LogStamp{} > floor"),
        "AVoterWithoutItsCopyVotesIfTheElectionNeedsEverybody"),
    bug("cuts-are-counted-in-the-cluster",
        "Two of a group's three voters have lost their terms, and follow an old leader.",
        Edit(SURVEY, "> std::ssize(*voters)", "> 5"),
        "AGroupWaitsIfMostOfItsOwnVotersHaveLostTheirTerms"),
    bug("old-report-drops-a-shortened-copy",
        "The next copy of that node votes without acknowledged entries.",
        Edit(SURVEY, "best_sound_ = copy;", "best_sound_.voters = copy.voters;"),
        "AnOldReportDropsNoCopyThatACutHasShortened"),
    bug("configuration-counts-before-it-is-durable",
        "Under a weak fsync policy, the old voters drop what no new one has on disk.",
        Edit("engine/group/groups.cc", "barriers_.push_back(seq);", "(void)seq;")),
    bug("absent-group-looks-deleted",
        "A backup leaves the group out, and reports success.",
        Edit("engine/serving/status_rows.cc", "group == nullptr && !groups.is_elsewhere(id)", "group == nullptr"),
        "AnAbsentGroupHasALiveRowAlsoWithoutAReport"),
    bug("placed-group-releases-its-removed-voters",
        "A removed node is told to stop while a group needs it.",
        Edit(WISHES, "std::ranges::none_of(now.voters, was_removed)", "!now.voters.empty()"),
        "AGroupKeepsARemovedVoterUntilItHasMoved"),
    bug("first-voters-are-not-shuffled",
        "Two versions compute other first voters, and find two majorities.",
        Edit("engine/catalogue/first_voters.cc", "ring_of(range, group.value() / count)", "ring_of(range, 0)"),
        "AreAFormat"),
    bug("drained-node-takes-a-group",
        "An old wish fills a node that was reported empty.",
        Edit(WISHES, "&& !members.is_fit(node); };", "&& members.find(node) == nullptr; };"),
        "ADrainedNewcomerLosesItsCopyAndGetsNoVote"),
    bug("wish-names-any-node",
        "A group waits for a node that does not exist.",
        Edit(WISHES, "  std::ranges::sort(wish.voters);\n", "  std::ranges::sort(wish.voters);\n  if (wish.voters.size() == 3) return wish;\n"),
        "RefusesWhatWouldLeaveTooFewNodesOrMoveTheCatalogue"),
)
