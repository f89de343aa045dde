"""The planted bugs of a log's fenced writer, and of the replay from a checkpoint."""

from bugs.sim import engine_bug
from entry import Bug, Edit

WRITER = "engine/session/fenced_writer.cc"
REPLAY = "engine/session/replay.cc"
POSITION = "engine/session/position.cc"
RIVALS = "TheLogHasAPrefixOfEachWriterThroughFaults"
LOST_CHECKPOINT = "AReplayReportsACheckpointThatARecoveryHasLost"


def bug(name: str, what: str, edit: Edit, test: str) -> Bug:
    return engine_bug(name, ("own",), what, (edit,), unit_test=test)


BUGS = (
    bug("writer-goes-on-after-a-record-that-it-did-not-take",
        "The log has a hole.",
        Edit(WRITER, "  if (failure_) return stopped();\n  failure_ = why;", "  if (failure_) return stopped();"),
        RIVALS),
    bug("records-behind-an-unknown-one-count-as-refused",
        "A record is in the log although its writer was told that it is not.",
        Edit(WRITER, "later.unknown = why.unknown;", "later.unknown = false;"),
        RIVALS),
    bug("slot-reuses-a-future-that-is-held",
        "An append is acknowledged with the index of an earlier one.",
        Edit("engine/session/slot.h", "!own || !own->renew()", "!own || (own->renew() && false)"),
        RIVALS),
    bug("writer-acknowledges-from-memory",
        "A power failure takes records that a writer has acknowledged.",
        Edit("engine/serving/append_reserved.cc", "opens && !group::demand_always(", "false && !group::demand_always("),
        RIVALS),
    bug("any-writer-passes-for-the-owner",
        "A deposed primary serves stale reads.",
        Edit(WRITER, "owner && owner->epoch == epoch_ && owner->next >= least && owner->next <= next_", "owner"),
        RIVALS),
    bug("replay-trusts-one-node",
        "A recovery ends before records that were acknowledged.",
        Edit("engine/session/history.cc", "client::ReadLevel::kLinearizable", "client::ReadLevel::kCommitted"),
        RIVALS),
    bug("ownership-is-judged-by-the-epoch",
        "After a recovery two writers pass for the owner.",
        Edit(WRITER, " && owner->next >= least && owner->next <= next_", ""),
        "OneDoesNotPassForTheOwner"),
    bug("all-writers-have-one-token",
        "After a recovery a record is acknowledged as the retry of another writer's record.",
        Edit(WRITER, "writer_token(cluster_.io().random())", "writer_token(0)"),
        "TheRecordOfOneDoesNotPassForARetryOfTheOther"),
    bug("recovery-leaves-the-writer-open",
        "A deposed writer becomes the owner again when the opening of its successor is lost.",
        Edit("engine/shard/shard_recovery.cc", "if (writer) SLUICE_CHECK(", "if (false) SLUICE_CHECK("),
        "ARecoveryDoesNotReviveADeposedWriter"),
    bug("any-higher-epoch-opens-a-writer",
        "An opening that was delayed fences the successor of its writer.",
        Edit("engine/group/producer_table.cc", "producer.epoch != successor_of(newest)", "producer.epoch == newest"),
        "ADelayedOpeningFencesNoSuccessor"),
    bug("log-with-a-writer-ends-its-demand",
        "An operator makes the records of an open writer depend on memory.",
        Edit("engine/group/wish.cc", "!always && has_had_writer(group)", "false && has_had_writer(group)"),
        "ALogWithAWriterKeepsItsDemand"),
    bug("replay-compares-only-index-and-term",
        "After a restore, a standby continues behind a record that the log has lost.",
        Edit(POSITION, "names(after, found.kept->checkpoint().sequence) ?", "true ?"),
        LOST_CHECKPOINT),
    bug("trimmed-checkpoint-is-not-checked",
        "After a recovery and a trim, a standby continues behind a record that the log has lost.",
        Edit(POSITION, "return is_other ? Proof::kNone :", "return is_other ? Proof::kBySequence :"),
        "ATrimDoesNotHideThatACheckpointIsLost"),
    bug("deposed-leader-answers-for-a-name",
        "Two primaries open different logs under one name.",
        Edit("engine/serving/members.cc", "} else if (!lookup.wait.is_over(raft)) {", "} else if (false) {"),
        "ADeposedLeaderDoesNotAnswerForANameOfTheCatalogue"),
    bug("any-record-proves-a-checkpoint",
        "After a recovery, a standby continues behind a record that the log has lost.",
        Edit(REPLAY, "!is_known && !continues(after, batch.entries.front())", "!is_known && false"),
        LOST_CHECKPOINT),
)
