"""Consumer groups whose members change their protocol, lose their sessions, or read a topic that is created again."""

import json
import shutil
import signal
import sys
import time

from client_process import CONFLUENT, PROGRAMS
from harness.env import seconds, wait_until
from harness.node import STEADY
from heartbeats import ListGroups
from history_case import HistoryCase
from state_case import StateCase


class GroupHistoryCase(HistoryCase, StateCase):
    command = "kafka"

    def setUp(self):
        super().setUp()
        self.confluent = [self.installed("confluent/bin/python"), PROGRAMS / "confluent.py"]

    def start_new_member(self):
        return self.start_consumer(self.confluent, {"group.protocol": "consumer"}, "g")

    def start_writer(self):
        return self.start_producer(self.confluent, {"enable.idempotence": True}, idempotent=True)

    def owners(self):
        return [log["owner"] for log in json.loads(self.tool("consumer", "describe", "g", "--json"))["logs"]]

    def before_the_consumers_end(self):
        self.note_final_offsets("g")


class ProtocolSwitchLongTest(GroupHistoryCase):
    def settle(self, kind):
        """Returns when the group has this type, and each member gets new records."""
        def is_stable():
            listed = self.try_node(self.find_coordinator(), lambda client: client.ask(ListGroups([], [])))
            return listed and listed[2] == [("g", "consumer", "Stable", kind)]

        counts = {member: member.count for member in self.members}
        self.load_until(lambda: all(member.count > count for member, count in counts.items()), "each member gets records")
        self.load_until(lambda: is_stable() and all(owners := self.owners()) and len(set(owners)) == len(self.members),
                        f"the group is a stable {kind} group")
        self.load_until_all_is_served()

    def switch_and_return(self, program, settings=None, size=1):
        self.kafka_cluster(size, kafka_session_timeout_ms=int(seconds(45) * 1000), **(STEADY if size == 1 else {}))
        self.add_topic("orders", 4)
        if size == 1:  # Otherwise the coordinator can move at any time, and so fail the last commit of a member.
            self.seen.orderly.add("g")
        self.start_writer()

        def start_classic():
            self.start_consumer(program, settings or {}, "g")

        for _ in range(2):
            start_classic()
            self.settle("classic")
        steps = (self.start_new_member, "consumer"), (self.start_new_member, "consumer"), \
            (start_classic, "consumer"), (start_classic, "classic")
        for number, (start, kind) in enumerate(steps):
            self.members.pop(0).finish()
            start()
            self.settle(kind)
            if number == 0:
                if size == 1:
                    self.wait_until_all_is_committed()
                node = self.find_coordinator()
                node.kill()
                if size > 1:
                    self.load_until_all_is_served()
                node.spawn()
                self.load_until(node.ready, f"node {node.id} listens")
                self.wait_until_each_member_commits()
        self.check_history()

    def wait_until_all_is_committed(self):
        """Some clients give their partitions up without a commit while their coordinator is down."""
        def has_all():
            acks = self.seen.acks[:]
            offsets = self.offsets_of(self.find_coordinator(), "g") or {}
            return len(acks) == len(self.seen.sends) and all(offsets.get(ack.place, -1) > ack.offset for ack in acks)

        wait_until(has_all, "the members commit all records", 60, 0.1)

    def wait_until_each_member_commits(self):
        """So all have found the new coordinator."""
        self.load_until_all_is_served()
        read = {read.place: read.offset for read in self.seen.reads[:] if read.place}

        def has_all():
            offsets = self.offsets_of(self.find_coordinator(), "g") or {}
            return all(offsets.get(place, -1) > offset for place, offset in read.items())

        self.load_until(has_all, "the members commit")

    def test_eager_librdkafka(self):
        self.switch_and_return(self.confluent)

    def test_cooperative_librdkafka(self):
        self.switch_and_return(self.confluent, {"partition.assignment.strategy": "cooperative-sticky"})

    def test_cooperative_librdkafka_on_three_nodes(self):
        self.switch_and_return(self.confluent, {"partition.assignment.strategy": "cooperative-sticky"}, size=3)

    def test_librdkafka_of_debian(self):
        self.switch_and_return(CONFLUENT)

    def test_kafka_python_of_debian(self):
        self.switch_and_return([sys.executable, PROGRAMS / "kafka_python.py"])

    def test_kafka_python_2_3(self):
        # By default it waits for a restarted node for up to 30 s, which is longer than its session.
        self.switch_and_return([self.confluent[0], PROGRAMS / "kafka_python.py"], {"reconnect_backoff_max_ms": 1000})

    def test_aiokafka(self):
        self.switch_and_return([self.installed("aiokafka/bin/python"), PROGRAMS / "aio.py"])

    def test_kafkajs(self):
        self.installed("kafkajs")
        self.switch_and_return([shutil.which("node"), PROGRAMS / "kafkajs.js"])

    def test_sarama(self):
        self.switch_and_return([self.installed("sarama")])


class NewProtocolLongTest(GroupHistoryCase):
    def test_a_member_whose_session_has_ended_reads_and_commits_again(self):
        self.kafka_cluster(1, kafka_session_timeout_ms=int(seconds(6) * 1000), **STEADY)
        self.add_topic("orders", 2)
        self.start_writer()
        member = self.start_new_member()
        self.load_until(lambda: len(self.committed("g")) == 2, "the member commits")
        member.process.send_signal(signal.SIGSTOP)
        self.load_until(lambda: not any(self.owners()), "its session ends")
        member.process.send_signal(signal.SIGCONT)
        self.load_until(lambda: all(self.owners()), "it is back")
        self.load_until_all_is_served()
        self.check_history()

    def test_a_member_gets_all_records_of_a_topic_that_is_created_again(self):
        self.kafka_cluster(1, kafka_session_timeout_ms=int(seconds(45) * 1000), **STEADY)
        self.add_topic("orders", 2)
        writer, member = self.start_writer(), self.start_new_member()
        self.load_until_all_is_served()
        self.writers.pop().finish()
        wait_until(lambda: member.count >= len(writer.sent), "the member has all old records", 60)

        member.process.send_signal(signal.SIGSTOP)  # so it sends no heartbeat, and its position is valid when it goes on
        self.tool("topic", "delete", "orders", "--cluster-id", self.kafka.name)
        self.seen.deleted["orders"] = time.monotonic()
        self.create_topic("orders", 2)
        again = self.start_writer()
        self.load_until(lambda: len(again.acked) > 3 * len(writer.sent) + 20, "the new topic is longer than the old one")
        member.process.send_signal(signal.SIGCONT)
        first = set(again.sent[:10])
        self.load_until(lambda: first <= {read.value for read in self.seen.reads[:]}, "the member gets the first new records")
        self.check_history()
