"""sluice bench reports the bytes that its nodes write for a byte of payload."""

import json
import os
import tempfile
import unittest

from harness.case import ProcessTest

BLOCK_BYTES = 4096
SHORT = ("--seconds", 1, "--warmup-seconds", 0.1)


class BenchWritesTest(ProcessTest):
    def bench(self, directory, *options):
        return self.sluice("bench", "--data-dir", directory, "--segment-bytes", "1MiB", "--batch-bytes-max", "64KiB", "--retain", 0,
                           "--outstanding", 1, "--entry-bytes", 100, *SHORT, *options, timeout_s=120, check=0).stdout

    def test_the_figure_has_the_padding_and_the_zeros_of_one_node(self):
        for options in ("--nodes", 3), ("--nodes", 1, "--in-process"):
            report = json.loads(self.bench(os.path.join(self.directory, "bench"), *options, "--json"))
            if report["tmpfs"]:
                self.skipTest("needs a disk")
            # Each entry has a block of its own. A slow follower can put several into one, but the leader cannot.
            written = report["written_bytes_per_byte"] * 100
            self.assertGreater(written, BLOCK_BYTES / report["options"]["nodes"], options)
            # The zeros double that, and can run some segments ahead. The sum of three nodes would be above this limit.
            self.assertLess(written, 3 * BLOCK_BYTES + (4 << 20) / report["entries"], options)
            if report["options"]["nodes"] == 1 and report["segment_files"]["new"] > 1:
                self.assertGreater(written, 1.1 * report["written_bytes_per_entry"], "the zeros of new segments are missing")

    def test_the_figure_is_left_out_in_memory(self):
        with tempfile.TemporaryDirectory(dir="/dev/shm") as memory:
            self.assertIsNone(json.loads(self.bench(memory, "--nodes", 1, "--json"))["written_bytes_per_byte"])

    def test_the_figure_is_left_out_for_a_running_cluster(self):
        address = self.cluster(1).nodes[1].address
        report = json.loads(self.sluice("bench", "--cluster", address, "--outstanding", 1, *SHORT, "--json", check=0).stdout)
        self.assertIsNone(report["written_bytes_per_byte"])
        self.assertGreater(report["written_bytes_per_entry"], 0)


if __name__ == "__main__":
    unittest.main()
