"""Values between Python and C. ctypes cuts numbers and texts in silence, so each is checked here."""

from __future__ import annotations

import ctypes
import itertools
import math
import operator
import os
import struct
import sys
from collections.abc import Iterable
from typing import Any, Union

from . import _abi
from ._abi import lib
from .values import RECORD_SIZE, Batch, Checkpoint, Closed, Conflict, Data, Entry, Error, Fenced, Group, GroupOptions
from .values import Member, Offset, Overloaded, Tenure, Trimmed, Written

Path = Union[str, "os.PathLike[str]"]
ERRORS: dict[str, type[Error]] = {"fenced": Fenced, "trimmed": Trimmed, "overloaded": Overloaded,
                                  "shutting_down": Closed, "conflict": Conflict}
ENTRY = struct.Struct("QQQPNIIQQI12x")  # sluice_entry
WRITTEN = struct.Struct(f"{_abi.Event.index.offset}xQ{_abi.Event.checkpoint.offset - _abi.Event.index.offset - 8}x3Q")
assert ENTRY.size == ctypes.sizeof(_abi.Entry)
# All of the process's memory. A slice of it copies bytes four times as fast as ctypes.string_at().
MEMORY: Any = (ctypes.c_char * sys.maxsize).from_address(0)


def number(name: str, value: int, bits: int, least: int = 0) -> int:
    if not least <= operator.index(value) < 1 << bits:
        raise ValueError(f"{name} must be from {least} to 2**{bits} - 1, not {value}")
    return operator.index(value)


def milliseconds(name: str, seconds: float) -> int:
    if not 0 < seconds <= 4_000_000:
        raise ValueError(f"{name} must be above 0 and at most 4,000,000 seconds, not {seconds}")
    return math.ceil(seconds * 1000)


def text(name: str, value: Path | None) -> bytes | None:
    if value is None:
        return None
    encoded = os.fspath(value).encode(errors="surrogateescape")
    if not encoded or b"\0" in encoded:
        raise ValueError(f"{name} is empty or has a null character")
    return encoded


def sized(data: Data) -> tuple[bytes, int]:
    if not isinstance(data, bytes):
        data = data.encode() if isinstance(data, str) else memoryview(data).tobytes()
    return data, len(data)


def pieces_of(name: str, items: Iterable[Data]) -> list[bytes]:
    if isinstance(items, (bytes, bytearray, memoryview, str)):
        raise TypeError(f"{name} must be a list of bytes or str, not one {type(items).__name__}")
    return [item if type(item) is bytes else sized(item)[0] for item in items]


def packed(entries: Iterable[Data]) -> tuple[bytes, bytes, int]:
    """Returns the last three arguments of sluice_append_many()."""
    pieces = pieces_of("entries", entries)
    return b"".join(pieces), struct.pack(f"{len(pieces)}N", *map(len, pieces)), len(pieces)


def atomic_batch(records: Iterable[Data]) -> tuple[bytes, int]:
    """Returns what Entry.split() reads, and the number of records."""
    pieces = pieces_of("records", records)
    return b"".join([part for piece in pieces for part in (RECORD_SIZE.pack(len(piece)), piece)]), len(pieces)


def error_of(code: int, message: bytes, unknown: bool = False, temporary: bool = False) -> Error:
    name = lib.sluice_code_name(code).decode()
    return ERRORS.get(name, Error)(message.decode(errors="replace"), name, unknown, temporary or name == "overloaded")


def failure_of(event: _abi.Event) -> Error:
    failure = error_of(event.code, event.message, bool(event.unknown), bool(event.temporary))
    failure.appended = indexes_of(event)
    return failure


def check(code: int) -> None:
    if code != 0:
        raise error_of(code, lib.sluice_last_error())


class OpenEntry(Entry):
    """An Entry while it is filled. The constructor of a frozen dataclass costs more than all the rest of a read."""

    __slots__ = ()
    __init__, __setattr__, __delattr__ = object.__init__, object.__setattr__, object.__delattr__  # type: ignore


