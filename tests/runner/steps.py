"""Runs one step of tests/tiers.toml."""

from __future__ import annotations

import os
import signal
import sys
from collections.abc import Callable, Sequence

import tiers
from build import Build, Failure, call
from ctest import Ctest
from progress import Progress
from tiers import Step, Test


def build_and_test(step: Step, ctest: Ctest, wanted: Callable[[Test], bool]) -> list[Test]:
    """Builds the step's targets, and runs the wanted tests. Returns all tests of the build."""
    build, early = ctest.build, step.early.get("folders", [])
    if early:
        # An edit or a commit during the first build must not make the idle one replace programs under their tests.
        for _ in range(2):
            build.make(step.early["targets"])
        directory, tests = build.listing(early)
        with build.making_in_idle_time(step.targets):
            ctest.run(directory, [test for test in tests if test.has_processes and wanted(test)])
    elif step.targets and not build.prefix:
        build.make(step.targets)
    directory, tests = build.listing()
    ctest.run(directory, [test for test in tests if wanted(test) and not (test.has_processes and test.folder in early)])
    if report := ctest.report():
        raise Failure(report)
    return tests


def run_commands(step: Step, build: Build, progress: Progress) -> None:
    for command in step.run:
        # A command that installs programs runs again, because the tests after it need them.
        if step.prefix or not progress.has(step.name, command):
            call(*build.launcher, "bash", "-c", command)
            progress.add(step.name, command)


def run_step(step: Step, progress: Progress, pattern: Callable[[str], object] | None = None) -> None:
    """The packages must be installed. With a pattern, only the tests whose names it accepts run. Raises Failure."""
    definition = tiers.load()
    build = Build(step.sanitize, clang=bool(step.sanitize))
    if step.targets:
        build.configure()
        if step.run:
            build.make(step.targets)
    if step.prefix or not pattern:
        run_commands(step, build, progress)
    if not step.has_tests:
        return
    if step.prefix:
        build = Build(prefix=step.prefix)
        build.configure()

    # Only root can run every test. One that skips under a sanitizer also runs without.
    is_strict = os.geteuid() == 0 and not step.sanitize and (step.tier != "commit" or "SLUICE_CI" in os.environ)
    ctest = Ctest(build, lambda name: not is_strict or definition.may_skip(name),
                  lambda test: progress.add(step.name, test.folder, test.name), is_long=step.tier == "release" and step.name != "suite")

    def wanted(test: Test) -> bool:
        is_open = pattern(test.name) if pattern else not progress.has(step.name, test.folder, test.name)
        return bool(is_open) and definition.runs(step, test)
    tests = build_and_test(step, ctest, wanted)
    if pattern and not ctest.count:
        raise Failure(f"FAILED: no test of the step {step.name} matches")
    # The suite's build has every test, so each merge also checks the steps of a release.
    checked: Sequence[Step] = [step, *definition.release] if step.rest else [step]
    if stale := list(definition.stale_lines(checked, tests)):
        raise Failure("\n".join(stale))


def run_main(main: Callable[[], None]) -> None:
    """A signal raises an exception, which ends the children."""
    for ending in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM):
        if signal.getsignal(ending) != signal.SIG_IGN:
            signal.signal(ending, lambda number, _: sys.exit(128 + number))
    os.environ.pop("SLUICE_CLUSTER", None)  # A command that a test runs without --cluster must not reach a real cluster.
    try:
        main()
    except Failure as failure:
        sys.exit(f"\n{failure}")
