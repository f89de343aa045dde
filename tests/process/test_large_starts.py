"""Starts with little memory, and with damage in a large log."""

import os
import shutil
import struct
import subprocess
import time
import unittest
from pathlib import Path

from harness.case import ProcessTest
from harness.damage import BLOCK_BYTES, flip, summary_of
from harness.env import BINARY, die_with_parent, wait_until
from harness.namespace import with_memory_limit

LIMIT_BYTES = 256 << 20
LOG_BYTES = int(float(os.environ.get("SLUICE_LARGE_LOG_GB", 10)) * 1e9)
ENTRY_BYTES = 32_768


def figure(node, file, name):
    lines = Path(f"/proc/{node.process.pid}/{file}").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(name + ":"))


def data_indexes(segment):
    """The indexes of the first and the last large batch in the file (BatchHeader in wire/format.fbs)."""
    data, found = segment.read_bytes(), []
    at = data.find(b"SLUB")
    while at >= 0:
        index, size_bytes = struct.unpack_from("<48xQ32xI", data, at)
        if size_bytes > ENTRY_BYTES:
            found.append(index)
        at = data.find(b"SLUB", at + size_bytes)
    return found[0], found[-1]


class LargeCase(ProcessTest):
    def segments(self, node):
        return sorted(Path(node.directory, "shard-0").glob("*.segment"))

    def grow(self, cluster, size_bytes):
        """Kills the node under load."""
        node = cluster.nodes[1]
        load = [BINARY, "bench", "--cluster", node.address, "--into=0", "--force", "--producer", "--outstanding", "64",
                "--entry-bytes", str(ENTRY_BYTES), "--seconds", "3600", "--warmup-seconds", "0"]
        count = size_bytes // node.options["segment-bytes"] + 2
        with subprocess.Popen(load, stdout=subprocess.DEVNULL, preexec_fn=die_with_parent) as bench:
            try:
                wait_until(lambda: len(self.segments(node)) >= count, "the log has its size", 600, 0.05)
            finally:
                bench.kill()
        peak_bytes = figure(node, "status", "VmHWM") * 1024
        node.kill()
        return peak_bytes


class MemoryLimitTest(LargeCase):
    def test_a_node_fits_its_threads_and_its_start_into_the_limit_of_its_container(self):
        container = with_memory_limit(self, LIMIT_BYTES)
        if len(os.sched_getaffinity(0)) < 2:
            self.skipTest("it needs two cores")
        cluster = self.cluster(size=1, start=False)
        node = cluster.nodes[1]
        del node.options["shards"]
        serve = node.arguments()
        node.arguments = lambda: container + serve
        cluster.start()
        node.wait_for_log("runs 1 thread, for a memory limit of 256 MiB")
        peak_bytes = self.grow(cluster, LIMIT_BYTES)
        shutil.rmtree(Path(node.directory, "shard-0/index"))  # so the start reads the whole log
        node.start()
        self.assertTrue(cluster.control.append("later", timeout_ms=30_000)["ok"])
        if os.environ.get("SLUICE_TIME_FACTOR", "1") == "1":  # a sanitizer needs more memory
            self.assertLess(max(peak_bytes, figure(node, "status", "VmHWM") * 1024), LIMIT_BYTES)


class LargeLogTest(LargeCase):
    def test_a_start_with_damage_in_ten_gigabytes_reads_little_and_loses_nothing(self):
        if shutil.disk_usage(self.directory).free < 1.5 * LOG_BYTES:
            self.skipTest("the disk has no room for the log")
        cluster = self.cluster(size=1, scrub_period="off", segment_bytes=64 << 20)
        node = cluster.nodes[1]
        self.grow(cluster, LOG_BYTES)
        damaged = self.segments(node)[0], self.segments(node)[-6]
        ranges = [data_indexes(segment) for segment in damaged]
        for segment in damaged:
            flip(segment, BLOCK_BYTES + 40)
            flip(summary_of(segment), summary_of(segment).stat().st_size - 20)
        os.truncate(self.segments(node)[2], (64 << 20) + BLOCK_BYTES)  # the start notices this one

        began = time.monotonic()
        node.start()
        self.assertTrue(cluster.control.append("later", timeout_ms=30_000)["ok"])
        print(f"start: {time.monotonic() - began:.2f} s")
        self.assertIn("is damaged or missing", node.log())
        self.assertLess(figure(node, "io", "read_bytes"), 1 << 30)
        self.assertLess(figure(node, "status", "VmHWM") * 1024, 400 << 20)

        for segment, (first, last) in zip(damaged, ranges):
            done = self.sluice("read", "--cluster", node.address, "--from", first, "--count", last - first,
                               "--format", "json", timeout_s=120, check=0)
            self.assertEqual(done.stdout.count(b"\n"), last - first)
            self.assertIn(f"{segment.name} is damaged", node.log())
        self.assertNotIn("no other node has them", node.log())


if __name__ == "__main__":
    unittest.main()
