"""The nodes' processor time under peer_stream (perf/peers/stream.cc), which sends equal batches at a fixed rate."""

import contextlib
import json
import os
import re
import subprocess
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from . import cluster, process, threads
from .cluster import Cluster
from .rows import BATCH_RECORDS, BUSIEST, CIPHER_NS, NODE_CPU, NODE_NS, RATE, RECORD_BYTES, Backlog, Stream

Result = dict[str, Any]

# Small sizes, so that 16 shards recycle their segments after a short fill. The sums are the same for any number of shards.
RETAIN_BYTES = TAIL_BYTES = 64 << 20
SEGMENT_BYTES = 4 << 20
FILL_BATCH_RECORDS = 240
RATE_ERROR_MAX, BATCH_ERROR_MAX, NEW_SHARE_MAX = 0.03, 0.05, 0.25
CIPHERS = {"TLS_AES_128_GCM_SHA256": "aes-128-gcm", "TLS_AES_256_GCM_SHA384": "aes-256-gcm",
           "TLS_CHACHA20_POLY1305_SHA256": "chacha20-poly1305"}


@dataclass(frozen=True)
class Setting:
    """binary: of the nodes. driver: peer_stream. profile: a file for `perf record`. client: the `sluice` that makes loads.
    model_disk: the library of bench/model_disk.cc."""
    binary: str
    driver: str
    disk_dir: str
    memory_dir: str
    seconds: float
    warmup: float
    node_options: Sequence[str] = ()
    profile: str | None = None
    client: str = ""
    model_disk: str = ""


def driver_command(setting: Setting, nodes: Cluster, *options: str) -> list[str]:
    if not os.access(setting.driver, os.X_OK):
        raise process.Failed(f"{setting.driver} is missing: run tools/install-deps bench, and build again")
    usual, given = {"--partitions": nodes.load.partitions, "--record-bytes": RECORD_BYTES}, {one.partition("=")[0] for one in options}
    return [setting.driver, f"--server={','.join(nodes.servers)}", *(["--kafka"] if nodes.load.kafka else []),
            *(f"{name}={value}" for name, value in usual.items() if name not in given),
            *([f"--tls-dir={nodes.tls_dir}"] if nodes.tls_dir else []), *options]


def whole_batches(records: int) -> list[str]:
    """Options with which a batch leaves when it has so many records."""
    return [f"--batch-records={records}", f"--set=batch.num.messages={records}", "--set=linger.ms=50",
            "--set=socket.nagle.disable=true"]


def fill(setting: Setting, nodes: Cluster, size_bytes: int, batch_records: int) -> int:
    """Returns the number of records. An idempotent producer would have only five batches in flight."""
    return int(json.loads(process.run(driver_command(
        setting, nodes, "--producers=1", f"--records={size_bytes // RECORD_BYTES}", "--set=enable.idempotence=false",
        *whole_batches(batch_records)), 300))["sent"])


class Driver:
    """A running peer_stream."""

    def __init__(self, child: "subprocess.Popen[str]", log: Path) -> None:
        assert child.stdin and child.stdout
        self.pid, self.input, self.output, self.log = child.pid, child.stdin, child.stdout, log

    def next_counts(self) -> Result:
        if line := self.output.readline():
            return dict(json.loads(line))
        raise process.Failed(f"peer_stream failed: {process.last_line(self.log)}")

    def counts(self) -> Result:
        with contextlib.suppress(BrokenPipeError):
            os.write(self.input.fileno(), b"\n")
        return self.next_counts()

    def finish(self) -> Result:
        """Returns when each record is acknowledged and consumed."""
        self.input.close()
        return self.next_counts()


@contextlib.contextmanager
def driving(setting: Setting, nodes: Cluster, *options: str) -> Iterator[Driver]:
    """Enters when all clients are connected."""
    log = Path(nodes.directory, "log-load")
    with log.open("w", encoding="utf-8") as errors, subprocess.Popen(
            driver_command(setting, nodes, *options), stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors,
            text=True, start_new_session=True) as child:
        try:
            driver = Driver(child, log)
            driver.next_counts()
            yield driver
        finally:
            child.kill()


def cipher_ns_per_byte(suite: str) -> float:
    """For whole records of TLS."""
    text = process.run(["openssl", "speed", "-mr", "-seconds", "1", "-bytes", "16384", "-evp", CIPHERS[suite]], 60)
    if found := re.search(r"^\+F:.*:([\d.]+)$", text, re.MULTILINE):
        return 1e9 / float(found[1])
    raise process.Failed(f"openssl speed gives no figure for {suite}")


def costs(times: list[threads.Times], records: int, seconds: float) -> Result:
    if records == 0:
        raise process.Failed("no record was answered while it was measured")
    total_ns, shares = sum(node.total_ns for node in times), [node.shares() for node in times]
    return {RATE: records / seconds, NODE_CPU: total_ns / records / 1e3, NODE_NS: total_ns / records / RECORD_BYTES,
            BUSIEST: max(max(node.values()) for node in shares), "cores": total_ns / seconds / 1e9,
            "threads": [{name: round(share, 3) for name, share in node.items() if share >= 0.005} for node in shares]}


def flaws_of(load: Stream, result: Result) -> list[str]:
    """The reasons why this run cannot be compared with another one."""
    rates = {"acknowledged": result[RATE], **({"consumed": result["consumed_per_s"]} if load.consumers else {})}
    flaws = [f"{rate:,.0f} records/s were {what}, and {load.rate:,} offered" for what, rate in rates.items()
             if abs(rate / load.rate - 1) > RATE_ERROR_MAX]
    if abs(result["batch_records"] / BATCH_RECORDS - 1) > BATCH_ERROR_MAX:
        flaws.append(f"a batch had {result['batch_records']:.1f} records, not {BATCH_RECORDS}")
    if result["new"] > NEW_SHARE_MAX * (result["new"] + result["recycled"]) + 1:
        flaws.append(f"{result['new']} segments were new files, and {result['recycled']} recycled ones")
    if result["leaders_moved"]:
        flaws.append(f"{result['leaders_moved']} leaders moved")
    return flaws


