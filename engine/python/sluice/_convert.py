"""Values between Python and C. ctypes cuts numbers and texts in silence, so each is checked here."""

from __future__ import annotations

import ctypes
import math
import operator
import os
from typing import Any, Union

from . import _abi
from ._abi import lib
from .values import Batch, Closed, Data, Entry, Error, Fenced, Offset, Overloaded, Trimmed

Path = Union[str, "os.PathLike[str]"]
ERRORS: dict[str, type[Error]] = {"fenced": Fenced, "trimmed": Trimmed, "overloaded": Overloaded,
                                  "shutting_down": Closed}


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


def error_of(code: int, message: bytes, unknown: bool = False, temporary: bool = False) -> Error:
    name = lib.sluice_code_name(code).decode()
    return ERRORS.get(name, Error)(message.decode(errors="replace"), name, unknown, temporary or name == "overloaded")


def check(code: int) -> None:
    if code != 0:
        raise error_of(code, lib.sluice_last_error())


def entries_of(array: Any, count: int) -> list[Entry]:
    return [Entry(e.index, ctypes.string_at(e.data, e.size), e.term, e.time_ns, e.records, e.codec,
                  e.producer, e.sequence, e.epoch) for e in array[:count]]


def offset_of(offset: _abi.Offset) -> Offset:
    return Offset(offset.group, offset.next, offset.token)


def index_of(event: _abi.Event) -> int:
    return int(event.index)


def batch_of(event: _abi.Event) -> Batch:
    return Batch(entries_of(event.entries, event.entry_count), offset_of(event.offset), event.skipped)


def offsets_of(event: _abi.Event) -> dict[int, int]:
    return {offset.group: offset.next for offset in event.offsets[:event.offset_count]}
