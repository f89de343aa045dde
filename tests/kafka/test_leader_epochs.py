"""Leader epochs tell consumers that a restore or a recovery has shortened a log, and change nothing else."""

import os
import signal
import struct
import time

from client_process import INSTALLED, PROGRAMS, ClientProcess
from flexible import flexible
from harness.env import wait_until
from harness.placed import ask
from placed_topics import PlacedTopics
from raw_client import LATEST
from state_case import StateCase
from test_racks import answer_in, rack_fetch

Metadata = flexible(3, 9, ([("text",)], "?", "?", "?"),
                    ("i", [("i", "text", "i", "text")], "text", "i",
                     [("h", "text", "?", [("h", "i", "i", "i", ["i"], ["i"], ["i"])], "i")], "i"))
EpochEnd = flexible(23, 4, ("i", [("text", [("i", "i", "i")])]), ("i", [("text", [("h", "i", "i", "q")])]))
ListOffsets = flexible(2, 6, ("i", "b", [("text", [("i", "i", "q")])]), ("i", [("text", [("i", "h", "q", "q", "i")])]))
FENCED, UNKNOWN_EPOCH, NOT_CUT = 74, 75, 2**63 - 1


def epoch_at(client):
    return client.ask(Metadata([("t",)], False, False, False))[4][0][3][0][3]


class Reader(ClientProcess):
    def __init__(self, *arguments):
        self.records = []
        super().__init__(*arguments)

    def note(self, now, word="", *rest):
        if word == "record":
            self.records.append((int(rest[0]), rest[1]))
        return word == "record"


class EpochsCase(StateCase):
    command = "kafka"

    def epoch(self, above=0):
        return wait_until(lambda: (epoch := self.ask_once(self.leader("t"), epoch_at) or 0) > above and epoch,
                          f"the epoch is above {above}", 60)

    def end_of(self, epoch, current=-1):
        """(error, offset)"""
        def attempt():
            error, _, _, end = self.ask(EpochEnd(-1, [("t", [(0, current, epoch)])]), self.leader("t"))[1][0][1][0]
            return error != 6 and (error, end)

        return wait_until(attempt, "the leader answers", 60)

    def start_reader(self, client, python=INSTALLED / "confluent/bin/python", settings=None):
        reader = Reader(client, [python, PROGRAMS / "assigned.py", client, self.bootstrap], None, self.directory, settings or {})
        self.addCleanup(lambda: self.reports.append(reader.report()))
        self.addCleanup(reader.kill)
        return reader

    def expect(self, reader, *runs):
        """Each run is (first offset, values)."""
        records = [record for first, values in runs for record in enumerate(values, first)]
        wait_until(lambda: reader.records[-1:] == records[-1:], lambda: f"{reader.name} reads on after {reader.records}", 90)
        self.assertEqual(reader.records, records)

    def back_up(self):
        self.store = os.path.join(self.directory, "backup")
        self.tool("backup", self.store)

    def restore_in_place(self, name):
        """The new cluster has the old one's address for Kafka's clients."""
        port, second = self.nodes[1].kafka_port, int(time.time())
        wait_until(lambda: int(time.time()) > second, "the second of the last epoch is over")
        node = self.restore(self.store, name, start=False)
        node.kafka_port, node.options["kafka"] = port, f"127.0.0.1:{port}"
        node.start()
        self.wait_for_brokers(node, 1)


