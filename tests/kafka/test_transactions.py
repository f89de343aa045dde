"""Transactions with the other features, their refusals, and the requests that describe them. test_jepsen.py has the faults."""

import os
import re
import subprocess

from kafka.protocol.produce import ProduceRequest

import test_full_disk as full_disk
from client_process import PROGRAMS
from flexible import flexible
from harness.env import free_port, wait_until
from heartbeats import FindCoordinator, join_request
from history_case import HistoryCase
from raw_client import INVALID_RECORD, OLD_EPOCH, OLD_FORMAT, UNKNOWN_PRODUCER, UNKNOWN_TOPIC, batch, produce_request, produced
from raw_transactions import (FENCED, ILLEGAL_GENERATION, INVALID_TXN_STATE, UNKNOWN_MEMBER, UNSTABLE_OFFSETS, AddPartitionsToTxn,
                              InitProducerId, Requests, error_of)
from state_case import DeleteRecords
from test_access import PASSWORD, TOPIC_FORBIDDEN, AccessCase
from test_tools import Metadata
from transaction_case import A, B, TransactionCase

GROUP_FORBIDDEN, INVALID_REQUEST, WRONG_PRODUCER, WRONG_TIMEOUT, ID_FORBIDDEN, NOT_ATTEMPTED, NO_SUCH_ID = 30, 42, 49, 50, 53, 55, 105
STORAGE_ERROR = 56
DescribeProducers = flexible(61, 0, ([("text", ["i"])],), ("i", [("text", [("i", "h", "text", [("q", "i", "i", "q", "i", "q")])])]))
DescribeTransactions = flexible(65, 0, (["text"],), ("i", [("h", "text", "text", "i", "q", "q", "h", [("text", ["i"])])]))
ListTransactions = flexible(66, 1, (["text"], ["q"], "q"), ("i", "h", ["text"], [("text", "q", "text")]))


