"""Sessions, consumers and replicas for asyncio. Each call means the same as in the blocking class.

A cancelled call may still take effect. A cancelled `Consumer.next()` loses no entries.
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import logging
from collections.abc import AsyncIterator, Callable
from typing import Generic, TypeVar

from . import replica
from ._requests import ConsumerBase, SessionBase
from .machine import StateMachine
from .values import Batch, Closed, Data, Error, Offset, Reply

M = TypeVar("M", bound=StateMachine)
T = TypeVar("T")


class Consumer(ConsumerBase):
    _watched: concurrent.futures.Future[Batch] | None = None
    _wake: Callable[[], object]

    async def next(self, timeout: float | None = None) -> Batch:
        with self._next() as future:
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
        await asyncio.wrap_future(self._commit(done))

    async def logs(self) -> list[int]:
        return await asyncio.wrap_future(self._logs())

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
        return asyncio.wrap_future(self._append(group, data), loop=loop)

    async def read(self, group: int, from_index: int = 0, count_max: int = 1000) -> Batch:
        return await asyncio.wrap_future(self._read(group, from_index, count_max))

    async def end(self, group: int) -> int:
        return await asyncio.wrap_future(self._end(group))

    async def trim(self, group: int, first: int) -> int:
        return await asyncio.wrap_future(self._trim(group, first))

    async def offsets(self, name: str) -> dict[int, int]:
        return await asyncio.wrap_future(self._offsets(name))

    async def forget(self, name: str) -> None:
        await asyncio.wrap_future(self._forget(name))

    async def close(self) -> None:
        await asyncio.to_thread(self._closer)

    async def __aenter__(self) -> Session:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class Replica(Generic[M]):
    """Wraps the result of `Node.replicate()`. The machine and the reads still run on the replica's thread."""

    def __init__(self, blocking: replica.Replica[M]) -> None:
        self._blocking = blocking

    async def propose(self, command: Data) -> Reply:
        return await asyncio.wrap_future(self._blocking.submit(command))

    async def read(self, function: Callable[[M], T], *, stale: bool = False) -> T:
        return (await asyncio.wrap_future(self._blocking._read(function, stale))).result()

    async def snapshot(self) -> int:
        return await asyncio.wrap_future(self._blocking._snapshot())

    def status(self) -> replica.ReplicaStatus:
        return self._blocking.status()

    async def close(self) -> None:
        await asyncio.to_thread(self._blocking.close)
