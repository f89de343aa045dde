"""The short tests of real processes that ctest knows, and those that a change touches."""

from __future__ import annotations

import ast
import json
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path

HUNK = re.compile(r"^@@ -\S+ \+(\d+)(?:,(\d+))? @@", re.MULTILINE)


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
    def file(self) -> Path:
        """The command ends in MODULE, or in MODULE.CLASS.METHOD."""
        return self.directory / (self.command[-1].partition(".")[0] + ".py")

    @property
    def method(self) -> str:
        """CLASS.METHOD, or nothing if the test runs a whole module."""
        return self.command[-1].partition(".")[2]


def known_tests(build: Path, pattern: str) -> list[Test]:
    listed = subprocess.run(
        ["ctest", "--test-dir", build, "--show-only=json-v1", "--label-regex", "^process$", "--label-exclude", "^long",
         "--tests-regex", pattern or "."], stdout=subprocess.PIPE, check=True)
    tests = []
    for test in json.loads(listed.stdout)["tests"]:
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


def touched_methods(source: str, lines: set[int]) -> set[str]:
    """CLASS.METHOD of the tests with one of these lines. Code outside of the tests counts for all of them."""
    spans = {
        f"{node.name}.{method.name}": range(min(one.lineno for one in [method, *method.decorator_list]),
                                            (method.end_lineno or method.lineno) + 1)
        for node in ast.parse(source).body if isinstance(node, ast.ClassDef)
        for method in node.body if isinstance(method, ast.FunctionDef) and method.name.startswith("test_")}
    blank = {number for number, line in enumerate(source.splitlines(), 1) if not line.strip()}
    if lines.difference(blank, *spans.values()):
        return set(spans)
    return {name for name, span in spans.items() if not lines.isdisjoint(span)}


def changed_tests(tests: list[Test], revision: str) -> list[Test]:
    touched = {file: touched_methods(file.read_text("utf-8"), changed_lines(file, revision))
               for file in {test.file for test in tests}}
    return [test for test in tests if (test.method in touched[test.file] if test.method else touched[test.file])]
