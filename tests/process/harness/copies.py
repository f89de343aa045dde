"""The base of the tests of backups and copies. It reads logs from the wire, with times and producers."""

import os
import socket
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import Any, NamedTuple

from . import page
from .case import ProcessTest
from .cluster import Cluster
from .env import BINARY, die_with_parent, seconds
from .frames import receive_answer
from .node import Node

ROOT = Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "tests/wire"))
from foreign import encodings as wire  # noqa: E402

EPOCH, CLIENT_END = 5, 13


class Entry(NamedTuple):
    index: int  # type: ignore[assignment]  # It hides the method of tuple.
    term: int
    kind: int
    flags: int
    producer: int  # with its epoch
    sequence: int
    time_ns: int
    data: bytes


def read_entries(node: Node, group: int, first: int, last: int) -> list[Entry]:
    """The data and the epochs of clients."""
    entries = []
    with socket.create_connection(("127.0.0.1", node.port), seconds(20)) as connection:
        def ask(frame: bytes) -> bytes:
            connection.sendall(frame)
            return receive_answer(connection)

        connection.sendall(wire.encode_frame(wire.KINDS["Hello"], {"role": 2, "shard": group % node.options["shards"]}))
        # Any request of version 2 makes the node send batches as the log has them.
        envelope = wire.encode_envelope(wire.KINDS["ClientRead"], {"group": group})
        fields = (b"SLUF", 1, CLIENT_END, 0, wire.FRAME_HEADER.size + len(envelope), len(envelope))
        total = wire.checksum(wire.FRAME_HEADER.pack(*fields, 0) + envelope)
        ask(wire.FRAME_HEADER.pack(*fields, total) + envelope)
        while first <= last:
            _, reply, batches = wire.decode_frame(
                ask(wire.encode_frame(wire.KINDS["ClientRead"], {"group": group, "from_index": first})))
            assert batches, reply
            at = 0
            while at < len(batches):
                (_, _, kind, flags, *_, term, index, producer, sequence, time_ns, _, count, size,
                 payload_bytes) = wire.BATCH_HEADER.unpack_from(batches, at)
                payload = batches[at:at + size][wire.BATCH_HEADER.size:][:payload_bytes]
                if kind in (wire.DATA, EPOCH):
                    parts = [payload] * count if flags else wire.decode_entries(payload, count)
                    entries += [Entry(index + i, term, kind, flags, producer, producer and sequence + i,
                                      time_ns, data) for i, data in enumerate(parts)]
                first, at = index + count, at + size
    return entries


def at(cluster: Cluster) -> list[str]:
    return ["--cluster", ",".join(cluster.addresses()), "--cluster-id", cluster.name]


def to(cluster: Cluster) -> list[str]:
    return ["--to", ",".join(cluster.addresses()), "--to-cluster-id", cluster.name]


class CopiesCase(ProcessTest):
    def setUp(self) -> None:
        super().setUp()
        self.store = Path(self.directory, "backup")

    def spawn(self, *arguments: Any, program: str = BINARY, **options: Any) -> subprocess.Popen[Any]:
        """A command that ends with the test at the latest."""
        process = self.enterContext(
            subprocess.Popen([program, *map(str, arguments)], preexec_fn=die_with_parent, **options))
        self.addCleanup(process.kill)
        return process

    def refused(self, words: str, *arguments: Any, status: int = 1) -> None:
        self.assertIn(words, self.sluice(*arguments, check=status).stderr.decode())

    def lines(self, cluster: Cluster, group: int, *lines: str) -> int:
        """Appends them. The last index."""
        done = self.sluice("append", *at(cluster), "--group", group, "--timeout-ms", 20_000,
                           stdin="\n".join(lines).encode(), check=0)
        return int(done.stdout.split()[-1])

    def trim(self, cluster: Cluster, group: int, first: int, *options: str) -> None:
        self.sluice("trim", *at(cluster), "--group", group, "--first", first, *options, check=0)

    def hand_over(self, cluster: Cluster, groups: int | str) -> None:
        self.sluice("group", "hand-over", groups, *at(cluster), check=0)

    def fill(self, cluster: Cluster, group: int) -> None:
        """Each kind of batch that clients make. Producer 7 ends at sequence 2; 8 has a fence at epoch 2."""
        self.lines(cluster, group, "one", "two", "three")
        request: Any
        for request in [{"data": "two\nlines"}, {"data": ""}, {"data_base64": "AP8K"},
                        {"data": "first", "producer": 7, "sequence": 1},
                        {"op": "epoch", "producer": 8, "epoch": 2, "fence": True},
                        {"data": "a,b,c", "records": 3, "codec": "lz4", "producer": 8, "epoch": 2, "sequence": 0},
                        {"data": "second", "producer": 7, "sequence": 2}]:
            answer = cluster.control.ask({"op": "append", "group": group, **request})
            self.assertTrue(answer["ok"], answer)

    def assert_knows_producers(self, cluster: Cluster, group: int) -> None:
        retry = cluster.control.append("second", group=group, producer=7, sequence=2, timeout_ms=20_000)
        self.assertTrue(retry.get("duplicate"), retry)
        late = cluster.control.append("late", group=group, producer=8, epoch=1, sequence=0)
        self.assertEqual(late.get("code"), "fenced")

    def backup(self, cluster: Cluster, *options: Any, status: int = 0) -> str:
        done = self.sluice("backup", self.store, *at(cluster), *options, check=status, timeout_s=90)
        return (done.stdout + done.stderr).decode()

    def restore_node(self, node: Node, *options: Any) -> None:
        own = [f"--{name}={node.options[name]}"
               for name in ("cluster-id", "node-id", "data-dir", "shards", "segment-bytes")]
        self.sluice("restore", self.store, *own, *options, check=0, timeout_s=120)

    def restored(self, *options: Any, size: int = 1, name: str = "restored", **settings: Any) -> Cluster:
        cluster = self.cluster(size, start=False, name=name, **settings)
        for node in cluster.nodes.values():
            self.restore_node(node, *options)
        return cluster.start()

    def entries(self, cluster: Cluster, group: int) -> list[Entry]:
        """The same on each node."""
        last = cluster.wait_until_equal((group,))[group]
        first = max(one["first_index"] for one in cluster.group_status(group).values())
        logs = [read_entries(node, group, first, last) for node in cluster.nodes.values()]
        for log in logs[1:]:
            self.assert_same(log, logs[0])
        return logs[0]

    def data(self, cluster: Cluster, group: int) -> list[str]:
        return [entry.data.decode() for entry in self.entries(cluster, group) if entry.kind != EPOCH]

    def assert_same(self, found: list[Any], wanted: list[Any]) -> None:
        for one, other in zip(found, wanted):
            self.assertEqual(one, other)
        self.assertEqual(len(found), len(wanted))

    def assert_copied(self, source: Cluster, target: Cluster, groups: Iterable[int]) -> None:
        for group in groups:
            self.assert_same(*([entry._replace(index=0, term=0) for entry in self.entries(cluster, group)]
                               for cluster in (target, source)))

    def run_section(self, title: str, places: dict[str, str]) -> None:
        """Runs the commands of a section of docs/operating/backup.md."""
        script = page.read("docs/operating/backup.md").split(f"## {title}\n")[1].split("```")[1]
        for name, place in {"/backup/orders": str(self.store), **places}.items():
            script = script.replace(name, place)
        done = subprocess.run(["bash", "-ec", f'sluice() {{ "$0" "$@"; }}{script}', os.path.abspath(BINARY)],
                              cwd=self.directory, capture_output=True, timeout=seconds(60))
        self.assertEqual(done.returncode, 0, done.stderr)
