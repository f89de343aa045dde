"""What the tests take from their surroundings, and bounded waiting."""

from __future__ import annotations

import ctypes
import os
import random
import resource
import signal
import socket
import time
from collections.abc import Callable
from typing import Any, TypeVar

Json = dict[str, Any]
T = TypeVar("T")

BINARY = os.environ.get("SLUICE_BIN", "")
SLOW_APPENDS = os.environ.get("SLUICE_SLOW_APPENDS", "")  # the program of slow_appends.cc
DATA_ROOT = os.environ.get("SLUICE_TEST_DIR", "/var/tmp")
# Sanitizers make everything slower: every deadline is multiplied by this.
TIME_FACTOR = float(os.environ.get("SLUICE_TIME_FACTOR", "1"))
SEED = int(os.environ.get("SLUICE_SEED") or random.SystemRandom().randrange(1 << 32))
# A command that a test runs without --cluster must not reach the developer's own cluster.
os.environ.pop("SLUICE_CLUSTER", None)

_libc = ctypes.CDLL(None, use_errno=True)
_PR_SET_PDEATHSIG = 1


def die_with_parent() -> None:
    """Runs in a child before exec: a killed test leaves no node behind. The kernel watches the
    thread that forked, so processes are started from the main thread only."""
    _libc.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL)


def allow_open_files(count: int) -> None:
    """Raises this process's soft limit, which is often 1,024."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, count), hard))


def must(value: T | None) -> T:
    assert value is not None
    return value


def seconds(value: float) -> float:
    return value * TIME_FACTOR


def wait_until(condition: Callable[[], T | None], what: str | Callable[[], str], timeout_s: float = 20.0, pause_s: float = 0.02) -> T:
    """The first true value of condition(), polled; AssertionError after `timeout_s`. `what` may be a function."""
    deadline = time.monotonic() + seconds(timeout_s)
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > deadline:
            raise AssertionError(f"after {seconds(timeout_s):.0f} s still not: {what() if callable(what) else what}")
        time.sleep(pause_s)


_ports = []  # sockets that say to other tests which ports this one has
_next_port = 18000 + os.getpid() % 1000 * 12


def free_port() -> int:
    """A free port below the range from which the kernel takes the ports of outgoing connections:
    there another connection could hold it while its node is down, or a dialler meet itself. It stays
    this process's own while its node is down: an abstract Unix socket has its number (unix(7))."""
    global _next_port
    for _ in range(2000):
        _next_port += 1
        if _next_port >= 32000:
            _next_port = 18000
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            own = socket.socket(socket.AF_UNIX)
            try:
                own.bind(f"\0sluice-test-port-{_next_port}")
                probe.bind(("127.0.0.1", _next_port))
            except OSError:
                own.close()
                continue
            _ports.append(own)
            return _next_port
    raise AssertionError("no free port between 18000 and 32000")
