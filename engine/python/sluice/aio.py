"""Sessions, consumers and replicas for asyncio. Each call means the same as in the blocking class.

A cancelled call may still take effect. A cancelled `Consumer.next()` loses no entries.
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import logging
from collections.abc import AsyncIterator, Callable, Iterable
from typing import Generic, TypeVar

from . import replica
from ._events import Request, refuse_in_callback
from ._requests import ConsumerBase, SessionBase
from .machine import StateMachine
from .values import Batch, Closed, Data, Error, Offset, Reply

M = TypeVar("M", bound=StateMachine)
T = TypeVar("T")


def _refuse_deadlock(future: concurrent.futures.Future[T]) -> None:
    """A callback may have started an event loop on its thread."""
    if isinstance(future, Request):
        future.refuse_deadlock()


def _wrap(future: concurrent.futures.Future[T], loop: asyncio.AbstractEventLoop | None = None) -> asyncio.Future[T]:
    _refuse_deadlock(future)
    return asyncio.wrap_future(future, loop=loop)


async def _sleep_through(pauses: Iterable[float]) -> None:
    for seconds in pauses:
        await asyncio.sleep(seconds)


class Consumer(ConsumerBase):
    _watched: concurrent.futures.Future[Batch] | None = None
    _wake: Callable[[], object]

    async def next(self, timeout: float | None = None) -> Batch:
        with self._next() as future:
            _refuse_deadlock(future)
            loop, ready = asyncio.get_running_loop(), asyncio.Event()
            self._wake = lambda: loop.call_soon_threadsafe(ready.set)
            if self._watched is not future:  # one callback, however often the wait ends early
                self._watched = future
                future.add_done_callback(self._on_done)
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(timeout):
                    while not future.done():
                        await ready.wait()
                        ready.clear()
            return self._take(future)

    def _on_done(self, _: object) -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed
            self._wake()

    async def commit(self, done: Batch | Offset) -> None:
        await _wrap(self._commit(done))

    async def logs(self) -> list[int]:
        return await _wrap(self._logs())

    async def __aiter__(self) -> AsyncIterator[Batch]:
        while True:
            try:
                yield await self.next()
            except Closed:
                if self._handle.inherited:
                    raise
                return
            except Error as error:
                if not error.temporary:
                    raise
                logging.getLogger("sluice").warning("%s", error)
                await asyncio.sleep(0.1)

    async def __aenter__(self) -> Consumer:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()


class Session(SessionBase[Consumer]):
    """The constructor blocks while it resolves host names. Nothing else does."""

    _consumer_class = Consumer

    async def append(self, group: int, data: Data) -> int:
        return await self.submit(group, data)

    def submit(self, group: int, data: Data) -> asyncio.Future[int]:
        """Takes the entry inside this call, so entries have the order of the calls."""
        loop = asyncio.get_running_loop()
        return _wrap(self._append(group, data), loop)

    async def read(self, group: int, from_index: int = 0, count_max: int = 1000) -> Batch:
        return await _wrap(self._read(group, from_index, count_max))

    async def end(self, group: int) -> int:
        return await _wrap(self._end(group))

    async def trim(self, group: int, first: int) -> int:
        return await _wrap(self._trim(group, first))

    async def offsets(self, name: str) -> dict[int, int]:
        return await _wrap(self._offsets(name))

    async def forget(self, name: str) -> None:
        await _wrap(self._forget(name))

    async def close(self) -> None:
        await _sleep_through(self._closing())

    async def __aenter__(self) -> Session:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class Replica(Generic[M]):
    """Wraps the result of `Node.replicate()`. The machine and the reads still run on the replica's thread."""

    def __init__(self, blocking: replica.Replica[M]) -> None:
        self._blocking = blocking

    async def propose(self, command: Data) -> Reply:
        return await _wrap(self._blocking.submit(command))

    async def read(self, function: Callable[[M], T], *, stale: bool = False) -> T:
        return (await _wrap(self._blocking._read(function, stale))).result()

    async def snapshot(self) -> int:
        return await _wrap(self._blocking._snapshot())

    def status(self) -> replica.ReplicaStatus:
        return self._blocking.status()

    async def close(self) -> None:
        refuse_in_callback()
        await _sleep_through(self._blocking._closing())
