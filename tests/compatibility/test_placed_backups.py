"""The `backup` of a release, at a node that has no copy of a group. The nodes of a release, on restored shares."""

import subprocess

from releases import ReleaseCase  # first: it finds the harness
from harness.env import seconds
from harness.placed import command
from test_placed_disasters import PlacedCase


class PlacedBackupsTest(ReleaseCase, PlacedCase):
    def has_all_groups_or_fails(self, release):
        program, cluster = self.release(release), self.grown(6, "4,5,6")

        def back_up(timeout_ms):
            return subprocess.run([program, *command(cluster, "backup", self.store, "--timeout-ms", timeout_ms)[1:]],
                                  capture_output=True, text=True, timeout=seconds(120))

        done = back_up(20_000)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(self.data(self.restored(), 1), ["1-a", "1-b"])
        for node in cluster.nodes.values():
            node.kill()
        for number in 1, 2, 3:
            cluster.nodes[number].start()  # without a report of the group
        self.read(cluster, 0)
        done = back_up(3000)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn("group 1", done.stderr)

    def test_0_2_0(self):
        self.has_all_groups_or_fails("0.2.0")

    def test_0_3_0(self):
        self.has_all_groups_or_fails("0.3.0")

    def test_nodes_of_0_4_0_start_on_the_shares_that_todays_restore_wrote(self):
        old = self.release("0.4.0")
        source, new = self.cluster_of(old, size=1, groups=2), self.cluster(3, start=False, name="restored")
        self.lines(source, 1, "kept")
        self.backup(source)
        for node in new.nodes.values():
            self.restore_node(node, "--replicas=3", "--nodes=3")
            node.binary = old
        self.assertEqual(self.read(new.start(), 1), ["kept"])
