"""Nodes that have just started: their first seconds under load, and a follower that lacks entries of many groups."""

import time

from . import cluster, everyday, process, stream
from .cluster import Cluster, Unspread
from .libraries import Libraries
from .nodes import CLUSTER_ID
from .rows import RATE, READ, SECONDS, WARM_SHARE, Behind, FirstSeconds
from .stream import Result, Setting

WARM_BYTES = 1280 << 20  # more than the largest default of a shard's cache
WARM_ENTRY_BYTES = 16 << 10


def warm_up(setting: Setting, nodes: Cluster) -> None:
    with everyday.appending(setting, nodes, f"--entry-bytes={WARM_ENTRY_BYTES}", "--outstanding=256"):
        wanted = nodes.state().entries + nodes.load.nodes * WARM_BYTES // WARM_ENTRY_BYTES
        cluster.wait_until(lambda: nodes.state().entries >= wanted, "the nodes are warm")


def run_first_seconds(setting: Setting, load: FirstSeconds) -> Result:
    """Raises Failed."""
    with cluster.running(setting.binary, setting.disk_dir, load, setting.node_options, kind=Unspread) as nodes:
        nodes.command("group", "set", "0", "--retain-bytes=256MiB", f"--cluster-id={CLUSTER_ID}")
        first = everyday.append_for(setting.seconds, setting, nodes, f"--outstanding={load.outstanding}")
        warm_up(setting, nodes)
        warm = everyday.append_for(setting.seconds, setting, nodes, f"--outstanding={load.outstanding}")
    return {**everyday.beside_undisturbed(first, warm), WARM_SHARE: first[RATE] / warm[RATE]}


def run_behind(setting: Setting, libraries: Libraries, load: Behind) -> Result:
    """The cache is small, so the others read what the follower lacks from their disks. Raises Failed."""
    with everyday.running(setting, load, "--tail-bytes=8MiB", kind=Unspread) as nodes:
        process.stop([nodes.children.pop()])
        libraries.fill(nodes, load.size_bytes)
        stream.evict(nodes.directory)
        read_before, began = everyday.disk_traffic(nodes, "read_bytes"), time.monotonic()
        follower = nodes.start_node(load.nodes - 1)
        try:
            cluster.wait_until(nodes.has_equal_logs, "the follower has caught up")
        finally:
            process.stop([follower])
        return {READ: (everyday.disk_traffic(nodes, "read_bytes") - read_before) / load.size_bytes, SECONDS: time.monotonic() - began}
