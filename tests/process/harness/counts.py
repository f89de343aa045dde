"""Counted logs without Kafka's listener: a backup with a count mark, and the question for counts (wire/README.md, "Counts of data")."""

from __future__ import annotations

import base64
import json
import socket
import struct
import time
from typing import Any, NamedTuple

from .cluster import Cluster
from .copies import CLIENT_END, CopiesCase, wire  # type: ignore[attr-defined]  # That module finds it.
from .env import seconds, wait_until
from .frames import receive_answer, struct_field, u16

COUNTED = 1  # the group
IDEMPOTENT_SEQUENCE = 0x49444D50 << 32
NOOP, START, BATCHES, END = 2, 1, 2, 5
wire.TABLES[CLIENT_END] = ("ClientEnd", "request_id:u64 group:u32 - - find_count:u64 find_index:u64")


class Counts(NamedTuple):
    trimmed: int
    committed: int
    found_count: int


def count_mark(cluster_name: str, time_ns: int) -> bytes:
    """The first batch of a log."""
    payload = struct.pack("<IQ", 8, 0)

    def header(checksum: int) -> bytes:
        return wire.BATCH_HEADER.pack(b"SLUB", 1, NOOP, 0, checksum, wire.checksum(payload), 0, wire.cluster_id(cluster_name), 1, 1, 0,
                                      int.from_bytes(b"DTACOUNT", "little"), time_ns, COUNTED, 1, 112, len(payload))
    return header(wire.checksum(header(0))) + payload + wire.padding(len(payload))


def record(kind: int, group: int, content: bytes = b"", number: int = 0) -> bytes:
    def whole(checksum: int) -> bytes:
        return struct.pack("<4sIQII5Q", b"SLUK", kind, checksum, group, len(content), 0, 0, 0, number, 0) + content
    return whole(wire.checksum(whole(0)))


def counts_of(cluster: Cluster, index: int = 0) -> Counts:
    """Of the counted group of a cluster with one node and one thread."""
    def ask() -> Counts | None:
        with socket.create_connection(("127.0.0.1", cluster.nodes[1].port), seconds(20)) as connection:
            connection.sendall(wire.encode_frame(wire.KINDS["Hello"], {"role": 2})
                               + wire.encode_frame(CLIENT_END, {"group": COUNTED, "find_index": index}))
            reply = receive_answer(connection)
        return Counts(*struct_field(reply, 11, "<3Q")) if reply and u16(reply, 1) == 0 else None
    return wait_until(ask, "the node leads")


class CountsCase(CopiesCase):
    def counted_cluster(self, **settings: Any) -> Cluster:
        """One node with three groups, whose group 1 has a count mark at index 1. The other logs are empty."""
        store, self.store = self.store, self.store.with_name("with-a-mark")
        now_ns, chained = time.time_ns(), 0
        mark = count_mark("marked", now_ns)
        records = [*(record(START, group) for group in range(3)), record(BATCHES, COUNTED, mark), record(END, 0, number=now_ns)]
        for each in records:
            chained = wire.checksum(struct.pack("<Q", chained) + each[8:16])
        logs = [{"group": group, "first": 1, "last": 0, "term": 0, "checksum": 0, "time_ns": 0, "snapshot_next": 0, "start_has_state": False}
                for group in range(3)]
        logs[COUNTED].update(last=1, term=1, checksum=int.from_bytes(mark[8:16], "little"), time_ns=now_ns)
        line = json.dumps({"format": 4, "cluster_base64": base64.b64encode(b"marked").decode(), "origin": 0, "time_ns": now_ns, "numbers": 3,
                           "whole_parts": 1, "only": [], "parts": [{"bytes": sum(map(len, records)), "checksum": chained}], "logs": logs}) + "\n"
        self.store.mkdir()
        (self.store / "00000001.part").write_bytes(b"".join(records))
        for name in "manifest", "manifest.copy":
            (self.store / name).write_text(f"{line}{wire.checksum(line.encode()):016x}\n")
        cluster = self.restored(name="counted", **settings)
        self.store = store
        return cluster

    def begin(self, cluster: Cluster, producer: int, group: int = COUNTED) -> dict[str, Any]:
        """The epoch of an idempotent producer."""
        return cluster.control.ask({"op": "epoch", "group": group, "producer": producer, "epoch": 1, "first": IDEMPOTENT_SEQUENCE,
                                    "timeout_ms": 30_000})

    def first_batch(self, cluster: Cluster, producer: int, group: int = COUNTED, data: str = "a,b,c") -> dict[str, Any]:
        """It has three records."""
        return self.append_ok(cluster.control, data, group=group, producer=producer, epoch=1, sequence=IDEMPOTENT_SEQUENCE, records=3,
                              timeout_ms=30_000)

    def produce(self, cluster: Cluster, producer: int, group: int = COUNTED, data: str = "a,b,c") -> int:
        """An idempotent producer appends its first batch. Returns the index."""
        begun = self.begin(cluster, producer, group)
        self.assertTrue(begun["ok"], begun)
        return int(self.first_batch(cluster, producer, group, data)["index"])
