"""The planted bugs of totals, pages and the limit on groups."""

from bugs.sim_leaders import bug
from entry import Edit

TALLY = "engine/group/tally.cc"
TOTALS = "ABriefSurveyHasExactTotalsAndTheTroubledGroups"

BUGS = (
    bug("woken-group-keeps-its-old-share", "The totals and the metrics count the size of a log twice.",
        Edit(TALLY, "  totals_.bytes -= share.bytes;\n", ""), TOTALS),
    bug("absent-copy-is-no-trouble", "Status and health miss a group that has too few copies.",
        Edit(TALLY, "return !progress.link_up() || entries > kLagMax;", "return progress.link_up() && entries > kLagMax;"), TOTALS),
    bug("page-skips-a-group", "A list lacks a group, which clients then take for deleted.",
        Edit("engine/serving/status_rows.cc", "      next_group_ = id;\n      return;", "      next_group_ = id + 1;\n      return;"),
        "AListOfSeveralPagesHasEachGroupOnce"),
    bug("limit-of-a-follower-is-ignored", "The cluster creates more groups than a node has memory for.",
        Edit("engine/shard/cluster/members.cc", "told < least.groups", "told > least.groups"),
        "TheNodeWithTheLeastRoomLimitsTheGroups"),
)
