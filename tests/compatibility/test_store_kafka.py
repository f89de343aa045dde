"""The secure clusters of `sluice kafka` that releases left. make_feature_stores.py has the story of 0.5.0.

In that of 0.4.0, node 4 has joined it, and each node has a zone.

  orders, stamped        five codecs and a trim inside a batch; LogAppendTime
  retries                the batches of an idempotent producer
  ledger, placed, table  committed and aborted transactions, with offsets of the consumer group counter
  pending                two open transactions, and a plain record after them
  table, old-table       compacted topics of both formats, with a tombstone in the base. The base of table has moved
  audit, modern          consumer groups: one with only offsets, and one of KIP-848 with three members
  groups 1 and 2         native logs: one is pinned, and one is back on all nodes
  billing                a user with rights on names and prefixes
"""

import json
from contextlib import closing

from kafka.record.default_records import DefaultRecordBatchBuilder

from feature_store import TIMEOUT_MS, FeatureStoreCase, NotYet, wait_until
from kafka_store_client import Client, require  # It finds the clients below.
import acl_requests as acls
from flexible import flexible
from raw_client import EARLIEST, LATEST, NOT_LEADER, batch, produce_request, produced
from raw_transactions import CONCURRENT, READ_COMMITTED, READ_UNCOMMITTED, EpochRequests, InitProducerId, OffsetFetch, Requests, error_of

THIRD_RETRY_MS = 1_700_000_002_000
TOPIC_FORBIDDEN, GROUP_FORBIDDEN, TRANSACTION_FORBIDDEN = 29, 30, 53
NOT_STORED = 5, NOT_LEADER, 14, 19  # the errors after which a producer sends again
BILLING = "SCRAM-SHA-512"
Metadata = flexible(3, 9, ([("text",)], "?", "?", "?"),
                    ("i", [("i", "text", "i", "text")], "text", "i", [("h", "text", "?", [("h", "i", "i", "i", ["i"], ["i"], ["i"])], "i")], "i"))
EpochEnd = flexible(23, 4, ("i", [("text", [("i", "i", "i")])]), ("i", [("text", [("h", "i", "i", "q")])]))


def keyed_batch(key, value):
    builder = DefaultRecordBatchBuilder(2, 0, False, -1, -1, -1, 1 << 20)
    builder.append(0, THIRD_RETRY_MS, key.encode(), value.encode(), [])
    return bytes(builder.build())


class KafkaStoreCase(FeatureStoreCase):
    KIND = "kafka"

    def options_of(self, number):
        return {"kafka": self.address(number), "kafka-no-auto-create": None, "kafka-session-timeout-ms": 1_800_000}

    def connect(self, number, mechanism=None):
        return closing(Client(self.port(number), self.tls, mechanism))

    def at(self, place, action, mechanism=None):
        """Returns action(client) at the leader of a partition, or with None at the coordinator."""
        def attempt():
            with self.connect(1) as first:
                number = first.leaders()[place] if place else first.coordinator()
            with self.connect(number, mechanism) as client:
                return action(client)
        return self.patiently(attempt)

    def coordinate(self, request):
        def ask(client):
            answer = client.ask(request)
            require(error_of(answer))
            return answer
        return self.at(None, ask)

    def send(self, place, request, mechanism=None):
        """Returns the error and the offset."""
        def ask(client):
            error, offset, _ = produced(client.ask(request))
            if error in NOT_STORED:
                require(error)
            return error, offset
        return self.at(place, ask, mechanism)

    def produce(self, topic, data, partition=0, mechanism=None):
        return self.send((topic, partition), produce_request(topic, data, partition), mechanism)

    def committed(self, place):
        return self.at(place, lambda client: client.consume(place, 0, READ_COMMITTED))

    def printed(self, *options):
        return [json.loads(line) for line in self.admin("read", *options, "--format", "json").splitlines()]

    def answers_of_partition(self, place, leader):
        name = f"{place[0]} {place[1]}"
        with self.connect(leader) as client:
            start, end, by_time = (client.offset_at(place, time_ms) for time_ms in (EARLIEST, LATEST, THIRD_RETRY_MS))
            yield f"offsets of {name}", {"start": start, "end": end, "by time": by_time}
            yield f"read_uncommitted of {name}", client.consume(place, start, READ_UNCOMMITTED)
            yield f"read_committed of {name}", client.consume(place, start, READ_COMMITTED)

    def check_rights(self):
        def ask(request):
            return self.at(None, lambda client: client.ask(request), BILLING)

        self.assertEqual([self.produce(topic, batch([b"new"]), 1, BILLING)[0] for topic in ("ledger", "orders")], [0, TOPIC_FORBIDDEN])
        self.assertEqual([ask(OffsetFetch(group, None, False))[2] for group in ("billing-1", "audit")], [0, GROUP_FORBIDDEN])
        self.assertEqual([ask(InitProducerId(name, 1000))[1] for name in ("billing-1", "other")], [0, TRANSACTION_FORBIDDEN])


