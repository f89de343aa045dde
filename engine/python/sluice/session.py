"""Sessions and consumers with blocking calls. Any thread may use them."""

from __future__ import annotations

import concurrent.futures
import logging
import time
from collections.abc import Iterator
from concurrent.futures import Future

from ._events import refuse_in_callback, wait
from ._requests import ConsumerBase, SessionBase
from ._threads import sleep_through
from .values import Batch, Closed, Data, Error, Offset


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

    def append(self, group: int, data: Data) -> int:
        """Returns the index of the entry when it is committed."""
        return wait(lambda: self._append(group, data))

    def submit(self, group: int, data: Data) -> Future[int]:
        """Appends without waiting. Entries enter a log in the order of the calls, each at most once.

        Raises Overloaded at once if `inflight_bytes_max` is reached.
        """
        return self._append(group, data)

    def read(self, group: int, from_index: int = 0, count_max: int = 1000) -> Batch:
        """Reads from an index on (0: the first that is kept). The batch is empty only at the end of the log."""
        return wait(lambda: self._read(group, from_index, count_max))

    def end(self, group: int) -> int:
        """Returns the index behind all entries that were acknowledged before the call."""
        return wait(lambda: self._end(group))

    def trim(self, group: int, first: int) -> int:
        """Deletes the entries before `first`, and returns the first index that is kept."""
        return wait(lambda: self._trim(group, first))

    def offsets(self, name: str) -> dict[int, int]:
        """Returns for each group the first index that the consumers of a name have not committed."""
        return wait(lambda: self._offsets(name))

    def forget(self, name: str) -> None:
        """Deletes the offsets of a name."""
        wait(lambda: self._forget(name))

    def close(self) -> None:
        """Closes the consumers, and waits for the requests so far. Ctrl-C ends only the wait."""
        try:
            sleep_through(self._closing())
        except KeyboardInterrupt:
            self._closer.detach()  # the end of the program does not wait again
            raise

    def __enter__(self) -> Session:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
