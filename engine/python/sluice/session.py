"""Sessions and consumers with blocking calls. Any thread may use them."""

from __future__ import annotations

import concurrent.futures
import contextlib
import logging
import threading
import time
from collections.abc import Iterable, Iterator, Mapping
from concurrent.futures import Future
from typing import Any, TypeVar

from . import _appends, _feeds, _replay
from ._acquire import Acquisition
from ._convert import checkpoint_of, index_of, indexes_of
from ._events import PAUSE_S, Handle, ThreadDispatcher, in_callback, refuse_in_callback, wait
from ._feeds import Feed
from ._futures import Request
from ._names import cannot_wait
from ._requests import ConsumerBase, SessionBase
from ._threads import sleep_through
from .events import Standby
from .values import Batch, Checkpoint, Closed, Data, Entry, Error, Group, GroupOptions, Member, Offset, Overloaded
from .values import Tenure
from .writer import Writer

T = TypeVar("T")


class Consumer(ConsumerBase):
    """The entries of a log come in order, and at least once: the next owner begins at the last commit."""

    def next(self, timeout: float | None = None) -> Batch:
        """Returns the next entries of one of the logs. After `timeout` without any, the batch is empty."""
        refuse_in_callback()
        with self._next() as future:
            concurrent.futures.wait([future], timeout)
            return self._take(future)

    def commit(self, done: Batch | Offset) -> None:
        """Stores that these entries are done, and the earlier ones of their log.

        Raises Fenced if the log has another owner. A shared consumer can go on then.
        """
        wait(lambda: self._commit(done))

    def submit_commit(self, done: Batch | Offset) -> Future[None]:
        """Commits without waiting. Commits take effect in the order of the calls."""
        return self._commit(done)

    def seek(self, group: int | str, index: int) -> None:
        """Continues a log at `index`, forward or back. The stored offset follows.

        Do not commit earlier batches of this log: that is refused only until the consumer has delivered that far again.
        A next() that waits returns an empty batch.

        Raises Fenced unless the consumer owns the log. If the log does not have the index, next() raises.
        """
        refuse_in_callback()
        with contextlib.closing(self._seek(self._session._number(self._own_log(group)), index)) as steps:
            for step in steps:
                step.result()

    def logs(self) -> list[int]:
        """Waits until the consumer has joined, and returns the logs that it owns now."""
        return wait(self._logs)

    def __iter__(self) -> Iterator[Batch]:
        """Yields batches until the consumer is closed. It logs temporary errors, and goes on."""
        while True:
            try:
                yield self.next()
            except Closed:
                if self._handle.inherited:
                    raise
                return
            except Error as error:
                if not error.temporary:
                    raise
                logging.getLogger("sluice").warning("%s", error)
                time.sleep(0.1)

    def __enter__(self) -> Consumer:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Session(SessionBase[Consumer]):
    """A connection to a cluster. It finds the leaders, and retries for `timeout`."""

    _consumer_class = Consumer
    _make_dispatcher = ThreadDispatcher.get

    def append(self, group: int | str, data: Data, *, if_last: int | Entry | None = None) -> int:
        """Returns the index of the entry when it is committed.

        With `if_last`, it raises Conflict unless the log ends with this entry, or at this index (0: it is empty).
        """
        return wait(lambda: self._send(Request(self._handle, index_of), *_appends.one(group, data, if_last)))

    def submit(self, group: int | str, data: Data, *, if_last: int | Entry | None = None) -> Future[int]:
        """Appends without waiting for the commit. Entries enter a log in the order of the calls, each at most once.

        A failure stops later appends to its log ("sequence_gap") until you have seen it: in result() or exception() of
        one of these appends, or in flush(). At `inflight_bytes_max` it raises Overloaded, or waits: see `when_full`.
        """
        function, arguments = _appends.one(group, data, if_last)
        return self._send(Request(self._handle, index_of), function, arguments)

    def append_many(self, group: int | str, entries: Iterable[Data]) -> list[int]:
        """Appends the entries for the cost of one call, and returns their indexes.

        It is not atomic. An entry that fails stops the later ones, and `Error.appended` names the earlier ones.
        """
        return wait(lambda: self._send(Request(self._handle, indexes_of), *_appends.many(group, entries)))

    def submit_many(self, group: int | str, entries: Iterable[Data]) -> Future[list[int]]:
        return self._send(Request(self._handle, indexes_of), *_appends.many(group, entries))

    def append_atomic(self, group: int | str, records: Iterable[Data] | Data, *, count: int | None = None,
                      if_last: int | Entry | None = None) -> int:
        """Appends all records or none, and returns the index of the first. Each record has an index.

        Readers get one Entry, whose `split()` returns the records. With `count`, `records` is the data of so many
        records in an encoding of your own.
        """
        return wait(lambda: self._send(Request(self._handle, index_of),
                                       *_appends.atomic(group, records, count, if_last)))

    def submit_atomic(self, group: int | str, records: Iterable[Data] | Data, *, count: int | None = None,
                      if_last: int | Entry | None = None) -> Future[int]:
        return self._send(Request(self._handle, index_of), *_appends.atomic(group, records, count, if_last))

    def flush(self) -> None:
        """Waits for all earlier appends. Raises the first error that you had not seen. Then all count as seen."""
        wait(self._flush)

    def entry_bytes_max(self) -> int:
        """Returns the size of the largest entry or record. An atomic append counts whole, with 4 bytes for each record."""
        return wait(self._entry_bytes_max)

    def last(self, group: int | str) -> int:
        """Returns the index of the last entry or record, for `if_last`. 0: the log has never had one."""
        return wait(lambda: self._last(self._number(group)))

    def _send(self, future: Request[T], function: Any, arguments: tuple[Any, ...],
              writer: Handle | None = None) -> Future[T]:
        if isinstance(arguments[0], str):
            arguments = (self._number(arguments[0]), *arguments[1:])
        while True:
            try:
                return (writer or self._handle).begin(future, function, arguments)
            except Overloaded:
                if not self._waits or future.needs_this_thread():
                    raise
            try:
                self._room().result()
            except Overloaded:  # the queue of the process is full
                sleep_through([PAUSE_S])

    def _look_up(self, name: str) -> int:
        if threading.get_ident() in in_callback:
            raise cannot_wait(name, "outside of callbacks, call")
        return self._group_names.resolve(name).result()

    def writer(self, group: int | str) -> Writer:
        """Opens the one writer of a log, and fences all earlier ones. Then the log demands the fsync policy "always".

        After an error with `unknown`, the earlier writer may be fenced. Raises Conflict if the log has a living owner.
        """
        refuse_in_callback()
        writer = Writer(self, self._number(group))
        writer.end = writer._open().result()
        return writer

    def acquire(self, group: int | str, owner: str, lease: float = 5.0, *, wait: float | None = None, force: bool = False) -> Writer:
        """Waits until the log is free, and then opens its writer. After `wait` seconds it raises Conflict.

        The log is free if nobody has acquired it, or its owner has released it, or has been silent for its `lease`.
        With `force` it does not wait. Until the release, only the writer can trim or delete the log, or set its options.
        Closing or dropping the writer releases the log, and so does closing the session.
        """
        refuse_in_callback()
        acquisition, log = Acquisition(owner, lease, wait, force), self._number(group)
        while True:
            writer = Writer(self, log)
            try:
                with writer._opening():
                    writer.end = writer._acquire(acquisition.next_try()).result()
                return writer
            except Error as error:
                if not acquisition.goes_on(error):
                    raise
                if error.temporary:
                    sleep_through([_replay.RETRY_S])

    def tenure(self, group: int | str) -> Tenure | None:
        """Returns who owns the log."""
        return wait(lambda: self._tenure(self._number(group)))

    def replay(self, group: int | str, after: Checkpoint = Checkpoint(), follow: bool = False) -> Iterator[Entry]:
        """Yields the entries after a checkpoint, until it has all that were acknowledged before its last step.

        With `follow` it waits for further entries until the session is closed. It logs temporary errors then, and
        goes on. It raises Conflict if the log does not have the checkpoint's record, as after a restore, and Trimmed
        if records after it are deleted or missing. The checkpoint of a writer's record also works in a copy of the log.
        """
        return _replay.entries(self, self._group_names.known(group), checkpoint_of(after), follow)

    def replay_batch(self, group: int | str, after: Checkpoint = Checkpoint(), timeout: float = 0.0) -> Batch:
        """Is one step of replay(). Continue with the checkpoint of the last entry.

        At the end of the log it waits up to `timeout` for entries, and then returns an empty batch.
        """
        return wait(lambda: self._replay(self._number(group), after, timeout))

    def follow(self, prefix: str = "", checkpoints: Mapping[str, Checkpoint] | None = None, *, name: str | None = None,
               keep_bytes: int = 1 << 30, read_ahead_bytes: int = 8 << 20) -> Feed:
        """Follows all logs whose names begin with `prefix`, which is empty or ends with "/".

        Logs without a checkpoint begin at their beginning. With `name`, trims and retention wait for `Feed.confirm()`
        until a log is larger than `keep_bytes`. They also wait while this standby is away, until forget_standby().
        """
        feed = Feed(self)
        wait(lambda: feed._open(prefix, checkpoints, name, keep_bytes, read_ahead_bytes))
        return feed

    def standbys(self) -> list[Standby]:
        return wait(lambda: _feeds.standbys(self))

    def forget_standby(self, prefix: str, name: str) -> None:
        """Trims and retention no longer wait for it."""
        wait(lambda: _feeds.forget_standby(self, prefix, name))

    def read(self, group: int | str, from_index: int = 0, count_max: int = 1000) -> Batch:
        """Reads from an index on (0: the first that is kept). The batch is empty only at the end of the log."""
        return wait(lambda: self._read(self._number(group), from_index, count_max))

    def end(self, group: int | str) -> int:
        """Returns the index behind all entries that were acknowledged before the call."""
        return wait(lambda: self._end(self._number(group)))

    def trim(self, group: int | str, first: int) -> int:
        """Deletes the entries before `first`, and returns the first index that is kept. An acquired log needs Writer.trim()."""
        return wait(lambda: self._trim(self._number(group), first))

    def offsets(self, name: str) -> dict[int, int]:
        """Returns for each group the first index that the consumers of a name have not committed."""
        return wait(lambda: self._offsets(name))

    def names(self) -> list[str]:
        """Returns the names of consumers in the offsets group."""
        return wait(self._names)

    def forget(self, name: str) -> None:
        """Deletes the offsets of a name."""
        wait(lambda: self._forget(name))

    def create_groups(self, count: int = 1, *, replicas: int = 0) -> list[int]:
        """Creates groups, waits until they have leaders, and returns their numbers. Each is on `replicas` nodes: 3, 5 or 7.
        With 0 it is on all nodes."""
        first = wait(lambda: self._create_groups(count, replicas))
        return list(range(first, first + count))

    def find_group(self, name: str) -> int:
        """Returns the number of the group that has the name now. Later calls of this session use that number."""
        return wait(lambda: self._group_names.find(name))

    def open_group(self, name: str, replicas: int = 0) -> int:
        """Is find_group(), but creates the group if there is none. All callers get the same group.

        A name has 1 to 255 letters, digits, '.', '_', '-' or '/'. It begins with a letter, or with a digit if it has a '/'.
        """
        return wait(lambda: self._group_names.open(name, replicas))

    def logs(self, prefix: str = "", *, after: str = "", count_max: int = 0) -> list[tuple[str, int]]:
        """Returns the name and the number of each group whose name begins with `prefix`, by name.

        To get them in parts, pass a `count_max`, and then the last name as `after`.
        """
        return wait(lambda: self._group_names.logs(prefix, after, count_max))

    def group_options(self, group: int | str) -> GroupOptions:
        return wait(lambda: self._group_options(self._number(group)))

    def set_group_options(self, group: int | str, *, writer_only: bool | None = None,
                          consumer_bytes_max: int | None = None) -> GroupOptions:
        """Changes the options that are not None, and returns all of them."""
        return wait(lambda: self._set_group_options(self._number(group), writer_only, consumer_bytes_max))

    def delete_group(self, group: int | str) -> None:
        """Deletes a group permanently, with all its entries."""
        names = self._group_names

        def holder_of(name: str) -> int | None:
            with contextlib.suppress(Error):
                return wait(lambda: names.peek(name))
            return None

        if isinstance(group, str) and group in names.numbers:
            names.refuse_successor(group, holder_of(group))
        wait(lambda: names.delete(group))
        if isinstance(group, str):
            holder_of(group)

    def groups(self) -> list[Group]:
        return wait(self._groups)

    def members(self) -> list[Member]:
        return wait(self._members)

    def promote_member(self, node: int) -> None:
        """Makes a learner a voter.

        Each change of members waits until all groups have made it. After the code "timeout", repeat the call.
        """
        wait(lambda: self._promote_member(node))

    def remove_member(self, node: int, *, voters: int | None = None) -> None:
        """Removes a node permanently. Keep it running until the call returns.

        A voter hands its vote to a learner that is up. Without one, three voters must remain. With `voters`, exactly
        that many remain.
        """
        wait(lambda: self._remove_member(node, voters))

    def replace_member(self, node: int, by: int) -> None:
        """Gives the place of a node to the learner `by`, and removes the node."""
        wait(lambda: self._replace_member(node, by))

    def move_member(self, node: int, address: str) -> None:
        """Tells the cluster the new address of a node."""
        wait(lambda: self._move_member(node, address))

    def transfer_leader(self, group: int | str, to: int | None = None) -> int:
        """Hands a group to node `to`, or to the follower with the most entries. Returns the new leader."""
        return wait(lambda: self._transfer_leader(self._number(group), to))

    def close(self) -> None:
        """Closes the consumers, and waits for the requests so far. Ctrl-C ends only the wait.

        Raises the first error of an append that you have not seen.
        """
        self._close(None)

    def _close(self, leaving: BaseException | None) -> None:
        try:
            sleep_through(self._closing())
        except KeyboardInterrupt:
            self._closer.detach()  # the end of the program does not wait again
            raise
        self._end_close(leaving)

    def __enter__(self) -> Session:
        return self

    def __exit__(self, _kind: object, leaving: BaseException | None, _traceback: object) -> None:
        self._close(leaving)
