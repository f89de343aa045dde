"""Processes: starting, counting, and stopping those that were started here, by their ids alone."""

from __future__ import annotations

import functools
import json
import os
import signal
import socket
import subprocess
import time
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

TICKS_PER_S = os.sysconf("SC_CLK_TCK")


class Failed(Exception):
    """A run that gave no result; the text says why."""


def stat_fields(pid: int | str) -> list[str] | None:
    """The fields of /proc/PID/stat from the third on (proc(5)); None if there is no such process."""
    try:
        with open(f"/proc/{pid}/stat", encoding="utf-8", errors="replace") as file:
            return file.read().rpartition(")")[2].split()
    except OSError:
        return None


def cpu_seconds(pid: int) -> float:
    """User and system time of all threads, those that io_uring runs in the kernel among them."""
    fields = stat_fields(pid)
    return (int(fields[11]) + int(fields[12])) / TICKS_PER_S if fields else 0.0


def busy_seconds() -> float:
    """All processors together: has the kernel's own threads too, and all else on the machine."""
    with open("/proc/stat", encoding="utf-8") as file:
        user, nice, system, _idle, _wait, irq, soft_irq = map(int, file.readline().split()[1:8])
    return (user + nice + system + irq + soft_irq) / TICKS_PER_S


def rss_bytes(pid: int) -> int:
    try:
        with open(f"/proc/{pid}/status", encoding="utf-8") as file:
            for line in file:
                if line.startswith("VmRSS:"):
                    return int(line.split()[1]) * 1024
    except OSError:
        pass
    return 0


def descendants(pid: int) -> list[int]:
    """Children of `pid`, their children, and so on, without itself."""
    parents = {}
    for name in filter(str.isdigit, os.listdir("/proc")):
        fields = stat_fields(name)
        if fields:
            parents[int(name)] = int(fields[1])
    found, wave = [], [pid]
    while wave:
        wave = [child for child, parent in parents.items() if parent in wave]
        found += wave
    return found


def name_of(pid: int) -> str:
    try:
        with open(f"/proc/{pid}/comm", encoding="utf-8") as file:
            return file.read().strip()
    except OSError:
        return ""


def free_ports(count: int) -> list[int]:
    sockets = []
    for _ in range(count):
        one = socket.socket()
        one.bind(("127.0.0.1", 0))
        sockets.append(one)
    ports = [one.getsockname()[1] for one in sockets]
    for one in sockets:
        one.close()
    return ports


def wait_for_port(port: int, child: subprocess.Popen[Any], seconds: float = 60) -> None:
    until = time.monotonic() + seconds
    while time.monotonic() < until:
        if child.poll() is not None:
            raise Failed(f"{child.args!r} ended with {child.returncode}")
        with socket.socket() as one:
            one.settimeout(1)
            if one.connect_ex(("127.0.0.1", port)) == 0:
                return
        time.sleep(0.1)
    raise Failed(f"{child.args!r} does not listen")


def kafka_command(binary: str) -> str:
    """The command that the pages of this version name for a node with Kafka's port."""
    known = subprocess.run([binary, "kafka", "--help"], capture_output=True, check=False).returncode == 0
    return "kafka" if known else "serve"


def connect(address: str) -> socket.socket:
    host, _, port = address.rpartition(":")
    return socket.create_connection((host, int(port)), timeout=30)


def start(command: Sequence[str], log: "str | os.PathLike[str]", env: Mapping[str, str] | None = None,
          shares_priorities: bool = False) -> subprocess.Popen[bytes]:
    """In a session of its own, so that a Ctrl-C reaches perf/compare alone, which stops it. Linux compares the priorities of threads
    only within a session, so with `shares_priorities` it gets only a process group."""
    with open(log, "ab") as out:
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=out, env=env,
                                start_new_session=not shares_priorities, process_group=0 if shares_priorities else None)


def stop(children: Iterable[subprocess.Popen[bytes]]) -> None:
    """Ends the given processes and what they started. Their data is not needed any more."""
    for child in children:
        for pid in [*descendants(child.pid), child.pid] if child.poll() is None else []:
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                pass
        child.wait()


def last_line(log: "str | os.PathLike[str]") -> str:
    with open(log, encoding="utf-8", errors="replace") as file:
        return file.read().strip().rpartition("\n")[2]


def problem_in(output: str) -> str | None:
    """The problem that a report of `sluice bench --json` names."""
    try:
        problem: str | None = json.loads(output).get("problem")
        return problem
    except (ValueError, AttributeError):
        return None


def run(command: Sequence[str], timeout: float, env: Mapping[str, str] | None = None) -> str:
    """Its standard output. Raises Failed."""
    try:
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                              timeout=timeout, env=env, check=False)
    except subprocess.TimeoutExpired as error:
        raise Failed(f"{command[0]} does not end") from error
    except OSError as error:
        raise Failed(f"cannot run {command[0]}: {error.strerror}") from error
    if done.returncode != 0:
        why = problem_in(done.stdout) or " / ".join(done.stderr.strip().splitlines()[-3:])
        raise Failed(f"{os.path.basename(command[0])} failed: {why}")
    return done.stdout


@functools.cache
def bench_has(binary: str, option: str) -> bool:
    """Comparisons also run earlier releases."""
    return option in run([binary, "bench", "--help"], 20)


def low_level(binary: str) -> list[str]:
    """Returns the options with which `sluice bench` uses the low-level client, like its older versions and the floor."""
    return ["--interface=client"] if bench_has(binary, "--interface") else []


def into_first_groups(binary: str, count: int = 1) -> list[str]:
    """Returns the options with which the low-level client of `sluice bench --cluster` appends to these groups."""
    return ["--force", f"--into=0-{count - 1}" if bench_has(binary, "--into") else f"--groups={count}", *low_level(binary)]
