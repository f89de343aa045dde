"""Results for asyncio. A session has a queue of its own, and each event loop that uses the session reads it.

An append has only its asyncio future. Other requests may outlive a wait, or come from the thread of the blocking
classes, so they have a Request, whose result is passed on.
"""

from __future__ import annotations

import asyncio
import collections
import concurrent.futures
import contextlib
import threading
import weakref
from collections.abc import Callable, Generator
from typing import Any, TypeVar

from ._abi import Event, Result, quick
from ._convert import index_of
from ._events import INTERRUPTS, RESULT, Dispatcher, Handle
from ._futures import Receipt, Request
from ._threads import refuse_eventlet
from .values import Error

T = TypeVar("T")
Loop = asyncio.AbstractEventLoop


class Awaited(asyncio.Future[T]):
    """It becomes a Failed if its request fails. So a success pays for no method in Python."""

    receipt: Receipt
    convert: Callable[[Event], T]  # unless it is index_of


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
        self.due: collections.deque[tuple[concurrent.futures.Future[Any], asyncio.Future[Any]]] = collections.deque()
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
            if not isinstance(target, Awaited):  # see LoopDispatcher.append()
                target.set_result(source)
                continue
            if isinstance(source, Request) and source.receipt is not None:
                target.receipt, target.__class__ = source.receipt, Failed
            target.set_exception(error)


inboxes: weakref.WeakValueDictionary[Loop, Inbox] = weakref.WeakValueDictionary()


def pass_on(source: concurrent.futures.Future[T], target: asyncio.Future[T]) -> None:
    """asyncio.wrap_future() would wake the loop once for each result."""
    def post(done: concurrent.futures.Future[T]) -> None:
        loop = target.get_loop()
        inbox = inboxes.get(loop)
        if inbox is None:
            inbox = inboxes[loop] = Inbox()
        inbox.due.append((done, target))
        if loop is asyncio._get_running_loop():
            inbox.deliver()
        elif not inbox.is_scheduled:
            inbox.is_scheduled = True
            call_soon(loop, inbox.deliver)

    source.add_done_callback(post)


def call_soon(loop: Loop, function: Callable[[], object]) -> None:
    with contextlib.suppress(RuntimeError):  # the loop is closed
        loop.call_soon_threadsafe(function)


