"""A secure cluster with its disks, users and clients, and the record of what it acknowledged."""

import collections
import contextlib
import functools
import re
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from pathlib import Path
from random import Random
from typing import Any, NamedTuple, TypeVar

import sluice
import test_full_disk as full_disk
from harness.case import ProcessTest
from harness.cluster import Cluster
from harness.copies import at
from harness.damage import SMALL
from harness.env import BINARY, die_with_parent, free_port, seconds, wait_until
from harness.faults import with_faults
from harness.node import Node

from .record import BUSY, CONSUMED, MACHINE, OFFSETS, Entry, Log, Record

HERE = Path(__file__).resolve().parent
DISK_BYTES = 96 << 20
NODE_OPTIONS = {**SMALL, "busy_poll_us": 0, "tick_ms": 50, "heartbeat_ms": 100, "election_timeout_ms": 400}
RIGHTS = {"shop": "append", "keeper": "read,status", "mail": "read,append,trim"}

T = TypeVar("T")


class Outcome(NamedTuple):
    status: int
    text: str  # the output, then the errors


class Sent(NamedTuple):
    group: int
    data: str
    time_ns: int
    index: Future[int]


@functools.cache
def help_of(command: str) -> str:
    return subprocess.run([BINARY, command, "--help"], capture_output=True, text=True, check=True).stdout


def supports(command: str, option: str) -> bool:
    """The test also runs with a released version, to show that it finds the faults of that version."""
    return option in help_of(command)


def new_cluster(case: ProcessTest, name: str, size: int, *tls_options: str) -> tuple[Cluster, Path]:
    """Returns a cluster that is not started yet, and the directory of its certificates."""
    tls = Path(case.directory, f"tls-{name}")
    case.sluice("tls", "init", "--dir", tls, *tls_options, check=0)
    cluster = case.cluster(size, start=False, name=name, **NODE_OPTIONS)
    for node in cluster.nodes.values():
        node.options["tls-dir"] = tls / f"node-{node.id}"
    return cluster, tls


