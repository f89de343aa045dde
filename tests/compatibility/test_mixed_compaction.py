"""A `compact` topic of release 0.3.0 keeps every record until `sluice upgrade` and `sluice topic compact` have run.
One of release 0.4.0 spares 16 MiB until `segment.bytes` is set again."""

import itertools
import json
import shutil
import subprocess

from releases import TODAY, ReleaseCase, die_with_parent, seconds, wait_until  # first: it finds the harness
from harness.env import free_port


class KafkaCompactionTest(ReleaseCase):
    def test_a_topic_of_0_3_0_keeps_every_record_until_its_operator_switches_compaction_on(self):
        old = self.release("0.3.0")
        if not shutil.which("kcat"):
            self.skipTest("needs kcat")
        cluster = self.cluster(start=False, segment_bytes=12 << 20, shards=1)
        for node in cluster.nodes.values():
            node.options["kafka"] = f"127.0.0.1:{free_port()}"
        self.found(cluster, old)
        first, named = cluster.nodes[1], ("--cluster-id", cluster.name)

        def kcat(*arguments, stdin=""):
            return subprocess.run(["kcat", "-b", first.options["kafka"], "-t", "t", *arguments], input=stdin, stdout=subprocess.PIPE,
                                  text=True, timeout=seconds(60), preexec_fn=die_with_parent, check=True).stdout

        def records():
            return kcat("-C", "-e", "-q", "-X", "fetch.wait.max.ms=10", "-f", "%o=%s ").split()

        def wait_for_listener(node):
            wait_until(lambda: "has the topics and offsets" in node.log().rsplit("--- node ", 1)[1], "the listener serves", 60)

        def switch(node, program, command):
            self.assertEqual(node.stop(), 0)
            node.binary, node.command = program, command
            node.start()
            wait_for_listener(node)

        wait_for_listener(first)
        self.command(old, cluster, "topic", "create", "t", "--set", "cleanup.policy=compact", "--set", "segment.ms=1", *named)
        for lines in "a:1\nkeyless\nb:2\n", "a:3\n":
            kcat("-P", "-K:", "-X", "enable.idempotence=true", stdin=lines)
        self.assertEqual(len(written := records()), 4)
        switch(first, TODAY, "kafka")
        self.assertIn("sluice upgrade", self.command(TODAY, cluster, "topic", "compact", "t", *named, status=1).stderr)
        switch(first, old, "serve")
        for node in cluster.nodes.values():
            switch(node, TODAY, "kafka")
        addresses = ",".join(cluster.addresses())
        wait_until(lambda: self.sluice("upgrade", "--strict", "--cluster", addresses, *named).returncode == 0, "it is upgraded", 60)
        self.assertIn("keeps every record", self.command(TODAY, cluster, "topic", "describe", "t").stdout)
        self.assertEqual(records(), written)
        self.command(TODAY, cluster, "topic", "compact", "t", *named)
        wait_until(lambda: records() == written[1:], "the old value goes, and the others keep their offsets", 60)

    def test_a_topic_of_0_4_0_spares_16_mib_until_its_option_is_set_again(self):
        old = self.release("0.4.0")
        if not shutil.which("kcat"):
            self.skipTest("needs kcat")
        cluster = self.cluster(1, start=False, segment_bytes=12 << 20, shards=1, kafka=f"127.0.0.1:{free_port()}")
        node, named, option = cluster.nodes[1], ("--cluster-id", cluster.name), f"--set=segment.bytes={1 << 30}"
        node.command, numbers = "kafka", itertools.count(1)
        self.found(cluster, old)

        def kcat(*arguments, stdin=""):
            return subprocess.run(["kcat", "-b", node.options["kafka"], "-t", "t", *arguments], input=stdin, stdout=subprocess.PIPE,
                                  text=True, timeout=seconds(60), preexec_fn=die_with_parent, check=True).stdout

        def offsets():
            return list(map(int, kcat("-C", "-e", "-q", "-X", "fetch.wait.max.ms=10", "-f", "%o ").split()))

        def write_20_mb():
            kcat("-P", "-K:", "-X", "enable.idempotence=true", "-X", "batch.num.messages=1", stdin=f"k:{'x' * 500_000}\n" * 40)

        def is_all_in_base():
            """It changes an option, which causes a pass."""
            self.command(TODAY, cluster, "topic", "configure", "t", f"--set=delete.retention.ms={next(numbers)}", *named)
            return all(row["log_bytes"] < 500_000 for row in json.loads(self.command(TODAY, cluster, "group", "list", "--json").stdout))

        def wait_for_listener():
            wait_until(lambda: "has the topics and offsets" in node.log().rsplit("--- node ", 1)[1], "the listener serves", 60)

        def switch(program):
            self.assertEqual(node.stop(), 0)
            node.binary = program
            node.start()
            wait_for_listener()

        wait_for_listener()
        node.wait_for_log("the cluster allows the new format")
        self.command(old, cluster, "topic", "create", "t", "--set=cleanup.policy=compact", option, *named)
        switch(TODAY)
        self.command(TODAY, cluster, "topic", "configure", "t", option, *named)  # too early
        write_20_mb()
        write_20_mb()
        wait_until(lambda: 0 not in offsets(), "the size of the log causes a pass", 60)
        wait_until(is_all_in_base, "the base has all records", 60, 0.5)
        self.assertEqual(offsets(), list(range(46, 80)), "the head has 33 records, and one older value stays")

        switch(old)
        found = offsets()  # It may complete a pass that today's program has begun, and it spares no head.
        self.assertEqual((found, found[-1]), (sorted(set(found) & set(range(46, 80))), 79))
        switch(TODAY)
        addresses = ",".join(cluster.addresses())
        wait_until(lambda: self.sluice("upgrade", "--strict", "--cluster", addresses, *named).returncode == 0, "it is upgraded", 60)
        self.command(TODAY, cluster, "topic", "configure", "t", option, *named)
        write_20_mb()
        wait_until(is_all_in_base, "the base has all records", 60, 0.5)
        self.assertEqual(offsets()[-41:], list(range(79, 120)))
