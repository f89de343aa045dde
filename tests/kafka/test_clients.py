"""Clients that others wrote. Each produces, and consumes in a group, while the coordinator and a leader are killed.
A client that asks for a missing feature gets an error at once."""

import shutil
import subprocess
import sys

from client_process import CONFLUENT, PROGRAMS, KcatConsumer, KcatProducer
from harness.env import die_with_parent, seconds, wait_until
from history_case import HistoryCase


class MissingCase(HistoryCase):
    def error_of(self, python, feature):
        """The client has no time-out of its own."""
        self.kafka_cluster(1)
        self.create_topic("t")
        done = subprocess.run([python, PROGRAMS / "unsupported.py", feature, self.bootstrap], capture_output=True, text=True,
                              timeout=seconds(20), preexec_fn=die_with_parent)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout


class MissingTest(MissingCase):
    def test_transactions_with_librdkafka_of_debian(self):
        self.assertIn("Sluice does not support transactions", self.error_of(sys.executable, "transactions"))


class MissingInClientsLongTest(MissingCase):
    def test_transactions_with_librdkafka_2_14(self):
        self.assertIn("Sluice does not support transactions", self.error_of(self.installed("confluent/bin/python"), "transactions"))


class ClientsLongTest(HistoryCase):
    def survive(self, start_producer, start_consumer):
        self.kafka_cluster()
        self.add_topic("orders", 4)
        start_producer()
        start_consumer()
        start_consumer()
        self.load_until(lambda: all(member.count for member in self.members), "both members get records")
        for find in self.find_coordinator, lambda: self.leader("orders", self.random.randrange(4)):
            node = find()
            self.writers[0].send("orders", 50)
            node.kill()
            self.load_until_all_is_served()
            node.spawn()
            self.load_until(node.ready, f"node {node.id} listens")
        self.load_until_all_is_served()
        self.check_history()

    def before_the_consumers_end(self):
        ends = {place: max(log) + 1 for place, log in self.seen.logs.items()}
        wait_until(lambda: self.offsets_of(self.find_coordinator(), "billing") == ends, "the group commits the ends", 30, 0.1)

    def survive_with(self, program, idempotent=True, producer=None, consumer=None):
        self.survive(lambda: self.start_producer(program, producer or {}, idempotent),
                     lambda: self.start_consumer(program, consumer or {}, "billing"))

    def test_kcat(self):
        def kcat(*arguments):
            return ["kcat", "-b", self.all_brokers, "-E", "-X", "log_level=0", *arguments]

        self.survive(
            lambda: self.start_client(KcatProducer, kcat("-P", "-t", "orders", "-K", " ", "-X", "enable.idempotence=true"), {},
                                      idempotent=True),
            lambda: self.start_client(KcatConsumer, kcat("-u", "-f", "record %t %p %o %s\n", "-X", "auto.offset.reset=earliest",
                                                         "-G", "billing", "orders"), {}, group="billing", errors_in_output=True))

    def test_librdkafka_of_debian(self):
        self.survive_with(CONFLUENT, producer={"enable.idempotence": True})

    def test_librdkafka_and_confluent_kafka_2_14(self):
        self.survive_with([self.installed("confluent/bin/python"), PROGRAMS / "confluent.py"],
                          producer={"enable.idempotence": True, "compression.type": "zstd"},
                          consumer={"partition.assignment.strategy": "cooperative-sticky"})

    def test_kafka_python_of_debian(self):
        self.survive_with([sys.executable, PROGRAMS / "kafka_python.py"], idempotent=False)

    def test_kafka_python_2_3(self):
        self.survive_with([self.installed("confluent/bin/python"), PROGRAMS / "kafka_python.py"],
                          producer={"enable_idempotence": True})

    def test_aiokafka(self):
        self.survive_with([self.installed("aiokafka/bin/python"), PROGRAMS / "aio.py"])

    def test_kafkajs(self):
        self.installed("kafkajs")
        self.survive_with([shutil.which("node"), PROGRAMS / "kafkajs.js"])

    def test_sarama(self):
        self.survive_with([self.installed("sarama")])
