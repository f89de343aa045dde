"""An entry in a list of bugs: its edits, and the detector that must notice them."""

import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from processes import Result

ROOT = Path(__file__).resolve().parents[2]


class SetupError(Exception):
    """No verdict is possible: an entry is wrong, or the program does not build or pass without a bug."""


class Missed(Exception):
    """The bug does not count as found."""


@dataclass(frozen=True)
class Call:
    arguments: tuple[str, ...]
    hang_seconds: float
    environment: tuple[str, ...] = ()  # NAME=VALUE


Program = Callable[[Call], Result]


class Detector(Protocol):
    @property
    def target(self) -> str | Path:
        """Returns the program's CMake target, or one of its source files."""

    def detect(self, planted: Program, clean: Program) -> str:
        """Returns how the bug showed. Raises Missed or SetupError."""


@dataclass(frozen=True)
class Edit:
    """Replaces `old`, which occurs exactly once in `file` (relative to the root), by `new`."""

    file: str
    old: str
    new: str


@dataclass(frozen=True)
class Bug:
    name: str
    what: str
    edits: tuple[Edit, ...]
    detector: Detector
    failures: tuple[str, ...] = ()  # rows of tests/FAILURES.md, or "own"
    is_slow: bool = False  # Its search takes minutes, so it runs after the others.

    def mutated(self) -> dict[str, str]:
        """Returns the new text of each file that the bug changes."""
        texts: dict[str, str] = {}
        for edit in self.edits:
            if not (ROOT / edit.file).is_file():
                raise SetupError(f"there is no file {edit.file}")
            text = texts.get(edit.file) or (ROOT / edit.file).read_text("utf-8")
            if (count := text.count(edit.old)) != 1:
                raise SetupError(f"{edit.file} has the old text {count} times, not once")
            if edit.old == edit.new:
                raise SetupError(f"the edit of {edit.file} changes nothing")
            texts[edit.file] = text.replace(edit.old, edit.new)
        return texts


def described(what: str, detector: Detector, file: str, old: str, new: str) -> Bug:
    """Returns a bug with one edit. Its name is its description in kebab-case."""
    name = "-".join(re.findall(r"[a-z0-9]+", what.lower().replace("'", "")))
    return Bug(name, what, (Edit(file, old, new),), detector)
