"""What calls return and raise."""

from __future__ import annotations

import struct
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple, Union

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
    """Another consumer or writer owns the log."""


class Trimmed(Error):
    """Entries were deleted before they were read."""


class Conflict(Error):
    """The log does not end as `if_last` says, lacks a position or the record of a checkpoint, or has a living owner."""


class Overloaded(Error):
    """Too many requests are open. Wait for some of them."""


class Closed(Error):
    """The object is closed, or has stopped."""


class Checkpoint(NamedTuple):
    """Names a record of a log. After a restore another record can have its index, so store all three numbers.

    Each is below 2**64. `Checkpoint()` lies before the first record.
    """

    index: int = 0  # type: ignore[assignment]  # it hides tuple.index()
    term: int = 0  # 0: any
    sequence: int = 0  # 0: any


class Written(NamedTuple):
    """The place of a writer's append in the log."""

    first: int
    last: int  # above `first` only for an atomic append
    checkpoint: Checkpoint  # names the last record


@dataclass(frozen=True, slots=True)
class Entry:
    index: int
    data: bytes
    term: int = 0
    time_ns: int = 0  # the leader's clock, since 1970
    records: int = 0  # of an atomic batch, each with an index; 0: a normal entry
    codec: int = 0
    producer: int = 0  # only state machines get this and `epoch`
    sequence: int = 0  # a session gets it only for the records of a writer, and in the replay of a copy
    epoch: int = 0

    @property
    def checkpoint(self) -> Checkpoint:
        """Names the last record of this entry, for `Session.replay()`."""
        later = max(self.records, 1) - 1
        # The sequence that a state machine gets is its producer's, which a replay does not compare.
        has_sequence = self.sequence != 0 and self.producer == 0
        return Checkpoint(self.index + later, self.term, self.sequence + later if has_sequence else 0)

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
class GroupOptions:
    writer_only: bool = False  # the log takes appends only from its writer
    consumer_bytes_max: int = 0  # retention waits for consumers until the log is this large; 0: it does not wait


@dataclass(frozen=True, slots=True)
class Tenure:
    """Who has acquired a log."""

    owner: str
    token: int  # higher than that of each earlier tenure
    lease: float
    lease_left: float  # unless the owner is heard again; 0: the log is free


@dataclass(frozen=True, slots=True)
class Member:
    node: int
    address: str
    state: str  # "voter", "learner" or "removed"
