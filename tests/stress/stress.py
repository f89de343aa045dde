"""Repeats the short tests of real processes and threads in random order, beside processor hogs and disk stalls.

Names each test that failed, with its rate. Exit status 1 if there is one. `tests/run --stress` builds first, and runs this.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import random
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

from disturbances import hogs, stalling_disk
from selection import Test, changed_tests, known_tests

LAG = Path(__file__).with_name("lag.py")
FAILURE = re.compile(r"^(FAIL|ERROR): |: Failure$")
PROGRESS_S = 120


def clock_offset_s() -> float:
    return time.time() - time.monotonic()


class Run:
    """One execution of a test, with a seed of its own."""

    def __init__(self, test: Test, data: Path, logs: Path, lags: bool) -> None:
        self.test = test
        self.seed = os.environ.get("SLUICE_SEED") or str(random.randrange(1 << 32))
        self.deadline = time.monotonic() + test.timeout_s
        self.clock_offset_s = clock_offset_s()
        # GoogleTest puts slashes into the name of a test with a parameter, and the value behind a space.
        prefix = test.name.partition(" ")[0].replace("/", "_")
        descriptor, name = tempfile.mkstemp(prefix=f"{prefix}.", suffix=".log", dir=logs)
        self.log = Path(name)
        # Tests in C++ keep their files in the working directory.
        self.process = subprocess.Popen(
            test.command, cwd=data if test.gtest else test.directory, stdin=subprocess.DEVNULL, stdout=descriptor, stderr=descriptor,
            env={**os.environ, **test.environment, "SLUICE_TEST_DIR": str(data), "SLUICE_SEED": self.seed, "PYTHONFAULTHANDLER": "1"},
            process_group=0)
        os.close(descriptor)
        self.lag = subprocess.Popen([sys.executable, LAG, str(self.process.pid)], process_group=0) if lags else None

    def has_ended(self) -> bool:
        if self.process.poll() is None and time.monotonic() > self.deadline:
            if not self.test.gtest:
                self.ask_for_stacks()
            self.kill()
            with self.log.open("a", encoding="utf-8") as log:
                log.write(f"\nERROR: no end after {self.test.timeout_s:.0f} s\n")
        if self.process.returncode is None:
            return False
        self.end_lag()
        return True

    def ask_for_stacks(self) -> None:
        """Python's fault handler writes them into the log, which then shows where the test waits."""
        self.process.send_signal(signal.SIGABRT)
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.process.wait(5)

    def end_lag(self) -> None:
        if self.lag:
            self.lag.kill()
            self.lag.wait()

    def kill(self) -> None:
        self.end_lag()
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()

    def output(self) -> str:
        return self.log.read_text("utf-8", "replace")


@dataclass
class Tally:
    runs: Counter[str] = field(default_factory=Counter)
    skips: Counter[str] = field(default_factory=Counter)
    failures: dict[str, list[Run]] = field(default_factory=dict)

    def add(self, run: Run) -> None:
        name, output = run.test.name, run.output()
        if any(re.search(pattern, output) for pattern in run.test.skip_patterns):
            self.skips[name] += 1
        else:
            self.runs[name] += 1
            if run.process.returncode != 0:
                self.failures.setdefault(name, []).append(run)
                print(f"FAILED: {name} ({self.runs.total()} runs so far): {run.log}", flush=True)
                if abs(step_s := clock_offset_s() - run.clock_offset_s) > 1:
                    print(f"  the clock of this machine jumped by {step_s:+.0f} s during that run", flush=True)
                return
        run.log.unlink()

    def report(self, tests: list[Test], changed: str | None) -> Iterator[str]:
        """The names come last, because CI may keep only the end."""
        for runs in list(self.failures.values())[:3]:
            lines = runs[0].output().splitlines()
            first = next((i for i, line in enumerate(lines) if FAILURE.search(line)), 0)
            yield from (line[:300] for line in lines[first:first + 18])
        yield from (f"skipped: {name}" for name in sorted(self.skips))
        counts = [self.runs[test.name] for test in tests if test.name not in self.skips] or [0]
        yield (f"stress: {self.runs.total()} runs of {len(self.runs)} tests, {min(counts)} to {max(counts)} of each; "
               f"{sum(map(len, self.failures.values()))} failed")
        if 0 in counts and len(self.skips) < len(tests):
            yield (f"NOT RUN: {counts.count(0)} tests under stress, for lack of time: tests/run --stress 1"
                   + (f" --changed {changed}" if changed else ""))
        for name, runs in sorted(self.failures.items()):
            yield f"FAILED in {len(runs)} of {self.runs[name]} runs: {name} ({runs[0].log})"
            stem, space, _ = name.partition(" ")
            pattern = f"^{stem}{space or '$'}"
            yield f"  repeat: SLUICE_SEED={runs[0].seed} tests/run --stress --filter {shlex.quote(pattern)}"


