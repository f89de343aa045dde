"""Bugs in the compaction of Kafka topics."""

from detectors import NamedTest, Seeds
from entry import Bug, described

KAFKA, SIMULATION = "tools/listeners/kafka/", "tests/kafka/compaction_simulation.cc"
CLEANER, FORMAT, KEYS, SCHEDULE = (f"{KAFKA}compaction/{name}.cc" for name in ("cleaner", "base_format", "latest_offsets", "schedule"))
VALIDATOR, PARTITIONS, RUNS = KAFKA + "protocol/record_validator.cc", KAFKA + "data/partitions.h", KAFKA + "compaction/sorted_runs.h"


def bug(what: str, file: str, old: str, new: str) -> Bug:
    return described(what, Seeds("kafka_compaction_simulation", "{first} {last}", 300, clean_count=300), file, old, new)


BUGS = [
    bug("a leader without the base serves", PARTITIONS, "group->lacks_base", "false"),
    bug("the log starts at the trim", PARTITIONS, "first_offset(", "trimmed_offset("),
    bug("a tombstone's time counts from its append", CLEANER, "std::max(mark_ms_, means_.now_ms)", "item.appended_ms"),
    bug("a fetch finds the span before its offset", FORMAT, "first = std::ranges::upper_bound", "first = std::ranges::lower_bound"),
    bug("a last tombstone goes", CLEANER, "is_last(offset)", "false"),
    bug("a last marker goes", CLEANER, "is_last(item.offset)", "false"),
    bug("keys are compared by a few bits", KEYS, "table_[at].hash != hash", "table_[at].hash[1] % 64 != hash[1] % 64"),
    bug("the table of keys ignores its bound", KEYS, "memory_bytes / sizeof(Entry)", "memory_bytes"),
    bug("a base ends where the cleaning ends", CLEANER, "copy(item), true", "copy(item), item.offset < clean_"),
    # The simulation stands in for partition_compactor.cc here, which needs a node.
    bug("a pass uses an old state", SIMULATION, "node.last_read = state_", "std::exchange(node.last_read, state_)"),
    bug("Produce takes a record without a key", VALIDATOR, "rules.needs_keys && fields", "false && fields"),
    bug("a malformed batch is rewritten", CLEANER, "if (!is_readable)", "if (false)"),
    bug("a malformed batch replaces values", CLEANER, "if (reader.malformed()) return;", ""),
    bug("records without keys go", CLEANER, "if (offset < start_)", "if (offset < start_ || !record.key)"),
    bug("an open transaction replaces values", CLEANER, "facts_.compacts && item.end_offset() <= settled_", "facts_.compacts"),
    bug("young records are compacted", CLEANER, "lag_ms <= 0", "true"),
    bug("the head of the log is compacted", CLEANER, "|| is_in_head(item, newer_bytes)", ""),
    bug("the head ignores segment.bytes", CLEANER, "newer_bytes <= facts_.rules.head_bytes", "newer_bytes <= 2 * facts_.rules.head_bytes"),
    bug("the head ignores max.compaction.lag.ms", KAFKA + "state/compaction_rules.h", "std::min(segment_ms, lag_ms_max)", "segment_ms"),
    bug("an aborted write replaces a value", CLEANER, "is_control() || is_aborted(item)", "is_control()"),
    bug("forgotten aborts count as commits", CLEANER, "if (!knows_aborts())", "if (false)"),
    bug("a shorter pass believes any later record", CLEANER, "if (!may_replace(item)) return false;", ""),
    described("a shorter pass believes later records whose aborts are forgotten",
              NamedTest("AShorterPassKeepsAValueThatOnlyAForgottenAbortReplaces"), CLEANER, "&& knows_aborts()", ""),
    bug("a spill forgets the clean keys", CLEANER, "latest_->has_spilled()", "false"),
    bug("a damaged temporary file is believed", RUNS, "run.read_checksum != run.written_checksum", "false"),
    bug("copied records get no further pass", SCHEDULE, "made.dirty_bytes > 0", "false"),
    bug("tombstones get no further pass", SCHEDULE, "made.tombstone_ms != 0", "false"),
]
