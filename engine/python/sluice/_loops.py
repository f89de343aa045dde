"""Passes results to an event loop. asyncio.wrap_future() would wake the loop once for each of them."""

from __future__ import annotations

import asyncio
import collections
import concurrent.futures
import weakref
from typing import Any, TypeVar

from ._futures import Request

T = TypeVar("T")


class Inbox:
    """The results that wait for one loop. Only the loop's own callback keeps it alive."""

    def __init__(self) -> None:
        self.due: collections.deque[tuple[concurrent.futures.Future[Any], asyncio.Future[Any]]] = collections.deque()
        self.is_scheduled = False

    def deliver(self) -> None:
        self.is_scheduled = False  # first, so that a result which comes now is either taken or scheduled
        for _ in range(len(self.due)):
            source, target = self.due.popleft()
            if target.done():  # it was cancelled
                continue
            if (error := source.exception()) is None:
                target.set_result(source.result())
            else:
                target.set_exception(error)


inboxes: weakref.WeakValueDictionary[asyncio.AbstractEventLoop, Inbox] = weakref.WeakValueDictionary()


def in_loop(source: concurrent.futures.Future[T], loop: asyncio.AbstractEventLoop) -> asyncio.Future[T]:
    target: asyncio.Future[T] = loop.create_future()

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


def refuse_deadlock(future: concurrent.futures.Future[T]) -> None:
    """A callback may have started an event loop on its thread."""
    if isinstance(future, Request):
        future.refuse_deadlock()


def wrap(future: concurrent.futures.Future[T], loop: asyncio.AbstractEventLoop | None = None) -> asyncio.Future[T]:
    refuse_deadlock(future)
    return in_loop(future, loop or asyncio.get_running_loop())
