"""The planted bugs of counted logs and idempotent producers (engine/group/COUNTS.md)."""

from bugs.sim import engine_bug
from entry import Edit

TRIM = "engine/group/trim.cc"
TABLE = "engine/group/producer_table.cc"
SNAPSHOT = "engine/group/producer_snapshot.cc"
DATA_COUNTS = "engine/group/data_counts.cc"
SALVAGE = "engine/group/take_back.cc"

BUGS = (
    engine_bug(
        "trim-stores-no-count",
        ("own",),
        "After a restart, a node takes all trimmed entries for data, and gives its records other offsets than the other nodes.",
        (Edit(TRIM, "members.without_data = group.counts.without_data_below(first, group.raft.commit_index());",
              "members.without_data.reset();"),),
    ),
    engine_bug(
        "log-start-without-the-count",
        ("own",),
        "A node that is told where the log begins counts anew from there.",
        (Edit(TRIM, "DataCounts(start.point.prev_index, start.members.without_data,", "DataCounts(start.point.prev_index, std::nullopt,"),),
    ),
    engine_bug(
        "truncation-leaves-the-counts",
        ("own",),
        "A no-op that a new leader has replaced by data still takes no offset on this node.",
        (Edit("engine/group/groups.cc", "  group.counts.truncate_from(from);\n", ""),),
    ),
    engine_bug(
        "count-of-the-mark-is-not-adopted",
        ("own",),
        "Nodes that lost the count before the mark, at different trims, never agree.",
        (Edit(DATA_COUNTS, "  const std::uint64_t own = before(mark);\n", "  const std::uint64_t own = before(mark);\n  if (count != own) return;\n"),),
        unit_test="NodesThatLostTheCountAtDifferentStartsAdoptThatOfTheMark",
    ),
    engine_bug(
        "salvage-fills-with-plain-no-ops",
        ("own",),
        "The offsets after a hole fall, and consumers skip records.",
        (Edit(SALVAGE, ".first_sequence = kLostDataSequence", ".first_sequence = Sequence{}"),),
        unit_test="LostEntriesCountAsData",
    ),
    engine_bug(
        "salvage-keeps-a-start-without-data",
        ("own",),
        "A log that has lost its first entries, with the count mark, counts from 0 again.",
        (Edit(SALVAGE, "plan.start->prev_index > trimmed &&", "plan.start->prev_index < trimmed &&"),),
        unit_test="AStartWithoutDataDoesNotHideLostEntries",
    ),
    engine_bug(
        "salvage-keeps-the-count-of-a-mark",
        ("own",),
        "The offsets before a hole fall if it had a no-op, and the count mark follows it.",
        (Edit(SALVAGE, "*count + filled->second", "*count"),),
        unit_test="AMarkAfterAHoleLetsNoCountFall",
    ),
    engine_bug(
        "idempotent-producers-have-the-limit-of-others",
        ("S72",),
        "A group forgets an idempotent producer within the day and below its limit.",
        (Edit(TABLE, ": kIdempotentProducersFactor;", ": 1;"),),
        unit_test="TenTimesAsManyStayForADayAndThroughARestart",
    ),
    engine_bug(
        "forgotten-producer-resumes",
        ("S72",),
        "A group takes any first sequence of a producer that it has just forgotten, so a retry lands twice.",
        (Edit(TABLE, "if (name.with_epochs) forgotten_ns_ =", "if (!name.with_epochs) forgotten_ns_ ="),),
        unit_test="AboveTheLimitTheTableSaysForADayThatItHasForgotten",
    ),
    engine_bug(
        "producer-is-forgotten-while-it-may-retry",
        ("S72",),
        "Many new producers push one out before its retry, which then lands twice.",
        (Edit(TABLE, "may_retry(oldest.stamp_ns, last_stamp_ns_)", "false"),),
        unit_test="NoProducerIsForgottenWhileItMayRetry",
    ),
    engine_bug(
        "wrong-clock-keeps-new-producers-out",
        ("own",),
        "Producers with a time far ahead count as recent for years, and fill the table.",
        (Edit(TABLE, "std::max(stamp_ns, now_ns) - std::min", "now_ns - std::min"),),
        unit_test="ProducersFromTheFutureKeepNobodyOut",
    ),
    engine_bug(
        "snapshot-forgets-that-it-forgot",
        ("S72",),
        "After a restart, a producer that was forgotten before it resumes, and its retry lands twice.",
        (Edit(SNAPSHOT, "selection{.forgotten_ns = forgotten_ns_, ", "selection{"),),
        unit_test="AboveTheLimitTheTableSaysForADayThatItHasForgotten",
    ),
    engine_bug(
        "snapshot-leaves-out-producers-silently",
        ("S72",),
        "A producer without room in a snapshot resumes after a restart, and its retry lands twice.",
        (Edit(SNAPSHOT, "if (!left_out.with_epochs) continue;", "if (left_out.with_epochs) continue;"),),
        unit_test="ASnapshotWithoutRoomForAllSaysThatItHasForgotten",
    ),
    engine_bug(
        "old-snapshot-forgot-nobody",
        ("S72",),
        "A table from before the upgrade lets the producers resume that it has forgotten.",
        (Edit(SNAPSHOT, "forgotten_ns.value_or(kUnknownNs)", "forgotten_ns.value_or(0)"),),
        unit_test="AfterASnapshotWithoutTimesTheDayBeginsWithTheNextBatch",
    ),
)
