"""The build of the planted bugs: its programs without a bug, their commands and their dependencies."""

import json
import os
import re
import shlex
import subprocess
import threading
from dataclasses import dataclass
from pathlib import Path

from entry import ROOT, SetupError
from processes import Processes


@dataclass(frozen=True)
class Step:
    """The command that makes an object, an archive or a program."""

    output: str  # relative to the build directory
    words: list[str]
    inputs: list["Step"]  # empty for an object
    sources: set[str]  # the absolute paths of all sources and headers in the output


def configure(directory: Path, files: set[str]) -> None:
    """The build has the options of build/test, but compiles each of these files alone."""
    directory.mkdir(parents=True, exist_ok=True)
    (directory / "apart.txt").write_text("".join(f"{ROOT / file}\n" for file in sorted(files) if not file.endswith(".h")), "utf-8")
    done = subprocess.run([ROOT / "cmake/configure", ROOT, directory, "-C", ROOT / "cmake/tests.cmake",
                           f"-DCMAKE_PROJECT_INCLUDE={Path(__file__).with_name('apart.cmake')}"],
                          capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise SetupError(f"CMake fails; tools/install-deps installs what it needs:\n{done.stderr}")


class Build:
    def __init__(self, directory: Path, processes: Processes) -> None:
        self.directory = directory
        self.processes = processes
        self._lock = threading.Lock()  # Only one Ninja may run in a directory.
        self._commands: dict[str, str] = {}  # by output
        self._programs: dict[str | Path, Step] = {}

    def program(self, target: str | Path) -> Step:
        """Brings a program up to date. `target` is its CMake target, or one of its source files."""
        with self._lock:
            if not self._commands:
                self._ninja("build.ninja")
                edges = json.loads(self._ninja("-t", "compdb"))
                self._commands = {edge["output"]: edge["command"] for edge in edges if edge["command"]}
            if target not in self._programs:
                name = target if isinstance(target, str) else self._target_of(target)
                self._ninja(name)
                output = next(output for output in self._commands if Path(output).name == name)
                self._programs[target] = self._step(output, self._dependencies())
            return self._programs[target]

    def absolute(self, path: str) -> str:
        return os.path.normpath(os.path.join(self.directory, path))

    def _ninja(self, *arguments: str) -> str:
        # Ninja's default of two more jobs than cores needs too much memory for unity units.
        result = self.processes.run(["ninja", f"-j{len(os.sched_getaffinity(0))}", *arguments], self.directory)
        if result.status != 0:
            raise SetupError(f"`ninja {' '.join(arguments)}` fails without a bug: {result}")
        return result.stdout

    def _target_of(self, source: Path) -> str:
        for output, command in self._commands.items():
            if target := re.search(r"CMakeFiles/([^/]+)\.dir/.*\.o$", output):
                unit = self.directory / shlex.split(command)[-1]
                if unit == source or (unit.parent.name == "Unity" and f'"{source.relative_to(ROOT)}"' in unit.read_text("utf-8")):
                    return target[1]
        raise SetupError(f"no program of {self.directory} has {source}")

    def _dependencies(self) -> dict[str, str]:
        """Returns for each object the files that the compiler read, one on each line."""
        return dict(re.findall(r"^(\S+): #deps .*\n((?:    .*\n)*)", self._ninja("-t", "deps"), re.MULTILINE))

    def _step(self, output: str, dependencies: dict[str, str]) -> Step:
        words = shlex.split(self._commands[output])
        if output.endswith(".o"):
            return Step(output, words, [], {self.absolute(line.strip()) for line in dependencies[output].splitlines()})
        inputs = [self._step(word, dependencies) for word in dict.fromkeys(words)
                  if word != output and word.endswith((".o", ".a")) and word in self._commands]
        return Step(output, words, inputs, {source for step in inputs for source in step.sources})