class TransactionsTest(TransactionCase):
    def start_with_metrics(self):
        self.start(before=lambda: self.nodes[1].options.update(metrics=f"127.0.0.1:{free_port()}"))

    def metric(self, name):
        found = wait_until(lambda: re.search(rf"^sluice_kafka_{name} (\S+)$", self.page(self.nodes[1], "/metrics"), re.M), name)
        return float(found[1])

    def test_librdkafka_fences_an_older_producer_and_commits(self):
        self.start(3)
        zombie = self.producer("app")
        self.write(zombie, A, "aborted")
        self.kcat("-P", "-t", "t", "-p", 0, "-X", "transactional.id=app", stdin=b"one\ntwo\n")
        self.assertEqual(self.deliver(A, zombie.produce(A, "late")).error, OLD_EPOCH)
        self.assertEqual(error_of(self.answer_to(zombie.end(True))), FENCED)
        self.assertEqual((self.settled(A), self.consume("t")), (["one", "two"],) * 2)
        self.assertEqual(self.consume("t", "-X", "isolation.level=read_uncommitted"), ["aborted", "one", "two"])

    def test_only_the_metadata_for_producers_keeps_a_lost_node(self):
        def brokers(topics):
            return {broker[0] for broker in self.ask(Metadata(topics, False, False), self.coordinator())[1]}

        self.start(3)
        self.other_than(self.coordinator()).kill()
        for node in self.listening():
            self.wait_for_brokers(node, 2)
        living, named = {node.id for node in self.listening()}, [(bytes(16), "t")]
        self.assertEqual(brokers(named), living)
        self.transact(self.producer(), "one")
        self.assertEqual((brokers(named), brokers([])), (set(self.nodes), living))

    def test_an_open_transaction_is_described_and_outlasts_a_restart(self):
        self.start_with_metrics()
        done, busy = self.producer("done"), self.producer("busy")
        self.transact(done, "a")
        self.assert_both_have("a")
        wait_until(lambda: self.metric("transactions_open") == 0, "the coordinator has heard of the markers")
        self.write(busy, B, "b")
        rows = [("busy", busy.life[0], "Ongoing"), ("done", done.life[0], "CompleteCommit")]
        self.assertEqual(self.ask(ListTransactions([], [], -1))[1:], (0, [], rows))
        self.assertEqual(self.ask(ListTransactions(["Ongoing", "Odd"], [], -1))[2:], (["Odd"], rows[:1]))
        self.assertEqual(self.ask(ListTransactions([], [done.life[0]], -1))[3], rows[1:])
        self.assertEqual(self.ask(ListTransactions([], [], 600_000))[3], [])
        found, missing = self.ask(DescribeTransactions(["busy", "other"]))[1]
        self.assertEqual((found[:4], found[5:], missing[0]), ((0, "busy", "Ongoing", 600_000), (*busy.life, [("t", [1])]), NO_SUCH_ID))
        known, unknown = self.ask(DescribeProducers([("t", [1, 2])]))[1][0][1]
        self.assertEqual([(*row[:3], row[5]) for row in known[3]], [(*done.life, 0, -1), (*busy.life, 0, 2)])
        self.assertEqual(unknown[1], UNKNOWN_TOPIC)
        self.restart(self.nodes[1])
        self.assertEqual((self.metric("transactions_open"), self.metric("transactional_ids")), (1, 2))
        self.assertGreater(self.metric("transaction_oldest_seconds"), 0)
        self.do(busy.end(True))
        self.assertEqual(self.settled(B), ["a", "b"])
        wait_until(lambda: self.metric("transaction_oldest_seconds") == 0, "no transaction is open")

    def test_wrong_requests_store_nothing(self):
        self.start()
        self.tool("topic", "create", "old", "--topic-format=old")
        for name, timeout_ms, error in (("", 1, INVALID_REQUEST), ("x" * 1025, 1, INVALID_REQUEST), ("p", 0, WRONG_TIMEOUT),
                                        ("p", 3_600_001, WRONG_TIMEOUT)):
            self.assertEqual(error_of(self.answer_to(InitProducerId(name, timeout_ms))), error)
        producer = self.producer()
        answer = self.answer_to(AddPartitionsToTxn("p", *producer.life, [("t", [0, 2]), ("old", [0])]))
        self.assertEqual(answer[1], [("t", [(0, NOT_ATTEMPTED), (2, UNKNOWN_TOPIC)]), ("old", [(0, OLD_FORMAT)])])
        for request, error in (producer.end(True), FENCED), (producer.offset("g", A, 1), ILLEGAL_GENERATION):
            self.assertEqual(error_of(self.answer_to(request)), error)
        request = producer.produce(A, "once")
        self.assertEqual(self.deliver(A, request).error, INVALID_TXN_STATE)
        self.do(producer.add(A))
        for name, error in (None, INVALID_RECORD), ("other", WRONG_PRODUCER):
            self.assertEqual(self.deliver(A, ProduceRequest[7](name, -1, 10_000, request.topics)).error, error)
        self.assertEqual(self.deliver(A, request)[:2], (0, 0))
        self.do(producer.end(True))
        self.assertEqual(error_of(self.answer_to(producer.end(False))), FENCED)
        self.assertEqual(self.settled(A), ["once"])

    def test_a_forgotten_producer_is_not_told_to_repeat_its_sequences(self):
        """Java does so if its last record lies before the start of the log."""
        self.start()
        producer, node = self.producer(), self.nodes[1]
        self.transact(producer, "first")
        for other in range(1, 101):
            self.assertEqual(self.deliver(A, produce_request("t", batch([b""], other, 0, 0))).error, 0)
        self.assertEqual(self.ask(DeleteRecords([("t", [(0, -1)])], 30_000)).topics[0][1][0][2], 0)
        group = self.group_of("t")
        wait_until(lambda: self.kafka.group_status(group)[1]["first_index"] > 200, "the log is trimmed")
        node.options["producers-max"] = 1
        self.assertEqual(node.stop(), 0)
        node.start()
        self.do(producer.add(A))
        self.assertEqual(self.deliver(A, producer.produce(A, "second")), (UNKNOWN_PRODUCER, -1, 0))

    def test_a_weak_fsync_policy_refuses_them_and_says_why(self):
        self.start(before=lambda: self.nodes[1].options.update(fsync="never"))
        error, why = self.ask(FindCoordinator(1, ["p"]))[1][0][4:]
        self.assertEqual(error, ID_FORBIDDEN)
        self.assertRegex(why, "^transactions need nodes with --fsync always.*flush.messages=1")
        self.assertEqual(error_of(self.answer_to(InitProducerId("p", 1000))), ID_FORBIDDEN)

    def test_offsets_need_the_epoch_of_a_member_under_kip_848(self):
        self.start()
        epoch = self.ask_coordinator(join_request("g", "m", ["t"]), lambda answer: answer.error).epoch
        producer = self.producer()
        self.do(producer.add_group("g"))
        for member, error in ((epoch - 1, "m"), ILLEGAL_GENERATION), ((epoch, "other"), UNKNOWN_MEMBER), ((epoch, "m"), 0):
            self.assertEqual(error_of(self.answer_to(producer.offset("g", A, 7, *member))), error)
        self.do(producer.offset("g", B, 8))
        self.assertEqual((self.fetch_offset("g", A), self.committed("g")), ((UNSTABLE_OFFSETS, -1), {}))
        self.do(producer.end(True))
        self.assertEqual((self.stable_offset("g", A), self.stable_offset("g", B)), (7, 8))

    def test_aborted_ranges_go_with_their_records_and_deletions_hang_nothing(self):
        self.start_with_metrics()
        self.create_topic("u")
        producer = self.producer()
        self.transact(producer, "aborted", commits=False)
        self.write(producer, A, "deleted")
        start = self.write(producer, A, "aborted, and the first")
        self.write(producer, ("u", 0), "in a deleted topic")
        self.assertEqual(self.ask(DeleteRecords([("t", [(0, start)])], 30_000)).topics[0][1][0][1:], (start, 0))
        self.change("topic", "delete", "u")
        self.do(producer.end(False))
        self.transact(producer, "kept")
        wait_until(lambda: self.metric("transactions_open") == 0 and self.metric("aborted_ranges") == 2, "one of three ranges is gone")
        self.assertEqual(self.consume("t"), ["kept"] * 2)
        self.change("topic", "configure", "t", "--set", "retention.ms=1000")
        wait_until(lambda: self.metric("aborted_ranges") == 0, "retention has taken the others", 60)
        self.assertLessEqual(set(self.consume("t")), {"kept"})

    def test_transactions_end_on_a_full_disk(self):
        try:
            full_disk._enter_mount_namespace()
        except OSError as error:
            self.skipTest(f"no mount namespace may be made here: {error}")
        node = self.kafka_cluster(1, start=False, shards=1).nodes[1]
        os.mkdir(disk := node.directory + ".disk")
        if complaint := full_disk.mount_tmpfs(disk, "", 120 << 20):
            self.skipTest(complaint)
        self.addCleanup(full_disk._run, "umount", "-l", disk)
        node.directory = node.options["data-dir"] = disk + "/data"
        node.start()
        self.wait_until_ready(node)
        self.create_topic("t")
        self.create_topic("filler")
        first, second = self.producer("first"), self.producer("second")
        self.write(first, A, "aborted")
        self.write(second, A, "committed")

        def produces(size, count):
            return self.kcat("-P", "-t", "filler", "-X", "message.timeout.ms=1000", stdin=(b"x" * size + b"\n") * count,
                             check=None).returncode == 0
        wait_until(lambda: not produces(100_000, 100) and "FULL" in self.tool("status", check=None) and not produces(1, 1), "the disk is full", 90)
        third = self.producer("third")
        self.do(third.add(A))
        self.assertEqual(self.deliver(A, third.produce(A, "its epoch finds no room")).error, STORAGE_ERROR)
        self.do(first.end(False), second.end(True), third.end(False))
        self.assertEqual(self.settled(A), ["committed"])


