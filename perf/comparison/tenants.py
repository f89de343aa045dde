"""The rows of the set `tenants`: many named logs, of which most are idle. Filling them takes long, so one cluster gives all figures."""

import json
import re
import statistics
import sys
import time
import urllib.request
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from . import cluster, everyday, process
from .cluster import Cluster
from .libraries import Libraries
from .rows import TenantFigure as Figure
from .rows import Tenants
from .stream import Result, Setting

CLIENT_S_MAX = 1200
IDLE_S = 22  # a node takes a log for idle after at most 20 s
SAMPLES, APPENDS = 101, 3000
TAKEOVERS, LEASE_S = 7, 1
SMALL_CACHE = "--tail-bytes=8MiB"  # it is full at once, so the growth of a node is that of its logs
FOLLOWED, OTHER = "followed/", "other/"  # each has half of the idle logs


def median_s(work: Callable[[], object], count: int) -> float:
    times = []
    for _ in range(count):
        began = time.perf_counter()
        work()
        times.append(time.perf_counter() - began)
    return statistics.median(times)


@dataclass
class Stages:
    """Each public method returns some figures, and leaves the nodes as the next one needs them."""
    libraries: Libraries
    nodes: Cluster
    load: Tenants
    metrics: str  # the address, if there is only one node

    def _command(self, task: str, *arguments: object) -> list[str]:
        return [*self.libraries.python("python_tenants.py"), ",".join(self.nodes.own), task, *map(str, arguments)]

    def _client(self, task: str, *arguments: object) -> Result:
        return dict(json.loads(process.run(self._command(task, *arguments), CLIENT_S_MAX)))

    def _health(self) -> str:
        return self.nodes.command("health", "--disk-percent-max=101")

    def _settle(self) -> None:
        """Waits until the nodes have visited their idle logs."""
        def is_calm() -> bool:
            before = sum(map(process.cpu_seconds, self.nodes.pids))
            time.sleep(2)
            return sum(map(process.cpu_seconds, self.nodes.pids)) - before < 0.3

        cluster.wait_until(is_calm, "the nodes are calm")

    def _start_again(self, i: int) -> None:
        cluster.wait_until(lambda: self.nodes.children[i].poll() is not None, "the node has ended")
        self.nodes.children[i] = self.nodes.start_node(i)
        cluster.wait_until(self._health, "the cluster is healthy")

    def _ends(self) -> dict[str, int]:
        rows = json.loads(self.nodes.command("group", "list", "--json"))
        return {row["name"]: row["commit_index"] for row in rows if re.fullmatch(rf"({FOLLOWED}|{OTHER})\d+", row.get("name", ""))}

    def _gain_since(self, before: dict[str, int]) -> float:
        after = self._ends()
        if after.keys() != before.keys() or len(after) != self.load.logs:
            raise process.Failed(f"the list of groups had {len(before)} idle logs, and has {len(after)}")
        return sum(end - before[name] for name, end in after.items()) / self.load.logs

    def create(self) -> Result:
        return {Figure.CREATION: self._client("create", OTHER, self.load.logs)["seconds"]}

    def rest(self) -> Result:
        time.sleep(IDLE_S)
        self._settle()

        def scrape() -> None:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{self.metrics}/metrics", timeout=60) as page:
                page.read()

        return {Figure.NODE_GIB: process.rss_bytes(self.nodes.pids[0]) / 2**30, Figure.SCRAPE: median_s(scrape, 11),
                Figure.STATUS: median_s(lambda: self.nodes.command("status"), 11)}

    def fill(self) -> Result:
        before = [process.rss_bytes(pid) for pid in self.nodes.pids]
        for prefix in FOLLOWED, OTHER:
            self._client("fill", prefix, self.load.logs // 2)
        time.sleep(IDLE_S)
        self._settle()
        return {Figure.LOG_KIB: max(process.rss_bytes(pid) - old for pid, old in zip(self.nodes.pids, before)) / self.load.logs / 1024}

    def health(self) -> Result:
        cluster.wait_until(self._health, "the cluster is healthy")
        return {Figure.HEALTH: median_s(self._health, SAMPLES)}

    def first_records(self) -> Result:
        times = self._client("first-records", OTHER, SAMPLES)
        return {Figure.COMMIT_MS: times["commit_ms"], Figure.CREATE: times["create_ms"] / times["commit_ms"],
                Figure.OPEN: times["open_ms"] / times["commit_ms"]}

    def takeover(self) -> Result:
        times = self._client("take-over", TAKEOVERS, LEASE_S)
        return {Figure.TAKEOVER_S: times["seconds"], Figure.TAKEOVER: max(0, times["seconds"] - LEASE_S) * 1000 / times["commit_ms"]}

    def failover(self) -> Result:
        for group in range(self.load.partitions):  # a leader may have moved under the load of fill()
            self.nodes.command("leader", "transfer", f"--cluster-id={self.nodes.name}", f"--group={group}",
                               f"--to={group % self.load.nodes + 1}")
        result = {Figure.FAILOVER: self._client("fail-over", self.load.partitions, self.nodes.pids[-1])["seconds"]}
        self._start_again(self.load.nodes - 1)
        return result

    def rolling_restart(self) -> Result:
        self._settle()
        before, began = self._ends(), time.monotonic()
        for i in range(self.load.nodes):
            self.nodes.children[i].terminate()
            self._start_again(i)
        seconds = time.monotonic() - began
        self._settle()
        return {Figure.RESTART_S: seconds, Figure.RESTART_GAIN: self._gain_since(before)}

    def dormant_records(self) -> Result:
        times = self._client("open-again", OTHER, SAMPLES)
        return {Figure.OPEN_DORMANT: times["open_ms"] / times["commit_ms"]}

    def standby(self) -> Result:
        def appends() -> Result:
            self._settle()
            return self._client("appends", APPENDS, FOLLOWED + "busy", "busy")

        def factor(beside: Result, alone: Result, log: str) -> float:
            return float(beside[log] / alone[log])

        alone, before, began = appends(), self._ends(), time.monotonic()
        log = f"{self.nodes.directory}/log-standby"
        child = process.start(self._command("stand-by", FOLLOWED, self.load.logs // 2), log)
        try:
            while "caught up" not in Path(log).read_text("utf-8"):
                if child.poll() is not None or time.monotonic() - began > CLIENT_S_MAX / 4:
                    raise process.Failed(f"the standby has not caught up: {process.last_line(log)}")
                time.sleep(0.1)
            result = {Figure.CATCH_UP: time.monotonic() - began}
            beside = appends()
            result[Figure.STANDBY_GAIN] = self._gain_since(before)
            self.nodes.children[-1].kill()
            beside_two = appends()
            if child.poll() is not None:
                raise process.Failed(f"the standby has ended: {process.last_line(log)}")
        finally:
            process.stop([child])
        two = appends()
        return {**result, Figure.STANDBY: factor(beside, alone, "busy"), Figure.STANDBY_DOWN: factor(beside_two, two, "busy"),
                Figure.STANDBY_OWN: factor(beside, alone, FOLLOWED + "busy")}


def run(setting: Setting, libraries: Libraries, load: Tenants) -> Result:
    """The result has the figures of the stages that have worked, and the `failures` of the others."""
    result: Result = {"failures": []}

    def take(stage: Callable[[], Result]) -> None:
        began = time.monotonic()
        try:
            figures = stage()
            result.update(figures)
            said = ", ".join(f"{name} {value:.4g}" for name, value in figures.items())
        except process.Failed as error:
            result["failures"].append(said := f"{stage.__name__}: {error}")
        print(f"    {said} ({time.monotonic() - began:.0f} s)", file=sys.stderr, flush=True)

    metrics = f"127.0.0.1:{process.free_ports(1)[0]}"
    with everyday.running(setting, load, SMALL_CACHE, *([f"--metrics={metrics}"] if load.nodes == 1 else [])) as nodes:
        of = Stages(libraries, nodes, load, metrics)
        if load.nodes == 1:
            first, later = of.create, [of.rest, of.health]
        elif load.logs == 0:
            first, later = of.health, [of.failover]
        else:
            everyday.fill_group(setting, nodes, 0, 16)
            first, later = of.fill, [of.health, of.first_records, of.takeover, of.failover, of.rolling_restart, of.dormant_records, of.standby]
        take(first)
        for stage in [] if result["failures"] else later:
            take(stage)
    return result
