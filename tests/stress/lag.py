"""Slows down the threads of one test, one name after the other, until the test has ended: lag.py PID

Hogs and stalls delay everything alike, and seldom hit a moment that lasts a millisecond. Here the test's own steps, the shards or
the threads that write the log each become some ten times slower than all the rest, so such a moment lasts long enough.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import random
import sys
import time
from collections import defaultdict
from pathlib import Path

TURN_S = (0.02, 0.4)
# Far below every time-out: only the order of events changes.
HOLD_S = (0.001, 0.02)
RUN_S = 0.0002

# ptrace(2) stops one thread. SIGSTOP would stop its process, and SIGCONT would resume a node that the test has paused.
DETACH, SEIZE, INTERRUPT = 17, 0x4206, 0x4207
WAIT_ALL = 0x40000000
libc = ctypes.CDLL(None)


def ptrace(request: int, thread: int, data: int = 0) -> bool:
    return bool(libc.ptrace(request, thread, None, ctypes.c_void_p(data)) == 0)


def threads_by_name(root: int) -> dict[str, list[int]]:
    """Those of the process and its descendants. The kernel's workers cannot be stopped."""
    threads: dict[str, list[int]] = defaultdict(list)
    processes = [root]
    while processes:
        with contextlib.suppress(OSError):
            for task in Path(f"/proc/{processes.pop()}/task").iterdir():
                name = (task / "comm").read_text(errors="replace")
                if not name.startswith("iou-"):
                    threads[name].append(int(task.name))
                    processes += map(int, (task / "children").read_text().split())
    return threads


def release(thread: int) -> bool:
    """Returns false if the thread has not stopped yet."""
    try:
        found, status = os.waitpid(thread, os.WNOHANG | WAIT_ALL)
    except ChildProcessError:
        return True
    if not found or not os.WIFSTOPPED(status):
        return bool(found)
    is_signal = status >> 16 == 0
    return ptrace(DETACH, thread, os.WSTOPSIG(status) if is_signal else 0)


def hold(threads: list[int], seconds: float) -> None:
    held = [thread for thread in threads if ptrace(SEIZE, thread)]
    for thread in held:
        ptrace(INTERRUPT, thread)
    time.sleep(seconds)
    while held := [thread for thread in held if not release(thread)]:
        time.sleep(HOLD_S[0])


def main(root: int) -> None:
    while threads := threads_by_name(root):
        # A lone thread has no other to be overtaken by. A stop would only cut its system calls short.
        if sum(map(len, threads.values())) == 1:
            time.sleep(TURN_S[0])
            continue
        # Most names belong to idle threads, so the shards and the test get half of the turns.
        busy = [name for name in threads if name.startswith("shard-") or root in threads[name]]
        chosen = threads[random.choice(random.choice([busy, list(threads)]) or list(threads))]
        if random.random() < 0.5:
            chosen = [random.choice(chosen)]
        end, longest_s = time.monotonic() + random.uniform(*TURN_S), random.uniform(*HOLD_S)
        while time.monotonic() < end:
            hold(chosen, random.uniform(HOLD_S[0], longest_s))
            time.sleep(RUN_S)


if __name__ == "__main__":
    main(int(sys.argv[1]))
