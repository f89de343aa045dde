"""The future of a request: a concurrent.futures.Future that is cheap unless somebody waits for it."""

from __future__ import annotations

import _thread
import ctypes
import os
import threading
from collections.abc import Callable
from concurrent.futures import Future
from concurrent.futures._base import FINISHED, RUNNING
from typing import TYPE_CHECKING, Any, TypeVar

from ._abi import Event, quick
from .values import Error

if TYPE_CHECKING:
    from ._events import Handle

T = TypeVar("T")

# The threads of Sluice that run the user's code now, by threading.get_ident(). Each value is the object that
# makes no progress meanwhile. A threading.local would be shared by all greenlets if gevent patches after the import.
in_callback: dict[int, object] = {}
# Guards every future that has no condition. The code under it calls nothing and creates no object, so that neither
# a signal handler nor a finalizer runs there.
shared_lock: Any = _thread.RLock()  # type: ignore[attr-defined]


def forget_parent() -> None:
    in_callback.clear()
    shared_lock._at_fork_reinit()


os.register_at_fork(after_in_child=forget_parent)


def refuse_in_callback() -> None:
    if threading.get_ident() in in_callback:
        raise RuntimeError("a callback or a state machine cannot wait for Sluice: "
                           "use submit() and add_done_callback()")


class Receipt:
    """A failed append stops its log, and close() reports it, until its receipt is signed."""

    _free = quick.sluice_receipt_free  # the module's names may be gone before the last receipt

    def __init__(self, event: Event) -> None:
        self._pointer = ctypes.c_void_p()  # it stays null for other failures
        quick.sluice_event_receipt(event, self._pointer)

    def sign(self) -> None:
        quick.sluice_receipt_sign(self._pointer)

    def __del__(self) -> None:
        self._free(self._pointer)


class Request(Future[T]):
    """A future that refuses a wait on a thread that it needs for its result.

    A threading.Condition costs as much as the rest of an append. So the future gets one only when a method of the
    base class asks for it, and from then on the base class does all the work.
    """

    _state: str = RUNNING  # a request cannot be taken back
    _result: Any = None
    _exception: BaseException | None = None
    _done_callbacks: Any = ()
    _own_condition: Any = None
    _waiter_list: Any = ()
    receipt: Receipt | None = None  # of a failure; result() and exception() sign it

    def __init__(self, handle: Handle, convert: Any = None) -> None:
        """`convert` makes the result from the event."""
        self.handle = handle
        self.convert = convert

    @property
    def _condition(self) -> Any:
        if self._own_condition is None:
            parts: Any = threading.Condition(), [], []
            with shared_lock:
                if self._own_condition is None:
                    self._waiter_list = parts[1]
                    self._done_callbacks = self._done_callbacks or parts[2]
                    self._own_condition = parts[0]
        return self._own_condition

    # concurrent.futures.wait() and as_completed() call no method of a future: they add themselves to this list.
    @property
    def _waiters(self) -> Any:
        self.refuse_deadlock()
        return self._waiter_list

    def needs_this_thread(self) -> bool:
        return in_callback.get(threading.get_ident()) in self.handle.needs

    def refuse_deadlock(self) -> None:
        if self._state is not FINISHED and self.needs_this_thread():
            refuse_in_callback()

    def done(self) -> bool:
        return self._state is FINISHED

    def result(self, timeout: float | None = None) -> T:
        if self._state is FINISHED and self._exception is None:
            result: T = self._result
            return result
        if timeout is None or timeout > 0:
            self.refuse_deadlock()
        try:
            return super().result(timeout)
        except Error:
            self.sign()
            raise

    def exception(self, timeout: float | None = None) -> BaseException | None:
        if self._state is not FINISHED:
            if timeout is None or timeout > 0:
                self.refuse_deadlock()
            super().exception(timeout)
        self.sign()
        return self._exception

    def sign(self) -> None:
        if self.receipt is not None:
            self.receipt.sign()

    def add_done_callback(self, fn: Callable[[Future[T]], object]) -> None:
        first = [fn]
        with shared_lock:
            if self._own_condition is None and self._state is RUNNING and not self._done_callbacks:
                self._done_callbacks = first
                return
        super().add_done_callback(fn)

    def set_result(self, result: T) -> None:
        with shared_lock:
            is_plain = self._own_condition is None and self._state is RUNNING
            if is_plain:
                self._result = result
                self._state = FINISHED
        if not is_plain:
            super().set_result(result)
        elif self._done_callbacks:
            self._invoke_callbacks()  # type: ignore[attr-defined]
