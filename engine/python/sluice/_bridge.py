"""A StateMachine as a sluice_machine."""

from __future__ import annotations

import ctypes
import io
import itertools
import logging
from collections.abc import Callable
from typing import Any

from . import _abi
from ._abi import lib
from ._convert import check, entries_of, number, sized
from ._events import callback
from .machine import Frozen, Position, StateMachine

BUFFER_BYTES = 256 << 10


class SnapshotFile(io.RawIOBase):
    """Its handle is valid until it is closed."""

    def __init__(self, handle: int, writes: bool) -> None:
        self._handle = handle
        self._writes = writes

    def readable(self) -> bool:
        return not self._writes and not self.closed

    def writable(self) -> bool:
        return self._writes and not self.closed

    def readinto(self, buffer: Any) -> int:
        room, count = (ctypes.c_char * len(buffer)).from_buffer(buffer), ctypes.c_size_t()
        check(lib.sluice_snapshot_read(self._handle if self.readable() else None, room, len(room), count))
        return count.value

    def write(self, data: Any) -> int:
        piece, size = sized(data[:BUFFER_BYTES])
        check(lib.sluice_snapshot_write(self._handle if self.writable() else None, piece, size))
        return size


def position_at(pointer: Any) -> Position:
    return Position(pointer[0].index, pointer[0].term, pointer[0].checksum)


class Bridge:
    """It must live until its replica is freed. Each public method is the function of that name in C."""

    def __init__(self, machine: StateMachine) -> None:
        self.machine = machine
        self.keys = itertools.count(1)
        self.frozen: dict[int, Frozen] = {}
        self.reads: dict[int, Callable[[], None]] = {}
        self.functions = _abi.Machine(**{name: kind(self._guarded(getattr(self, name)))
                                         for name, kind in _abi.MACHINE_FUNCTIONS.items()})
        self.look_function = _abi.Look(self._guarded(self.look))

    @staticmethod
    def _guarded(method: Callable[..., None]) -> Callable[..., int]:
        def call(_user: object, *arguments: object) -> int:
            before, callback.inside = getattr(callback, "inside", False), True
            try:
                method(*arguments)
                return 0
            except BaseException:
                logging.getLogger("sluice").exception("%s() of a state machine failed", method.__name__)
                return 1
            finally:
                callback.inside = before
        return call

    def apply(self, entries: Any, count: int, after: Any, replies: int) -> None:
        for i, reply in enumerate(self.machine.apply_batch(entries_of(entries, count), position_at(after))):
            if reply is not None:
                check(lib.sluice_reply(replies, i, *sized(reply)))

    def freeze(self, out: Any) -> None:
        state = self.machine.freeze()
        out[0] = key = next(self.keys)
        self.frozen[key] = state if callable(state) else sized(state)[0]

    def write(self, key: int, writer: int) -> None:
        state = self.frozen[key]
        with io.BufferedWriter(SnapshotFile(writer, writes=True), BUFFER_BYTES) as file:
            if callable(state):
                state(file)
            else:
                file.write(sized(state)[0])

    def release(self, key: int) -> None:
        del self.frozen[key]

    def restore(self, position: Any, reader: int) -> None:
        with io.BufferedReader(SnapshotFile(reader, writes=False), BUFFER_BYTES) as file:
            self.machine.restore(file, position_at(position))

    def open(self, out: Any) -> None:
        held = self.machine.open()
        out[0] = _abi.Position(*(number("a position", part, 64) for part in (held.index, held.term, held.checksum)))

    def clear(self) -> None:
        self.machine.clear()

    def on_role(self, is_leader: int, term: int) -> None:
        self.machine.on_role(bool(is_leader), term)

    def look(self, key: int) -> None:
        self.reads[key]()
