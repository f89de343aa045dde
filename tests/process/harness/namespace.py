"""Namespaces of the test's own: a network for addresses that are not loopback, and the limits of a container."""

import contextlib
import ctypes
import os
import subprocess
import unittest
from pathlib import Path

CLONE_NEWNET = 0x40000000


def enter_own_network(case: unittest.TestCase, *hosts: str) -> None:
    """Moves this thread, and so what it starts, into a network that reaches nothing. It has loopback and these hosts."""
    libc = ctypes.CDLL(None, use_errno=True)
    former = case.enterContext(open("/proc/thread-self/ns/net"))
    if libc.unshare(CLONE_NEWNET) != 0:
        case.skipTest(f"needs root, for network namespaces: {os.strerror(ctypes.get_errno())}")
    case.addCleanup(libc.setns, former.fileno(), CLONE_NEWNET)
    lines = ["link set lo up", *(f"address add {host}/32 dev lo" for host in hosts)]
    subprocess.run(["ip", "-batch", "-"], input="\n".join(lines), text=True, check=True)


def enter_network_with_bindv6only(case: unittest.TestCase) -> None:
    """A network of the test's own, in which a socket on [::] takes no IPv4 by default, unless a container forbids the sysctl."""
    enter_own_network(case)
    with contextlib.suppress(OSError):
        Path("/proc/sys/net/ipv6/bindv6only").write_text("1")


def with_memory_limit(case: unittest.TestCase, limit_bytes: int) -> list[str]:
    """Returns the words before a command that then finds a control group with this limit. Nothing enforces it."""
    prefix = ["unshare", "--map-root-user", "--mount", "sh", "-c",
              f'mount -t tmpfs tmpfs /sys/fs/cgroup && echo {limit_bytes} >/sys/fs/cgroup/memory.max && exec "$@"', "sh"]
    if subprocess.run([*prefix, "true"], capture_output=True).returncode != 0:
        case.skipTest("no mounts here")
    if "0::" not in Path("/proc/self/cgroup").read_text():
        case.skipTest("it needs control groups of version 2")
    return prefix