class LoopDispatcher(Dispatcher):
    """The queue of one session. The loops that read it keep it alive, so its descriptor outlives their readers."""

    _free = quick.sluice_queue_free  # the module's names may be gone before the last session

    def __init__(self) -> None:
        super().__init__()
        refuse_eventlet()
        self._descriptor = quick.sluice_queue_descriptor(self.queue)
        self._loops: set[Loop] = set()
        self._crowded = self.capacity // 2  # from here on an append takes results, because its loop may never get to it
        self._is_closing = False
        self._results = (Result * 1024)()
        self._memory = memoryview(self._results).cast("B")
        self._lock = threading.RLock()  # futures end in the order of their events, whichever thread takes them
        self._is_taking = False  # a finalizer or a signal handler may close the session meanwhile
        self._is_torn = False  # an exception of a signal handler has left results in the memory

    def __del__(self) -> None:
        self._free(self.queue)

    def begin(self, handle: Handle, convert: Callable[[Event], T], function: Any,
              arguments: tuple[Any, ...]) -> asyncio.Future[T]:
        loop = asyncio.get_running_loop()
        future: Awaited[T] = Awaited(loop=loop)
        if convert is not index_of:
            future.convert = convert
        if len(self.open) > self._crowded:
            self.take()
        handle.begin(future, function, arguments)
        if loop not in self._loops:
            self.watch(loop)
        return future

    def append(self, session: Handle, group: int, data: bytes) -> asyncio.Future[Any]:
        """Is begin() for the most frequent call. Tasks wait faster for a future that is of no subclass.

        But that cannot sign a receipt. So its result is the index, or else the failed Request.
        """
        loop, tag = asyncio.get_running_loop(), next(self.tags)
        if len(self.open) > self._crowded:
            self.take()
        future = self.open[tag] = asyncio.Future(loop=loop)
        try:
            session.call(quick.sluice_append, tag, group, data, len(data))
        except Error:
            del self.open[tag]
            raise
        if loop not in self._loops:
            self.watch(loop)
        return future

    def watch(self, loop: Loop) -> None:
        """Call it on the running loop, when that begins to wait for a request."""
        if loop not in self._loops and not self.inherited:
            self._loops.difference_update([old for old in self._loops.copy() if old.is_closed()])
            loop.add_reader(self._descriptor, self.take)
            self._loops.add(loop)

    def close(self) -> None:
        self._is_closing = True
        self._leave_loops()

    def is_worth_waiting(self, closed: Handle) -> bool:
        """No loop need run, so it takes the events itself."""
        with self._lock:
            self.take_all()
            return bool(self.open) and not self._is_taking

    def take_all(self) -> None:
        while self.take():
            pass

    def take(self) -> bool:
        """Ends futures whose events have come. Any thread may call it. Returns False if there were none."""
        if self.inherited:
            return False
        loop = asyncio._get_running_loop()
        with self._lock:
            if self._is_taking:
                return False
            try:
                self._is_taking = True
                if loop is not None and (inbox := inboxes.get(loop)):
                    inbox.deliver()  # what other threads have taken came earlier
                if self._is_torn:
                    self._finish(len(self._results), loop)
                self._is_torn = True
                count: int = quick.sluice_poll_results(self.queue, self._results, len(self._results), 0)
                self._finish(count, loop)
                self._is_torn = False
            finally:
                self._is_taking = False
                if self._is_torn:
                    for other in self._loops.copy():
                        call_soon(other, self.take)
        if self._is_closing:
            self._leave_loops()
        return count > 0

    def _finish(self, count: int, loop: Loop | None) -> None:
        """No tag is used twice, so it can go over the same results again."""
        waiting, own = self.open, asyncio.Future
        for tag, index, address in RESULT.iter_unpack(self._memory[:count * RESULT.size]):
            future = waiting.get(tag)
            if not isinstance(future, own) or future.get_loop() is not loop:
                self._finish_as_request(tag, index, address)
            elif not address:
                if not future.done():  # or it was cancelled
                    future.set_result(index)
                del waiting[tag]
            elif (event := Event.from_address(address)).code == 0:
                if not future.done():
                    future.set_result(getattr(future, "convert", index_of)(event))
                del waiting[tag]
                quick.sluice_event_free(event)
            else:
                self._finish_as_request(tag, index, address)

    def _finish_as_request(self, tag: int, index: int, address: int) -> None:
        future = self.open.get(tag)
        if future is None:
            return
        if isinstance(future, asyncio.Future):
            source: Request[Any] = Request(None, getattr(future, "convert", index_of))  # type: ignore[arg-type]
            pass_on(source, future)
            future = self.open[tag] = source
        if address:
            event = Event.from_address(address)
            self._resolve(event, passes=INTERRUPTS)
            quick.sluice_event_free(event)
            return
        if not future.done():
            future.set_result(index)
        del self.open[tag]

    def _leave_loops(self) -> None:
        def leave() -> None:
            loop = asyncio.get_running_loop()
            if not self.open and loop in self._loops:
                self._loops.remove(loop)
                loop.remove_reader(self._descriptor)

        if not self.open:
            for loop in self._loops.copy():
                call_soon(loop, leave)


async def settle() -> None:
    """Delivers the results that have come, and lets the tasks and callbacks that wait for them run."""
    if inbox := inboxes.get(asyncio.get_running_loop()):
        inbox.deliver()
    await asyncio.sleep(0)


def expect(future: concurrent.futures.Future[Any], loop: Loop) -> None:
    """The running loop is about to wait for the future."""
    if isinstance(future, Request) and not future.done():
        future.refuse_deadlock()  # a callback may have started the loop on its thread
        if isinstance(dispatcher := future.handle.dispatcher, LoopDispatcher):
            dispatcher.watch(loop)


def wrap(future: concurrent.futures.Future[T]) -> asyncio.Future[T]:
    loop = asyncio.get_running_loop()
    expect(future, loop)
    target: Awaited[T] = Awaited(loop=loop)
    pass_on(future, target)
    return target
