"""The planted bugs of the disk's scheduler, and of the policy for writes (engine/storage)."""

from bugs.sim import engine_bug
from entry import Edit

SCHEDULER = "engine/storage/disk_scheduler.cc"
POLICY = "engine/storage/write_policy.cc"
RELEASER = "engine/storage/file_releaser.cc"

BUGS = (
    engine_bug(
        "small-write-acknowledged-behind-a-gap",
        ("S38",),
        "A small chunk counts as durable while an earlier one is still in flight. A power failure cuts the log "
        "at the gap.",
        (Edit("engine/storage/group_commit.cc", "  log_.on_written(seq);\n",
              "  for (const auto& other : writes_) {\n"
              "    if (other->completion.pending() && other->chunk.seq < seq &&\n"
              "        policy_.mode() == WritePolicy::Mode::kOverlapped)\n"
              "      events_.on_chunks_stable(seq);\n"
              "  }\n"
              "  log_.on_written(seq);\n"),),
    ),
    engine_bug(
        "held-chunk-is-never-written",
        ("own",),
        "A chunk that waits for more batches stays in memory when none comes.",
        (Edit(POLICY, "  return held_since_ns_ + kHoldNs;\n", "  return kAfterAWrite;\n"),),
    ),
    engine_bug(
        "lone-client-waits-for-others",
        ("own",),
        "Writes stay spaced when only one client is left, and each of its appends waits in vain.",
        (Edit(POLICY, "++held_in_vain_ == 4", "++held_in_vain_ == 0"),),
        unit_test="NorDoesOneThatIsLeftOverFromAHeavierLoad",
    ),
    engine_bug(
        "holes-before-the-removal-is-durable",
        ("own",),
        "A power failure brings back the name of a segment that has holes.",
        (Edit(RELEASER, "    state_ = State::kRemoved;\n    return;\n",
              "    state_ = State::kRemoved;\n    return on_names_synced();\n"),),
        unit_test="TheBlocksGoInPiecesWhenTheRemovalIsDurable",
    ),
    engine_bug(
        "holes-in-a-linked-file",
        ("own",),
        "A segment that an operator has kept with a hard link turns into zeros.",
        (Edit(RELEASER, "if (space_->has_name(file_)) close();", ""),),
        unit_test="NorDoesOneWithAHardLink",
    ),
    engine_bug(
        "readers-starve-the-other-work",
        ("own",),
        "While readers fill the disk's queue, followers do not catch up and no space is freed.",
        (Edit(SCHEDULER, "return credit_bytes_ >= per_s_ * kPatienceS;", "return false;"),),
        unit_test="EachClassKeepsItsFloorBehindSlowReaders",
    ),
    engine_bug(
        "followers-starve-the-readers",
        ("own",),
        "While two followers catch up from a slow disk, no client and no state machine reads from it.",
        (Edit(SCHEDULER, "return scheduler_.unpaced_ns_ + kFloorNs;", "return kNever;"),),
        unit_test="ReadersKeepTheirFloorBehindSlowFollowers",
    ),
    engine_bug(
        "idle-shards-keep-their-part-of-the-pace",
        ("own",),
        "One group catches up at a fraction of the option's rate on a node with many shards.",
        (Edit(SCHEDULER, "1.0 / (sharers() + (is_active_ ? 0 : 1));", "1.0 / board.streams;"),),
        unit_test="GoesToOneStreamOrIsSharedByThirtyTwo",
    ),
)