class EpochsTest(EpochsCase):
    def test_each_restore_begins_a_higher_epoch_and_fences_the_old_ones(self):
        self.kafka_cluster(1)
        self.create_topic("t")
        self.produce("t", "abc")
        self.back_up()
        epochs = [self.epoch()]
        self.assertEqual(self.end_of(epochs[0], epochs[0]), (0, NOT_CUT))
        for name in "second", "third":
            self.produce("t", "def")
            self.restore_in_place(name)
            self.produce("t", "uvwxyz")
            node, now = self.nodes[1], self.epoch(above=epochs[-1])
            for old in epochs:
                self.assertEqual(answer_in(self.ask(rack_fetch("", 6, epoch=old))).error, FENCED)
                self.assertEqual([self.end_of(old, current) for current in (now, old, now + 1)],
                                 [(0, 3), (FENCED, -1), (UNKNOWN_EPOCH, -1)])
            self.assertEqual(self.end_of(0, now), (0, NOT_CUT), "a position with epoch 0 has none")
            for known in -1, 0, now, now + 1:
                self.assertEqual(struct.unpack_from(">qii", answer_in(self.ask(rack_fetch("", 0, epoch=known))).bytes)[2], now)
            self.assertEqual(self.ask(ListOffsets(-1, 0, [("t", [(0, -1, LATEST)])]))[1][0][1][0][3:], (9, now))
            epochs.append(now)

            node.kill()
            node.start()
            self.assertEqual((self.epoch(), self.end_of(now, now)), (now, (0, NOT_CUT)))
        client = self.connect(node)
        self.assertEqual({epoch_at(client) for _ in range(25)}, {now}, "without its epoch, a client would leave its follower")

    def test_a_recovery_begins_an_epoch_at_the_end_that_the_last_node_has(self):
        cluster = self.kafka_cluster(3, shards=1)
        self.create_topic("t")
        self.produce("t", "abc", idempotent=True)
        before, node = self.epoch(), self.nodes[1]
        cluster.wait_until_equal(groups=(self.group_of("t"), self.state_group()))
        self.assertEqual(node.stop(), 0)
        self.produce("t", "def", idempotent=True)
        self.assertEqual(self.epoch(), before, "elections keep the epoch")
        for number in 2, 3:
            cluster.forget(number)
        self.sluice("recover", "--accept-data-loss", *(f"--{key}={node.options[key]}" for key in ("cluster-id", "data-dir", "segment-bytes")),
                    check=0, timeout_s=60)
        node.start()
        self.produce("t", "uvwxyz", idempotent=True)
        self.assertEqual(self.end_of(before, self.epoch(above=before)), (0, 3))


class PlacedEpochsTest(PlacedTopics, EpochsCase):
    def test_recover_lost_begins_an_epoch_at_the_cut(self):
        cluster = self.kafka_cluster(3, shards=1)
        self.create_topic("t")
        self.add_nodes(2)
        self.move([1, 4, 5], ("t", 0))
        self.produce("t", "abc", idempotent=True)
        before, group = self.epoch(), self.group_of("t")
        end = max(row["commit_index"] for row in cluster.group_status(group).values())
        wait_until(lambda: cluster.group_status(group)[1]["durable_index"] >= end, "node 1 has the records")
        self.nodes[1].kill()
        self.produce("t", "def", idempotent=True)
        for number in 4, 5:
            cluster.forget(number)
        self.nodes[1].start()
        ask(cluster, "recover", "--lost=4,5", "--accept-data-loss")
        self.produce("t", "uvwxyz", idempotent=True)
        self.assertEqual(self.end_of(before, self.epoch(above=before)), (0, 3))


class EpochsLongTest(EpochsCase):
    def setUp(self):
        super().setUp()
        if not (INSTALLED / "confluent").exists():
            self.skipTest("needs tools/install-deps kafka")

    def test_librdkafka_goes_back_to_the_end_of_a_restored_log(self):
        self.kafka_cluster(1)
        self.create_topic("t")
        self.produce("t", "abc")
        self.epoch()
        self.back_up()
        self.produce("t", "def")
        reader, without_check = self.start_reader("librdkafka"), self.start_reader("kafka-python")
        runs = [(0, "abcdef")]
        self.expect(reader, *runs)
        self.expect(without_check, *runs)
        for name, values in ("second", "ghijk"), ("third", "lmnopqr"):
            for client in reader, without_check:
                client.process.send_signal(signal.SIGSTOP)
            self.restore_in_place(name)
            self.produce("t", values)  # The log passes their positions.
            for client in reader, without_check:
                client.process.send_signal(signal.SIGCONT)
            runs.append((3, values))
            self.expect(reader, *runs)
            wait_until(lambda: without_check.records[-1][1] == values[-1], "kafka-python reads on", 90)
