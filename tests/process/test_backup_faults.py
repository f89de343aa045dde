"""`sluice backup` and `sluice restore` with damage, gaps, groups that fail and wrong clocks."""

import datetime
import json
import os
import shutil
import subprocess
import sys
import time
import unittest
from pathlib import Path

from harness.copies import ROOT, CopiesCase, at, wire
from harness.damage import flip
from harness.env import die_with_parent, seconds, wait_until
from harness.faults import with_faults

CONSUMER = """
import sys, sluice
with sluice.Session(sys.argv[1], offsets_group=2) as session, session.consumer(1, "mail", count_max=1) as consumer:
    batch = consumer.next()
    for future in [consumer.submit_commit(batch) for _ in range(int(sys.argv[2]))]:
        future.result()
    print(batch.entries[0].data.decode())
"""

MACHINE = """
import sys, time, sluice
class Machine(sluice.StateMachine):
    def apply(self, entry): pass
    def freeze(self): return b"state"
    def restore(self, snapshot, position): snapshot.read()
with sluice.Node(sys.argv[1], cluster_name=sys.argv[2], listen=sys.argv[3], node_id=1, peers={1: sys.argv[3]},
                 groups=1, shards=1, pin=False, segment_bytes=8 << 20) as node:
    replica = node.replicate(0, Machine(), keep_bytes=0)
    index = replica.propose(b"trimmed").index
    replica.snapshot()
    while replica.status().first_index <= index:
        time.sleep(0.01)
    print(index, flush=True)
    for line in sys.stdin:
        print(replica.propose(line.encode()).index, flush=True)
"""


def now(later_s: int = 0) -> str:
    return (datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(seconds=later_s)).isoformat()


