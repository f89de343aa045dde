"""sluice bench --cluster leaves the data of others alone, and says what applies to its measurement."""

import json
import os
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

    def test_the_groups_of_kafka_get_no_load(self):
        cluster = self.cluster(1, start=False, kafka=f"127.0.0.1:{free_port()}")
        cluster.nodes[1].command = "kafka"
        cluster.found()
        wait_until(lambda: self.sluice("topic", "create", "orders", *at(cluster)).returncode == 0, "a topic", 60, 0.2)
        self.sluice("group", "create", *at(cluster), check=0)
        report, warnings = self.bench(cluster, "--groups", 4, "--force", "--consumers", 1, "--json")
        self.assertIn("skips group 1: the store of a listener", warnings)
        self.assertIn("skips group 2: the Kafka topic orders", warnings)
        self.assertEqual(json.loads(report)["options"]["groups"], 2)
        self.assertEqual(self.entries(cluster, "--topic", "orders"), 0)
        for native in 0, 3:
            self.assertGreater(self.entries(cluster, "--group", native), 0)

    def test_offsets_groups_and_deleted_groups_get_no_load(self):
        cluster = self.cluster(1, groups=3)
        self.sluice("append", *at(cluster), stdin=b"one\n", check=0)
        self.sluice("read", *at(cluster), "--consumer", "mail", "--offsets-group", 1, check=0)
        self.sluice("group", "delete", 2, *at(cluster), check=0)
        self.sluice("consumer", "init", *at(cluster), check=0)
        before = self.entries(cluster, "--group", 1)
        _, warnings = self.bench(cluster, "--groups", 4)
        self.assertRegex(warnings, "skips groups 1.*3: the offsets of consumers")
        self.assertIn("skips group 2: deleted", warnings)
        self.assertEqual((self.entries(cluster, "--group", 1), self.entries(cluster, "--group", 3)), (before, 0))

    @unittest.skipUnless(os.environ.get("SLUICE_LEDGER"), "needs the program of tests/replica/ledger.cc")
    def test_scratch_groups_stand_in_for_a_state_machine(self):
        cluster = self.cluster(1, start=False)
        cluster.nodes[1].binary = os.environ["SLUICE_LEDGER"]
        cluster.start()
        journal = cluster.nodes[1].directory + ".journal"
        wait_until(lambda: os.path.exists(journal) and b"reply" in Path(journal).read_bytes(), "the replica serves", 60)
        table, warnings = self.bench(cluster)
        self.assertIn("skips group 0: the log of a state machine", warnings)
        self.assertIn("1 scratch group", table)
        self.assertIn("deleted scratch group 2", warnings)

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
        table, _ = self.bench(cluster)
        self.assertIn("on the stable storage of a majority", table)
        self.assertIn("node 1 never; the groups demand always", table)
        self.assertIn("fsync never", self.bench(cluster, "--groups", 2)[0])

    def test_an_argument_without_an_effect_gets_a_warning(self):
        cluster = self.cluster(1)
        idle = ("--fsync=never", "--writes-inflight-max=1", "--nodes=5", "--shards=2", "--segment-bytes=2MiB", "--keep",
                "--inflight-bytes-max=2MiB", "--retain=1MiB", "--recycle", "--commit-wait=1ms", f"--data-dir={self.directory}")
        _, warnings = self.bench(cluster, *idle, "--batch-bytes-max=64KiB", "--force")
        for option in idle:
            self.assertIn(f"warning: {option.split('=')[0]} has no effect with --cluster", warnings)
        self.assertEqual(warnings.count("no effect"), len(idle))
        own = self.sluice("bench", *LIGHT, "--nodes=1", "--segment-bytes=8MiB", "--data-dir", self.directory, "--scratch", "--force",
                          "--cluster-id=x", "--entry-sizes=100,200", "--entry-bytes=50", check=0).stderr.decode()
        for option in "--scratch", "--force", "--cluster-id", "--entry-bytes":
            self.assertIn(f"warning: {option} has no effect", own)

    def test_retain_gets_no_warning_if_scratch_groups_stand_in(self):
        cluster = self.cluster(1, groups=2)
        self.sluice("append", *at(cluster), "--group", 1, stdin=b"one\n", check=0)
        self.sluice("read", *at(cluster), "--group", 1, "--consumer", "mail", "--offsets-group", 0, check=0)
        table, warnings = self.bench(cluster, "--retain=1MiB")
        self.assertIn("1 scratch group", table)
        self.assertNotIn("no effect", warnings)

    def test_recycle_gets_a_warning_without_a_time_to_warm_up(self):
        # The warnings come before the nodes, which cannot start in this directory.
        Path(self.directory, "file").touch()
        line = "bench", "--recycle", "--data-dir", Path(self.directory, "file", "below")
        self.assertIn(b"--recycle has no effect without --warmup-seconds", self.sluice(*line, check=1).stderr)
        self.assertNotIn(b"no effect", self.sluice(*line, "--warmup-seconds", 1, check=1).stderr)


if __name__ == "__main__":
    unittest.main()
