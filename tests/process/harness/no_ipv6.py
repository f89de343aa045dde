"""Runs a program as under a kernel without IPv6: socket(2) knows no AF_INET6.

usage: no_ipv6.py PROGRAM [ARGUMENT...]
"""

import errno
import os
import platform
import socket
import sys

from no_uring import ALLOW, LOAD_WORD, REFUSE, RETURN, set_filter  # type: ignore[import]  # This file runs as a script.

JUMP_IF_EQUAL = 0x15

if __name__ == "__main__":
    set_filter([(LOAD_WORD, 0, 0, 0),
                (JUMP_IF_EQUAL, 0, 3, {"x86_64": 41, "aarch64": 198}[platform.machine()]),
                (LOAD_WORD, 0, 0, 16),  # the first argument
                (JUMP_IF_EQUAL, 0, 1, socket.AF_INET6),
                (RETURN, 0, 0, REFUSE | errno.EAFNOSUPPORT),
                (RETURN, 0, 0, ALLOW)])
    os.execvp(sys.argv[1], sys.argv[1:])
