"""Reads tests/tiers.toml, and says which tests each step runs."""

from __future__ import annotations

import functools
import re
import tomllib
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, NamedTuple

ROOT = Path(__file__).resolve().parents[2]


class Test(NamedTuple):
    number: int  # in ctest's list
    name: str
    folder: str
    has_processes: bool


@dataclass(frozen=True)
class Step:
    """tests/tiers.toml explains the fields."""

    tier: str
    name: str
    packages: Sequence[str] = ()
    sanitize: str = ""
    targets: Sequence[str] = ()
    run: Sequence[str] = ()
    prefix: str = ""
    folders: Sequence[str] = ()
    tests: Sequence[str] = ()
    early: dict[str, list[str]] = field(default_factory=dict)
    rest: bool = False
    long: bool = False

    @property
    def has_tests(self) -> bool:
        return bool(self.folders or self.tests or self.rest)

    @property
    def repeats(self) -> bool:
        return bool(self.sanitize or self.prefix)

    def selects(self, test: Test) -> bool:
        return test.folder in self.folders or any(matches(pattern, test) for pattern in self.tests)


def matches(pattern: str, test: Test) -> bool:
    return re.match(pattern, test.name, re.VERBOSE) is not None


class Tiers:
    def __init__(self, text: str) -> None:
        table = tomllib.loads(text)
        self._may_skip: list[str] = table.get("may_skip", [])
        self.commit = Step("commit", "commit", **table["commit"])
        self.merge = [Step("merge", name, **keys) for name, keys in table["merge"].items()]
        self.suite = next(step for step in self.merge if step.rest)
        self.release = [self._release_step(name, keys) for name, keys in table["release"].items()]
        self._owners = [step for step in (self.commit, *self.merge, *self.release) if not step.repeats]

    def _release_step(self, name: str, keys: dict[str, Any]) -> Step:
        """It needs the packages of the suite and all of its build, unless it names its targets."""
        packages = [*self.suite.packages, *keys.get("packages", []), *(["clang"] if "sanitize" in keys else [])]
        return replace(Step("release", name, **keys), targets=keys.get("targets", ["all"]), packages=packages)

    def owner(self, test: Test) -> Step:
        return next((step for step in self._owners if step.selects(test)), self.suite)

    def in_suite(self, test: Test) -> bool:
        owner = self.owner(test)
        return owner.tier != "release" or owner.name == "suite"

    def runs(self, step: Step, test: Test) -> bool:
        if step.repeats:
            return step.selects(test) and (step.long or self.in_suite(test))
        return self.owner(test) is step

    def may_skip(self, name: str) -> bool:
        return any(re.fullmatch(pattern, name) for pattern in self._may_skip)

    def stale_lines(self, steps: Iterable[Step], tests: Sequence[Test]) -> Iterator[str]:
        """Names each folder and pattern that gives its step no test, as after a rename."""
        for step in steps:
            own = [test for test in tests if self.runs(step, test)]
            stale = [folder for folder in step.folders if not any(test.folder == folder for test in own)]
            stale += [pattern for pattern in step.tests if not any(matches(pattern, test) for test in own)]
            yield from (f"tests/tiers.toml: in the step {step.name}, this selects no test: {line}" for line in stale)


@functools.cache
def load() -> Tiers:
    return Tiers((ROOT / "tests/tiers.toml").read_text("utf-8"))
