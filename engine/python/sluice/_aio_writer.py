"""The one writer of a log, for asyncio: sluice.aio.Writer."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Iterable
from typing import Any

from . import _appends
from ._convert import written_of
from ._line import Line
from ._loops import wrap
from ._requests import SessionBase, report
from ._writers import WriterBase
from .values import Checkpoint, Data, Error, GroupOptions, Overloaded, Written


class Writer(WriterBase):
    """Each call means the same as in sluice.Writer. One event loop at a time uses it.

    A coroutine that cannot hand its record over stops the writer: if it is refused, or cancelled while it waits for
    room. The records of other tasks may follow before its caller hears of that.
    """

    def __init__(self, session: SessionBase[Any], group: int, line: Line) -> None:
        super().__init__(session, group)
        self._line = line
        # Each coroutine draws a ticket. Its record is taken only if those of all earlier tickets were.
        self._tickets = self._taken = 0

    async def append(self, data: Data) -> Written:
        return await (await self._enqueue(lambda: _appends.record(data)))

    def submit(self, data: Data) -> asyncio.Future[Written]:
        """Takes the record inside this call. It cannot wait for room. If it raises, the writer goes on."""
        return self._submit(_appends.record(data))

    async def enqueue(self, data: Data) -> asyncio.Future[Written]:
        """Is submit() for `when_full="wait"`: it waits for room, and then returns the future."""
        return await self._enqueue(lambda: _appends.record(data))

    async def append_atomic(self, records: Iterable[Data] | Data, *, count: int | None = None) -> Written:
        return await (await self._enqueue(lambda: _appends.records(records, count)))

    def submit_atomic(self, records: Iterable[Data] | Data, *, count: int | None = None) -> asyncio.Future[Written]:
        return self._submit(_appends.records(records, count))

    async def enqueue_atomic(self, records: Iterable[Data] | Data, *,
                             count: int | None = None) -> asyncio.Future[Written]:
        return await self._enqueue(lambda: _appends.records(records, count))

    async def check_owner(self) -> None:
        if self._has_gap:
            raise self._stopped()
        await wrap(self._check_owner())

    async def reopen(self) -> Writer:
        successor = Writer(self._session, self.group, self._line)
        with successor._opening():
            async with self._line.lock():  # after the appends that wait for room
                opened = self._reopen(successor)
            successor.end = await wrap(opened)
        return successor

    async def release(self) -> None:
        async with self._line.lock():
            released = self._release()
        await wrap(released)

    async def trim(self, saved: Checkpoint | int) -> int:
        return await wrap(self._trim(saved))

    async def set_options(self, *, writer_only: bool | None = None, consumer_bytes_max: int | None = None) -> GroupOptions:
        return await wrap(self._set_options(writer_only, consumer_bytes_max))

    async def delete_group(self) -> None:
        await wrap(self._delete_group())

    async def close(self) -> None:
        await self.__aexit__(None, None, None)

    def _submit(self, call: _appends.Call) -> asyncio.Future[Written]:
        if self._has_gap:
            raise self._stopped()
        if self._taken != self._tickets:
            raise Overloaded("earlier records of this writer wait for room: use enqueue()", "overloaded", temporary=True)
        return self._line.begin(self._handle, written_of, *call)

    async def _enqueue(self, make: Callable[[], _appends.Call]) -> asyncio.Future[Written]:
        def begin() -> asyncio.Future[Written]:
            if ticket != self._taken:
                raise self._stopped()
            future = self._line.begin(self._handle, written_of, *call)
            self._taken += 1
            return future

        ticket = self._tickets
        self._tickets += 1
        try:
            call = make()
            return await self._line.in_turn(begin)
        except BaseException:
            self._has_gap = True
            raise

    async def __aenter__(self) -> Writer:
        return self

    async def __aexit__(self, _kind: object, leaving: BaseException | None, _traceback: object) -> None:
        async with self._line.lock():  # after the appends that wait for room
            released, flushed = self._close()
        if released is not None:
            with contextlib.suppress(Error):
                await wrap(released)
        try:
            if flushed is not None:
                await wrap(flushed)
        except Error as failure:
            report(failure, leaving)
