"""Compaction by key, on real nodes."""

import json
import os
import pathlib
import shutil
import subprocess
import time
from datetime import datetime, timezone

import confluent_kafka
from kafka.protocol.fetch import FetchRequest

import raw_client as raw
import test_full_disk as full_disk
from compaction_case import SOON, CompactionCase, keyed_batch
from flexible import flexible
from harness.damage import SMALL, find, overwrite
from harness.env import BINARY, die_with_parent, free_port, seconds, wait_until
from test_tools import DescribeLogDirs

ListOffsets = flexible(2, 7, ("i", "b", [("text", [("i", "i", "q")])]), ("i", [("text", [("i", "h", "q", "q", "i")])]))


def updates(keys, version, size=100):
    return [(f"k{key}", f"{version}".ljust(size, ".")) for key in keys]


class CompactionTest(CompactionCase):
    def trim_by_a_pass(self, node, offset):
        """Before the log is compacted, a trim would need no pass."""
        wait_until(lambda: self.metric(node, "compaction_log_bytes"), "the log is compacted", 60)
        self.change("topic", "trim", "t", "--before", offset)
        wait_until(lambda: self.metric(node, "compaction_base_bytes"), "there is a base", 60)

    def test_the_last_record_of_each_key_stays_at_its_offset_with_each_codec(self):
        node = self.kafka_cluster(1, metrics=f"127.0.0.1:{free_port()}").nodes[1]
        self.create_topic("t", cleanup_policy="compact", segment_ms=1, min_cleanable_dirty_ratio=0.01)
        for codec in range(5):
            self.put(updates(range(codec * 400, codec * 400 + 400), "old", 1000), compression=codec)
        self.put(updates(range(1, 2000, 3), "new"))
        self.wait_until_compacted()
        client, found, codecs = self.connect(node), [], []
        while not found or found[-1][0] < self.survivors()[-1][0]:
            answer = client.fetch("t", found[-1][0] + 1 if found else 0, partition_bytes=1)
            found += raw.records(answer)
            codecs.append(answer.bytes[22] & 7)
        self.assertEqual(found, [(offset, value.encode()) for offset, _, value in self.survivors()])
        self.assertEqual((codecs, answer.log_start, client.offset("t", raw.EARLIEST)), ([0, 1, 2, 3, 4, 0], 0, 0))
        rest = [row for row in self.survivors() if row[0] >= 799]
        self.assertEqual((self.fetched("-o", 799), self.printed("--offset", 799, "--count", 5)), (rest, rest[:5]))
        self.assertEqual(self.printed("--since", "1h"), self.survivors())
        wait_until(lambda: self.metric(node, "compaction_removed_records_total") == 667, "the metrics count the old records")
        self.assertEqual((self.topic("t")["compacted"], self.topic("t")["partitions"][0]["start_offset"]), (True, 0))

    def test_the_head_of_the_log_keeps_its_updates_until_it_is_too_old(self):
        node = self.kafka_cluster(1, metrics=f"127.0.0.1:{free_port()}").nodes[1]
        self.create_topic("t", cleanup_policy="compact", segment_bytes=350_000)
        for version in range(6):
            self.put(updates([0], version, 100_000))
        self.put(updates([0], "the one that causes a pass", 110_000))
        wait_until(lambda: [row[0] for row in self.printed()] == [3, 4, 5, 6], "only the records before the head are compacted", 60)
        self.assertEqual(self.fetched(), self.printed())

        def size_bytes():
            return self.ask(DescribeLogDirs(None))[2][0][2][0][1][0][1]

        wait_until(lambda: 410_000 < size_bytes() < 420_000, "the size counts the base, and the log is trimmed", 60)
        group = self.topic("t")["partitions"][0]["group"]
        listed = next(row for row in json.loads(self.tool("group", "list", "--json")) if row["group"] == group)
        for row in listed, self.kafka.group_status(group)[1]:
            self.assertTrue(410_000 < row["base_bytes"] < 420_000 and row["log_bytes"] < 10_000, row)
        self.assertRegex(self.tool("group", "list"), rf"(?m)^ *{group} .* 4\d\d ?KiB ")
        self.configure("segment.ms=2000", "min.cleanable.dirty.ratio=0.01")
        self.wait_until_compacted()
        wait_until(lambda: self.metric(node, "compaction_removed_records_total") == 6, "the metrics count the old records")

    def test_a_new_topic_spares_more_than_16_mib(self):
        node = self.kafka_cluster(1, metrics=f"127.0.0.1:{free_port()}").nodes[1]
        self.create_topic("t", cleanup_policy="compact,delete", retention_ms=-1)
        for version in range(24):
            self.put(updates([0], version, 1_000_000))
        self.trim_by_a_pass(node, 6)
        self.assertEqual(self.consume("t", "-f", "%o\n"), list(map(str, range(6, 24))))

    def test_an_option_that_was_changed_without_a_listener_causes_a_pass(self):
        node = self.kafka_cluster(1, metrics=f"127.0.0.1:{free_port()}").nodes[1]
        self.create_topic("t", cleanup_policy="compact,delete", retention_ms=-1)
        for version in range(4):
            self.put(updates([0], version))
        self.trim_by_a_pass(node, 1)
        self.assertEqual(len(self.fetched()), 3)

        self.assertEqual(node.stop(), 0)
        options = node.options
        node.command, node.options = "serve", {name: value for name, value in options.items() if not name.startswith("kafka")}
        node.start()
        self.configure("max.compaction.lag.ms=1")
        self.assertEqual(node.stop(), 0)
        node.command, node.options = "kafka", options
        node.start()
        self.leader("t")
        self.wait_until_compacted()

    def test_a_search_by_time_finds_only_survivors_in_the_base_and_the_log(self):
        node = self.kafka_cluster(1).nodes[1]
        self.create_topic("t", cleanup_policy="compact")
        for key, time_ms in ("a", 100), ("b", 200), ("c", 300), ("d", 900), ("e", 500), ("d", 400):
            self.put([(key, "x" * 600_000)], times=[time_ms])
        client = self.connect(node)

        def highest():
            return tuple(client.ask(ListOffsets(-1, 0, [("t", [(0, -1, -3)])]))[1][0][1][0][1:4])

        self.assertEqual(highest(), (0, 900, 3))
        self.configure("segment.bytes=500000")
        self.wait_until_compacted()
        self.assertEqual(highest(), (0, 500, 4))
        self.put([("f", "in the log")], times=[700])
        self.assertEqual([client.offset("t", time_ms) for time_ms in (0, 150, 350, 600, 800)], [0, 1, 4, 6, -1])
        self.assertEqual((highest(), self.fetched(), self.printed()), ((0, 700, 6), self.survivors(), self.survivors()))

    def test_a_deleted_value_leaves_the_files_and_its_tombstone_goes_later(self):
        self.kafka_cluster(1, shards=1, erase_period="1s")
        self.create_topic("t", **SOON)
        self.create_topic("other")
        self.put([("kept", "shares the segment")], topic="other")
        self.put([("a", "0"), ("person", "a secret value"), ("a", "1")])
        self.wait_until_compacted()
        self.assertTrue(self.is_on_disk("a secret value"))
        self.put([("person", None), ("b", "2")])
        self.wait_until_compacted()
        wait_until(lambda: not self.is_on_disk("a secret value"), "no file has the value", 60)
        self.configure("delete.retention.ms=1")
        del self.latest["person"]
        self.wait_until_compacted()
        self.assertEqual(self.consume("other"), ["shares the segment"])

    def test_young_records_stay_until_the_lag_is_lowered(self):
        node = self.kafka_cluster(1, metrics=f"127.0.0.1:{free_port()}").nodes[1]
        self.create_topic("t", cleanup_policy="compact", min_compaction_lag_ms=3_600_000, segment_bytes=100)
        self.put(updates([1, 1, 1], "v"))
        wait_until(lambda: self.metric(node, "compaction_base_bytes") > 300, "a pass has covered them")
        self.assertEqual(len(self.fetched()), 3)
        self.assertIn("is above max.compaction.lag.ms=5", self.failure("topic", "configure", "t", "--set=max.compaction.lag.ms=5"))
        self.configure("min.compaction.lag.ms=0")
        self.wait_until_compacted()

    def test_deletions_and_retention_move_the_start_of_a_base(self):
        node = self.kafka_cluster(1).nodes[1]
        self.create_topic("t", **SOON)
        self.put(updates([0, 1, 2, 3, 3], "v", 1000))
        self.wait_until_compacted()
        self.assertIn("keeps the last record of each key", self.failure("topic", "trim", "t", "--before", 2))
        self.configure("cleanup.policy=compact,delete")
        self.change("topic", "trim", "t", "--before", 2)
        client = self.connect(node)
        self.assertEqual((self.fetched(), client.fetch("t", 1).error), (self.survivors()[2:], raw.OUT_OF_RANGE))
        wait_until(lambda: self.topic("t")["partitions"][0]["size_bytes"] < 4000, "the base loses the deleted records")
        last = self.put(updates([9], "v", 1000))
        self.configure("retention.bytes=1000")
        wait_until(lambda: client.offset("t", raw.EARLIEST) == last, "the older batch goes")
        self.assertEqual(self.fetched(), self.survivors()[-1:])
        self.configure("retention.ms=1")
        wait_until(lambda: client.offset("t", raw.EARLIEST) == last + 1, "all records go")
        self.assertEqual((self.fetched(), self.put([("a", "b")])), ([], last + 1))

    def test_a_trimmed_topic_becomes_compacted_and_ordinary_again(self):
        node = self.kafka_cluster(1).nodes[1]
        self.create_topic("t")
        self.put([("gone", "0")])
        self.change("topic", "trim", "t", "--before", "end")
        self.latest.clear()
        self.put([("a", "1"), (None, "without a key"), ("a", "2")])
        self.configure("cleanup.policy=compact", "max.compaction.lag.ms=1")
        self.wait_until_compacted()
        self.configure("cleanup.policy=delete")
        self.put([("a", "3"), ("a", "4")])
        client = self.connect(node)
        self.assertEqual((client.offset("t", raw.EARLIEST), self.consume("t")), (1, ["without a key", "2", "3", "4"]))
        self.configure("retention.ms=1")
        wait_until(lambda: client.offset("t", raw.EARLIEST) == 6, "retention takes the base and the log", 60)
        self.assertEqual(self.printed(), [])

    def test_a_topic_of_the_old_format_is_compacted_only_after_the_command(self):
        node = self.kafka_cluster(1, command="serve").nodes[1]
        self.create_old_topic("t", **SOON)
        self.create_old_topic("plain")
        for pairs in [("a", "1"), (None, "without a key")], [("b", "2")], [("a", "3")]:
            self.put(pairs)
        node.wait_for_log("Run 'sluice topic compact'")
        self.assertEqual((len(self.fetched()), self.topic("t")["keeps_everything"]), (4, True))
        self.assertIn("needs cleanup.policy=compact", self.failure("topic", "compact", "plain"))
        self.change("topic", "compact", "t")
        self.wait_until_compacted()
        node.kill()
        node.start()
        self.put([("b", "4")])
        self.wait_until_compacted()
        self.assertEqual(self.connect(node).produce("t", keyed_batch([(None, "v")])).error, raw.INVALID_RECORD)

    def test_a_tombstone_stays_after_a_batch_that_is_too_large_to_clean(self):
        node = self.kafka_cluster(1, command="serve", metrics=f"127.0.0.1:{free_port()}").nodes[1]
        self.create_old_topic("t", delete_retention_ms=1, **SOON)
        self.put([("before", None)])
        self.put([("large", "0" * 70_000_000), ("deleted", "value")], compression=raw.ZSTD)
        self.put([("deleted", None), ("last", "v")])
        self.change("topic", "compact", "t")
        wait_until(lambda: self.metric(node, "compaction_removed_records_total"), "the tombstones have expired", 60)
        wait_until(lambda: self.consume("t", "-f", "%k %S\n") == ["large 70000000", "deleted 5", "deleted -1", "last 1"],
                   "only the tombstone before the batch goes", 60)

    def test_a_backup_has_the_base_and_the_restored_topic_is_compacted(self):
        self.kafka_cluster(1)
        self.create_topic("t", **SOON)
        store = os.path.join(self.directory, "backup")
        for version in range(2):
            self.put(updates([*range(version, 9), 8], version))
            self.wait_until_compacted()
            self.tool("backup", store)
        self.restore(store, "restored")
        self.assertEqual(self.fetched(), self.survivors())
        self.assertEqual(self.put(updates([3], "new")), 19)
        self.wait_until_compacted()

    def test_a_restore_to_a_time_has_the_values_that_a_later_base_lacks(self):
        self.kafka_cluster(1)
        self.create_topic("t", cleanup_policy="compact", segment_bytes=5000)
        store = os.path.join(self.directory, "backup")
        self.put(updates([*range(9), 8], "in the base", 1000))
        self.wait_until_compacted()
        self.put(updates([9], "in the log"))
        then, latest = datetime.now(timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%fZ"), dict(self.latest)
        self.put([("k0", None)])
        self.tool("backup", store)
        self.put(updates(range(1, 20), "too late", 1000))
        self.wait_until_compacted()
        self.tool("backup", store)
        self.restore(store, "restored", "--to-time", then)
        self.latest = latest
        self.assertEqual((self.fetched(), self.printed()), (self.survivors(),) * 2)
        self.assertEqual(self.put(updates(range(5, 20), "new", 1000)), 11)
        self.wait_until_compacted()

    def test_health_reports_a_damaged_or_missing_base_and_no_consumer_skips_it(self):
        node = self.kafka_cluster(1).nodes[1]
        self.create_topic("t", cleanup_policy="compact", segment_bytes=5000)
        self.put([("a", "old"), ("a", "x" * 300_000)])
        self.wait_until_compacted()
        node.stop()
        base = max(pathlib.Path(node.directory).glob("snapshots/*.snapshot"), key=lambda path: path.read_bytes().count(b"x"))
        intact = base.read_bytes()
        for position in 5000, 16:  # A file with a damaged header is set aside.
            base.write_bytes(intact[:position] + bytes([intact[position] ^ 1]) + intact[position + 1:])
            node.start()
            wait_until(lambda: "1 damaged snapshot" in self.tool("health", check=None), "health reports it", 60)
            wait_until(lambda: self.connect(node).produce("t", keyed_batch([("b", "1")])).error == 0, "the node leads", 60)
            self.assertNotIn(self.connect(node).fetch("t", 0).error, (0, raw.OUT_OF_RANGE))
            self.assertEqual(self.tool("read", "--topic", "t", "--timeout-ms", 1000, check=1), "")
            node.stop()
        base.write_bytes(intact)
        node.start()
        self.wait_for_brokers(node, 1)
        self.assertEqual(self.fetched("-c", 1), self.survivors())
        self.assertNotIn("damaged", self.tool("health", check=None))


class TransactionCase(CompactionCase):
    def begin(self, name, *pairs):
        producer = confluent_kafka.Producer({"bootstrap.servers": self.bootstrap, "transactional.id": name,
                                             "transaction.timeout.ms": 600_000})
        producer.list_topics("t", seconds(30))
        producer.init_transactions(seconds(30))
        producer.begin_transaction()
        for key, value in pairs:
            producer.produce("t", value, key)
        self.assertEqual(producer.flush(seconds(30)), 0)
        return producer

    def follow(self, *command):
        """Starts a reader. Returns a function that gives its lines so far."""
        path = os.path.join(self.directory, os.path.basename(command[0]) + ".out")
        with open(path, "wb") as output:
            process = subprocess.Popen(command, stdout=output, preexec_fn=die_with_parent)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

        def lines():
            self.assertIsNone(process.poll())
            with open(path) as file:
                return file.read().split()

        return lines


class CommittedReadTest(TransactionCase):
    def test_readers_wait_at_an_open_transaction_and_skip_an_aborted_one(self):
        node = self.kafka_cluster(1).nodes[1]
        self.create_topic("t")
        self.begin("first", ("a", "committed")).commit_transaction()
        self.assertEqual(self.printed(), [(0, "a", "committed")])
        readers = [self.follow(BINARY, "read", "--topic", "t", "--follow", "--cluster", node.address),
                   self.follow("kcat", "-b", self.bootstrap, "-C", "-t", "t", "-q", "-u")]
        wait_until(lambda: all(lines() == ["committed"] for lines in readers), "both have the first record")
        aborts, commits = self.begin("second", ("a", "aborted")), self.begin("third", ("a", "late"))
        self.put([("a", "plain")])
        commits.commit_transaction()
        self.assertEqual((self.printed(), self.fetched()), ([(0, "a", "committed")],) * 2)
        aborts.abort_transaction()
        wait_until(lambda: all(lines() == ["committed", "late", "plain"] for lines in readers), "both go on")

    def test_the_end_of_a_transaction_ends_long_polls_with_and_without_a_session(self):
        node = self.kafka_cluster(1).nodes[1]
        self.create_topic("t")
        producer, clients = self.begin("open", ("a", "aborted")), [self.connect(node) for _ in range(5)]  # on all shards
        wanted = [("t", [(0, 0, -1, 1 << 20)])]

        def stable_offsets():
            return [clients[0].ask(ListOffsets(-1, 1, [("t", [(0, -1, time_ms)])]))[1][0][1][0][3] for time_ms in (-1, 0)]

        self.assertEqual(stable_offsets(), [0, -1])
        for client in clients[1:]:
            answer = client.ask(FetchRequest[7](-1, 0, 1, 1 << 20, 1, 0, 0, wanted, []))
            self.assertEqual(answer.topics[0][1][0][1:], (0, 1, 0, 0, [], b""))
            client.send(FetchRequest[7](-1, 60_000, 1, 1 << 20, 1, answer.session_id, 1, [], []))
        clients[0].send(FetchRequest[7](-1, 60_000, 1, 1 << 20, 1, 0, -1, wanted, []))
        producer.abort_transaction()
        for client in clients:
            _, error, end, stable, _, aborted, _ = client.receive().topics[0][1][0]
            self.assertEqual((error, end, stable, [first for _, first in aborted]), (0, 2, 2, [0]))
        self.assertEqual(stable_offsets(), [2, 0])


class CompactionLongTest(TransactionCase):
    def test_an_open_or_aborted_write_does_not_erase_the_committed_value(self):
        node = self.kafka_cluster(1, metrics=f"127.0.0.1:{free_port()}").nodes[1]
        self.create_topic("t", **SOON)
        self.begin("first", ("a", "old"), ("a", "committed"), ("b", "old")).commit_transaction()
        wait_until(lambda: self.consume("t") == ["committed", "old"], "the transaction is compacted", 60)
        aborts = self.begin("second", ("a", "aborted"))
        passes = self.metric(node, "compaction_passes_total")
        self.put([("b", "new")])
        wait_until(lambda: self.metric(node, "compaction_passes_total") >= passes + 2, "a base has the open transaction")
        self.assertEqual((self.consume("t"), self.printed()), (["committed", "old"], self.fetched()))
        aborts.abort_transaction()
        self.assertNotIn("aborted", self.consume("t"))
        wait_until(lambda: self.consume("t", "-X", "isolation.level=read_uncommitted") == ["committed", "new"], "the rest goes", 60)
        self.assertEqual(self.printed(), [(1, "a", "committed"), (5, "b", "new")])

    def test_a_node_that_was_down_and_a_new_one_serve_the_base(self):
        self.kafka_cluster()
        self.create_topic("t", **SOON)
        self.put(updates(range(900), 0, 1000))
        (first := self.leader("t")).kill()
        for version in 1, 2:
            self.put(updates(range(version, 900, 4), version, 1000))
            self.wait_until_compacted()
        first.start()
        self.wait_for_brokers(first, 3)
        self.transfer("t", first)
        self.wait_until_compacted()
        port = free_port()
        new = self.kafka.join(command="kafka", kafka=f"127.0.0.1:{port}")
        new.kafka_port = port
        self.change("member", "replace", first.id, "--by", new.id)
        self.kafka.forget(first.id)
        self.wait_for_brokers(new, 3)
        self.transfer("t", new)
        self.assertEqual(self.fetched(), self.survivors())
        self.put(updates(range(0, 900, 7), 3))
        self.wait_until_compacted()

    def go_alone(self, command, *options):
        node = self.nodes[1]
        self.sluice(command, "--accept-data-loss", "--cluster-id", self.kafka.name, "--data-dir", node.directory, *options, check=0)
        node.start()
        self.wait_for_brokers(node, 1)

    def test_recover_keeps_the_base(self):
        self.kafka_cluster()
        self.create_topic("t", **SOON)
        self.transfer("t", self.nodes[1])
        self.put(updates([*range(9), 8], 0))
        self.wait_until_compacted()
        self.assertEqual(self.nodes[1].stop(), 0)
        for node in 2, 3:
            self.kafka.forget(node)
        self.go_alone("recover")
        self.assertEqual(self.fetched(), self.survivors())
        self.put(updates(range(4), 1))
        self.wait_until_compacted()

    def test_salvage_keeps_the_base_and_the_value_before_a_lost_update(self):
        node = self.kafka_cluster(1, shards=1, tail_bytes=1 << 20, **SMALL).nodes[1]
        self.create_topic("t", cleanup_policy="compact", segment_bytes=5000)
        self.create_topic("other")
        self.put(updates([*range(9), 8], 0, 1000))
        self.wait_until_compacted()
        values = {key: value for _, key, value in self.survivors()} | {"k1": "kept"}
        lost = keyed_batch([("k0", "a lost update")])
        self.assertEqual(self.connect(node).produce("t", lost).error, 0)
        self.put([("k1", "kept")])
        for _ in range(40):  # so the damage is not at the end of the files
            self.produce("other", ["x" * 30_000])
        self.assertEqual(node.stop(), 0)
        segment, at = find(node, lost[16:])
        overwrite(segment, at - 16 - 96, bytes(96))  # the header of the log's batch
        shutil.rmtree(pathlib.Path(node.directory, "shard-0/index"))
        self.go_alone("salvage", "--segment-bytes", SMALL["segment_bytes"], "--batch-bytes-max", SMALL["batch_bytes_max"])
        self.latest = {row[1]: row for row in self.fetched()}
        self.assertEqual({key: value for _, key, value in self.survivors()}, values)
        self.put(updates(range(5, 20), 1, 1000))
        self.wait_until_compacted()

    def test_a_slow_consumer_ends_with_the_last_values_while_bases_change_under_it(self):
        client = self.connect(self.kafka_cluster(1).nodes[1])
        self.create_topic("t", cleanup_policy="compact", segment_bytes=1000, min_cleanable_dirty_ratio=0.01)
        seen, step, end = [(-1, None)], 0, time.monotonic() + 8
        while (writes := time.monotonic() < end) or seen[-1][0] < self.survivors()[-1][0]:
            for step in range(step + 1, step + 1 + 3 * writes):
                self.put(updates([(step * step + key * 37) % 3000 for key in range(10)], step, 500))
            answer = client.fetch("t", seen[-1][0] + 1, partition_bytes=1)
            self.assertEqual((answer.error, answer.log_start), (0, 0))
            seen += raw.records(answer)
        self.assertEqual(seen, sorted(set(seen)))
        self.assertLessEqual({(offset, value.encode()) for offset, _, value in self.survivors()}, set(seen))
        self.assertLess(len(seen), step * 10, "it has read from bases")

    def test_a_batch_above_the_largest_read_of_the_engine_comes_from_the_base(self):
        self.kafka_cluster(1, shards=1, batch_bytes_max=12 << 20, segment_bytes=128 << 20)
        self.create_topic("t", **SOON)
        self.put([("a", "old"), ("a", os.urandom(5 << 20).hex())])
        self.wait_until_compacted()

    def test_a_thousand_partitions_need_no_threads(self):
        node = self.kafka_cluster(1, metrics=f"127.0.0.1:{free_port()}").nodes[1]

        def threads():
            names = subprocess.check_output(["ps", "-L", "-o", "comm=", "-p", str(node.process.pid)], text=True).split()
            return sum(not name.startswith("iou-") for name in names)

        before = threads()
        self.create_topic("t", 1000, **SOON)
        self.kcat("-P", "-t", "t", "-K:", stdin="".join(f"{key}:{value}\n" for value in "ab" for key in range(10_000)).encode())
        wait_until(lambda: self.metric(node, "compaction_removed_records_total") >= 10_000, "all have had a pass", 120)
        wait_until(lambda: self.consume("t") == ["b"] * 10_000, "only the new values are left")
        self.assertLess(threads(), before + 10)
        self.change("topic", "delete", "t")
        wait_until(lambda: self.metric(node, "compaction_partitions") == 0, "the node lets go of them")

    def test_one_pass_cleans_more_keys_than_its_table_holds(self):
        node = self.kafka_cluster(1, shards=1, tail_bytes=8 << 20, metrics=f"127.0.0.1:{free_port()}").nodes[1]
        self.create_topic("t")
        for step, value in (3, "old"), (1, "new"):
            self.kcat("-P", "-t", "t", "-K:", stdin="".join(f"{key}:{value}\n" for key in range(0, 3_000_000, step)).encode())
        sizes = [node.rss_bytes()]
        self.configure("cleanup.policy=compact", "segment.ms=1")
        wait_until(lambda: sizes.append(node.rss_bytes()) or self.metric(node, "compaction_base_bytes"), "there is a base", 120)
        self.assertLess(max(sizes) - sizes[0], 256 << 20)
        self.assertTrue(self.tool("read", "--topic", "t") == "new\n" * 3_000_000)
        self.assertEqual(self.metric(node, "compaction_passes_total"), 1)


class FullDiskLongTest(CompactionCase):
    def produces(self, keys):
        lines = "".join(f"{key}:{'x' * 100_000}\n" for key in keys).encode()
        return self.kcat("-P", "-t", "t", "-K:", "-X", "message.timeout.ms=3000", stdin=lines, check=None).returncode == 0

    def start_on_small_disk(self, size_bytes, **options):
        try:
            full_disk._enter_mount_namespace()
        except OSError as error:
            self.skipTest(f"no mount namespace may be made here: {error}")
        node = self.kafka_cluster(1, start=False, shards=1).nodes[1]
        os.mkdir(disk := node.directory + ".disk")
        if complaint := full_disk.mount_tmpfs(disk, "", size_bytes):
            self.skipTest(complaint)
        self.addCleanup(full_disk._run, "umount", "-l", disk)
        node.directory = node.options["data-dir"] = disk + "/data"
        node.start()
        self.wait_until_ready(node)
        self.create_topic("t", **options)
        self.put([("first", "stays")])
        return disk

    def fill_disk(self, make_keys, **options):
        disk = self.start_on_small_disk(120 << 20, **options)
        wait_until(lambda: not self.produces(make_keys()) and "FULL" in self.tool("status", check=None), "the disk is full", 90)
        return disk

    def test_compaction_makes_room(self):
        self.fill_disk(lambda: ["k"] * 100)
        self.configure("cleanup.policy=compact")
        for _ in range(25):  # twice the disk
            wait_until(lambda: self.produces(["k"] * 100), "compaction has freed space", 60)
        self.assertEqual(self.fetched("-c", 1), self.survivors())

    def test_the_head_goes_before_the_disk_is_full(self):
        self.start_on_small_disk(200 << 20, cleanup_policy="compact")
        for _ in range(8):
            wait_until(lambda: self.produces(["k"] * 80), "the node takes records", 60)
        wait_until(lambda: len(self.consume("t", "-f", "%o\n")) < 400, "the head is compacted", 60)

    def test_records_that_were_too_young_for_a_failed_pass_go_later(self):
        self.fill_disk(lambda: ["k"] * 100, min_compaction_lag_ms=8000)
        self.configure("cleanup.policy=compact")
        wait_until(lambda: self.produces(["k"] * 100), "compaction has freed space", 90)
        self.assertEqual(self.fetched("-c", 1), self.survivors())

    def test_a_base_that_does_not_fit_leaves_the_free_space_to_the_logs(self):
        disk = self.start_on_small_disk(200 << 20)
        while shutil.disk_usage(disk).free > 36 << 20:
            self.assertTrue(self.produces([os.urandom(8).hex() for _ in range(10)]))
        self.configure("cleanup.policy=compact", "segment.bytes=1048576")
        wait_until(lambda: "partition 0 of topic t" in self.tool("health", check=None), "a pass fails", 60)
        wait_until(lambda: shutil.disk_usage(disk).free > 16 << 20, "the space is back", 60)
        self.create_topic("other")
        self.put([("k", "x" * 100_000)] * 9, topic="other")

    def test_health_warns_while_a_base_has_no_room_and_nothing_is_lost(self):
        disk = self.fill_disk(lambda: [os.urandom(8).hex() for _ in range(100)])
        keys = self.consume("t", "-f", "%k\n")
        self.configure("cleanup.policy=compact")

        def warns():
            return "partition 0 of topic t" in self.tool("health", check=None)

        wait_until(warns, "health names the partition", 60)
        self.assertEqual(self.consume("t", "-f", "%k\n")[:len(keys)], keys)
        full_disk._run("mount", "-o", "remount,size=400m", disk)
        wait_until(lambda: not warns(), "a pass succeeds", 120)
        self.assertEqual(self.consume("t", "-f", "%k\n")[:len(keys)], keys)
