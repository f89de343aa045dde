"""Compression beside 0.2.0, which has no compressed batches."""

import subprocess

from releases import TODAY, ReleaseCase, seconds  # first: it finds the harness
from harness.compression import CompressionCase, events
from harness.copies import at, to

ON = ("--cluster-id", "demo", "--timeout-ms", 30_000)
LINES = events(3000)
TEXT = "\n".join(LINES) + "\n"


class CompressionTest(ReleaseCase, CompressionCase):
    def assert_refused(self, cluster):
        done = self.command(TODAY, cluster, "append", "--compression", "lz4", "--timeout-ms", int(seconds(1500)),
                            stdin=TEXT, status=1)
        self.assertIn("acknowledged 0 entries", done.stdout)
        self.assertIn("sluice upgrade", done.stderr)

    def test_clients_of_0_2_0_read_compressed_entries_and_take_no_backup_of_them(self):
        old = self.release("0.2.0")
        cluster = self.cluster(1)
        last = self.compressed_lines(cluster, 0, LINES, "zstd")
        self.assertEqual(self.command(old, cluster, "read", *ON).stdout, TEXT)
        self.assertEqual(self.command(old, cluster, "read", *ON, "--from", last).stdout, LINES[-1] + "\n")
        done = self.command(old, cluster, "backup", self.store, "--timeout-ms", 1000, status=1)
        self.assertIn("bad_version", done.stderr)

    def test_0_2_0_shares_a_backup_until_it_is_compressed_or_expires(self):
        old = self.release("0.2.0")
        cluster = self.cluster(1)
        for name, option in (("compressed", "--compress=zstd"), ("expired", "--keep-runs=2")):
            self.store = self.store.with_name(name)
            for program in (old, TODAY, old):
                self.lines(cluster, 0, "in no backup")
                self.trim(cluster, 0, self.lines(cluster, 0, "kept"))
                self.command(program, cluster, "backup", self.store, *ON)
            self.assertEqual(self.spawn("restore", self.store, "--check", program=old).wait(seconds(60)), 0)
            self.lines(cluster, 0, *LINES)
            self.backup(cluster, option)
            self.assertIn("needs a newer version", self.command(old, cluster, "backup", self.store, *ON, status=1).stderr)
            refusal = self.spawn("restore", self.store, "--check", program=old, stderr=subprocess.PIPE, text=True)
            self.assertIn("needs a newer version", refusal.stderr.read())
            self.assertEqual(refusal.wait(seconds(60)), 1)
            self.assertEqual(self.data(self.restored(name=name), 0), ["kept", *LINES])

    def test_nodes_of_0_2_0_can_come_back_until_the_upgrade(self):
        old = self.release("0.2.0")
        cluster = self.cluster_of(old, size=2)
        self.command(old, cluster, "upgrade", *ON)
        one, other = cluster.nodes.values()
        for node, program in (one, TODAY), (other, TODAY), (one, old), (one, TODAY):
            self.change_program(cluster, node, program, [0])
            self.lines(cluster, 0, "plain")
            if program == old:
                self.assert_refused(cluster)
        self.assert_refused(cluster)

        pipe = cluster.pipe("--compression", "lz4")
        pipe.submit({"op": "append", "data": "waits " * 99, "timeout_ms": 30_000}, lambda _: None)
        self.assertIn("compression", self.command(TODAY, cluster, "upgrade", *ON).stdout)
        self.assertTrue(pipe.append("follows", timeout_ms=30_000)["ok"])
        self.assertEqual(self.read(cluster, 0), ["plain"] * 4 + ["waits " * 99, "follows"])
        self.assertEqual(one.stop(), 0)
        one.binary = old
        one.spawn()
        self.assertNotEqual(one.process.wait(30), 0)
        self.assertIn("newer", one.log())

    def test_a_cluster_of_0_2_0_gets_a_plain_copy(self):
        source, target = self.cluster(1), self.cluster_of(self.release("0.2.0"), size=1, name="target")
        lines = events(12_000)
        for part in lines[:10_000], lines[10_000:]:
            self.compressed_lines(source, 0, part)
            done = self.sluice("copy", *at(source), "--group", 0, *to(target), check=0)
            self.assertIn(b"without compression", done.stderr)
        self.assert_same(self.read(target, 0), lines)
