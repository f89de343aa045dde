"""What calls return and raise."""

from __future__ import annotations

import struct
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Union

Data = Union[bytes, bytearray, memoryview, str]
RECORD_SIZE = struct.Struct("<I")  # before each record of Session.append_atomic()


class Error(Exception):
    """`code` is a name that never changes, such as "too_large".

    With `unknown`, the request may have taken effect, so a retry can double it. With `temporary`, it can
    succeed later. After `append_many()`, `appended` has the indexes of the entries before the one that failed,
    and `unknown` is about the others.
    """

    appended: Sequence[int] = ()

    def __init__(self, message: str, code: str = "", unknown: bool = False, temporary: bool = False) -> None:
        super().__init__(message)
        self.code = code
        self.unknown = unknown
        self.temporary = temporary


class Fenced(Error):
    """Another consumer owns the log."""


class Trimmed(Error):
    """Entries were deleted before they were read."""


class Conflict(Error):
    """The log does not end as `if_last` says, or does not have a position."""


class Overloaded(Error):
    """Too many requests are open. Wait for some of them."""


class Closed(Error):
    """The object is closed, or has stopped."""


@dataclass(frozen=True, slots=True)
class Entry:
    index: int
    data: bytes
    term: int = 0
    time_ns: int = 0  # the leader's clock, since 1970
    records: int = 0  # of an atomic batch, each with an index; 0: a normal entry
    codec: int = 0
    producer: int = 0  # only state machines get this and the next two
    sequence: int = 0
    epoch: int = 0

    def split(self) -> list[bytes]:
        """Returns the records that `append_atomic()` has packed into this entry. A normal entry is one record."""
        if self.records == 0:
            return [self.data]
        records, at = [], 0
        while at + RECORD_SIZE.size <= len(self.data):
            start = at + RECORD_SIZE.size
            at = start + RECORD_SIZE.unpack_from(self.data, at)[0]
            records.append(self.data[start:at])
        if at != len(self.data) or len(records) != self.records or self.codec != 0:
            raise ValueError(f"the atomic batch at {self.index} has another encoding than that of append_atomic()")
        return records


@dataclass(frozen=True, slots=True)
class Offset:
    group: int
    next: int  # the first entry that is not done
    token: int  # rises with each owner of the log


@dataclass(frozen=True, slots=True)
class Batch:
    """Entries of one log, in order. A batch without entries is false."""

    entries: list[Entry]
    offset: Offset  # behind the last entry
    skipped: int = 0  # deleted indexes that were left out before this batch
    rewound: bool = False  # the consumer has gone back: other entries may have had these indexes
    deleted: bool = False  # the log `offset.group` is deleted; the batch has no entries

    def __iter__(self) -> Iterator[Entry]:
        return iter(self.entries)

    def __len__(self) -> int:
        return len(self.entries)

    def after(self, entry: Entry) -> Offset:
        """Returns the offset behind one of the entries, to commit a part of the batch."""
        return Offset(self.offset.group, entry.index + max(entry.records, 1), self.offset.token)


@dataclass(frozen=True, slots=True)
class Reply:
    index: int  # of the command
    data: bytes


@dataclass(frozen=True, slots=True)
class Group:
    group: int
    leader: int  # 0: none
    first: int  # the first index that is kept
    end: int  # the index after the committed entries
    size_bytes: int


@dataclass(frozen=True, slots=True)
class Member:
    node: int
    address: str
    state: str  # "voter", "learner" or "removed"
