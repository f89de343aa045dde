"""Nodes that lost power under an fsync policy that does not wait for the disk (S82, S99).

A test cannot take a machine's power away. It damages the file by which a node tells that its machine
was started anew (engine/storage/run_mark.h); a damaged one counts as after a power failure."""

import os
import time
import unittest

from harness.case import ProcessTest
from harness.env import wait_until

ELECTIONS_S = 3  # several election time-outs (harness/node.py)


class PowerTest(ProcessTest):
    def mark(self, node):
        return os.path.join(node.directory, "shard-0", "run")

    def lose_power(self, node):
        with open(self.mark(node), "r+b") as mark:
            mark.write(b"\0" * 64)

    def is_proven(self, node):
        """Its file says that no entry is missing (engine/storage/identity.fbs, Run)."""
        with open(self.mark(node), "rb") as mark:
            return mark.read(6)[5] & 4 == 0

    def stopped_cluster(self):
        cluster = self.cluster(fsync="never")
        pipe = cluster.pipe()
        for i in range(20):
            self.append_ok(pipe, f"before {i}", timeout_ms=15_000)
        cluster.wait_until_equal()
        for node in cluster.nodes.values():
            node.kill()
        return cluster, pipe

    def expect_no_leader(self, cluster):
        time.sleep(ELECTIONS_S)
        self.assertIsNone(cluster.leader())

    def test_s82_one_that_may_have_forgotten_elects_nobody_with_one_that_never_had_it(self):
        cluster, pipe = self.stopped_cluster()
        one, two, three = (cluster.nodes[i] for i in (1, 2, 3))
        self.lose_power(one)
        one.start()
        three.start()
        self.expect_no_leader(cluster)
        self.assertIn("the machine lost power", one.log())
        two.start()
        cluster.wait_for_leader()
        self.append_ok(pipe, "all three", timeout_ms=15_000)
        cluster.wait_until_equal()
        # A leader has brought it up to date, and it remembers that.
        wait_until(lambda: self.is_proven(one), "node 1 has written that nothing is missing")
        for node in (one, two, three):
            node.kill()
        one.start()
        three.start()
        cluster.wait_for_leader()
        self.append_ok(pipe, "1 and 3", timeout_ms=15_000)
        two.start()
        self.check(cluster)

    def test_s99_all_of_them_find_a_leader_and_say_that_entries_may_be_missing(self):
        cluster, pipe = self.stopped_cluster()
        for node in cluster.nodes.values():
            self.lose_power(node)
            node.start()
        cluster.wait_for_leader()
        self.append_ok(pipe, "after", timeout_ms=15_000)
        wait_until(lambda: any("entries that were acknowledged" in node.log() for node in cluster.nodes.values()),
                   "the first leader says that entries may be missing")
        self.check(cluster)

    def test_an_operator_accepts_the_loss_when_a_member_is_gone_for_good(self):
        cluster, pipe = self.stopped_cluster()
        one, three = cluster.nodes[1], cluster.nodes[3]
        for node in (one, three):
            self.lose_power(node)
            node.start()
        self.expect_no_leader(cluster)
        for node in (one, three):
            self.assertEqual(node.stop(), 0)
            node.options["accept-data-loss"] = None
            node.start()
            del node.options["accept-data-loss"]
        cluster.wait_for_leader()
        self.append_ok(pipe, "without 2", timeout_ms=15_000)


if __name__ == "__main__":
    unittest.main()
