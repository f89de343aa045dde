"""A StateMachine as a sluice_machine."""

from __future__ import annotations

import ctypes
import errno
import io
import itertools
import logging
import os
import threading
import traceback
from collections.abc import AsyncGenerator, Callable, Coroutine
from typing import Any

from . import _abi
from ._abi import lib
from ._convert import check, entries_of, number, sized
from ._events import in_callback
from ._hooks import call_optional, check_methods, data_of, finished, refusal, write_result
from ._threads import ThreadState, pause_if_killed
from .machine import Digest, Frozen, Position, StateMachine
from .values import Error

BUFFER_BYTES = 256 << 10


class SnapshotFile(io.RawIOBase):
    """Its handle is valid until it is closed."""

    def __init__(self, handle: int, writes: bool) -> None:
        self._handle = handle
        self._writes = writes
        self.done_bytes = 0

    def readable(self) -> bool:
        return not self._writes and not self.closed

    def writable(self) -> bool:
        return self._writes and not self.closed

    def tell(self) -> int:
        return self.done_bytes

    def readinto(self, buffer: Any) -> int:
        room, count = (ctypes.c_char * len(buffer)).from_buffer(buffer), ctypes.c_size_t()
        check(lib.sluice_snapshot_read(self._handle if self.readable() else None, room, len(room), count))
        self.done_bytes += count.value
        return count.value

    def write(self, data: Any) -> int:
        piece, size = sized(data[:BUFFER_BYTES])
        check(lib.sluice_snapshot_write(self._handle if self.writable() else None, piece, size))
        self.done_bytes += size
        return size


class SnapshotWriter(io.BufferedWriter):
    """Notes that a function writes its snapshot, also if the state is empty."""

    is_used = False

    def write(self, data: Any) -> int:
        self.is_used = True
        return super().write(data)

    def writelines(self, lines: Any) -> None:
        self.is_used = True
        super().writelines(lines)


def position_at(pointer: Any) -> Position:
    return Position(pointer[0].index, pointer[0].term, pointer[0].checksum)


def is_interruption(error: BaseException) -> bool:
    """A replica that stops refuses further reads and writes of a snapshot. That is no fault of the machine."""
    return isinstance(error, Error) and str(error).endswith(os.strerror(errno.ECANCELED))


class Bridge:
    """It must live until its replica is freed. The methods from apply() on are the functions of C."""

    def __init__(self, machine: StateMachine) -> None:
        check_methods(machine)
        self.machine = machine
        self._thread_state: ThreadState | None = None
        self._has_entries = False
        self.keys = itertools.count(1)
        self.frozen: dict[int, tuple[Frozen, bool, Digest | None]] = {}
        self.reads: dict[int, Callable[[], None]] = {}
        self.functions = _abi.Machine(**{name: kind(self._guarded(getattr(self, name)))
                                         for name, kind in _abi.MACHINE_FUNCTIONS.items()})
        self.look_function = _abi.Look(self._guarded(self.look))

    def free(self) -> None:
        """Runs after the replica is freed."""
        if self._thread_state is not None:
            self._thread_state.free()

    def _guarded(self, method: Callable[..., None]) -> Callable[..., int]:
        on_machine_thread = method.__name__ not in ("write", "release")

        def call(_user: object, *arguments: object) -> int:
            thread = threading.get_ident()
            is_outermost = thread not in in_callback
            in_callback.setdefault(thread, self if on_machine_thread else None)
            try:
                if on_machine_thread:
                    pause_if_killed(True)
                method(*arguments)
                return 0
            except BaseException as error:
                failure = "".join(traceback.format_exception_only(type(error), error)).strip()
                lib.sluice_machine_error(failure.replace("\0", " ").encode(errors="backslashreplace"))
                if not is_interruption(error):
                    logging.getLogger("sluice").exception("%s() of a state machine failed", method.__name__)
                return 1
            finally:
                if is_outermost:
                    pause_if_killed(False)
                    in_callback.pop(thread, None)
        return call

    def apply(self, entries: Any, count: int, after: Any, replies: int) -> None:
        self._has_entries = True
        results = self.machine.apply_batch(entries_of(entries, count), position_at(after))
        if isinstance(results, (Coroutine, AsyncGenerator)) or (isinstance(results, str) and results):
            raise refusal("apply_batch()", results, "return a list of replies")
        for i, reply in enumerate(results):
            if reply is not None:
                data = data_of("apply()", reply, "return bytes, str or None")
                check(lib.sluice_reply(replies, i, data, len(data)))

    def freeze(self, out: Any) -> None:
        state = self.machine.freeze()
        if not callable(state):
            state = data_of("freeze()", state, "return bytes, str or a function")
        digest = call_optional(self.machine, "snapshot_digest")
        if digest is not None and not callable(digest):
            digest = data_of("snapshot_digest()", digest, "return bytes, str, a function or None")
        out[0] = key = next(self.keys)
        self.frozen[key] = state, self._has_entries, digest

    def write(self, key: int, writer: int) -> None:
        state, has_entries, digest = self.frozen[key]
        raw = SnapshotFile(writer, writes=True)
        with SnapshotWriter(raw, BUFFER_BYTES) as file:
            result = state(file) if callable(state) else state
            if not write_result(result, file, file.is_used or file.closed or file.tell() > 0) and has_entries:
                raise TypeError('the snapshot function has neither written nor returned anything: '
                                'for an empty state it must write b""')
            del result  # a wrapper of the file writes its rest now
        if digest is not None:
            item = data_of("the digest function", digest() if callable(digest) else digest, "return bytes or str")
            check(lib.sluice_snapshot_digest(writer, item, len(item)))

    def release(self, key: int) -> None:
        del self.frozen[key]

    def restore(self, position: Any, reader: int) -> None:
        raw = SnapshotFile(reader, writes=False)
        with io.BufferedReader(raw, BUFFER_BYTES) as file:
            restore: Callable[..., object] = self.machine.restore
            result = finished("restore()", restore(file, position_at(position)))
        self._has_entries |= raw.done_bytes > 0
        if result is not None:  # it may be the state, which the machine would lack
            raise refusal("restore()", result, "change the machine itself, and return None")

    def open(self, out: Any) -> None:
        self._thread_state = ThreadState()
        held = finished("open()", self.machine.open())
        self._has_entries = held.index != 0
        out[0] = _abi.Position(*(number("a position", part, 64) for part in (held.index, held.term, held.checksum)))

    def clear(self) -> None:
        clear: Callable[[], object] = self.machine.clear
        finished("clear()", clear())
        self._has_entries = False

    def on_role(self, is_leader: int, term: int) -> None:
        call_optional(self.machine, "on_role", bool(is_leader), term)

    def save_log_id(self, log_id: bytes) -> None:
        call_optional(self.machine, "save_log_id", log_id.decode(errors="surrogateescape"))

    def load_log_id(self, buffer: int, size: int) -> None:
        stored = call_optional(self.machine, "load_log_id")
        if isinstance(stored, str):
            stored = stored.encode(errors="surrogateescape")
        if stored is not None:
            data = data_of("load_log_id()", stored, "return str or None")
            ctypes.memmove(buffer, data, min(len(data), size))

    def on_active_version(self, version: int) -> None:
        call_optional(self.machine, "on_active_version", version)

    def on_replica_stopped(self, problem: bytes) -> None:
        call_optional(self.machine, "on_replica_stopped", problem.decode(errors="replace"))

    def look(self, key: int) -> None:
        self.reads[key]()
