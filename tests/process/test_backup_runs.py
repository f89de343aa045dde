"""`sluice backup` over many runs: its reports, compression, expiry and --follow."""

import json
import os
import subprocess

from harness.copies import CopiesCase, at
from harness.env import seconds


class BackupRunsTest(CopiesCase):
    def report(self, *options, status: int = 0) -> dict:
        found = json.loads(self.sluice("backup", self.store, "--json", *options, check=status).stdout)
        self.assertEqual(found["ok"], status == 0)
        return found

    def lose(self, cluster, group: int) -> int:
        """Makes a gap, and returns its last index."""
        lost = self.lines(cluster, group, "in no backup")
        self.trim(cluster, group, self.lines(cluster, group, "after the gap"))
        return lost

    def test_a_terminal_shows_the_progress_of_the_run(self) -> None:
        source = self.cluster(1, groups=2)
        self.lines(source, 0, *["old"] * 1000)
        self.backup(source)
        for group in (0, 1) * 3:
            self.lines(source, group, "x" * 30_000)
        ours, theirs = os.openpty()
        self.addCleanup(os.close, ours)
        run = self.spawn("backup", self.store, *at(source), "--bytes-per-s=200KiB", stdout=theirs, stderr=theirs)
        self.assertEqual(run.wait(seconds(30)), 0)
        os.write(theirs, b"END")
        os.close(theirs)
        shown = b""
        while not shown.endswith(b"END"):
            shown += os.read(ours, 4096)
        *bars, last = shown.decode().split("\r\033[K")
        percents = [int(bar.split("]")[1].split()[0]) for bar in bars if bar]
        self.assertEqual(percents, sorted(percents))
        self.assertTrue(percents[0] == 0 and percents[-1] >= 50, percents)
        self.assertRegex(last, "^added 6 entries")

    def test_a_gap_fails_a_strict_run_even_after_an_interruption(self) -> None:
        source = self.cluster(1, groups=3)
        self.lose(source, 1)  # a backup begins where the log begins
        first = self.report(*at(source), "--strict")
        self.assertEqual((first["cluster"], first["groups"], first["added_entries"], first["verified"], first["gaps"]),
                         (source.name, 3, 1, "all", []))
        lost = self.lose(source, 1)
        self.assertEqual(self.report(*at(source))["gaps"], [{"group": 1, "first": lost, "last": lost, "offsets": False}])
        self.lose(source, 1)
        self.assertEqual(self.report(*at(source), "--strict", status=1)["added_entries"], 1)
        self.assertEqual(self.report(*at(source), "--strict", "--except=2")["left_out"], [2])

        lost = self.lose(source, 1)
        for _ in range(3):
            self.lines(source, 2, "x" * 500_000)
        run = self.spawn("backup", self.store, *at(source), "--bytes-per-s=64KiB", stderr=subprocess.PIPE)
        self.assertIn(b"were trimmed", run.stderr.readline())
        run.terminate()
        self.assertEqual(run.wait(seconds(30)), 1)
        self.assertEqual([gap["last"] for gap in self.report(*at(source), "--strict", status=1)["gaps"]], [lost])
        self.report(*at(source), "--strict")
