"""Nodes of `sluice etcd` or of etcd, under a load of one client for both (perf/peers/etcd.cc)."""

import json
import os
import shutil
import tempfile
import time
import urllib.request
from pathlib import Path
from typing import Any

from . import own, process
from .rows import MEMORY_MIB, START_S, EtcdLoad

FILL_TIMEOUT_S = 600
# The first entries take new pages of memory. A run of 2 s then ends before the first snapshot.
PREPARE_SECONDS = 3


def commands_of(sluice: str | None, directory: str, clients: list[str], nodes: list[str], fills: bool) -> list[list[str]]:
    if sluice:
        return [[sluice, "etcd", f"--node-id={i + 1}", "--cluster-id=perf", f"--data-dir={directory}/node-{i}",
                 f"--listen={nodes[i]}", f"--listen-client-urls=http://{client}", "--no-pin", "--no-spread-leaders",
                 *(f"--peer={j + 1}={node}" for j, node in enumerate(nodes))] for i, client in enumerate(clients)]
    if not shutil.which("etcd"):
        raise process.Failed("the package etcd-server is missing (tools/install-deps peers)")
    # etcd keeps its last 100,000 entries in memory. An entry of a fill has 16 puts.
    return [["etcd", f"--name=e{i}", f"--data-dir={directory}/node-{i}", f"--listen-client-urls=http://{client}",
             f"--advertise-client-urls=http://{client}", f"--listen-peer-urls=http://{nodes[i]}",
             f"--initial-advertise-peer-urls=http://{nodes[i]}",
             "--initial-cluster=" + ",".join(f"e{j}=http://{node}" for j, node in enumerate(nodes)),
             "--logger=zap", "--log-level=error", *([f"--snapshot-count={100_000 // 16}"] if fills else [])]
            for i, client in enumerate(clients)]


def wait_until_healthy(client: str) -> None:
    """Both answer this with a linearizable read."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    until = time.monotonic() + 120
    while True:
        try:
            with opener.open(f"http://{client}/health", timeout=10):
                return
        except OSError as error:
            if time.monotonic() > until:
                raise process.Failed(f"{client} is not healthy: {error}") from error
        time.sleep(0.02)


def wait_until_prepared(pids: list[int]) -> None:
    """New nodes fill their first segments with zeros, for a time that depends on their version."""
    def written_bytes() -> int:
        return sum(int(Path(f"/proc/{pid}/io").read_text("utf-8").partition("\nwrite_bytes:")[2].split()[0]) for pid in pids)

    for _ in range(400):
        before = written_bytes()
        time.sleep(0.3)
        if written_bytes() - before < 1 << 20:
            return
    raise process.Failed("idle nodes keep writing")


def run(sluice: str | None, driver: str, place: str, load: EtcdLoad, seconds: float, warmup: float) -> dict[str, Any]:
    """Without `sluice` it measures etcd. Raises Failed."""
    if not os.access(driver, os.X_OK):
        raise process.Failed(f"{driver} is missing: run tools/install-deps etcd, and build again")
    count = 1 if load.keys else 3
    addresses = [f"127.0.0.1:{port}" for port in process.free_ports(2 * count)]
    clients = addresses[:count]
    with tempfile.TemporaryDirectory(dir=place) as directory:
        commands = commands_of(sluice, directory, clients, addresses[count:], fills=load.keys > 0)
        children = [process.start(command, f"{directory}/log-{i}") for i, command in enumerate(commands)]
        try:
            for client in clients:
                wait_until_healthy(client)
            drive = [driver, f"--server={','.join(clients)}", f"--entry-bytes={load.entry_bytes}"]
            if not load.keys:
                wait_until_prepared([child.pid for child in children])
                return dict(json.loads(process.run(
                    [*drive, f"--call={load.call}", f"--seconds={seconds}", f"--warmup-seconds={warmup + PREPARE_SECONDS}",
                     *([f"--rate={load.rate}", "--outstanding=4096"] if load.rate else ["--outstanding=256"]),
                     f"--pid={','.join(str(child.pid) for child in children)}"], own.run_timeout(seconds))))
            result = json.loads(process.run([*drive, "--call=fill", f"--keys={load.keys}"], FILL_TIMEOUT_S))
            time.sleep(2)
            result[MEMORY_MIB] = process.rss_bytes(children[0].pid) / 2**20
            if load.call == "start":
                process.stop(children)
                began = time.monotonic()
                children = [process.start(commands[0], f"{directory}/log-0")]
                wait_until_healthy(clients[0])
                result[START_S] = time.monotonic() - began
            return dict(result)
        finally:
            process.stop(children)
