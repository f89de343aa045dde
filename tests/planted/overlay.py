"""Builds a program with a bug. The changed files and all outputs go into a temporary directory, the overlay."""

import contextlib
import hashlib
import shlex
import shutil
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from entry import ROOT, Bug, Missed, SetupError
from ninja_build import Build, Step


@contextlib.contextmanager
def planted_program(build: Build, program: Step, bug: Bug) -> Iterator[Path]:
    # The path is part of ccache's key, so it depends on the entry alone.
    directory = build.directory / "planted" / hashlib.sha256(repr(bug).encode()).hexdigest()[:12]
    shutil.rmtree(directory, ignore_errors=True)
    try:
        copies: dict[str, str] = {}
        for file, text in bug.mutated().items():
            if str(ROOT / file) not in program.sources:
                raise SetupError(f"{program.output} is not built from {ROOT / file}")
            (directory / file).parent.mkdir(parents=True, exist_ok=True)
            (directory / file).write_text(text, "utf-8")
            copies[str(ROOT / file)] = str(directory / file)
        yield Path(Overlay(build, directory, copies).remake(program))
    finally:
        shutil.rmtree(directory, ignore_errors=True)


@dataclass(frozen=True)
class Overlay:
    build: Build
    directory: Path
    copies: dict[str, str]  # by the path of the original

    def remake(self, step: Step) -> str:
        """Repeats the step if the bug affects it. Returns the path of the output to use."""
        if step.sources.isdisjoint(self.copies):
            return step.output
        output = self.directory / step.output
        output.parent.mkdir(parents=True, exist_ok=True)
        paths = {step.output: str(output)} | {each.output: self.remake(each) for each in step.inputs}
        words = [paths.get(word, word) for word in step.words]
        if step.inputs:
            self._run([f"{word.partition('=')[0]}={output}.d" if "--dependency-file=" in word else word for word in words])
        else:
            self._compile(words, output)
        return str(output)

    def _compile(self, words: list[str], output: Path) -> None:
        depfile = output.with_suffix(".d")
        words[words.index("-MF") + 1] = str(depfile)
        words[-1] = self.copies.get(words[-1], words[-1])  # A unity unit includes its sources from the root, like headers.
        # A bug often leaves a variable or a result unused, hence -w.
        include = words.index(f"-I{ROOT}")
        self._run([*words[:include], "-w", f"-I{self.directory}", *words[include:]])
        read = {self.build.absolute(path) for path in shlex.split(depfile.read_text("utf-8").replace("\\\n", " "))}
        if originals := read & self.copies.keys():
            raise SetupError(f"the compiler read the original of {min(originals)}: include it by its path from the root")

    def _run(self, words: list[str]) -> None:
        line = " ".join(word if word == "&&" else shlex.quote(word) for word in words)
        result = self.build.processes.run(["sh", "-c", line], self.build.directory)
        if result.status != 0:
            raise Missed(f"it does not compile: {result}")
