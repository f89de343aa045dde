#!/usr/bin/env python3
"""Runs the short process and Python tests of the last release, as they were, against today's programs and library.

own_tests/RELEASE.txt lists those that are left out, each with its reason. Further options go to ctest.
"""

from __future__ import annotations

import argparse
import ast
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[1]
PROGRAMS = {
    "SLUICE_BIN": "tools/sluice",
    "SLUICE_LIBRARY": "lib/libsluice.so.0",
    "SLUICE_FAULTS": "tests/process/libsluice_faults.so",
    "SLUICE_SLOW_APPENDS": "tests/process/sluice_slow_appends",
    "SLUICE_LEDGER": "tests/replica/replica_ledger",
    "SLUICE_WORK_QUEUE": "tests/library/example_work_queue",
}


def rows_of(file: Path) -> dict[str, str]:
    """The first word of each line, and the rest."""
    lines = (line.partition(" ") for line in file.read_text("utf-8").splitlines() if line and not line.startswith("#"))
    return {first: rest.strip() for first, _, rest in lines}


def unpack(commit: str, sources: Path) -> None:
    """The tests keep their pages and examples, and get today's Python package and C header."""
    shutil.rmtree(sources, ignore_errors=True)
    sources.mkdir(parents=True)
    archive = subprocess.run(["git", "-C", ROOT, "archive", commit], stdout=subprocess.PIPE, check=True)
    subprocess.run(["tar", "-x", "-C", sources], input=archive.stdout, check=True)
    for folder in "engine/python", "engine/c":
        shutil.rmtree(sources / folder)
        (sources / folder).symlink_to(ROOT / folder)
    # Its harness sees the end of a first start in a private file, where today's nodes have the floor from their birth on.
    node = sources / "tests/process/harness/node.py"
    node.write_text(node.read_text("utf-8").replace(
        "any(identity.read(160)[152:])", 'int.from_bytes(identity.read(160)[152:], "little") >> 23 != 0'), "utf-8")


def short_tests(sources: Path) -> Iterator[tuple[str, Path, str]]:
    """Yields the name, the file and CLASS.METHOD. A test is long if the release or today's suite says so."""
    lists = [root / "tests/process/long.cmake" for root in (sources, ROOT)]
    text = "".join(one.read_text("utf-8") for one in lists if one.exists())
    # Of a module that stands in a set(), only the tests that a filter then keeps are long.
    filtered = dict(re.findall(r'(?m)^set\(\w+ (.*)\)\nlist\(FILTER \w+ INCLUDE REGEX "(.*)"', text))
    long_parts = {module: part for modules, part in filtered.items() for module in re.findall(r"tests_of_(\w+)", modules)}
    long = set(re.findall(r"(?:process\.|tests_of_)([\w.]+)", text)) - set(long_parts)
    for folder in "library", "process":
        for file in sorted((sources / "tests" / folder).glob("test_*.py")):
            for case in ast.parse(file.read_text("utf-8")).body:
                if not isinstance(case, ast.ClassDef) or not case.name.endswith("Test"):
                    continue
                methods = [f"{case.name}.{one.name}" for one in case.body
                           if isinstance(one, ast.FunctionDef) and one.name.startswith("test_")]
                if file.stem in long_parts:
                    methods = [method for method in methods if not re.search(long_parts[file.stem], method)]
                yield from ((f"{folder}.{method}", file, method) for method in methods
                            if folder == "library" or long.isdisjoint((file.stem, method)))


def main() -> int:
    release, commit = rows_of(HERE / "releases.txt").popitem()
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=Path, default=ROOT / "build/test", help="of tests/run (default: build/test)")
    parser.add_argument("--part", type=int, nargs=2, default=(0, 1), metavar=("K", "N"),
                        help="of the process tests only every Nth, from number K modulo N on")
    arguments, for_ctest = parser.parse_known_args()
    build, (part, parts) = arguments.build.resolve(), arguments.part
    place = build / "tests/compatibility/own_tests" / release
    if subprocess.run(["git", "-C", ROOT, "cat-file", "-e", f"{commit}^{{tree}}"], capture_output=True).returncode != 0:
        print(f"NOT RUN: the history lacks release {release} (git fetch --unshallow)")
        return 0
    unpack(commit, place / "sources")

    tests = list(short_tests(place / "sources"))
    left_out = rows_of(HERE / f"own_tests/{release}.txt")
    for name, reason in left_out.items():
        if not reason or name not in (test[0] for test in tests):
            parser.error(f"own_tests/{release}.txt: {name} is no short test, or has no reason")
    chosen = [test for number, test in enumerate(test for test in tests if test[0] not in left_out)
              if number % parts == part % parts or test[0].startswith("library.")]
    (place / "CTestTestfile.cmake").write_text("".join(
        f'add_test({name} "{sys.executable}" -m unittest -v {file.stem}.{method})\n'
        f'set_tests_properties({name} PROPERTIES WORKING_DIRECTORY "{file.parent}" TIMEOUT 300)\n'
        for name, file, method in chosen), "utf-8")
    environment = {**os.environ, **{name: str(build / path) for name, path in PROGRAMS.items()},
                   "SLUICE_TEST_DIR": str(place / "data"), "PYTHONPYCACHEPREFIX": str(build / "pycache"),
                   "PYTHONPATH": f"{place}/sources/tests/process:{ROOT}/engine/python"}
    environment.pop("SLUICE_CLUSTER", None)  # The release's harness does not know that it names a real cluster.
    # The races of a released test cannot be fixed. A broken promise fails it every time.
    print(f"tests of {release}: each has three tries", flush=True)
    status = subprocess.call(["ctest", "--test-dir", str(place), "--output-on-failure", "--no-tests=error", "--repeat",
                              "until-pass:3", "--parallel", str(2 * len(os.sched_getaffinity(0))), *for_ctest], env=environment)
    if status != 0:
        print("repeat: tests/compatibility/own_tests.py --tests-regex NAME", file=sys.stderr)
    return status


if __name__ == "__main__":
    sys.exit(main())
