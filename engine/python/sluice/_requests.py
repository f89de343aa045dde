"""What the blocking classes and those for asyncio share: options, and each call as a future."""

from __future__ import annotations

import contextlib
import ctypes
import math
import sys
import threading
import weakref
from collections.abc import Callable, Generator, Iterable, Iterator
from concurrent.futures import Future
from typing import Any, Generic, Literal, TypeVar

from . import _abi
from ._abi import lib
from ._convert import Path, batch_of, check, index_of, milliseconds, number, offsets_of, text
from ._convert import age_of, checkpoint_of, group_options_of, groups_of, members_of, names_of, nothing_of
from ._convert import options_change, tenure_of
from ._events import Dispatcher, Handle, Request, SessionHandle
from ._names import Names
from .values import Batch, Checkpoint, Error, Fenced, Group, GroupOptions, Member, Offset, Tenure

CODECS = ("none", "lz4", "zstd")  # by their numbers in sluice.h


class NodeBase:
    """A node in this process, as a session knows it."""

    _handle: Handle


class ConsumerBase:
    def __init__(self, session: SessionBase[Any], handle: Handle, numbers: dict[str, int]) -> None:
        self._session = session  # it closes when nothing refers to it
        self._numbers = numbers  # of its logs, by name: they stay if the session looks a name up again
        self._handle = handle
        self._closer = weakref.finalize(self, handle.close)
        # A time-out, Ctrl-C or a cancelled task leaves the request open, so that no batch is lost.
        self._waiting: Future[Batch] | None = None
        self._checked: Future[Batch] | None = None
        self._judged: Future[None] | None = None  # done when `_checked` has its batch, or has asked for the next
        self._seeking: Future[None] | None = None
        self._busy = threading.Lock()

    def close(self) -> None:
        """Gives the logs away, behind the commits so far. It does not block."""
        self._closer()

    @contextlib.contextmanager
    def _next(self) -> Iterator[Future[Batch]]:
        if not self._busy.acquire(blocking=False):
            raise Error("an earlier call of next() still waits", "invalid_request")
        try:
            if self._seeking is not None and not self._seeking.done():
                raise Error("an earlier call of seek() has not ended", "invalid_request", temporary=True)
            if self._waiting is None or self._handle.inherited or not self._closer.alive:
                self._waiting = self._handle.submit(batch_of, lib.sluice_consumer_next, _abi.FOREVER)
            elif self._waiting.done() and not self._waiting.exception() and self._waiting is not self._checked:
                self._waiting = self._unless_lost(self._waiting.result())
            yield self._waiting
        finally:
            self._busy.release()

    def _unless_lost(self, batch: Batch) -> Future[Batch]:
        """The future has `batch` if the consumer still owns its log, and else the next one."""
        result: Future[Batch] = Request(self._handle)

        def forward(other: Future[Batch]) -> None:
            if other.exception():
                return result.set_exception(other.exception())
            result.set_result(other.result())

        def judge(probe: Future[None]) -> None:
            if not isinstance(probe.exception(), Fenced):
                return result.set_result(batch)
            try:
                self._handle.submit(batch_of, lib.sluice_consumer_next, _abi.FOREVER).add_done_callback(forward)
            except Error as error:
                result.set_exception(error)

        # An offset never goes back, so this commit only tests the token.
        probe = self._commit(Offset(batch.offset.group, 1, batch.offset.token))
        judged = self._judged = Request(self._handle)
        probe.add_done_callback(judge)
        probe.add_done_callback(lambda _: judged.set_result(None))
        self._checked = result
        return result

    def _take(self, future: Future[Batch]) -> Batch:
        if not future.done():
            return Batch([], Offset(0, 0, 0))
        self._waiting = None
        return future.result()

    def _commit(self, done: Batch | Offset) -> Future[None]:
        at = done.offset if isinstance(done, Batch) else done
        offset = _abi.Offset(number("next", at.next, 64), number("token", at.token, 64), number("group", at.group, 32))
        return self._handle.submit(lambda _: None, lib.sluice_consumer_commit, offset)

    def _own_log(self, group: int | str) -> int | str:
        return self._numbers.get(group, group) if isinstance(group, str) else group

    def _seek(self, group: int, index: int) -> Generator[Future[Any], None, None]:
        """Yields futures. The caller waits for each one."""
        arguments = number("group", group, 32), number("index", index, 64, 1)

        def drop_old_batch(_: object) -> None:
            # The seek has ended the open request, and its event came first. A batch of another log must stay.
            old = self._waiting
            if old and old.done() and not old.exception():
                offset = old.result().offset
                if offset.group == group or offset == Offset(0, 0, 0):
                    self._waiting = None

        if not self._busy.acquire(blocking=False):
            raise Error("an earlier call of next() still waits", "invalid_request")
        try:
            yield self._logs()  # the consumer joins first
            if self._judged is not None:
                yield self._judged
            self._seeking = self._handle.submit(drop_old_batch, lib.sluice_consumer_seek, *arguments)
            yield self._seeking
        finally:
            self._busy.release()

    def _logs(self) -> Future[list[int]]:
        return self._handle.submit(lambda event: list(offsets_of(event)), lib.sluice_consumer_logs)


