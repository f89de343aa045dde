"""Fetch sessions at a real node. fetch_session_test.cc and fetch_simulation.cc have their rules."""

import subprocess

from kafka.protocol.fetch import FetchRequest
from kafka.protocol.types import Array, Int32, Schema, String

import raw_client as raw
from client_process import PROGRAMS
from harness.env import die_with_parent, seconds, wait_until
from harness.node import STEADY
from history_case import HistoryCase
from kafka_case import KafkaCase
from raw_client import Fetched, batch, records
from test_access import TOPIC_FORBIDDEN, AccessCase

NO_SESSION, WRONG_EPOCH = 70, 71
LONG_MS = 600_000


class SessionRequest(FetchRequest[7]):
    """kafka-python 2.0 cannot encode its forgotten topics."""
    SCHEMA = Schema(*list(zip(FetchRequest[7].SCHEMA.names, FetchRequest[7].SCHEMA.fields))[:-1],
                    ("forgotten", Array(("topic", String("utf-8")), ("partitions", Array(Int32)))))


class Session:
    """Its first request is a full fetch."""

    def __init__(self, client, topic):
        self.client, self.topic, self.id, self.epoch = client, topic, 0, 0

    def request(self, offsets=None, forget=(), wait_ms=0, min_bytes=1, max_bytes=1 << 30):
        topics = [(self.topic, [(index, offset, -1, 1 << 20) for index, offset in offsets.items()])] if offsets else []
        return SessionRequest(-1, wait_ms, min_bytes, max_bytes, 0, self.id, self.epoch, topics,
                              [(self.topic, forget)] if forget else [])

    def send(self, *arguments, **options):
        self.client.send(self.request(*arguments, **options))

    def receive(self):
        """{partition: Fetched}"""
        response = self.client.receive()
        assert response.error_code == 0 and response.session_id > 0, response
        self.id, self.epoch = response.session_id, self.epoch + 1
        return {index: Fetched(error, end, start, data)
                for _, partitions in response.topics for index, error, end, _, start, _, data in partitions}

    def poll(self, *arguments, **options):
        self.send(*arguments, **options)
        return self.receive()


def values(answer):
    return {index: [value for _, value in records(part)] for index, part in answer.items()}


class FetchSessionTest(KafkaCase):
    command = "kafka"

    def test_answers_have_only_what_has_changed_and_each_partition_gets_its_turn(self):
        self.kafka_cluster(size=1)
        self.create_topic("t", 4)
        writer, session = self.connect(self.nodes[1]), Session(self.connect(self.nodes[1]), "t")
        self.assertEqual(values(session.poll({0: 0, 1: 0, 2: 0, 3: 0})), {0: [], 1: [], 2: [], 3: []})
        stale = session.request()
        self.assertEqual(session.poll(), {})
        self.assertEqual(session.client.ask(stale).error_code, WRONG_EPOCH)

        session.send(wait_ms=LONG_MS, min_bytes=3 * len(batch([b"a"])))
        for partition, value in (2, b"a"), (1, b"b"), (2, b"c"):
            writer.produce("t", batch([value]), partition=partition)
        self.assertEqual(values(session.receive()), {1: [b"b"], 2: [b"a", b"c"]})
        self.assertEqual(values(session.poll({2: 2})), {1: [b"b"]}, "an offset moves only by a request")
        self.assertEqual(session.poll(forget=[1]), {})

        for partition in 0, 0, 1, 3, 3:
            writer.produce("t", batch([b"d"]), partition=partition)
        wait_until(lambda: [part.high_watermark for part in session.poll().values()] == [2, 2], "the session sees all")
        self.assertIn([list(session.poll(max_bytes=1)) for _ in range(4)], ([[0], [3], [0], [3]], [[3], [0], [3], [0]]))

        self.assertEqual(values(session.poll({0: 2, 3: 2})), {})
        session.send(wait_ms=LONG_MS)
        self.tool("topic", "delete", "t", "--cluster-id", self.kafka.name)
        self.assertIn(max(part.error for part in session.receive().values()), (raw.UNKNOWN_TOPIC, raw.NOT_LEADER))
        wait_until(lambda: not writer.metadata().topics, "the topic is gone")
        self.create_topic("t", 4)
        self.assertEqual({index: part.error for index, part in session.poll({3: 0}).items()},
                         {0: raw.OUT_OF_RANGE, 2: raw.OUT_OF_RANGE, 3: 0})
        session.send(forget=[0, 2], wait_ms=LONG_MS)
        writer.produce("t", batch([b"new"]), partition=3)
        self.assertEqual(values(session.receive()), {3: [b"new"]})

        closed = session.client.ask(session.request(forget=[3], wait_ms=LONG_MS))
        self.assertEqual((closed.error_code, closed.session_id, closed.topics), (0, 0, []))
        self.assertEqual(session.client.ask(session.request()).error_code, NO_SESSION)


