"""The planted bugs of a group's properties (engine/group/owner.h, engine/serving/owners.h)."""

from bugs.sim import engine_bug
from entry import Edit

TRIM, RULES = "engine/group/trim.cc", "engine/group/owner_rules.cc"

BUGS = tuple(engine_bug(name, ("own",), what, (edit,), unit_test=test) for name, what, edit, test in (
    ("record-before-the-upgrade", "A log gets an owner while a node may still go back to a program that cannot read its start.",
     Edit(TRIM, "  if (!is_active(kGroupConfig)) return Errc::kVersionInactive;\n", ""),
     "BeforeTheActivationAnOwnerIsShownButNoRecordIsWritten"),
    ("retention-record-before-the-upgrade", "A node of the last release skips a new retention, and deletes by the old one.",
     Edit(TRIM, "if (!is_active(kGroupConfig)) return propose_control", "if (false) return propose_control"),
     "BeforeTheActivationAnOwnerIsShownButNoRecordIsWritten"),
    ("trim-drops-the-owner", "A group loses its owner when the record is trimmed.",
     Edit(TRIM, "{.config = group.config,", "{.config = {.retention = group.config.retention},"),
     "ARecordSurvivesARestartAndATrim"),
    ("log-start-without-the-owner", "A node that is told where the log begins keeps its old properties.",
     Edit(TRIM, "  group.config = std::move(start.members.config);\n", ""),
     "AFollowerTakesTheOwnerFromTheLeadersStartAndDropsItsOwnTail"),
    ("compacted-log-is-a-state-machine", "A compacted partition passes for an application's state machine.",
     Edit("engine/group/owner.cc", "has_machine(group)", "has_state(group)"),
     "ACompactedLogIsNoStateMachine"),
    ("wal-takes-strangers", "A stray append lands between the records of a writer.",
     Edit(RULES, "      return producer == kWriterProducer;", "      return true;"),
     "AWalTakesOnlyItsWritersRecordsAndTrims"),
    ("nodes-retention-deletes-a-wal", "The age limit of the nodes deletes records that a store needs to recover.",
     Edit(RULES, "purpose == Purpose::kPlain || purpose == Purpose::kPartition", "purpose != Purpose::kPostgres"),
     "AWalTakesOnlyItsWritersRecordsAndTrims"),
    ("application-trims-offsets", "A program with a wrong group number deletes the offsets of consumers.",
     Edit(RULES, "(is_of_application(purpose) && sender", "((is_of_application(purpose) || true) && sender"),
     "OnlyItsServiceChangesAGroupWithOffsets"),
    ("trim-ends-the-claim-of-a-copy", "After a trim and a restart, the target of a copy takes anybody's appends.",
     Edit("engine/group/producer_snapshot.cc", "  has_seen_claim_ |= standing(kCopyClaim, false, kAllCommitted).has_value();\n  make_room(0, kAllCommitted);\n  make",
          "  make_room(0, kAllCommitted);\n  make"),
     "ACopyOwnsItsTargetUntilTheHandOver"),
    ("replica-appends-to-a-copy", "The commands of a replica on a standby land between the copied entries.",
     Edit(RULES, "  return !group.producers.is_claimed_by_copy(kWholeLog) ||\n", "  return true ||\n"),
     "ACopyTakesCommandsOnlyAfterTheHandOver"),
    ("machine-takes-over-a-wal", "A replica with a wrong group number marks a WAL, which its snapshots then trim.",
     Edit("engine/state/to_leader.cc", "return group::allows_machine(group, offsets_group);", "return true;"),
     "AWriterKeepsMachinesAway"),
    ("old-backup-drops-the-record", "A backup that does not know the record loses the owner silently.",
     Edit("engine/serving/read.cc", "if (has_all(reader, kGroupConfig)) return false;", "if (has_all(reader, kWriters)) return false;"),
     "OnlyABackupThatWouldLoseSomethingIsRefused"),
))
