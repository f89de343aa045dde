"""Bugs in KIP-890, and in the limits of Kafka's transactions."""

from detectors import NamedTest, Seeds
from entry import Bug, described

TRANSACTIONS, LIMITS, JOINER, GATE = (f"tools/listeners/kafka/{name}.cc" for name in (
    "state/transactions", "state/transaction_limits", "transactions/joiner", "transactions/gate"))
WEAKENING = "engine/serving/weakening.cc"


def bug(what: str, file: str, old: str, new: str) -> Bug:
    return described(what, Seeds("kafka_transaction_simulation", "{first} {last}", 1000), file, old, new)


BUGS = [
    bug("a transaction of KIP-890 keeps its epoch", TRANSACTIONS, "end.ends_epoch ? end_epoch(end.id, cause, step) : Verdict{}",
        "(static_cast<void>(cause), Verdict{ErrorCode::kNone, end.producer.id, end.producer.epoch})"),
    bug("a repeated end of KIP-890 is fenced", TRANSACTIONS, "return repeat_end(end);", "return {ErrorCode::kProducerFenced};"),
    bug("a commit succeeds after its time-out", TRANSACTIONS, "end.commits == (owner.cause == EpochCause::kCommit)", "true"),
    bug("a time-out ends a producer of KIP-890", TRANSACTIONS, "is_upgraded_ && end_epoch(", "false && end_epoch("),
    bug("an abort needs a transaction that is open already", TRANSACTIONS, "!is_open && (end.commits || !end.ends_epoch)", "!is_open"),
    bug("a batch backs off while the markers are written", JOINER, "held_.push_back(std::move(request))",
        "request.done(ErrorCode::kConcurrentTransactions)"),
    bug("a batch does not add its partition", GATE, "if (adds) return", "if (adds && false) return"),
    described("a restore brings the old limits back", NamedTest("TheUpgradeLiftsTheOldOnesAndARestoreDoesNotBringThemBack"), TRANSACTIONS,
              "is_upgraded_ |= context", "is_upgraded_ = context"),
    described("the aborts of one topic stop the others", NamedTest("ATopicWithTooManyAbortsIsRefusedAloneUntilItsRecordsAreGone"), LIMITS,
              " && range_share(*topic).is_exhausted()", ""),
    described("an old state adds a topic that has become weak", NamedTest("ANodeWithAnOldStateAddsNoTopicThatHasBecomeWeak"),
              TRANSACTIONS, "join.needs_always_topics &&", "false &&"),
    described("offsets that a time-out overtakes end their producer", NamedTest("OffsetsThatATimeOutOvertakesDoNotEndTheProducer"),
              TRANSACTIONS, "owner->has_timed_out(add.producer)", "false"),
    described("a weaker policy waits for nobody", NamedTest("AWeakerPolicyWaitsUntilTheCoordinatorAllowsIt"), WEAKENING,
              "is_allowed_ ? std::nullopt", "true ? std::nullopt"),
    described("a permission to weaken outlives its announcement", NamedTest("ABreakOfTheAnnouncementEndsThePermission"), WEAKENING,
              "  is_allowed_ = false;\n", ""),
    described("a new leader trusts an announcement of another term", NamedTest("ANewTermTrustsNoEarlierAnnouncement"), WEAKENING,
              "runs && facts.term == term_", "runs"),
]
