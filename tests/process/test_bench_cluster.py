"""sluice bench --cluster leaves the data of others alone, and says what applies to its measurement."""

import json
import unittest
from pathlib import Path

from harness.case import ProcessTest
from harness.env import free_port, wait_until

LIGHT = ("--rate", 150, "--seconds", 0.3, "--warmup-seconds", 0.1, "--busy-poll-us", 0)


def at(cluster):
    return "--cluster", cluster.addresses()[0], "--cluster-id", cluster.name


class BenchClusterTest(ProcessTest):
    def bench(self, cluster, *options):
        done = self.sluice("bench", *at(cluster), *LIGHT, *options, timeout_s=90, check=0)
        return done.stdout.decode(), done.stderr.decode()

    def entries(self, cluster, *where):
        return self.sluice("read", *at(cluster), "--format", "json", *where, check=0).stdout.count(b"\n")

    def test_only_named_groups_get_a_load(self):
        cluster = self.cluster(1, groups=3)
        self.sluice("append", *at(cluster), stdin=b"one\n", check=0)
        self.sluice("group", "set", 2, "--name=load", *at(cluster), check=0)
        table, said = self.bench(cluster, "--groups", 3)
        self.assertIn("3 scratch groups", table)
        self.assertIn("deleted scratch groups 3", said)
        self.assertEqual([self.entries(cluster, "--group", group) for group in range(3)], [1, 0, 0])
        self.assertEqual(json.loads(self.bench(cluster, "--into", "load,1", "--json")[0])["options"]["groups"], 2)
        self.assertEqual([self.entries(cluster, "--group", group) > 1 for group in range(3)], [False, True, True])

    def test_a_named_group_with_an_owner_is_refused(self):
        cluster = self.cluster(1, start=False, kafka=f"127.0.0.1:{free_port()}")
        cluster.nodes[1].command = "kafka"
        cluster.found()
        wait_until(lambda: self.sluice("topic", "create", "orders", *at(cluster)).returncode == 0, "a topic", 60, 0.2)
        wait_until(lambda: b"orders" in self.sluice("group", "list", *at(cluster)).stdout, "the partition has its owner")
        for groups, words in ("0,2", "group 2 has an owner (kafka topic orders"), ("1", "has an owner (kafka)"), ("7", "group 7"):
            self.assertIn(words, self.sluice("bench", *at(cluster), *LIGHT, "--into", groups, "--force", check=1).stderr.decode())
        self.assertEqual((self.entries(cluster, "--topic", "orders"), self.entries(cluster)), (0, 0))

    def test_the_weakest_policy_counts_also_if_its_node_is_not_named(self):
        cluster = self.cluster(3, start=False)
        for node, policy in zip(cluster.nodes.values(), ("always", "interval=1s", "interval=20ms")):
            node.options["fsync"] = policy
        cluster.found()
        table, _ = self.bench(cluster)
        self.assertNotIn("stable storage of a majority", table)
        self.assertIn("fsync interval=1s", table)
        self.assertIn("node 1 always, node 2 interval=1s, node 3 interval=20ms", table)
        report = json.loads(self.bench(cluster, "--json")[0])
        self.assertEqual((report["options"]["fsync"], report["fsync_by_node"]["1"]), ("interval=1s", "always"))

    def test_a_group_that_demands_always_is_reported_so(self):
        cluster = self.cluster(1, groups=2, fsync="never")
        wait_until(lambda: self.sluice("group", "set", 0, "--fsync", "always", *at(cluster)).returncode == 0, "the demand", 30, 0.2)
        table, _ = self.bench(cluster, "--into=0")
        self.assertIn("on the stable storage of a majority", table)
        self.assertIn("node 1 never; the groups demand always", table)
        self.assertIn("fsync never", self.bench(cluster, "--into=0-1", "--force")[0])

    def test_an_argument_without_an_effect_gets_a_warning(self):
        cluster = self.cluster(1)
        idle = ("--fsync=never", "--writes-inflight-max=1", "--nodes=5", "--shards=2", "--segment-bytes=2MiB", "--keep",
                "--inflight-bytes-max=2MiB", "--retain=1MiB", "--recycle", "--commit-wait=1ms", f"--data-dir={self.directory}")
        _, warnings = self.bench(cluster, *idle, "--batch-bytes-max=64KiB", "--into=0")
        for option in idle:
            self.assertIn(f"warning: {option.split('=')[0]} has no effect with --", warnings)
        self.assertEqual(warnings.count("no effect"), len(idle))
        own = self.sluice("bench", *LIGHT, "--nodes=1", "--segment-bytes=8MiB", "--data-dir", self.directory, "--into=0",
                          "--cluster-id=x", "--entry-sizes=100,200", "--entry-bytes=50", check=0).stderr.decode()
        for option in "--into", "--cluster-id", "--entry-bytes":
            self.assertIn(f"warning: {option} has no effect", own)

    def test_recycle_gets_a_warning_without_a_time_to_warm_up(self):
        # The warnings come before the nodes, which cannot start in this directory.
        Path(self.directory, "file").touch()
        line = "bench", "--recycle", "--data-dir", Path(self.directory, "file", "below")
        self.assertIn(b"--recycle has no effect without --warmup-seconds", self.sluice(*line, check=1).stderr)
        self.assertNotIn(b"no effect", self.sluice(*line, "--warmup-seconds", 1, check=1).stderr)


if __name__ == "__main__":
    unittest.main()
