"""`sluice backup` over many runs: its reports, compression, expiry and --follow."""

import calendar
import json
import os
import subprocess
import time

from harness.copies import CopiesCase, at
from harness.damage import flip
from harness.env import seconds


def moved(moment: str, by_ns: int) -> str:
    ns = calendar.timegm(time.strptime(moment[:19], "%Y-%m-%dT%H:%M:%S")) * 10**9 + int(moment[20:29]) + by_ns
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(ns // 10**9)) + f".{ns % 10**9:09}Z"


class BackupRunsTest(CopiesCase):
    def report(self, *options, status: int = 0) -> dict:
        found = json.loads(self.sluice("backup", self.store, "--json", *options, check=status).stdout)
        self.assertEqual(found["ok"], status == 0)
        return found

    def assert_periods_are_exact(self) -> list[dict]:
        """A restore takes both ends of each listed period, and refuses the times beside them."""
        periods = self.report("--list")["restorable"]
        for period in periods:
            for end, outwards in (("from", -1), ("to", 1)):
                self.sluice("restore", self.store, "--check", "--to-time", period[end], check=0)
                self.sluice("restore", self.store, "--check", "--to-time", moved(period[end], outwards), check=1)
        return periods

    def manifest(self) -> dict:
        return json.loads((self.store / "manifest").read_text().splitlines()[0])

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

    def test_the_list_and_the_verification_need_no_cluster(self) -> None:
        source = self.cluster(1, groups=3)
        self.lines(source, 1, "one", "two")
        runs = [self.report(*at(source))]
        lost = self.lose(source, 1)
        runs.append(self.report(*at(source)))
        self.lines(source, 1, "rotten")
        runs.append(self.report(*at(source), "--except=2"))
        source.nodes[1].kill()
        listed = self.report("--list")
        self.assertEqual([list(run.values()) for run in listed["runs"]],
                         [[run[key] for key in ("time", "added_entries", "added_bytes", "left_out")] for run in runs])
        before, after = self.assert_periods_are_exact()
        self.assertEqual([before["to"], after["to"]], [run["time"] for run in runs[:2]])
        self.assertEqual(listed["gaps"], [{"group": 1, "first": lost, "last": lost, "offsets": False,
                                           "from": moved(before["to"], 1), "to": moved(after["from"], -1)}])
        self.assertIn(f"from {after['from']} to", self.sluice("backup", self.store, "--list", check=0).stdout.decode())
        self.report("--list", "--strict", status=1)

        self.refused("--cluster is missing", "backup", self.store, status=2)
        self.refused("is no backup", "backup", self.store / "missing", "--verify=all")
        self.assertEqual(self.report("--verify=all")["damage"], [])
        for file in (self.store / "manifest.copy", *self.store.glob("*.part")):
            good = file.read_bytes()
            flip(file, self.random.randrange(len(good)))
            self.assertIn(str(file), self.report("--verify=all", status=1)["damage"][0])
            file.write_bytes(good)
        flip(self.store / "00000002.part", 70)
        self.assertEqual(self.report("--list", status=1)["restorable"], [before])

    def test_compressed_and_plain_runs_share_a_directory(self) -> None:
        source = self.cluster(1, groups=2)
        added = []
        for compress, format in (("none", 1), ("zstd", 3), ("none", 3)):
            self.lines(source, 1, *(f"order {number} was paid and shipped" for number in range(2000)))
            self.fill(source, 0) if compress == "zstd" else self.lines(source, 0, self.random.randbytes(500).hex())
            added.append(self.report(*at(source), f"--compress={compress}")["added_bytes"])
            self.assertEqual(self.manifest()["format"], format)
        self.assertLess(added[1] * 4, added[0])
        new = self.restored()
        for group in (0, 1):
            self.assert_same(self.entries(new, group), self.entries(source, group))
        part = self.store / "00000002.part"
        flip(part, part.stat().st_size - 100)  # in the last record of group 1
        self.report("--verify=all", status=1)
        self.sluice("restore", self.store, "--check", check=1)
        self.sluice("restore", self.store, "--check", "--except=1", check=0)
