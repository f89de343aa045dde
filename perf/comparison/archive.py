"""The rows of the set `archive`: nodes and commands that use an encrypted bucket."""

import contextlib
import json
import os
import re
import resource
import subprocess
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from . import cluster, distance, everyday, process, seaweed
from .cluster import Cluster, Unspread
from .nodes import CLUSTER_ID
from .rows import RATE, Archived
from .rows import ArchiveFigure as Figure
from .stream import Result, Setting

LOCATION = "s3://logs/perf"
CHANGE = f"--cluster-id={CLUSTER_ID}"
APPENDS_S, RUNS, DELAY_MS, CREATED_AT_ONCE = 10, 5, 30, 10_000


class Metered(Unspread):
    def role(self, i: int) -> list[str]:
        return [*super().role(i), f"--metrics={self.further[i]}"]


@dataclass(frozen=True)
class Store:
    address: str
    home: Path

    def options(self, address: str | None = None) -> list[str]:
        return [f"--s3-endpoint=http://{address or self.address}", f"--s3-credentials-file={self.home}/credentials",
                f"--archive-key-file={self.home}/key"]

    def for_nodes(self, address: str | None = None) -> list[str]:
        return [f"--archive={LOCATION}", *self.options(address)]


@contextlib.contextmanager
def storing(setting: Setting) -> Iterator[Store]:
    """The server stands for another machine, so it has its files in memory, and only the processor time that is left."""
    if not (seaweed.PROGRAMS / "weed").exists():
        raise process.Failed("SeaweedFS is missing: run tools/install-deps s3")
    with tempfile.TemporaryDirectory(dir=setting.memory_dir) as directory:
        server = seaweed.Server(Path(directory, "s3"), process.free_ports(seaweed.PORTS_NEEDED))
        command = ["env", f"--chdir={server.home}", *server.prepare(volume_mb=256)]
        child = process.start(command, server.home / "log", {**server.environment, "PATH": os.defpath})
        try:
            Path(f"/proc/{child.pid}/autogroup").write_text("19", "ascii")  # the priority of its session
            process.wait_for_port(server.port, child)
            subprocess.run([seaweed.PROGRAMS / "rclone", "mkdir", "s3:logs"], env=server.environment, check=True)
            (server.home / "credentials").write_text(
                f"[default]\naws_access_key_id = {seaweed.KEY}\naws_secret_access_key = {seaweed.SECRET}\n", "utf-8")
            (server.home / "key").write_text(os.urandom(32).hex(), "utf-8")
            yield Store(f"127.0.0.1:{server.port}", server.home)
        finally:
            process.stop([child])
            server.remove_sockets()


def metric(nodes: Cluster, name: str) -> Iterator[float]:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    for address in nodes.further:
        with opener.open(f"http://{address}/metrics", timeout=60) as page:
            yield from map(float, re.findall(rf"^sluice_archive_{name} (\S+)", page.read().decode(), re.MULTILINE))


def runs_of(nodes: Cluster) -> float:
    return sum(metric(nodes, "runs_total"))


def wait_for_runs(nodes: Cluster, count: int, meanwhile: Callable[[], object] = lambda: None) -> None:
    for _ in range(count):
        before = runs_of(nodes)
        meanwhile()
        cluster.wait_until(lambda: runs_of(nodes) > before, "a run has ended")


def appends(setting: Setting, store: Store, load: Archived) -> Result:
    sleeping = "--busy-poll-us=0"  # Nodes that poll would leave the store no processor time.
    with everyday.running(setting, load, sleeping) as nodes:
        peak = everyday.append_for(setting.seconds, setting, nodes, "--outstanding=256")[RATE]
    rate = f"--rate={peak / 3:.0f}"
    with everyday.running(setting, load, sleeping) as nodes:
        undisturbed = everyday.append_for(APPENDS_S, setting, nodes, rate)
    with everyday.running(setting, load, sleeping, *store.for_nodes(), kind=Metered) as nodes:
        nodes.command("config", "set", "archive-every=1s", CHANGE)  # as it soon does by itself under this load
        wait_for_runs(nodes, 1)
        result = everyday.append_for(APPENDS_S, setting, nodes, rate)
        uploaded = runs_of(nodes)
    if uploaded < APPENDS_S / 2:
        result["flaws"].append(f"the archive has not kept up: it has {uploaded} runs")
    return everyday.beside_undisturbed(result, undisturbed)


