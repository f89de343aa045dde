"""The rate at which a node with many shards gets one group: as a follower that is behind, by a move, or as a snapshot."""

import contextlib
import http.client
import json
import os
import re
import time
from collections.abc import Callable
from pathlib import Path

from . import cluster, everyday, process
from .cluster import Cluster
from .nodes import CLUSTER_ID
from .rows import COPY_RATE, PACE_SHARE, Copy
from .stream import Result, Setting

GROUP, SIZE_BYTES = 1, 250_000_000
PACE_BYTES_PER_S = 128 << 20  # the default of --catch-up-bytes-per-s-min
LOOK_S, COPY_S_MAX = 0.05, 4
BEGUN_BYTES = 2_000_000  # more than the light load has appended
VALUE_BYTES = 250_000
# Without a load, a node copies as fast as it can. Groups 0 and 1 get 200 entries a second each.
LIGHT_LOAD = ("--groups=2", "--rate=400")
SHORT_TAIL = "--tail-bytes=4MiB"  # The pace applies to entries that come from the disk.


class MeteredCluster(Cluster):
    """Its nodes serve metrics. `sluice status` asks each shard of each node, which would slow the copy down."""

    def role(self, i: int) -> list[str]:
        return [*super().role(i), f"--metrics={self.further[i]}"]


class RedisCluster(Cluster):
    """Its state machine takes a snapshot when the data is nearly complete, and the log before that is trimmed."""

    def role(self, i: int) -> list[str]:
        return ["redis", "serve", f"--redis-listen={self.further[i]}", f"--redis-group={GROUP}", "--redis-compare-ms=0",
                f"--redis-snapshot-every={SIZE_BYTES}", "--redis-keep-bytes=0", "--redis-trust-snapshots"]

    def create_partitions(self, *settings: str) -> None:
        """The listeners create their group."""
        def serves() -> bool:
            store_values(self, 1)
            return True

        cluster.wait_until(serves, "Redis serves")


def first_index(nodes: Cluster) -> int:
    """At node 1. The command does not wait long for a node that is down."""
    status = json.loads(process.run([nodes.binary, "status", "--json", f"--cluster={nodes.own[0]}", "--timeout-ms=1000"], 60))
    return max((group["first_index"] for node in status if node["node_id"] == 1 for group in node["groups"] if group["group"] == GROUP),
               default=0)


def copy_rate(copied_bytes: Callable[[], int]) -> float:
    """Bytes a second, from the first data until four fifths are there. A slow copy is not awaited."""
    def look() -> tuple[int, float]:
        time.sleep(LOOK_S)
        return copied_bytes(), time.monotonic()

    give_up = time.monotonic() + cluster.SETTLE_S_MAX
    while (first := look())[0] < BEGUN_BYTES:
        if first[1] > give_up:
            raise process.Failed("the copy does not begin")
    if first[0] > SIZE_BYTES / 2:
        raise process.Failed("most of the copy was over at the first look")
    while (last := look())[0] < 0.8 * SIZE_BYTES and last[1] < first[1] + COPY_S_MAX:
        pass
    return (last[0] - first[0]) / (last[1] - first[1])


def log_bytes(nodes: Cluster, i: int) -> int:
    """Of all groups of the node; 0 while it does not answer."""
    with contextlib.suppress(OSError), contextlib.closing(http.client.HTTPConnection(nodes.further[i], timeout=30)) as connection:
        connection.request("GET", "/metrics")
        if found := re.search(rb"^sluice_log_bytes (\d+)", connection.getresponse().read(), re.MULTILINE):
            return int(found[1])
    return 0


def catch_up(setting: Setting, load: Copy) -> float:
    """The last node leads no group."""
    with everyday.running(setting, load, SHORT_TAIL, kind=MeteredCluster) as nodes, everyday.appending(setting, nodes, *LIGHT_LOAD):
        process.stop(nodes.children[2:])
        everyday.fill_group(setting, nodes, GROUP, SIZE_BYTES // 1_000_000)
        nodes.children[2] = nodes.start_node(2)
        return copy_rate(lambda: log_bytes(nodes, 2))


def move(setting: Setting, load: Copy) -> float:
    words = "group", "move", str(GROUP), f"--cluster-id={CLUSTER_ID}"
    with everyday.running(setting, load, SHORT_TAIL, kind=MeteredCluster) as nodes:
        nodes.command(*words, "--to=1,2,3")
        everyday.fill_group(setting, nodes, GROUP, SIZE_BYTES // 1_000_000)
        with everyday.appending(setting, nodes, *LIGHT_LOAD):
            nodes.command(*words, "--to=1,2,4", "--no-wait")
            return copy_rate(lambda: log_bytes(nodes, 3))


def store_values(nodes: Cluster, count: int) -> None:
    value = os.urandom(VALUE_BYTES)
    try:
        with process.connect(nodes.further[0]) as connection, connection.makefile("rb") as answers:
            for key in range(count):
                connection.sendall(b"*3\r\n$3\r\nSET\r\n$8\r\n%08d\r\n$%d\r\n%b\r\n" % (key, VALUE_BYTES, value))
            for _ in range(count):
                if (answer := answers.readline()) != b"+OK\r\n":
                    raise process.Failed(f"SET got the answer {answer!r}")
    except OSError as error:
        raise process.Failed(f"SET failed: {error}") from error


def downloaded_bytes(nodes: Cluster, i: int) -> int:
    """A download has its whole space from the start. The blocks that it has not written yet count as a hole."""
    sizes = [0]
    for path in Path(nodes.directory, f"node-{i + 1}", "snapshots").glob("*.snapshot*"):
        with contextlib.suppress(OSError), path.open("rb") as file:
            if path.suffix != ".spare":
                sizes.append(os.lseek(file.fileno(), os.lseek(file.fileno(), 0, os.SEEK_DATA), os.SEEK_HOLE))
    return max(sizes)


def download(setting: Setting, load: Copy) -> float:
    with everyday.running(setting, load, SHORT_TAIL, kind=RedisCluster) as nodes:
        follower = 1 if nodes.state().leaders[GROUP][0] == 3 else 2
        process.stop([nodes.children[follower]])
        store_values(nodes, SIZE_BYTES // VALUE_BYTES + 10)
        cluster.wait_until(lambda: first_index(nodes) > 100, "the log is trimmed")
        nodes.children[follower] = nodes.start_node(follower)
        return copy_rate(lambda: downloaded_bytes(nodes, follower))


def run(setting: Setting, load: Copy) -> Result:
    """Raises Failed."""
    rate = {"catch-up": catch_up, "move": move, "snapshot": download}[load.kind](setting, load)
    return {COPY_RATE: rate / 1e6, PACE_SHARE: rate / PACE_BYTES_PER_S}