def finish_close(handle: SessionHandle) -> None:
    """Runs at the end of the program. asyncio turns Ctrl-C into a cancellation, and raises it only later."""
    if not isinstance(getattr(sys, "last_value", None), KeyboardInterrupt):
        handle.close_and_log()


def report(failure: BaseException | None, leaving: BaseException | None) -> None:
    """Raises the failure of an append, unless it would hide the error that leaves a `with` block."""
    if failure is None:
        return
    if leaving is None or isinstance(leaving, GeneratorExit) or (isinstance(leaving, SystemExit) and not leaving.code):
        raise failure
    leaving.add_note(f"An append has failed too: {failure}")


C = TypeVar("C", bound=ConsumerBase)


class SessionBase(Generic[C]):
    _consumer_class: type[C]
    _make_dispatcher: Callable[[], Dispatcher]

    def __init__(self, nodes: str | Iterable[str] | NodeBase, *, cluster_name: str | None = None,
                 offsets_group: int | str | None = None, timeout: float = 10.0, tls_dir: Path | None = None,
                 user: str | None = None, password: str | None = None, batch_bytes_max: int = 1 << 20,
                 inflight_bytes_max: int = 256 << 20, compression: Literal["none", "lz4", "zstd"] = "none",
                 password_file: Path | None = None, when_full: Literal["raise", "wait"] = "raise",
                 linger: float = 0.0005) -> None:
        """`nodes` are "host:port" of some nodes, or a Node of this process. The session connects with its first call.

        Each call that takes a group also takes its name. The session looks a name up once, and keeps the number. Only
        find_group(), open_group() and delete_group() of this session change it.

        Consumers keep their offsets in `offsets_group`, which serves nothing else, or else in the
        cluster's default one. `tls_dir` has ca.crt, and also
        tls.crt and tls.key unless you log in with `user` and `password`. Or the password is the first line
        of `password_file`, which each new connection reads again. `compression` is for appends:
        every session reads compressed entries.

        `when_full` says if a call raises Overloaded at `inflight_bytes_max`, or if appends wait for room. While 32
        or more appends are in flight, a further one may wait `linger` for others, which saves processor time.
        """
        if when_full not in ("raise", "wait"):
            raise ValueError(f"when_full must be 'raise' or 'wait', not {when_full!r}")
        if not 0 <= linger <= 1:
            raise ValueError(f"linger must be from 0 to 1 second, not {linger}")
        self._waits = when_full == "wait"
        if compression not in CODECS:
            raise ValueError(f"compression must be 'none', 'lz4' or 'zstd', not {compression!r}")
        options = _abi.SessionOptions(
            cluster_name=text("cluster_name", cluster_name), tls_dir=text("tls_dir", tls_dir),
            user=text("user", user), password=text("password", password),
            password_file=text("password_file", password_file),
            timeout_ms=milliseconds("timeout", timeout),
            batch_bytes_max=number("batch_bytes_max", batch_bytes_max, 32, 1),
            inflight_bytes_max=number("inflight_bytes_max", inflight_bytes_max, 64, 1),
            when_full=_abi.FULL_REFUSE_APPENDS if self._waits else _abi.FULL_REFUSE, linger_us=round(linger * 1e6),
            compression=CODECS.index(compression))
        node = nodes if isinstance(nodes, NodeBase) else None
        if not isinstance(nodes, NodeBase):
            options.nodes = text("nodes", nodes if isinstance(nodes, str) else ",".join(nodes))
        if isinstance(offsets_group, str):
            offsets_group = self._look_up_before_open(offsets_group, options, node)
        options.has_offsets_group = offsets_group is not None
        options.offsets_group = number("offsets_group", offsets_group or 0, 32)
        self._open(options, node)

    def _open(self, options: _abi.SessionOptions, node: NodeBase | None) -> None:
        self._handle = SessionHandle(type(self)._make_dispatcher())
        if node is None:
            check(lib.sluice_session_open(options, self._handle.dispatcher.queue, self._handle.pointer))
        else:
            node._handle.call(lib.sluice_node_session, options, self._handle.dispatcher.queue, self._handle.pointer)
        self._group_names = Names(self._handle)
        self._closer = weakref.finalize(self, self._handle.close_and_log)

    def _look_up_before_open(self, name: str, options: _abi.SessionOptions, node: NodeBase | None) -> int:
        """The options need the number, so a first session only looks it up."""
        self._open(options, node)
        try:
            return self._look_up(name)
        finally:
            self._closer()

    def _number(self, group: int | str) -> int:
        known = self._group_names.known(group)
        return self._look_up(known) if isinstance(known, str) else known

    def _look_up(self, name: str) -> int:
        """Waits for the number of a name, or raises if the caller cannot wait."""
        raise NotImplementedError

    def consumer(self, group: int | str, name: str, *, start: Literal["first", "end"] = "first",
                 from_index: int | None = None, skip_trimmed: bool = False, count_max: int = 1000,
                 read_ahead_bytes: int = 8 << 20, rewind: bool = False, forget_after: float | None = None) -> C:
        """Makes the only consumer of a log under a name, and fences the previous one.

        It begins at `from_index`, or else at the stored offset, or else at `start`. If the log has lost entries
        that were read, it ends with the code "conflict". With `rewind` it goes on, and sets `Batch.rewound`.
        The offsets are deleted if no consumer of the name has run for `forget_after` seconds.
        """
        options = _abi.ConsumerOptions(from_=0 if from_index is None else number("from_index", from_index, 64, 1))
        options.flags = _abi.REWIND if rewind else 0
        options.forget_after_ms = age_of(forget_after)
        return self._join(options, [group], name, start, skip_trimmed, count_max, read_ahead_bytes)

    def shared_consumer(self, groups: Iterable[int | str], name: str, *, start: Literal["first", "end"] = "first",
                        skip_trimmed: bool = False, count_max: int = 1000, read_ahead_bytes: int = 8 << 20,
                        lease: float = 10.0, work_max: float | None = 300.0, rewind: bool = False,
                        skip_deleted: bool = False, forget_after: float | None = None) -> C:
        """Makes a consumer that shares the logs with the others of its name.

        They take its logs if its process is silent for `lease`, or if it neither asks for a batch nor commits for
        `work_max`. With `skip_deleted` it reports a deleted log in `Batch.deleted`, and goes on with the others.
        """
        options = _abi.ConsumerOptions(
            flags=_abi.SHARED | (_abi.REWIND if rewind else 0) | (_abi.SKIP_DELETED if skip_deleted else 0),
            lease_ms=milliseconds("lease", lease), forget_after_ms=age_of(forget_after),
            work_ms_max=_abi.FOREVER if work_max is None else milliseconds("work_max", work_max))
        return self._join(options, groups, name, start, skip_trimmed, count_max, read_ahead_bytes)

    def _join(self, options: _abi.ConsumerOptions, groups: Iterable[int | str], name: str, start: str,
              skip_trimmed: bool, count_max: int, read_ahead_bytes: int) -> C:
        if start not in ("first", "end"):
            raise ValueError(f'start must be "first" or "end", not {start!r}')
        if isinstance(groups, str):
            raise TypeError("groups must be a list of numbers or names, not one str")
        numbers = [self._number(group) for group in groups]
        options.name = text("name", name)
        options.groups = (ctypes.c_uint32 * len(numbers))(*numbers)
        options.group_count = len(numbers)
        options.flags |= (_abi.START_AT_END if start == "end" else 0) | (_abi.SKIP_TRIMMED if skip_trimmed else 0)
        options.count_max = number("count_max", count_max, 32, 1)
        options.read_ahead_bytes = number("read_ahead_bytes", read_ahead_bytes, 64, 1)
        handle = Handle("consumer", lib.sluice_consumer_free, dispatcher=self._handle.dispatcher)
        self._handle.call(lib.sluice_consumer_open, options, handle.pointer)
        own = {known: group for known, group in self._group_names.numbers.copy().items() if group in numbers}
        return self._consumer_class(self, handle, own)

    def _closing(self) -> Iterator[float]:
        """If the caller is cancelled, the end of the program waits for the open requests."""
        if self._closer.detach():
            # It refers to the handle, so it runs only at exit, and never in a garbage collection.
            self._closer = weakref.finalize(self._handle, finish_close, self._handle)
        return self._handle.closing()

    def _flush(self) -> Future[None]:
        return self._handle.submit(nothing_of, lib.sluice_flush)

    def _end_close(self, leaving: BaseException | None) -> None:
        self._closer.detach()
        report(self._handle.unseen_failure(), leaving)

    def _room(self) -> Future[None]:
        return self._handle.submit(nothing_of, lib.sluice_room)

    def _last(self, group: int) -> Future[int]:
        return self._handle.submit(index_of, lib.sluice_last, group)

    def _create_groups(self, count: int, replicas: int) -> Future[int]:
        return self._handle.submit(index_of, lib.sluice_groups_create_placed, number("count", count, 32, 1),
                                   number("replicas", replicas, 32))

    def _group_options(self, group: int) -> Future[GroupOptions]:
        return self._handle.submit(group_options_of, lib.sluice_group_options_get, group)

    def _set_group_options(self, group: int, writer_only: bool | None,
                           consumer_bytes_max: int | None) -> Future[GroupOptions]:
        return self._handle.submit(group_options_of, lib.sluice_group_options_set, group,
                                   *options_change(writer_only, consumer_bytes_max))

    def _tenure(self, group: int) -> Future[Tenure | None]:
        return self._handle.submit(tenure_of, lib.sluice_tenure_get, group)

    def _groups(self) -> Future[list[Group]]:
        return self._handle.submit(groups_of, lib.sluice_groups)

    def _members(self) -> Future[list[Member]]:
        return self._handle.submit(members_of, lib.sluice_members)

    def _promote_member(self, node: int) -> Future[None]:
        return self._handle.submit(nothing_of, lib.sluice_member_promote, number("node", node, 32, 1))

    def _remove_member(self, node: int, voters: int | None) -> Future[None]:
        return self._handle.submit(nothing_of, lib.sluice_member_shrink, number("node", node, 32, 1),
                                   0 if voters is None else number("voters", voters, 16, 1))

    def _replace_member(self, node: int, by: int) -> Future[None]:
        return self._handle.submit(nothing_of, lib.sluice_member_replace, number("node", node, 32, 1),
                                   number("by", by, 32, 1))

    def _move_member(self, node: int, address: str) -> Future[None]:
        return self._handle.submit(nothing_of, lib.sluice_member_move, number("node", node, 32, 1),
                                   text("address", address))

    def _transfer_leader(self, group: int, to: int | None) -> Future[int]:
        return self._handle.submit(index_of, lib.sluice_leader_transfer, group,
                                   0 if to is None else number("to", to, 32, 1))

    def _read(self, group: int, from_index: int, count_max: int) -> Future[Batch]:
        return self._handle.submit(batch_of, lib.sluice_read, group,
                                   number("from_index", from_index, 64), number("count_max", count_max, 32, 1))

    def _replay(self, group: int, after: Checkpoint, timeout: float) -> Future[Batch]:
        if not 0 <= timeout <= 4_000_000:
            raise ValueError(f"timeout must be from 0 to 4,000,000 seconds, not {timeout}")
        return self._handle.submit(batch_of, lib.sluice_replay, group, _abi.Checkpoint(*checkpoint_of(after)),
                                   math.ceil(timeout * 1000))

    def _entry_bytes_max(self) -> Future[int]:
        return self._handle.submit(index_of, lib.sluice_entry_bytes_max)

    def _end(self, group: int) -> Future[int]:
        return self._handle.submit(index_of, lib.sluice_end, group)

    def _trim(self, group: int, first: int) -> Future[int]:
        return self._handle.submit(index_of, lib.sluice_trim, group, number("first", first, 64))

    def _offsets(self, name: str) -> Future[dict[int, int]]:
        return self._handle.submit(offsets_of, lib.sluice_offsets, text("name", name))

    def _names(self) -> Future[list[str]]:
        return self._handle.submit(names_of, lib.sluice_names)

    def _forget(self, name: str) -> Future[None]:
        return self._handle.submit(lambda _: None, lib.sluice_forget, text("name", name))
