"""The names of groups that one session has looked up."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Future

from ._abi import lib
from ._convert import index_of, logs_of, number, text
from ._events import Handle, Request
from .values import Error


def cannot_wait(name: str, way_out: str) -> Error:
    return Error(f"the session has not looked up the group {name!r}, and this call cannot wait: "
                 f"{way_out} find_group({name!r}) first", "invalid_request")


class Lookup(Request[int]):
    """Notes the number before a waiter sees it, and also if nobody waits any more."""

    def __init__(self, handle: Handle, note: Callable[[int], int]) -> None:
        super().__init__(handle, index_of)
        self._note = note

    def set_result(self, result: int) -> None:
        super().set_result(self._note(result))


class Names:
    """A name keeps its first number, also if its group is deleted and another group gets the name.

    Only a success of find(), open() or delete() changes that.
    """

    def __init__(self, session: Handle) -> None:
        self.numbers: dict[str, int] = {}
        self._session = session
        self._lookups: dict[str, Future[int]] = {}

    def known(self, group: int | str) -> int | str:
        """Returns the number if the session has it, and else the name."""
        return self.numbers.get(group, group) if isinstance(group, str) else number("group", group, 32)

    def resolve(self, name: str) -> Future[int]:
        """Is for the first use of a name. Concurrent callers share one request, and so one time-out."""
        lookup = self._lookups.get(name)
        if lookup is None or lookup.done() or self._session.inherited:
            lookup = Lookup(self._session, lambda found: self.numbers.setdefault(name, found))
            self._lookups[name] = self._session.begin(lookup, lib.sluice_group_find, (text("name", name),))
            lookup.add_done_callback(lambda _: self._lookups.pop(name, None))
        return lookup

    def find(self, name: str) -> Future[int]:
        return self._session.begin(self._refresh(name), lib.sluice_group_find, (text("name", name),))

    def open(self, name: str, replicas: int) -> Future[int]:
        return self._session.begin(self._refresh(name), lib.sluice_group_open,
                                   (text("name", name), number("replicas", replicas, 32)))

    def delete(self, group: int | str) -> Future[None]:
        known = self.known(group)
        if isinstance(known, str):
            return self._session.submit(lambda _: None, lib.sluice_group_delete_named, text("group", known))
        deleted: int = known
        return self._session.submit(lambda _: self.forget(deleted, group), lib.sluice_group_delete, deleted)

    def forget(self, deleted: int, given: int | str = 0) -> None:
        # A service that deletes its logs by name must not pay for all the others each time.
        names = [given] if isinstance(given, str) else [name for name, each in self.numbers.copy().items() if each == deleted]
        for name in names:
            if self.numbers.get(name) == deleted:
                del self.numbers[name]

    def peek(self, name: str) -> Future[int]:
        """Does not note the number. After a deletion, it fails when the directory no longer lists or counts the name."""
        return self._session.submit(index_of, lib.sluice_group_find, text("name", name))

    def refuse_successor(self, name: str, found: int | None) -> None:
        """A deletion of the old number would succeed, and leave the log that has the name now."""
        if found is not None and self.numbers.get(name, found) != found:
            self.forget(self.numbers[name], name)
            raise Error(f"another log has the name {name!r} now: call again to delete that one", "unknown_group")

    def logs(self, prefix: str, after: str, count_max: int) -> Future[list[tuple[str, int]]]:
        return self._session.submit(logs_of, lib.sluice_logs, text("prefix", prefix or None) or b"", text("after", after or None),
                                    number("count_max", count_max, 32))

    def _refresh(self, name: str) -> Lookup:
        def note(found: int) -> int:
            self.numbers[name] = found
            return found

        return Lookup(self._session, note)
