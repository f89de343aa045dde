"""The names of groups that one session has looked up."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Future

from ._abi import lib
from ._convert import index_of, number, text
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

    def delete(self, group: int) -> Future[None]:
        def forget(_: object) -> None:
            for name, known in self.numbers.copy().items():
                if known == group:
                    del self.numbers[name]

        return self._session.submit(forget, lib.sluice_group_delete, group)

    def _refresh(self, name: str) -> Lookup:
        def note(found: int) -> int:
            self.numbers[name] = found
            return found

        return Lookup(self._session, note)