class KafkaFeaturesTest(KafkaStoreCase):
    FIRST_PORT, NODES = 22600, (1, 2, 3, 4)
    RESTORE_OPTIONS = "--replicas", 3, "--zones", "a,b,c,d"
    NOT_IN_BACKUP = "members of", "places", "zones", "identity"

    def answers_of(self, number):
        with self.connect(number) as client:
            leaders, coordinator, brokers = client.leaders(), client.coordinator(), client.metadata([]).brokers
        if len(brokers) < len(self.NODES):
            raise NotYet(f"a listener is missing: {brokers}")
        yield "zones", sorted((node, rack) for node, _, _, rack in brokers)
        yield "partitions", sorted(leaders)
        for place, leader in leaders.items():
            yield from self.answers_of_partition(place, leader)
        yield from self.answers_of_coordinator(coordinator)
        for mechanism in "SCRAM-SHA-256", "SCRAM-SHA-512":
            with self.connect(number, mechanism) as client:
                yield f"topics of billing, by {mechanism}", sorted(topic[1] for topic in client.metadata().topics)
        for topic in {topic for topic, _ in leaders}:
            yield f"records of {topic}", self.printed("--topic", topic)
        for group in 1, 2:
            yield f"native group {group}", self.printed("--group", group)
        yield "places", [(group["group"], group.get("nodes"), group.get("pinned")) for group in self.listed("group")]
        yield "identity", self.admin("status", "--identity")
        yield "topics", self.listed("topic")
        yield "users", self.listed("user")["users"]

    def answers_of_coordinator(self, number):
        with self.connect(number) as client:
            for group in "audit", "counter", "modern":
                _, topics, error = client.ask(OffsetFetch(group, None, False))
                require(error)
                yield f"committed by {group}", sorted((topic, partition, offset, *rest) for topic, partitions in topics
                                                      for partition, offset, _, *rest in partitions)
            if not self.is_restored:
                yield "members of modern", client.describe("modern")

    def check_answers(self):
        # The answers afterwards show that the retries added nothing.
        for retry in self.expected["Kafka retries"]:
            self.assertEqual(self.produce("retries", bytes.fromhex(retry["batch"])), (0, retry["offset"]))
        # The open transactions may have timed out by now. The expected answers are those after their abort.
        pending, after_abort = ("pending", 0), self.seen["read_committed of pending 0"]
        self.assertIn(self.committed(pending), (after_abort[:1], after_abort))
        for name in "open-early", "open-late":
            self.coordinate(InitProducerId(name, 600_000))
        wait_until(lambda: len(self.committed(pending)) > 1, "the open transactions are aborted", 60)
        super().check_answers()

    def check_writes(self):
        self.assertEqual(self.produce("retries", batch([b"next"], *self.expected["Kafka producer"], 12)), (0, 12))
        for topic in "orders", "table", "placed":
            self.assertEqual(self.produce(topic, keyed_batch("key 1", "new")), (0, self.seen[f"offsets of {topic} 0"]["end"]), topic)
        self.check_rights()
        self.check_transaction()
        if not self.is_restored:
            for member, state in self.expected["members"].items():
                self.assertEqual(self.at(None, lambda client: client.heartbeat("modern", member, *state)), state, member)
        self.check_compaction({row["key"]: row["value"] for row in self.seen["records of table"]} | {"key 1": "new"})
        self.append_ok(self.pipe, "new", 1, timeout_ms=TIMEOUT_MS)
        self.admin("topic", "create", "new", "--replicas", 3)

    def check_transaction(self):
        place, old = ("ledger", 0), self.seen["read_committed of ledger 0"]
        writer = Requests("writer", *self.coordinate(InitProducerId("writer", 600_000))[2:])
        self.coordinate(writer.add(place))
        error, offset = self.send(place, writer.produce(place, "new"))
        self.assertEqual((error, self.committed(place)), (0, old))
        self.coordinate(writer.end(True))
        wait_until(lambda: self.committed(place) == [*old, [offset, "key", "new"]], "the new transaction is visible", 60)

    def check_compaction(self, newest):
        """Today's program makes a pass over the stored base. Until now, the topic's minimum lag has prevented one."""
        def pairs():
            return [(row["key"], row["value"]) for row in self.patiently(lambda: self.printed("--topic", "table"))]

        self.admin("topic", "configure", "table", "--unset", "min.compaction.lag.ms", "--set", "max.compaction.lag.ms=500")
        wait_until(lambda: len(pairs()) <= len(newest), "the topic is compacted again", 90, 0.2)
        self.assertEqual(dict(pairs()), newest)

    def test_0_4_0_as_stored(self):
        self.check_as_stored()

    def test_0_4_0_without_index(self):
        self.check_without_index()

    def test_0_4_0_restored(self):
        self.check_restored()