@contextlib.contextmanager
def counting_segments(directory: str) -> Iterator[dict[str, int]]:
    """Counts the segments that the nodes prepare meanwhile. The old files stay open, so that no new one gets such an inode."""
    def inodes(pattern: str) -> dict[Path, int]:
        found = {}
        for path in Path(directory).glob(f"node-*/shard-*/{pattern}"):
            with contextlib.suppress(FileNotFoundError):
                stack.callback(os.close, file := os.open(path, os.O_PATH))
                found[path] = os.fstat(file).st_ino
        return found

    with contextlib.ExitStack() as stack:
        before, counts = inodes("*"), {"new": 0, "recycled": 0}
        yield counts
        for path, inode in inodes("*.segment").items():
            if path not in before:
                counts["recycled" if inode in before.values() else "new"] += 1


def measure(setting: Setting, nodes: Cluster, driver: Driver) -> Result:
    time.sleep(setting.warmup)
    with threads.profiled(nodes.pids, setting.profile), counting_segments(nodes.directory) as segments:
        client_ns, watch, first = threads.process_ns(driver.pid), threads.Watch(nodes.pids), driver.counts()
        time.sleep(setting.seconds)
        times, last, client_ns = watch.stop(), driver.counts(), threads.process_ns(driver.pid) - client_ns
    seconds = last["seconds"] - first["seconds"]
    return {**costs(times, last["acknowledged"] - first["acknowledged"], seconds), "cipher": last["cipher"],
            "consumed_per_s": (last["consumed"] - first["consumed"]) / seconds, **segments,
            "client_cores": client_ns / seconds / 1e9}


def records_in_a_batch(before: cluster.State, after: cluster.State, stored: int) -> float:
    """stored: the records of all nodes. The other entries, such as trims, have a batch each."""
    others = after.entries - before.entries - stored
    return stored / (after.batches - before.batches - others)


def run(setting: Setting, load: Stream) -> Result:
    """Raises Failed."""
    options = [f"--segment-bytes={SEGMENT_BYTES}", "--batch-bytes-max=512KiB", f"--tail-bytes={TAIL_BYTES // load.shards}",
               f"--retain-bytes={RETAIN_BYTES // load.partitions}", *setting.node_options]
    with cluster.running(setting.binary, setting.memory_dir, load, options) as nodes:
        fill(setting, nodes, RETAIN_BYTES + 4 * min(load.shards, load.partitions) * SEGMENT_BYTES, FILL_BATCH_RECORDS)
        cluster.wait_until(nodes.has_equal_logs, "the followers have caught up")
        before = nodes.state()
        with driving(setting, nodes, f"--producers={load.producers}", f"--consumers={load.consumers}", f"--rate={load.rate}",
                     *whole_batches(BATCH_RECORDS)) as driver:
            result = measure(setting, nodes, driver)
            records = driver.finish()["sent"]
        after = nodes.state()
    result |= {"batch_records": records_in_a_batch(before, after, records * load.nodes),
               "leaders_moved": len(before.leaders.items() - after.leaders.items())}
    if load.tls and load.times_cipher:
        result[CIPHER_NS] = cipher_ns_per_byte(result["cipher"])
    return {**result, "flaws": flaws_of(load, result)}


def evict(directory: str, syncs: bool = True) -> None:
    """Takes the files out of the page cache. Without `syncs` it leaves the disk alone, and dirty pages stay."""
    for path in Path(directory).glob("node-*/shard-*/**/*"):
        with contextlib.suppress(FileNotFoundError, IsADirectoryError), path.open("rb") as file:
            if syncs:
                os.fdatasync(file.fileno())
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def read_backlog(setting: Setting, load: Backlog) -> Result:
    """A new consumer reads all records: once from the disk, or several times at a fixed rate from memory. Raises Failed."""
    place = setting.disk_dir if load.cold else setting.memory_dir
    with cluster.running(setting.binary, place, load, setting.node_options) as nodes:
        records = fill(setting, nodes, load.megabytes * 1_000_000, BATCH_RECORDS)
        command = driver_command(setting, nodes, "--consumers=1", f"--records={records}")
        if load.cold:
            evict(nodes.directory)
        else:
            process.run(command, 300)
        interval = records / load.rate if load.rate else 0
        passes, reading_s = max(2, round(setting.seconds / interval)) if interval else 1, 0.0
        with threads.profiled(nodes.pids, setting.profile):
            watch, began = threads.Watch(nodes.pids), time.monotonic()
            for number in range(1, passes + 1):
                counts = json.loads(process.run(command, 300))
                if counts["consumed"] != records:
                    raise process.Failed(f"the consumer got {counts['consumed']:,} of {records:,} records")
                reading_s += counts["seconds"]
                time.sleep(max(0, began + number * interval - time.monotonic()))
            result = costs(watch.stop(), passes * records, time.monotonic() - began if interval else reading_s)
    if load.tls:
        result |= {"cipher": counts["cipher"], CIPHER_NS: cipher_ns_per_byte(counts["cipher"])}
    slow = result[RATE] < (1 - RATE_ERROR_MAX) * load.rate
    return {**result, "flaws": [f"{result[RATE]:,.0f} records/s were read, and {load.rate:,} offered"] if slow else []}
