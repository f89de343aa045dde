"""Transactions after `sluice restore`, `sluice recover` and `sluice salvage`."""

import os
import shutil
from pathlib import Path

from harness.damage import SMALL, find, overwrite
from harness.env import free_port, wait_until
from raw_transactions import FENCED, error_of
from transaction_case import A, B, TransactionCase


class TransactionRestoreTest(TransactionCase):
    def last_index(self, group):
        return self.kafka.group_status(group)[1]["commit_index"]

    def go_alone(self, command, *options):
        node = self.nodes[1]
        done = self.sluice(command, "--accept-data-loss", "--cluster-id", self.kafka.name, "--data-dir", node.directory, *options, check=0)
        node.start()
        self.assertNotIn("not checked", done.stderr.decode())
        return done.stdout.decode()

    def test_each_is_whole_or_absent_wherever_the_logs_end(self):
        self.start()
        self.create_topic("input")
        self.produce("input", "ab")
        producer, source, groups = self.producer(), ("input", 0), (self.state_group(), self.group_of(*B))
        self.transact(producer, "aborted", commits=False)
        self.do(producer.add_group("g"), producer.offset("g", source, 1))
        self.transact(producer, "first")
        self.assert_both_have("first")
        state_cut, log_cut = (["--to-index", f"{group}={self.last_index(group)}"] for group in groups)
        producer = self.producer("unknown to the earlier state")
        self.do(producer.add_group("g"), producer.offset("g", source, 2))
        self.transact(producer, "second")
        producer = self.producer()
        for place in A, B:
            self.write(producer, place, "open")
        self.assertEqual(self.stable_offset("g", source), 2)
        self.tool("backup", store := os.path.join(self.directory, "backup"))

        for name, options, values in ("all", [], ["first", "second"]), ("state", state_cut, ["first"]), ("log", log_cut, ["first"]):
            node = self.restore(store, name, *options)
            self.assertEqual(error_of(self.answer_to(producer.end(True))), FENCED)
            self.transact(self.producer(), "new")
            self.assert_both_have(*values, "new")
            self.assertEqual(self.consume("t", "-p", 0), [*values, "new"])
            self.assertEqual(self.stable_offset("g", source), len(values))
            self.assertEqual("is undone: partition 1 of topic t lacks records" in node.log(), name == "log")

        self.restore(store, "without", "--except", groups[1])
        self.producer()  # it waits for the abort, also in the partition that is left out
        self.assertEqual(self.settled(A), ["first", "second"])

    def test_it_names_a_base_that_keeps_an_undone_commit(self):
        self.start()
        self.create_topic("table", cleanup_policy="compact", max_compaction_lag_ms=1)
        producer, table = self.producer(), ("table", 0)
        for value in "first", "second":
            self.settled(B)
            cut = f"{self.group_of(*B)}={self.last_index(self.group_of(*B))}"
            self.write(producer, table, value)
            self.transact(producer, value)
        wait_until(lambda: self.settled(table) == ["second"], "the first value is gone", 60, 0.2)
        self.tool("backup", store := os.path.join(self.directory, "backup"))
        node = self.restore(store, "cut", "--to-index", cut)
        self.assert_both_have("first")
        node.wait_for_log("may be torn: partition 0 of topic table is compacted, and may keep their values from offset 2 on")

    def restore_before(self, deletion, place=A, status=0, **options):
        """Restores one partition to its present end, and the state to a moment at which it has forgotten those records."""
        group, store = self.group_of(*place), os.path.join(self.directory, "backup")
        self.tool("backup", store)
        # The backup names the cut: a compaction pass can trim an index that was read before the run.
        rows = [line.split() for line in self.sluice("restore", store, "--check", check=0).stdout.decode().splitlines()]
        cut = next(f"{group}={row[2]}" for row in rows if row[:1] == [str(group)])
        deletion()
        wait_until(lambda: self.aborted_ranges() == 0, "the state has dropped its aborted ranges", 60, 0.2)
        self.tool("backup", store, check=status)
        return self.restore(store, "earlier", "--to-index", cut, **options)

    def aborted_ranges(self):
        lines = self.page(self.nodes[1], "/metrics").splitlines()
        return next(float(line.split()[1]) for line in lines if line.startswith("sluice_kafka_aborted_ranges "))

    def start_with_outcomes(self, topic="t", **configs):
        """Returns a producer whose transaction is open."""
        self.kafka_cluster(1, shards=2, metrics=f"127.0.0.1:{free_port()}")
        self.create_topic(topic, **configs)
        producer = self.producer()
        for value in "first", "aborted", "second", "aborted again":
            self.write(producer, A, value)
            self.do(producer.end("aborted" not in value))
        self.write(producer, A, "open")
        wait_until(lambda: self.aborted_ranges() == 2, "the state has the aborted ranges")
        return producer

    def assert_all_readers_get(self, *values):
        self.assertEqual(self.settled(A), list(values))
        self.assertEqual(self.consume("t", "-p", 0), list(values))
        self.assertEqual(self.tool("read", "--topic", "t").splitlines(), list(values))

    def test_records_that_retention_has_deleted_are_back_with_their_outcomes(self):
        producer = self.start_with_outcomes()

        def expire():
            self.do(producer.end(False))
            self.settled(A)
            self.change("topic", "configure", "t", "--set=retention.ms=1")
            wait_until(lambda: self.aborted_ranges() == 0, "the records have expired", 60, 0.2)
            self.change("topic", "configure", "t", "--unset=retention.ms")

        node = self.restore_before(expire, status=3)  # No run has the last marker.
        self.assert_all_readers_get("first", "second")
        node.wait_for_log("partition 0 of topic t lacks its marker, so its records from offset 8 on count as aborted")
        self.write(producer := self.producer(), A, "new")
        self.do(producer.end(True))
        self.restart(node)
        self.assert_all_readers_get("first", "second", "new")

    def test_records_that_delete_records_has_deleted_are_back(self):
        producer = self.start_with_outcomes()
        self.do(producer.end(False))
        self.settled(A)
        self.produce("t", ["plain"])
        node = self.restore_before(lambda: self.change("topic", "trim", "t", "--partition=0", "--before=10"))
        self.assert_all_readers_get("first", "second", "plain")
        node.wait_for_log("partition 0 of topic t ends before a DeleteRecords")

    def test_a_base_and_its_log_show_no_record_of_an_abort_that_a_later_pass_has_removed(self):
        producer = self.start_with_outcomes(cleanup_policy="compact")
        self.change("topic", "configure", "t", "--set=max.compaction.lag.ms=1")
        group = self.group_of(*A)
        wait_until(lambda: self.kafka.group_status(group)[1]["first_index"] > 10, "the base has the open transaction", 60, 0.1)

        def compact():
            self.do(producer.end(False))
            self.settled(A)

        # A node accepts its base only a moment after its start. Nobody may take the log for all there is meanwhile.
        node = self.restore_before(compact, start=False)
        base, = Path(node.directory, "snapshots").glob(f"{group:08x}-*.snapshot")
        away = base.rename(Path(self.directory, base.name))
        node.start()
        node.wait_for_log("reading the compacted records from node 1")
        node.kill()
        away.rename(base)
        node.start()
        self.wait_for_brokers(node, 1)
        wait_until(lambda: self.settled(A) == ["second"], "only the last commit is left", 60, 0.2)
        self.assert_all_readers_get("second")

    def test_recover_aborts_a_transaction_whose_records_the_node_lacks(self):
        self.start(3)
        producer = self.producer()
        self.transact(producer, "whole")
        self.write(producer, A, "half")
        self.do(producer.add(B))
        self.kafka.wait_until_equal((0, self.state_group(), self.group_of(*A), self.group_of(*B)))
        self.nodes[1].kill()
        self.assertEqual(self.deliver(B, producer.produce(B, "half")).error, 0)
        for node in self.listening():
            node.kill()
        self.assertIn("did not know as complete are aborted", self.go_alone("recover"))
        self.assertEqual(error_of(self.answer_to(producer.end(True))), FENCED)
        self.assert_both_have("whole")

    def test_salvage_names_a_torn_one_and_shows_no_aborted_record(self):
        node = self.kafka_cluster(1, shards=1, tail_bytes=1 << 20, **SMALL).nodes[1]
        self.create_topic("t", 2)
        self.create_topic("other")
        torn, later = self.producer("the-torn-one"), self.producer("later")
        self.write(torn, A, "first")
        lost = torn.produce(A, "lost")
        self.assertEqual(self.deliver(A, lost).error, 0)
        self.transact(torn, "rest")
        self.transact(later, "aborted", commits=False)
        self.transact(later, "whole")
        for _ in range(40):  # so the damage is not at the end of the files
            self.produce("other", ["x" * 30_000])
        self.assertEqual((self.settled(A), self.settled(B)), (["first", "lost", "rest", "whole"], ["rest", "whole"]))
        self.assertEqual(node.stop(), 0)
        segment, at = find(node, lost.topics[0][1][0][1][16:])
        overwrite(segment, at - 16 - 96, bytes(96))  # the header of the log's batch
        shutil.rmtree(Path(node.directory, "shard-0/index"))
        report = self.go_alone("salvage", "--segment-bytes", SMALL["segment_bytes"], "--batch-bytes-max", SMALL["batch_bytes_max"])
        self.assertIn("a transaction of the-torn-one may be torn: partition 0 of topic t", report)
        self.assertNotIn("of later", "".join(line for line in report.splitlines() if line.startswith("Kafka:")))
        self.assertEqual(self.consume("t", "-p", 0), ["first", "rest", "whole"])
