"""Forbids io_uring for one child process, as the default profile of a container does (seccomp(2)).

usage: no_uring.py EPERM|ENOSYS PROGRAM [ARGUMENT...]
"""

import ctypes
import errno
import os
import shlex
import struct
import sys

IO_URING_SETUP, IO_URING_REGISTER = 425, 427  # io_uring_enter lies between them
LOAD_WORD, JUMP_IF_AT_LEAST, JUMP_IF_ABOVE, RETURN = 0x20, 0x35, 0x25, 0x06
REFUSE, ALLOW = 0x0005_0000, 0x7FFF_0000
PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, MODE_FILTER = 22, 38, 2


def forbid(error: int) -> None:
    set_filter([(LOAD_WORD, 0, 0, 0),  # the number of the system call
                (JUMP_IF_AT_LEAST, 0, 2, IO_URING_SETUP),
                (JUMP_IF_ABOVE, 1, 0, IO_URING_REGISTER),
                (RETURN, 0, 0, REFUSE | error),
                (RETURN, 0, 0, ALLOW)])


def set_filter(steps: list[tuple[int, int, int, int]]) -> None:
    """For this process and its children."""
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    program = ctypes.create_string_buffer(struct.pack("HP", len(steps), ctypes.addressof(code)))
    prctl = ctypes.CDLL(None, use_errno=True).prctl
    prctl.argtypes = (ctypes.c_int, *4 * [ctypes.c_ulong])
    if prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) or prctl(PR_SET_SECCOMP, MODE_FILTER, ctypes.addressof(program), 0, 0):
        raise OSError(ctypes.get_errno(), "cannot set a seccomp filter")


def without_uring(program: str, directory: str, error: str = "EPERM") -> str:
    """Writes a script into the directory that runs the program under the filter. Returns its path."""
    path = os.path.join(directory, f"without-uring-{error}")
    command = shlex.join([sys.executable, "-IS", os.path.abspath(__file__), error, program])
    with open(path, "w", encoding="utf-8") as script:
        script.write(f'#!/bin/sh\nunset SLUICE_IO\nexec {command} "$@"\n')
    os.chmod(path, 0o755)
    return path


if __name__ == "__main__":
    forbid(getattr(errno, sys.argv[1]))
    os.execvp(sys.argv[2], sys.argv[2:])
