"""The short tests of real processes and threads that ctest knows, and those that a change touches."""

from __future__ import annotations

import ast
import functools
import json
import re
import subprocess
from collections.abc import Callable, Container
from dataclasses import dataclass
from pathlib import Path

HUNK = re.compile(r"^@@ -\S+ \+(\d+)(?:,(\d+))? @@", re.MULTILINE)
GTEST = re.compile(r"^TEST(?:_[FP])?\((\w+),\s+(\w+)\) \{.*?^\}", re.MULTILINE | re.DOTALL)
GTEST_FILTER = re.compile(r"--gtest_filter=(?:\w+/)?(\w+\.\w+)")
TESTS = Path(__file__).resolve().parents[1]


@dataclass(frozen=True)
class Test:
    name: str
    command: list[str]
    directory: Path
    environment: dict[str, str]
    timeout_s: float
    locks: frozenset[str]
    skip_patterns: list[str]

    @property
    def gtest(self) -> str:
        """SUITE.NAME without parameters, or nothing for a test in Python."""
        found = GTEST_FILTER.search(" ".join(self.command))
        return found[1] if found else ""

    @property
    def files(self) -> list[Path]:
        """Those that can have the test. A command of Python ends in MODULE, or in MODULE.CLASS.METHOD."""
        if self.gtest:
            return sorted((TESTS / self.directory.name).rglob("*_test.cc"))
        return [self.directory / (self.command[-1].partition(".")[0] + ".py")]

    @property
    def method(self) -> str:
        """SUITE.NAME, CLASS.METHOD, or nothing if the test runs a whole module."""
        return self.gtest or self.command[-1].partition(".")[2]


def known_tests(build: Path, names: Container[str]) -> list[Test]:
    listed = subprocess.run(["ctest", "--test-dir", build, "--show-only=json-v1", "--label-regex", "^(process|threads)$"],
                            stdout=subprocess.PIPE, check=True)
    tests = []
    for test in (test for test in json.loads(listed.stdout)["tests"] if test["name"] in names):
        properties = {one["name"]: one["value"] for one in test["properties"]}
        tests.append(Test(
            test["name"], test["command"], Path(properties["WORKING_DIRECTORY"]),
            dict(pair.split("=", 1) for pair in properties.get("ENVIRONMENT", [])), properties["TIMEOUT"],
            frozenset(properties.get("RESOURCE_LOCK", [])), properties.get("SKIP_REGULAR_EXPRESSION", [])))
    return tests


def changed_lines(file: Path, revision: str) -> set[int]:
    """Lines of the file as it is now. A deletion counts for the line before it."""
    def git(*arguments: str) -> str:
        return subprocess.run(["git", "-C", file.parent, *arguments, "--", file.name], stdout=subprocess.PIPE, text=True,
                              check=True).stdout
    if git("ls-files", "--others"):
        return {1}
    hunks = HUNK.findall(git("diff", "--unified=0", revision))
    return {line for first, count in hunks for line in range(int(first), int(first) + max(int(count or 1), 1))}


def python_spans(source: str) -> dict[str, range]:
    return {
        f"{node.name}.{method.name}": range(min(one.lineno for one in [method, *method.decorator_list]),
                                            (method.end_lineno or method.lineno) + 1)
        for node in ast.parse(source).body if isinstance(node, ast.ClassDef)
        for method in node.body if isinstance(method, ast.FunctionDef) and method.name.startswith("test_")}


def gtest_spans(source: str) -> dict[str, range]:
    return {f"{test[1]}.{test[2]}": range(source.count("\n", 0, test.start()) + 1, source.count("\n", 0, test.end()) + 2)
            for test in GTEST.finditer(source)}


def touched_methods(source: str, lines: set[int], spans_of: Callable[[str], dict[str, range]] = python_spans) -> set[str]:
    """The tests with one of these lines. Code outside of the tests counts for all of them."""
    spans = spans_of(source)
    blank = {number for number, line in enumerate(source.splitlines(), 1) if not line.strip()}
    if lines.difference(blank, *spans.values()):
        return set(spans)
    return {name for name, span in spans.items() if not lines.isdisjoint(span)}


def changed_tests(tests: list[Test], revision: str) -> list[Test]:
    @functools.cache
    def touched(file: Path) -> set[str]:
        return touched_methods(file.read_text("utf-8"), changed_lines(file, revision),
                               python_spans if file.suffix == ".py" else gtest_spans)
    return [test for test in tests
            if any(test.method in touched(file) if test.method else touched(file) for file in test.files)]
