"""One or three nodes with many partitions, for the rows that measure processor time."""

import contextlib
import json
import os
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

from . import process
from .nodes import CLUSTER_ID
from .rows import Archived, Served, Updates

KAFKA_FIRST_GROUP = 2  # after group 0 and the state group
SETTLE_S_MAX = 60


def wait_until(condition: Callable[[], object], what: str) -> None:
    """A Failed of the condition means "not yet"."""
    until, why = time.monotonic() + SETTLE_S_MAX, ""
    while time.monotonic() < until:
        try:
            if condition():
                return
        except process.Failed as error:
            why = f": {error}"
        time.sleep(0.1)
    raise process.Failed(f"waited in vain until {what}{why}")


def make_certificates(binary: str, directory: str) -> str:
    """Returns the directory of a user. That of node N is DIRECTORY/tls/node-N."""
    process.run([binary, "tls", "init", f"--dir={directory}/tls", "--host=127.0.0.1"], 60)
    return f"{directory}/tls/user-operator"


@dataclass(frozen=True)
class State:
    """leaders: the node and the term, by group. batches, entries: the sums of all nodes."""
    leaders: dict[int, tuple[int, int]]
    batches: int
    entries: int


class Cluster:
    name = CLUSTER_ID

    def __init__(self, binary: str, directory: str, load: Served, options: Sequence[str], preload: str | None = None) -> None:
        self.binary, self.directory, self.load, self.options = binary, directory, load, options
        self.environment = {**os.environ, "LD_PRELOAD": preload} if preload else None
        addresses = [f"127.0.0.1:{port}" for port in process.free_ports(2 * load.nodes)]
        self.own, self.further = addresses[:load.nodes], addresses[load.nodes:]  # Each node can have a second port.
        self.servers = self.further if load.kafka else self.own
        self.tls_dir = make_certificates(binary, directory) if load.tls else None
        self.children: list[subprocess.Popen[bytes]] = []

    @property
    def pids(self) -> list[int]:
        return [child.pid for child in self.children]

    def role(self, i: int) -> list[str]:
        """The command of a node, with the options that belong to it."""
        if self.load.kafka:
            return [process.kafka_command(self.binary), f"--kafka={self.servers[i]}"]
        return ["serve", f"--groups={self.load.partitions}"]

    def start_node(self, i: int) -> subprocess.Popen[bytes]:
        return process.start(
            [self.binary, *self.role(i), f"--node-id={i + 1}", f"--cluster-id={self.name}", f"--listen={self.own[i]}",
             f"--data-dir={self.directory}/node-{i + 1}", f"--shards={self.load.shards}", "--no-pin", "--no-spread-leaders",
             *([] if self.load.polls else ["--busy-poll-us=0"]),
             *([f"--tls-dir={self.directory}/tls/node-{i + 1}"] if self.load.tls else []),
             *(f"--peer={j + 1}={peer}" for j, peer in enumerate(self.own)), *self.options],
            f"{self.directory}/log-{i + 1}", self.environment, shares_priorities=isinstance(self.load, Updates | Archived))

    def start(self) -> None:
        for i in range(self.load.nodes):
            self.children.append(self.start_node(i))
        for child, address in zip(self.children, self.servers):
            process.wait_for_port(int(address.rpartition(":")[2]), child)

    def stop(self) -> None:
        process.stop(self.children)
        self.children = []

    def command(self, *words: str) -> str:
        return str(process.run([self.binary, *words, f"--cluster={','.join(self.own)}", "--timeout-ms=30000",
                                *([f"--tls-dir={self.tls_dir}"] if self.tls_dir else [])], 60))

    def state(self) -> State:
        nodes = json.loads(self.command("status", "--json"))
        if not all(node["reachable"] for node in nodes):
            raise process.Failed("a node does not answer")
        first = KAFKA_FIRST_GROUP if self.load.kafka else 0
        return State({group["group"]: (node["node_id"], group["term"]) for node in nodes for group in node["groups"]
                      if group["role"] == "leader" and first <= group["group"] < first + self.load.partitions},
                     sum(node["counters"]["batches_appended"] for node in nodes),
                     sum(node["counters"]["entries_appended"] for node in nodes))

    def has_equal_logs(self) -> bool:
        nodes = json.loads(self.command("status", "--json"))
        ends = [{group["group"]: group["last_index"] for group in node.get("groups", [])} for node in nodes]
        return all(end == ends[0] for end in ends)

    def spread_leaders(self) -> bool:
        """Returns true if the nodes take turns as the leaders. By themselves they would need 20 s for that."""
        leaders = self.state().leaders
        moves = [(f"--group={group}", f"--to={wanted}") for group, (node, _) in leaders.items()
                 if node != (wanted := group % self.load.nodes + 1)]
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(lambda move: self.command("leader", "transfer", f"--cluster-id={self.name}", *move), moves))
        return len(leaders) == self.load.partitions and not moves

    def create_partitions(self, *settings: str) -> None:
        if self.load.kafka:
            wait_until(lambda: self.command("topic", "list") is not None, "the listeners serve")
            self.command("topic", "create", "perf", f"--partitions={self.load.partitions}", *(f"--set={one}" for one in settings))
        wait_until(self.spread_leaders, "the leaders are spread")


class Unspread(Cluster):
    """The leaders stay where they were elected: to move thousands would take minutes."""

    def spread_leaders(self) -> bool:
        return len(self.state().leaders) == self.load.partitions


@contextlib.contextmanager
def running(binary: str, place: str, load: Served, options: Sequence[str], *topic_settings: str,
            preload: str | None = None, kind: type[Cluster] = Cluster) -> Iterator[Cluster]:
    """New nodes whose partitions have leaders. Raises Failed."""
    with tempfile.TemporaryDirectory(dir=place) as directory:
        cluster = kind(binary, directory, load, options, preload)
        try:
            cluster.start()
            cluster.create_partitions(*topic_settings)
            yield cluster
        except process.Failed as error:
            ended = [f"{directory}/log-{i + 1}" for i, child in enumerate(cluster.children) if child.poll() is not None]
            if not ended or not os.path.getsize(ended[0]):
                raise
            raise process.Failed(f"{error}; a node ended: {process.last_line(ended[0])}") from error
        finally:
            cluster.stop()
