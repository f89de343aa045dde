"""Bugs in Kafka's consumer groups: expired members, deleted topics, visible offsets, limits, and the change of a protocol."""

from detectors import NamedTest, Seeds
from entry import described

KAFKA = "tools/listeners/kafka"
STEPS, OFFSETS, REQUESTS = f"{KAFKA}/groups/reconciliation.cc", f"{KAFKA}/groups/offsets.cc", f"{KAFKA}/groups/consumer_requests.cc"
ANSWERED = f"{KAFKA}/state/answered_offsets.cc"
CONSUMERS = Seeds("kafka_consumer_simulation", "{first} {last}", 1000)
VISIBLE = NamedTest("TheOffsetsOfACommitAreVisibleBeforeItsMarkers")

BUGS = [
    described("an expired member counts as one from before a restore", NamedTest("AMemberWhoseSessionHasEndedCommitsAsSoonAsItIsBack"),
              REQUESTS, "old_members_.on_removed(group->first, id);", "(void)id;"),
    described("a fetch without an id never ends the guard for restores", CONSUMERS, OFFSETS,
              "old_members_.on_fetch(asked.group_id, connection);", "(void)connection;"),
    described("the partitions of a deleted topic count as released", CONSUMERS, STEPS, "return reports_others;",
              "return reports_others && false;"),
    described("a position in a deleted topic is committed for its successor",
              NamedTest("ATopicThatIsCreatedAgainIsAssignedAfterTheReleaseOfTheOldOne"), OFFSETS,
              "member != nullptr && owns_deleted(state_, *member)", "false"),
    described("an answered commit is not visible", VISIBLE, OFFSETS, "decided ? &*decided :", "false ? &*decided :"),
    described("the offsets of an abort are visible", VISIBLE, ANSWERED,
              "Decision::kCommit) continue;\n      const", "Decision::kCommit && transaction.decision != Decision::kAbort) continue;\n      const"),
]
