"""One `sluice serve`."""

from __future__ import annotations

import contextlib
import fcntl
import glob
import os
import signal
import subprocess
from collections.abc import Iterator
from typing import Any

from .env import BINARY, die_with_parent, must, seconds, wait_until

LOG_TAIL_BYTES = 6000

# Small enough that a test does not fill a disk, and elections quick enough for ten rounds. Pinning
# would put the first shard of all three nodes on one core.
DEFAULT_OPTIONS = {
    "segment-bytes": 8 << 20,
    "election-timeout-ms": 300,
    "heartbeat-ms": 30,
    "shards": 1,
    "tail-bytes": 64 << 20,  # the default depends on the machine
    "no-pin": None,
}
# For tests that claim that a leader stays. With the options above, a slow flush rightly ends its term.
STEADY = {"election_timeout_ms": 2000, "heartbeat_ms": 100}


def command_line(options: dict[str, Any]) -> list[str]:
    """{"groups": 4, "no-pin": None, "peer": [..]} as arguments."""
    arguments = []
    for name, value in options.items():
        for one in value if isinstance(value, list) else [value]:
            arguments += [f"--{name}"] if one is None else [f"--{name}", str(one)]
    return arguments


class Node:
    def __init__(self, node_id: int, port: int, directory: str, log_path: str, options: dict[str, Any]) -> None:
        self.id = node_id
        self.port = port
        self.address = f"127.0.0.1:{port}"
        self.directory = directory
        self.log_path = log_path
        self.options = options
        self.binary = BINARY
        self.command = "serve"
        self.process: subprocess.Popen[bytes] | None = None
        self.starts = 0

    def arguments(self) -> list[str]:
        return [self.binary, self.command] + command_line(self.options)

    def spawn(self) -> None:
        """Starts the process and does not wait for anything."""
        assert not self.running(), f"node {self.id} runs already"
        self.starts += 1
        with open(self.log_path, "ab") as log:
            log.write(f"--- node {self.id}, start {self.starts}\n".encode())
            log.flush()
            self.process = subprocess.Popen(
                self.arguments(), stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                preexec_fn=die_with_parent)

    def start(self, timeout_s: float = 30.0) -> None:
        """Starts the process and waits until it takes connections."""
        self.spawn()
        self.wait_until_ready(timeout_s)

    def wait_until_ready(self, timeout_s: float = 30.0) -> None:
        wait_until(self.ready, f"node {self.id} listens on {self.address}", timeout_s)

    def ready(self) -> bool:
        """It said that it listens. (That somebody accepts at its port is not enough: the kernel keeps
        the port of a killed process for as long as its ring is being torn down.)"""
        if must(self.process).poll() is not None:
            raise AssertionError(
                f"node {self.id} did not start: exit {must(self.process).returncode}\n{self.log()}")
        with open(self.log_path, "rb") as log:  # log() has only the end
            return b"listens on" in log.read().rpartition(b"--- node ")[2]

    def has_stored_features(self) -> bool:
        """IdentityTail::active of engine/storage/identity.fbs. Asking the node would show in its metrics and logs."""
        assert self.running(), f"node {self.id} is gone by itself\n{self.log()}"
        # Unlike those of the releases, today's directories are born with the floor.
        born_bits = 23 if os.path.dirname(self.binary) == os.path.dirname(BINARY) else 0
        with open(os.path.join(self.directory, "identity.b"), "rb") as identity:
            return int.from_bytes(identity.read(160)[152:], "little") >> born_bits != 0

    def wait_for_log(self, text: str) -> None:
        """Another thread writes the log, so a line of the start can follow "listens on"."""
        wait_until(lambda: text in self.log(), f"node {self.id} logs {text!r}")

    def running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def send_signal(self, number: int) -> None:
        assert self.running(), f"node {self.id} is gone by itself\n{self.log()}"
        must(self.process).send_signal(number)

    def kill(self) -> None:
        """kill -9. Returns once the process is gone, so that its port is free."""
        self.send_signal(signal.SIGKILL)
        must(self.process).wait(seconds(20))

    def kill_and_settle(self) -> None:
        """For tests that look at the files next: the kernel finishes writes after the process is gone."""
        self.kill()
        for pattern in "shard-*.manifest.*", "shard-*/*":
            for path in filter(os.path.isfile, glob.glob(os.path.join(glob.escape(self.directory), pattern))):
                with open(path, "rb") as file:
                    fcntl.flock(file, fcntl.LOCK_EX)

    def pause(self) -> None:
        """SIGSTOP. Returns once every thread stands still: the signal alone is not the state."""
        self.send_signal(signal.SIGSTOP)
        wait_until(self.is_paused, lambda: f"node {self.id} stands still: its threads are {list(self._thread_states())}")

    def is_paused(self) -> bool:
        return set(self._thread_states()) <= {"T"}

    def _thread_states(self) -> Iterator[str]:
        tasks = f"/proc/{must(self.process).pid}/task"
        for task in os.listdir(tasks):
            try:
                with open(f"{tasks}/{task}/stat") as stat:
                    yield stat.read().rsplit(")", 1)[1].split()[0]
            except (FileNotFoundError, ProcessLookupError):  # a worker of io_uring has ended
                continue

    def threads_named(self, name: str) -> list[int]:
        """A new worker of io_uring has the name of its parent for a moment."""
        found = []
        for task in os.scandir(f"/proc/{must(self.process).pid}/task"):
            with contextlib.suppress(FileNotFoundError, ProcessLookupError), open(f"{task.path}/comm") as comm:
                if comm.read() == name + "\n":
                    found.append(int(task.name))
        return found

    def resume(self) -> None:
        self.send_signal(signal.SIGCONT)

    def stop(self, number: int = signal.SIGTERM) -> int:
        """Asks the process to end; its exit status."""
        self.send_signal(number)
        return must(self.process).wait(seconds(20))

    def wait_for_reserve(self) -> None:
        """Until the first start has made the active segment of shard 0, and the four empty ones."""
        pattern = os.path.join(glob.escape(self.directory), "shard-0", "[0s]*")  # segments and spares
        wait_until(lambda: len(glob.glob(pattern)) == 5 and not glob.glob(pattern + ".tmp"), f"node {self.id} has its reserve")

    def rss_bytes(self) -> int:
        with open(f"/proc/{must(self.process).pid}/status") as status:
            for line in status:
                if line.startswith("VmRSS:"):
                    return int(line.split()[1]) * 1024
        raise AssertionError("no VmRSS")

    def socket_inodes(self) -> set[str]:
        """The sockets that the process has open."""
        links = set()
        for descriptor in os.scandir(f"/proc/{must(self.process).pid}/fd"):
            try:
                links.add(os.readlink(descriptor.path))
            except FileNotFoundError:  # closed meanwhile
                continue
        return {link for link in links if link.startswith("socket:")}

    def log(self) -> str:
        try:
            size = os.path.getsize(self.log_path)
            with open(self.log_path, "rb") as log:
                log.seek(max(0, size - LOG_TAIL_BYTES))
                return log.read().decode(errors="replace")
        except FileNotFoundError:
            return "(never started)"
