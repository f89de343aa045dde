"""Consumers with `client.rack` read from the follower in their zone, and return to the leader if it cannot serve them."""

import collections
import functools
import time

import confluent_kafka
from kafka.protocol.fetch import FetchRequest

from harness.env import wait_until
from harness.network import Network
from placed_topics import PlacedTopics
from raw_client import LATEST, NOT_LEADER, OUT_OF_RANGE, UNKNOWN_TOPIC, batch, records
from raw_transactions import READ_COMMITTED
from state_case import DeleteRecords
from transaction_case import A, TransactionCase

Answer = collections.namedtuple("Answer", "error high_watermark stable log_start aborted replica bytes")


def zone_of(node):
    return f"zone{node.id}"


def give_zones(nodes):
    for node in nodes.values():
        node.options["zone"] = zone_of(node)


def rack_fetch(rack, offset, topic="t", isolation=0, wait_ms=0, session=(0, -1), epoch=-1):
    """Without an offset, the request names no partition."""
    topics = [] if offset is None else [(topic, [(0, epoch, offset, -1, 1 << 20)])]
    return FetchRequest[11](-1, wait_ms, 1, 1 << 20, isolation, *session, topics, [], rack)


def answer_in(response):
    return Answer(*response.topics[0][1][0][1:])


def values(answer):
    return [value.decode() for _, value in records(answer)]


class RacksCase(TransactionCase):
    def start_with_zones(self, network=False):
        def prepare():
            give_zones(self.nodes)
            if network:
                self.network = Network(self.nodes)
                self.addCleanup(self.network.close)

        self.start(3, prepare)

    def fetch_at(self, node, rack, offset, **options):
        return answer_in(self.ask(rack_fetch(rack, offset, **options), node))

    def follower(self, topic="t"):
        """A node that does not lead the topic, and to which its leader sends the consumers of its zone."""
        def find():
            leader = self.leader(topic)
            node = self.other_than(leader)
            start = self.fetch_at(leader, "", 0, topic=topic).log_start
            return self.fetch_at(leader, zone_of(node), max(start, 0), topic=topic).replica == node.id and node

        return wait_until(find, "the leader names a follower", 60)

    def with_steady_leader(self, topic, check):
        """Runs check(leader, follower), and again if an election has disturbed it."""
        def term():
            return max(row["term"] for row in self.kafka.group_status(group).values())

        def attempt():
            before = term()
            try:
                check(self.leader(topic), self.follower(topic))
            except AssertionError:
                if term() == before:
                    raise
                return False
            return True

        group = self.group_of(topic)
        wait_until(attempt, "the leader stays", 60)

    def served(self, node, offset, condition=lambda answer: True, **options):
        def attempt():
            answer = self.fetch_at(node, zone_of(node), offset, **options)
            self.assertIn(answer.error, (0, NOT_LEADER, UNKNOWN_TOPIC))
            return answer.error == 0 and condition(answer) and answer

        return wait_until(attempt, f"node {node.id} serves offset {offset}", 60)


