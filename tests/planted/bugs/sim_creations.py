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
        Edit("engine/catalogue/changes.cc", "if (change.token != 0) next.creations", "if (false) next.creations"),
        RETRY),
    bug("retry-is-answered-with-all-groups",
        "An older client takes the groups of a later request for its own.",
        Edit(MEMBERS, "answer.created->first.value() + answer.created->count", "members->groups"),
        RETRY),
    bug("offsets-group-counts-as-created",
        "In a full catalogue, a retry gets the default offsets group.",
        Edit("engine/catalogue/catalogue.cc", "== groups ? groups - 1 : groups", "== groups ? groups : groups"),
        "WithoutTheListOnlyTheLastRequestIsRemembered"),
)
