"""The planted bugs of checkpoints in trimmed, restored and copied logs."""

from bugs.sim_writers import POSITION, REPLAY, bug
from entry import Edit

COPIER = "tools/backup/copier.cc"
SNAPSHOT = "engine/group/producer_snapshot.cc"
HISTORIES = "NoReplayIsWrongThroughTrimsRestoresRecoveriesAndCopies"
TWIN = "ATrimDoesNotHideThatARestoreHasLostACheckpoint"
MIDDLE = "TheMiddleOfALogIsNotTheBeginningOfItsCopy"
PLAIN = "AStartBeforeTheFirstWriterRefusesTheCheckpointOfOne"
SKIPPED = "AReplayStopsWhereACopyHasSkippedRecords"

BUGS = (
    bug("start-is-known-by-index-and-term",
        "After a restore and a trim, a standby continues behind a record that the log has lost.",
        Edit(POSITION, "return is_other ? Proof::kNone :", "return false ? Proof::kNone :"),
        TWIN),
    bug("start-without-a-writer-takes-its-checkpoint",
        "A standby continues in a log that was restored from before its writer.",
        Edit(POSITION, "is_named || missing.is_plain", "is_named"),
        PLAIN),
    bug("writers-hide-the-plain-entries-before-them",
        "A standby continues in a log that was restored from before its writer.",
        Edit("engine/group/producer_table.cc", "if (is_writer && begins && lives.empty() && ", "if (false && "),
        PLAIN),
    bug("start-forgets-earlier-writers",
        "After a takeover the start names no record, so the checkpoint of a lost history passes.",
        Edit(SNAPSHOT, "  std::ranges::for_each(runs, put_run);\n", ""),
        TWIN),
    bug("restart-forgets-the-last-trimmed-record",
        "After a restart the start names no record, so the checkpoint of a lost history passes.",
        Edit(SNAPSHOT, "if (has_positions(encoded))", "if (false)"),
        TWIN),
    bug("trim-drops-the-last-run",
        "The start names no record, so the checkpoint of a lost history passes.",
        Edit("engine/group/record_runs.h", "runs_.erase(runs_.begin(), kept - 1)", "runs_.erase(runs_.begin(), kept)"),
        TWIN),
    bug("copy-hides-a-trim",
        "A replay takes the middle of a log for its beginning.",
        Edit(COPIER, "skip(next_, last_before(trimmed));", "has_skipped_ = true;"),
        MIDDLE),
    bug("copy-hides-what-from-skips",
        "A replay leaves out the records that --from has skipped.",
        Edit(COPIER, "if (skips) skip(copied_to, before);", "has_skipped_ |= skips;"),
        SKIPPED),
    bug("start-forgets-a-gap",
        "After a trim of a copy, a replay takes the middle of a log for its beginning.",
        Edit("wire/log_start.cc", "|| end < last.index) continue;", "|| end != last.index) continue;"),
        MIDDLE),
    bug("any-checkpoint-passes-a-gap",
        "A replay leaves out the records that a copy lacks.",
        Edit(POSITION, "is_blocked_ = !names(after_, entry.sequence);", "is_blocked_ = false;"),
        HISTORIES),
    bug("batch-reaches-over-a-gap",
        "A replay leaves out the records that a copy lacks.",
        Edit(POSITION, "std::find_if(first, entries.end(), is_gap)", "entries.end()"),
        HISTORIES),
    bug("gap-of-an-interrupted-copy-stays",
        "A replay gets records a second time, or is refused at the beginning of a whole copy.",
        Edit(COPIER, "  if (ends_with_gap) {", "  if (false) {"),
        "ACopyTakesBackTheGapOfAnInterruptedRun"),
    bug("old-copy-begins-anywhere",
        "A replay takes the middle of a log for its beginning, in a copy of release 0.5.0.",
        Edit(POSITION, "is_before_notes_ |= entry.index == Index(1);", ""),
        "ACopyWithoutGapsTellsWhereItHasBegun"),
    bug("copy-of-an-old-copy-begins-anywhere",
        "A replay takes the middle of a log for its beginning, in the copy of a copy of release 0.5.0.",
        Edit(COPIER, "old_start.take(batch) || ", ""),
        "ACopyWithoutGapsTellsWhereItHasBegun"),
    bug("search-leaps-over-its-record",
        "A copy refuses a checkpoint whose record it has.",
        Edit(POSITION, "return have_one_writer(landing, last_) && !passes;", "return !passes || true;"),
        HISTORIES),
    bug("index-of-the-source-counts-in-a-copy",
        "A replay of a copy continues behind another entry than that of its checkpoint.",
        Edit(REPLAY, "is_copy_ = claim.producer || place.producer;", "is_copy_ = false;"),
        "ACopyTakesOnlyItsOwnCheckpointsOfEntriesWithoutAWriter"),
)
