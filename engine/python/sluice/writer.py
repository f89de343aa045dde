"""The one writer of a log, with blocking calls. `Session.acquire()` and `Session.writer()` make it. Any thread may use it."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from concurrent.futures import Future
from typing import TYPE_CHECKING

from . import _appends
from ._convert import written_of
from ._events import refuse_in_callback, wait
from ._futures import Request
from ._requests import report
from ._writers import WriterBase
from .values import Checkpoint, Data, GroupOptions, Written

if TYPE_CHECKING:
    from .session import Session


class Writer(WriterBase):
    """The log always has a prefix of the records that the writer has taken, each once.

    The first record that fails stops the writer. Later calls raise Fenced if another writer has taken over, and
    else Closed. Call reopen() then, and replay the log to see what it has.

    A refused append() or append_atomic() stops it too, as with Overloaded. But if submit() or submit_atomic()
    itself raises, it has not taken the record, and the writer goes on: repeat that record before the next one.
    """

    _session: Session

    def append(self, data: Data) -> Written:
        """Returns when the record is on the disks of a majority."""
        return self._append(lambda: _appends.record(data))

    def submit(self, data: Data) -> Future[Written]:
        """Appends without waiting. Records enter the log in the order of the calls.

        At `inflight_bytes_max` it raises Overloaded, or waits for room: see `when_full`.
        """
        return self._send(Request(self._owner, written_of), _appends.record(data))

    def append_atomic(self, records: Iterable[Data] | Data, *, count: int | None = None) -> Written:
        """Appends all records or none. The arguments are those of Session.append_atomic()."""
        return self._append(lambda: _appends.records(records, count))

    def submit_atomic(self, records: Iterable[Data] | Data, *, count: int | None = None) -> Future[Written]:
        return self._send(Request(self._owner, written_of), _appends.records(records, count))

    def check_owner(self) -> None:
        """Raises Fenced unless this was still the log's writer at some moment after the call. It writes nothing.

        Read your state first, then call this, and then answer. After a time-out of this call the writer goes on.
        """
        if self._has_gap:
            raise self._stopped()
        wait(self._check_owner)

    def reopen(self) -> Writer:
        """Stops this writer, waits for its appends, and returns its successor, with the same token.

        Raises Fenced if another writer came between. Call it within a lease after a failure, or the session releases the log.
        """
        refuse_in_callback()
        successor = Writer(self._session, self.group)
        with successor._opening():
            successor.end = self._reopen(successor).result()
        return successor

    def release(self) -> None:
        """Stops this writer, waits for its appends, and lets the next one acquire the log at once."""
        wait(self._release)

    def trim(self, saved: Checkpoint | int) -> int:
        """Deletes the entries before a checkpoint or an index, and returns the first index that is kept.

        Like set_options() and delete_group(), it raises Fenced if the log has another writer.
        """
        return wait(lambda: self._trim(saved))

    def set_options(self, *, writer_only: bool | None = None, consumer_bytes_max: int | None = None) -> GroupOptions:
        return wait(lambda: self._set_options(writer_only, consumer_bytes_max))

    def delete_group(self) -> None:
        wait(self._delete_group)

    def close(self) -> None:
        """Ends the writer, releases a log that it has acquired, and then waits and raises like Session.flush(). The log stays fenced."""
        self.__exit__(None, None, None)

    def _append(self, make: Callable[[], _appends.Call]) -> Written:
        def begin() -> Future[Written]:
            try:
                return self._send(Request(self._owner, written_of), make())
            except BaseException:
                self._has_gap = True
                raise

        return wait(begin)

    def _send(self, future: Request[Written], call: _appends.Call) -> Future[Written]:
        if self._has_gap:
            raise self._stopped()
        return self._session._send(future, *call, self._handle)

    def __enter__(self) -> Writer:
        return self

    def __exit__(self, _kind: object, leaving: BaseException | None, _traceback: object) -> None:
        released, flushed = self._close()
        if released is not None:
            released.exception()
        if flushed is not None:
            report(flushed.exception(), leaving)
