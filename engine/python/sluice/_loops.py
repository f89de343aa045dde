"""Passes results to an event loop. asyncio.wrap_future() would wake the loop once for each of them."""

from __future__ import annotations

import asyncio
import collections
import concurrent.futures
import weakref
from collections.abc import Generator
from typing import Any, TypeVar

from ._futures import Receipt, Request

T = TypeVar("T")


class Awaited(asyncio.Future[T]):
    """It becomes a Failed if its request fails. So a success pays for no method in Python."""

    receipt: Receipt


class Failed(Awaited[T]):
    """Signs the receipt when somebody takes the error."""

    def result(self) -> T:
        self.receipt.sign()
        return super().result()

    def exception(self) -> BaseException | None:
        self.receipt.sign()
        return super().exception()

    def __await__(self) -> Generator[Any, None, T]:
        self.receipt.sign()
        return super().__await__()


class Inbox:
    """The results that wait for one loop. Only the loop's own callback keeps it alive."""

    def __init__(self) -> None:
        self.due: collections.deque[tuple[concurrent.futures.Future[Any], Awaited[Any]]] = collections.deque()
        self.is_scheduled = False

    def deliver(self) -> None:
        self.is_scheduled = False  # first, so that a result which comes now is either taken or scheduled
        for _ in range(len(self.due)):
            source, target = self.due.popleft()
            if target.done():  # it was cancelled
                continue
            # exception() would sign the receipt.
            if (error := source._exception) is None:  # type: ignore[attr-defined]
                target.set_result(source.result())
                continue
            if isinstance(source, Request) and source.receipt is not None:
                target.receipt, target.__class__ = source.receipt, Failed
            target.set_exception(error)


inboxes: weakref.WeakValueDictionary[asyncio.AbstractEventLoop, Inbox] = weakref.WeakValueDictionary()


def in_loop(source: concurrent.futures.Future[T], loop: asyncio.AbstractEventLoop) -> asyncio.Future[T]:
    target: Awaited[T] = Awaited(loop=loop)

    def pass_on(done: concurrent.futures.Future[T]) -> None:
        inbox = inboxes.get(loop)
        if inbox is None:
            inbox = inboxes[loop] = Inbox()
        inbox.due.append((done, target))
        if not inbox.is_scheduled:
            inbox.is_scheduled = True
            try:
                loop.call_soon_threadsafe(inbox.deliver)
            except RuntimeError:  # the loop is closed
                pass

    source.add_done_callback(pass_on)
    return target


async def settle() -> None:
    """Delivers the results that have come, and lets the tasks and callbacks that wait for them run."""
    if inbox := inboxes.get(asyncio.get_running_loop()):
        inbox.deliver()
    await asyncio.sleep(0)


def refuse_deadlock(future: concurrent.futures.Future[T]) -> None:
    """A callback may have started an event loop on its thread."""
    if isinstance(future, Request):
        future.refuse_deadlock()


def wrap(future: concurrent.futures.Future[T], loop: asyncio.AbstractEventLoop | None = None) -> asyncio.Future[T]:
    refuse_deadlock(future)
    return in_loop(future, loop or asyncio.get_running_loop())
