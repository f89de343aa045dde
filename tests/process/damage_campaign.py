#!/usr/bin/env python3
"""Damages copies of real stores, starts their clusters, and counts how the cases end.

Each job makes its own stores, because a store remembers its ports. So a seed repeats the kind and the place of the
damage, and the bytes there may differ. The files of each case that is not repaired are kept as they were before the
start, with the logs of the nodes. The exit status is 1 after a hang, a crash or wrong data.
"""

import argparse
import collections
import dataclasses
import enum
import multiprocessing
import os
import random
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from harness.cluster import Cluster
from harness.damage import SMALL, chunks, flip, inspect, is_whole, overwrite, summary_of, used_segments
from harness.env import BINARY, DATA_ROOT, die_with_parent, seconds
from harness.metrics import scrape, with_metrics
from harness.node import Node

GROUPS = (0, 1, 2)
TRIMMED = 10
SECTOR_BYTES = 512
PATIENCE_S = 40


class End(enum.Enum):
    REPAIRED = "repaired"
    REFUSED = "refused to start"
    STOPPED = "stopped by name"
    HANG = "hang"
    CRASH = "crash"
    WRONG = "wrong data"


class Store:
    """The directories of a cluster that was stopped or killed, and earlier copies of them."""

    def __init__(self, directory: Path, killed: bool, entry_count: int) -> None:
        self.name = "killed" if killed else "stopped"
        self.work, self.files = directory / "work", directory / "files"
        self.older = [directory / "older-1", directory / "older-2"]
        self.work.mkdir(parents=True)
        self.cluster = Cluster(str(self.work), groups=len(GROUPS), busy_poll_us=0, scrub_period="1s",
                               tail_bytes=1 << 20, **SMALL)
        self.ports = with_metrics(self.cluster)
        try:
            self.lines = self._fill(entry_count)
            for node in self.cluster.nodes.values():
                node.kill() if killed else node.stop()
        finally:
            self.cluster.close()
        self.work.rename(self.files)

    def _fill(self, entry_count: int) -> dict[int, bytes]:
        """Returns what `sluice read` must print for each group."""
        dice, pipe = random.Random(0), self.cluster.start().control
        entries: dict[int, list[tuple[int, str]]] = {group: [] for group in GROUPS}
        for i in range(entry_count):
            group = dice.choice(GROUPS)
            data = dice.randbytes(dice.choice((20, 500, 5000, 14_000))).hex()
            answer = pipe.append(data, group=group, producer=1, sequence=len(entries[group]) + 1, timeout_ms=30_000)
            assert answer["ok"], answer
            entries[group].append((answer["index"], data))
            if i in (entry_count // 2, entry_count - 20):
                self._copy_running(self.older[i != entry_count // 2])
        self.cluster.wait_until_equal(GROUPS)
        del entries[GROUPS[-1]][:TRIMMED]
        first = entries[GROUPS[-1]][0][0]
        answer = pipe.ask({"op": "trim", "group": GROUPS[-1], "first": first, "timeout_ms": 30_000})
        assert answer["ok"], answer
        self.cluster.wait_until_equal(GROUPS)
        return {group: "".join(f"{data}\n" for _, data in entries[group]).encode() for group in GROUPS}

    def _copy_running(self, to: Path) -> None:
        for node in self.cluster.nodes.values():
            node.pause()
            shutil.copytree(node.directory, to / Path(node.directory).name, ignore=shutil.ignore_patterns("spare*", "*.tmp"))
            node.resume()


@dataclasses.dataclass
class Target:
    """A file to damage. Each method is a kind of damage, and returns its description, or "" if it does not apply."""

    dice: random.Random
    path: Path
    siblings: list[Path]  # other files of its kind
    older: list[Path]

    def _offset(self) -> int:
        """In the used part. A third of them lie in headers, which are few bytes."""
        if self.path.suffix != ".segment":
            return self.dice.randrange(self.path.stat().st_size)
        found = chunks(self.path)
        if self.dice.random() < 1 / 3:
            return self.dice.choice([0] + [chunk.start for chunk in found]) + self.dice.randrange(160)
        return self.dice.randrange(found[-1].stop)

    def _sectors(self) -> tuple[int, int]:
        at = self._offset() // SECTOR_BYTES * SECTOR_BYTES
        return at, min(self.dice.choice((1, 8, 128)) * SECTOR_BYTES, self.path.stat().st_size - at)

    def bit(self) -> str:
        at = self._offset()
        flip(self.path, at, self.dice.randrange(8))
        return f"a bit flipped at {at}"

    def zeros(self) -> str:
        at, size = self._sectors()
        overwrite(self.path, at, bytes(size))
        return f"{size} zeros at {at}"

    def foreign(self) -> str:
        at, size = self._sectors()
        source = self.dice.choice([self.path, *self.siblings])
        start = self.dice.randrange(0, source.stat().st_size, SECTOR_BYTES)
        overwrite(self.path, at, source.read_bytes()[start:start + size])
        return f"{size} bytes at {at} taken from {source.name} at {start}"

    def cut(self) -> str:
        size = self._offset()
        os.truncate(self.path, size)
        return f"cut to {size}"

    def longer(self) -> str:
        more = self.dice.choice((1, 4096, 100_000))
        overwrite(self.path, self.path.stat().st_size, self.dice.randbytes(more))
        return f"{more} bytes longer"

    def deleted(self) -> str:
        self.path.unlink()
        return "deleted"

    def swapped(self) -> str:
        if not self.siblings:
            return ""
        other = self.dice.choice(self.siblings)
        own = self.path.read_bytes()
        self.path.write_bytes(other.read_bytes())
        other.write_bytes(own)
        return f"swapped with {other.name}"

    def old(self) -> str:
        if not self.older:
            return ""
        shutil.copyfile(self.dice.choice(self.older), self.path)
        return "an older version"


KINDS: list[Callable[[Target], str]] = [Target.bit, Target.bit, Target.zeros, Target.zeros, Target.foreign, Target.cut,
                                        Target.longer, Target.deleted, Target.swapped, Target.old]


def damage(dice: random.Random, store: Store, node: Node) -> str:
    """Damages one file, and returns a description."""
    directory = Path(node.directory)
    segments = used_segments(directory)
    if store.name == "killed" and dice.random() < 0.5:
        summary_of(segments[-1]).unlink(missing_ok=True)  # a busy node has not written it yet
    # In a large log, little damage would hit the newest segment. But its rules are the most difficult ones.
    kinds_of_files = [segments + segments[-1:] * 2, sorted(directory.glob("shard-0/index/*")),
                      sorted(directory.glob("shard-0.manifest.?"))]
    while True:
        files = dice.choices(kinds_of_files, weights=(80, 14, 6))[0]
        path = dice.choice(files)
        older = [copy for folder in store.older if (copy := folder / path.relative_to(store.work)).exists()
                 and copy.read_bytes() != path.read_bytes()]
        if what := dice.choice(KINDS)(Target(dice, path, sorted(set(files) - {path}), older)):
            return f"node {node.id}, {path.name}: {what}"


class Watch:
    """Follows a started cluster until its case has an end."""

    def __init__(self, store: Store, damaged: list[Node]) -> None:
        self.store, self.damaged = store, damaged
        self.awaited = ""

    def run(self) -> tuple[End, str]:
        deadline = time.monotonic() + seconds(PATIENCE_S)
        while time.monotonic() < deadline:
            time.sleep(0.5)
            if end := self._failure() or self._success():
                return end
        return End.HANG, self.awaited

    def _failure(self) -> tuple[End, str] | None:
        for node in self.store.cluster.nodes.values():
            log = Path(node.log_path).read_text(errors="replace")
            if not node.running():
                end = End.CRASH if node.process.returncode != 1 else End.STOPPED if "listens on" in log else End.REFUSED
                return end, f"node {node.id}: {log.splitlines()[-1]}"
            for line in log.splitlines():
                if "other committed entries" in line:
                    return End.WRONG, line
                if "no other node has them" in line or "a majority of the voters has lost" in line:
                    return End.STOPPED, line
        return None

    def _success(self) -> tuple[End, str] | None:
        for node in self.damaged:
            self.awaited = f"node {node.id} has damaged entries, abstains or is behind"
            try:
                figures = scrape(self.store.ports[node.id])
            except OSError:  # it has just ended
                return None
            if any(figures.get(name, 1) for name in ("damaged_batches", "groups_abstaining", "groups_leaderless",
                                                     "groups_behind")):
                return None
            self.awaited = f"inspect finds damage on node {node.id}"
            if not is_whole(node):
                return None
        for node in self.damaged:
            for group, lines in self.store.lines.items():
                done = subprocess.run([BINARY, "read", "--cluster", ",".join(self.store.cluster.addresses()),
                                       f"--node={node.id}", f"--group={group}", "--level=linearizable"],
                                      capture_output=True, timeout=seconds(120), preexec_fn=die_with_parent)
                self.awaited = f"node {node.id}, group {group}: {done.stderr.decode().strip()}"
                if done.stdout != lines and (done.returncode == 0 or not lines.startswith(done.stdout)):
                    return End.WRONG, self.awaited
                if done.returncode != 0:
                    return None
        return End.REPAIRED, ""


def prepare(store: Store, seed: int, count: int) -> tuple[list[Node], str]:
    """Makes the damaged copy. Returns the damaged nodes, and a description."""
    shutil.copytree(store.files, store.work, ignore=shutil.ignore_patterns("*.log"))
    dice = random.Random(seed)
    nodes = dice.sample(list(store.cluster.nodes.values()), count)
    return nodes, "; ".join(damage(dice, store, node) for node in nodes)


@dataclasses.dataclass
class Job:
    directory: Path
    seeds: range
    damaged_nodes: int
    entries: int

    def run(self) -> list[End]:
        own = self.directory / f"job-{self.seeds.start}"
        stores = {odd: Store(own / str(odd), bool(odd), self.entries) for odd in {seed % 2 for seed in self.seeds}}
        ends = [self._case(stores[seed % 2], seed) for seed in self.seeds]
        shutil.rmtree(own)
        return ends

    def _case(self, store: Store, seed: int) -> End:
        nodes, what = prepare(store, seed, self.damaged_nodes)
        foreseen = ", ".join(inspect(node.directory)[1].get("start", "fails") for node in nodes)
        try:
            for node in store.cluster.nodes.values():
                node.spawn()
            end, why = Watch(store, nodes).run()
        finally:
            store.cluster.close()
        print(f"{seed} {store.name}, {what} (inspect: {foreseen}): {end.value}. {why}", flush=True)
        if end != End.REPAIRED:
            kept = self.directory / f"seed-{seed}"
            kept.mkdir()
            store.work.rename(kept / "after")
            prepare(store, seed, self.damaged_nodes)
            store.work.rename(kept / "before")
        shutil.rmtree(store.work, ignore_errors=True)
        return end


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--cases", type=int, default=60)
    parser.add_argument("--first-seed", type=int, default=0)
    parser.add_argument("--damaged-nodes", type=int, choices=(1, 2), default=1)
    parser.add_argument("--entries", type=int, default=300, help="of a store; with 1,200 it has a digest")
    parser.add_argument("--jobs", type=int, default=6, help="cases at the same time; a case mostly waits")
    arguments = parser.parse_args()
    if not os.access(BINARY, os.X_OK):
        parser.error("set SLUICE_BIN to the program sluice")
    directory = Path(tempfile.mkdtemp(prefix="sluice-damage-", dir=DATA_ROOT))
    seeds = range(arguments.first_seed, arguments.first_seed + arguments.cases)
    jobs = [Job(directory, seeds[i::arguments.jobs], arguments.damaged_nodes, arguments.entries)
            for i in range(min(arguments.jobs, len(seeds)))]
    with multiprocessing.Pool(len(jobs), initializer=die_with_parent) as pool:
        counts = collections.Counter(end for ends in pool.map(Job.run, jobs, chunksize=1) for end in ends)
    print(", ".join(f"{counts[end]} {end.value}" for end in End))
    if counts[End.REPAIRED] == len(seeds):
        directory.rmdir()
    else:
        print(f"the other cases are in {directory}")
    return int(any(counts[end] for end in (End.HANG, End.CRASH, End.WRONG)))


if __name__ == "__main__":
    sys.exit(main())
