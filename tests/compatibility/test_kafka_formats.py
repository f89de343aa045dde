"""A cluster of release 0.3.0 switches to `sluice kafka`, and gets the new format only after `sluice upgrade`."""

import json
import shutil
import subprocess

from releases import TODAY, ReleaseCase, die_with_parent, seconds, wait_until  # first: it finds the harness
from harness.env import free_port


class KafkaFormatsTest(ReleaseCase):
    def kcat(self, node, *arguments, stdin=""):
        done = subprocess.run(["kcat", "-b", node.options["kafka"], *arguments], input=stdin, capture_output=True, text=True,
                              timeout=seconds(60), preexec_fn=die_with_parent)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_nodes_of_0_3_0_switch_one_by_one_and_can_go_back_until_the_upgrade(self):
        old = self.release("0.3.0")
        if not shutil.which("kcat"):
            self.skipTest("needs kcat")
        cluster = self.cluster(start=False, segment_bytes=12 << 20, shards=1)
        for node in cluster.nodes.values():
            node.options["kafka"] = f"127.0.0.1:{free_port()}"
        self.found(cluster, old)
        named = "--cluster-id", cluster.name

        def wait_for_listener(node):
            wait_until(lambda: "has the topics and offsets" in node.log().rsplit("--- node ", 1)[1], "the listener serves", 60)

        def switch(node, program, command):
            wait_for_listener(node)
            self.assertEqual(node.stop(), 0)
            node.binary, node.command = program, command
            node.start()
            wait_for_listener(node)

        def offsets_of_new(topic, program=TODAY):
            """Two idempotent producers write one record each."""
            self.command(program, cluster, "topic", "create", topic, *named)
            for value in "ab":
                self.kcat(first, "-P", "-t", topic, "-X", "enable.idempotence=true", stdin=value)
            return offsets(topic)

        def offsets(topic):
            return self.kcat(first, "-C", "-t", topic, "-e", "-q", "-X", "fetch.wait.max.ms=10", "-f", "%o ").split()

        first = cluster.nodes[1]
        switch(first, TODAY, "kafka")
        before = {"mixed": offsets_of_new("mixed")}
        for number in 2, 3:
            switch(cluster.nodes[number], TODAY, "kafka")
        before["switched"] = offsets_of_new("switched")
        refused = self.command(TODAY, cluster, "topic", "create", "new", "--topic-format", "new", *named, status=1)
        self.assertIn("sluice upgrade", refused.stderr)
        switch(first, old, "serve")
        before["back"] = offsets_of_new("back", old)
        switch(first, TODAY, "kafka")
        first.wait_for_log("waits for 'sluice upgrade'")

        addresses = ",".join(cluster.addresses())
        wait_until(lambda: self.sluice("upgrade", "--strict", "--cluster", addresses, *named).returncode == 0, "it is upgraded", 60)
        self.command(old, cluster, "topic", "list")
        self.assertEqual(offsets_of_new("new"), ["0", "1"])
        self.assertEqual({topic: offsets(topic) for topic in before}, before)
        topics = json.loads(self.command(TODAY, cluster, "topic", "list", "--json").stdout)["topics"]
        self.assertEqual({topic["name"]: topic["format"] for topic in topics}, {**dict.fromkeys(before, "old"), "new": "new"})
