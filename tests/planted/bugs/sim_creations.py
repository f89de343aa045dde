"""The planted bugs of the answer to a request that creates groups."""

from bugs.sim import engine_bug
from entry import Edit

BUGS = (
    engine_bug("offsets-group-counts-as-created", ("own",), "Before an upgrade, a retry gets the default offsets group.",
               (Edit("engine/catalogue/catalogue.cc", "first_of_newest_groups(groups, offsets_group, count)",
                     "first_of_newest_groups(groups, GroupId(0), count)"),),
               unit_test="WithoutTheFeatureOnlyTheLastRequestIsRemembered"),
)