class BackupFaultsTest(CopiesCase):
    def check(self, *options: str, status: int = 0) -> tuple[dict[int, tuple[int, int]], str]:
        """The first and the last index of each group, and all that `restore --check` prints."""
        done = self.sluice("restore", self.store, "--check", *options, check=status)
        rows = [line.split() for line in done.stdout.decode().splitlines()]
        return ({int(row[0]): (int(row[1]), int(row[2])) for row in rows if row[0].isdigit()},
                (done.stdout + done.stderr).decode())

    def partly_restored(self, *options: str):
        new = self.cluster(1, start=False, name="partial")
        node = new.nodes[1]
        own = [f"--{name}={node.options[name]}" for name in ("cluster-id", "data-dir", "shards", "segment-bytes")]
        self.refused("--partial", "restore", self.store, *own, *options)
        self.assertFalse(list(Path(node.directory).glob("*")), "it has written nothing")
        self.sluice("restore", self.store, *own, *options, "--partial", check=3)
        return new.start()

    def damage(self, text: bytes) -> Path:
        part, = (part for part in self.store.glob("*.part") if text in part.read_bytes())
        flip(part, part.read_bytes().index(text))
        return part

    def test_check_shows_gaps_and_the_real_first_index(self) -> None:
        source = self.cluster(1, groups=3)
        self.trim(source, 0, self.lines(source, 0, *"abcdefgh") - 2)
        quiet = self.lines(source, 2, "quiet")
        self.backup(source)
        in_gap = now()
        self.lines(source, 1, "in no backup")
        self.trim(source, 1, self.lines(source, 1, "kept"))
        for index in (1, 2):  # the second trim deletes the entry of the first one
            self.trim(source, 2, quiet + index)
        said = self.backup(source, status=3)
        self.assertIn("group 1: entries", said)
        self.assertNotIn("group 2", said)
        logs, said = self.check()
        self.assertEqual([line[:14] for line in said.splitlines() if "gap" in line], ["gap in group 1"])
        new = self.restored()
        new.wait_until_equal(range(3))
        self.assertEqual([new.group_status(group)[1]["first_index"] for group in logs],
                         [first for first, _ in logs.values()])
        self.assertEqual(self.check("--to-time", in_gap, "--except=1")[0][2], (1, quiet))
        self.assertIn("would be empty", self.check("--to-time=2020-12-19T08:30:00Z", status=1)[1])

    def test_damage_stops_only_the_groups_and_times_that_it_hits(self) -> None:
        source = self.cluster(1, groups=3)
        ends = [self.lines(source, group, "monday") for group in range(3)]
        monday = now()
        self.backup(source)
        for group in range(3):
            self.lines(source, group, f"tuesday-{group}")
        self.backup(source)
        last = self.lines(source, 1, "wednesday")
        self.backup(source)
        whole, _ = self.check()
        part = self.store / "00000002.part"
        good = part.read_bytes()
        header = good.rindex(b"SLUK", 0, good.index(b"tuesday-1"))
        for offset in (0, 4, 8, 16, 20, 22, 70):  # each field of the record that matters, and its batch
            flip(part, header + offset)
            self.assertEqual(self.check("--partial", status=3)[0], {**whole, 1: (1, ends[1])})
            part.write_bytes(good)
        for content in (b"", good[:100], (self.store / "00000001.part").read_bytes(), None):
            part.unlink() if content is None else part.write_bytes(content)
            self.assertEqual(self.check("--partial", status=3)[0], self.check("--to-time", monday)[0])
        part.write_bytes((self.store / "00000003.part").read_bytes())
        self.assertIn(f"{part} is not the part", self.check("--to-time", monday)[1])
        part.write_bytes(good)

        self.damage(b"tuesday-1")
        self.assertEqual([line[:8] for line in self.check("--to-time", monday)[1].splitlines() if "is a copy" in line],
                         ["group 1:"])
        self.assertEqual(self.data(self.restored("--to-time", monday), 1), ["monday"])
        new = self.partly_restored()
        self.assertEqual([self.data(new, group) for group in range(3)],
                         [["monday", "tuesday-0"], ["monday"], ["monday", "tuesday-2"]])
        self.assertEqual(self.check("--except=1")[0], {0: whole[0], 2: whole[2]})
        self.assertEqual(self.check(f"--to-index=1={last}", "--partial", status=3)[0][1], (last - 1, last))

    def test_a_run_reports_damage_in_earlier_parts_and_still_adds(self) -> None:
        source = self.cluster(1, groups=2)
        self.sluice("group", "set", 1, "--retain-age", "30d", *at(source), check=0)
        self.backup(source)
        self.lines(source, 1, "rotten")
        self.backup(source)
        part = self.damage(b"rotten")
        first = self.lines(source, 1, "new")
        done = self.sluice("backup", self.store, *at(source), "--verify=all", check=1)
        self.assertIn(f"{part} is damaged", done.stderr.decode())
        self.assertIn(b"added 1 entry", done.stdout)
        self.trim(source, 1, first)
        self.assertNotIn("verified", done.stdout.decode())
        self.refused(f"{part} is damaged", "backup", self.store, *at(source))
        self.assertIn("earlier files: only sizes checked", self.backup(source, "--verify=new"))
        part.unlink()
        self.refused(str(part), "backup", self.store, *at(source))
        self.refused(f"{part} is missing", "backup", self.store, *at(source), "--verify=new")
        new = self.partly_restored()
        self.lines(new, 1, "it serves")
        self.assertEqual(self.data(new, 1), ["new", "it serves"])
        self.assertIn(b"30d", self.sluice("group", "list", *at(new), check=0).stdout)

    def test_a_group_that_fails_or_is_left_out_stops_no_other(self) -> None:
        source = self.cluster(1, groups=3)
        node = source.nodes[1]
        source.wait_until_equal(range(3))
        self.assertEqual(node.stop(), 0)
        shutil.copytree(node.directory, node.directory + ".old")
        self.lines(source.start(), 1, "lost", "with", "the disk")
        self.assertIn("left out: 2", self.backup(source, "--except=2"))
        self.assertIn("group 2: the last run left it out", self.check(status=1)[1])
        self.assertEqual(list(self.check("--except=2")[0]), [0, 1])
        node.kill()
        shutil.rmtree(node.directory)
        os.rename(node.directory + ".old", node.directory)
        last = self.lines(source.start(), 2, "after the failed group")
        self.refused("group 1 does not continue", "backup", self.store, *at(source))
        logs, said = self.check("--partial", status=3)
        self.assertEqual(logs[2], (1, last))
        self.assertIn("group 1: the last run left it out", said)
        self.assertNotIn("group 2", said)

    def test_a_wrong_clock_ends_no_log_silently(self) -> None:
        source = self.cluster(1, start=False)
        ahead = with_faults(source.nodes[1]) / "clock_is_ahead"

        def append_until(is_ahead: bool) -> None:  # a node looks at its clock once in a tick
            wait_until(lambda: self.lines(source, 0, "entry")
                       and (self.entries(source, 0)[-1].time_ns > time.time_ns() + 600e9) == is_ahead, "the clock jumps")
        self.lines(source.start(), 0, "right")
        before = now()
        self.lines(source, 0, "right too")
        ahead.touch()
        append_until(is_ahead=True)
        entries = self.entries(source, 0)
        first = next(entry.index for entry in entries if entry.time_ns > time.time_ns() + 600e9) - 1
        in_doubt = now()  # only the time of the run shows that the last entries are wrong
        self.assertIn("check the clocks", self.backup(source))
        self.assertIn("may be earlier than --to-time", self.check("--to-time", in_doubt, status=1)[1])
        self.check("--to-time", before)
        period, = json.loads(self.sluice("backup", self.store, "--list", "--json", check=0).stdout)["restorable"]
        self.check("--to-time", period["to"])
        self.assertIn("the backup ends at", self.check("--to-time", now(600), status=1)[1])
        goal = now()  # no entry with a right time follows, but a run before the goal has the wrong ones
        self.backup(source)
        self.assertIn(f"--to-index 0={first} or 0={entries[-1].index}", self.check("--to-time", goal, status=1)[1])

        ahead.unlink()
        append_until(is_ahead=False)
        last = self.entries(source, 0)[-1].index
        goal = now()
        self.backup(source)
        self.assertIn(f"--to-index 0={first} or 0={last}", self.check("--to-time", goal, status=1)[1])
        self.assertEqual(self.check("--to-time", goal, "--partial", status=3)[0], {0: (1, first)})

    def test_a_clock_that_is_behind_brings_nothing_later_back_silently(self) -> None:
        source = self.cluster(1, start=False, groups=2)
        behind = with_faults(source.nodes[1]) / "clock_is_behind"
        source.start()
        lasts = [self.lines(source, group, "right") for group in (0, 1)]
        self.backup(source)
        goal = now()
        source.nodes[1].kill()
        behind.touch()
        source.start().wait_until_equal((0,))
        self.trim(source, 0, lasts[0] + 1)
        self.lines(source, 1, "later")
        self.backup(source)
        logs, said = self.check("--to-time", goal)
        self.assertEqual(logs[0][0], 1, "the later trim is undone")
        self.assertIn("group 1: its times are wrong: they step back", said)

    @unittest.skipUnless(os.environ.get("SLUICE_LIBRARY"), "needs the shared library")
    def test_a_time_in_a_gap_of_an_offsets_group_gets_earlier_offsets(self) -> None:
        def consume(cluster, commits: int) -> str:
            return subprocess.run([sys.executable, "-c", CONSUMER, cluster.addresses()[0], str(commits)], check=True,
                                  env={**os.environ, "PYTHONPATH": str(ROOT / "engine/python")}, text=True,
                                  stdout=subprocess.PIPE, timeout=seconds(60), preexec_fn=die_with_parent).stdout.strip()
        source = self.cluster(1, groups=3)
        self.lines(source, 1, *map(str, range(1000)))
        self.assertEqual(consume(source, 1), "0")
        self.backup(source)
        consume(source, 1)
        in_gap = now()
        wait_until(lambda: consume(source, 2200) and source.group_status(2)[1]["first_index"] > 100, "a trim", 60)
        self.backup(source)
        self.assertIn("consumers repeat some entries", self.check("--to-time", in_gap)[1])
        self.assertEqual(consume(self.restored("--to-time", in_gap), 1), "1")

    @unittest.skipUnless(os.environ.get("SLUICE_LIBRARY"), "needs the shared library")
    def test_a_snapshot_before_the_earliest_entry_is_restored(self) -> None:
        source = self.cluster(1, start=False)
        node = source.nodes[1]
        machine = self.spawn("-c", MACHINE, node.directory, source.name, node.address, program=sys.executable,
                             env={**os.environ, "PYTHONPATH": str(ROOT / "engine/python")},
                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        trimmed = int(machine.stdout.readline())
        self.assertIn("added 0 entries", self.backup(source))
        goal = now()
        machine.stdin.write(b"later\n")
        later = int(machine.stdout.readline())
        self.assertIn("added 1 entry", self.backup(source))
        logs, _ = self.check("--to-time", goal)
        self.assertTrue(trimmed <= logs[0][1] < later, logs)
        self.assertIn("would be empty", self.check("--to-time=2020-12-19T08:30:00Z", "--partial", status=3)[1])

    def test_the_warning_of_an_unproven_cluster_comes_before_its_entries(self) -> None:
        source, namesake = self.cluster(1), self.cluster(1, batch_bytes_max=4096)
        self.backup(source)
        manifest = json.loads((self.store / "manifest").read_text().splitlines()[0])
        line = json.dumps({**manifest, "founding": 0}) + "\n"  # as version 0.2.0 leaves it
        (self.store / "manifest").write_text(f"{line}{wire.checksum(line.encode()):016x}\n")
        self.lines(namesake, 0, *"abcdefgh")
        self.trim(namesake, 0, self.lines(namesake, 0, "kept"))
        self.lines(namesake, 0, *["x" * 1024] * 1024)
        run = self.spawn("backup", self.store, *at(namesake), "--bytes-per-s=64KiB", stderr=subprocess.PIPE)
        wait_until((self.store / "00000002.part").exists, "it has a record")
        run.kill()
        self.assertIn(b"cannot tell", run.stderr.read())
