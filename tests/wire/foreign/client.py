"""A client as wire/README.md describes it: one connection for each shard of each node, appends that
land once though leaders change, reads, status, trims. It blocks; one thread may use it."""

from __future__ import annotations

import itertools
import socket
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from .encodings import (DATA, KINDS, BadBytes, cluster_id, decode_batches, decode_frame,
                        encode_batch, encode_frame, frame_size, require)
from .encodings import Json
from .login import Login

OK, NO_SPACE, OVERLOADED, WRONG_CLUSTER, SHUTTING_DOWN = 0, 3, 4, 8, 10
VERSION_INACTIVE, NOT_LEADER, TIMEOUT, LEADERSHIP_LOST = 16, 20, 30, 32
# The next leader, or the same one later, may say something else.
PASSING = (NO_SPACE, OVERLOADED, SHUTTING_DOWN, NOT_LEADER, TIMEOUT, LEADERSHIP_LOST)

ENTRIES_PER_BATCH = 16
BATCHES_IN_FLIGHT = 8  # with the entries of each: fewer than the 1,024 that a group remembers
ANSWER_S = 2.0
WAIT_MS = 500
PAUSE_S = 0.03


class Refused(Exception):
    def __init__(self, code: int, message: str = "") -> None:
        super().__init__(f"code {code} {message}".strip())
        self.code = code


class Connection:
    """To one shard of one node. After an OSError or BadBytes it is of no use any more."""

    def __init__(self, address: str, shard: int, cluster_name: str, login: Login | None = None, version: int = 2) -> None:
        host, port = address.rsplit(":", 1)
        self._socket = socket.create_connection((host, int(port)), timeout=ANSWER_S)
        self._ids = itertools.count(1)
        self._batch_bytes_max = 0
        if login:
            self._socket = login.wrap(self._socket)
            if login.user:
                login.prove(self._exchange)
        hello = {"role": 2, "cluster_name": cluster_name, "cluster": cluster_id(cluster_name),
                 "shard": shard, "version": version}
        self._socket.sendall(encode_frame(KINDS["Hello"], hello))
        self.node = self.receive("HelloReply")[0]
        if self.node["code"] != OK:
            self.close()
            if self.node["code"] == OVERLOADED:
                raise ConnectionError(self.node["message"])  # later, or at another node
            raise Refused(self.node["code"], self.node["message"])
        self._batch_bytes_max = self.node["batch_bytes_max"]

    def _exchange(self, message: str) -> str | None:
        reply = self.ask("ClientLogin", message=message)[0]
        if reply["code"] in (OK, VERSION_INACTIVE):
            return reply["message"] if reply["code"] == OK else None
        self.close()
        if reply["code"] == OVERLOADED:
            raise ConnectionError(reply["message"])
        raise Refused(reply["code"], reply["message"])

    def close(self) -> None:
        self._socket.close()

    def send(self, name: str, values: Json, batches: bytes = b"") -> None:
        self._socket.sendall(encode_frame(KINDS[name], values, batches))

    def _receive_bytes(self, count: int) -> bytes:
        data = b""
        while len(data) < count:
            more = self._socket.recv(count - len(data))
            if not more:
                raise ConnectionError("the node closed the connection")
            data += more
        return data

    def receive(self, name: str) -> tuple[Json, bytes]:
        """(fields, batches) of the next answer, which must be of this kind."""
        deadline = time.monotonic() + (self._socket.gettimeout() or ANSWER_S)
        while time.monotonic() < deadline:
            header = self._receive_bytes(24)
            size = frame_size(header, self._batch_bytes_max)
            kind, values, batches = decode_frame(header + self._receive_bytes(size - 24))
            if kind == KINDS[name]:
                return values, batches
            if kind == KINDS["Closing"]:
                raise ConnectionError(f"the node closes the connection: {values['message']}")
            require(kind == KINDS["HelloReply"], f"a frame of kind {kind} instead of a {name}")
            self.node = values
        raise TimeoutError(f"no {name} came")

    def new_id(self) -> int:
        return next(self._ids)

    def ask(self, name: str, **values: Any) -> tuple[Json, bytes]:
        """One request, and its answer: nothing else may be in flight."""
        request_id = self.new_id()
        self.send(name, {"request_id": request_id, **values})
        reply, batches = self.receive(name + "Reply")
        require(reply["request_id"] == request_id, "an answer to something else")
        return reply, batches


