"""A network of the test's own, for addresses that are not loopback."""

import ctypes
import os
import subprocess
import unittest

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
