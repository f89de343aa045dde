"""Topics and offsets in a restored cluster, and in one that has lost the end of a log."""

import datetime
import json
import os

from kafka.protocol.commit import OffsetCommitRequest
from kafka.protocol.group import HeartbeatRequest, JoinGroupRequest

from compaction_case import CompactionCase
from harness.env import free_port, wait_until
from harness.faults import with_faults
from state_case import StateCase


class RestoreCase(StateCase):
    def read_as(self, group, count):
        return self.kcat("-G", group, "-q", "-c", count, "-X", "fetch.wait.max.ms=10", "t").stdout.decode().split()


class RestoreTest(RestoreCase):
    def test_offsets_beyond_a_restored_log_skip_nothing_and_producer_ids_are_new(self):
        self.kafka_cluster(1)
        self.create_old_topic("t", retention_ms=-1)
        self.create_topic("left.out")
        first = self.produce("t", "abc")
        second = self.produce("t", "def")
        self.commit("slow", "t", first + 1)
        self.commit("fast", "t", second + 3)
        store, group, left_out = os.path.join(self.directory, "backup"), self.group_of("t"), self.group_of("left.out")
        self.tool("backup", store)
        ids = [self.producer_id() for _ in range(3)]

        node = self.restore(store, "whole")
        self.assertEqual((self.consume("t"), self.topic("t")["options"]), (list("abcdef"), {"retention.ms": "-1"}))
        self.assertEqual(self.committed("fast"), {("t", 0): second + 3})
        self.assertNotIn("continues at", node.log())
        ids.append(self.producer_id())

        node = self.restore(store, "earlier", "--to-index", f"{group}={first + 4}", "--except", left_out)
        self.produce("t", "uvwxyz")  # the log passes the old offset before the consumer comes
        self.assertEqual(self.read_as("fast", 6), list("uvwxyz"))
        self.assertEqual(self.read_as("slow", 3), list("bcu"))
        self.assertIn(f"consumer group fast had committed offset {second + 3}", node.log())
        self.assertIn("partition 0 of topic left.out was not restored", node.log())
        self.change("topic", "delete", "left.out")
        ids.append(self.producer_id())
        self.assertEqual(ids, sorted(set(ids)))

        wait_until(lambda: self.topic("t")["consumer_groups"][0]["lag"] == 0, "the consumer has committed")
        offsets = self.committed("fast")
        node.kill()
        node.start()
        self.assertEqual(self.committed("fast"), offsets)

    def test_a_running_member_does_not_commit_its_old_position_without_a_generation(self):
        self.kafka_cluster(1)
        self.create_topic("t")
        end = self.produce("t", "abc") + 3
        self.commit("g", "t", end)
        store = os.path.join(self.directory, "backup")
        self.tool("backup", store)
        member = self.ask_coordinator(JoinGroupRequest[0]("g", 30_000, "", "consumer", [("range", b"")]),
                                      lambda answer: answer.error_code)

        self.restore(store, "restored")
        self.produce("t", "uvwxyz")
        beat = self.ask_coordinator(HeartbeatRequest[0]("g", member.generation_id, member.member_id),
                                    lambda answer: answer.error_code)
        commit = self.ask_coordinator(OffsetCommitRequest[2]("g", -1, "", -1, [("t", [(0, end + 4, "")])]),
                                      lambda answer: answer.topics[0][1][0][1])
        self.assertEqual([beat.error_code, commit.topics[0][1][0][1]], [25, 25], "UNKNOWN_MEMBER_ID")
        self.assertEqual(self.read_as("g", 6), list("uvwxyz"))

    def test_topics_outlast_a_restore_of_group_0_to_an_index_before_the_first_listener(self):
        self.kafka_cluster(1)
        self.create_topic("t")
        self.commit("g", "t", self.produce("t", "abc") + 1)
        store = os.path.join(self.directory, "backup")
        self.tool("backup", store)
        self.restore(store, "earlier", "--to-index", "0=1")
        self.assertEqual(self.read_as("g", 2), list("bc"))

    def test_delete_records_is_undone_only_in_a_log_that_ends_before_it(self):
        self.kafka_cluster(1)
        self.create_old_topic("t")
        self.produce("t", "ab")
        second = self.produce("t", "cd")
        store, group = os.path.join(self.directory, "backup"), self.group_of("t")
        cuts = [f"{group}={second + 1}", f"{group}={second + 3}"]
        self.tool("backup", store)
        self.change("topic", "trim", "t", "--partition=0", "--before", second + 1)
        wait_until(lambda: self.kafka.group_status(group)[1]["first_index"] > 1, "the log is trimmed")
        self.tool("backup", store)
        for name, options, values in ("whole", [], "d"), ("short", ["--to-index", cuts[0]], "ab"), ("long", ["--to-index", cuts[1]], "abcd"):
            self.restore(store, name, *options)
            self.assertEqual(self.consume("t"), list(values), name)

    def test_a_partition_keeps_the_age_limit_of_its_log_until_the_topic_gets_one_again(self):
        self.kafka_cluster(1)
        self.create_old_topic("t", retention_ms=3_600_000)
        end = self.produce("t", "abc") + 3
        self.change("topic", "configure", "t", "--set", "retention.bytes=1073741824", "--set", "retention.ms=60000")
        store, group = os.path.join(self.directory, "backup"), self.group_of("t")
        self.tool("backup", store)

        # The log of t ends before both changes, so the size limit shows when the listener has set the rules.
        node = self.restore(store, "rescued", "--to-index", f"{group}={end + 1}")
        wait_until(lambda: self.groups()[group].startswith("1GiB"), "the partition has the size limit of its topic")
        self.assertEqual(self.groups()[group], "1GiB 1h")
        node.kill()
        node.start()
        self.wait_for_brokers(node, 1)
        self.change("topic", "configure", "t", "--set", "retention.bytes=2147483648")
        self.assertEqual(self.groups()[group], "2GiB 1h")
        self.assertEqual(self.consume("t"), list("abc"))
        self.change("topic", "configure", "t", "--set", "retention.ms=7200000")
        self.assertEqual(self.groups()[group], "2GiB 2h")


