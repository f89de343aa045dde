"""Consumers of librdkafka read a backlog whose partitions are interleaved on the disk, as a producer with keys leaves them."""

import json
import time

from . import cluster, everyday, process, stream
from .cluster import Cluster
from .rows import BACKLOG_RATE, READ, KeyedBacklog
from .stream import Result, Setting

RECORD_BYTES = 256
# With librdkafka's defaults, 20,000 keyed records a second give each of 12 partitions such batches.
BATCH_RECORDS = 8
FILL_RATE, FILL_S = 80_000, 4
SHAPE = f"--record-bytes={RECORD_BYTES}"


def fill(setting: Setting, nodes: Cluster) -> int:
    """Returns the records of the shortest partition."""
    with stream.driving(setting, nodes, SHAPE, "--producers=1", f"--rate={FILL_RATE}", "--set=enable.idempotence=false",
                        f"--outstanding={4 * BATCH_RECORDS * nodes.load.partitions}", *stream.whole_batches(BATCH_RECORDS)) as driver:
        cluster.wait_until(lambda: driver.counts()["sent"] >= FILL_RATE * FILL_S, "the backlog is written")
        batches = int(driver.finish()["sent"]) // BATCH_RECORDS
    cluster.wait_until(nodes.has_equal_logs, "the followers have caught up")
    return batches // nodes.load.partitions * BATCH_RECORDS


def read_for(seconds: float, setting: Setting, nodes: Cluster, readers: int, records: int) -> Result:
    """Each pass begins with a cold page cache. There is at least one."""
    command = stream.driver_command(setting, nodes, SHAPE, f"--partitions={readers}", f"--consumers={readers}",
                                    f"--records={readers * records}")
    until, before, size_bytes, reading_s = time.monotonic() + seconds, everyday.disk_traffic(nodes, "read_bytes"), 0, 0.0
    while size_bytes == 0 or time.monotonic() < until:
        stream.evict(nodes.directory, syncs=False)
        counts = json.loads(process.run(command, 300))
        size_bytes += counts["consumed"] * RECORD_BYTES
        reading_s += counts["seconds"]
    return {BACKLOG_RATE: size_bytes / reading_s / 1e6, READ: (everyday.disk_traffic(nodes, "read_bytes") - before) / size_bytes}


def run(setting: Setting, load: KeyedBacklog) -> Result:
    """The producer appends to group 0, which shares the thread and the files with the partitions. Raises Failed."""
    with everyday.running(setting, load, "--tail-bytes=4MiB") as nodes:
        records = fill(setting, nodes)
        stream.evict(nodes.directory)
        if not load.rate:
            return read_for(0, setting, nodes, load.readers, records)
        undisturbed = everyday.append_for(setting.seconds, setting, nodes, f"--rate={load.rate}")
        with everyday.appending(setting, nodes, f"--rate={load.rate}") as result:
            read = read_for(1.5 * setting.seconds, setting, nodes, load.readers, records)
    return {**everyday.beside_undisturbed(result, undisturbed), **read}
