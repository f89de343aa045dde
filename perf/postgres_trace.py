"""Divides the commits of one PostgreSQL client into steps, by the kernel's tracepoints. Needs perf(1) and root."""

import re
import statistics
import subprocess
from collections.abc import Iterator
from typing import NamedTuple

SEND, RECEIVED = "syscalls:sys_enter_sendto", "syscalls:sys_exit_recvfrom"
ISSUE, COMPLETE = "block:block_rq_issue", "block:block_rq_complete"
STEPS = ("µs until the receiver has read the WAL", "µs until the first write goes to the disk",
         "µs until the disk's last answer", "µs until the status update",
         "µs until the server sends the next WAL")


class Event(NamedTuple):
    pid: int
    time_us: float
    name: str
    detail: str


def recorder(path: str) -> list[str]:
    """The words in front of a command that record the whole machine while it runs."""
    return ["perf", "record", "-q", "-a", "-o", path, "-e", ",".join((SEND, RECEIVED, ISSUE, COMPLETE)), "--"]


def read_events(path: str) -> Iterator[Event]:
    text = subprocess.check_output(["perf", "script", "-i", path, "-F", "trace:pid,time,event,trace"], text=True)
    for pid, seconds, name, detail in re.findall(r"^ *(\d+) +([\d.]+): +(\S+): (.*)", text, re.MULTILINE):
        yield Event(int(pid), float(seconds) * 1e6, name, detail)


def steps_of(commit: list[Event], receiver: int) -> dict[str, float] | None:
    """`commit` reaches from one message of the server to the next. None: the first one had no WAL."""
    def times(name: str, after_us: float, pid: int | None = None) -> list[float]:
        return [one.time_us for one in commit
                if one.name == name and one.time_us > after_us and pid in (None, one.pid)]
    try:
        read = times(RECEIVED, 0, receiver)[0]
        issued = times(ISSUE, read)[0]
        told = times(SEND, issued, receiver)[0]
        durable = [time for time in times(COMPLETE, issued) if time < told][-1]
    except IndexError:
        return None
    ends = (commit[0].time_us, read, issued, durable, told, commit[-1].time_us)
    steps = {name: end - begin for name, begin, end in zip(STEPS, ends, ends[1:])}
    kinds = [one.detail.split()[1] for one in commit if one.name == ISSUE]
    writes = sum("W" in kind for kind in kinds)
    return {**steps, "µs in all": ends[-1] - ends[0], "disk writes": writes,
            "disk flushes": sum(kind.startswith("F") for kind in kinds)}


def median_steps(path: str, sender: int, receiver: int) -> dict[str, float]:
    """`sender` and `receiver` are the processes at the two ends of the replication connection."""
    events = list(read_events(path))
    sends = [at for at, one in enumerate(events) if (one.name, one.pid) == (SEND, sender)]
    commits = [steps for begin, end in zip(sends, sends[1:])
               if (steps := steps_of(events[begin:end + 1], receiver))]
    return {name: statistics.median(steps[name] for steps in commits) for name in commits[0]}
