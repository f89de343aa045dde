"""From requests to futures. The blocking classes of a process share one queue, and one thread takes its events."""

from __future__ import annotations

import ctypes
import itertools
import logging
import os
import struct
import sys
import threading
import time
import weakref
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from typing import Any, TypeVar

from ._abi import FOREVER, Event, Result, lib, quick
from ._convert import check, failure_of
from ._futures import Receipt
from ._futures import Request as Request
from ._futures import in_callback as in_callback
from ._futures import refuse_in_callback as refuse_in_callback
from ._threads import gevent_module, refuse_eventlet, sleep_through, start_in_c, start_native
from .values import Closed, Error

T = TypeVar("T")
F = TypeVar("F")
PAUSE_S = 0.002
INTERRUPTS = KeyboardInterrupt, SystemExit
RESULT = struct.Struct("QQP")  # sluice_result


def wait(begin: Callable[[], Future[T]]) -> T:
    refuse_in_callback()
    return begin().result()


class Dispatcher:
    """A queue of C, and the futures that wait for its events."""

    capacity = 1 << 20  # requests whose events are not taken
    _all: weakref.WeakSet[Dispatcher] = weakref.WeakSet()

    def __init__(self) -> None:
        self.queue = ctypes.c_void_p()
        self.tags = itertools.count(1)
        self.open: dict[int, Any] = {}
        self.inherited = False  # from the parent process
        check(lib.sluice_queue_new(self.capacity, self.queue))
        check(lib.sluice_queue_relay_receipts(self.queue))
        Dispatcher._all.add(self)

    def close(self) -> None:
        """An object of the queue begins to close."""

    def is_worth_waiting(self, closed: Handle) -> bool:
        """Returns True if futures of this object are open, and can end while this thread waits."""
        raise NotImplementedError

    def _resolve(self, event: Event, passes: tuple[type[BaseException], ...] = ()) -> None:
        future = self.open[event.tag]
        try:
            if event.code != 0:
                future.receipt = Receipt(event)
                raise failure_of(event)
            future.set_result(future.convert(event))
        except passes:
            raise
        except BaseException as error:
            # A traceback would keep the event, which is freed now.
            if not future.done():
                future.set_exception(error.with_traceback(None))
        del self.open[event.tag]


class ThreadDispatcher(Dispatcher):
    _own: ThreadDispatcher | None = None
    _lock = threading.Lock()

    @classmethod
    def get(cls) -> ThreadDispatcher:
        refuse_eventlet()
        with cls._lock:
            if cls._own is not None:
                return cls._own
            own = cls._own = cls()
        try:  # outside the lock, because gevent runs other greenlets in start()
            threading.Thread(target=own._run, name="sluice-events", daemon=True).start()
        except RuntimeError:
            cls._own = None
            raise
        return own

    @classmethod
    def forget_parent(cls) -> None:
        cls._own, cls._lock = None, threading.Lock()
        for dispatcher in cls._all:
            dispatcher.inherited = True

    def is_worth_waiting(self, closed: Handle) -> bool:
        return threading.get_ident() not in in_callback and any(f.handle is closed for f in self.open.copy().values())

    def _run(self) -> None:
        in_callback[threading.get_ident()] = self
        if gevent_module("gevent"):
            self._run_as_greenlet()
        results = (Result * 1024)()
        memory, take = memoryview(results).cast("B"), self.open.pop
        while not self.inherited:
            count = (quick.sluice_poll_results(self.queue, results, len(results), 0)
                     or lib.sluice_poll_results(self.queue, results, len(results), FOREVER))
            for tag, index, address in RESULT.iter_unpack(memory[:count * RESULT.size]):
                if address:
                    event = Event.from_address(address)
                    self._resolve(event)
                    quick.sluice_event_free(event)
                    continue
                try:
                    self.open[tag].set_result(index)
                except BaseException:  # of a callback, such as SystemExit; the future has its result
                    pass
                take(tag)
        in_callback.pop(threading.get_ident(), None)

    def _run_as_greenlet(self) -> None:
        """A signal handler may raise anywhere here. Its exception goes to the main greenlet, and the work goes on."""
        wait_read, hub = gevent_module("gevent.socket").wait_read, gevent_module("gevent").get_hub()
        taken = (ctypes.POINTER(Event) * 1)()  # null unless an event is unfinished
        while not self.inherited:  # a greenlet also exists in a child process
            try:
                if not taken[0]:
                    wait_read(lib.sluice_queue_descriptor(self.queue))
                for _ in range(256):
                    if self.inherited or not (taken[0] or lib.sluice_poll(self.queue, taken, 1, 0)):
                        break
                    event = taken[0].contents
                    if event.tag in self.open:
                        self._resolve(event, passes=INTERRUPTS)
                    taken[0] = ctypes.POINTER(Event)()
                    lib.sluice_event_free(event)
            except INTERRUPTS as error:
                hub.handle_system_error(type(error), error)