def run_all(waiting: list[Test], jobs: int, end: float, start: Callable[[Test], Run], tally: Tally) -> None:
    """Starts no test after `end`."""
    running: list[Run] = []
    next_progress = time.monotonic() + PROGRESS_S
    try:
        while running or (waiting and time.monotonic() < end):
            for run in [run for run in running if run.has_ended()]:
                running.remove(run)
                tally.add(run)
            if time.monotonic() > next_progress:
                next_progress += PROGRESS_S
                print(f"stress: {tally.runs.total()} runs so far, {len(waiting) + len(running)} left", flush=True)
            held = {lock for run in running for lock in run.test.locks}
            test = next((test for test in waiting if held.isdisjoint(test.locks)), None)
            if test and len(running) < jobs and time.monotonic() < end:
                waiting.remove(test)
                running.append(start(test))
            else:
                time.sleep(0.05)
    finally:
        for run in running:
            run.kill()
            run.log.unlink()


def at_least_one(text: str) -> int:
    if int(text) < 1:
        raise argparse.ArgumentTypeError("must be 1 or more")
    return int(text)


def parse_arguments() -> argparse.Namespace:
    cores = len(os.sched_getaffinity(0))
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path, help="the build directory")
    parser.add_argument("names", type=Path, help="a file with the name of a test on each line")
    parser.add_argument("--rounds", type=at_least_one, default=10, help="runs of each test (default: %(default)s)")
    parser.add_argument("--changed", metavar="REVISION", help="only the tests that are new or changed since this commit")
    parser.add_argument("--seconds", type=at_least_one, help="start no test after this time")
    parser.add_argument("--jobs", type=at_least_one, default=3 * cores, help="tests at the same time (default: %(default)s)")
    parser.add_argument("--hogs", type=int, default=cores, help="processes that only compute (default: %(default)s)")
    parser.add_argument("--fast", action="store_true",
                        help="the other extreme: one test for each core, no hogs and no stalls; for root, a disk in memory")
    parser.add_argument("--lag", action="store_true", help="in place of hogs and stalls, slow down one thread after the other")
    arguments = parser.parse_args()
    if arguments.fast:
        arguments.jobs = cores
    arguments.stalls = not (arguments.fast or arguments.lag)
    if not arguments.stalls:
        arguments.hogs = 0
    return arguments


def main() -> int:
    arguments = parse_arguments()
    tests = known_tests(arguments.build, set(arguments.names.read_text("utf-8").split("\n")))
    if not tests:
        print("stress: no short test of real processes or threads matches", file=sys.stderr)
        return 2
    if arguments.changed:
        tests = changed_tests(tests, arguments.changed)
        if not tests:
            print(f"stress: no short test of real processes or threads has changed since {arguments.changed}")
            return 0
    logs = arguments.build.resolve() / "stress"
    logs.mkdir(exist_ok=True)
    waiting = [test for _ in range(arguments.rounds) for test in random.sample(tests, len(tests))]
    tally, is_interrupted = Tally(), False
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        with stalling_disk(logs, arguments.stalls) as (data, stalls), hogs(arguments.hogs):
            print(f"stress: {len(tests)} tests, {arguments.rounds} rounds, {arguments.jobs} at a time, "
                  f"beside {arguments.hogs} hogs and {stalls if arguments.stalls else 'no stalls'}", flush=True)
            run_all(waiting, arguments.jobs, time.monotonic() + (arguments.seconds or float("inf")),
                    lambda test: Run(test, data, logs, arguments.lag), tally)
    except KeyboardInterrupt:
        is_interrupted = True
    print("\n".join(tally.report(tests, arguments.changed)))
    return 1 if tally.failures else 130 if is_interrupted else 0


if __name__ == "__main__":
    sys.exit(main())
