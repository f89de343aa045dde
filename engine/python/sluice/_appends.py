"""Each kind of append as a function of C and its arguments. They are made once, also if the call waits for room."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, cast

from ._abi import AppendOptions, quick
from ._convert import atomic_batch, number, packed, sized
from .values import Data, Entry

Call = tuple[Any, tuple[Any, ...]]
RECORDS_MAX = 1 << 20


def one(group: int, data: Data, if_last: int | Entry | None) -> Call:
    if if_last is not None:
        return with_options(group, data, 0, if_last)
    if type(data) is bytes and type(group) is int and 0 <= group <= 0xFFFF_FFFF:  # the usual case, without calls
        return quick.sluice_append, (group, data, len(data))
    return quick.sluice_append, (number("group", group, 32), *sized(data))


def many(group: int, entries: Iterable[Data]) -> Call:
    return quick.sluice_append_many, (number("group", group, 32), *packed(entries))


def atomic(group: int, records: Iterable[Data] | Data, count: int | None, if_last: int | Entry | None) -> Call:
    data, count = atomic_batch(cast(Iterable[Data], records)) if count is None else (cast(Data, records), count)
    if not 1 <= count <= RECORDS_MAX:
        raise ValueError(f"an atomic batch has 1 to {RECORDS_MAX} records, not {count}")
    return with_options(group, data, count, if_last)


def with_options(group: int, data: Data, records: int, if_last: int | Entry | None) -> Call:
    options = AppendOptions(records=records, if_last=if_last is not None)
    if isinstance(if_last, Entry):
        options.last_index = number("if_last", if_last.index + max(if_last.records, 1) - 1, 64)
        options.last_term = number("the term of if_last", if_last.term, 64)
    elif if_last is not None:
        options.last_index = number("if_last", if_last, 64)
    return quick.sluice_append_with, (number("group", group, 32), *sized(data), options)
