"""The base of the tests with real nodes and a real Redis."""

import contextlib
import os
import re
import subprocess
import time
from pathlib import Path

from checker import Checker
from harness import page
from harness.case import ProcessTest
from harness.env import BINARY, die_with_parent, free_port, seconds, wait_until
from harness.metrics import scrape, with_metrics
from redis_nodes import GROUP, ask_own, is_primary, try_port, wait_for_primary, with_redis
from resp import Connection
from workload import LIBRARY, Workload

PAGE, REFERENCE = "docs/redis/start.md", "docs/redis/reference.md"
INSTALLED = page.ROOT / "build/redis-clients"
SERVER = os.environ.get("SLUICE_REDIS_SERVER", "redis-server")
IO_THREADS = "io-threads 2\nio-threads-do-reads yes"
SMALL_LOG = {"redis_snapshot_every": "128KiB", "redis_keep_bytes": "4KiB"}


def is_alive(pid):
    try:
        return Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0] != "Z"
    except (FileNotFoundError, ProcessLookupError):
        return False


class RedisCase(ProcessTest):
    def installed(self, name):
        if not (INSTALLED / name).exists():
            self.skipTest(f"needs {name}: tools/install-deps redis-tests")
        return str(INSTALLED / name)

    def write_file(self, text):
        path = Path(self.directory, f"file{len(os.listdir(self.directory))}")
        path.write_text(text + "\n")
        return str(path)

    def redis_cluster(self, size=3, start=True, settings=None, **options):
        """`settings` is the text of a redis.conf. The helpers below use the last cluster, `self.redis`."""
        if settings:
            options["redis_config"] = self.write_file(settings)
        # A needless election would close the connections of a test.
        options = {"redis_server": SERVER, "election_timeout_ms": int(seconds(2000)),
                   "redis_timeout_ms": int(seconds(5000)), **options}
        self.redis = with_redis(self.cluster(size, start=False, **options))
        self.nodes = self.redis.nodes
        with_metrics(self.redis)
        if start:
            self.start_nodes()
        return self.redis

    def start_nodes(self):
        """Until a leader's own Redis is up, it hands over to a node whose Redis is."""
        self.redis.start()
        self.wait_until_up(*self.nodes.values())
        wait_until(lambda: self.primary().id == self.redis.leader(GROUP), "the leader is the primary")

    def wait_until_up(self, *nodes):
        wait_until(lambda: all(self.metric(node, "up") for node in nodes), "Redis follows the log closely", 60, 0.05)

    def join(self):
        port = free_port()
        node = self.redis.join(command="redis", **{"redis-listen": f"127.0.0.1:{port}", "metrics": f"127.0.0.1:{free_port()}"})
        node.redis_port = port
        return node

    def others(self, *nodes):
        return [node for node in self.nodes.values() if node not in nodes]

    def metric(self, node, name):
        return scrape(node.options["metrics"])[f"redis_{name}"]

    def primary(self, but_not=()):
        """It does not ask the nodes of `but_not`."""
        return wait_for_primary(self.others(*but_not))

    def follower(self):
        return next(node for node in self.others(self.primary()) if node.running())

    def connect(self, node, **options):
        """A connection that a primary has admitted."""
        def attempt():
            connection = self.enterContext(Connection(node.redis_port, **options))
            try:
                connection.send(["PING"])
                if not str(connection.receive()).startswith("MASTERDOWN"):
                    return connection
            except ConnectionError:
                pass
            return connection.close()

        return wait_until(attempt, f"node {node.id} takes clients", 60)

    def ask(self, node, *words):
        """Asks until a reply comes, so the command must be repeatable."""
        return wait_until(lambda: try_port(node, ["MULTI"], words, ["EXEC"]), f"node {node.id} answers {words[0]}", 60)[0]

    def assert_ends_without_success(self, connection):
        """Only errors arrive, and then the connection is closed."""
        with self.assertRaises(ConnectionError):
            while True:
                self.assertIsInstance(connection.receive(), Exception)

    def assert_equal_digests(self, same_offsets=True):
        """The Redis of each running node comes to the same offset, data and functions. Returns the digest.

        Without `same_offsets`, it takes those of the log: a command that a node rewrites shifts the offset of its Redis."""
        states = {}
        self.primary()

        def equal():
            for node in self.nodes.values():
                if node.running():
                    libraries = ask_own(node, "FUNCTION", "LIST", "WITHCODE")
                    offset = re.search(r"master_repl_offset:\d+|$", ask_own(node, "INFO", "replication") or "")[0]
                    offset = offset if same_offsets else self.metric(node, "offset_bytes")
                    states[node.id] = ask_own(node, "DEBUG", "DIGEST"), offset, libraries and str(sorted(libraries))
            return len(set(map(str, states.values()))) == 1 and next(iter(states.values()))[0]

        try:
            return wait_until(equal, "DEBUG DIGEST is equal", 60, 0.1)
        except AssertionError as error:
            raise AssertionError(f"{error}: {states}") from None

    def tool(self, *arguments, check=0):
        """What a command of `sluice` prints for this cluster."""
        running = ",".join(node.address for node in self.nodes.values() if node.running())
        done = self.sluice(*arguments, "--cluster", running, check=check, timeout_s=120)
        return (done.stdout + done.stderr).decode()

    def transfer(self, node):
        """The leader hears a tick later whether the node's Redis is up. So it can refuse, or get the leadership back."""
        self.wait_until_up(node)
        words = "leader", "transfer", "--group", GROUP, "--to", node.id, "--cluster-id", self.redis.name
        wait_until(lambda: self.sluice(*words, "--cluster", node.address).returncode == 0 and is_primary(node),
                   f"node {node.id} leads, and is the primary", 60, 0.05)

    def log_status(self, node):
        return wait_until(lambda: self.redis.group_status(GROUP).get(node.id), f"node {node.id} reports its log")

    def run_program(self, *words, stdin=b"", timeout_s=120, **options):
        """Returns what it prints."""
        done = subprocess.run(list(map(str, words)), input=stdin, capture_output=True, timeout=seconds(timeout_s),
                              preexec_fn=die_with_parent, **options)
        self.assertEqual(done.returncode, 0, (done.stdout + done.stderr).decode(errors="replace")[-6000:])
        return done.stdout.decode()

    def type_in(self, line, replacements=None):
        """Runs a line of the page, and returns what it prints."""
        if replacements:
            line = page.replaced(line, replacements)
        return self.run_program("bash", "-euc", line, env={**os.environ, "PATH": f"{os.path.dirname(BINARY)}:{os.environ['PATH']}"})

    @contextlib.contextmanager
    def checked_load(self, **options):
        """Clients work at all nodes meanwhile. Then their history must pass the checker, and the digests must be equal without a repair."""
        self.ask(self.primary(), "FUNCTION", "LOAD", "REPLACE", LIBRARY)
        self.workload = Workload([node.redis_port for node in self.nodes.values()], self.random, **options)
        try:
            self.wait_until_served()
            yield
            self.wait_until_served()
        finally:
            self.workload.end()
        history = self.workload.history
        wait_until(lambda: self.workload.read_final(self.primary().redis_port), "the final state is read", 60)
        mistakes = Checker(history).mistakes()
        self.assertFalse(mistakes, {rule: (len(found), found[:5]) for rule, found in mistakes.items()})
        self.assert_equal_digests()
        for node in self.nodes.values():  # Not "cannot apply": two kills of a loading Redis rightly cause that.
            self.assertNotRegex(Path(node.log_path).read_text(errors="replace"), "data differs|is sending an error to its")
        print(f"{len(history.writes)} writes, {len(history.sights)} replies")

    def wait_until_served(self, but_not=()):
        """Each writer and reader of the load gets a new reply."""
        since, ports = time.monotonic(), [node.redis_port for node in self.others(*but_not)]
        wait_until(lambda: self.workload.is_served(ports, since), f"the clients at {ports} are served", 60)
