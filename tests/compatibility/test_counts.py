"""Counted logs and idempotent producers beside release 0.3.0, which knows neither."""

from releases import TODAY, ReleaseCase, wait_until  # first: it finds the harness
from harness.counts import COUNTED, CountsCase


class CountsTest(ReleaseCase, CountsCase):
    def test_0_3_0_reads_a_counted_log_and_backs_up_only_the_others(self):
        old, cluster, other = self.release("0.3.0"), self.counted_cluster(), 2
        for group in COUNTED, other:
            self.produce(cluster, 1, group)
            self.lines(cluster, group, "kept")
        self.trim(cluster, other, self.lines(cluster, other, "after a trim"))
        self.assertIn("kept", self.command(old, cluster, "read", "--group", COUNTED, "--timeout-ms", 30_000).stdout)

        self.command(old, cluster, "backup", self.store.with_name("others"), "--only", other, "--timeout-ms", 30_000)
        said = self.command(old, cluster, "backup", self.store.with_name("all"), "--timeout-ms", 30_000, status=1).stderr
        self.assertIn(f"group {COUNTED}", said)
        self.backup(cluster)
        self.assertIn("newer", self.command(old, cluster, "backup", self.store, "--keep-runs", 1, status=1).stderr)

        self.store = self.store.with_name("others")
        self.assertTrue(self.first_batch(self.restored(), 1, other).get("duplicate"))

    def test_a_node_of_0_3_0_can_go_back_after_trims_until_the_upgrade(self):
        old = self.release("0.3.0")
        cluster = self.cluster_of(old, size=1, groups=2)
        node = cluster.nodes[1]
        self.fill(cluster, 1)
        for program in TODAY, old, TODAY:
            self.change_program(cluster, node, program, [1])
            self.trim(cluster, 1, self.lines(cluster, 1, "after a trim"))
            self.assert_knows_producers(cluster, 1)
        self.assertEqual(self.begin(cluster, 1).get("code"), "version_inactive")
        wait_until(lambda: b"idempotent_producers" in self.sluice("upgrade", "--cluster", node.address, "--cluster-id", cluster.name).stdout,
                   "it is active")
        self.produce(cluster, 1)
