"""Session.follow(), blocking and for asyncio."""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import logging
import threading
import weakref
from collections import deque
from collections.abc import AsyncIterator, Iterable, Iterator, Mapping
from concurrent.futures import Future
from typing import Any

from . import _abi
from ._abi import lib
from ._convert import checkpoint_of, entries_of, error_of, nothing_of, number, text
from ._events import Handle, refuse_in_callback
from ._requests import SessionBase
from ._threads import sleep_through
from ._waits import Waits
from .events import Created, Deleted, Free, LogEvent, Lost, OwnerChanged, Records, Standby
from .values import Checkpoint, Closed, Error

RETRY_S = 0.1


def event_of(event: _abi.LogEvent) -> LogEvent:
    name, group = event.name.decode(), event.group
    if event.kind == _abi.LOG_RECORDS:
        return Records(name, group, entries_of(event.entries, event.entry_count))
    if event.kind in (_abi.LOG_OWNER_CHANGED, _abi.LOG_FREE):
        kind = Free if event.kind == _abi.LOG_FREE else OwnerChanged
        return kind(name, group, event.owner.decode(errors="surrogateescape"), event.token)
    if event.kind == _abi.LOG_LOST:
        return Lost(name, group, error_of(event.code, event.message))
    return {_abi.LOG_CREATED: Created, _abi.LOG_DELETED: Deleted}.get(event.kind, LogEvent)(name, group)


def events_of(event: _abi.Event) -> list[LogEvent]:
    return [event_of(each) for each in event.log_events[:event.log_event_count]]


def standbys_of(event: _abi.Event) -> list[Standby]:
    return [Standby(each.prefix.decode(), each.name.decode(), each.keep_bytes)
            for each in event.standbys[:event.standby_count]]


def standbys(session: SessionBase[Any]) -> Future[list[Standby]]:
    return session._handle.submit(standbys_of, lib.sluice_standbys)


def forget_standby(session: SessionBase[Any], prefix: str, name: str) -> Future[None]:
    return session._handle.submit(nothing_of, lib.sluice_standby_forget, text("prefix", prefix or None), text("name", name))


class FeedBase:
    def __init__(self, session: SessionBase[Any]) -> None:
        self._session = session  # it closes when nothing refers to it
        self._handle = Handle("feed", lib.sluice_feed_free, dispatcher=session._handle.dispatcher)
        self._closer = weakref.finalize(self, self._handle.close)
        self._events: deque[LogEvent] = deque()
        # A time-out, Ctrl-C or a cancelled task leaves the request open, so that no event is lost.
        self._waiting: Future[list[LogEvent]] | None = None
        self._busy = threading.Lock()

    def _open(self, prefix: str, checkpoints: Mapping[str, Iterable[int]] | None, name: str | None, keep_bytes: int,
              read_ahead_bytes: int) -> Future[None]:
        starts = [_abi.LogCheckpoint(text("the name of a log", log), _abi.Checkpoint(*checkpoint_of(checkpoint)))
                  for log, checkpoint in (checkpoints or {}).items()]
        options = _abi.FeedOptions(
            prefix=text("prefix", prefix or None), checkpoints=(_abi.LogCheckpoint * len(starts))(*starts),
            checkpoint_count=len(starts), name=text("name", name), keep_bytes=number("keep_bytes", keep_bytes, 64, 1),
            read_ahead_bytes=number("read_ahead_bytes", read_ahead_bytes, 64, 1))
        return self._session._handle.submit(nothing_of, lib.sluice_feed_open, options, self._handle.pointer)

    def confirm(self, event: LogEvent) -> None:
        """The standby no longer needs these records and the earlier ones of their log, also after a restart of its own.

        It does not block, and does nothing for other events than Records. After close() the records stay held.
        """
        if isinstance(event, Records) and self._closer.alive:
            self._handle.call(lib.sluice_feed_confirm, event.group, event.checkpoint.index + 1)

    def seek(self, name: str, after: Checkpoint = Checkpoint()) -> None:
        """After Lost: goes on behind this checkpoint. At other times it does nothing. It does not block."""
        self._handle.call(lib.sluice_feed_seek, text("name", name), _abi.Checkpoint(*checkpoint_of(after)))

    def close(self) -> None:
        """Ends the feed. A named standby stays. It does not block."""
        self._closer()

    @contextlib.contextmanager
    def _next(self) -> Iterator[Future[list[LogEvent]] | None]:
        """Yields the future to wait for, or None if an event is at hand."""
        if not self._busy.acquire(blocking=False):
            raise Error("an earlier call of next() still waits", "invalid_request")
        try:
            if self._handle.inherited or not self._closer.alive or (self._waiting is None and not self._events):
                self._waiting = self._handle.submit(events_of, lib.sluice_feed_next, _abi.FOREVER)
            yield self._waiting
        finally:
            self._busy.release()

    def _take(self) -> LogEvent | None:
        if (future := self._waiting) is not None and future.done():
            self._waiting = None
            self._events.extend(future.result())
        return self._events.popleft() if self._events else None

    def _goes_on(self, error: Error) -> bool:
        """Returns False if a loop ends, or raises."""
        if isinstance(error, Closed) and not self._handle.inherited:
            return False
        if not error.temporary:
            raise error
        logging.getLogger("sluice").warning("%s", error)
        return True


class Feed(FeedBase):
    """The events of all logs under a prefix. A loop over it logs temporary errors, and ends when it is closed."""

    def next(self, timeout: float | None = None) -> LogEvent | None:
        """Returns the next event, or None after `timeout`."""
        refuse_in_callback()
        with self._next() as future:
            if future is not None:
                concurrent.futures.wait([future], timeout)
            return self._take()

    def __iter__(self) -> Iterator[LogEvent]:
        while True:
            try:
                event = self.next()
            except Error as error:
                if not self._goes_on(error):
                    return
                sleep_through([RETRY_S])
                continue
            if event is not None:
                yield event

    def __enter__(self) -> Feed:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class AioFeed(FeedBase, Waits):
    """The same for asyncio. A cancelled next() loses no event."""

    async def next(self, timeout: float | None = None) -> LogEvent | None:
        with self._next() as future:
            if future is not None:
                await self._wait_for(future, timeout)
            return self._take()

    async def __aiter__(self) -> AsyncIterator[LogEvent]:
        while True:
            try:
                event = await self.next()
            except Error as error:
                if not self._goes_on(error):
                    return
                await asyncio.sleep(RETRY_S)
                continue
            if event is not None:
                yield event

    async def __aenter__(self) -> AioFeed:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()
