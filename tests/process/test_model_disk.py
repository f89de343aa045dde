"""The modelled disk delays each commit, and loses no write."""

import json
import shutil
import tempfile
import unittest

from harness.case import ProcessTest
from harness.model_disk import on_model_disk


class ModelDiskTest(ProcessTest):
    def bench(self, **options):
        memory = tempfile.mkdtemp(prefix="sluice-", dir="/dev/shm")
        self.addCleanup(shutil.rmtree, memory)
        cluster = self.cluster(1, start=False, segment_bytes="1MiB", batch_bytes_max="64KiB", **options)
        node = cluster.nodes[1]
        node.directory = node.options["data-dir"] = f"{memory}/node"
        self.addCleanup(cluster.close)
        on_model_disk(node)
        cluster.found()
        report = json.loads(self.sluice("bench", "--cluster", node.address, "--outstanding", 4, "--clients", 4, "--seconds", 0.5,
                                        "--warmup-seconds", 0.1, "--json", check=0).stdout)
        self.assertIs(report["verified"], True)
        self.assertGreaterEqual(report["latency_curve"][0]["ms"], 1)  # the fastest commit

    def test_no_commit_is_faster_than_the_disk(self):
        self.bench()

    def test_no_commit_is_faster_than_the_disk_with_epoll(self):
        self.bench(io="epoll")


if __name__ == "__main__":
    unittest.main()
