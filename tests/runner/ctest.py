"""Runs chosen tests of a build through ctest, and reports those that did not pass."""

from __future__ import annotations

import os
import re
import shlex
import subprocess
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from build import Build, child
from tiers import Test

RESULT = re.compile(r" *\d+/\d+ Test +#(\d+): .*?(?:\*\*\*(\w.*?)|(Passed)) +[\d.]+ sec$")
ERROR = re.compile(r"^(FAIL|ERROR): |: Failure$")
ERRORS_SHOWN_MAX, ERROR_LINES = 3, 18


@dataclass
class Ctest:
    build: Build
    may_skip: Callable[[str], bool] = lambda _: True
    on_pass: Callable[[Test], None] = lambda _: None
    is_long: bool = False
    count: int = 0
    _errors: list[list[str]] = field(default_factory=list)
    _failures: list[str] = field(default_factory=list)

    def run(self, directory: Path, tests: Sequence[Test]) -> None:
        """Tests of real processes do not run beside those that compute."""
        cores = len(os.sched_getaffinity(0))
        # ctest counts a test of real processes as two jobs. It waits most of the time, unless it is a long one.
        self._run_part("real processes", directory, [test for test in tests if test.has_processes],
                       (2 if self.is_long else 4) * cores, {"SLUICE_SEED": os.environ.get("SLUICE_SEED") or "1"})
        self._run_part("tests that compute", directory, [test for test in tests if not test.has_processes], cores + 1, {})

    def report(self) -> str:
        """Returns nothing if all tests have passed. The names come last, because CI may keep only the end of its output."""
        return "\n".join([*(line for lines in self._errors for line in lines), *self._failures]) if self._failures else ""

    def _run_part(self, title: str, directory: Path, tests: Sequence[Test], jobs: int, environment: dict[str, str]) -> None:
        if not tests:
            return
        self.count += len(tests)
        print(f"\n== {title}: {len(tests)}", flush=True)
        waiting = {test.number: test for test in tests}
        command = [*self.build.launcher, "ctest", "--output-on-failure", "--no-label-summary"]
        failures_before = len(self._failures)
        with child([*command, "--test-dir", directory, "--parallel", os.environ.get("CTEST_PARALLEL_LEVEL", str(jobs)),
                    "--tests-information", ",".join(map(str, [0, 0, 0, *waiting]))], subprocess.PIPE, environment) as process:
            assert process.stdout is not None
            for line in process.stdout:
                print(line, end="", flush=True)
                self._note_error(line.rstrip("\n"))
                if (result := RESULT.match(line)) and (test := waiting.pop(int(result[1]), None)):
                    outcome = result[2] or result[3]
                    if outcome in ("Passed", "Not Run (Disabled)") or (outcome == "Skipped" and self.may_skip(test.name)):
                        self.on_pass(test)
                    else:
                        repeat = [*(f"{name}={value}" for name, value in environment.items()), *command, "--test-dir",
                                  str(self.build.directory), "-R", f"^{test.name.partition(' ')[0]}( |$)"]
                        self._failures.append(f"FAILED: {test.name} ({outcome})\n  repeat: {shlex.join(repeat)}")
        if waiting or (process.returncode != 0 and len(self._failures) == failures_before):
            self._failures.append(f"FAILED: ctest ended with status {process.returncode}, and {len(waiting)} tests have no result")

    def _note_error(self, line: str) -> None:
        if self._errors and len(self._errors[-1]) < ERROR_LINES:
            self._errors[-1].append(line[:300])
        elif len(self._errors) < ERRORS_SHOWN_MAX and ERROR.search(line):
            self._errors.append([line[:300]])
