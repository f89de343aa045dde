"""The planted bugs of the archive, and of logs that have history in it."""

from bugs.sim_writers import bug
from entry import Edit

ARCHIVED = "engine/group/archived.cc"
TRIM = "engine/group/trim.cc"
UNPUBLISHED = "NothingLeavesTheDisksBeforeItIsPublished"
RESTART = "ATrimIntoTheHistoryOutlastsARestart"
DELETED = "ADeletedLogStaysUntilItIsPublished"
CLONE = "AnIdleCloneDoesNotTakeThePrefix"

BUGS = (
    bug("trim-outruns-the-archive", "The archive has a gap.",
        Edit(TRIM, "    first = std::min(first, first_unarchived(group));\n", ""), UNPUBLISHED),
    bug("eviction-outruns-the-archive", "Acknowledged entries are nowhere.",
        Edit(ARCHIVED, "  first = std::min(first, first_unarchived(group));\n", ""), UNPUBLISHED),
    bug("node-without-the-option-frees-entries", "The archive has a gap after a restart without --archive.",
        Edit("engine/group/archive_link.cc", "cluster_has_one_ = settings.contains(ClusterSetting::kArchive);", "cluster_has_one_ = false;"),
        UNPUBLISHED),
    bug("deletion-outruns-the-archive", "The archive lacks the last entries of a deleted log.",
        Edit(ARCHIVED, "  if (!waits_for_archive(group)) return;\n  note_end(group);", "  if (group.deleted) return;\n  note_end(group);"),
        DELETED),
    bug("archived-by-index-alone", "After a loss, a node evicts new entries in place of the lost ones that the archive has.",
        Edit(ARCHIVED, "entry->header_checksum == end->prev_checksum ?", "true ?"),
        "OtherEntriesAtTheSameIndexesDoNotCountAsArchived"),
    bug("eviction-is-a-trim", "Readers lose the entries that leave the disk.",
        Edit(ARCHIVED, "  if (!group.has_history()) group.config.start = start_at(group, local);\n", ""), RESTART),
    bug("restart-forgets-the-history", "After a restart or a move, a log begins where the disk does.",
        Edit("wire/config_record.cc", ".local = local, .start = start,", ".local = local,"), RESTART),
    bug("trim-spares-the-history", "Readers still get entries that were trimmed.",
        Edit(TRIM, "    group.config.start = pending.start;\n", ""), RESTART),
    bug("outage-is-a-trim", "A consumer skips the history while the store is down.",
        Edit("engine/serving/read_history.cc", "reply(to, request, group, answer.code, slices_);",
             "reply(to, request, group, answer.code == Errc::kOk ? answer.code : Errc::kTrimmed, slices_);"),
        "AnOutageIsNoTrim"),
    bug("idle-cluster-leaves-no-ticket", "The clone of an idle cluster takes its prefix.",
        Edit("engine/shard/shard_archive.cc", "  groups_.propose_ticket(*first);\n", ""), CLONE),
    bug("history-by-its-last-item", "A node reads no history once the archive has later entries.",
        Edit("tools/archive/history.cc", "      while (item && item->stretch != scope_.stretch) {\n"
             "        scope_.stretch = item->stretch;\n        item = index_.find_last(scope_, is_early);\n      }\n",
             "      if (item) scope_.stretch = item->stretch;\n"),
        RESTART),
)
