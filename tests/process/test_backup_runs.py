"""`sluice backup` over many runs: its reports, compression, expiry and --follow."""

import calendar
import datetime
import fcntl
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import time
import unittest
from pathlib import Path

from harness.copies import ROOT, CopiesCase, at, wire
from harness.damage import flip
from harness.env import free_port, seconds, wait_until
from harness.faults import with_faults
from harness.metrics import get
from harness.slow_link import CountingLink

MACHINE = """
import sys, time, sluice
class Counter(sluice.StateMachine):
    count = 0
    def apply(self, entry): self.count += 1
    def freeze(self): return str(self.count).encode().ljust(50_000)
    def restore(self, snapshot, position): self.count = int(snapshot.read())
with sluice.Node(sys.argv[1], cluster_name=sys.argv[2], listen=sys.argv[3], node_id=1, peers={1: sys.argv[3]},
                 groups=1, shards=1, pin=False, segment_bytes=8 << 20) as node:
    counter = Counter()
    replica = node.replicate(0, counter, keep_bytes=0)
    while not replica.status().snapshot_index:  # that of the empty state is written beside the first commands
        time.sleep(0.01)
    for line in sys.stdin:
        index = replica.propose(line.encode()).index
        if "snapshot" in line:
            replica.snapshot()
            while replica.status().first_index <= index:
                time.sleep(0.01)
        print(counter.count, flush=True)
"""