def open_entries(count: int) -> list[Any]:
    return list(itertools.starmap(OpenEntry, itertools.repeat((), count)))


def entries_of(array: Any, count: int) -> list[Entry]:
    entries = open_entries(count)
    for e, row in zip(entries, ENTRY.iter_unpack(ctypes.string_at(array, count * ENTRY.size))):
        e.index, e.term, e.time_ns, address, size, e.records, e.codec, e.producer, e.sequence, e.epoch = row
        e.data = MEMORY[address:address + size]
        e.__class__ = Entry
    return entries


def offset_of(offset: _abi.Offset) -> Offset:
    return Offset(offset.group, offset.next, offset.token)


def index_of(event: _abi.Event) -> int:
    return int(event.index)


def indexes_of(event: _abi.Event) -> list[int]:
    indexes: list[int] = event.indexes[:event.index_count]
    return indexes


def written_of(event: _abi.Event) -> Written:
    """Runs for each record of a writer, so it avoids the fields of ctypes and the constructors of named tuples."""
    row = WRITTEN.unpack_from(event)
    return tuple.__new__(Written, (row[0], row[1], tuple.__new__(Checkpoint, row[1:])))


def checkpoint_of(stored: Iterable[int]) -> Checkpoint:
    """Takes any three numbers, such as the list that JSON makes of a Checkpoint."""
    parts = [number("a checkpoint's number", part, 64) for part in stored]
    if len(parts) != 3:
        raise ValueError(f"a checkpoint has index, term and sequence, not {len(parts)} numbers")
    return Checkpoint(*parts)


def group_options_of(event: _abi.Event) -> GroupOptions:
    options = event.group_options[0]
    return GroupOptions(bool(options.writer_only), options.consumer_bytes_max)


def options_change(writer_only: bool | None, consumer_bytes_max: int | None) -> tuple[_abi.GroupOptions, int]:
    """Returns the last two arguments of sluice_group_options_set()."""
    options = _abi.GroupOptions(writer_only=bool(writer_only),
                                consumer_bytes_max=number("consumer_bytes_max", consumer_bytes_max or 0, 64))
    return options, ((0 if writer_only is None else _abi.SET_WRITER_ONLY)
                     | (0 if consumer_bytes_max is None else _abi.SET_CONSUMER_BYTES_MAX))


def tenure_of(event: _abi.Event) -> Tenure | None:
    found = event.tenure[0]
    if found.token == 0:
        return None
    return Tenure(found.owner.decode(errors="replace"), found.token, found.lease_ms / 1000, found.lease_left_ms / 1000)


def groups_of(event: _abi.Event) -> list[Group]:
    return [Group(g.group, g.leader, g.first, g.end, g.size_bytes) for g in event.groups[:event.group_count]]


def members_of(event: _abi.Event) -> list[Member]:
    states = {1: "voter", 2: "learner", 3: "removed"}
    return [Member(m.node, m.address.decode(errors="replace"), states.get(m.state, "unknown"))
            for m in event.members[:event.member_count]]


def nothing_of(_: _abi.Event) -> None:
    return None


def batch_of(event: _abi.Event) -> Batch:
    return Batch(entries_of(event.entries, event.entry_count), offset_of(event.offset), event.skipped,
                 bool(event.rewound), bool(event.deleted))


def names_of(event: _abi.Event) -> list[str]:
    return [entry.data.decode(errors="surrogateescape") for entry in entries_of(event.entries, event.entry_count)]


def logs_of(event: _abi.Event) -> list[tuple[str, int]]:
    return [(entry.data.decode(), entry.index) for entry in entries_of(event.entries, event.entry_count)]


def age_of(seconds: float | None) -> int:
    if seconds is not None and not 1 <= seconds <= 1e10:
        raise ValueError(f"forget_after must be from 1 to 10**10 seconds, not {seconds}")
    return math.ceil((seconds or 0) * 1000)


def offsets_of(event: _abi.Event) -> dict[int, int]:
    return {offset.group: offset.next for offset in event.offsets[:event.offset_count]}