class KafkaAccessTest(KafkaStoreCase):
    """A restored cluster with two leader epochs, transactions of KIP-890, ACLs, credentials and quotas."""

    ARCHIVE, FIRST_PORT = "0.5.0-kafka", 22700
    NOT_IN_BACKUP = "members of", "leader epoch"

    def epoch(self):
        def ask(client):
            epoch = client.ask(Metadata([("orders",)], False, False, False))[4][0][3][0][3]
            require(epoch < 0)
            return epoch
        return self.at(None, ask)

    def begin(self, name):
        return EpochRequests(name, *self.coordinate(InitProducerId(name, 600_000))[2:])

    def finish(self, producer, commits):
        return EpochRequests(producer.name, *self.coordinate(producer.end(commits))[2:])

    def send(self, place, request, mechanism=None):
        """The markers of the producer's last transaction may be on their way."""
        return wait_until(lambda: (answer := KafkaStoreCase.send(self, place, request, mechanism))[0] != CONCURRENT and answer, "it may write", 60)

    def prepare(self):
        """The open transactions may have timed out by now. The expected answers are those after their abort."""
        pending = "pending", 0
        self.assertEqual([row[2] for row in self.committed(pending)], ["pending"])
        for name in "open-early", "open-late":
            self.begin(name)
        wait_until(lambda: self.at(pending, lambda client: client.offset_at(pending, LATEST)) == 5, "both aborts have their markers", 60)

    def answers_of(self, number):
        with self.connect(number) as client:
            leaders = client.leaders()
            yield "ACLs", acls.acls(client)
            yield "quotas", sorted((user or "", values) for user, values in acls.quotas(client).items())
            yield "credentials", sorted((user, sorted(mechanisms)) for user, _, _, mechanisms in client.ask(acls.DescribeCredentials(None))[3])
        for place, leader in leaders.items():
            yield from self.answers_of_partition(place, leader)
        with self.connect(leaders["orders", 0]) as client:
            error, _, _, end = client.ask(EpochEnd(-1, [("orders", [(0, -1, 1)])]))[1][0][1][0]
            require(error)
        yield "end of epoch 1", end
        yield "leader epoch", self.epoch()
        for group in "audit", "billing-1", "of-writer", "of-open-early", "of-open-late":
            _, topics, error = self.at(None, lambda client: client.ask(OffsetFetch(group, None, False)))
            require(error)
            yield f"committed by {group}", sorted((topic, *row) for topic, rows in topics for row in rows)
        if not self.is_restored:
            yield "members of switched", self.at(None, lambda client: client.describe("switched"))["members"]
        for mechanism in "SCRAM-SHA-256", "SCRAM-SHA-512":
            with self.connect(number, mechanism) as client:
                yield f"topics of billing, by {mechanism}", sorted(topic[1] for topic in client.metadata().topics)
        yield "fsync", [(group["group"], group["fsync_source"]) for group in self.listed("group")]
        yield "topics", self.listed("topic")
        yield "users", self.listed("user")["users"]

    def check_writes(self):
        self.assertEqual(self.epoch() > self.seen["leader epoch"], self.is_restored)
        for topic in "orders", "durable", "table":
            self.assertEqual(self.produce(topic, keyed_batch("key 1", "new")), (0, self.seen[f"offsets of {topic} 0"]["end"]), topic)
        self.check_rights()
        place, writer = ("ledger", 0), self.begin("writer")
        _, offset = self.send(place, writer.produce(place, "new"))
        self.finish(writer, True)
        wait_until(lambda: self.committed(place) == [*self.seen["read_committed of ledger 0"], [offset, "key", "new"]], "it is visible", 60)

    def test_0_5_0_as_stored(self):
        self.check_as_stored()

    def test_0_5_0_without_index(self):
        self.check_without_index()

    def test_0_5_0_restored(self):
        self.check_restored()
