"""The planted bugs of the answer to a request that creates groups."""

from bugs.sim import engine_bug
from entry import Bug, Edit

MEMBERS = "engine/serving/members.cc"
RETRY = "ARetryGetsItsOwnGroupsAfterOtherCreationsAndRestarts"


def bug(name: str, what: str, edit: Edit, test: str) -> Bug:
    return engine_bug(name, ("own",), what, (edit,), unit_test=test)


BUGS = (
    bug("only-the-last-creation-is-remembered",
        "A retry after another request creates its groups a second time.",
        Edit(MEMBERS, "change.has_creations = has_all(cluster_.features().active, kCreations);", "change.has_creations = false;"),
        RETRY),
    bug("retry-is-answered-with-all-groups",
        "An older client takes the groups of a later request for its own.",
        Edit(MEMBERS, "answer.created->first.value() + answer.created->count", "members->groups"),
        RETRY),
    bug("offsets-group-counts-as-created",
        "Before an upgrade, a retry gets the default offsets group.",
        Edit("engine/catalogue/catalogue.cc", "first_of_newest_groups(groups, offsets_group, count)",
             "first_of_newest_groups(groups, GroupId(0), count)"),
        "WithoutTheFeatureOnlyTheLastRequestIsRemembered"),
)
