"""The findings of Jepsen's reports on Redpanda 21.10.1 and Bufstream 0.1.0, as scenarios. JEPSEN.md has the list."""

import contextlib

from kafka.protocol.group import JoinGroupRequest, LeaveGroupRequest, SyncGroupRequest
from kafka.protocol.produce import ProduceRequest

from harness.env import free_port, wait_until
from harness.network import Network
from raw_client import MAY_BE_STORED, NOT_LEADER, OLD_EPOCH, batch, fetch_request, produce_request, produced
from raw_transactions import (FENCED, ILLEGAL_GENERATION, INVALID_TXN_STATE, READ_COMMITTED, UNKNOWN_MEMBER, UNSTABLE_OFFSETS,
                              end_of, error_of)
from transaction_case import A, B, TransactionCase


class JepsenTest(TransactionCase):
    def setUp(self):
        super().setUp()
        self.start()

    def old_connection(self):
        client = self.connect(self.nodes[1])
        client.metadata([])
        return client

    def arrive_late(self, client, request):
        with contextlib.suppress(ConnectionError):
            client.ask(request)

    def test_open_transactions_do_not_see_each_other(self):
        one, other = self.producer("one"), self.producer("other")
        first = self.write(one, A, "one")
        self.write(other, B, "other")
        self.assertEqual([self.visible(A), self.visible(B)], [{}, {}])
        self.write(other, A, "other")
        self.do(other.end(True))
        self.assertEqual(self.settled(B), ["other"])
        self.assertEqual(self.visible(A), {})
        self.assertEqual(end_of(self.old_connection(), A, READ_COMMITTED), first)
        self.do(one.end(False))
        self.assert_both_have("other")

    def test_writes_of_transactions_interleave(self):
        one, other = self.producer("one"), self.producer("other")
        for producer, place in (one, A), (other, A), (other, B), (one, B):
            self.write(producer, place, producer.name)
        self.do(one.end(True), other.end(True))
        self.assertEqual([self.settled(A), self.settled(B)], [["one", "other"], ["other", "one"]])

    def test_a_rebalance_within_a_transaction_refuses_its_offsets(self):
        def join():
            joined = self.ask(JoinGroupRequest[1]("g", 600_000, 600_000, "", "test", [("any", b"")]), self.coordinator())
            synced = self.ask(SyncGroupRequest[0]("g", joined.generation_id, joined.member_id, [(joined.member_id, b"")]))
            self.assertEqual((joined.error_code, synced.error_code), (0, 0))
            return joined.generation_id, joined.member_id

        producer, old = self.producer(), join()
        self.do(producer.add_group("g"))
        self.ask(LeaveGroupRequest[0]("g", old[1]))
        new = join()
        self.assertIn(error_of(self.answer_to(producer.offset("g", A, 5, *old))), (UNKNOWN_MEMBER, ILLEGAL_GENERATION))
        self.assertEqual(error_of(self.answer_to(producer.offset("g", A, 5, new[0] + 1, new[1]))), ILLEGAL_GENERATION)
        self.do(producer.offset("g", A, 3, *new), producer.end(True))
        self.assertEqual(self.stable_offset("g", A), 3)

    def test_an_abort_leaves_the_committed_offset(self):
        producer = self.producer()
        for offset, commits in (3, True), (7, False):
            self.do(producer.add_group("g"), producer.offset("g", A, offset))
            self.assertEqual(self.fetch_offset("g", A)[0], UNSTABLE_OFFSETS)
            self.do(producer.end(commits))
            self.assertEqual(self.stable_offset("g", A), 3)

    def test_commits_count_in_each_epoch(self):
        for epoch in range(4):
            producer = self.producer()
            self.transact(producer, f"kept {epoch}")
            self.transact(producer, "aborted", commits=False)
            self.write(producer, A, "left open")
        self.producer()
        self.assertEqual(error_of(self.answer_to(producer.end(True))), FENCED)
        self.assert_both_have(*(f"kept {epoch}" for epoch in range(4)))

    def test_a_time_out_fences_the_producer(self):
        def write_in_time():
            producer = self.producer(timeout_ms=1000)
            self.do(producer.add(A))
            return self.deliver(A, producer.produce(A, "slow")).error == 0 and producer

        producer = wait_until(write_in_time, "a record is stored before the time-out", 60)
        self.assertEqual(self.settled(A), [])
        for request in producer.add(B), producer.end(True):
            self.assertIn(error_of(self.answer_to(request)), (FENCED, OLD_EPOCH))
        self.transact(self.producer(), "next")
        self.assert_both_have("next")

    def test_small_answers_hide_no_record(self):
        producers, wanted = [self.producer(name) for name in "abc"], {}
        for turn in range(3):
            for producer in producers * 2:
                offset = self.write(producer, A, value := producer.name * self.random.randint(1, 300))
                if producer is producers[turn]:
                    wanted[offset] = value
            self.do(*(producer.end(producer is producers[turn]) for producer in producers))
        self.assertEqual(self.settled(A), list(wanted.values()))
        for start in range(max(wanted) + 1):
            for bytes_max in 1, 600:
                self.assertEqual(self.visible(A, offset=start, bytes_max=bytes_max),
                                 {offset: value for offset, value in wanted.items() if offset >= start})

    def test_a_late_end_does_not_end_the_next_transaction(self):
        producer = self.producer()
        for commits in True, False:
            client = self.old_connection()
            self.transact(producer, f"before {commits}", commits)
            self.write(producer, A, f"after {commits}")
            self.arrive_late(client, producer.end(commits))
            self.write(producer, B, f"after {commits}")
            self.do(producer.end(not commits))
        self.assert_both_have("before True", "after False")

    def test_a_late_end_on_a_newer_connection_tears_the_next_transaction(self):
        """It shows the limit of these versions of the protocol: no broker can tell this request from a real one."""
        producer = self.producer()
        self.transact(producer, "first")
        self.write(producer, A, "torn")
        self.do(producer.end(True))  # A proxy repeats the first commit.
        self.write(producer, B, "torn")
        self.do(producer.end(False))
        self.assertEqual([self.settled(A), self.settled(B)], [["first", "torn"], ["first"]])

    def test_late_offsets_do_not_replace_those_of_the_next_transaction(self):
        producer, client = self.producer(), self.old_connection()
        self.do(producer.add_group("g"), producer.offset("g", A, 3), producer.end(True))
        self.do(producer.add_group("g"), producer.offset("g", A, 7))
        self.arrive_late(client, producer.offset("g", A, 3))
        self.do(producer.end(True))
        self.assertEqual(self.stable_offset("g", A), 7)

    def test_a_late_batch_blocks_no_reader(self):
        producer = self.producer()
        self.transact(producer, "aborted", commits=False)
        late = producer.produce(A, "late")
        self.assert_both_have()
        self.assertEqual(self.deliver(A, late).error, INVALID_TXN_STATE)
        self.assert_both_have()
        producer = self.producer()
        self.write(producer, A, "next")
        self.assertEqual(self.deliver(A, late).error, OLD_EPOCH)
        self.do(producer.end(True))
        self.assertEqual(self.settled(A), ["next"])

    def test_consumers_go_on_after_a_restart_without_new_records(self):
        producer = self.producer()
        self.transact(producer, "aborted", commits=False)
        self.transact(producer, "last")
        self.restart(self.nodes[1])
        self.assert_both_have("last")


