"""Bugs in state machines and in the engine's compaction, which replica_sim must find."""

from detectors import NamedTest, Seeds
from entry import Bug, Edit

RULES = "engine/group/state_rules.cc"
DRIVER = "engine/state/replica_driver.cc"
PROPOSER = "engine/state/proposer.cc"
FILES = "engine/state/snapshot_files.cc"
REQUESTS = "engine/replica/requests.cc"
RUNNER = "engine/replica/runner.cc"
SET = "engine/state/replica_set.cc"


def edit(file: str, right: str, wrong: str) -> Edit:
    """Replaces an expression. `right` may end with the next `;` or `}`, to be unique in its file."""
    expression = right[:-1] if right.endswith((";", ")}")) else right
    # The conditional converts `wrong` to the type that both have in common.
    return Edit(file, right, right.replace(expression, f"(true ? ({wrong}) : ({expression}))"))


def seeds(machine: str, first: int = 1) -> Seeds:
    return Seeds("replica_sim", machine + " --seeds {first}..{last}", 1001, first)


def bug(name: str, file: str, right: str, wrong: str, machine: str = "memory", first_seed: int = 1) -> Bug:
    """A later `first_seed` saves time while the engine's events stay as they are."""
    return Bug(name, f"`{wrong}` replaces `{right}`.", (edit(file, right, wrong),), seeds(machine, first_seed))


BUGS = [
    bug("one-snapshot-allows-a-trim", RULES, "2 * holders > std::ssize(nodes)", "holders > 0"),
    bug("operators-trim-past-snapshots", RULES, "snapshot_floor(group).next()", "kWholeLog"),
    bug("vote-without-a-snapshot", RULES, "!has_state(group) || group.deleted", "true"),
    bug("position-is-only-an-index", DRIVER, "place_of(*position_, group_) == Place::kInLog",
        "position_->prev_index.next() >= group_.index.first_index()", "disk", first_seed=19),
    bug("read-without-a-round-trip", DRIVER, "raft.reads_answered() < question_", "false"),
    bug("later-reads-share-an-old-question", DRIVER, "facts_.reads_answered = question_reads_",
        "facts_.reads_answered = reads_asked_"),
    bug("sent-command-is-refused", PROPOSER, "batch.has_left ? Errc::kTimeout : refusal", "refusal"),
    bug("sent-command-goes-into-the-next-epoch", PROPOSER, "batches_.front().has_left || is_late()",
        "is_late()"),
    bug("new-epoch-has-no-time", PROPOSER, "timeout_ns_ / 2", "std::uint64_t{0}", first_seed=4),
    bug("snapshot-name-is-not-synced", FILES, "paths_.directory();", "paths_.data_dir"),
    bug("piece-is-not-verified", FILES, "checksum(piece_) != sums_[offset / kPieceBytes]", "false",
        first_seed=8),
    bug("reserved-room-is-not-used", FILES, "paths_.spare()", "paths_.rejected()"),
    bug("reply-by-sequence-alone", REQUESTS, "entry.producer == facts_.producer", "true"),
    bug("read-before-its-index-is-applied", REQUESTS, "applied >= *first.index", "true"),
    bug("leader-before-older-entries", RUNNER, "position_.term == facts_.term", "true"),
    bug("one-replica-activates-a-version", SET, "news.presence() != wire::Presence::Absent", "false", "upgrade"),
    bug("trim-forgets-the-version", "engine/group/trim.cc", "version_after(group, first.prev())", "0u", "upgrade",
        first_seed=9),
    bug("snapshot-is-restored-as-the-newest-version", DRIVER, "group::version_after(group_, restores_from_)",
        "group::version_after(group_, group::kWholeLog)", "upgrade", first_seed=4),
    bug("old-machine-goes-on", RUNNER, "version > port_->version", "false", "upgrade"),
    bug("digests-of-other-positions-are-compared", SET,
        "std::ranges::find(among, digest.batch_checksum, &Digest::batch_checksum)", "among.begin()", "upgrade"),
    bug("digests-always-agree", SET, "own->value != other->value", "false", "upgrade"),
    bug("one-digest-stops-a-replica", SET, "2 * ++votes[other->value] > voters.size()", "true", "upgrade"),
    bug("repaired-replica-is-not-compared", SET, "newest <= index", "false", "upgrade"),
    bug("foreign-state-is-replaced", DRIVER, "replica_.clear_foreign_state", "true", "upgrade"),
    bug("lent-memory-is-overwritten", "engine/storage/tail.cc", "slots_.front().loans > 0", "false",
        first_seed=8),
]

