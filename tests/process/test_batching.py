"""The size of a group commit, the wait for it, and a limit for batches that falls."""

import time

from harness.case import ProcessTest
from harness.env import wait_until
from harness.node import STEADY


class BatchingTest(ProcessTest):
    def command(self, cluster, *arguments, **options):
        return self.sluice(*arguments, "--cluster", ",".join(cluster.addresses()), "--cluster-id", cluster.name,
                           "--timeout-ms", 30_000, **options)

    def counters(self, cluster):
        return [cluster.control.status(node)["counters"] for node in cluster.nodes]

    def test_no_write_is_much_larger_than_the_target(self):
        cluster = self.cluster(commit_bytes="16KiB", commit_wait="20ms", **STEADY)
        lines = b"".join(b"%0999d\n" % number for number in range(4_000))
        self.command(cluster, "append", "--batch-bytes-max", "4KiB", stdin=lines, check=0)
        cluster.wait_until_equal()
        for counters in self.counters(cluster):
            self.assertGreater(counters["bytes_written"], len(lines))
            self.assertLessEqual(counters["bytes_written"], counters["chunks_written"] * (16 << 10))
        self.assertEqual(self.command(cluster, "read", check=0).stdout, lines)

    def test_a_wait_bounds_the_number_of_writes_on_each_node(self):
        cluster = self.cluster(commit_wait="50ms", **STEADY)
        self.append_ok(cluster.pipe(), "first")
        began, before = time.monotonic(), self.counters(cluster)
        load = self.load(cluster, "steady", producer=7, window=500, rate=1000, timeout_ms=30_000)
        wait_until(lambda: load.acknowledged >= 1000, "a thousand entries are acknowledged")
        after, waits = self.counters(cluster), (time.monotonic() - began) / 0.05
        for first, last in zip(before, after):
            # An idle log also gets an empty chunk.
            self.assertLessEqual(last["chunks_written"] - first["chunks_written"], waits + 3)
        self.check(cluster)

    def test_a_lower_limit_applies_to_new_batches_only(self):
        for segment_bytes, size in ("20MiB", 3_000_000), ("32MiB", 900_000):
            with self.subTest(size):
                cluster = self.cluster(batch_bytes_max="4MiB", segment_bytes=segment_bytes)
                append = ("append", "--batch-bytes-max", "4MiB")
                large = b"x" * size + b"\n"
                if size > 1 << 20:  # Above that, a node needs one such batch of its own.
                    self.command(cluster, *append, stdin=large, check=0)
                    cluster.wait_until_equal()
                self.assertEqual(cluster.nodes[3].stop(), 0)
                self.command(cluster, *append, stdin=large, check=0)
                for node in cluster.nodes.values():
                    if node.running():
                        self.assertEqual(node.stop(), 0)
                    node.options["batch-bytes-max"] = "64KiB"
                    node.options["shards"] = 2 if node.id == 1 else 1
                    node.start()
                cluster.wait_until_equal()

                self.assertIn(b"too_large", self.command(cluster, *append, stdin=b"y" * 70_000, check=1).stderr)
                self.command(cluster, *append, stdin=b"small\n", check=0)
                cluster.wait_until_equal()
                for node in cluster.nodes:
                    read = self.command(cluster, "read", "--node", node, check=0).stdout
                    self.assertTrue(read == large * (2 if size > 1 << 20 else 1) + b"small\n", f"node {node}")
                cluster.close()
