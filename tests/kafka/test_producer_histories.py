"""Idempotent producers outlive outages beyond their time-outs, and topics that are created again. checker.py has the rules."""

import shutil
import time

from client_process import PROGRAMS
from history_case import HistoryCase
from raw_client import UNKNOWN_TOPIC
from test_histories import PRODUCER, ROUNDS


class ProducerHistoryLongTest(HistoryCase):
    may_give_up = True

    def start_librdkafka(self, **settings):
        program = [self.installed("confluent/bin/python"), PROGRAMS / "confluent.py"]
        self.start_producer(program, {**PRODUCER, "enable.idempotence": True, **settings}, idempotent=True)

    def load_until_each_is_acknowledged(self):
        """Each producer stores a new record in each partition."""
        since = len(self.seen.sends)

        def served():
            new = {send.value: send.producer for send in self.seen.sends[since:]}
            acked = {(new[ack.value], ack.place) for ack in self.seen.acks[:] if ack.value in new}
            return len(acked) == len(self.writers) * len(self.places)

        self.load_until(served, "each producer writes to each partition")

    def test_outages_beyond_the_time_outs(self):
        self.kafka_cluster()
        self.add_topic("old", 2, "old")
        self.add_topic("new", 2, "new")
        for number in range(6):
            self.start_librdkafka(**{"message.timeout.ms": 2000 + 300 * number})
        self.load_until_each_is_acknowledged()
        for kills in [False, True, False] * ROUNDS:
            victims, failed = self.random.sample(list(self.nodes.values()), 2), [len(one.failed) for one in self.writers]
            for node in victims:
                node.kill() if kills else node.pause()
            self.load_until(lambda: all(len(one.failed) > before for one, before in zip(self.writers, failed)),
                            "each producer gives a record up")
            for node in victims:
                node.spawn() if kills else node.resume()
            self.load_until(lambda: all(node.ready() for node in victims), "the nodes are back")
            self.load_until_each_is_acknowledged()
        self.check_history()

    def survive_topics_that_are_created_again(self, start_producers):
        """The topic `a` keeps its format, and the others change it."""
        self.kafka_cluster()
        formats = {"a": ("new", "new"), "b": ("old", "new"), "c": ("new", "old")}
        for name, (first, _) in formats.items():
            self.add_topic(name, 2, first)
        start_producers()
        self.load_until_each_is_acknowledged()
        for name, (_, second) in formats.items():
            for producer in self.writers:
                producer.send(name, 20)
            self.tool("topic", "delete", name, "--cluster-id", self.kafka.name, "--timeout-ms", 60_000)
            for node in self.nodes.values():
                self.load_until(lambda: self.try_node(node, lambda client: client.find(name, -1)[0]) == UNKNOWN_TOPIC,
                                f"node {node.id} knows of the deletion")
            self.seen.deleted[name] = time.monotonic()
            self.seen.gapless.discard(name)
            for producer in self.writers:
                producer.send(name, 20)
            self.create_in_format(name, 2, second)
            self.load_until_each_is_acknowledged()
        self.check_history()

    def test_librdkafka_with_topics_that_are_created_again(self):
        def start():
            for records in 1, 3, 10_000:  # Small batches follow each other closely.
                self.start_librdkafka(**{"batch.num.messages": records})

        self.survive_topics_that_are_created_again(start)

    def test_aiokafka_with_topics_that_are_created_again(self):
        program = [self.installed("aiokafka/bin/python"), PROGRAMS / "aio.py"]
        self.survive_topics_that_are_created_again(lambda: self.start_producer(program, {}, idempotent=True))

    def test_kafkajs_with_topics_that_are_created_again(self):
        self.installed("kafkajs")
        program = [shutil.which("node"), PROGRAMS / "kafkajs.js"]
        self.survive_topics_that_are_created_again(lambda: self.start_producer(program, {}, idempotent=True))
