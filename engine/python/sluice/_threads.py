"""Threads of the operating system, also in a program whose `threading` is patched by gevent."""

from __future__ import annotations

import _thread
import ctypes
import importlib
import sys
import time
from collections.abc import Callable, Iterable
from typing import Any, TypeVar

from .values import Error

T = TypeVar("T")

python = ctypes.PyDLL(None)
python.PyThreadState_Get.restype = ctypes.c_void_p
routines: list[object] = []  # of start_in_c(); a thread cannot free the code that it runs
pause_key = ctypes.c_uint()
has_pause_key = python.pthread_key_create(ctypes.byref(pause_key), python.pause) == 0


def gevent_module(name: str) -> Any:
    """Returns a module of gevent if threads are its greenlets, and else None."""
    monkey = sys.modules.get("gevent.monkey")
    return importlib.import_module(name) if monkey and monkey.is_module_patched("threading") else None


def refuse_eventlet() -> None:
    patcher = sys.modules.get("eventlet.patcher")
    if patcher and patcher.is_monkey_patched("thread"):
        raise RuntimeError("Sluice cannot run on the threads of eventlet: use monkey_patch(thread=False), or gevent")


def start_native(function: Callable[[], None]) -> None:
    """The program does not wait for this thread at its end."""
    monkey = sys.modules.get("gevent.monkey")
    (monkey.get_original("_thread", "start_new_thread") if monkey else _thread.start_new_thread)(function, ())


def start_in_c(function: Callable[[], None]) -> bool:
    """Starts a thread while the program ends, which Python refuses since 3.12. Returns False if that fails."""
    routine, thread = ctypes.CFUNCTYPE(None, ctypes.c_void_p)(lambda _: function()), ctypes.c_void_p()
    routines.append(routine)
    if python.pthread_create(ctypes.byref(thread), None, routine, None) != 0:
        return False
    python.pthread_detach(thread)
    return True


def call_blocking(function: Callable[[], None]) -> None:
    """Calls a function that blocks in C. Other greenlets run meanwhile."""
    def error_of_call() -> Error | None:  # the pool would print an exception
        try:
            function()
        except Error as error:
            return error
        return None

    gevent = gevent_module("gevent")
    if gevent is None:
        function()
    elif error := gevent.get_hub().threadpool.apply(error_of_call):
        raise error


def sleep_through(pauses: Iterable[float]) -> None:
    sleep = (gevent_module("gevent") or time).sleep  # gevent may have patched `threading` without `time`
    for seconds in pauses:
        sleep(seconds)


def pause_if_killed(pauses: bool) -> None:
    """At its end, the interpreter kills threads that still run Python. This thread then pauses instead of exiting.

    A sluice_replica_free() that waits for a killed thread would abort the process.
    """
    if has_pause_key:
        python.pthread_setspecific(pause_key, ctypes.c_void_p(pauses))


class ThreadState:
    """Keeps the interpreter's state for the calling thread of C: threading.local and context variables.

    Without it, ctypes makes a new state for each callback.
    """

    def __init__(self) -> None:
        python.PyGILState_Ensure()
        self._pointer = ctypes.c_void_p(python.PyThreadState_Get())

    def free(self) -> None:
        """Call it after the thread has ended, as the last step of a thread from start_native().

        Since Python 3.12, the calling thread cannot run callbacks of C afterwards.
        """
        python.PyThreadState_Clear(self._pointer)
        python.PyThreadState_Delete(self._pointer)
