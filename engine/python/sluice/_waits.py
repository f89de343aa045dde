"""A wait in asyncio that leaves its request open when it ends early."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

from ._loops import expect


class Waits:
    _watched: Future[Any] | None = None
    _wake: Callable[[], object]

    async def _wait_for(self, future: Future[Any], timeout: float | None) -> None:
        loop, ready = asyncio.get_running_loop(), asyncio.Event()
        expect(future, loop)
        self._wake = lambda: loop.call_soon_threadsafe(ready.set)
        if self._watched is not future:  # one callback, however often the wait ends early
            self._watched = future
            future.add_done_callback(self._on_done)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(timeout):
                while not future.done():
                    await ready.wait()
                    ready.clear()

    def _on_done(self, _: object) -> None:
        with contextlib.suppress(RuntimeError):  # the loop is closed
            self._wake()
