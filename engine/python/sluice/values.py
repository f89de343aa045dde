"""What calls return and raise."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Union

Data = Union[bytes, bytearray, memoryview, str]


class Error(Exception):
    """`code` is a name that never changes, such as "too_large".

    With `unknown`, the request may have taken effect, so a retry can double it. With `temporary`, it can
    succeed later.
    """

    def __init__(self, message: str, code: str = "", unknown: bool = False, temporary: bool = False) -> None:
        super().__init__(message)
        self.code = code
        self.unknown = unknown
        self.temporary = temporary


class Fenced(Error):
    """Another consumer owns the log."""


class Trimmed(Error):
    """Entries were deleted before they were read."""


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
