"""The latency and the written bytes of a moderate load: on a growing log, under retention, beside a reader and beside a deletion."""

import contextlib
import os
import subprocess
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from . import cluster, everyday, keyed, process, stream
from .cluster import Cluster
from .nodes import CLUSTER_ID
from .rows import BACKLOG_RATE, DISK_FACTOR, FREED, RATE, RATE_SHARE, WRITTEN, Appends, Deletion
from .stream import Result, Setting

READER_BYTES_PER_S = 50e6
FILL_RATE = 512  # entries of LINE_BYTES a second
FREED_SHARE, FREEING_S_MAX = 0.6, 12  # A node keeps some files as spares, and the load takes space too.


def load_options(load: Appends) -> list[str]:
    return [f"--groups={len(load.retain_mib) or 1}", f"--clients={load.clients}", f"--entry-bytes={load.entry_bytes}",
            f"--rate={load.rate}" if load.rate else f"--outstanding={load.clients}"]


def used_bytes(nodes: Cluster) -> float:
    """The mean of the nodes."""
    return sum(map(keyed.disk_bytes, Path(nodes.directory).glob("node-*"))) / nodes.load.nodes


def wait_for_new_segment(nodes: Cluster) -> None:
    def names() -> set[Path]:
        return set(Path(nodes.directory).glob("node-1/shard-0/*.segment"))

    before = names()
    cluster.wait_until(lambda: names() - before, "a node begins a segment")


def reach_retention(setting: Setting, nodes: Cluster, retain_mib: tuple[int, ...]) -> None:
    """Each group gets a quarter more than the largest limit, so that the nodes have begun to reuse their oldest segments."""
    for group, mib in enumerate(retain_mib):
        nodes.command("group", "set", str(group), f"--retain-bytes={mib}MiB", f"--cluster-id={CLUSTER_ID}")
    entries = 1.25 * len(retain_mib) * (max(retain_mib) << 20) / everyday.LINE_BYTES
    everyday.append_for(entries / FILL_RATE, setting, nodes, f"--groups={len(retain_mib)}", f"--entry-bytes={everyday.LINE_BYTES}",
                        f"--rate={FILL_RATE}")


def read_repeatedly(setting: Setting, nodes: Cluster, group: int, stop: threading.Event) -> float:
    """Reads the group from the disk again and again, at READER_BYTES_PER_S at most. Returns the MB/s."""
    began, total = time.monotonic(), 0
    while not stop.is_set():
        stream.evict(nodes.directory, syncs=False)
        with subprocess.Popen(everyday.client_command(setting, nodes, "read", f"--group={group}", "--format=raw"),
                              stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as child:
            assert child.stdout
            while piece := child.stdout.read(1 << 20):
                total += len(piece)
                if stop.wait(began + total / READER_BYTES_PER_S - time.monotonic()):
                    child.kill()
                    break
        if child.returncode != 0 and not stop.is_set():
            raise process.Failed(f"sluice read ended with {child.returncode}")
    return total / (time.monotonic() - began) / 1e6


@contextlib.contextmanager
def reading(setting: Setting, nodes: Cluster, load: Appends) -> Iterator[Result]:
    """The backlog is in the last group. The result is complete after the block."""
    result: Result = {}
    stop = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        reader = pool.submit(read_repeatedly, setting, nodes, load.partitions - 1, stop) if load.backlog_mb else None
        try:
            yield result
        finally:
            stop.set()
        result[BACKLOG_RATE] = reader and reader.result()


def count_writes(nodes: Cluster, load: Appends, seconds: float) -> float:
    """Returns the bytes that a node writes in a second. A node writes the zeros of a segment in a burst."""
    def sample() -> tuple[float, int]:
        if load.whole_segments:
            wait_for_new_segment(nodes)
        return time.monotonic(), everyday.disk_traffic(nodes, "write_bytes")

    began, written_before = sample()
    time.sleep(seconds)
    ended, written = sample()
    return (written - written_before) / load.nodes / (ended - began)


def run(setting: Setting, load: Appends) -> Result:
    """Raises Failed."""
    with everyday.running(setting, load, *(["--tail-bytes=16MiB"] if load.backlog_mb else [])) as nodes:
        if load.backlog_mb:
            everyday.fill_group(setting, nodes, load.partitions - 1, load.backlog_mb)
        if load.retain_mib:
            reach_retention(setting, nodes, load.retain_mib)
        with reading(setting, nodes, load) as read, everyday.appending(setting, nodes, *load_options(load)) as result:
            written_per_s = count_writes(nodes, load, load.seconds or setting.seconds)
        written = written_per_s / (result[RATE] * load.entry_bytes) or None  # The kernel counts no writes to tmpfs.
        disk = os.statvfs(nodes.directory)
        retained = (sum(load.retain_mib) << 20) + load.backlog_mb * 1_000_000
        return {**result, **read, WRITTEN: written, RATE_SHARE: result[RATE] / load.rate if load.rate else None,
                DISK_FACTOR: used_bytes(nodes) / retained if retained else None, "disk_free_share": disk.f_bavail / disk.f_blocks}


def await_freeing(nodes: Cluster, load: Deletion, before_bytes: float) -> float:
    """Waits at least the load's seconds, and until most of the group's space is free. Returns that share."""
    began = time.monotonic()
    while True:
        time.sleep(0.25)
        freed, spent_s = (before_bytes - used_bytes(nodes)) / (load.deleted_mb * 1e6), time.monotonic() - began
        if spent_s >= FREEING_S_MAX or (spent_s >= load.seconds and freed >= FREED_SHARE):
            return freed


def run_deletion(setting: Setting, load: Deletion) -> Result:
    """The disk stays slow for a moment after the fill. So the load runs for comparison before the fill, and unmeasured after it.
    Raises Failed."""
    with everyday.running(setting, load) as nodes:
        undisturbed = everyday.append_for(load.seconds, setting, nodes, *load_options(load))
        everyday.fill_group(setting, nodes, 1, load.deleted_mb)
        cluster.wait_until(nodes.has_equal_logs, "the followers have caught up")
        everyday.append_for(load.seconds, setting, nodes, *load_options(load))
        before_bytes = used_bytes(nodes)
        with everyday.appending(setting, nodes, *load_options(load)) as result:
            nodes.command("group", "delete", "1", f"--cluster-id={CLUSTER_ID}")
            freed = await_freeing(nodes, load, before_bytes)
    return {**everyday.beside_undisturbed(result, undisturbed), FREED: freed}
