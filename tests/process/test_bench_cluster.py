"""sluice bench --cluster leaves the data of others alone, and says what applies to its measurement."""

import json
import unittest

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
        self.assertIn("deleted scratch groups 4", said)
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

    def test_an_argument_without_an_effect_is_refused(self):
        cluster = self.cluster(1)
        idle = ("--fsync=never", "--writes-inflight-max=1", "--nodes=5", "--shards=2", "--segment-bytes=2MiB", "--keep",
                "--inflight-bytes-max=2MiB", "--retain=1MiB", "--recycle", "--commit-wait=1ms", f"--data-dir={self.directory}")
        for option in idle:
            said = self.sluice("bench", *at(cluster), *LIGHT, "--into=0", option, check=2).stderr.decode()
            self.assertIn(f"{option.split('=')[0]} has no effect with --", said)
        for option in "--into=0", "--cluster-id=x", "--entry-bytes=50":
            said = self.sluice("bench", "--entry-sizes=100,200", option, check=2).stderr.decode()
            self.assertIn(f"{option.split('=')[0]} has no effect", said)


if __name__ == "__main__":
    unittest.main()
