"""What the blocking writer and that for asyncio share."""

from __future__ import annotations

import threading
import weakref
from concurrent.futures import Future
from typing import Any

from ._abi import lib
from ._convert import index_of, nothing_of
from ._events import Handle, in_callback
from ._requests import SessionBase
from .values import Closed


class WriterBase:
    group: int
    end: int  # of the log at the opening: all records of earlier writers lie before it

    def __init__(self, session: SessionBase[Any], group: int) -> None:
        self.group = group
        self._session = session  # it closes when nothing refers to it
        # The futures of appends belong to the session, whose flush() and close() must cover them.
        self._owner = session._handle
        self._handle = Handle("writer", lib.sluice_writer_free)
        self._closer = weakref.finalize(self, self._handle.close)
        self._has_gap = False  # a record was not taken, so no later one may be

    def _open(self) -> Future[int]:
        return self._owner.submit(index_of, lib.sluice_writer_open, self.group, self._handle.pointer)

    def _check_owner(self) -> Future[None]:
        return self._handle.submit(nothing_of, lib.sluice_writer_check_owner)

    @staticmethod
    def _stopped() -> Closed:
        return Closed("the writer has stopped, so open a new one: an earlier append was refused, or was cancelled "
                      "while it waited for room", "shutting_down")

    def _close(self) -> Future[None] | None:
        """Returns the future that ends after the appends so far, if the caller can wait for it."""
        self._closer()
        try:
            return None if threading.get_ident() in in_callback else self._session._flush()
        except Closed:
            return None