class RacksTest(RacksCase):
    def check_routes(self, topic, first, leader, follower):
        self.assertEqual(values(self.served(follower, first, values, topic=topic)), list("abc"))
        for rack in "", "nowhere", zone_of(leader):
            answer = self.fetch_at(leader, rack, first, topic=topic)
            self.assertEqual((answer.replica, values(answer)), (-1, list("abc")))
            self.assertEqual(self.fetch_at(follower, rack, first, topic=topic).error, NOT_LEADER)

        client = self.connect(leader)
        sent, kept = (answer_in(client.ask(rack_fetch(zone_of(follower), first, topic))) for _ in range(2))
        self.assertEqual((sent.replica, values(sent)), (follower.id, []))
        self.assertEqual((kept.replica, values(kept)), (-1, list("abc")), "it has returned at once")

        got = self.kcat("-C", "-t", topic, "-p", 0, "-c", 3, "-d", "topic", "-X", f"client.rack={zone_of(follower)}")
        self.assertEqual(got.stdout.decode().split(), list("abc"))
        self.assertIn(b"preferred replica updated", got.stderr)

    def check_range(self, topic, start, leader, follower):
        self.served(follower, start, lambda answer: answer.log_start == start, topic=topic)
        for offset in start - 1, start + 100:
            self.assertEqual(self.fetch_at(follower, zone_of(follower), offset, topic=topic)[:2], (NOT_LEADER, -1))
            wait_until(lambda: self.fetch_at(leader, zone_of(follower), offset, topic=topic).error == OUT_OF_RANGE,
                       "the leader decides")

    def test_a_follower_serves_its_zone_and_never_calls_an_offset_out_of_range(self):
        self.start_with_zones()
        self.tool("topic", "create", "old", "--topic-format=old", "--timeout-ms=60000")
        for topic in "t", "old":
            first = self.produce(topic, "abc", idempotent=True)
            self.with_steady_leader(topic, functools.partial(self.check_routes, topic, first))
            trim = DeleteRecords([(topic, [(0, first + 2)])], 30_000)
            wait_until(lambda: self.ask(trim, self.leader(topic)).topics[0][1][0][2] == 0, "the records are deleted", 60)
            self.with_steady_leader(topic, functools.partial(self.check_range, topic, first + 2))

    def test_long_polls_with_and_without_a_session_end_with_the_commit(self):
        self.start_with_zones()
        follower, producer = self.follower(), self.producer()
        zone, options = zone_of(follower), {"isolation": READ_COMMITTED, "wait_ms": 60_000}
        self.served(follower, 0, isolation=READ_COMMITTED)
        plain, in_session = self.connect(follower), self.connect(follower)
        session = in_session.ask(rack_fetch(zone, 0, isolation=READ_COMMITTED, session=(0, 0))).session_id
        self.assertNotEqual(session, 0)
        plain.send(rack_fetch(zone, 0, **options))
        in_session.send(rack_fetch(zone, None, session=(session, 1), **options))

        self.write(producer, A, "aborted")
        self.assertEqual(values(self.served(follower, 0, values)), ["aborted"])
        held = self.served(follower, 0, isolation=READ_COMMITTED)
        self.assertEqual((held.high_watermark, held.stable, held.bytes), (1, 0, b""))
        self.do(producer.end(False))
        for client in plain, in_session:
            answer = answer_in(client.receive())
            if answer.error == NOT_LEADER:  # A busy machine has made a check late.
                answer = self.served(follower, 0, lambda answer: answer.bytes, isolation=READ_COMMITTED)
            self.assertEqual(answer.aborted, [(producer.life[0], 0)])

        self.write(producer, A, "committed")
        self.do(producer.end(True))
        answer = self.served(follower, 2, lambda answer: answer.stable == 4, isolation=READ_COMMITTED)
        self.assertIn(b"committed", answer.bytes)
        self.assertEqual(answer.aborted, [])

        def beats_the_timers():
            """A follower that learned of commits only at its ticks would need half a second for each record."""
            began, leader, client = time.monotonic(), self.connect(self.leader("t")), self.connect(follower)
            for _ in range(5):
                end = leader.find("t", LATEST)[2]
                client.send(rack_fetch(zone, end, isolation=READ_COMMITTED, wait_ms=2000))
                leader.produce("t", batch([b"plain"]))
                if values(answer_in(client.receive())) != ["plain"]:
                    return False
            return time.monotonic() - began < 1

        wait_until(beats_the_timers, "five long polls end within a second", 60)

    def test_a_follower_that_is_cut_off_loses_its_consumers_until_it_is_back(self):
        self.start_with_zones(network=True)
        self.produce("t", "a")
        follower = self.follower()
        zone = zone_of(follower)
        self.served(follower, 0, values)
        client = self.connect(follower)
        session = client.ask(rack_fetch(zone, 1, session=(0, 0))).session_id
        client.send(rack_fetch(zone, None, wait_ms=60_000, session=(session, 1)))
        self.network.isolate(follower.id)
        self.silent = follower
        self.assertEqual(answer_in(client.receive()).error, NOT_LEADER)
        self.produce("t", "b", idempotent=True)
        wait_until(lambda: values(self.fetch_at(self.leader("t"), zone, 0)) == list("ab"), "the leader serves the zone", 60)

        self.network.isolate(None)
        self.assertEqual(values(self.served(follower, 1, values)), ["b"])


class PlacedRacksTest(PlacedTopics, RacksCase):
    def test_a_node_that_loses_its_replica_sends_its_consumers_to_the_leader(self):
        self.start_with_zones()
        self.add_nodes(1, zone="zone4")
        self.move([1, 2, 3], A)
        self.produce("t", "abc", idempotent=True)
        self.assertEqual(self.fetch_at(self.nodes[4], "zone4", 0).error, NOT_LEADER)
        old = self.nodes[3]
        self.served(old, 0, values)
        client = self.connect(old)
        client.send(rack_fetch("zone3", 3, wait_ms=60_000))

        self.move([1, 2, 4], A)
        self.assertEqual(answer_in(client.receive()).error, NOT_LEADER)
        wait_until(lambda: values(self.fetch_at(self.leader("t"), "zone3", 0)) == list("abc"), "the leader serves zone 3", 60)
        self.assertEqual(values(self.served(self.nodes[4], 0, values)), list("abc"))

    def test_an_old_librdkafka_leaves_a_follower_that_has_lost_its_replica(self):
        self.start_with_zones()
        self.add_nodes(1, zone="zone4")
        self.move([1, 2, 3], A)
        self.produce("t", "a", idempotent=True)
        old, got = self.follower(), []
        # With `latest`, a reset would skip records.
        consumer = confluent_kafka.Consumer({"bootstrap.servers": self.bootstrap, "group.id": "unused", "enable.auto.commit": False,
                                             "auto.offset.reset": "latest", "client.rack": zone_of(old), "log_level": 0})
        self.addCleanup(consumer.close)
        consumer.assign([confluent_kafka.TopicPartition("t", 0, 0)])

        def has_read(text):
            got.extend(record.value() for record in consumer.consume(10, 0.1) if not record.error())
            return b"".join(got) == text

        wait_until(lambda: has_read(b"a"), lambda: f"the consumer reads the first record: {got}", 60)
        self.move(sorted(self.nodes.keys() - {old.id}), A)
        self.produce("t", "b", idempotent=True)
        wait_until(lambda: has_read(b"ab"), lambda: f"the consumer reads on at the leader: {got}", 60)
