"""The class that you write to make a group a replicated object."""

from __future__ import annotations

import abc
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import BinaryIO, Union

from .values import Data, Entry

# The bytes of a snapshot, or a function that gets a file. It writes them there, or returns or yields them.
# For an empty state it must write or return b"".
Frozen = Union[Data, Callable[[BinaryIO], object]]
# Data that describes a state, or a function that returns it.
Digest = Union[Data, Callable[[], Data]]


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
        """Replaces the whole state, and returns None. If reading fails, let the error pass: the replica tries again."""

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

    def save_log_id(self, log_id: str) -> None:
        """A state on disk stores this text, which names the cluster and the group.

        The call comes before the first apply(), and again after restore() and clear().
        """

    def load_log_id(self) -> str | None:
        """Runs after open(), and returns that text. A state of another log is then refused, and not replaced."""
        return None

    def snapshot_digest(self) -> Digest | None:
        """Runs right after freeze(). The replicas compare a hash of the result, so equal states must give equal data.

        A function runs later, beside apply(): give it a copy.
        """
        return None

    def on_active_version(self, version: int) -> None:
        """Names the `version` of Node.replicate() that the following calls must behave as.

        It is 0 before the first call, and can fall before restore() or clear(). Keep it in memory, and do not
        change the state here.
        """

    def on_replica_stopped(self, problem: str) -> None:
        """The last call if the replica fails, or if its group is deleted. close() causes no call."""
