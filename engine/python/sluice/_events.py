"""From requests to futures. Each process has one queue, and one thread that takes its events."""

from __future__ import annotations

import ctypes
import itertools
import os
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any, TypeVar

from ._abi import FOREVER, Event, lib
from ._convert import check, error_of
from .values import Closed, Error

T = TypeVar("T")
REQUESTS_MAX = 1 << 20

# `inside` is true while a thread of Sluice runs the user's code. Waiting there could last for ever.
callback = threading.local()


def refuse_in_callback() -> None:
    if getattr(callback, "inside", False):
        raise RuntimeError("a callback or a state machine cannot wait for Sluice: use submit()")


def wait(begin: Callable[[], Future[T]]) -> T:
    refuse_in_callback()
    return begin().result()


class Dispatcher:
    _own: Dispatcher | None = None
    _lock = threading.Lock()

    @classmethod
    def get(cls) -> Dispatcher:
        with cls._lock:
            if cls._own is None:
                cls._own = cls()
            return cls._own

    @classmethod
    def forget_parent(cls) -> None:
        cls._own, cls._lock = None, threading.Lock()

    def __init__(self) -> None:
        self.queue = ctypes.c_void_p()
        self.tags = itertools.count()
        self.open: dict[int, tuple[Future[Any], Callable[[Event], Any], Handle]] = {}
        check(lib.sluice_queue_new(REQUESTS_MAX, self.queue))
        threading.Thread(target=self._run, name="sluice-events", daemon=True).start()

    def _run(self) -> None:
        callback.inside = True
        events = (ctypes.POINTER(Event) * 256)()
        while True:
            for i in range(lib.sluice_poll(self.queue, events, len(events), FOREVER)):
                self._resolve(events[i].contents)
                lib.sluice_event_free(events[i])

    def _resolve(self, event: Event) -> None:
        future, convert = self.open[event.tag][:2]
        try:
            if event.code != 0:
                raise error_of(event.code, event.message, bool(event.unknown), bool(event.temporary))
            future.set_result(convert(event))
        except BaseException as error:
            # A traceback would keep the event, which is freed now.
            if not future.done():
                future.set_exception(error.with_traceback(None))
        del self.open[event.tag]


os.register_at_fork(after_in_child=Dispatcher.forget_parent)


class Handle:
    """An object of the C library. No call uses it while or after it is freed."""

    def __init__(self, kind: str, free: Callable[[Any], None]) -> None:
        self.pointer = ctypes.c_void_p()
        self.dispatcher = Dispatcher.get()
        self._kind = kind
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
        future: Future[T] = Future()
        future.set_running_or_notify_cancel()  # a request cannot be taken back
        tag = next(self.dispatcher.tags)
        self.dispatcher.open[tag] = future, convert, self
        try:
            self.call(function, tag, *arguments)
        except Error:  # after another exception, such as KeyboardInterrupt, the event may come
            del self.dispatcher.open[tag]
            raise
        return future

    def close(self) -> None:
        if self.inherited:
            return
        with self._lock:
            pointer, self.pointer = self.pointer, ctypes.c_void_p()
        self._free(pointer)

    def close_and_wait(self) -> None:
        """Also waits a while for the callbacks of its futures, so that the end of the program loses none."""
        self.close()
        deadline = time.monotonic() + (0 if self.inherited or getattr(callback, "inside", False) else 10)
        while time.monotonic() < deadline and any(each[2] is self for each in self.dispatcher.open.copy().values()):
            time.sleep(0.002)
