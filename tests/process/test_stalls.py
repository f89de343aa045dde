"""A leader whose appends wait for file operations gives way, although its writes are quick."""

import unittest

from harness.case import ProcessTest
from harness.env import wait_until
from harness.faults import with_faults
from harness.node import STEADY

NODE = 1  # whose filesystem is slow
# A segment lasts for a tenth of a second.
SMALL = {"segment_bytes": 1 << 20, "batch_bytes_max": 64 << 10, "retain_bytes": 16 << 20, "no_spread_leaders": None}
LOAD = {"window": 16, "rate": 300, "entry_bytes": 30_000, "timeout_ms": 30_000}


class StallTest(ProcessTest):
    def start_with(self, fault, nodes, **options):
        cluster = self.cluster(start=False, **{**SMALL, **options}, **STEADY)
        switches = [with_faults(cluster.nodes[i]) / fault for i in nodes]
        cluster.start()
        self.move_leaders(cluster, "--group", 0, "--to", NODE)
        for switch in switches:
            switch.touch()
            self.addCleanup(switch.unlink)
        return cluster, self.load(cluster, "load", **LOAD)

    def gives_way(self, fault, **options):
        cluster, load = self.start_with(fault, [NODE], **options)
        wait_until(lambda: "disk is much slower" in cluster.nodes[NODE].log(), "the node reports its disk", 30)
        cluster.wait_for_leader(but_not=(NODE,))
        load.wait_for(100)

    def test_renames_are_slow(self):
        self.gives_way("renames_are_slow")

    def test_creations_are_slow(self):
        self.gives_way("creations_are_slow", retain_bytes=1 << 30)  # a log that grows needs new files

    def test_directory_syncs_are_slow(self):
        self.gives_way("directory_syncs_are_slow")

    def test_no_disk_is_slow_if_all_are_alike(self):
        cluster, load = self.start_with("renames_are_slow", [1, 2, 3])
        load.wait_for(500, timeout_s=120)  # 15 segments, each with a wait
        for node in cluster.nodes.values():
            self.assertNotIn("disk is much slower", node.log())


if __name__ == "__main__":
    unittest.main()
