"""Bugs in the rules of backups and restores."""

from detectors import NamedTest
from entry import Bug, Edit

PLANNER = "tools/backup/log_planner.cc"


def bug(name: str, what: str, file: str, old: str, new: str, test: str) -> Bug:
    return Bug(name, what, (Edit(file, old, new),), NamedTest(test))


BUGS = (
    bug("late-entries-restored", "A restore to a time has the entries and trims from after it.",
        PLANNER, "(time_of(batch) > *goal_ns_ ||", "(false ||", "ARestoreToATimeUndoesLaterEntriesAndTrims"),
    bug("deleted-log-restored-short", "A restore brings a deleted log back without its last entries, and succeeds.",
        PLANNER, "  if (lost_end_) falls_short(lost_end_->text());\n", "", "ATimeBeforeADeletionNeedsTheLastEntriesOfTheLog"),
    bug("half-a-run-restored", "A restore takes an interrupted run, whose groups end at different moments.",
        "tools/backup/plan.cc", "{0, manifest_.whole_parts, wrong_parts}", "{0, manifest_.parts.size(), wrong_parts}",
        "ARunThatHasNotEndedIsNotRestored"),
    bug("histories-joined", "A restore joins batches of two histories into one log.",
        "tools/backup/batches.h", "batch.previous_checksum() == before.prev_checksum", "true",
        "BatchesOfAnotherHistoryAreNotJoined"),
    bug("owner-in-the-old-format", "Version 0.5.0 accepts a backup with owners, and loses them at an expiry.",
        "tools/backup/store.cc", "  manifest_.has_group_config |= needs_group_config(record);\n", "",
        "OnlyAnOwnerRaisesTheFormat"),
    bug("restore-repeats-tokens", "The first owner of a restored log has the token of one that the backup lacks.",
        "tools/backup/log_restorer.cc", "tenure_after_loss(last)", "TenureRecord{.last_token = last}", "ARestoreSkipsTheTokensThatItLoses"),
    bug("expiry-drops-the-config", "An expiry loses the owner and the retention that trimmed entries have set.",
        "tools/backup/expiry.cc", "members_.config.apply(*change);", "(void)change;",
        "AnExpiryKeepsTheConfigOfTrimmedEntries"),
    bug("minority-proves-a-quiet-log", "A backup believes a node that is cut off, and lacks acknowledged entries.",
        "tools/backup/quiet_logs.cc", "2 * agreeing <= voters.size()", "agreeing == 0", "AQuietLogNeedsAMajority"),
    bug("unproven-copy-proves-a-quiet-log", "A backup believes a node that has lost entries, and lacks them too.",
        "tools/backup/quiet_logs.cc", " || row->troubled ||", " ||", "ACopyThatMayHaveLostEntriesProvesNoQuietLog"),
    bug("old-voters-prove-a-quiet-log", "During a change of members, a backup lacks acknowledged entries.",
        "tools/backup/quiet_logs.cc", "row->members_settled && (", "(", "ALogWithOtherVotersIsNotQuiet"),
)
