"""Runs child processes, and ends them when the run's time is up."""

import contextlib
import math
import os
import signal
import subprocess
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

POLL_SECONDS = 0.1
GRACE_SECONDS = 2


class OutOfTime(Exception):
    """The deadline has passed. This says nothing about the bug."""


@dataclass(frozen=True)
class Result:
    status: int | None  # None if the process hung
    stdout: str
    stderr: str

    def __str__(self) -> str:
        end = "it hangs" if self.status is None else f"status {self.status}"
        return "\n".join([end, *(self.stdout + self.stderr).splitlines()[-40:]])


@dataclass
class Processes:
    deadline: float  # on the monotonic clock

    def cancel(self) -> None:
        self.deadline = -math.inf

    def has_time(self) -> bool:
        return time.monotonic() < self.deadline

    def run(self, command: Sequence[str], directory: Path, hang_seconds: float = math.inf) -> Result:
        """Raises OutOfTime if the deadline passes before the command ends."""
        if not self.has_time():
            raise OutOfTime
        hangs_at = time.monotonic() + hang_seconds
        with subprocess.Popen(command, cwd=directory, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, text=True, errors="replace", start_new_session=True) as process:
            while time.monotonic() < min(self.deadline, hangs_at):
                with contextlib.suppress(subprocess.TimeoutExpired):
                    stdout, stderr = process.communicate(timeout=POLL_SECONDS)
                    return Result(process.returncode, stdout, stderr)
            # SIGTERM lets Ninja end its compilers, which have their own process groups.
            os.killpg(process.pid, signal.SIGTERM)
            try:
                process.communicate(timeout=GRACE_SECONDS)
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL)
        if not self.has_time():
            raise OutOfTime
        return Result(None, "", "")
