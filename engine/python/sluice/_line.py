"""Keeps the order of the appends of an asyncio session while some wait: for room, or for the number of a name."""

from __future__ import annotations

import asyncio
import collections
from collections.abc import Callable
from typing import Any, TypeVar

from ._abi import Event, lib
from ._convert import nothing_of
from ._events import PAUSE_S, Handle
from ._loops import LoopDispatcher, wrap
from ._names import Names, cannot_wait
from .values import Error, Overloaded

T = TypeVar("T")
Convert = Callable[[Event], T]


class Line:
    """The first of a call's `arguments` is its group, as a number or a name."""

    def __init__(self, session: Handle, dispatcher: LoopDispatcher, names: Names, waits: bool) -> None:
        self._session = session
        self.begin = dispatcher.begin
        self._names = names
        self._waits = waits  # for room
        self._lock: tuple[asyncio.AbstractEventLoop, asyncio.Lock] | None = None
        # By group: the appends that wait for a lookup, and those that came after them.
        self.held: collections.Counter[int | str] = collections.Counter()

    def lock(self) -> asyncio.Lock:
        """Its holder comes after all appends that wait now."""
        loop, lock = asyncio.get_running_loop(), self._lock
        if lock is None or lock[0] is not loop:
            lock = self._lock = loop, asyncio.Lock()
        return lock[1]

    def submit(self, convert: Convert[T], function: Any, arguments: tuple[Any, ...]) -> asyncio.Future[T]:
        """Takes the append now, or raises."""
        if self.held or isinstance(arguments[0], str):
            arguments = (self._number_now(arguments[0]), *arguments[1:])
        return self.begin(self._session, convert, function, arguments)

    async def send(self, convert: Convert[T], function: Any, arguments: tuple[Any, ...]) -> asyncio.Future[T]:
        """Takes the append in its turn."""
        if isinstance(arguments[0], str):
            arguments = (self._names.known(arguments[0]), *arguments[1:])
        if self.held or isinstance(arguments[0], str):
            return await self._hold(convert, function, arguments)
        if not self._waits:
            return self.begin(self._session, convert, function, arguments)
        return await self.in_turn(lambda: self.begin(self._session, convert, function, arguments))

    async def in_turn(self, begin: Callable[[], asyncio.Future[T]]) -> asyncio.Future[T]:
        """Is for an append that needs no lookup."""
        if not self._waits:
            return begin()
        async with self.lock():
            return await self._with_room(begin)

    def _number_now(self, group: int | str) -> int:
        known = self._names.known(group)
        if isinstance(known, str):
            raise cannot_wait(known, "await")
        if any(self._names.known(other) == known for other in self.held):
            raise Error(f"earlier appends to group {group!r} wait for the lookup of a name, and this call cannot wait: "
                        "await find_group() first, or use enqueue()", "invalid_request", temporary=True)
        return known

    async def _hold(self, convert: Convert[T], function: Any, arguments: tuple[Any, ...]) -> asyncio.Future[T]:
        group = arguments[0]
        lookup = self._names.resolve(group) if isinstance(group, str) else None
        self.held[group] += 1
        try:
            async with self.lock():
                number = group if lookup is None else await wrap(lookup)
                return await self._with_room(lambda: self.begin(self._session, convert, function, (number, *arguments[1:])))
        finally:
            self.held[group] -= 1
            if not self.held[group]:
                del self.held[group]

    async def _with_room(self, begin: Callable[[], asyncio.Future[T]]) -> asyncio.Future[T]:
        while True:
            try:
                return begin()
            except Overloaded:
                if not self._waits:
                    raise
            try:
                await wrap(self._session.submit(nothing_of, lib.sluice_room))
            except Overloaded:  # the queue of the session is full
                await asyncio.sleep(PAUSE_S)
