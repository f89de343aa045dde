"""The class that you write to make a group a replicated object."""

from __future__ import annotations

import abc
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import BinaryIO, Union

from .values import Data, Entry

# The bytes of a snapshot, or a function that gets a file. It writes them there, or returns or yields them.
Frozen = Union[Data, Callable[[BinaryIO], object]]


@dataclass(frozen=True, slots=True)
class Position:
    """A place in a log, and the history before it. Each number has 64 bits, without a sign."""

    index: int = 0
    term: int = 0
    checksum: int = 0


class StateMachine(abc.ABC):
    """One thread calls all methods and runs all reads, so the class needs no lock.

    An exception stops the replica. Every replica gets the same entries, so answer a bad command with a
    reply, and do not raise. No method may be async, and only apply_batch() may yield.
    """

    @abc.abstractmethod
    def apply(self, entry: Entry) -> Data | None:
        """Applies a committed entry, and returns its reply. Both may depend only on the state and the entry."""

    @abc.abstractmethod
    def freeze(self) -> Frozen:
        """Returns the state as it is now. A function runs later, beside apply(): give it a copy."""

    @abc.abstractmethod
    def restore(self, snapshot: BinaryIO, position: Position) -> None:
        """Replaces the whole state. If reading fails, let the error pass: the replica tries again."""

    def apply_batch(self, entries: Sequence[Entry], after: Position) -> Sequence[Data | None]:
        """A state on disk wraps this call in a transaction, which also stores `after`."""
        return [self.apply(entry) for entry in entries]

    def open(self) -> Position:
        """Runs first. A state on disk returns the position that it has stored."""
        return Position()

    def clear(self) -> None:
        """A state on disk makes itself empty here, if it cannot be continued and the whole log is there."""
        raise NotImplementedError("the log lacks the position of open(), and there is no clear()")

    def on_role(self, is_leader: bool, term: int) -> None:
        """Reports the role of this node, in order with the entries."""
