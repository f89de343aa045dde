"""Installs what is missing, builds, and runs the tests of each commit: the pure cores, fixed seeds of the simulator, and
about 40 tests of real processes.

--all, --filter, --folders, --sanitize, --stress and --build-only start from the suite instead: all tests but the long
ones, which .ci/release runs. tests/tiers.toml defines the three tiers.
"""

from __future__ import annotations

import argparse
import dataclasses
import re
import time

import tiers
from build import Build, Failure, call, install
from ctest import Ctest
from progress import Progress
from steps import build_and_test, run_main, run_step
from tiers import ROOT, Test

EPILOG = """Builds go to build/test, build/address and build/thread. CTEST_PARALLEL_LEVEL is the number of tests that run at the
same time; a test of real processes counts as two. SLUICE_SEED changes the random choices of these tests (default: 1)."""
STRESS_OPTIONS = ("changed", "seconds", "hogs", "fast", "lag")


def parse() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/run", description=__doc__, epilog=EPILOG, allow_abbrev=False,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--all", action="store_true", help="the whole suite")
    parser.add_argument("--filter", metavar="REGEX", default="", help="only the tests whose name matches")
    parser.add_argument("--folders", metavar="LIST", default="", help="only these folders of tests, such as wire,segments,raft")
    parser.add_argument("--sanitize", nargs="?", const="all", choices=("address", "thread", "all"),
                        help="use the address sanitizer (with undefined behaviour), the thread sanitizer, or one after the other")
    parser.add_argument("--clang", action="store_true", help="build with clang 22, in a directory whose name ends in -clang")
    parser.add_argument("--build-only", action="store_true", help="run no test")
    parser.add_argument("--no-install", action="store_true", help="do not install packages")
    stress = parser.add_argument_group("stress")
    stress.add_argument("--stress", nargs="?", const="10", metavar="ROUNDS",
                        help="repeat the tests with real processes, threads, sockets or clocks (default: 10 times), in random "
                             "order, beside processor hogs and disk stalls; name each failure with its rate")
    stress.add_argument("--changed", metavar="REVISION", help="only the tests that are new or changed since that commit")
    stress.add_argument("--seconds", metavar="N", help="start no test after this time")
    stress.add_argument("--hogs", metavar="N", help="the number of hogs (default: one for each core)")
    stress.add_argument("--fast", action="store_true", help="no hogs, no stalls, and a disk in memory, as on a fast machine")
    stress.add_argument("--lag", action="store_true", help="no hogs and no stalls, but one thread after the other is slowed down")
    lint = parser.add_argument_group("lint")
    lint.add_argument("--lint", action="store_true", help="check the sources instead: format of C++, shell scripts, Python, links")
    lint.add_argument("--tidy", nargs="?", const="", metavar="REVISION",
                      help="run clang-tidy instead: on the lines that differ from REVISION, or on all")
    options = parser.parse_args()

    if options.stress is None and (given := [name for name in STRESS_OPTIONS if getattr(options, name)]):
        parser.error(f"--{given[0]} needs --stress")
    options.folders = options.folders.split(",") if options.folders else []
    for folder in options.folders:
        if not (ROOT / "tests" / folder / "CMakeLists.txt").is_file() or not folder:
            parser.error(f"there is no folder of tests '{folder}'")
    try:
        options.filter = re.compile(options.filter)
    except re.error as error:
        parser.error(f"--filter: {error}")
    return options


def stress(build: Build, options: argparse.Namespace, names: list[str]) -> None:
    file = build.directory / "stressed-tests"
    file.write_text("".join(f"{name}\n" for name in names), "utf-8")
    given = {name: value for name in STRESS_OPTIONS if (value := getattr(options, name))}
    call(*build.launcher, "python3", "-B", ROOT / "tests/stress/stress.py", build.directory, file, f"--rounds={options.stress}",
         *(f"--{name}" if value is True else f"--{name}={value}" for name, value in given.items()))


def run_suite(build: Build, options: argparse.Namespace) -> None:
    def wanted(test: Test) -> bool:
        return tiers.load().in_suite(test) and options.filter.search(test.name) is not None

    print(f"\n== tests/run: build in {build.directory}", flush=True)
    build.configure()
    # A few folders need not wait for the programs of the others.
    suite = tiers.load().suite
    step = dataclasses.replace(suite, targets=["sluice_tests" if build.folders else "all"], early={} if build.folders else suite.early)
    if options.build_only or options.stress:
        build.make(step.targets)
        if not options.build_only:
            stress(build, options, [test.name for test in build.listing()[1] if wanted(test)])
        return
    ctest = Ctest(build)
    tests = build_and_test(step, ctest, wanted)
    if not ctest.count:
        owners = {tiers.load().owner(test).name for test in tests if options.filter.search(test.name)}
        raise Failure("\n".join(["tests/run: no test of the suite matches", *(
            f"  a long one does: .ci/release {name} --filter '{options.filter.pattern}'" for name in sorted(owners))]))


def main() -> None:
    options, began, definition = parse(), time.monotonic(), tiers.load()
    install_sets = (lambda _: None) if options.no_install else install
    if options.lint or options.tidy is not None:
        install_sets(["lint"])
        if options.lint:
            call(ROOT / "tests/lint")
        if options.tidy is not None:
            install_sets(["build", "test", "bench"])
            call(ROOT / "tests/tidy.py", *filter(None, [options.tidy]))
    elif any((options.all, options.filter.pattern, options.folders, options.sanitize, options.stress, options.build_only, options.clang)):
        # Without the S3 server its test is skipped.
        install_sets([*(name for name in definition.suite.packages if name != "s3"), *["clang"] * options.clang])
        for sanitize in ("address", "thread") if options.sanitize == "all" else (options.sanitize or "",):
            run_suite(Build(sanitize, options.clang, folders=options.folders), options)
    else:
        install_sets(definition.commit.packages)
        run_step(definition.commit, Progress())
    print(f"\ntests/run: passed in {time.monotonic() - began:.0f} s")


if __name__ == "__main__":
    run_main(main)
