"""The rules for etcd's API and Redis: each listener has each acknowledged key, and a restore has the keys of its time."""

import contextlib
import itertools
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

from harness.env import wait_until
from harness.node import Node

from .backup_checker import Goal, Plan
from .checker import wait_until_healthy
from .deployment import Site
from .store_clients import CLIENTS, Unavailable


def value_of(key: str) -> str:
    return key.ljust(700, ".")


class Store:
    """The store of a site, and the record of its clients. Each key is written once."""

    def __init__(self, site: Site, group: int | None = None) -> None:
        self.site, self.client = site, CLIENTS[site.store](site)
        self.group = site.create_empty_group() if group is None else group
        self.sent_ns: dict[str, int] = {}
        self.acked_ns: dict[str, int] = {}  # a key that a read has shown counts too
        self._numbers = itertools.count(1)
        self._trouble: Unavailable | None = None
        site.record.states.add(self.group)
        site.store_options = lambda: self.client.options(self.group)
        for node in site.listeners():
            assert node.stop() == 0
            site.add_store(node)
            node.start(60)
            wait_until_healthy(site, but_for=("no other voter has a Redis",) if node is site.listeners()[0] else ())

    # --- clients -------------------------------------------------------------------------------

    def try_write(self, node: Node) -> bool:
        key = f"{self.site.name}-{next(self._numbers)}"
        self.sent_ns[key] = time.time_ns()
        try:
            self.client.put(node, key, value_of(key))
        except Unavailable as error:
            self._trouble = error
            return False
        self.acked_ns[key] = time.time_ns()
        return True

    def write(self, node: Node) -> None:
        with self._naming_trouble():
            wait_until(lambda: self.try_write(node), f"{self._name(node)} takes a write", 60, 0.1)

    @contextlib.contextmanager
    def writers(self) -> Iterator[None]:
        """Each listener has a client that writes until the block ends."""
        ends = threading.Event()

        def work(node: Node) -> None:
            while not ends.wait(0 if self.try_write(node) else 0.1):
                pass
        with ThreadPoolExecutor(len(self.site.listeners())) as pool:
            results = pool.map(work, self.site.listeners())
            try:
                yield
            finally:
                ends.set()
            list(results)

    def read(self, node: Node) -> set[str]:
        def try_read() -> list[dict[str, str]]:
            try:
                return [self.client.read(node)]
            except Unavailable as error:
                self._trouble = error
                return []
        with self._naming_trouble():
            found, = wait_until(try_read, f"{self._name(node)} answers a read", 60, 0.1)
        wrong = [key for key, value in found.items() if value != value_of(key)]
        assert not wrong, f"{self._name(node)} has {found[wrong[0]]!r} in {wrong[0]}"
        return set(found)

    def _name(self, node: Node) -> str:
        return f"{self.site.store} on node {node.id} of {self.site.name}"

    @contextlib.contextmanager
    def _naming_trouble(self) -> Iterator[None]:
        try:
            yield
        except AssertionError as error:
            raise AssertionError(f"{error}; the last failure was: {self._trouble}") from None

    # --- rules ---------------------------------------------------------------------------------

    def check_keys(self) -> None:
        for node in self.site.listeners():
            found = self.read(node)
            _check_keys(self._name(node), found, due=set(self.acked_ns), possible=set(self.sent_ns))
            self.acked_ns = dict.fromkeys(found, time.time_ns()) | self.acked_ns

    def check_at_end(self) -> None:
        self.check_keys()

    def check_restored(self, new: Site, goal: Goal, plan: Plan) -> None:
        """A complete group has the keys of its time. After any restore, the store takes writes."""
        store = new.add_part(Store(new, self.group))
        is_complete = plan.status == 0 or self.group not in plan.named
        is_exact = is_complete and not (goal.moment and self.site.record.clock_wrong_until_ns)
        goal_ns = goal.moment.time_ns if goal.moment else time.time_ns()
        found = store.read(new.listeners()[0])
        new.tell(f"{new.store} has {len(found)} of {len(self.acked_ns)} keys" + ", which must be exact" * is_exact)
        _check_keys(f"{new.store} of {new.name}", found,
                    due={key for key, at_ns in self.acked_ns.items() if is_exact and at_ns < goal_ns},
                    possible={key for key, at_ns in self.sent_ns.items() if not is_exact or at_ns < goal_ns})
        store.sent_ns, store.acked_ns = dict.fromkeys(found, 0), dict.fromkeys(found, 0)
        for node in new.listeners():
            store.write(node)
        store.check_keys()
        # A log that ends before the store's first start has no store, so a new one begins.
        may_be_new = not found and not (is_exact and any(at_ns < goal_ns for at_ns in self.acked_ns.values()))
        store.client.check_follows(self.client, may_be_new)


def _check_keys(where: str, found: set[str], due: set[str], possible: set[str]) -> None:
    assert due <= found, f"{where} has lost {len(due - found)} keys, such as {min(due - found)}"
    assert found <= possible, f"{where} has {min(found - possible)}, which nobody had sent by then"
