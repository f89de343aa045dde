"""The floor and Sluice: each run starts its own three nodes.

What run() of every system returns, None where it is not known:
  entries_per_s, bytes_per_s, latency_ms {p50, p90, p99, p999, p9999, max}, unsent,
  cpu {leader, followers, servers, machine}: microseconds an entry; servers is the sum of the three,
  generator {in_process, cpu_us_per_entry, core_share}, rss_bytes [...], durable, details
"""

from __future__ import annotations

import json
import os
import statistics
import subprocess
import threading
import time
from collections.abc import Sequence

from . import process
from .saved import Json
from .workloads import Workload


def run_timeout(seconds: float) -> float:
    """For preparing, measuring, catching up and reading back."""
    return 180 + 20 * seconds


class Floor:
    name = "floor"
    title = "the floor"
    durable = True
    # Which one is fastest depends on the load, the disk and the number of cores.
    WAYS = (("--disk-depth=4",),
            *((*way, f"--poll-us={poll_us}") for poll_us in (100, 400) for way in (
                ("--disk-depth=4",),
                ("--disk-depth=2", "--parts=2", "--deeper-bytes=0"),
                ("--disk-depth=4", "--parts=4", "--deeper-bytes=0"))),
            # Like Sluice: more parts than writes, so that the next write is always ready.
            *(("--disk-depth=2", f"--parts={parts}", "--deeper-bytes=0") for parts in (4, 8)))

    # With a fourth process, polling can take the cores from those that have work.
    CLIENT_WAYS = (("--disk-depth=2", "--parts=2", "--deeper-bytes=0"),
                   ("--disk-depth=4", "--parts=4", "--deeper-bytes=0"))

    # `sluice bench` fills its segments before it warms up. The floor gets as long to write its
    # files once.
    SETTLE_SECONDS = 4

    def __init__(self, binary: str, data_dir: str, client: bool = False, options: Sequence[str] = ()) -> None:
        self.binary, self.data_dir, self.client = binary, data_dir, client
        self.options = options  # of the runs that count
        self.ways: dict[Workload, tuple[str, ...]] = {}  # by workload

    def why_missing(self) -> str | None:
        return None if os.access(self.binary, os.X_OK) else f"{self.binary} is missing"

    def takes(self, workload: Workload) -> bool:
        return workload.groups == 1

    def has_client(self, workload: Workload) -> bool:
        """With one entry in flight, the way to the client and back is a large part of each commit."""
        return bool(self.client) or workload.outstanding == 1

    def measure(self, workload: Workload, rate: float | None, seconds: float, warmup: float, options: Sequence[str]) -> Json:
        command = [self.binary, "--json", f"--entry-bytes={workload.entry_bytes}",
                   f"--seconds={seconds}", f"--warmup-seconds={warmup}",
                   f"--data-dir={self.data_dir}", *options, *(["--client"] if self.has_client(workload) else [])]
        command += [f"--rate={rate:.0f}"] if rate else [f"--outstanding={workload.outstanding}"]
        if workload.batch_bytes_max:
            command.append(f"--batch-bytes-max={workload.batch_bytes_max}")
        return dict(json.loads(process.run(command, run_timeout(seconds))))

    def best_way(self, workload: Workload, rate: float | None) -> tuple[str, ...]:
        """By a short trial of each, and two more of the best three: the speed of a shared machine
        changes within seconds. The trials do not count, so a lucky one raises no result."""
        def merit(way: tuple[str, ...]) -> float:
            raw = self.measure(workload, rate, 0.5, 0.1, [*way, "--file-bytes=16MiB"])
            return float(-raw["latency_ms"]["p90"] if rate else raw["entries_per_s"])
        if workload not in self.ways:
            ways = self.WAYS + (self.CLIENT_WAYS if self.has_client(workload) else ())
            trials = {way: [merit(way)] for way in ways}
            best = sorted(trials, key=trials.__getitem__)[-3:]
            for way in best * 2:
                trials[way].append(merit(way))
            way = max(best, key=lambda way: statistics.median(trials[way]))
            # A virtual disk can overwrite blocks 1.5 times as fast if the load itself wrote them first.
            bare = (*way, "--no-zeros")
            self.ways[workload] = bare if sum(merit(bare) > merit(way) for _ in range(3)) >= 2 else way
        return self.ways[workload]

    def run(self, workload: Workload, rate: float | None, seconds: float, warmup: float) -> Json:
        raw = self.measure(workload, rate, seconds, warmup + self.SETTLE_SECONDS,
                           [*self.best_way(workload, rate), *self.options])
        cpu = raw["cpu_us_per_entry"]
        followers = [cpu["follower_1"], cpu["follower_2"]]
        return {
            "entries_per_s": raw["entries_per_s"], "bytes_per_s": raw["bytes_per_s"],
            "latency_ms": raw["latency_ms"], "unsent": raw["unsent"],
            "cpu": {"leader": cpu["leader"], "followers": followers,
                    "servers": cpu["leader"] + sum(followers), "machine": cpu["machine"]},
            "generator": {"in_process": not self.has_client(workload), "cpu_us_per_entry": cpu.get("client"),
                          "core_share": None},
            "rss_bytes": raw["rss_bytes_max"], "durable": not raw["tmpfs"], "details": raw,
        }


