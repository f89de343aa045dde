"""From requests to futures. Each process has one queue, and one thread that takes its events."""

from __future__ import annotations

import ctypes
import itertools
import os
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from typing import Any, TypeVar

from ._abi import FOREVER, Event, lib
from ._convert import check, error_of
from ._threads import gevent_module, refuse_eventlet, sleep_through, start_in_c, start_native
from .values import Closed, Error

T = TypeVar("T")
REQUESTS_MAX = 1 << 20
PAUSE_S = 0.002
INTERRUPTS = KeyboardInterrupt, SystemExit

# The threads of Sluice that run the user's code now, by threading.get_ident(). Each value is the object that
# makes no progress meanwhile. A threading.local would be shared by all greenlets if gevent patches after the import.
in_callback: dict[int, object] = {}
os.register_at_fork(after_in_child=in_callback.clear)


def refuse_in_callback() -> None:
    if threading.get_ident() in in_callback:
        raise RuntimeError("a callback or a state machine cannot wait for Sluice: "
                           "use submit() and add_done_callback()")


class Request(Future[T]):
    """A future that refuses a wait on a thread that it needs for its result."""

    def __init__(self, handle: Handle) -> None:
        super().__init__()
        self._needs = handle.needs
        self.set_running_or_notify_cancel()  # a request cannot be taken back

    def refuse_deadlock(self) -> None:
        if in_callback.get(threading.get_ident()) in self._needs and not self.done():
            refuse_in_callback()

    def result(self, timeout: float | None = None) -> T:
        if timeout is None or timeout > 0:
            self.refuse_deadlock()
        return super().result(timeout)

    def exception(self, timeout: float | None = None) -> BaseException | None:
        if timeout is None or timeout > 0:
            self.refuse_deadlock()
        return super().exception(timeout)

    # concurrent.futures.wait() and as_completed() call no method of a future: they add themselves to this list.
    @property
    def _waiters(self) -> list[Any]:
        self.refuse_deadlock()
        return self._waiter_list

    @_waiters.setter
    def _waiters(self, waiters: list[Any]) -> None:
        self._waiter_list = waiters


def wait(begin: Callable[[], Future[T]]) -> T:
    refuse_in_callback()
    return begin().result()


class Dispatcher:
    _own: Dispatcher | None = None
    _lock = threading.Lock()

    @classmethod
    def get(cls) -> Dispatcher:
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

    def __init__(self) -> None:
        self.queue = ctypes.c_void_p()
        self.tags = itertools.count()
        self.open: dict[int, tuple[Future[Any], Callable[[Event], Any], Handle]] = {}
        check(lib.sluice_queue_new(REQUESTS_MAX, self.queue))

    def _run(self) -> None:
        in_callback[threading.get_ident()] = self
        if gevent_module("gevent"):
            self._run_as_greenlet()
        events = (ctypes.POINTER(Event) * 256)()
        while self is Dispatcher._own:
            for i in range(lib.sluice_poll(self.queue, events, len(events), FOREVER)):
                self._resolve(events[i].contents)
                lib.sluice_event_free(events[i])
        in_callback.pop(threading.get_ident(), None)

    def _run_as_greenlet(self) -> None:
        """A signal handler may raise anywhere here. Its exception goes to the main greenlet, and the work goes on."""
        wait_read, hub = gevent_module("gevent.socket").wait_read, gevent_module("gevent").get_hub()
        taken = (ctypes.POINTER(Event) * 1)()  # null unless an event is unfinished
        while self is Dispatcher._own:  # a greenlet also exists in a child process
            try:
                if not taken[0]:
                    wait_read(lib.sluice_queue_descriptor(self.queue))
                for _ in range(256):
                    if self is not Dispatcher._own or not (taken[0] or lib.sluice_poll(self.queue, taken, 1, 0)):
                        break
                    event = taken[0].contents
                    if event.tag in self.open:
                        self._resolve(event, passes=INTERRUPTS)
                    taken[0] = ctypes.POINTER(Event)()
                    lib.sluice_event_free(event)
            except INTERRUPTS as error:
                hub.handle_system_error(type(error), error)

    def _resolve(self, event: Event, passes: tuple[type[BaseException], ...] = ()) -> None:
        future, convert = self.open[event.tag][:2]
        try:
            if event.code != 0:
                raise error_of(event.code, event.message, bool(event.unknown), bool(event.temporary))
            future.set_result(convert(event))
        except passes:
            raise
        except BaseException as error:
            # A traceback would keep the event, which is freed now.
            if not future.done():
                future.set_exception(error.with_traceback(None))
        del self.open[event.tag]


os.register_at_fork(after_in_child=Dispatcher.forget_parent)


class Handle:
    """An object of the C library. No call uses it while or after it is freed."""

    def __init__(self, kind: str, free: Callable[[Any], None], machine: object = None) -> None:
        """`machine` is the value in `in_callback` of a thread that answers the requests."""
        self.pointer = ctypes.c_void_p()
        self.dispatcher = Dispatcher.get()
        self.needs = (self.dispatcher,) if machine is None else (self.dispatcher, machine)
        self._kind = kind
        self._freeing = False
        self._free = free
        self._lock = threading.RLock()  # a signal handler may call the object again

    @property
    def inherited(self) -> bool:
        return self.dispatcher is not Dispatcher._own

    def call(self, function: Any, *arguments: Any) -> None:
        if self.inherited:
            raise Closed(f"the {self._kind} belongs to the parent process: make a new one", "shutting_down")
        with self._lock:
            if not self.pointer:
                raise Closed(f"the {self._kind} is closed", "shutting_down")
            check(function(self.pointer, *arguments))

    def submit(self, convert: Callable[[Event], T], function: Any, *arguments: Any) -> Future[T]:
        future: Future[T] = Request(self)
        tag = next(self.dispatcher.tags)
        self.dispatcher.open[tag] = future, convert, self
        try:
            self.call(function, tag, *arguments)
        except Error:  # after another exception, such as KeyboardInterrupt, the event may come
            del self.dispatcher.open[tag]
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
        while self._freeing:
            yield PAUSE_S
        deadline = time.monotonic() + (0 if threading.get_ident() in in_callback else 10)
        while time.monotonic() < deadline and any(each[2] is self for each in self.dispatcher.open.copy().values()):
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
