"""Sessions, writers, consumers and replicas for asyncio. Each call means the same as in the blocking class.

A cancelled call may still take effect. A cancelled `Consumer.next()` loses no entries.

A call without `await` cannot look up the name of a group: await `find_group()` or `open_group()` first.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import logging
from collections.abc import AsyncIterator, Callable, Iterable, Mapping
from typing import Generic, TypeVar, cast

from . import _appends, _feeds, _replay, replica
from ._acquire import Acquisition
from ._aio_writer import Writer as Writer
from ._convert import checkpoint_of, index_of, indexes_of
from ._events import refuse_in_callback
from ._line import Line
from ._loops import LoopDispatcher, settle, wrap
from ._names import cannot_wait
from ._requests import ConsumerBase, SessionBase
from ._waits import Waits
from .events import Standby
from .machine import StateMachine
from .values import Batch, Checkpoint, Closed, Data, Entry, Error, Group, GroupOptions, Member, Offset, Reply
from .values import Tenure

M = TypeVar("M", bound=StateMachine)
T = TypeVar("T")
Feed = _feeds.AioFeed


async def _sleep_through(pauses: Iterable[float]) -> None:
    for seconds in pauses:
        await asyncio.sleep(seconds)


class Consumer(ConsumerBase, Waits):
    _session: Session

    async def next(self, timeout: float | None = None) -> Batch:
        self._session._dispatcher.take_all()  # a batch that came while the loop was busy may have lost its owner
        with self._next() as future:
            await self._wait_for(future, timeout)
            return self._take(future)

    async def commit(self, done: Batch | Offset) -> None:
        await wrap(self._commit(done))

    async def seek(self, group: int | str, index: int) -> None:
        with contextlib.closing(self._seek(await self._session._resolve(self._own_log(group)), index)) as steps:
            for step in steps:
                await wrap(step)

    async def logs(self) -> list[int]:
        return await wrap(self._logs())

    async def __aiter__(self) -> AsyncIterator[Batch]:
        while True:
            try:
                yield await self.next()
            except Closed:
                if self._handle.inherited:
                    raise
                return
            except Error as error:
                if not error.temporary:
                    raise
                logging.getLogger("sluice").warning("%s", error)
                await asyncio.sleep(0.1)

    async def __aenter__(self) -> Consumer:
        return self

    async def __aexit__(self, *_: object) -> None:
        self.close()


class Session(SessionBase[Consumer]):
    """The constructor waits up to 0.5 s for host names. Nothing else does, so `offsets_group` must be a number."""

    _consumer_class = Consumer
    _make_dispatcher = LoopDispatcher

    @functools.cached_property
    def _dispatcher(self) -> LoopDispatcher:
        return cast(LoopDispatcher, self._handle.dispatcher)

    @functools.cached_property
    def _line(self) -> Line:
        return Line(self._handle, self._dispatcher, self._group_names, self._waits)

    async def append(self, group: int | str, data: Data, *, if_last: int | Entry | None = None) -> int:
        line = self._line
        if (type(data) is bytes and type(group) is int and 0 <= group <= 0xFFFF_FFFF and if_last is None
                and not (line.held or self._waits)):
            result = await self._dispatcher.append(self._handle, group, data)
            return result if type(result) is int else cast(int, result.result())
        return await (await line.send(index_of, *_appends.one(group, data, if_last)))

    def submit(self, group: int | str, data: Data, *, if_last: int | Entry | None = None) -> asyncio.Future[int]:
        """Takes the entry inside this call, so entries have the order of the calls. It cannot wait for room."""
        function, arguments = _appends.one(group, data, if_last)
        return self._line.submit(index_of, function, arguments)

    async def enqueue(self, group: int | str, data: Data, *, if_last: int | Entry | None = None) -> asyncio.Future[int]:
        """Is submit() for `when_full="wait"`: it waits for room, and then returns the future of the index."""
        return await self._line.send(index_of, *_appends.one(group, data, if_last))

    async def append_many(self, group: int | str, entries: Iterable[Data]) -> list[int]:
        return await (await self._line.send(indexes_of, *_appends.many(group, entries)))

    def submit_many(self, group: int | str, entries: Iterable[Data]) -> asyncio.Future[list[int]]:
        return self._line.submit(indexes_of, *_appends.many(group, entries))

    async def append_atomic(self, group: int | str, records: Iterable[Data] | Data, *, count: int | None = None,
                            if_last: int | Entry | None = None) -> int:
        call = _appends.atomic(group, records, count, if_last)
        return await (await self._line.send(index_of, *call))

    def submit_atomic(self, group: int | str, records: Iterable[Data] | Data, *, count: int | None = None,
                      if_last: int | Entry | None = None) -> asyncio.Future[int]:
        return self._line.submit(index_of, *_appends.atomic(group, records, count, if_last))

    async def flush(self) -> None:
        async with self._line.lock():  # after the appends that wait
            flushed = self._flush()
        await wrap(flushed)

    async def entry_bytes_max(self) -> int:
        return await wrap(self._entry_bytes_max())

    async def last(self, group: int | str) -> int:
        return await wrap(self._last(await self._resolve(group)))

    async def _resolve(self, group: int | str) -> int:
        known = self._group_names.known(group)
        return await wrap(self._group_names.resolve(known)) if isinstance(known, str) else known

    def _look_up(self, name: str) -> int:
        raise cannot_wait(name, "await")

    def _look_up_before_open(self, name: str, *_: object) -> int:
        raise Error(f"the constructor cannot wait for the number of the offsets group {name!r}: "
                    f"await find_group({name!r}) first, on another session, and pass the number", "invalid_request")

    async def writer(self, group: int | str) -> Writer:
        writer = Writer(self, await self._resolve(group), self._line)
        writer.end = await wrap(writer._open())
        return writer

    async def acquire(self, group: int | str, owner: str, lease: float = 5.0, *, wait: float | None = None,
                      force: bool = False) -> Writer:
        acquisition, log = Acquisition(owner, lease, wait, force), await self._resolve(group)
        while True:
            writer = Writer(self, log, self._line)
            try:
                with writer._opening():
                    writer.end = await wrap(writer._acquire(acquisition.next_try()))
                return writer
            except Error as error:
                if not acquisition.goes_on(error):
                    raise
                if error.temporary:
                    await asyncio.sleep(_replay.RETRY_S)

    async def tenure(self, group: int | str) -> Tenure | None:
        return await wrap(self._tenure(await self._resolve(group)))

    def replay(self, group: int | str, after: Checkpoint = Checkpoint(), follow: bool = False) -> AsyncIterator[Entry]:
        return _replay.aio_entries(self, self._group_names.known(group), checkpoint_of(after), follow)

    async def replay_batch(self, group: int | str, after: Checkpoint = Checkpoint(), timeout: float = 0.0) -> Batch:
        return await wrap(self._replay(await self._resolve(group), after, timeout))

    async def follow(self, prefix: str = "", checkpoints: Mapping[str, Checkpoint] | None = None, *, name: str | None = None,
                     keep_bytes: int = 1 << 30, read_ahead_bytes: int = 8 << 20) -> Feed:
        feed = Feed(self)
        await wrap(feed._open(prefix, checkpoints, name, keep_bytes, read_ahead_bytes))
        return feed

    async def standbys(self) -> list[Standby]:
        return await wrap(_feeds.standbys(self))

    async def forget_standby(self, prefix: str, name: str) -> None:
        await wrap(_feeds.forget_standby(self, prefix, name))

    async def read(self, group: int | str, from_index: int = 0, count_max: int = 1000) -> Batch:
        return await wrap(self._read(await self._resolve(group), from_index, count_max))

    async def end(self, group: int | str) -> int:
        return await wrap(self._end(await self._resolve(group)))

    async def trim(self, group: int | str, first: int) -> int:
        return await wrap(self._trim(await self._resolve(group), first))

    async def offsets(self, name: str) -> dict[int, int]:
        return await wrap(self._offsets(name))

    async def names(self) -> list[str]:
        return await wrap(self._names())

    async def forget(self, name: str) -> None:
        await wrap(self._forget(name))

    async def create_groups(self, count: int = 1, *, replicas: int = 0) -> list[int]:
        first = await wrap(self._create_groups(count, replicas))
        return list(range(first, first + count))

    async def find_group(self, name: str) -> int:
        return await wrap(self._group_names.find(name))

    async def open_group(self, name: str, replicas: int = 0) -> int:
        return await wrap(self._group_names.open(name, replicas))

    async def logs(self, prefix: str = "", *, after: str = "", count_max: int = 0) -> list[tuple[str, int]]:
        return await wrap(self._group_names.logs(prefix, after, count_max))

    async def group_options(self, group: int | str) -> GroupOptions:
        return await wrap(self._group_options(await self._resolve(group)))

    async def set_group_options(self, group: int | str, *, writer_only: bool | None = None,
                                consumer_bytes_max: int | None = None) -> GroupOptions:
        return await wrap(self._set_group_options(await self._resolve(group), writer_only, consumer_bytes_max))

    async def delete_group(self, group: int | str) -> None:
        names = self._group_names

        async def holder_of(name: str) -> int | None:
            with contextlib.suppress(Error):
                found: int = await wrap(names.peek(name))
                return found
            return None

        if isinstance(group, str) and group in names.numbers:
            names.refuse_successor(group, await holder_of(group))
        await wrap(names.delete(group))
        if isinstance(group, str):
            await holder_of(group)

    async def groups(self) -> list[Group]:
        return await wrap(self._groups())

    async def members(self) -> list[Member]:
        return await wrap(self._members())

    async def promote_member(self, node: int) -> None:
        await wrap(self._promote_member(node))

    async def remove_member(self, node: int, *, voters: int | None = None) -> None:
        await wrap(self._remove_member(node, voters))

    async def replace_member(self, node: int, by: int) -> None:
        await wrap(self._replace_member(node, by))

    async def move_member(self, node: int, address: str) -> None:
        await wrap(self._move_member(node, address))

    async def transfer_leader(self, group: int | str, to: int | None = None) -> int:
        return await wrap(self._transfer_leader(await self._resolve(group), to))

    async def close(self) -> None:
        await self._close(None)

    async def _close(self, leaving: BaseException | None) -> None:
        await _sleep_through(self._closing())
        await settle()
        self._end_close(leaving)

    async def __aenter__(self) -> Session:
        return self

    async def __aexit__(self, _kind: object, leaving: BaseException | None, _traceback: object) -> None:
        await self._close(leaving)


class Replica(Generic[M]):
    """Wraps the result of `Node.replicate()`. The machine and the reads still run on the replica's thread."""

    def __init__(self, blocking: replica.Replica[M]) -> None:
        self._blocking = blocking

    async def propose(self, command: Data) -> Reply:
        return await wrap(self._blocking.submit(command))

    async def read(self, function: Callable[[M], T], *, stale: bool = False) -> T:
        return (await wrap(self._blocking._read(function, stale))).result()

    async def snapshot(self) -> int:
        return await wrap(self._blocking._snapshot())

    def status(self) -> replica.ReplicaStatus:
        return self._blocking.status()

    async def close(self) -> None:
        refuse_in_callback()
        await _sleep_through(self._blocking._closing())
