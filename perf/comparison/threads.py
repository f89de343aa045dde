"""The processor time of nodes and of each of their threads, in nanoseconds."""

import contextlib
import signal
import subprocess
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from . import process

ENDED = "threads that ended"


def process_ns(pid: int) -> int:
    """Includes io_uring's workers and the threads that have ended. The clock is that of clock_getcpuclockid(3)."""
    try:
        return time.clock_gettime_ns(~pid << 3 | 2)
    except OSError as error:
        raise process.Failed("a node has ended") from error


@dataclass(frozen=True)
class Times:
    """Of one process. threads: by "name/id"."""
    total_ns: int
    threads: dict[str, int]

    @staticmethod
    def read(pid: int) -> "Times":
        total_ns, threads = process_ns(pid), {}
        for task in Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(OSError):
                threads[f"{(task / 'comm').read_text().strip()}/{task.name}"] = int((task / "schedstat").read_text().split()[0])
        return Times(total_ns, threads)

    def since(self, before: "Times") -> "Times":
        """The threads that ended in between count together, as one thread."""
        total_ns = self.total_ns - before.total_ns
        threads = {name: ns - before.threads.get(name, 0) for name, ns in self.threads.items()}
        return Times(total_ns, {**threads, ENDED: max(0, total_ns - sum(threads.values()))})

    def shares(self) -> dict[str, float]:
        """The busiest thread comes first."""
        return {name: ns / self.total_ns for name, ns in sorted(self.threads.items(), key=lambda one: -one[1]) if ns > 0}


class Watch:
    """Measures from its creation until stop()."""

    def __init__(self, pids: Sequence[int]) -> None:
        self.before = {pid: Times.read(pid) for pid in pids}

    def stop(self) -> list[Times]:
        return [Times.read(pid).since(before) for pid, before in self.before.items()]


@contextlib.contextmanager
def profiled(pids: Sequence[int], path: str | None) -> Iterator[None]:
    """Records a profile of the processes, if there is a path for it."""
    if path is None:
        yield
        return
    with subprocess.Popen(["perf", "record", "--quiet", "-e", "cpu-clock", "-g", "-o", path, "-p", ",".join(map(str, pids))],
                          stdin=subprocess.DEVNULL) as child:
        try:
            time.sleep(0.5)  # until it records
            yield
        finally:
            child.send_signal(signal.SIGINT)