class Appends:
    """Entries of one producer for one group, until each has its place in the log."""

    def __init__(self, cluster_name: str, group: int, producer: int, first_sequence: int, entries: Sequence[bytes]) -> None:
        self._cluster = cluster_id(cluster_name)
        self._group, self._producer, self._first_sequence = group, producer, first_sequence
        self._entries = entries
        self.placed: list[tuple[int, int] | None] = [None] * len(entries)  # (index, term)
        self._batches_max = 1

    def send(self, connection: Connection) -> Json | None:
        """Sends the oldest entries that have no place, and waits for each answer. Returns the first
        refusal, or None. After anything but success one batch goes alone: a leader that does not know
        the producer would take the second batch for its first."""
        batches_max, self._batches_max = self._batches_max, 1
        begins = {}
        first = self.placed.index(None)
        end = min(first + batches_max * ENTRIES_PER_BATCH, len(self._entries))
        for begin in range(first, end, ENTRIES_PER_BATCH):
            begins[self._send_batch(connection, begin)] = begin
        refusal = self._take_answers(connection, begins, end - first)
        if refusal is None:
            self._batches_max = BATCHES_IN_FLIGHT
        return refusal

    def _send_batch(self, connection: Connection, begin: int) -> int:
        entries = self._entries[begin:begin + ENTRIES_PER_BATCH]
        batch = encode_batch(self._cluster, self._group, entries, self._producer,
                             self._first_sequence + begin)
        request_id = connection.new_id()
        item = {"request_id": request_id, "group": self._group, "batch_bytes": len(batch)}
        connection.send("ClientAppend", {"items": [item]}, batch)
        return request_id

    def _take_answers(self, connection: Connection, begins: dict[int, int], unanswered: int) -> Json | None:
        refusals = {}
        while unanswered > 0:
            for result in connection.receive("ClientAppendReply")[0]["results"]:
                begin = begins[result["request_id"]] + result["offset"]
                unanswered -= result["count"]
                if result["code"] != OK:
                    refusals[begin] = result
                    continue
                for i in range(result["count"]):
                    self.placed[begin + i] = (result["first_index"] + i, result["term"])
        return refusals[min(refusals)] if refusals else None


