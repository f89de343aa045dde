"""The rules by which a bug counts as found. Each detector also runs the program without the bug, which must pass."""

import functools
import re
from dataclasses import dataclass
from pathlib import Path

from entry import ROOT, Call, Missed, Program, SetupError
from processes import Result

# Seeds and states bound a search. These times only end a process that hangs.
SEARCH_HANG_SECONDS = 1200
TEST_HANG_SECONDS = 120
SEEDS_PER_PROCESS = 20
FAILED_SEED = re.compile(r"^(?:FAILED seed=|seed (?=\d+ fails))(\d+).*", re.MULTILINE)


def passes(result: Result, summary: str) -> bool:
    return result.status == 0 and summary in result.stdout


def require_pass(clean: Program, call: Call, summary: str = "") -> None:
    if not passes(result := clean(call), summary):
        raise SetupError(f"`{' '.join(call.arguments)}` does not pass without the bug: {result}")


@dataclass(frozen=True)
class Seeds:
    """A simulation must name a failing seed."""

    target: str
    arguments: str  # with {first} and {last}
    count: int
    first: int = 1
    clean_count: int = 0  # The first seeds must pass without the bug, as the failing one must.
    summary: str = ""  # A passing run prints this. It may contain {count}.
    must_repeat: bool = False  # The seed must fail again when it runs alone, with the same message.
    crash_counts: bool = True  # The program may die of a signal after it has named the seed.

    def detect(self, planted: Program, clean: Program) -> str:
        seeds = range(self.first, self.first + self.count)
        if clean_seeds := seeds[:self.clean_count]:
            require_pass(clean, self._call(clean_seeds), self.summary.format(count=len(clean_seeds)))
        for begin in range(0, self.count, SEEDS_PER_PROCESS):
            if failure := self._search(planted, seeds[begin:begin + SEEDS_PER_PROCESS]):
                break
        else:
            raise Missed(f"it survives the seeds {seeds[0]}..{seeds[-1]}")
        seed, message = failure
        alone = range(seed, seed + 1)
        if seed not in clean_seeds:
            require_pass(clean, self._call(alone), self.summary.format(count=1))
        if self.must_repeat and self._search(planted, alone) != failure:
            raise Missed(f"the failure does not repeat: {message}")
        return message

    def _call(self, seeds: range) -> Call:
        return Call(tuple(self.arguments.format(first=seeds[0], last=seeds[-1]).split()), SEARCH_HANG_SECONDS)

    def _search(self, program: Program, seeds: range) -> tuple[int, str] | None:
        result = program(self._call(seeds))
        if passes(result, self.summary.format(count=len(seeds))):
            return None
        failure = FAILED_SEED.search(result.stdout)
        if failure and int(failure[1]) in seeds and (result.status == 1 or self.crash_counts):
            return int(failure[1]), failure[0]
        raise Missed(f"the seeds {seeds[0]}..{seeds[-1]} end without a finding: {result}")


@dataclass(frozen=True)
class World:
    """The model checker must find a violation in this world, or none if the edits are safe."""

    name: str
    is_safe: bool = False
    states_max: int = 20_000_000
    target: str = "sluice_model"

    def detect(self, planted: Program, clean: Program) -> str:
        call = Call(("--world", self.name, "--states-max", str(self.states_max)), SEARCH_HANG_SECONDS)
        result = planted(call)
        if self.is_safe:
            if result.status != 0:
                raise Missed(f"these safe edits must pass: {result}")
            return "no violation, as expected of safe edits"
        broken = re.search(r"^broken after \d+ events: .*", result.stdout, re.MULTILINE)
        if broken is None or result.status != 1:
            raise Missed(f"it survives the world {self.name}: {result}")
        require_pass(clean, call)
        return broken[0]


@dataclass(frozen=True)
class AnyTest:
    """Some test of a GoogleTest program must fail. A hang does not count."""

    target: str
    environment: tuple[str, ...] = ()

    def detect(self, planted: Program, clean: Program) -> str:
        call = Call(("--gtest_fail_fast", "--gtest_brief=1"), SEARCH_HANG_SECONDS, self.environment)
        require_pass(clean, call)
        result = planted(call)
        if result.status in (0, None):
            raise Missed(f"no test fails: {result}")
        names = re.findall(r"^(?:seed \d+|\[  FAILED  \] \w+\.\w+)", result.stdout, re.MULTILINE)
        return " ".join(names) or f"status {result.status}"


@functools.cache
def test_files() -> dict[str, Path]:
    """Returns the file of each GoogleTest, by its name without the suite."""
    return {name: path for path in sorted(ROOT.glob("tests/*/*_test.cc"))
            for name in re.findall(r"^TEST\w*\(\w+,\s+(\w+)\)", path.read_text("utf-8"), re.MULTILINE)}


@dataclass(frozen=True)
class NamedTest:
    """One GoogleTest, or one scenario of the simulator, must fail. A hang counts, as it does in ctest."""

    name: str

    @property
    def target(self) -> str | Path:
        if self._scenario().is_file():
            return "sluice_sim"
        if self.name not in test_files():
            raise SetupError(f"there is no test {self.name}")
        return test_files()[self.name]

    def detect(self, planted: Program, clean: Program) -> str:
        if self._scenario().is_file():
            argument, summary = f"--scenario={self._scenario()}", "seeds run: 1"
        else:
            argument, summary = f"--gtest_filter=*.{self.name}:*.{self.name}/*", "[       OK ]"
        call = Call((argument,), TEST_HANG_SECONDS)
        require_pass(clean, call, summary)
        if passes(planted(call), summary):
            raise Missed(f"it survives {self.name}")
        return f"{self.name} fails"

    def _scenario(self) -> Path:
        return ROOT / f"tests/sim/scenarios/{self.name}.scenario"
