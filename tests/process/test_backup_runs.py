"""`sluice backup` over many runs: its reports, compression, expiry and --follow."""

import os

from harness.copies import CopiesCase, at
from harness.env import seconds


class BackupRunsTest(CopiesCase):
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