class CompactedRestoreTest(CompactionCase):
    def test_the_records_of_a_base_do_not_age_in_a_backup(self):
        self.kafka_cluster(1)
        self.create_topic("t", cleanup_policy="compact,delete", max_compaction_lag_ms=1, retention_ms=1_800_000)
        self.put([("old", "first"), ("key", "first"), ("key", "second")])
        self.wait_until_compacted()
        self.tool("backup", store := os.path.join(self.directory, "backup"))
        node = self.restore(store, "restored", start=False)
        (with_faults(node) / "clock_is_ahead").touch()  # by an hour
        node.start()
        self.wait_for_brokers(node, 1)
        self.put([("key", "third")])
        self.wait_until_compacted()

    def test_a_copy_fails_without_the_base(self):
        self.kafka_cluster(1)
        self.create_topic("t", cleanup_policy="compact", max_compaction_lag_ms=1)
        self.put([("key", "first"), ("key", "second")])
        group, target = self.group_of("t"), self.cluster(1, name="standby")
        read = "read", "--group", group, "--cluster", self.nodes[1].address
        wait_until(lambda: b"first" not in self.sluice(*read, check=0).stdout, "only the base has the record", 60)
        self.assertIn("base of a compacted log", self.failure("copy", "--group", group, "--to-group=0", "--to",
                                                              target.nodes[1].address, "--to-cluster-id=standby"))

    def test_compaction_is_no_gap_but_its_times_cannot_be_restored(self):
        self.kafka_cluster(1)
        self.create_topic("t", cleanup_policy="compact")
        store, group = os.path.join(self.directory, "backup"), self.group_of("t")
        self.put([("key", "first")])
        self.tool("backup", store)
        self.put([("key", "in no backup")])
        between = datetime.datetime.now(datetime.timezone.utc).isoformat()
        self.put([("key", "last")])
        end = self.kafka.group_status(group)[1]["commit_index"]
        self.configure("max.compaction.lag.ms=1")  # only now: the entries of a pass must come after `end`
        wait_until(lambda: self.kafka.group_status(group)[1]["first_index"] > end, "a base has all records", 60)
        self.tool("backup", store)
        self.assertNotIn(b"gap", self.sluice("restore", store, "--check", "--strict", check=0).stdout)
        listed = json.loads(self.sluice("backup", store, "--list", "--strict", "--json", check=0).stdout)
        self.assertEqual((listed["gaps"], {one["group"] for one in listed["compacted"]}), ([], {group}))
        self.assertIn(b"were trimmed before a backup had them, by compaction",
                      self.sluice("restore", store, "--check", "--to-time", between, check=1).stderr)