def history(setting: Setting, store: Store, load: Archived) -> Result:
    def rate_through(address: str) -> float:
        nodes.stop()
        nodes.options = [*(option for option in nodes.options if not option.startswith("--s3-endpoint")), store.options(address)[0]]
        nodes.start()
        cluster.wait_until(lambda: nodes.command("read", "--group=1", "--count=1"), "the node serves again")
        began = time.monotonic()
        subprocess.run(everyday.client_command(setting, nodes, "read", "--group=1"), stdout=subprocess.DEVNULL, check=True)
        return load.megabytes / (time.monotonic() - began)

    with everyday.running(setting, load, *store.for_nodes(), kind=Metered) as nodes:
        nodes.command("config", "set", "archive-every=1s", CHANGE)
        wait_for_runs(nodes, 1)
        nodes.command("group", "set", "1", "--local-bytes=1MiB", CHANGE)
        everyday.fill_group(setting, nodes, 1, load.megabytes, line_bytes=1000)
        cluster.wait_until(lambda: json.loads(nodes.command("group", "describe", "1", "--json"))["log_bytes"] < 4 << 20, "it is evicted")
        direct = rate_through(store.address)
        with distance.away(store.address, 0) as near, distance.away(store.address, DELAY_MS) as far:
            undelayed, delayed = rate_through(near), rate_through(far)
    return {Figure.HISTORY: direct, Figure.DELAYED: delayed, Figure.DELAYED_SHARE: delayed / undelayed}


def quiet_runs(setting: Setting, store: Store, load: Archived) -> Result:
    """Each run has one new entry."""
    requests: list[bytes] = []
    with distance.away(store.address, 0, lambda piece: requests.append(piece[:4])) as address, \
            everyday.running(setting, replace(load, partitions=1), *store.for_nodes(address), kind=Metered) as nodes:
        def append() -> None:
            subprocess.run(everyday.client_command(setting, nodes, "append", "--group=0"), input=b"entry", capture_output=True, check=True)

        for first in range(1, load.partitions, CREATED_AT_ONCE):
            nodes.command("group", "create", f"--count={min(CREATED_AT_ONCE, load.partitions - first)}", CHANGE)
        nodes.command("config", "set", "archive-every=2s", CHANGE)
        wait_for_runs(nodes, 3, append)
        requests.clear()
        began = sum(map(process.cpu_seconds, nodes.pids))
        wait_for_runs(nodes, RUNS, append)
        return {Figure.PUTS: requests.count(b"PUT ") / RUNS, Figure.RUN_CPU: (sum(map(process.cpu_seconds, nodes.pids)) - began) / RUNS}


def commands(setting: Setting, store: Store, load: Archived) -> Result:
    def processor_s(*words: str) -> float:
        """Of the command and the node."""
        def used() -> float:
            return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) + sum(map(process.cpu_seconds, nodes.pids))
        began = used()
        process.run([setting.binary, *words], 600)
        return used() - began

    def restore(name: str, *source: str) -> float:
        return processor_s("restore", *source, "--cluster-id=restored", f"--data-dir={nodes.directory}/{name}", "--shards=1")

    with everyday.running(setting, load, kind=Unspread) as nodes:
        for group in range(load.partitions):
            everyday.fill_group(setting, nodes, group, load.megabytes // load.partitions, line_bytes=1000)
        at, directory, bucket = (f"--cluster={nodes.own[0]}", CHANGE), f"{nodes.directory}/backup", (LOCATION, *store.options())
        backups = [processor_s("backup", *target, "--bytes-per-s=16GiB", *at) for target in ([directory], bucket)]
        restores = restore("first", directory), restore("second", *bucket)
        one = processor_s("restore", *bucket, "--log=1", "--as=one", *at)
    return {Figure.BACKUP: backups[1] / backups[0], Figure.RESTORE: restores[1] / restores[0], Figure.ONE_LOG: one / restores[1]}


def run(setting: Setting, load: Archived) -> Result:
    """Raises Failed."""
    try:
        with storing(setting) as store:
            return {"appends": appends, "history": history, "runs": quiet_runs, "commands": commands}[load.task](setting, store, load)
    except subprocess.CalledProcessError as error:
        raise process.Failed(str(error)) from error
