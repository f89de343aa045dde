"""What the blocking writer and that for asyncio share."""

from __future__ import annotations

import contextlib
import ctypes
import threading
import weakref
from collections.abc import Iterator
from concurrent.futures import Future
from typing import Any

from . import _abi
from ._abi import lib
from ._convert import checkpoint_of, group_options_of, index_of, nothing_of, number, options_change
from ._events import Handle, in_callback
from ._requests import SessionBase
from .values import Checkpoint, Closed, Error, GroupOptions


class WriterBase:
    group: int
    end: int  # of the log at the opening: all records of earlier writers lie before it
    token = 0  # higher than that of each earlier tenure of the log; 0: the writer is from Session.writer()

    def __init__(self, session: SessionBase[Any], group: int) -> None:
        self.group = group
        self._session = session  # it closes when nothing refers to it
        # The futures of appends belong to the session, whose flush() and close() must cover them.
        self._owner = session._handle
        self._handle = Handle("writer", lib.sluice_writer_free, dispatcher=self._owner.dispatcher)
        self._closer = weakref.finalize(self, self._handle.close)
        self._has_gap = False  # a record was not taken, so no later one may be

    def _open(self) -> Future[int]:
        return self._owner.submit(index_of, lib.sluice_writer_open, self.group, self._handle.pointer)

    def _acquire(self, options: _abi.AcquireOptions) -> Future[int]:
        return self._owner.submit(index_of, lib.sluice_acquire, self.group, options, self._handle.pointer)

    def _reopen(self, successor: WriterBase) -> Future[int]:
        return self._handle.submit(index_of, lib.sluice_writer_reopen, successor._handle.pointer)

    @contextlib.contextmanager
    def _opening(self) -> Iterator[None]:
        """A writer that its caller does not get must release the log, although a traceback refers to it."""
        token = ctypes.c_uint64()
        try:
            yield
            self._handle.call(lib.sluice_writer_token, token)
        except BaseException:
            self._closer()
            raise
        self.token = token.value

    def _release(self) -> Future[None]:
        return self._handle.submit(nothing_of, lib.sluice_writer_release)

    def _trim(self, saved: Checkpoint | int) -> Future[int]:
        parts = (number("saved", saved, 64), 0, 0) if isinstance(saved, int) else checkpoint_of(saved)
        return self._handle.submit(index_of, lib.sluice_writer_trim, _abi.Checkpoint(*parts))

    def _set_options(self, writer_only: bool | None, consumer_bytes_max: int | None) -> Future[GroupOptions]:
        return self._handle.submit(group_options_of, lib.sluice_writer_options_set, *options_change(writer_only, consumer_bytes_max))

    def _delete_group(self) -> Future[None]:
        return self._handle.submit(lambda _: self._session._group_names.forget(self.group), lib.sluice_writer_group_delete)

    def _check_owner(self) -> Future[None]:
        return self._handle.submit(nothing_of, lib.sluice_writer_check_owner)

    @staticmethod
    def _stopped() -> Closed:
        return Closed("the writer has stopped, so open a new one: an earlier append was refused, or was cancelled "
                      "while it waited for room", "shutting_down")

    def _close(self) -> tuple[Future[None] | None, Future[None] | None]:
        """Returns the futures of the release and of the appends so far, if the caller can wait for them.

        A release that fails is no error: the session repeats it, and the lease ends anyway.
        """
        released = flushed = None
        may_wait = threading.get_ident() not in in_callback
        if self.token and may_wait:
            with contextlib.suppress(Error):
                released = self._release()
        self._closer()
        if may_wait:
            with contextlib.suppress(Closed):
                flushed = self._session._flush()
        return released, flushed
