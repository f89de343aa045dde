"""A node of a cluster in this process. Its threads do not need the interpreter."""

from __future__ import annotations

import contextlib
import ctypes
import logging
import os
import threading
import weakref
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import Future
from typing import Any, TypeVar

from . import _abi
from ._abi import lib
from ._convert import Path, check, milliseconds, number, text
from ._events import Handle, refuse_in_callback, wait
from ._requests import NodeBase
from ._start import StopFlag, start_node
from ._threads import call_blocking
from .machine import StateMachine
from .replica import Replica
from .session import Session
from .values import Closed, Error

M = TypeVar("M", bound=StateMachine)
LEVELS = logging.DEBUG, logging.INFO, logging.WARNING, logging.ERROR


def log_notice(level: int, line: str) -> None:
    logging.getLogger("sluice").log(level, "%s", line)


# By the `user` of each node. The function of C lives as long as the process, because a node can outlive its Node.
notice_takers: dict[int, Callable[[int, str], object]] = {}
ON_NOTICE = _abi.OnNotice(
    lambda key, level, line: notice_takers.get(key, log_notice)(LEVELS[level], line.decode(errors="replace")))


def setting(name: str, value: int | Path | Iterable[int | Path]) -> bytes | None:
    if isinstance(value, int):
        return text(name, f"{name}={int(value)}")
    if isinstance(value, (list, tuple, set)):
        items = [os.fsdecode(item) if isinstance(item, os.PathLike) else str(item) for item in value]
        if name == "extra_data_dirs" and any("," in item for item in items):
            raise ValueError(f"{name}: a path must not contain a comma")
        return text(name, f"{name}={','.join(items)}")
    if isinstance(value, (str, os.PathLike)):
        return text(name, f"{name}={os.fspath(value)}")
    raise TypeError(f"{name} must be an int, a str, a path or a list, not {type(value).__name__}")


class Node(NodeBase):
    """It runs until close(), or until the program ends. Its notices go to the logger "sluice"."""

    def __init__(self, data_dir: Path, *, cluster_name: str, listen: str, node_id: int = 0,
                 peers: Mapping[int, str] | None = None, groups: int = 0, join: str | Iterable[str] | None = None,
                 address: str | None = None, on_notice: Callable[[int, str], object] = log_notice,
                 start_stopped: Callable[[], bool] | None = None,
                 **settings: int | Path | Iterable[int | Path]) -> None:
        """Blocks until the log is recovered. Ctrl-C ends the start, and so does a true result of `start_stopped`.

        A new cluster needs `node_id` and `peers`, which include this node. The directory remembers them.
        Beyond loopback, a node needs `tls_dir` or `open=True`, and a new cluster waits for `sluice init`, unless this
        start has `bootstrap=True`.
        With `join`, the addresses of some running nodes, this node gets its number from their cluster and begins as
        a learner. The others reach it at `address`, or else at `listen`.

        `settings` are the other fields of sluice::Config: shards=2, fsync="never", extra_data_dirs=["/mnt/b"].
        `on_notice` gets a level of `logging` and a line, on a thread of the node.
        """
        pairs = [setting(name, value) for name, value in settings.items()]
        options = _abi.NodeOptions(
            cluster_name=text("cluster_name", cluster_name), data_dir=text("data_dir", data_dir),
            listen=text("listen", listen), node_id=number("node_id", node_id, 32), groups=number("groups", groups, 32),
            peers=text("peers", ",".join(f"{node}={at}" for node, at in peers.items()) if peers else None),
            settings=(ctypes.c_char_p * (len(pairs) + 1))(*pairs), on_notice=ON_NOTICE,
            join=text("join", join if join is None or isinstance(join, str) else ",".join(join)),
            address=text("address", address))
        self._handle = Handle("node", lib.sluice_node_free)
        self._replicas: set[Replica[Any]] = set()
        self._stopped: Future[None] = Future()
        self._stop_flag = StopFlag(options)
        notice_takers[self._stop_flag.address] = on_notice
        try:
            start_node(options, self._handle.pointer, self._stop_flag, start_stopped)
        except BaseException:
            del notice_takers[self._stop_flag.address]
            raise
        self.node_id: int = lib.sluice_node_id(self._handle.pointer)
        self.port: int = lib.sluice_node_port(self._handle.pointer)
        threading.Thread(target=self._watch, name="sluice-node", daemon=True).start()
        # It refers to the node, so it runs only in close() or at exit: behind younger sessions.
        self._closer = weakref.finalize(self, self._close)

    def session(self, **options: Any) -> Session:
        """Opens a session with this node's cluster. Close it before the node. For asyncio: `sluice.aio.Session(node)`.

        `options` are those of Session. The node supplies the addresses, the cluster's name and, without `tls_dir`, its
        own certificate.
        """
        return Session(self, **options)

    def replicate(self, group: int | str, machine: M, *, snapshot_every: int = 256 << 20, inflight_max: int = 32 << 20,
                  keep_bytes: int | None = 64 << 20, lag_bytes_max: int = 4 << 30, timeout: float = 10.0,
                  version: int = 0, clear_foreign_state: bool = False) -> Replica[M]:
        """Makes a group a replicated object. Call it on every node.

        A snapshot follows each `snapshot_every` bytes of log. `keep_bytes` stay before it; None: all.
        `version` becomes active when all replicas have it (StateMachine.on_active_version()).
        `clear_foreign_state` replaces a stored state of another log (StateMachine.load_log_id()).
        With the name of a group, the call waits up to `timeout` for the cluster to look it up.
        """
        if isinstance(group, str):
            with self.session(timeout=timeout) as session:
                group = session.find_group(group)
        options = _abi.ReplicaOptions(
            group=number("group", group, 32), timeout_ms=milliseconds("timeout", timeout),
            snapshot_every=number("snapshot_every", snapshot_every, 64, 1),
            inflight_max=number("inflight_max", inflight_max, 64, 1),
            lag_bytes_max=number("lag_bytes_max", lag_bytes_max, 64, 1),
            version=number("version", version, 32), clear_foreign_state=bool(clear_foreign_state),
            keep_bytes=2**64 - 1 if keep_bytes is None else max(number("keep_bytes", keep_bytes, 64), 1))
        return Replica(self._handle, options, machine, self._replicas)

    def wait(self) -> None:
        """Blocks until the node has stopped. Raises Error if it stopped by itself, as after a failed write."""
        wait(lambda: self._stopped)

    def close(self) -> None:
        """Closes the replicas, hands the leaderships over, and stops. After Ctrl-C, call it again."""
        refuse_in_callback()
        self._closer.detach()  # after Ctrl-C, the end of the program does not wait again
        self._close()

    def __enter__(self) -> Node:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _watch(self) -> None:
        try:
            call_blocking(lambda: check(lib.sluice_node_wait(self._handle.pointer)))
            self._stopped.set_result(None)
        except Error as error:
            self._stopped.set_exception(error)

    def _close(self) -> None:
        if self._handle.inherited:
            return
        try:
            for replica in list(self._replicas):
                replica.close()
        finally:  # also after Ctrl-C, the node stops in order
            with contextlib.suppress(Closed):
                self._handle.call(lambda node: lib.sluice_node_stop(node) or 0)
            self._stopped.exception()
        self._handle.close()
        notice_takers.pop(self._stop_flag.address, None)
