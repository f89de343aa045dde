"""A StateMachine that follows one group. `Node.replicate()` makes it."""

from __future__ import annotations

import ctypes
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from dataclasses import dataclass
from typing import Any, Generic, TypeVar

from . import _abi
from ._abi import lib
from ._bridge import Bridge
from ._convert import index_of, sized
from ._events import Handle, refuse_in_callback, wait
from ._threads import sleep_through
from .machine import StateMachine
from .values import Data, Error, Reply

M = TypeVar("M", bound=StateMachine)
T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class ReplicaStatus:
    phase: str  # "starting", "restoring", "running" or "stopped"
    leader: int  # 0: not known
    applied_index: int
    commit_index: int
    first_index: int
    snapshot_index: int
    problem: str  # why it has stopped; the logger "sluice" has the traceback
    active_version: int = 0  # at commit_index
    differs_index: int = 0  # of a snapshot where another replica has another digest; 0: none


class Replica(Generic[M]):
    """Any thread may use it, on any node. It runs until it or its node is closed."""

    def __init__(self, node: Handle, options: _abi.ReplicaOptions, machine: M, running: set[Replica[Any]]) -> None:
        self._machine = machine
        self._bridge = Bridge(machine)
        self._handle = Handle("replica", lib.sluice_replica_free, self._bridge)
        self._running = running
        running.add(self)  # the library calls the bridge, also if the user drops the replica
        try:
            node.call(lib.sluice_replica_start, options, self._bridge.functions, self._handle.dispatcher.queue,
                      self._handle.pointer)
        except Error:
            running.discard(self)
            raise

    def propose(self, command: Data) -> Reply:
        """Appends a command through the leader, and returns the reply of this node's machine."""
        return wait(lambda: self.submit(command))

    def submit(self, command: Data) -> Future[Reply]:
        """Proposes without waiting. Commands are applied in the order of the calls, each at most once."""
        return self._handle.submit(lambda event: Reply(event.index, ctypes.string_at(event.reply, event.reply_size)),
                                   lib.sluice_replica_propose, *sized(command))

    def read(self, function: Callable[[M], T], *, stale: bool = False) -> T:
        """Calls `function` with the machine, on its thread. Return a copy of anything that can change.

        The state has every command that was acknowledged anywhere before this call. With `stale` it has
        those that this replica has answered, and the read takes no round trip.
        """
        return wait(lambda: self._read(function, stale)).result()

    def snapshot(self) -> int:
        """Makes all replicas take a snapshot. Returns its index when this node and a majority hold it."""
        return wait(self._snapshot)

    def status(self) -> ReplicaStatus:
        state = _abi.ReplicaState()
        self._handle.call(lib.sluice_replica_status, state)
        problem = state.problem.decode(errors="replace")
        return ReplicaStatus(("starting", "restoring", "running", "stopped")[state.phase], state.leader,
                             state.applied_index, state.commit_index, state.first_index, state.snapshot_index, problem,
                             state.active_version, state.differs_index)

    def close(self) -> None:
        """Waits for the machine's current call. Open requests fail."""
        refuse_in_callback()
        sleep_through(self._closing())

    def _closing(self) -> Iterator[float]:
        yield from self._handle.closing(self._bridge.free)
        self._running.discard(self)

    def _snapshot(self) -> Future[int]:
        return self._handle.submit(index_of, lib.sluice_replica_snapshot)

    def _read(self, function: Callable[[M], T], stale: bool) -> Future[Future[T]]:
        """The outer future has the errors of Sluice, and the inner one those of `function`."""
        seen: Future[T] = Future()

        def look() -> None:
            try:
                seen.set_result(function(self._machine))
            except BaseException as error:
                seen.set_exception(error)

        reads, key = self._bridge.reads, next(self._bridge.keys)
        reads[key] = look
        try:
            done = self._handle.submit(lambda _: seen, lib.sluice_replica_read, not stale,
                                       self._bridge.look_function, key)
        except Error:
            del reads[key]
            raise
        done.add_done_callback(lambda _: reads.pop(key))
        return done
