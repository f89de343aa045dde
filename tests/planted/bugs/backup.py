"""Bugs in the rules of backups and restores."""

from detectors import NamedTest
from entry import Bug, Edit

STORE = "tools/backup/store.cc"
CIPHER = "tools/objects/cipher.cc"
PLANNER = "tools/backup/log_planner.cc"


def bug(name: str, what: str, file: str, old: str, new: str, test: str) -> Bug:
    return Bug(name, what, (Edit(file, old, new),), NamedTest(test))


BUGS = (
    bug("late-entries-restored", "A restore to a time has the entries and trims from after it.",
        PLANNER, "(time_of(batch) > *goal_ns_ ||", "(false ||", "ARestoreToATimeUndoesLaterEntriesAndTrims"),
    bug("deleted-log-restored-short", "A restore brings a deleted log back without its last entries, and succeeds.",
        PLANNER, "  if (lost_end_) falls_short(lost_end_->text());\n", "", "ATimeBeforeADeletionNeedsTheLastEntriesOfTheLog"),
    bug("half-a-run-restored", "A restore takes an interrupted run, whose groups end at different moments.",
        "tools/backup/plan.cc", "{0, manifest_.whole_parts, wrong_parts,", "{0, manifest_.parts.size(), wrong_parts,",
        "ARunThatHasNotEndedIsNotRestored"),
    bug("histories-joined", "A restore joins batches of two histories into one log.",
        "tools/backup/batches.h", "batch.previous_checksum() == before.prev_checksum", "true",
        "BatchesOfAnotherHistoryAreNotJoined"),
    bug("owner-in-the-old-format", "Version 0.5.0 accepts a backup with owners, and loses them at an expiry.",
        STORE, "  manifest_.is_format_6 |= needs_group_config(record);\n", "",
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
    bug("expiry-rewrites-all-at-once", "The deletion of a small log stops the runs until the whole archive is written again.",
        "tools/backup/expiry_plan.cc", "    if (left == 0) return false;\n", "", "TheDeletionOfASmallLogRewritesFewPartsAtATime"),
    bug("expiry-never-rests", "A trim within a batch has its part written again by each expiry.",
        "tools/backup/expiry_plan.cc", " && log.trim > log.cut_for", "", "ExpiriesThatLeaveWorkForLaterKeepAllLogsWholeAndComeToRest"),
    bug("joining-drops-a-loss", "After a join, the entries that a cluster has lost cannot be restored.",
        "tools/backup/joining.cc", "    if (is_start_anew(record)) flush();\n", "", "JoiningKeepsTheRunBeforeALogIsTakenAnew"),
    bug("manifest-before-its-parts", "A bucket's manifest names a part whose upload has failed.",
        STORE, "  uploads_.wait();\n", "", "AManifestWaitsForItsParts"),
    bug("manifest-without-a-condition", "A paused run erases a later one from a bucket.",
        STORE, "{.replaces = manifest_.version}", "{}", "APausedWriterChangesNothingOfALaterRun"),
    bug("part-without-a-ticket", "The late upload of a paused run replaces the part of a later one.",
        STORE, "store.is_remote() ? new_ticket() : 0", "0", "APausedWriterChangesNothingOfALaterRun"),
    bug("manifest-without-a-ticket", "An old version of a manifest comes again, and a paused run replaces it.",
        STORE, "  if (store_.is_remote()) manifest_.ticket = new_ticket();\n", "", "AManifestNeverHasAnEarlierVersionAgain"),
    bug("parts-of-a-running-backup-deleted", "A manifest names parts that another command has deleted as leftovers.",
        STORE, "(!store_.is_remote() || *file <= published.last_file)", "true", "ThePartsOfARunThatCanStillEndAreKept"),
    bug("expired-parts-deleted-at-once", "An expiry breaks a restore that reads the bucket.",
        STORE, "!store_.is_remote() || !is_retained(part)", "true", "ExpiredPartsOutlastTheirReaders"),
    bug("outage-counts-as-damage", "A partial restore leaves out the entries that the store could not serve for a while.",
        "tools/backup/part_reader.h", "} catch (const objects::StoreFailure&) {\n  throw;\n", "", "AnOutageIsNoDamage"),
    bug("frames-share-a-nonce", "Whoever has the bucket can reorder the frames of an encrypted object.",
        CIPHER, "  std::memcpy(nonce.data(), &number, sizeof number);\n", "  (void)number;\n", "NoneCanBeCutReorderedOrRenamed"),
    bug("object-is-not-tied-to-its-name", "Whoever has the bucket can put one encrypted object in the place of another.",
        CIPHER, "octets(name), size_of(name))", "octets(name), 0)", "NoneCanBeCutReorderedOrRenamed"),
)
