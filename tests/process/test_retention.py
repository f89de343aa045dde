"""Old entries are deleted by themselves: by age and size, for all groups or for one."""

import os
import unittest

from harness.case import ProcessTest
from harness.env import wait_until
from harness.node import STEADY


class RetentionTest(ProcessTest):
    def fill(self, pipe, count, size_bytes, group=0):
        for number in range(count):
            self.append_ok(pipe, f"{number:04}".ljust(size_bytes, "."), group=group)

    def first_indexes(self, cluster, group):
        return {one["first_index"] for one in cluster.group_status(group).values()}

    def test_entries_that_are_too_old_go_on_every_node(self):
        cluster = self.cluster(groups=2, **{"retain-age": "3s"})
        pipe = cluster.pipe()
        old = self.append_ok(pipe, "old")
        first = wait_until(lambda: len(seen := self.first_indexes(cluster, 0)) == 1 and min(seen) > old["index"] and min(seen),
                           "the entry is gone", 20)
        # The trim is an entry, too. It alone is no reason for another one. Each election adds an entry.
        cluster.wait_until_equal((0, 1))
        young = self.append_ok(pipe, "young")
        elections = young["term"] - old["term"]
        self.assertLessEqual(first, old["index"] + 1 + elections)
        self.assertLessEqual(young["index"], old["index"] + 2 + elections, "trims follow trims")
        self.assertEqual(self.first_indexes(cluster, 0), {first})
        self.assertEqual(self.first_indexes(cluster, 1), {1}, "it has no data")

    def test_an_entry_goes_only_if_its_leader_and_a_majority_have_the_limit(self):
        cluster = self.cluster(groups=2, start=False, no_spread_leaders=None, **STEADY)
        cluster.nodes[1].options["retain-bytes"] = "16KiB"
        cluster.found()
        pipe, to_cluster = cluster.pipe(), ("--cluster", ",".join(cluster.addresses()), "--cluster-id", cluster.name)

        def lead(node_id):
            for group in (0, 1):
                cluster.wait_for_leader(group)
                self.move_leaders(cluster, "--group", group, "--to", node_id)

        lead(1)
        self.fill(pipe, 100, 1000, 0)
        # The leader has looked at group 0 by the time it trims this one.
        self.sluice("group", "set", "1", "--retain-bytes", "16KiB", *to_cluster, check=0)
        self.fill(pipe, 100, 1000, 1)
        wait_until(lambda: min(self.first_indexes(cluster, 1)) > 50, "a group's own rule holds")
        self.assertEqual(self.first_indexes(cluster, 0), {1})
        cluster.nodes[1].wait_for_log("not those of a majority")

        lead(3)  # before the limit has a majority, with which node 1 would apply it
        cluster.nodes[2].stop()
        cluster.nodes[2].options["retain-bytes"] = "16KiB"
        cluster.nodes[2].start()
        self.fill(pipe, 1, 1000, 0)
        self.fill(pipe, 100, 1000, 1)
        wait_until(lambda: min(self.first_indexes(cluster, 1)) > 150, "a group's own rule holds again")
        self.assertEqual(self.first_indexes(cluster, 0), {1}, "a leader without the option deletes nothing")
        lead(1)
        self.fill(pipe, 1, 1000, 0)
        wait_until(lambda: min(self.first_indexes(cluster, 0)) > 50, "the leader and a majority have the limit", 30)

    def test_a_group_has_a_size_of_its_own(self):
        cluster = self.cluster(groups=2)
        pipe = cluster.pipe()
        to_cluster = ("--cluster", ",".join(cluster.addresses()), "--cluster-id", cluster.name)
        self.sluice("group", "set", "1", "--retain-bytes", "64KiB", *to_cluster, check=0)
        for group in (0, 1):
            self.fill(pipe, 200, 1000, group)
        wait_until(lambda: min(self.first_indexes(cluster, 1)) > 120, "the oldest entries are gone")
        cluster.wait_until_equal((1,))
        # The trims are entries, too, and their number depends on how long the appends took.
        stay = min(one["last_index"] + 1 - one["first_index"]
                   for one in cluster.group_status(1).values())
        self.assertGreater(stay, 58, "64 KiB stay")
        self.assertEqual(self.first_indexes(cluster, 0), {1})
        listed = self.sluice("group", "list", *to_cluster, check=0).stdout.decode().splitlines()
        self.assertRegex(listed[1], r"^0 .* default$")
        self.assertRegex(listed[2], r"^1 .* 64KiB default$")

        # The rule outlives every process, and its own entry, which is long trimmed.
        for node in cluster.nodes.values():
            node.kill()
        for node in cluster.nodes.values():
            node.start()
        before = max(self.first_indexes(cluster, 1))
        pipe = cluster.pipe()
        self.fill(pipe, 100, 1000, group=1)
        wait_until(lambda: min(self.first_indexes(cluster, 1)) > before + 50, "more entries go")
        self.sluice("group", "set", "1", "--retain-bytes", "all", *to_cluster, check=0)
        before = cluster.wait_until_equal((1,))[1]
        kept = self.first_indexes(cluster, 1)
        self.fill(pipe, 100, 1000, group=1)
        self.assertEqual(self.first_indexes(cluster, 1), kept)
        self.assertGreater(cluster.wait_until_equal((1,))[1], before)

    def test_a_group_that_nobody_uses_holds_no_segments(self):
        cluster = self.cluster(groups=2, **{"segment-bytes": "1MiB", "batch-bytes-max": "65536",
                                            "retain-bytes": "2MiB"})
        pipe = cluster.pipe()

        def segments():
            return max(len([name for name in os.listdir(os.path.join(node.directory, "shard-0"))
                            if name.endswith(".segment")]) for node in cluster.nodes.values())
        for _ in range(8):
            self.fill(pipe, 100, 50_000, group=1)  # 5 MB
        wait_until(lambda: segments() < 16, "40 segments were written, and few are left", 40)

    def test_a_rule_that_says_nothing_is_refused(self):
        cluster = self.cluster(size=1)
        to_cluster = ("--cluster", cluster.addresses()[0], "--cluster-id", cluster.name)
        refused = self.sluice("group", "set", "0", *to_cluster, check=2)
        self.assertIn(b"--retain-bytes or --retain-age", refused.stderr)
        refused = self.sluice("group", "set", "0", "--retain-age", "soon", *to_cluster, check=2)
        self.assertIn(b'"soon" is no limit', refused.stderr)


if __name__ == "__main__":
    unittest.main()