class LostCoordinatorLongTest(TransactionCase):
    installed = HistoryCase.installed

    def test_an_idle_producer_of_librdkafka_finds_the_next_one(self):
        def transact(number):
            producer.stdin.write(b"%d\n" % number)
            wait_until(lambda: self.fetch_offset("g", B) == (0, number), f"transaction {number} is complete", 60, 0.1)

        command = [self.installed("confluent/bin/python"), PROGRAMS / "idle_transactions.py"]
        self.start(3)
        producer = self.enterContext(subprocess.Popen([*command, ",".join(node.options["kafka"] for node in self.listening())],
                                                      stdin=subprocess.PIPE, bufsize=0))
        self.addCleanup(producer.kill)
        transact(1)
        for number in 2, 3, 4:
            (lost := self.coordinator()).kill()
            self.coordinator()
            transact(number)
            lost.start()
            self.wait_for_brokers(lost, 3)
        self.assertEqual(self.settled(A), ["1", "2", "3", "4"])


class TransactionRightsTest(AccessCase):
    def user(self, name):
        self.certificate(name)
        self.admin("user", "add", name, "--new-password-file", self.password_file(PASSWORD), "--rights", "read,append",
                   "--on-topics", "new", "--on-consumer-groups", name, "--on-transactional-ids", name)
        return self.raw(name)

    def test_only_the_owner_of_an_id_uses_and_sees_it(self):
        self.secure_node()
        self.admin("topic", "create", "new", "--topic-format=new")
        owner, other, place = self.user("owner"), self.user("other"), ("new", 0)
        wait_until(lambda: owner.find("new", -1)[0] == 0, "the partition has a leader")
        producer = Requests("owner", *owner.ask(InitProducerId("owner", 600_000))[2:])
        self.assertEqual(error_of(owner.ask(producer.add(place))), 0)
        for request, error in ((producer.add(("wages", 0)), TOPIC_FORBIDDEN), (producer.offset("owner", ("wages", 0), 1), TOPIC_FORBIDDEN),
                               (producer.add_group("other"), GROUP_FORBIDDEN), (producer.offset("other", place, 1), GROUP_FORBIDDEN)):
            self.assertEqual(error_of(owner.ask(request)), error)
        for request in (InitProducerId("owner", 1000), producer.add(place), producer.add_group("other"),
                        producer.offset("other", place, 1), producer.end(False)):
            self.assertEqual(error_of(other.ask(request)), ID_FORBIDDEN)
        request = producer.produce(place, "x")
        self.assertEqual([produced(client.ask(request)).error for client in (other, owner)], [ID_FORBIDDEN, 0])
        self.assertEqual([client.ask(DescribeTransactions(["owner"]))[1][0][0] for client in (other, owner)], [ID_FORBIDDEN, 0])
        self.assertEqual([len(client.ask(ListTransactions([], [], -1))[3]) for client in (other, owner)], [0, 1])
        self.assertEqual(other.ask(DescribeProducers([("wages", [0])]))[1][0][1][0][1], TOPIC_FORBIDDEN)
        self.assertEqual(error_of(owner.ask(producer.end(True))), 0)