class Client:
    """Requests are repeated for `patience_s` while a repetition may help; then TimeoutError. What no
    repetition changes is Refused."""

    def __init__(self, addresses: Sequence[str], cluster_name: str, patience_s: float = 30.0, login: Login | None = None,
                 version: int = 2) -> None:
        self._login = login
        self._version = version
        self._addresses = list(addresses)
        self._cluster_name = cluster_name
        self._patience_s = patience_s
        self._connections: dict[tuple[str, int], Connection] = {}  # by address and shard
        self._node_ids: dict[str, int] = {}  # by address
        self._leaders: dict[int, str] = {}  # by group: the address to ask first
        self._shards = 0

    def close(self) -> None:
        for address in self._addresses:
            self._drop(address)

    def append(self, group: int, producer: int, first_sequence: int, entries: Sequence[bytes]) -> list[tuple[int, int] | None]:
        """Appends the entries in order and each once: [(index, term)]. After an exception the entries
        may be in the log or not; the same call again is safe."""
        appends = Appends(self._cluster_name, group, producer, first_sequence, entries)

        def request(connection: Connection) -> tuple[bool, int | None]:
            refusal = appends.send(connection)
            if refusal is None:
                return True, None
            return False, next_node(connection, refusal["code"], refusal["leader_id"])

        while None in appends.placed:
            self._repeat(group, request)
        return appends.placed

    def read(self, group: int, from_index: int = 1, until: int | None = None,
             address: str | None = None) -> Iterator[tuple[int, int, bytes]]:
        """Yields (index, term, bytes) of the committed entries from `from_index` on: up to the index
        `until`, which is waited for, or else as far as the node knows them to be committed.
        The records of atomic batches are left out."""
        wait_ms = 0 if until is None else WAIT_MS
        while until is None or from_index <= until:
            reply, data = self._repeat(group, lambda connection: (True, connection.ask(
                "ClientRead", group=group, from_index=from_index, wait_ms=wait_ms)), address)
            if reply["code"] != OK:
                raise Refused(reply["code"])
            end = reply["commit_index"] if until is None else min(reply["commit_index"], until)
            for batch in decode_batches(data):
                for index, entry in enumerate(batch.entries, batch.first_index):
                    if from_index <= index <= end and batch.kind == DATA:
                        yield index, batch.term, entry
                from_index = max(from_index, min(batch.first_index + batch.count, end + 1))
            if until is None and from_index > end:
                return

    def status(self, address: str) -> dict[int, Json]:
        """{group: its status} of one node."""
        groups, shard = {}, 0
        while shard < max(self._shards, 1):
            reply, _ = self._repeat(shard, lambda connection: (True, connection.ask("ClientStatus")),
                                    address)
            groups.update({one["group"]: one for one in reply["groups"]})
            shard += 1
        return groups

    def trim(self, group: int, first_index: int) -> int:
        """Gives up the entries below `first_index`; where the log begins then."""
        def request(connection: Connection) -> tuple[bool, int | None]:
            reply, _ = connection.ask("ClientTrim", group=group, first_index=first_index)
            if reply["code"] == OK:
                return True, reply["first_index"]
            return False, next_node(connection, reply["code"], reply["leader_id"])

        return int(self._repeat(group, request))

    # --- which node, which connection ----------------------------------------------------------

    def _repeat(self, group: int, request: Callable[[Connection], tuple[bool, Any]], address: str | None = None) -> Any:
        """Calls request(connection) until it returns (True, result). (False, node id) names the node
        to ask next, 0 if that is not known. With an address, only that node is asked."""
        deadline = time.monotonic() + self._patience_s
        while time.monotonic() < deadline:
            asked = address if address else self._leaders.get(group, self._addresses[0])
            try:
                done, result = request(self._connection(asked, group))
                if done:
                    return result
            except (OSError, BadBytes):
                self._drop(asked)
                result = 0
            if address is None:
                self._leaders[group] = self._address_of(result) or self._address_behind(asked)
            time.sleep(PAUSE_S)
        raise TimeoutError(f"group {group}: no success within {self._patience_s:.0f} s")

    def _connection(self, address: str, group: int) -> Connection:
        if self._shards == 0:
            self._connect(address, 0)
        return self._connect(address, group % self._shards)

    def _connect(self, address: str, shard: int) -> Connection:
        if (address, shard) not in self._connections:
            connection = Connection(address, shard, self._cluster_name, self._login, self._version)
            self._connections[address, shard] = connection
            self._node_ids[address] = connection.node["node_id"]
            self._shards = connection.node["shards"]
        return self._connections[address, shard]

    def _drop(self, address: str) -> None:
        for key in [key for key in self._connections if key[0] == address]:
            self._connections.pop(key).close()

    def _address_of(self, node_id: int) -> str | None:
        """None if no address answers with this id. This client uses only the addresses
        that it was given, and learns the id behind each from its hello."""
        for address in self._addresses:
            if node_id != 0 and address not in self._node_ids:
                try:
                    self._connect(address, 0)
                except (OSError, BadBytes):
                    continue
        return next((a for a, known in self._node_ids.items() if known == node_id), None)

    def _address_behind(self, address: str) -> str:
        return self._addresses[(self._addresses.index(address) + 1) % len(self._addresses)]


def next_node(connection: Connection, code: int, leader_id: int) -> int:
    """The id of the node to ask next, 0 if that is not known."""
    if code not in PASSING:
        raise Refused(code)
    return int(connection.node["node_id"] if code in (NO_SPACE, OVERLOADED) else leader_id)
