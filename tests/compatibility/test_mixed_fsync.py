"""Kafka's flush.messages=1 waits for `sluice upgrade`, so a node of release 0.4.0 never meets a demand."""

import shutil
import subprocess

from releases import TODAY, ReleaseCase, die_with_parent, seconds, wait_until  # first: it finds the harness
from harness.env import free_port


class MixedFsyncTest(ReleaseCase):
    def test_flush_messages_takes_effect_when_no_node_can_go_back_to_0_4_0(self):
        old = self.release("0.4.0")
        if not shutil.which("kcat"):
            self.skipTest("needs kcat")
        cluster = self.cluster(1, start=False, segment_bytes=12 << 20, shards=1, fsync="never")
        node, named = cluster.nodes[1], ("--cluster-id", cluster.name)
        node.command, node.options["kafka"] = "kafka", f"127.0.0.1:{free_port()}"
        self.found(cluster, old)

        def kcat(*arguments):
            return subprocess.run(["kcat", "-b", node.options["kafka"], "-m", "60", "-t", "t", *arguments], input="value\n",
                                  capture_output=True, text=True, timeout=seconds(90), preexec_fn=die_with_parent)

        def switch(program):
            self.assertEqual(node.stop(), 0)
            node.binary = program
            node.start()
            wait_until(lambda: "has the topics and offsets" in node.log().rsplit("--- node ", 1)[1], "the listener serves", 60)

        def described():
            return self.command(TODAY, cluster, "topic", "describe", "t").stdout

        switch(TODAY)
        created = self.command(TODAY, cluster, "topic", "create", "t", "--set", "flush.messages=1", *named)
        self.assertIn("flush.messages=1 needs 'sluice upgrade'", created.stderr)
        self.assertIn("(has no effect until 'sluice upgrade')", described())
        node.wait_for_log("flush.messages=1 does not hold")
        self.assertEqual(kcat("-P").returncode, 0)
        self.assertIn("transactions need nodes with --fsync always", kcat("-P", "-X", "transactional.id=a").stderr)
        switch(old)
        self.assertEqual(kcat("-P").returncode, 0)

        switch(TODAY)
        wait_until(lambda: self.sluice("upgrade", "--strict", "--cluster", node.address, *named).returncode == 0, "it is upgraded", 60)
        self.assertEqual(kcat("-P").returncode, 0)
        self.assertIn("always (group)", self.command(TODAY, cluster, "group", "list").stdout.splitlines()[-1])
        self.assertEqual(kcat("-P", "-X", "transactional.id=a").returncode, 0)
        self.assertIn("flush.messages=1 (fsync always)", described())
        self.assertEqual(kcat("-C", "-c", "4").stdout, "value\n" * 4)