class Sampler:
    """Watches a `sluice bench`: what its nodes and the machine used while it measured."""

    def __init__(self, child: subprocess.Popen[str], in_process: bool, warmup: float) -> None:
        self.child, self.in_process, self.warmup = child, in_process, warmup
        self.first: Json | None = None
        self.last: Json | None = None
        self.errors: list[str] = []

    def sample(self) -> Json:
        pids = process.descendants(self.child.pid)
        return {"at": time.monotonic(), "busy": process.busy_seconds(),
                "cpu": {pid: process.cpu_seconds(pid) for pid in pids},
                "rss": [process.rss_bytes(pid) for pid in
                        [*pids, *([self.child.pid] if self.in_process else [])]]}

    def begin(self) -> None:
        self.first = self.sample()

    def watch(self) -> None:
        """Its progress says when the load begins and when it reads back."""
        timer = threading.Timer(self.warmup, self.begin)
        timer.daemon = True
        for line in self.child.stderr or ():
            self.errors = [*self.errors[-4:], line.strip()]
            if line.startswith("warming up for") and not timer.is_alive() and self.first is None:
                timer.start()
            elif self.first and self.last is None and line.startswith("reading back"):
                self.last = self.sample()

    def per_entry(self, entries_per_s: float) -> tuple[float | None, list[float] | None, float | None, list[int]]:
        """(leader, [followers], machine, rss): the leader is the node that worked most."""
        if not self.first or not self.last:
            return None, None, None, []
        seconds = self.last["at"] - self.first["at"]
        entries = entries_per_s * seconds
        if entries <= 0 or seconds < 0.5:
            return None, None, None, self.last["rss"]
        nodes = sorted((self.last["cpu"][pid] - before for pid, before in self.first["cpu"].items()
                        if pid in self.last["cpu"]), reverse=True)
        us = [node * 1e6 / entries for node in nodes]
        machine = (self.last["busy"] - self.first["busy"]) * 1e6 / entries
        return (us[0] if us else None), us[1:], machine, self.last["rss"]


class Sluice:
    durable = True

    def __init__(self, binary: str, data_dir: str, in_process: bool) -> None:
        self.binary, self.data_dir, self.in_process = binary, data_dir, in_process
        self.name = "sluice-in-process" if in_process else "sluice"
        self.title = "Sluice, client in process" if in_process else "Sluice"

    def why_missing(self) -> str | None:
        if not os.access(self.binary, os.X_OK):
            return f"{self.binary} is missing"
        if self.in_process and not process.bench_has(self.binary, "--in-process"):
            return "this `sluice bench` has no --in-process"
        return None

    def takes(self, _workload: Workload) -> bool:
        return True

    def command(self, workload: Workload, rate: float | None, seconds: float, warmup: float) -> list[str]:
        command = [self.binary, "bench", "--json", f"--entry-bytes={workload.entry_bytes}",
                   f"--groups={workload.groups}", f"--seconds={seconds}",
                   f"--warmup-seconds={warmup}", "--recycle", f"--data-dir={self.data_dir}",
                   "--fsync=always"]
        command += [f"--rate={rate:.0f}"] if rate else [f"--outstanding={workload.outstanding}"]
        if workload.batch_bytes_max:
            command.append(f"--batch-bytes-max={workload.batch_bytes_max}")
        if self.in_process:
            command.append("--in-process")
        return command

    def run(self, workload: Workload, rate: float | None, seconds: float, warmup: float) -> Json:
        command = self.command(workload, rate, seconds, warmup)
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, text=True) as child:
            sampler = Sampler(child, self.in_process, warmup)
            watcher = threading.Thread(target=sampler.watch, daemon=True)
            watcher.start()
            timer = threading.Timer(run_timeout(seconds), child.terminate)
            timer.daemon = True
            timer.start()
            try:
                out = child.stdout.read() if child.stdout else ""
                watcher.join()
            except BaseException:
                child.terminate()  # it stops its nodes
                raise
            finally:
                timer.cancel()
        if child.returncode != 0:
            raise process.Failed(f"sluice bench failed: {' / '.join(sampler.errors)}")
        raw = json.loads(out)
        if raw["verified"] is not True:
            raise process.Failed("sluice bench: what was acknowledged does not read back")
        leader, followers, machine, rss = sampler.per_entry(raw["entries_per_s"])
        client = raw.get("client_cpu_us_per_entry")
        share = client * raw["entries_per_s"] / 1e6 if client is not None else None
        return {
            "entries_per_s": raw["entries_per_s"], "bytes_per_s": raw["bytes_per_s"],
            "latency_ms": raw["latency_ms"], "unsent": raw.get("unsent", 0),
            "cpu": {"leader": None if self.in_process else leader,
                    "followers": None if self.in_process else followers,
                    "servers": raw.get("cpu_us_per_entry"), "machine": machine},
            "generator": {"in_process": self.in_process,
                          "cpu_us_per_entry": None if self.in_process else client,
                          "core_share": None if self.in_process else share},
            "rss_bytes": rss, "durable": raw["options"]["fsync"] == "always" and not raw["tmpfs"],
            "details": raw,
        }
