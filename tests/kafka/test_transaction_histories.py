"""Loops that read, process and write in transactions, under faults. transaction_checker.py has the rules."""

import collections
import contextlib
import random
import shutil
import signal
import sys
import time

import late_requests as late
from client_process import PROGRAMS
from harness.env import seconds, wait_until
from harness.network import Network
from history_case import HistoryCase
from node_faults import NodeFaults
from raw_transactions import is_stable
from test_histories import CONSUMER, PRODUCER, ROUNDS
from transaction_checker import ABORTED, COMMITTED, Checker, History
from transaction_workers import GAVE_UP, Worker, record_of


class LoopsCase(NodeFaults, HistoryCase):
    command = "kafka"
    librdkafka, kafkajs = [sys.executable, PROGRAMS / "transactions.py"], None

    def start(self, timeout_s=5, delays=False):
        cluster = self.kafka_cluster(start=False, busy_poll_us=0)
        self.network = Network(self.nodes)
        self.addCleanup(self.network.close)
        if delays:
            self.late = late.LateRequests(self.nodes, random.Random(self.random.random()))
            self.addCleanup(self.late.close)
        cluster.start()
        for node in self.nodes.values():
            self.wait_for_brokers(node, 3)
            self.wait_until_ready(node)
        self.add_topic("in", 2, "new")
        self.add_topic("out", 2, "new")
        self.add_topic("table", 2, "new", cleanup_policy="compact", max_compaction_lag_ms=500)
        self.noted, self.workers = History(compacted={"table"}), {}
        self.settings = {"producer": {**PRODUCER, "transaction.timeout.ms": int(seconds(timeout_s * 1000))},
                         "consumer": {**CONSUMER, "heartbeat.interval.ms": 500}}
        self.start_worker(self.librdkafka, "source", "source")
        self.start_worker([sys.executable, PROGRAMS.parent / "raw_producer.py"], "source", "kip-890")
        self.start_worker(self.librdkafka, "watch", "watcher")
        for name in "first", "second":
            self.start_worker(self.librdkafka, "process", name, "librdkafka")
        if self.kafkajs:
            self.start_worker(self.kafkajs, "process", "js", "kafkajs")
            self.start_worker(self.kafkajs, "watch", "js-watcher")
        self.serve()

    def start_worker(self, program, role, producer, group=None):
        self.started += 1
        worker = self.workers[producer] = Worker(f"{producer}{self.started}", self.noted, self.directory, self.settings,
                                                 program, role, self.all_brokers, producer, group)
        if group:
            self.noted.inputs[group] = "in"
        self.addCleanup(lambda: self.reports.append(worker.report()))
        self.addCleanup(worker.kill)

    def replace(self, worker):
        worker.kill()
        self.start_worker(worker.program, worker.role, worker.producer, worker.group)

    def load_until(self, condition, what):
        def step():
            for worker in list(self.workers.values()):
                if worker.process.poll() is not None:
                    self.assertEqual(worker.process.returncode, GAVE_UP, worker.name)
                    self.replace(worker)
            return condition()

        return wait_until(step, what, 90, pause_s=0.1)

    def serve(self):
        """New transactions reach a reader in each partition. kafkajs can wait long for a silent node, so its group only
        has to work while all nodes do."""
        first, position = len(self.noted.transactions), len(self.noted.reads)
        is_whole = self.network.isolated is None and all(node.running() and not node.is_paused() for node in self.nodes.values())

        def missing():
            got = {read.record.name for read in self.noted.reads[position:]}
            done = {part for one in self.noted.transactions[first:] for write in one.writes[:] if write.name in got
                    for part in (one.group, write.place)}
            return {*self.places, *(self.noted.inputs if is_whole else ())} - done

        self.load_until(lambda: not missing(), lambda: f"new transactions are read; missing: {missing()}")

    # --- more faults ---------------------------------------------------------------------------

    def kill_producers(self):
        for worker in self.random.sample([one for one in self.workers.values() if one.role != "watch"], 2):
            self.replace(worker)

    def pause_processor(self):
        """It loses its partitions, usually within a transaction, and then goes on with its old inputs."""
        def busy():
            return next((one for one in self.workers.values() if one.group == "librdkafka" and one.open and not one.open.answer), None)

        worker = self.load_until(busy, "a transaction is open")
        worker.process.send_signal(signal.SIGSTOP)
        since, position = time.monotonic(), len(self.noted.reads)

        def taken_over():
            others = {one.name for one in self.workers.values() if one.group == worker.group and one is not worker}
            return len({read.record.place for read in self.noted.reads[position:] if read.reader in others and read.time > since}) == 2

        self.load_until(lambda: taken_over() or worker.process.poll() is not None, "the other member has both partitions")
        self.serve()
        worker.process.send_signal(signal.SIGCONT)

    def delay_requests(self):
        self.late.delay([late.ADD_PARTITIONS, late.ADD_OFFSETS, *[late.PRODUCE, late.TXN_OFFSET_COMMIT, late.END_TXN, late.END_TXN] * 2])
        self.load_until(lambda: not self.late.undelivered, "the late requests have arrived")

    def move_leader(self):
        topic, partition = self.random.choice(self.places)
        self.move_leaders(self.kafka, "--group", self.group_of(topic, partition), "--to", self.random.choice(list(self.nodes)))

    # --- the end -------------------------------------------------------------------------------

    def read_topic(self, topic):
        lines = self.consume(topic, "-X", "isolation.level=read_committed", "-f", r"%t %p %o %h\n")
        return [record_of(*line.replace("name=", "").split()) for line in lines]

    def read_when_stable(self, topic):
        for place in (topic, 0), (topic, 1):
            self.load_until(lambda: self.try_node(self.leader(*place), lambda client: is_stable(client, place)),
                            f"{place} has no open transaction")
        return self.read_topic(topic)

    def has_compacted(self):
        earlier = {read.record for read in self.noted.reads[:] if read.record.place[0] == "table"}
        now = set(self.read_topic("table"))
        ends = {record.place: record.offset for record in sorted(now)}
        return len({record.place for record in earlier - now if record.offset < ends.get(record.place, 0)}) == 2

    def has_processed(self, group, inputs):
        offsets = self.offsets_of(self.find_coordinator(), group) or {}
        return all(offsets.get(record.place, 0) > record.offset for record in inputs)

    def finish(self):
        noted = self.noted
        self.load_until(lambda: any(one.answer == ABORTED and one.group for one in noted.transactions[:]), "an abort")
        self.load_until(self.has_compacted, "both partitions are compacted")
        first = len(noted.transactions)
        self.load_until(lambda: any(one.answer == COMMITTED and one.producer == "kip-890" for one in noted.transactions[first:]),
                        "a commit under KIP-890")
        for name in "source", "kip-890":
            self.workers.pop(name).kill()  # Only the time-out can end its transaction.
        noted.logs = self.read_when_stable("in")
        for group in noted.inputs:
            self.load_until(lambda: self.has_processed(group, noted.logs), f"{group} has committed all inputs")
        for name in [name for name, worker in self.workers.items() if worker.group]:
            self.workers.pop(name).kill()
        noted.logs += self.read_when_stable("out") + self.read_when_stable("table")
        last = {record.place: record for record in sorted(noted.logs)}.values()
        with contextlib.suppress(AssertionError):  # The checker says what is missing.
            self.load_until(lambda: {(worker.name, record) for worker in self.workers.values() for record in last} <=
                            {(read.reader, read.record) for read in noted.reads[:]}, "the watchers reach the ends")
        for worker in self.workers.values():
            worker.assert_running()
            worker.kill()
            noted.watchers.add(worker.name)
        mistakes = Checker(noted).mistakes()
        self.assertFalse(mistakes, {rule: (len(found), found[:5]) for rule, found in mistakes.items()})
        answers = collections.Counter(one.answer for one in noted.transactions)
        print(f"{answers[COMMITTED]} commits, {answers[ABORTED]} aborts, {answers[None]} without an answer;",
              f"{len(noted.reads)} reads; {self.started} processes")


class LoopsTest(LoopsCase):
    def test_one_fault_of_a_node(self):
        self.start()
        self.suffer([self.random.choice([self.kill, self.pause, self.partition])])
        self.finish()


class LoopsLongTest(LoopsCase):
    def setUp(self):
        super().setUp()
        self.installed("kafkajs")
        self.librdkafka = [self.installed("confluent/bin/python"), PROGRAMS / "transactions.py"]
        self.kafkajs = [shutil.which("node"), PROGRAMS / "transactions.js"]

    def test_faults_of_nodes(self):
        self.start()
        self.suffer([self.kill, self.pause, self.partition, self.kill_all, *[self.move_leader] * 3] * ROUNDS)
        self.finish()

    def test_faults_of_clients_with_a_short_time_out(self):
        self.start(timeout_s=2)
        self.suffer([self.kill, *[self.kill_producers, self.pause_processor] * 2] * ROUNDS)
        self.finish()

    def test_late_requests(self):
        self.start(delays=True)
        self.suffer([self.move_leader, *[self.delay_requests] * 3] * ROUNDS)
        self.finish()