class LossTest(RestoreCase):
    """The commit stands for one whose records the partition has lost, while the state group has kept its end."""

    def commit_ahead_and_kill(self, before=lambda: None, **options):
        self.kafka_cluster(**options)
        before()
        self.create_topic("t")
        end = self.produce("t", "abc", idempotent=True) + 3
        self.commit("slow", "t", end - 1)
        self.commit("fast", "t", end + 5)
        self.kafka.wait_until_equal((0, self.state_group(), self.group_of("t")))
        for node in self.nodes.values():
            node.kill()

    def assert_nothing_is_skipped(self):
        self.produce("t", "stuvwxyz", idempotent=True)
        self.assertEqual(self.read_as("fast", 1), ["s"])
        self.assertEqual(self.read_as("slow", 2), ["c", "s"])
        self.assertIn("consumer group fast had committed", "".join(node.log() for node in self.nodes.values()))

    def test_after_a_recovery(self):
        self.commit_ahead_and_kill(command="kafka")
        node = self.nodes[1]
        self.sluice("recover", "--accept-data-loss", "--cluster-id", self.kafka.name, "--data-dir", node.directory, check=0)
        node.start()
        self.assert_nothing_is_skipped()

    def test_after_an_outage_under_a_weak_fsync_policy(self):
        self.commit_ahead_and_kill(fsync="never")
        self.kafka.start()
        self.assert_nothing_is_skipped()

    def test_after_an_outage_under_a_weak_setting_of_the_cluster(self):
        self.commit_ahead_and_kill(before=lambda: self.change("config", "set", "fsync=never"))
        self.kafka.start()
        self.assert_nothing_is_skipped()


class RestoreLongTest(RestoreCase):
    command = "kafka"

    def test_a_trimmed_state_reaches_commands_new_nodes_and_restored_clusters(self):
        self.kafka_cluster(1)
        self.create_topic("t", 100)
        end, state = self.produce("t", "abc") + 3, self.state_group()
        client = self.connect(self.coordinator())
        for number in range(250):  # 100 MB of log, and a snapshot of several pieces
            offsets = [(partition, end - 1 if partition == 0 else 0, "x" * 4000) for partition in range(100)]
            answer = client.ask(OffsetCommitRequest[2](f"g{number % 3}", -1, "", -1, [("t", offsets)]))
            self.assertEqual({error for _, error in answer.topics[0][1]}, {0})
        wait_until(lambda: self.kafka.group_status(state)[1]["first_index"] > 10, "the state's log is trimmed")
        lags = [{"name": f"g{number}", "members": 0, "lag": 1} for number in range(3)]
        self.assertEqual(self.topic("t")["consumer_groups"], lags)

        port = free_port()
        joined = self.kafka.join(command="kafka", kafka=f"127.0.0.1:{port}")
        joined.kafka_port = port
        wait_until(lambda: self.ask_once(joined, lambda one: [row[1] for row in one.metadata().topics]) == ["t"],
                   "the new node knows the topic", 60)

        store = os.path.join(self.directory, "backup")
        self.tool("backup", store)
        self.restore(store, "restored")
        self.assertEqual(self.topic("t")["consumer_groups"], lags)
        self.assertEqual(self.read_as("g1", 1), ["c"])
