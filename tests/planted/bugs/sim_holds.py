"""The planted bugs of the holds with which a reader keeps trimmed entries (engine/group/holds.h)."""

from bugs.sim import engine_bug
from entry import Edit

HOLDS = "engine/group/holds.cc"

BUGS = (
    engine_bug(
        "trim-ignores-the-holds",
        ("own",),
        "A backup finds a later start of a log than its cut, and a restore has parts of transactions.",
        (Edit(HOLDS, "kept = std::min(kept, entry_start(log, hold.from));", "kept = std::max(kept, hold.from);"),),
        unit_test="OnlyTheHolderReadsWhatATrimHasDeleted",
    ),
    engine_bug(
        "held-entries-stay-visible",
        ("own",),
        "While a backup runs, listeners serve records that were deleted.",
        (Edit("engine/serving/group_watch.cc", "const Index first = group.first_index(), commit",
              "const Index first = group.index.first_index(), commit"),),
        unit_test="AHeldLogLooksAsItDoesWithoutTheHold",
    ),
    engine_bug(
        "new-hold-revives-deleted-entries",
        ("own",),
        "A reader gets entries that were deleted before its hold, and overlapping holds keep them for ever.",
        (Edit(HOLDS, "take(request, group.first_index(),", "take(request, group.index.first_index(),"),),
        unit_test="ALaterHoldGetsNoEntryThatWasDeletedBeforeIt",
    ),
    engine_bug(
        "holds-have-no-limit-of-bytes",
        ("own",),
        "A backup that hangs fills the disk.",
        (Edit(HOLDS, "    group.holds->end_all();\n", ""),),
        unit_test="AHoldEndsWhenItKeepsTooManyBytes",
    ),
)
