"""A build directory of the tests: configures it, builds targets, and lists its tests."""

from __future__ import annotations

import contextlib
import json
import os
import platform
import signal
import subprocess
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from tiers import ROOT, Test

SANITIZER_OPTIONS = {
    "ASAN_OPTIONS": "detect_stack_use_after_return=1:strict_string_checks=1",
    "UBSAN_OPTIONS": "print_stacktrace=1:halt_on_error=1",
    "TSAN_OPTIONS": "halt_on_error=1:second_deadlock_stack=1",
}


class Failure(Exception):
    """The text names what has failed, and how to repeat it."""


@contextlib.contextmanager
def child(command: Sequence[str | Path], stdout: int | None = None,
          environment: dict[str, str] | None = None) -> Iterator[subprocess.Popen[str]]:
    """An exception, such as that of a signal, ends the command with all of its children."""
    # A terminal signals them all itself, and sudo can ask for a password only in the terminal's process group.
    has_terminal = os.isatty(0)
    with subprocess.Popen(command, cwd=ROOT, stdin=None if has_terminal else subprocess.DEVNULL, stdout=stdout,
                          stderr=subprocess.STDOUT, text=True, errors="replace", env={**os.environ, **(environment or {})},
                          process_group=None if has_terminal else 0) as process:
        try:
            yield process
        except BaseException:
            with contextlib.suppress(ProcessLookupError):
                (os.kill if has_terminal else os.killpg)(process.pid, signal.SIGTERM)
            raise


def call(*command: str | Path) -> None:
    with child(command) as process:
        if process.wait() != 0:
            raise Failure(f"FAILED with status {process.returncode}: {' '.join(map(str, command))}")


def install(sets: Sequence[str]) -> None:
    if sets:
        call(ROOT / "tools/install-deps", "--if-apt", *dict.fromkeys(sets))


@dataclass(frozen=True)
class Build:
    sanitize: str = ""
    clang: bool = False
    prefix: str = ""  # Its programs are tested. Nothing is built then, so no test can start another one.
    folders: Sequence[str] = ()  # of tests; by default all

    @property
    def directory(self) -> Path:
        name = f"{Path(self.prefix).name}-tests" if self.prefix else self.sanitize or "test"
        return ROOT / "build" / (name + "-clang" * self.clang)

    @property
    def launcher(self) -> list[str]:
        """Returns the words before a command that runs programs of this build."""
        if not self.sanitize:
            return []
        words = ["env", *(f"{name}={value}" for name, value in SANITIZER_OPTIONS.items())]
        # The thread sanitizer wants its shadow where randomised addresses may already lie. A container may forbid this.
        fixed = ["setarch", platform.machine(), "--addr-no-randomize"]
        if self.sanitize == "thread" and subprocess.run([*fixed, "true"], capture_output=True, check=False).returncode == 0:
            words += fixed
        return words

    def configure(self) -> None:
        settings = [f"-DSLUICE_SANITIZE={self.sanitize}", f"-DSLUICE_TESTED_PREFIX={ROOT / self.prefix if self.prefix else ''}",
                    f"-DSLUICE_TEST_FOLDERS={';'.join(self.folders)}" if self.folders else "-USLUICE_TEST_FOLDERS"]
        if self.clang:
            settings += ["-DCMAKE_C_COMPILER=clang-22", "-DCMAKE_CXX_COMPILER=clang++-22"]
        if not self.sanitize:
            settings += ["-C", str(ROOT / "cmake/tests.cmake")]
        call(ROOT / "cmake/configure", ROOT, self.directory, *settings)

    def make(self, targets: Sequence[str]) -> None:
        call("cmake", "--build", self.directory, "--target", *targets)

    @contextlib.contextmanager
    def making_in_idle_time(self, targets: Sequence[str]) -> Iterator[None]:
        with child(["chrt", "--idle", "0", "cmake", "--build", self.directory, "--target", *targets], subprocess.DEVNULL):
            yield
        self.make(targets)  # It shows why, if that build has failed.

    def listing(self, folders: Sequence[str] = ()) -> tuple[Path, list[Test]]:
        """Returns a directory for ctest, and the tests that it has: those of these folders, or all."""
        directory = self.directory
        if folders:
            directory /= "selection"
            directory.mkdir(exist_ok=True)
            (directory / "CTestTestfile.cmake").write_text(
                "".join(f"subdirs([[{self.directory}/tests/{folder}]])\n" for folder in folders), "utf-8")
        listed = subprocess.run([*self.launcher, "ctest", "--test-dir", directory, "--show-only=json-v1"],
                                capture_output=True, text=True, errors="replace", check=False)
        if listed.returncode != 0:
            raise Failure(f"FAILED: ctest cannot list the tests of {directory}\n{listed.stderr}")
        tests = []
        for number, test in enumerate(json.loads(listed.stdout)["tests"], 1):
            properties = {each["name"]: each["value"] for each in test["properties"]}
            tests.append(Test(number, test["name"], Path(properties["WORKING_DIRECTORY"]).name,
                              "process" in properties.get("LABELS", [])))
        return directory, tests