os.register_at_fork(after_in_child=ThreadDispatcher.forget_parent)


class Handle:
    """An object of the C library. No call uses it while or after it is freed."""

    def __init__(self, kind: str, free: Callable[[Any], None], machine: object = None,
                 dispatcher: Dispatcher | None = None) -> None:
        """`machine` is the value in `in_callback` of a thread that answers the requests."""
        self.pointer = ctypes.c_void_p()
        self.dispatcher = dispatcher or ThreadDispatcher.get()
        self.needs = (self.dispatcher,) if machine is None else (self.dispatcher, machine)
        self._kind = kind
        self._freeing = False
        self._free = free
        self._lock = threading.RLock()  # a signal handler may call the object again

    @property
    def inherited(self) -> bool:
        return self.dispatcher.inherited

    def call(self, function: Any, *arguments: Any) -> None:
        if self.dispatcher.inherited:
            raise Closed(f"the {self._kind} belongs to the parent process: make a new one", "shutting_down")
        with self._lock:
            if not self.pointer:
                raise Closed(f"the {self._kind} is closed", "shutting_down")
            if code := function(self.pointer, *arguments):
                check(code)

    def submit(self, convert: Callable[[Event], T], function: Any, *arguments: Any) -> Future[T]:
        return self.begin(Request(self, convert), function, arguments)

    def begin(self, future: F, function: Any, arguments: tuple[Any, ...]) -> F:
        dispatcher = self.dispatcher
        tag = next(dispatcher.tags)
        dispatcher.open[tag] = future
        try:
            self.call(function, tag, *arguments)
        except Error:  # after another exception, such as KeyboardInterrupt, the event may come
            del dispatcher.open[tag]
            raise
        return future

    def close(self) -> None:
        """Is for an object that is freed without a wait."""
        if self.inherited:
            return
        with self._lock:
            pointer, self.pointer = self.pointer, ctypes.c_void_p()
        self._free(pointer)

    def closing(self, then: Callable[[], object] = lambda: None) -> Iterator[float]:
        """Frees the object on a new thread, and yields pauses until that is done.

        `then` follows on that thread, unless Python cannot start one.
        A wait in C would block signal handlers and other greenlets. The caller may give up, and begin again later.
        It also waits a while for the callbacks of the futures, so that the end of the program loses none.
        """
        if self.inherited or sys.is_finalizing():  # then no other thread runs Python
            return
        self._begin_free(then)
        self.dispatcher.close()
        while self._freeing:
            yield PAUSE_S
        deadline = time.monotonic() + 10
        while time.monotonic() < deadline and self.dispatcher.is_worth_waiting(self):
            yield PAUSE_S

    def close_and_wait(self) -> None:
        sleep_through(self.closing())

    def _begin_free(self, then: Callable[[], object]) -> None:
        def free(after: Callable[[], object] = lambda: None) -> None:
            try:
                self._free(pointer)
                after()
            finally:
                self._freeing = False

        with self._lock:
            if not self.pointer:
                return
            pointer, self.pointer, self._freeing = self.pointer, ctypes.c_void_p(), True
        try:
            start_native(lambda: free(then))
        except RuntimeError:
            if not start_in_c(free):
                free()


class SessionHandle(Handle):
    """Callbacks may see a failure after the session has ended. So C's object stays until unseen_failure() has asked it."""

    def __init__(self, dispatcher: Dispatcher) -> None:
        ended: list[ctypes.c_void_p] = []

        def end(pointer: ctypes.c_void_p) -> None:
            lib.sluice_session_close(pointer, None)
            ended.append(pointer)

        super().__init__("session", end, dispatcher=dispatcher)
        self._ended = ended

    def unseen_failure(self) -> Error | None:
        """Call it after closing(). Only the first call returns the failure."""
        if self.inherited:
            return None
        try:
            pointer, event = self._ended.pop(), ctypes.POINTER(Event)()
        except IndexError:
            return None
        quick.sluice_session_close(pointer, event)
        quick.sluice_session_free(pointer)
        failure = failure_of(event.contents) if event else None
        quick.sluice_event_free(event)
        return failure

    def close_and_log(self) -> None:
        """Is for a session that nobody has closed."""
        self.close_and_wait()
        if failure := self.unseen_failure():
            logging.getLogger("sluice").error("a session has ended, and nobody saw that an append failed: %s", failure)
