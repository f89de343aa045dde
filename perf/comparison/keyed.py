"""Compaction and transactions, under one producer of librdkafka (perf/peers/keyed.cc)."""

import concurrent.futures
import contextlib
import functools
import json
import os
import re
import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

from . import cluster, process
from .rows import DISK_FACTOR, MEMORY_MIB, RATE, RATE_SHARE, Commits, Updates

Result = dict[str, Any]
KEY_BYTES = 8
IN_FLIGHT_BYTES, IN_FLIGHT_MAX = 16 << 20, 100_000  # The second is librdkafka's default.
FILL_SECONDS, PEAK_SECONDS = 3, 5
RETAIN_BYTES = 64 << 20  # of all partitions, in the rows of transactions
LAST_PASS_S_MAX = 300


def produce(driver: str, nodes: cluster.Cluster, seconds: float, **options: float | None) -> Result:
    if not os.access(driver, os.X_OK):
        raise process.Failed(f"{driver} is missing: run tools/install-deps bench, and build again")
    raw = json.loads(process.run(
        [driver, f"--brokers={','.join(nodes.servers)}", f"--groups={nodes.load.partitions}", f"--seconds={seconds}",
         f"--pid={','.join(map(str, nodes.pids))}",
         *(f"--{name.replace('_', '-')}={value}" for name, value in options.items() if value is not None)], seconds + 180))
    return {RATE: raw[RATE], "latency_ms": raw["latency_ms"], "details": raw}


def run_commits(binary: str, driver: str, place: str, load: Commits, seconds: float, warmup: float) -> Result:
    """Raises Failed."""
    with cluster.running(binary, place, load, ["--segment-bytes=16MiB"], f"retention.bytes={RETAIN_BYTES // load.partitions}") as nodes:
        return produce(driver, nodes, seconds, warmup_seconds=warmup + FILL_SECONDS, entry_bytes=load.value_bytes,
                       outstanding=load.outstanding, commit_ms=load.commit_ms, linger_ms=0 if load.outstanding == 1 else None)


def live_bytes(load: Updates) -> int:
    return load.keys * (KEY_BYTES + load.value_bytes)


def policy(load: Updates) -> list[str]:
    """Without compaction, a topic keeps about as much as with it. The default segment would be larger than the live data."""
    if load.compact:
        return ["cleanup.policy=compact", f"segment.bytes={16 << 20}"]
    return [f"retention.bytes={2 * live_bytes(load) // load.partitions}"]


@contextlib.contextmanager
def apart(binary: str, place: str, load: Updates) -> Iterator[cluster.Cluster]:
    """The nodes get half of the cores, and what this thread starts afterwards gets the others. Otherwise the passes slow down the
    producer's own threads, which a producer on another machine does not see."""
    cores = sorted(os.sched_getaffinity(0))
    try:
        os.sched_setaffinity(0, cores[len(cores) // 2:])
        with cluster.running(binary, place, load, [], *policy(load)) as nodes:
            os.sched_setaffinity(0, cores[:len(cores) // 2] or cores)
            yield nodes
    finally:
        os.sched_setaffinity(0, cores)


def update(driver: str, nodes: cluster.Cluster, load: Updates, seconds: float, rate: float | None = None) -> Result:
    return produce(driver, nodes, seconds, warmup_seconds=FILL_SECONDS, entry_bytes=load.value_bytes, keys=load.keys, rate=rate,
                   outstanding=IN_FLIGHT_MAX if rate else min(IN_FLIGHT_MAX, IN_FLIGHT_BYTES // load.value_bytes))


@functools.cache
def peak_rate(binary: str, driver: str, place: str, load: Updates) -> float:
    """It is measured once, so all runs of a row have the same rate."""
    with apart(binary, place, load) as nodes:
        return float(update(driver, nodes, load, PEAK_SECONDS)[RATE])


def disk_bytes(directory: Path) -> int:
    total = 0
    for parent, _, names in os.walk(directory):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                total += os.stat(os.path.join(parent, name)).st_blocks * 512
    return total


def peak_memory_mib(pid: int) -> float:
    found = re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{pid}/status").read_text("utf-8"))
    if not found:
        raise process.Failed("a node has ended")
    return int(found[1]) / 1024


def compact_the_rest(nodes: cluster.Cluster) -> None:
    """The figures include a pass over all keys, on each node."""
    def partitions() -> list[dict[str, int]]:
        return [group for node in json.loads(nodes.command("status", "--json")) for group in node.get("groups", [])
                if group["group"] >= cluster.KAFKA_FIRST_GROUP]

    # The last entries of a log can be those of the compaction itself.
    ends, until = {group["group"]: 0.999 * group["commit_index"] for group in partitions()}, time.monotonic() + LAST_PASS_S_MAX
    nodes.command("topic", "configure", "perf", "--set=max.compaction.lag.ms=1000")
    while any(group["first_index"] < ends[group["group"]] for group in partitions()):
        if time.monotonic() > until:
            raise process.Failed(f"the topic is not compacted {LAST_PASS_S_MAX} s after its last record")
        time.sleep(0.5)


def run_updates(binary: str, driver: str, place: str, load: Updates) -> Result:
    """Raises Failed."""
    rate = peak_rate(binary, driver, place, replace(load, compact=False, records=0)) / 2
    with concurrent.futures.ThreadPoolExecutor(1) as pool, apart(binary, place, load) as nodes:
        running, sizes = pool.submit(update, driver, nodes, load, load.records / rate, rate), [0]
        while concurrent.futures.wait([running], 0.25).not_done:
            sizes.append(max(map(disk_bytes, Path(nodes.directory).glob("node-*"))))
        result = running.result()
        if load.compact:
            compact_the_rest(nodes)
        return {**result, RATE_SHARE: result[RATE] / rate, DISK_FACTOR: max(sizes) / live_bytes(load), "disk_bytes": sizes[::4],
                MEMORY_MIB: max(map(peak_memory_mib, nodes.pids))}
