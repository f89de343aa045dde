"""Bugs in the sequences of the epochs that continue a log's epoch (KIP-890), and in the wait for min.insync.replicas."""

from detectors import NamedTest
from entry import described

SOURCE, HEADER = (f"tools/listeners/kafka/data/producer_position.{ending}" for ending in ("cc", "h"))
APPENDER = "tools/listeners/kafka/data/appender.cc"
COPIES = "tools/listeners/kafka/data/copies.cc"
CONTINUES, RETRY = NamedTest("AnEpochContinuesAfterTheLastRecord"), NamedTest("ANewLeaderGivesARetryItsFirstSequence")
DOUBT = NamedTest("NoEpochBeginsWhileABatchIsInDoubt")

BUGS = [
    described("the first batch of a transaction is taken for a retry", CONTINUES, SOURCE, "  start_ = next_;\n", ""),
    described("a new leader begins an epoch without the last batch", RETRY, SOURCE, " && knows_last_ && ", " && "),
    described("a new leader takes the last batch for the first of its epoch", RETRY, SOURCE,
              "static_cast<std::uint64_t>(sequence) + records", "static_cast<std::uint64_t>(sequence * 0) + records"),
    described("an epoch begins before an append has its outcome", DOUBT, SOURCE, " && appends_ == 0);", ");"),
    described("an epoch begins after an unknown outcome", DOUBT, SOURCE,
              "if (status == client::Status::kUnknown) is_settled_ = false;", ""),
    described("an epoch begins at a position that a batch has passed", NamedTest("AnAnswerThatABatchMayHavePassedIsNotExact"), HEADER,
              "is_settled_ = appends_ == 0;", "is_settled_ = true;"),
    described("an outcome during the read moves the start of the epoch", NamedTest("AnOutcomeDuringTheReadDoesNotMoveTheStart"), SOURCE,
              "start_ = end - std::min", "start_ = next_ - std::min"),
    described("the retry of a trimmed batch is stored again", NamedTest("ATrimmedBatchMayBelongToATransactionThatBeganBeforeTheTrim"),
              SOURCE, "unread_end_ = end;", "unread_end_ = end * 0;"),
    described("a batch is stored although too few replicas can get it", NamedTest("ABatchNeedsAsManyAbleVotersAsCopies"), COPIES,
              "if (group.able_voters < count) return false;", ""),
    described("the copies of an earlier batch acknowledge a later one", NamedTest("AnAnswerCountsOnlyForBatchesBeforeItsQuestion"), COPIES,
              "(is_first ? question.waiting : question.next)", "question.waiting"),
    described("a batch is acknowledged after waiting in vain", NamedTest("AfterATimeOutBatchesAreRefusedUntilTheReplicaHasCaughtUp"), COPIES,
              "done(code == Errc::kOk);", "done(true);"),
    described("the first batch of a forgotten producer is stored again", NamedTest("TheRetriesOfAForgottenProducerAreRecognizedAtTheirLeader"),
              APPENDER, "producer.state.note_stored(epoch_of(header), header.base_sequence, header.records);", ""),
    described("a forgotten producer goes on without an error", NamedTest("TheRetriesOfAForgottenProducerAreRecognizedAtTheirLeader"),
              APPENDER, "may_be_forgotten = outcome.may_have_forgotten;", "may_be_forgotten = false;"),
    described("new records of a forgotten producer are taken for a retry",
              NamedTest("AForgottenTransactionalProducerMayRepeatItsSequencesWithNewRecords"), APPENDER,
              "kNoEpoch && !batch.is_transactional() &&", "kNoEpoch &&"),
    described("an answer does not wait for the copies", NamedTest("ABatchWithTooFewCopiesIsNotAcknowledged"), APPENDER,
              "if (to.copies_min > 1) done = after_copies(to, std::move(done));", ""),
]
