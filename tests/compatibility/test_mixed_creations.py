"""Creators get their own groups beside release 0.4.0. Only after `sluice upgrade` the cluster remembers several requests."""

from releases import TODAY, ReleaseCase, wait_until  # first: it finds the harness
from harness.creations import create_groups

ON = ("--cluster-id", "demo", "--timeout-ms", 30_000)


class MixedCreationsTest(ReleaseCase):
    def test_from_0_4_0_through_the_upgrade(self):
        old = self.release("0.4.0")
        cluster = self.cluster_of(old, groups=2)
        first, second, _ = cluster.nodes.values()

        def run(program, *words):
            return self.command(program, cluster, *words, *ON).stdout

        def lead_at(node):
            self.move_leaders(cluster, "--group", 0, "--to", node.id)

        self.assertIn("groups 2 to 3 are ready", run(TODAY, "group", "create", "--count", 2))
        self.assertEqual(create_groups(cluster, 11, 2), (0, 6))
        self.assertIn("group 6 is", run(old, "consumer", "init"))

        self.change_program(cluster, first, TODAY, [0])
        wait_until(lambda: lead_at(first) or create_groups(cluster, 11, 2) == (4, 6), "today's node answers the retry")
        self.assertIn("group 7 is ready", run(old, "group", "create"))
        lead_at(second)
        self.assertIn("group 8 is ready", run(TODAY, "group", "create"))
        self.change_program(cluster, first, old, [0])

        for node in cluster.nodes.values():
            self.change_program(cluster, node, TODAY, [0])
        self.assertEqual(create_groups(cluster, 11, 2), (9, 11), "a forgotten request gets new groups")
        wait_until(lambda: "creations" in run(TODAY, "upgrade"), "it is active", 60)
        self.assertEqual(create_groups(cluster, 12), (11, 12))
        self.assertIn("group 12 is ready", run(old, "group", "create"))
        self.assertEqual(create_groups(cluster, 12), (11, 12))
