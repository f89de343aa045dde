"""Each kind of append as a function of C and its arguments. They are made once, also if the call waits for room.

The first argument of a session's append is its group. The session replaces a name with its number.
"""

from __future__ import annotations

import operator
from collections.abc import Iterable
from typing import Any, cast

from ._abi import AppendOptions, quick
from ._convert import atomic_batch, number, packed, sized
from .values import Data, Entry

Call = tuple[Any, tuple[Any, ...]]
RECORDS_MAX = 1 << 20


def number_or_name(group: int | str) -> int | str:
    return group if isinstance(group, str) else number("group", group, 32)


def one(group: int | str, data: Data, if_last: int | Entry | None) -> Call:
    if if_last is not None:
        return with_options(group, data, 0, if_last)
    if type(data) is bytes and type(group) is int and 0 <= group <= 0xFFFF_FFFF:  # the usual case, without calls
        return quick.sluice_append, (group, data, len(data))
    return quick.sluice_append, (number_or_name(group), *sized(data))


def many(group: int | str, entries: Iterable[Data]) -> Call:
    return quick.sluice_append_many, (number_or_name(group), *packed(entries))


def atomic(group: int | str, records: Iterable[Data] | Data, count: int | None, if_last: int | Entry | None) -> Call:
    return with_options(group, *counted(records, count), if_last)


def record(data: Data) -> Call:
    """Is one() for a writer."""
    return quick.sluice_writer_append, (data, len(data)) if type(data) is bytes else sized(data)


def records(items: Iterable[Data] | Data, count: int | None) -> Call:
    """Is atomic() for a writer."""
    data, count = counted(items, count)
    return quick.sluice_writer_append_atomic, (*sized(data), count)


def counted(records: Iterable[Data] | Data, count: int | None) -> tuple[Data, int]:
    data, count = atomic_batch(cast(Iterable[Data], records)) if count is None else (cast(Data, records), count)
    if not 1 <= count <= RECORDS_MAX:
        raise ValueError(f"an atomic batch has 1 to {RECORDS_MAX} records, not {count}")
    return data, operator.index(count)


def with_options(group: int | str, data: Data, records: int, if_last: int | Entry | None) -> Call:
    options = AppendOptions(records=records, if_last=if_last is not None)
    if isinstance(if_last, Entry):
        options.last_index = number("if_last", if_last.index + max(if_last.records, 1) - 1, 64)
        options.last_term = number("the term of if_last", if_last.term, 64)
    elif if_last is not None:
        options.last_index = number("if_last", if_last, 64)
    return quick.sluice_append_with, (number_or_name(group), *sized(data), options)
