"""Starts a node on another thread, because a wait in C would block signal handlers while the log is recovered."""

from __future__ import annotations

import ctypes
import os
from collections.abc import Callable, Iterator

from . import _abi
from ._abi import lib
from ._convert import check
from ._events import PAUSE_S
from ._threads import sleep_through, start_native
from .values import Error

# By data directory. Such a start ends soon. If it has succeeded, its node stops.
abandoned: dict[bytes, Start] = {}
os.register_at_fork(after_in_child=abandoned.clear)


class StopFlag:
    """Answers `start_stopped` of the options without the interpreter, which may be ending by then.

    `user` points to the text "0" or "1", and the function is atoi().
    """

    def __init__(self, options: _abi.NodeOptions) -> None:
        self._text = ctypes.create_string_buffer(b"0")
        self.address = options.user = ctypes.addressof(self._text)
        options.start_stopped = ctypes.cast(ctypes.CDLL(None).atoi, _abi.StartStopped)

    def set(self) -> None:
        self._text[0] = b"1"


class Start:
    def __init__(self, options: _abi.NodeOptions, stop: StopFlag) -> None:
        self.options = options
        self.stop = stop
        self.node = ctypes.c_void_p()
        self.error: Error | None = None
        self.has_begun = self.is_done = False
        self._is_abandoned = False
        self._first = iter([True])  # whoever comes second, run() or abandon(), frees the node

    def run(self) -> None:
        self.has_begun = True
        try:
            if not self._is_abandoned:
                check(lib.sluice_node_start(self.options, self.node))
        except Error as error:
            self.error = error
        if next(self._first, False):
            self.is_done = True
        else:
            self._free()

    def abandon(self) -> None:
        self._is_abandoned = True
        self.stop.set()
        if not next(self._first, False):
            self._free()

    def pauses(self, is_stopped: Callable[[], bool] | None = None) -> Iterator[float]:
        while not self.is_done:
            if is_stopped is not None and is_stopped():
                self.stop.set()
            yield PAUSE_S

    def _free(self) -> None:
        lib.sluice_node_free(self.node)
        self.is_done = True


def start_node(options: _abi.NodeOptions, node: ctypes.c_void_p, stop: StopFlag,
               is_stopped: Callable[[], bool] | None) -> None:
    """Sets `node`. An exception, such as KeyboardInterrupt, ends the wait and leaves no node running."""
    directory = os.path.realpath(options.data_dir or b"")
    if earlier := abandoned.get(directory):
        sleep_through(earlier.pauses())  # it has the lock of the directory
        abandoned.pop(directory, None)
    start = Start(options, stop)
    try:
        try:
            start_native(start.run)
        except RuntimeError:  # the program is ending
            start.run()
        sleep_through(start.pauses(is_stopped))
    except BaseException:
        start.abandon()
        if start.has_begun:
            abandoned[directory] = start
        raise
    if start.error is not None:
        raise start.error
    node.value = start.node.value
