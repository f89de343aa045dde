"""Backup, copy and bench on a cluster that can still go back to the last release, and after `sluice upgrade`."""

import subprocess
import unittest
from pathlib import Path

from releases import LAST, TODAY, ReleaseCase

from harness.cluster import Cluster
from harness.env import die_with_parent, seconds

LIGHT = ("--rate", 100, "--warmup-seconds", 0.1, "--busy-poll-us", 0)
POSTGRES_PRODUCER = 0x7067 << 32  # wire/control.h


class ToolsBeforeUpgradeTest(ReleaseCase):
    def setUp(self) -> None:
        super().setUp()
        self.old = self.release(LAST)
        self.nodes = self.cluster_of(self.old, size=1, groups=3)
        self.fence_for_postgres(self.nodes, 1)

    def fence_for_postgres(self, cluster: Cluster, group: int) -> None:
        fence = {"op": "epoch", "group": group, "producer": POSTGRES_PRODUCER, "epoch": 1, "fence": True}
        self.assertTrue(cluster.control.ask(fence)["ok"])

    def run_today(self) -> None:
        self.change_program(self.nodes, self.nodes.nodes[1], TODAY, range(3))

    def kill_a_bench(self, program: str) -> None:
        line = [program, "bench", "--cluster", self.nodes.addresses()[0], "--scratch", "--seconds", 150, *LIGHT]
        with subprocess.Popen([*map(str, line)], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, preexec_fn=die_with_parent) as bench:
            self.assertTrue(any(line.startswith(b"measuring for") for line in bench.stderr))
            bench.kill()

    def bench(self, *options: object, status: int = 0) -> str:
        return self.command(TODAY, self.nodes, "bench", "--seconds", 0.2, *LIGHT, *options, status=status).stderr

    def test_the_last_release_reads_a_backup_until_it_has_a_group_config(self) -> None:
        store = Path(self.directory, "backup")

        def check_with_old() -> subprocess.CompletedProcess[str]:
            return subprocess.run([self.old, "restore", store, "--check"], capture_output=True, text=True, timeout=seconds(60))
        self.run_today()
        for _ in range(2):
            last = self.command(TODAY, self.nodes, "append", "--group", 2, stdin="wal\n").stdout.split()[-1]
            self.command(TODAY, self.nodes, "trim", "--group", 2, "--first", last)
            self.command(TODAY, self.nodes, "backup", store, "--keep-runs=1")
            self.assertEqual(check_with_old().returncode, 0)
        self.upgrade(self.nodes, {1: "postgres"})
        self.command(TODAY, self.nodes, "group", "set", 2, "--retain-bytes=1GiB", "--cluster-id", self.nodes.name)
        self.command(TODAY, self.nodes, "backup", store)
        refused = check_with_old()
        self.assertEqual((refused.returncode, "needs a newer version" in refused.stderr), (1, True), refused.stderr)

    def test_a_copy_gets_its_entries_at_once_and_its_owner_after_the_upgrade(self) -> None:
        self.run_today()
        source = self.cluster(1, name="source", groups=3)
        self.fence_for_postgres(source, 2)
        last = source.control.append("wal", group=2, producer=0x7067_0000_0000, epoch=1, sequence=0)["index"]
        self.command(TODAY, source, "trim", "--group", 2, "--first", last, "--force")
        copy = ("copy", "--group", 2, "--to", self.nodes.addresses()[0], "--to-cluster-id", self.nodes.name)
        self.assertIn("but not yet its owner", self.command(TODAY, source, *copy).stderr)
        self.assertEqual(self.command(TODAY, self.nodes, "read", "--group", 2).stdout, "wal\n")
        self.upgrade(self.nodes, {})
        self.assertEqual(self.command(TODAY, source, *copy).stderr, "")
        self.assertEqual(self.owners(self.nodes)[2], {"kind": "postgres"})

    def test_bench_spares_services_and_deletes_the_leftovers_of_both_programs(self) -> None:
        self.assertIn("runs 0.5.0", self.bench("--into", 1, status=1))
        self.kill_a_bench(self.old)
        self.assertIn("deleted scratch group 3 of a run that was killed", self.bench("--scratch"))
        self.run_today()
        self.assertIn("group 1 has an owner (postgres)", self.bench("--into", 1, status=1))
        self.kill_a_bench(TODAY)
        self.upgrade(self.nodes, {1: "postgres"})
        self.assertIn("deleted scratch group 5 of a run that was killed", self.bench("--scratch"))
        self.assertEqual(list(self.owners(self.nodes)), [0, 1, 2])
        self.assertEqual(self.command(TODAY, self.nodes, "read", "--group", 1).stdout, "")


if __name__ == "__main__":
    unittest.main()
