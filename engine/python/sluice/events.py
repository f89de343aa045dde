"""What a feed yields. The events of one name come in order."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from .values import Checkpoint, Entry, Error


@dataclass(frozen=True, slots=True)
class LogEvent:
    name: str
    group: int  # 0: the log was deleted before the feed has seen it


@dataclass(frozen=True, slots=True)
class Created(LogEvent):
    """The log is new, or has no checkpoint. Its records come from the beginning."""


@dataclass(frozen=True, slots=True)
class Records(LogEvent):
    """The next entries of the log, as from `Session.replay()`."""

    entries: list[Entry]

    @property
    def checkpoint(self) -> Checkpoint:
        return self.entries[-1].checkpoint

    def __iter__(self) -> Iterator[Entry]:
        return iter(self.entries)


@dataclass(frozen=True, slots=True)
class Deleted(LogEvent):
    """The name has no log any more: it was deleted or renamed."""


@dataclass(frozen=True, slots=True)
class OwnerChanged(LogEvent):
    """`owner` holds the log. All records of earlier owners have come."""

    owner: str
    token: int


@dataclass(frozen=True, slots=True)
class Free(LogEvent):
    """Nobody has acquired the log, or the lease of `owner` has run out. Only an acquisition is certain."""

    owner: str
    token: int


@dataclass(frozen=True, slots=True)
class Lost(LogEvent):
    """The feed cannot go on behind the log's checkpoint. The log waits for `Feed.seek()`."""

    error: Error


@dataclass(frozen=True, slots=True)
class Standby:
    prefix: str
    name: str
    keep_bytes: int  # of each log