class JepsenLongTest(TransactionCase):
    def add_network(self):
        self.network = Network(self.nodes)
        self.addCleanup(self.network.close)

    @contextlib.contextmanager
    def cut_off(self, node):
        self.silent = node
        self.network.isolate(node.id)
        yield
        self.network.isolate(None)
        self.silent = None

    def test_a_retry_is_stored_once(self):
        self.start(3)
        producer = self.producer()
        self.do(producer.add(A))
        requests = [producer.produce(A, value) for value in "abc"]
        answers = [self.deliver(A, request) for request in requests]
        for nodes in [], [self.leader(*A)], self.listening():
            self.restart(*nodes)
            self.assertEqual([self.deliver(A, request) for request in requests], answers)
        self.do(producer.end(True))
        self.assertEqual(self.settled(A), list("abc"))

    def test_the_members_change_within_a_transaction(self):
        self.start(3)
        producer = self.producer()
        self.transact(producer, "aborted", commits=False)
        self.write(producer, A, "kept")
        old, port = self.leader(*A), free_port()
        new = self.kafka.join(command="kafka", kafka=f"127.0.0.1:{port}")
        new.kafka_port = port
        self.change("member", "replace", old.id, "--by", new.id, "--timeout-ms=60000")
        self.kafka.forget(old.id)
        self.wait_for_brokers(new, 3)
        self.transfer("t", new)
        self.assertEqual(self.visible(A), {})
        self.write(producer, B, "kept")
        self.do(producer.end(True))
        self.assert_both_have("kept")

    def test_answers_name_the_right_partitions_after_a_crash(self):
        self.start(3)
        self.restart(self.leader(*A))
        self.transfer("t", self.other_than(self.leader(*B)))
        for node in self.listening():
            answer = self.ask(ProduceRequest[7](None, -1, 10_000, [("t", [(index, batch([b"%d" % index])) for index in (1, 7, 0)])]), node)
            self.assertCountEqual([row[0] for row in answer.topics[0][1]], [1, 7, 0])
            for index, error, offset, *_ in answer.topics[0][1]:
                self.assertEqual(offset == -1, error != 0)
                if not error:
                    self.assertEqual(self.visible(("t", index))[offset], str(index))
            answer = self.ask(fetch_request("t", {1: 0, 7: 0, 0: 0}), node)
            self.assertCountEqual([row[0] for row in answer.topics[0][1]], [1, 7, 0])

    def test_a_leader_that_is_cut_off_gives_no_offset(self):
        self.start(3, self.add_network)
        old = self.leader(*A)
        client = self.connect(old)
        with self.cut_off(old):
            client.send(produce_request("t", batch([b"in doubt"])))
            offset = self.produce("t", ["kept"], idempotent=True)
            self.assertFalse(self.connect(old).fetch("t", 0).bytes)
        result = produced(client.receive())
        self.assertIn(result[:2], [(NOT_LEADER, -1), (MAY_BE_STORED, -1)])
        self.transfer("t", old)
        self.assertEqual(self.visible(A), {offset: "kept"})

    def test_not_leader_means_not_stored(self):
        self.start(3, self.add_network)
        old, answers = self.leader(*A), {}
        client = self.connect(old)
        with self.cut_off(old):  # The batch reaches the followers when the leader has given up.
            answers["cut off"] = client.produce("t", batch([b"cut off"]))
        self.transfer("t", self.other_than(old))
        answers["follower"] = client.produce("t", batch([b"follower"]))
        refused = {value for value, answer in answers.items() if answer.error == NOT_LEADER}
        self.assertTrue(refused, answers)
        self.assertFalse(refused.intersection(self.settled(A)), answers)

    def test_the_last_records_are_read_after_each_crash(self):
        self.start(3)
        producer, values = self.producer(), []
        for victims in lambda: [self.coordinator()], lambda: [self.leader(*A)], self.listening:
            nodes = victims()
            values.append(str(len(values)))
            self.transact(producer, values[-1])
            self.restart(*nodes)
            self.assert_both_have(*values)

    def test_a_repeated_commit_succeeds_at_a_new_coordinator(self):
        self.start(3)
        producer = self.producer()
        self.transact(producer, "kept")
        self.coordinator().kill()
        self.do(producer.end(True))
        self.assertEqual(error_of(self.answer_to(producer.end(False))), FENCED)
        self.assert_both_have("kept")

    def test_a_leader_loses_and_regains_its_partition(self):
        self.start(3, self.add_network)
        producer = self.producer()
        for commits in False, True:
            self.write(producer, A, f"before {commits}")
            with self.cut_off(old := self.leader(*A)):
                self.write(producer, B, f"before {commits}")
                self.do(producer.end(commits))
                self.write(producer, A, f"after {commits}")
            self.transfer("t", old)
            self.assertNotIn(f"after {commits}", self.visible(A).values())
            self.write(producer, B, f"after {commits}")
            self.do(producer.end(not commits))
        self.assert_both_have("after False", "before True")

    def test_a_coordinator_serves_again_after_a_pause(self):
        self.start(3)
        producer, state = self.producer(), self.state_group()
        self.write(producer, A, "first")
        old = self.silent = self.coordinator()
        client = self.connect(old)
        client.metadata([])
        old.pause()
        self.write(producer, B, "first")
        self.do(producer.end(True))
        self.write(producer, A, "aborted")
        old.resume()
        self.silent = None
        self.move_leaders(self.kafka, "--group", state, "--to", old.id)
        self.write(producer, B, "aborted")
        with contextlib.suppress(ConnectionError):
            client.ask(producer.end(True))  # the first commit, late
        self.do(producer.end(False))
        self.transact(producer, "second")
        self.assert_both_have("first", "second")

    def test_a_member_leaves_while_its_coordinator_is_down(self):
        self.start(3)
        join = JoinGroupRequest[1]("g", 600_000, 600_000, "", "test", [("any", b"")])
        joined = self.ask_coordinator(join, lambda answer: answer.error_code)
        self.ask_coordinator(SyncGroupRequest[0]("g", joined.generation_id, joined.member_id, []), lambda answer: answer.error_code)
        self.coordinator().kill()
        self.ask_coordinator(LeaveGroupRequest[0]("g", joined.member_id), lambda answer: answer.error_code)
        self.assertEqual(len(self.ask_coordinator(join, lambda answer: answer.error_code).members), 1)