class Site(contextlib.ExitStack):
    """One node runs the state machine, and the others are `sluice serve` until a step starts the store on them."""

    def __init__(self, case: ProcessTest, record: Record, size: int, store: str | None, is_restored: bool = False) -> None:
        super().__init__()
        self.case, self.record, self.is_restored = case, record, is_restored
        self.name = f"site{len(case.clusters)}"
        self.cluster, self.tls = new_cluster(case, self.name, size, *["--host=127.0.0.1"] * (store == "etcd"))
        self.directory = Path(self.cluster.directory)
        self.has_small_disks: bool = case.can_mount
        self.disks = self.enter_context(contextlib.ExitStack())
        self.callback(self.cluster.close)
        self.switches: dict[int, Path] = {}  # of faults.cc, by node
        self.machine = self.cluster.nodes[size]
        self.state_file = self.directory / "state"
        self.consumers: list[subprocess.Popen] = []
        self.deliveries = self.directory / "deliveries"
        self.consumed_before: dict[int, int] = {}  # by group: the last index that was delivered before a restore
        self.clock_is_wrong = False
        self.has_kafka = False
        self.store = store  # "etcd" or "redis": a node runs only one of them
        self.store_options: Callable[[], dict[str, Any]] | None = None  # for one node; set while the store runs
        self.steps_after_restore = 2  # so many are drawn for a cluster that is restored from this one
        self._in_flight: list[Sent] = []
        self._sent = 0
        self._parts: dict[type, Any] = {}
        for node in self.nodes():
            node.directory = node.options["data-dir"] = self.new_disk()
            self.equip(node)

    def part(self, kind: type[T]) -> T:
        """Returns the state that a feature keeps between its steps. The first call makes it as kind(site)."""
        if kind not in self._parts:
            self._parts[kind] = kind(self)
        return self._parts[kind]

    def add_part(self, part: T) -> T:
        self._parts[type(part)] = part
        return part

    def parts(self) -> list[Any]:
        return list(self._parts.values())

    def tell(self, text: str) -> None:
        print(f"{self.name} at {time.strftime('%H:%M:%S', time.gmtime())}: {text}", file=sys.stderr, flush=True)

    # --- nodes ---------------------------------------------------------------------------------

    def nodes(self) -> list[Node]:
        return list(self.cluster.nodes.values())

    def new_disk(self) -> str:
        """Returns a data directory, on a small filesystem of its own if the test can mount one."""
        disk = self.directory / f"disk{len(list(self.directory.glob('disk*'))) + 1}"
        disk.mkdir()
        if self.has_small_disks and not full_disk.mount_tmpfs(str(disk), None, DISK_BYTES):
            self.disks.callback(full_disk._run, "umount", "-l", str(disk))
        else:
            self.has_small_disks = False
        return str(disk / "data")

    def equip(self, node: Node) -> None:
        if node is self.machine:
            node.binary = str(HERE / "machine_node.py")
            node.options.update({"state-file": self.state_file, "state-group": MACHINE})
        else:
            if self.has_kafka:
                self.add_listener(node)
            if self.store_options:
                self.add_store(node)
        self.switches[node.id] = with_faults(node)
        if node.id % 2:
            del node.options["io"]  # a wrong clock needs no epoll

    def listeners(self) -> list[Node]:
        """Returns the nodes that can serve the clients of Kafka and of the store."""
        return [node for node in self.nodes() if node is not self.machine]

    def add_listener(self, node: Node) -> None:
        node.options["kafka"] = f"127.0.0.1:{free_port()}"

    def add_store(self, node: Node) -> None:
        node.command = self.store
        node.options.update(self.store_options())

    def start(self, random: Random) -> None:
        self.cluster.start()
        self.cluster._control = self.cluster.pipe("--tls-dir", str(self.tls / "user-operator"))
        wait_until(lambda: self.health().status == 0, f"{self.name} is healthy", 60, 0.05)
        for node in self.nodes():
            node.options.pop("peer")
            node.options.pop("groups", None)
        (self.directory / "password").write_text(random.randbytes(12).hex() + "\n")
        for user, rights in RIGHTS.items():
            password = ["--new-password-file", self.directory / "password"] if user == "mail" else []
            self.ask("user", "add", user, "--rights", rights, "--on=all", *password)
            if not password:
                self.case.sluice("tls", "user", user, "--dir", self.tls, check=0)
        codec = random.choice(["none", "lz4", "zstd"])
        self.shop = self._session("shop", **{"compression": codec} if supports("append", "--compression") else {})
        self.operator = self._session("operator", offsets_group=OFFSETS)

    def first_indexes(self, pick: Any = max) -> dict[int, int]:
        """Returns for each group the highest first index that a node has, or with `min` the lowest."""
        firsts = collections.defaultdict(list)

        def all_answer() -> Any:
            statuses = self.cluster.statuses()
            return len(statuses) == len(self.nodes()) and statuses
        for groups in wait_until(all_answer, "all nodes answer").values():
            for group, status in groups.items():
                firsts[group].append(status["first_index"])
        return collections.defaultdict(lambda: 1, {group: pick(found) for group, found in firsts.items()})

    # --- commands ------------------------------------------------------------------------------

    def login(self, user: str, timeout_s: float = 60) -> list[Any]:
        return [*at(self.cluster), "--tls-dir", self.tls / f"user-{user}", "--timeout-ms", int(seconds(timeout_s * 1000))]

    def run(self, *arguments: Any, check: int | None = 0) -> Outcome:
        done = self.case.sluice(*arguments, check=check, timeout_s=90)
        return Outcome(done.returncode, (done.stdout + done.stderr).decode(errors="replace"))

    def ask(self, *arguments: Any, user: str = "operator", check: int | None = 0) -> Outcome:
        return self.run(*arguments, *self.login(user), check=check)

    def consumer_command(self, *arguments: Any, check: int | None = 0) -> Outcome:
        return self.ask("consumer", *arguments, "--offsets-group", OFFSETS, check=check)

    def health(self) -> Outcome:
        return self.run("health", "--disk-percent-max=101", *self.login("operator", 2), check=None)

    def spawn(self, command: list[Any], output: Path, errors: Path) -> subprocess.Popen:
        """The process ends with the site at the latest."""
        with output.open("ab") as out, errors.open("ab") as error:
            process = subprocess.Popen(list(map(str, command)), stdin=subprocess.DEVNULL, stdout=out, stderr=error,
                                       preexec_fn=die_with_parent)
        self.callback(process.wait)
        self.callback(process.kill)
        return process

    def set_retention(self, log: Log) -> None:
        if log.retain_bytes or log.retain_age_s:
            self.ask("group", "set", log.group, "--retain-bytes", log.retain_bytes or "all",
                     "--retain-age", f"{log.retain_age_s}s" if log.retain_age_s else "all")

    def create_empty_group(self) -> int:
        """The record gets no log for it."""
        group = int(re.search(r"group (\d+) is ready", self.ask("group", "create").text)[1])
        assert group not in self.record.logs, f"the number of group {group} was given twice"
        return group

    def create_group(self, **retention: int) -> Log:
        group = self.create_empty_group()
        log = self.record.logs[group] = Log(group, **retention)
        self.set_retention(log)
        return log

    def delete_group(self, log: Log) -> None:
        self.ask("group", "delete", log.group)
        log.deleted_ns = time.time_ns()

    # --- clients -------------------------------------------------------------------------------

    def _session(self, user: str, **options: Any) -> sluice.Session:
        return self.enter_context(sluice.Session(self.cluster.addresses(), cluster_name=self.name, timeout=seconds(60),
                                                 tls_dir=self.tls / f"user-{user}", **options))

    def start_consumer(self) -> None:
        command = [sys.executable, HERE / "consumer.py", ",".join(self.cluster.addresses()), self.tls / "public",
                   self.directory / "password", OFFSETS, *CONSUMED]
        self.consumers.append(self.spawn(command, self.deliveries, self.directory / "consumers.log"))

    def send(self, group: int, count: int = 1, filling: str = "") -> list[Future[int]]:
        """Does not wait. The entries enter the record in settle()."""
        for _ in range(count):
            self._sent += 1
            data = f"{self.name}-{group}-{self._sent}-{filling}"
            self._in_flight.append(Sent(group, data, time.time_ns(), self.shop.submit(group, data)))
        return [sent.index for sent in self._in_flight[-count:]]

    def settle(self, may_refuse: bool = False) -> None:
        acknowledged, ends = [], {}
        for sent in self._in_flight:
            error = sent.index.exception()
            if error is None:
                acknowledged.append(sent)
                ends[sent.group] = sent.index.result()
            else:
                assert may_refuse and error.code == "no_space" and not error.unknown, f"{sent.data[:24]}: {error}"
        self._in_flight = []
        for sent in acknowledged:
            self.record.logs[sent.group].entries.append(
                Entry(sent.data, sent.index.result(), sent.time_ns, ends[sent.group], self.clock_is_wrong))

    def append(self, group: int, count: int = 1, filling: str = "") -> Entry:
        """Returns the last entry."""
        self.send(group, count, filling)
        self.settle()
        return self.record.logs[group].entries[-1]

    @contextlib.contextmanager
    def traffic(self) -> Iterator[None]:
        """Appends are in flight when the block begins."""
        self.send(BUSY, 30, "." * 500)
        self.send(MACHINE, 3)
        yield
        self.settle()
