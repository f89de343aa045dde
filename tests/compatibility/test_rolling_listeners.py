"""A rolling upgrade from the last release, and back, while a client writes at a listener's port."""

import itertools
import shutil
import threading
import time
from contextlib import closing, suppress
from pathlib import Path

import golden  # first: it finds the harness
from harness.env import free_port, seconds, wait_until
from releases import LAST, TODAY, ReleaseCase

for listener in "kafka", "etcd", "redis":
    golden.use_clients_of(listener)

from raw_client import RawClient  # noqa: E402
from raw_producer import RawProducer  # noqa: E402
from raw_transactions import read_committed  # noqa: E402
from resp import Connection, Refusal  # noqa: E402

if shutil.which("etcdctl"):  # The client takes its messages from that program.
    from etcd_api import EVERYTHING, Client, Error


class Writer(threading.Thread):
    """Calls write(0), write(1) and so on. It repeats a number after a transient error."""

    def __init__(self, write, transient):
        super().__init__(daemon=True)
        self.write, self.transient, self.acknowledged, self._stopping = write, transient, 0, False

    def run(self):
        while not self._stopping:
            with suppress(*self.transient):
                self.write(self.acknowledged)
                self.acknowledged += 1
            time.sleep(0.005)

    def wait_for(self, count):
        goal = self.acknowledged + count
        wait_until(lambda: self.acknowledged >= goal or not self.is_alive(), f"{goal} writes are acknowledged", 60)
        assert self.is_alive(), "a write has failed"


class RollingListenersTest(ReleaseCase):
    def found_with(self, command, option, *programs, scheme="", **options):
        self.old = self.release(LAST)
        for program, beside in itertools.product(programs, (self.old, TODAY)):
            if not shutil.which(program) and not Path(beside).with_name(program).exists():
                self.skipTest(f"needs {program}")
        self.nodes = self.cluster(start=False, segment_bytes=12 << 20, election_timeout_ms=int(seconds(1000)), **options)
        self.ports = [free_port() for _ in self.nodes.nodes]
        for node, port in zip(self.nodes.nodes.values(), self.ports):
            node.command, node.options[option] = command, f"{scheme}127.0.0.1:{port}"
        self.found(self.nodes, self.old)

    def check_roll(self, write, read, owners, *transient):
        """read(port) returns the numbers that were written, or None if that port cannot tell."""
        writer = Writer(write, (OSError, *transient))
        self.loads.append(writer)
        writer.start()
        self.wait_for_loads()
        self.roll(self.nodes, self.old, owners)
        self.upgrade(self.nodes, owners)
        self.assert_refuses_the_directory(self.old, self.nodes.nodes[1])
        self.wait_for_loads()
        writer._stopping = True
        writer.join(seconds(60))

        def numbers():
            with suppress(*writer.transient):
                return read(self.random.choice(self.ports))

        expected = list(range(writer.acknowledged))
        for node in self.nodes.nodes.values():  # The answer comes from each node's own files in turn.
            for group in owners:
                self.move_leaders(self.nodes, "--group", group, "--to", node.id)
            # The last write may have had no answer, and a Kafka marker follows its commit's answer.
            wait_until(lambda: numbers() in (expected, [*expected, len(expected)]), lambda: f"all writes are there: {numbers()}", 60, 0.1)

    def test_kafka(self):
        self.found_with("kafka", "kafka")
        place, on = ("orders", 0), ("--cluster", ",".join(self.nodes.addresses()))
        wait_until(lambda: self.sluice("topic", "list", *on).returncode == 0, "the listener has its state", 60)
        self.command(self.old, self.nodes, "topic", "create", "orders", "--partitions", 1, "--timeout-ms", 60_000)
        producer = RawProducer(self.ports, "writer", ends_epochs=True)
        self.addCleanup(producer.start_over)

        def write(number):
            producer.write({place: producer.requests.batch(place, str(number))})
            producer.end(True)

        def read(port):
            with closing(RawClient(port)) as client:
                return [int(value) for value in (read_committed(client, place) or {}).values()]

        self.check_roll(write, read, {1: "kafka", 2: "kafka"})
        self.assertIn("orders", str(self.owners(self.nodes)[2]))

    def test_etcd(self):
        self.found_with("etcd", "listen-client-urls", "etcdctl", "sluice-etcd", scheme="http://", snapshot_every="4KiB")

        def write(number):
            with closing(Client(f"127.0.0.1:{self.random.choice(self.ports)}")) as client:
                client.Put(key=b"%06d" % number, value=b"x", timeout_s=2)

        def read(port):
            with closing(Client(f"127.0.0.1:{port}")) as client:
                return [int(pair.key) for pair in client.Range(**EVERYTHING).kvs]

        self.check_roll(write, read, {1: "etcd"}, Error)

    def test_redis(self):
        self.found_with("redis", "redis-listen", "redis-server", "sluice-redis", redis_snapshot_every="64KiB")

        def write(number):
            with Connection(self.random.choice(self.ports)) as client:
                client.ask("HSET", "numbers", number, "x" * 500)

        def read(port):
            with Connection(port) as client:
                return sorted(map(int, client.ask("HKEYS", "numbers")))

        self.check_roll(write, read, {1: "redis"}, Refusal)