def moved(moment: str, by_ns: int) -> str:
    ns = calendar.timegm(time.strptime(moment[:19], "%Y-%m-%dT%H:%M:%S")) * 10**9 + int(moment[20:29]) + by_ns
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(ns // 10**9)) + f".{ns % 10**9:09}Z"


class BackupRunsTest(CopiesCase):
    def report(self, *options, status: int = 0, action: tuple[str, ...] = ()) -> dict:
        found = json.loads(self.sluice("backup", *action, self.store, "--json", *options, check=status).stdout)
        self.assertEqual(found["ok"], status == 0)
        return found

    def expire(self, *options, status: int = 0) -> dict:
        return self.report(*options, status=status, action=("expire",))

    def verify(self, status: int = 0) -> dict:
        return self.report(status=status, action=("verify",))

    def assert_periods_are_exact(self, begins_earlier: bool = False) -> list[dict]:
        """A restore takes both ends of each listed period, and refuses the times beside them."""
        periods = self.report("--list")["restorable"]
        for period in periods:
            for end, outwards in (("from", -1), ("to", 1)):
                self.sluice("restore", self.store, "--check", "--to-time", period[end], check=0)
                works = begins_earlier and period[end] == periods[0]["from"]
                self.sluice("restore", self.store, "--check", "--to-time", moved(period[end], outwards),
                            check=0 if works else 1)
        return periods

    def manifest(self) -> dict:
        return json.loads((self.store / "manifest").read_text().splitlines()[0])

    def digest(self, *options: str) -> str:
        """It differs if a restored log has another start, entry or end."""
        directory = f"{self.directory}/digest"
        done = self.sluice("restore", self.store, "--cluster-id=new", "--data-dir", directory, "--shards=1",
                           "--segment-bytes=8MiB", *options, check=0)
        shutil.rmtree(directory)
        return done.stdout.decode().split()[-1]

    def parts(self) -> dict[str, bytes]:
        return {part.name: part.read_bytes() for part in self.store.glob("*.part")}

    def lose(self, cluster, group: int) -> dict:
        """Makes a gap, and returns it as --json does. Each append begins with the epoch of its producer."""
        lost = self.lines(cluster, group, "in no backup")
        kept = self.lines(cluster, group, "after the gap")
        self.trim(cluster, group, kept)
        return {"group": group, "first": lost - 1, "last": kept - 1, "offsets": False}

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
        percents = [int(bar.split("]")[1].split()[0]) for bar in bars if "entries" in bar]
        self.assertEqual(percents, sorted(percents))
        self.assertTrue(percents[0] == 0 and percents[-1] >= 50, percents)
        self.assertRegex(last, "^added 6 entries")

    def test_only_the_run_that_finds_a_gap_ends_with_3_even_after_an_interruption(self) -> None:
        source = self.cluster(1, groups=3)
        self.lose(source, 1)  # a backup begins where the log begins
        first = self.report(*at(source))
        self.assertEqual((first["cluster"], first["groups"], first["added_entries"], first["verified"], first["gaps"]),
                         (source.name, 3, 1, "all", []))
        lost = self.lose(source, 1)
        self.assertEqual(self.report(*at(source), status=3)["gaps"], [lost])
        self.lose(source, 1)
        self.assertEqual(self.report(*at(source), "--strict", status=3)["added_entries"], 1)
        self.assertEqual(self.report(*at(source), "--strict", "--except=2")["left_out"], [2])

        lost = self.lose(source, 1)
        for _ in range(3):
            self.lines(source, 2, "x" * 500_000)
        run = self.spawn("backup", self.store, *at(source), "--bytes-per-s=64KiB", stderr=subprocess.PIPE)
        self.assertIn(b"were trimmed", run.stderr.readline())
        run.terminate()
        self.assertEqual(run.wait(seconds(30)), 1)
        self.assertEqual(self.report(*at(source), status=3)["gaps"], [lost])
        self.report(*at(source))

    def test_a_deleted_log_is_a_gap_if_the_backup_lacks_its_last_entries(self) -> None:
        source = self.cluster(groups=3)
        ends = {group: self.lines(source, group, "saved") for group in (1, 2)}
        whole = self.report(*at(source))["time"]
        self.sluice("group", "create", "--count=2", *at(source), check=0)  # group 4 stays empty
        lasts = {group: self.lines(source, group, "in no backup") for group in (2, 3)}
        before = datetime.datetime.now(datetime.timezone.utc).isoformat()
        for group in (1, 2, 3, 4):
            self.sluice("group", "delete", group, *at(source), check=0)
        gaps = self.report(*at(source), status=3)["gaps"]
        self.assertEqual([(gap["group"], gap["last"], gap["deleted"]) for gap in gaps], [(2, lasts[2], True), (3, lasts[3], True)])
        self.assertGreater(gaps[0]["first"], ends[2])
        self.assertEqual(self.report(*at(source))["gaps"], [])
        for group in (2, 3):
            self.refused(f"group {group}: entries", "restore", self.store, "--check", "--to-time", before)
        self.sluice("restore", self.store, "--check", "--to-time", before, "--except=2,3", check=0)
        self.assertEqual(self.assert_periods_are_exact()[0]["to"], whole)
        self.assertEqual([gap["group"] for gap in self.report("--list")["gaps"]], [2, 3])
        self.assertEqual(self.data(self.restored("--to-time", whole), 2), ["saved"])

    def test_many_logs_share_their_round_trips(self) -> None:
        groups, source = range(1, 601), self.cluster(1, groups=601)
        link = CountingLink(free_port(), source.nodes[1].port)
        self.addCleanup(link.close)
        for _ in range(2):
            for group in groups:
                self.assertTrue(source.control.append(f"{group:4}" * 250, group=group, timeout_ms=20_000)["ok"])
        for entries in (2 * len(groups), 0):
            link.turns = 0
            self.assertEqual(self.report("--cluster", link.address)["added_entries"], entries)
            self.assertIn(link.turns, range(10, len(groups) // 2))
        self.assertEqual(self.data(self.restored(), 600), [" 600" * 250] * 2)

    def test_a_restart_keeps_the_ends_of_deleted_logs(self) -> None:
        source = self.cluster(1, groups=4)
        for group in (1, 2, 3):
            self.lines(source, group, "saved")
        self.report(*at(source))
        last = self.lines(source, 2, "in no backup")
        for group in (1, 2):
            self.sluice("group", "delete", group, *at(source), check=0)
        source.nodes[1].kill()
        gaps = self.report(*at(source.start()), status=3)["gaps"]
        self.assertEqual([(gap["group"], gap["last"]) for gap in gaps], [(2, last)])

    def test_a_deleted_log_whose_end_no_node_remembers_is_a_gap(self) -> None:
        source = self.cluster(1, groups=2)
        self.report(*at(source))
        self.lines(source, 1, "in no backup")
        self.sluice("group", "delete", 1, *at(source), check=0)
        files = wait_until(lambda: list(Path(source.nodes[1].directory).glob("*/deleted-ends")), "the end is stored")
        source.nodes[1].kill()
        files[0].write_bytes(b"damaged")
        self.assertEqual([gap["group"] for gap in self.report(*at(source.start()), status=3)["gaps"]], [1])

    def test_a_scratch_group_that_is_taken_over_and_deleted_is_a_gap(self) -> None:
        source = self.cluster(1)
        self.report(*at(source))

        def leave_scratch_groups(count: int) -> None:
            bench = self.spawn("bench", *at(source), "--scratch", f"--groups={count}", "--rate=200", "--seconds=150",
                               "--warmup-seconds=0.1", "--busy-poll-us=0", stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
            self.assertTrue(any(line.startswith(b"measuring for") for line in bench.stderr))
            bench.kill()

        def use_and_delete(group: int, *take_over: str) -> None:
            if take_over:
                self.sluice("group", "set", group, *take_over, *at(source), check=0)
            self.lines(source, group, "in no backup")
            self.sluice("group", "delete", group, "--force", *at(source), check=0)

        def gaps() -> list[int]:
            return [gap["group"] for gap in self.report(*at(source), status=3)["gaps"]]

        leave_scratch_groups(5)
        first = max(row["group"] for row in json.loads(self.sluice("group", "list", "--json", *at(source)).stdout)) - 4
        use_and_delete(first, "--retain-age=30d")
        use_and_delete(first + 1, "--name=orders")
        use_and_delete(first + 2)
        self.assertEqual(gaps(), [first, first + 1])
        use_and_delete(first + 3, "--retain-age=30d")  # That run has seen these two as scratch groups.
        use_and_delete(first + 4)
        self.assertEqual(gaps(), [first + 3])

    def test_scratch_groups_are_no_gap(self) -> None:
        source = self.cluster(1)
        self.report(*at(source))
        bench = ("bench", *at(source), "--scratch", "--rate=200", "--warmup-seconds=0.1", "--busy-poll-us=0")
        self.sluice(*bench, "--seconds=0.3", check=0, timeout_s=90)
        running = self.spawn(*bench, "--seconds=150", stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        self.assertTrue(any(line.startswith(b"measuring for") for line in running.stderr))
        self.assertEqual(self.report(*at(source))["added_entries"], 0)
        running.terminate()
        running.communicate(timeout=seconds(60))
        self.report(*at(source))
        self.assertEqual(self.report("--list")["gaps"], [])

    def test_a_time_before_a_trim_that_no_run_preceded_is_torn(self) -> None:
        source = self.cluster(1, groups=2)
        self.lines(source, 1, "trimmed")
        kept = self.lines(source, 1, "kept")
        before = datetime.datetime.now(datetime.timezone.utc).isoformat()
        self.trim(source, 1, kept)
        self.backup(source)
        self.sluice("restore", self.store, "--check", check=0)
        self.assertIn(b"\ntorn: ", self.sluice("restore", self.store, "--check", "--to-time", before, "--partial", check=3).stdout)
        self.refused(f"group 1 is torn: the entries up to {kept - 1} were trimmed after --to-time",
                     "restore", self.store, "--check", "--to-time", before)
        self.assert_periods_are_exact()

    def assert_group_1_is_torn(self, name: str, verb: str) -> None:
        """The backups have two runs. During the second one, group 1 was trimmed again and again on a node without holds."""
        with tarfile.open(ROOT / "tests/process/data/backups-torn.tar.xz") as archive:
            archive.extractall(self.directory)
        self.store = self.store.with_name(name)
        listed = self.report("--list")
        whole, torn = (run["time"] for run in listed["runs"])
        self.assertEqual(listed["torn"], [{"time": torn, "group": 1, "certain": verb == "is"}])
        node = ["--cluster-id=new", "--data-dir", self.store.with_name("new"), "--shards=1", "--segment-bytes=8MiB"]
        for options in [], ["--partial", "--strict"]:
            self.refused(f"group 1 {verb} torn", "restore", self.store, *options, *node)
        self.assertFalse(self.store.with_name("new").exists())
        done = self.sluice("restore", self.store, *node, "--partial", check=3)
        self.assertIn(b"one moment of the cluster", done.stdout)
        self.assertIn(f"--to-time {whole}".encode(), done.stderr)
        for options in ["--to-time", whole], ["--except=1"], ["--to-index=1=2"]:
            self.sluice("restore", self.store, "--check", *options, check=0)
        if verb == "is":
            self.assertIn("take another run first", self.expire("--keep-runs=1", status=1)["errors"][0])
            self.sluice("restore", self.store, "--check", "--to-time", whole, check=0)
        else:
            self.assertEqual(self.expire("--keep-runs=1")["expired_runs"], 1)
        self.assertIn(b"\ntorn: a backup", self.sluice("restore", self.store, "--check", "--partial", check=3).stdout)
        self.report("--list", "--strict", status=int(verb == "is"))

    def test_a_run_that_knows_of_a_torn_group_is_not_restored_as_whole(self) -> None:
        self.assert_group_1_is_torn("checked", "is")

    def test_a_run_of_an_older_version_needs_partial_where_it_may_be_torn(self) -> None:
        self.assert_group_1_is_torn("unchecked", "may be")

    def test_the_list_and_the_verification_need_no_cluster(self) -> None:
        source = self.cluster(1, groups=3)
        self.lines(source, 1, "one", "two")
        runs = [self.report(*at(source))]
        lost = self.lose(source, 1)
        runs.append(self.report(*at(source), status=3))
        self.lines(source, 1, "rotten")
        runs.append(self.report(*at(source), "--except=2"))
        source.nodes[1].kill()
        listed = self.report("--list")
        self.assertEqual([list(run.values()) for run in listed["runs"]],
                         [[run[key] for key in ("time", "added_entries", "added_bytes", "left_out")] for run in runs])
        before, after = self.assert_periods_are_exact()
        self.assertEqual([before["to"], after["to"]], [run["time"] for run in runs[:2]])
        self.assertEqual(listed["gaps"], [{**lost, "from": moved(before["to"], 1), "to": moved(after["from"], -1)}])
        self.assertIn(f"from {after['from']} to", self.sluice("backup", self.store, "--list", check=0).stdout.decode())
        self.report("--list", "--strict", status=1)

        self.refused("--cluster is missing", "backup", self.store, status=2)
        self.refused("is no backup", "backup", "verify", self.store / "missing")
        self.refused("sluice backup verify 'my backup'", "backup", "my backup", "--verify=all", status=2)
        self.refused("sluice backup expire 'my backup' --keep-age 7d", "backup", "my backup", "--keep-age=7d", status=2)
        self.refused("needs --keep-runs or --keep-age", "backup", "expire", self.store, status=2)
        self.refused("is no action", "backup", self.store, "verify", status=2)
        self.refused("has no effect with 'verify'", "backup", "verify", self.store, "--keep-runs=1", status=2)
        self.assertEqual(self.verify()["damage"], [])
        for file in (self.store / "manifest.copy", *self.store.glob("*.part")):
            good = file.read_bytes()
            flip(file, self.random.randrange(len(good)))
            self.assertIn(str(file), self.verify(status=1)["damage"][0])
            file.write_bytes(good)
        flip(self.store / "00000002.part", 70)
        self.assertEqual(self.report("--list", status=1)["restorable"], [before])

    def test_the_runs_of_a_large_backup_verify_its_parts_in_turn(self) -> None:
        source = self.cluster(1)
        self.report(*at(source))
        manifest, first = self.manifest(), self.store / "00000001.part"
        for number in range(2, 301):  # only a restore would mind that they repeat the first one
            shutil.copy(first, self.store / f"{number:08}.part")
        line = json.dumps({**manifest, "parts": manifest["parts"] * 300, "whole_parts": 300}).encode() + b"\n"
        (self.store / "manifest").write_bytes(line + b"%016x\n" % wire.checksum(line))
        self.assertIn("(44 of 300 earlier files: only sizes checked)", self.backup(source))
        flip(self.store / f"{self.random.randint(1, 300):08}.part", 70)
        follower = self.spawn("backup", self.store, *at(source), "--follow", "--every=1s", "--json", stdout=subprocess.PIPE)
        runs = [json.loads(follower.stdout.readline()) for _ in range(3)]
        self.assertEqual([(run["verified"], run["ok"]) for run in runs[1:]], [("some", False)] * 2)

    def test_compressed_and_plain_runs_share_a_directory(self) -> None:
        source = self.cluster(1, groups=2)
        added = []
        for compress in ("none", "zstd", "none"):
            self.lines(source, 1, *(f"order {number} was paid and shipped" for number in range(2000)))
            self.fill(source, 0) if compress == "zstd" else self.lines(source, 0, self.random.randbytes(500).hex())
            added.append(self.report(*at(source), f"--compress={compress}")["added_bytes"])
        self.assertLess(added[1] * 4, added[0])
        new = self.restored()
        for group in (0, 1):
            self.assert_same(self.entries(new, group), self.entries(source, group))
        part = self.store / "00000002.part"
        flip(part, part.stat().st_size - 100)  # in the last record of group 1
        self.verify(status=1)
        self.sluice("restore", self.store, "--check", check=1)
        self.sluice("restore", self.store, "--check", "--except=1", check=0)

    def test_expiry_changes_no_restore_of_the_runs_that_stay(self) -> None:
        source = self.cluster(1, groups=4)
        small = (*at(source), "--part-bytes=16KiB")
        self.sluice("group", "set", 1, "--retain-age", "30d", *at(source), check=0)
        self.fill(source, 1)
        self.lines(source, 0, "never trimmed " * 2000)
        self.lines(source, 3, "deleted")
        self.report(*small)
        self.lose(source, 2)
        self.sluice("group", "delete", 3, *at(source), check=0)
        obsolete = self.lines(source, 1, "obsolete " * 3000)
        self.report(*small, status=3)
        self.trim(source, 1, self.lines(source, 1, *"abc") - 1)  # within a batch
        times = []
        for group in (1, 2):
            self.lines(source, group, "later")
            times.append(self.report(*small)["time"])
        digests, before = [self.digest("--to-time", one) for one in times], self.parts()

        self.refused("no length of time", "backup", self.store, "--keep-age=7", status=2)
        for rules in (["--keep-runs=4"], ["--keep-age=1h"], ["--keep-age=1h", "--keep-runs=1"]):
            self.assertEqual(self.expire(*rules)["expired_runs"], 0)
        self.assertEqual(self.parts(), before)
        expired = self.expire("--keep-runs=2", "--part-bytes=16KiB")
        after = self.parts()
        self.assertEqual(expired["expired_runs"], 2)
        self.assertEqual(expired["size_bytes"], sum(map(len, after.values())))
        self.assertEqual([text in b"".join(after.values()) for text in (b"never", b"obsolete", b"deleted")],
                         [True, False, False])
        self.assertEqual([self.digest("--to-time", one) for one in times], digests)
        self.assertEqual(self.assert_periods_are_exact(), [{"from": times[0], "to": times[1]}])
        self.assertEqual([run["time"] for run in self.report("--list", "--strict")["runs"]], times)
        self.refused("have expired", "restore", self.store, "--check", "--to-time", moved(times[0], -1))
        self.refused("expired", "restore", self.store, "--check", f"--to-index=1={obsolete}")

        self.trim(source, 1, self.lines(source, 1, "the last"))
        self.assertEqual(self.report(*small, "--keep-runs=1", "--compress=zstd")["expired_runs"], 2)
        new = self.restored()
        for group in range(3):
            self.assert_same(self.entries(new, group), self.entries(source, group))
        self.assert_knows_producers(new, 1)
        self.assertIn(b"30d", self.sluice("group", "list", *at(new), check=0).stdout)
        self.assertEqual(new.control.append("x", group=3)["code"], "unknown_group")

    def test_expiry_survives_crashes_and_spares_readers_and_damage(self) -> None:
        source = self.cluster(1, groups=2)
        self.lines(source, 0, "needed " * 1000)  # its part stays as it is
        self.lines(source, 1, "one")
        small = ("--part-bytes=4KiB", "--keep-runs=1")
        self.report(*at(source), small[0])
        kept = self.lines(source, 1, "two " * 2000)
        self.report(*at(source), small[0])
        self.trim(source, 1, kept)
        self.lines(source, 0, "three")
        self.report(*at(source))
        digest, old_parts, old = self.digest(), self.parts(), (self.store / "manifest").read_bytes()

        flip(self.store / "00000001.part", 3000)
        self.assertIn("00000001.part is damaged", self.expire(*small, status=1)["errors"][0])
        (self.store / "00000001.part").write_bytes(old_parts["00000001.part"])
        self.assertEqual((self.parts(), (self.store / "manifest").read_bytes()), (old_parts, old))

        reader = os.open(self.store, os.O_RDONLY)
        fcntl.flock(reader, fcntl.LOCK_SH)
        self.assertIn(b"reads the directory", self.sluice("backup", "expire", self.store, *small, check=0).stderr)
        os.close(reader)
        both, new = self.parts(), (self.store / "manifest").read_bytes()
        self.assertLess(old_parts.items(), both.items())
        self.assertTrue({f"{part['file']:08}.part" for part in self.manifest()["parts"]} & set(old_parts))
        for manifest, copy in ((old, old), (new, old), (new, new)):  # the states of expiry.h
            shutil.rmtree(self.store)
            self.store.mkdir()
            for name, content in {**both, "manifest": manifest, "manifest.copy": copy}.items():
                (self.store / name).write_bytes(content)
            self.assertEqual(self.digest(), digest)
            self.expire(*small)
            shutil.copy(self.store / "manifest.copy", self.store / "manifest")
            self.assertEqual(self.digest(), digest)
            size = self.report(*at(source), *small)["size_bytes"]
            self.assertEqual((self.digest(), sum(map(len, self.parts().values()))), (digest, size))

    def test_a_wrong_clock_neither_hastens_nor_holds_the_expiry(self) -> None:
        source, host = self.cluster(1), self.cluster(1, name="host", start=False).nodes[1]
        (with_faults(host) / "clock_is_ahead").touch()
        times = [self.report(*at(source))["time"] for _ in range(3)]
        ahead = json.load(self.spawn("backup", self.store, *at(source), "--keep-age=30m", "--json", program=host.binary,
                                     stdout=subprocess.PIPE).stdout)
        self.assertEqual((ahead["ok"], ahead["expired_runs"]), (True, 0))
        times += [self.report(*at(source))["time"] for _ in range(2)]
        self.assertGreater(ahead["time"], times[-1])
        self.assertEqual(self.expire("--keep-runs=3")["expired_runs"], 2)
        self.sluice("restore", self.store, "--check", "--to-time", times[-1], check=0)
        wait_until(lambda: self.lines(source, 0, "new") and self.report(*at(source), "--keep-age=1s")["expired_runs"] > 0,
                   "more runs expire", 30, 0.2)
        self.assertNotIn(ahead["time"], [run["time"] for run in self.report("--list")["runs"]])

    def test_a_clock_that_stays_ahead_expires_nothing(self) -> None:
        source, host = self.cluster(1), self.cluster(1, name="host", start=False).nodes[1]
        (with_faults(host) / "clock_is_ahead").touch()
        self.lines(source, 0, "one")
        times = [self.report(*at(source))["time"] for _ in range(3)]
        take = (self.store, *at(source))
        for held, words in ((0, take), (2, take), (2, take), (2, ("expire", self.store))):
            run = self.spawn("backup", *words, "--keep-age=30m", "--json", program=host.binary,
                             stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
            output, errors = run.communicate(timeout=seconds(60))
            self.assertEqual([json.loads(output)[name] for name in ("ok", "expired_runs", "held_runs")], [True, 0, held])
            self.assertEqual("--keep-age keeps 2 runs more" in errors, held > 0, errors)
        self.sluice("restore", self.store, "--check", "--to-time", times[0], check=0)
        self.assertEqual(self.expire("--keep-runs=1")["expired_runs"], 5)

    def test_the_backup_of_an_idle_cluster_ages_with_the_next_entry(self) -> None:
        source = self.cluster(1)
        self.lines(source, 0, "one")
        wait_until(lambda: self.report(*at(source), "--keep-age=1s")["held_runs"] > 0, "runs are held back", 30, 0.2)
        self.lines(source, 0, "two")
        self.assertGreater(self.report(*at(source), "--keep-age=1s")["expired_runs"], 0)

    def test_expiry_keeps_the_last_runs_that_have_all_groups(self) -> None:
        source = self.cluster(1, groups=3)
        self.lines(source, 1, "one")
        whole = self.report(*at(source))["time"]
        self.report(*at(source), "--except=1,2")
        self.assertIn("--except 1,2", self.expire("--keep-runs=1", status=1)["errors"][0])
        self.expire("--keep-runs=1", "--except=1", status=1)
        self.sluice("restore", self.store, "--check", "--to-time", whole, check=0)
        self.assertEqual(self.expire("--keep-runs=1", "--except=1,2")["expired_runs"], 1)

    def test_a_group_that_no_run_has_taken_stays_deleted(self) -> None:
        source = self.cluster(1, groups=3)
        for group in (1, 2):
            self.lines(source, group, "one")
        before = self.report(*at(source), "--except=2")["time"]
        self.sluice("group", "delete", 2, *at(source), check=0)
        self.report(*at(source), status=3)
        rows = self.sluice("restore", self.store, "--check", check=0).stdout
        self.assertEqual(re.findall(rb"(?m)^(\d+) ", rows), [b"0", b"1"])
        self.refused("were deleted with their log", "restore", self.store, "--check", "--to-time", before)

    def test_a_signal_during_an_expiry_does_not_fail_a_follower(self) -> None:
        source = self.cluster(1, groups=2)
        self.report(*at(source))
        self.lose(source, 0)
        self.lines(source, 1, "x" * 60_000)
        follower = self.spawn("backup", self.store, *at(source), "--follow", "--keep-runs=1", "--bytes-per-s=64KiB",
                              stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        self.assertIn(b"were trimmed", follower.stderr.readline())
        directory = os.open(self.store, os.O_RDONLY)
        self.addCleanup(os.close, directory)
        fcntl.flock(directory, fcntl.LOCK_EX)  # the follower waits for it between its run and its expiry
        wait_until(lambda: self.manifest().get("gaps"), "the run ends")
        follower.terminate()
        fcntl.flock(directory, fcntl.LOCK_UN)
        self.assertEqual(follower.wait(seconds(30)), 3)  # for the gap

    @unittest.skipUnless(os.environ.get("SLUICE_LIBRARY"), "needs the shared library")
    def test_expiry_keeps_the_snapshot_of_a_state_machine(self) -> None:
        def machine(cluster):
            node = cluster.nodes[1]
            process = self.spawn("-c", MACHINE, node.directory, cluster.name, node.address, program=sys.executable,
                                 env={**os.environ, "PYTHONPATH": str(ROOT / "engine/python")},
                                 stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
            return lambda command: process.stdin.write(command + b"\n") and int(process.stdout.readline())
        source, new = (self.cluster(1, name=name, start=False, shards=1) for name in ("old", "new"))
        propose, times = machine(source), []
        for command in (b"plain", b"snapshot", b"snapshot", b"plain", b"snapshot"):
            propose(command)
            times.append(self.report(*at(source))["time"])
        periods = self.assert_periods_are_exact(begins_earlier=True)  # a state exists before its first entry
        digests = [self.digest("--to-time", one) for one in times[3:]]
        self.assertGreater(self.expire("--keep-runs=2")["freed_bytes"], 50_000)
        self.assertEqual([self.digest("--to-time", one) for one in times[3:]], digests)
        self.assertEqual(self.assert_periods_are_exact(), [{"from": times[3], "to": times[3]}, periods[-1]])
        self.restore_node(new.nodes[1], "--to-time", times[3])
        self.assertEqual(machine(new)(b"plain"), 5)

    def test_follow_outlasts_an_outage_and_its_metrics_show_it(self) -> None:
        source, port = self.cluster(1), f"127.0.0.1:{free_port()}"
        self.refused("need --follow", "backup", self.store, *at(source), "--metrics", port, status=2)
        self.refused("no length of time", "backup", self.store, *at(source), "--follow", "--every=0s", status=2)
        self.refused("neither empty nor a backup", "backup", source.directory, *at(source), "--follow")
        self.lines(source, 0, "old")
        self.report(*at(source))
        self.lose(source, 0)
        source.nodes[1].kill()
        follower = self.spawn("backup", self.store, *at(source), "--follow", "--every=1s", "--metrics", port, "--json",
                              "--keep-age=1s", "--timeout-ms", int(seconds(1000)), stdout=subprocess.PIPE)

        def metric(name: str) -> float:
            found = re.search(rf"(?m)^sluice_backup_{name} (.+)", get(port, "/metrics")[1])
            return float(found[1]) if found else -1
        wait_until(lambda: metric("failing") == 1, "a run fails")
        self.assertEqual((metric("age_seconds") >= 1, metric("runs_total")), (True, 0))
        self.lines(source.start(), 0, "new")
        wait_until(lambda: metric("entries_total") > 0 and metric("failing") == 0, "a run succeeds")
        wait_until(lambda: metric("age_seconds") < 1, "the backup is young")
        self.assertEqual(metric("gaps_total"), 1)
        for name in re.findall(r"sluice_backup_(\w+)", (ROOT / "tools/monitor/alerts.yml").read_text()):
            self.assertGreaterEqual(metric(name), 0)
        runs = metric("runs_total")
        wait_until(lambda: metric("runs_total") >= runs + 2, "the first runs are older than the limit")
        self.lines(source, 0, "newest")  # the age counts back from it
        wait_until(lambda: "oldest_ns" in self.manifest(), "a run expires")
        wait_until(lambda: metric("entries_total") == 3, "a run has the newest entry")
        before = metric("runs_total")
        wait_until(lambda: metric("runs_total") > before, "another run")
        follower.terminate()
        self.assertEqual(follower.wait(seconds(30)), 3)  # for the gap
        self.assertEqual(sum(len(json.loads(line)["gaps"]) for line in follower.stdout), 1)
        self.assertEqual(self.data(self.restored(), 0), ["after the gap", "new", "newest"])

    def test_follow_outlasts_a_write_error_and_ends_with_the_status_of_its_last_run(self) -> None:
        source, obstacle = self.cluster(1), self.store / "manifest.new"
        obstacle.mkdir(parents=True)
        for is_fixed in (False, True):
            follower = self.spawn("backup", self.store, *at(source), "--follow", "--every=1s", "--json",
                                  stdout=subprocess.PIPE, stderr=subprocess.PIPE)
            self.assertIn(b"manifest.new", follower.stderr.readline())
            if is_fixed:
                obstacle.rmdir()
                self.assertTrue(json.loads(follower.stdout.readline())["ok"])
            follower.terminate()
            self.assertEqual(follower.wait(seconds(30)), 0 if is_fixed else 1)
