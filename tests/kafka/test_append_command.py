"""`sluice append --topic` writes records that Kafka clients read, and `sluice read` takes the last or the earlier ones."""

import json
import subprocess
import time

from kafka.partitioner.default import murmur2

from compaction_case import SOON
from harness.env import BINARY, die_with_parent, seconds, wait_until
from test_access import AccessCase
from test_compaction import TransactionCase


def next_second():
    """Waits until it has begun, and returns it as --until takes it."""
    second = int(time.time()) + 1
    wait_until(lambda: time.time() > second + 0.1, "the next second begins")
    return time.strftime("%FT%TZ", time.gmtime(second))


class AppendCommandTest(TransactionCase):
    def append(self, topic, lines, *options, check=0):
        text = "".join(f"{line if isinstance(line, str) else json.dumps(line)}\n" for line in lines)
        done = self.sluice("append", "--cluster", self.nodes[1].address, "--cluster-id", self.kafka.name, "--topic", topic,
                           "--timeout-ms", 30_000, *options, stdin=text.encode(), check=check, timeout_s=90)
        return (done.stdout + done.stderr).decode()

    def read(self, topic, *options):
        return self.tool("read", "--topic", topic, *options).splitlines()

    def test_many_lines_arrive_in_order_with_dense_offsets(self):
        self.kafka_cluster(1)
        self.create_topic("t", 2)
        lines = [f"{number:0100}" for number in range(20_000)]
        self.assertEqual(self.append("t", lines, "--partition", 1), "acknowledged 20000 records\n")
        self.assertEqual(self.consume("t", "-f", "%p %o %s\n"), [f"1 {offset} {line}" for offset, line in enumerate(lines)])
        self.create_topic("spread", 3)
        self.append("spread", lines)
        self.assertEqual(sorted(self.consume("spread")), lines)
        self.assertEqual(set(self.consume("spread", "-f", "%p\n")), {"0", "1", "2"})

    def test_each_line_lands_once_when_the_leader_dies(self):
        cluster = self.kafka_cluster(3)
        self.create_topic("t")
        lines = [f"{number:0100}" for number in range(20_000)]
        writer = self.enterContext(subprocess.Popen(
            [BINARY, "append", "--cluster", ",".join(cluster.addresses()), "--topic", "t", "--timeout-ms", "60000"],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, preexec_fn=die_with_parent))
        self.addCleanup(writer.kill)
        leader = self.leader("t")
        writer.stdin.write("\n".join(lines[:10]) + "\n")
        writer.stdin.flush()
        wait_until(lambda: self.read("t") == lines[:10], "lines arrive before the input ends", 60)
        print(*lines[10:15_000], sep="\n", file=writer.stdin, flush=True)
        leader.kill()
        self.assertEqual(writer.communicate("\n".join(lines[15_000:]), seconds(90))[0], "acknowledged 20000 records\n")
        self.assertEqual(self.tool("read", "--topic", "t", "--timeout-ms", 60_000).splitlines(), lines)

    def test_a_read_waits_for_no_dead_node(self):
        self.kafka_cluster(3)
        self.create_topic("t")
        self.append("t", ["line"])
        self.nodes[1].kill()  # the first one that is asked for a snapshot of the topics
        self.assertEqual(self.read("t", "--timeout-ms", 600_000), ["line"])

    def test_json_has_keys_headers_times_and_tombstones(self):
        self.kafka_cluster(1)
        for topic in "t", "copy":
            self.create_topic(topic, 5)
        keys, now_ms = ["k" * size + "é" for size in range(9)], time.time_ns() // 10**6
        self.append("t", [{"key": key, "value": None, "time_ms": now_ms - number, "headers": [{"key": "h", "value": "v"}]}
                          for number, key in enumerate(keys)], "--format", "json")
        self.assertCountEqual(self.consume("t", "-f", "%p %k %S %T %h\n"),
                              [f"{(murmur2(key.encode()) & 0x7fffffff) % 5} {key} -1 {now_ms - number} h=v" for number, key in enumerate(keys)])
        self.append("t", [{"key_base64": "/w==", "value_base64": "AP8K"}], "--format", "json")
        records = self.read("t", "--format", "json")
        self.append("copy", records, "--format", "json")
        self.assertEqual(self.read("copy", "--format", "json"), records)

    def test_a_dump_keeps_its_partitions(self):
        self.kafka_cluster(1)
        for topic, partitions in ("t", 4), ("copy", 4), ("small", 2):
            self.create_topic(topic, partitions)
        for partition in range(4):
            self.append("t", ["order"], "--key", "same", "--partition", partition)
        records = self.read("t", "--format", "json")
        self.append("copy", records, "--format", "json")
        self.assertEqual(self.read("copy", "--format", "json"), records)
        self.assertRegex(self.append("small", records, "--format", "json", check=1), r"before line 3: .*del\(.partition\)")

    def test_it_applies_the_rules_of_the_topic(self):
        self.kafka_cluster(1)
        self.create_topic("t", cleanup_policy="compact", min_compaction_lag_ms=3_600_000,
                          max_message_bytes=1000, message_timestamp_before_max_ms=60_000)
        self.assertIn("needs a key", self.append("t", ["a"], check=1))
        for wrong, why in (({"value": "x" * 1000}, "max.message.bytes"), ({"value": "x", "time_ms": 1}, "before.max.ms"),
                           ({"key": "k"}, "tombstone"), ({"value": "x", "data": "y"}, "not a field"), ("[", "JSON object")):
            said = self.append("t", [{"value": "good"}, wrong, {"value": "later"}], "--key", "k", "--format", "json", check=1)
            self.assertRegex(said, f"acknowledged 1 record\n.*stopped before line 2: .*{why}")
        self.append("t", ["y" * 400] * 5, "--key", "k")  # Two fit into a batch.
        self.assertEqual(self.consume("t"), ["good"] * 5 + ["y" * 400] * 5)
        self.assertIn("partitions 0 to 0", self.append("t", ["a"], "--partition", 1, check=1))
        self.append("missing", ["a"], check=1)
        self.append("t", ["a"], "--group", 1, check=2)
        self.create_topic("stamped", message_timestamp_type="LogAppendTime")
        self.assertIn("del(.time_ms)", self.append("stamped", [{"value": "a", "time_ms": 1}], "--format", "json", check=1))
        self.append("stamped", [{"value": "a"}], "--format", "json")
        record = json.loads(self.consume("stamped", "-J")[0])
        self.assertEqual(record["tstype"], "logappend")
        self.assertAlmostEqual(record["ts"] / 1000, time.time(), delta=120)

    def test_a_refused_round_names_its_lines(self):
        self.kafka_cluster(1)
        self.create_topic("t")
        big = "x" * (3 << 20)  # The node takes 2 MiB.
        said = self.append("t", ["a", big, big], "--batch-bytes-max", "4MiB", check=1)
        self.assertRegex(said, "acknowledged 1 record\n.*partition 0: .*Lines 2 to 2 were not appended, and no later line was sent")
        self.assertEqual(self.consume("t"), ["a"])

    def test_read_takes_last_and_until_in_each_kind_of_topic(self):
        self.kafka_cluster(1)
        for topic, *options in (("new",), ("old", "--topic-format", "old"), ("compacted", "--set", "cleanup.policy=compact")):
            with self.subTest(topic):
                self.change("topic", "create", topic, *options)
                self.append(topic, [{"key": one, "value": one} for one in "abc"], "--format", "json")
                between = next_second()
                self.append(topic, [{"key": one, "value": one} for one in "de"], "--format", "json")
                for count in 1, 3, 5, 6, 1000:
                    self.assertEqual(self.read(topic, "--last", count), list("abcde")[-count:], count)
                self.assertEqual(self.read(topic, "--until", between), list("abc"))

    def test_last_and_until_reach_into_the_compacted_records(self):
        self.kafka_cluster(1)
        self.create_topic("t", **SOON)
        self.put([("a", "0"), ("b", "1"), ("c", "2")])
        between = next_second()
        self.put([("a", "3"), ("d", "4"), ("d", "5")])
        self.wait_until_compacted()
        self.assertEqual([self.read("t", "--last", count) for count in (1, 2, 3, 5, 99)], [*map(list, ("5", "5", "35", "1235", "1235"))])
        self.assertEqual((self.read("t", "--until", between), self.read("t", "--since", between)), (["1", "2"], ["3", "5"]))
        self.append("t", ["6"], "--key", "c")
        self.latest["c"] = 6, "c", "6"
        self.wait_until_compacted()
        self.assertEqual(self.read("t", "--last", 4), ["3", "5", "6"])

    def test_it_leaves_an_open_transaction_and_its_producer_alone(self):
        self.kafka_cluster(1)
        self.create_topic("t")
        producer = self.begin("open", ("k", "before"))
        self.append("t", ["plain"])
        self.assertEqual(self.read("t"), [])
        producer.produce("t", "after")
        producer.commit_transaction(seconds(30))
        wait_until(lambda: self.consume("t") == ["before", "plain", "after"], "a consumer gets all three", 60)

    def test_a_topic_with_flush_messages_takes_records_on_weak_nodes(self):
        self.kafka_cluster(1, fsync="never")
        self.create_topic("t", flush_messages=1)
        self.assertEqual(self.append("t", ["a", "b"]), "acknowledged 2 records\n")
        self.assertEqual(self.consume("t"), ["a", "b"])

    def test_a_deep_line_of_json_is_refused(self):
        self.kafka_cluster(1)
        self.create_topic("t")
        deep = "[" * 300_000 + "]" * 300_000
        self.assertIn("must be a string", self.append("t", [f'{{"value":{deep},"key":"k"}}'], "--format", "json", check=1))


class SecureAppendCommandTest(AccessCase):
    def test_it_needs_the_rights_of_the_partition_and_of_the_list_of_topics(self):
        self.secure_node()
        anna = self.certificate("anna")
        self.assertIn("right", self.run_as(anna, "append", "--topic", "orders", stdin=b"refused\n", check=1))
        self.admin("user", "grant", "anna", "--rights", "read", "--on", f"0,{self.state_group}")
        self.assertEqual(self.run_as(anna, "append", "--topic", "orders", stdin=b"a\nb\n"), "acknowledged 2 records\n")
        self.assertRegex(self.run_as(anna, "append", "--topic", "wages", stdin=b"refused\n", check=1), "right.*were not appended")
        self.assertEqual(self.run_as(anna, "read", "--topic", "orders", "--last", 1), "b\n")
        self.assertEqual(self.consume("orders", *self.sasl("PLAIN")), ["a", "b"])