BASES = "engine/group/compaction_rules.cc"
PASSES = "engine/state/compaction_driver.cc"
KEEPER = "engine/state/housekeeper.cc"
ROOM = "engine/state/room_keeper.cc"
SCRUBBER = "engine/state/snapshot_scrubber.cc"
BUGS += [bug(*row, machine="compaction") for row in [
    ("trim-forgets-the-compaction", "engine/group/trim.cc", "compacted_from(group, first.prev());", "Index{}"),
    ("bases-do-not-limit-votes", RULES, "first_after_trims(group) <= compacted_from(group)", "true"),
    ("first-mark-ignores-trims", "engine/state/to_leader.cc",
     "std::max(group::first_after_trims(group), group.trim_due)", "Index(1)"),
    ("one-base-allows-a-trim", "engine/state/group_snapshots.cc", "index_of(offer.snapshot)}",
     "stored.empty() ? Index{} : stored.rbegin()->first"),
    ("base-goes-before-its-end-is-durable", "engine/state/group_snapshots.cc", "is_durable(switched_at)", "true"),
    ("trim-passes-an-uncommitted-beginning", BASES, "trim.compaction.has_value()", "false"),
    ("trim-passes-an-uncommitted-end", "engine/state/compactions.cc", "!group.pending_trims.empty()", "false"),
    ("delayed-wish-counts", "engine/state/to_leader.cc",
     "std::max(group::state_of(group).compaction.changed_at, group.first_index().prev())", "Index{}"),
    ("missing-base-is-not-noticed", BASES, "first_uncompacted(group) < group.first_index()", "false"),
    ("base-with-a-gap-counts", BASES, "base.index >= group.first_index().prev()", "true"),
    ("base-of-an-ended-compaction-counts", BASES, "std::max(newest.index, newest.from)", "newest.from"),
    ("leader-without-a-base-stays", "engine/state/compactions.cc", "group::lacks_base(group)", "false"),
    ("failing-compactor-fetches-nothing", PASSES, "std::ranges::none_of(snapshots_.offers, is_newer)", "true"),
    ("full-disk-causes-no-pass", PASSES, "snapshots_.needs_early_one(context_.io.now_ns() >= early_after_ns_)", "false"),
    ("log-outruns-its-passes", "engine/group/groups.cc", "payer != nullptr && payer->credit_bytes <= 0", "false"),
    ("next-base-needs-no-room", ROOM, "files_bytes - open_bytes", "files_bytes + 0 * open_bytes"),
    ("leader-ignores-the-room-of-followers", ROOM, "snapshots.room.heard.empty()", "true"),
    ("shorter-pass-drops-its-last-batch", "engine/state/compaction_port.h", "mark.next()", "mark"),
    ("base-goes-before-its-retention", PASSES, "first <= group::compacted_from(group_)", "true"),
    ("marks-count-as-data", "engine/compaction/entry_stream.cc", "counts_as_data(batch)", "true"),
    ("ignored-error-makes-a-base", "engine/compaction/pass.cc", "read_error_ != 0", "false"),
    ("read-gets-another-base", "engine/state/base_reads.cc", "base.checksum == what.base->checksum", "true"),
    ("no-room-for-the-next-base", KEEPER, "room_for_base(snapshots)", "0"),
    ("old-base-stays-as-the-spare", KEEPER, "context_.io.now_ns() >= snapshots.wipe_at_ns", "false"),
    ("base-keeps-the-rest-of-its-file", FILES, "clears_rest_", "false"),
    ("scrubber-skips-the-header", SCRUBBER, "segments::read_snapshot_header(bytes_) != check_->snapshot", "false"),
    ("scrubber-skips-the-checksums", SCRUBBER, "!std::ranges::equal(part, bytes_)", "false"),
    ("restart-puts-off-the-erasure", "engine/state/eraser.cc", "std::min(left_ns, wait_ns())", "wait_ns()"),
    ("erasure-fills-the-disk", "engine/state/eraser.cc", "!has_room()", "log.space_is_wanted()"),
    ("erased-segment-is-recycled", "segments/file_plan.cc", "segment.epoch > erase_to_", "true"),
    ("erasure-forgets-the-spares", "segments/erasure.cc", "files_->spare_count()", "0"),
    ("erasure-forgets-the-open-segment", "segments/erasure.cc", "active_->epoch <= erase_to_", "false"),
    ("append-lands-in-any-term", "engine/serving/append.cc", "terms.term != group->raft.term()", "false"),
]]

BUGS += [Bug(name, f"`{wrong}` replaces `{right}`.", (edit(file, right, wrong),), NamedTest(test))
         for name, file, right, wrong, test in [
    ("mark-is-committed-from-memory", "engine/group/groups.cc", "each.compaction->wants_base", "false",
     "UnderAWeakPolicyAMarkForABaseIsCommittedOnlyFromTheDisk"),
    ("base-forgets-the-need-of-the-old-one", PASSES, "base->trailer.needed_index()", "0",
     "AWholePassToAnEarlierMarkInheritsTheNeed"),
    ("no-pass-is-shorter", PASSES, "report.is_too_large", "false", "ItsBaseNeedsTheLogUpToItsMark"),
    ("shorter-pass-ignores-its-disk", PASSES, "mark_chunk > context_.commit.log().durable_seq()", "false",
     "ItWaitsUntilItsMarkIsOnThisDisk"),
    ("shorter-pass-ignores-the-upgrade", PASSES, "context_.groups.is_active(kGroupConfig)", "true",
     "ItWaitsForTheUpgrade"),
    ("first-disk-keeps-room-for-other-streams", ROOM, "context_.shards - elsewhere", "streams",
     "TheFirstDiskKeepsRoomOnlyForItsOwnStreams"),
    ("leader-that-is-left-behind-stops-the-log", ROOM, "is_left_behind(snapshots)", "false",
     "ALeaderWithoutRoomForTheBaseOfTheMajorityDoesNotStopTheLog"),
    ("learner-holds-the-trim-of-a-stuck-log", "engine/state/group_snapshots.cc", "!is_stuck", "true",
     "TrimsWaitForALearnerOnlyWhileTheLogCanGoOn"),
]]