class FetchSessionAccessTest(AccessCase):
    def test_a_session_is_its_users_and_follows_the_rights(self):
        self.secure_node()
        session, operator = Session(self.anna(), "orders"), self.raw("operator")
        wait_until(lambda: session.poll({0: 0}) == {}, "the partition is watched")
        self.assertEqual(operator.ask(session.request()).error_code, NO_SESSION)
        self.admin("user", "revoke", "anna", "--rights", "read", "--on", self.orders)
        self.assertEqual(wait_until(session.poll, "the session hears of it")[0].error, TOPIC_FORBIDDEN)
        self.assertEqual(operator.produce("orders", batch([b"secret"])).error, 0)
        self.assertEqual(session.poll(), {0: (TOPIC_FORBIDDEN, -1, -1, b"")})
        self.admin("user", "grant", "anna", "--rights", "read", "--on", self.orders)
        wait_until(lambda: values(session.poll()) == {0: [b"secret"]}, "the session goes on")


class FetchSessionLongTest(HistoryCase):
    def test_a_session_hears_that_the_leader_has_left_and_come_back(self):
        self.kafka_cluster(no_spread_leaders=None, **STEADY)
        self.create_topic("t")
        old = self.leader("t")
        session = Session(self.connect(old), "t")
        session.poll({0: 0})
        session.send(wait_ms=LONG_MS)
        self.transfer("t", next(node for node in self.nodes.values() if node is not old))
        self.assertEqual(session.receive()[0].error, raw.NOT_LEADER)
        self.transfer("t", old)
        self.assertEqual(session.poll(), {0: (0, 0, 0, b"")})

    def test_small_requests_cannot_ask_for_many_unknown_partitions_again_and_again(self):
        self.kafka_cluster(size=1)
        self.create_topic("t")
        client = self.connect(self.nodes[1])
        session = Session(client, "t")
        self.assertEqual(len(session.poll(dict.fromkeys(range(3000), 0))), 3000)
        last = client.ask(session.request(dict.fromkeys(range(3000, 6000), 0)))
        self.assertEqual((last.error_code, last.session_id, len(last.topics[0][1])), (0, 0, 5999))
        session.epoch += 1
        self.assertEqual(client.ask(session.request()).error_code, NO_SESSION)

        long_names = [(letter * 30_000, [(0, 0, -1, 1000)]) for letter in "abcdefghij"]
        full = client.ask(SessionRequest(-1, 0, 1, 1000, 0, 0, 0, long_names, []))
        self.assertEqual((full.error_code, full.session_id, len(full.topics)), (0, 0, 10))

    def test_kafka_python_2_3_reads_all_partitions_in_a_session(self):
        python = self.installed("confluent/bin/python")
        self.kafka_cluster(size=1)
        self.create_topic("t", 40)
        done = subprocess.run([python, PROGRAMS / "sessions.py", self.bootstrap, "t"], capture_output=True, text=True,
                              timeout=seconds(60), preexec_fn=die_with_parent)
        self.assertEqual(done.returncode, 0, done.stderr)
