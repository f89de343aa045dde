"""Remembers what has passed with the present sources, so that the release tier continues where it was stopped."""

from __future__ import annotations

import hashlib
import os
import subprocess
from pathlib import Path

from tiers import ROOT

# The step `bugs` writes this file.
SOURCES = (".", ":!tests/planted/last_found.txt")


def state_of_sources() -> str:
    def git(*arguments: str) -> bytes:
        return subprocess.run(["git", *arguments, "--", *SOURCES], cwd=ROOT, stdout=subprocess.PIPE, check=True).stdout
    state = hashlib.sha256(git("ls-files", "--stage") + git("diff", "--binary"))
    for name in git("ls-files", "-z", "--others", "--exclude-standard").split(b"\0")[:-1]:
        path = ROOT / name.decode()
        state.update(name + (path.read_bytes() if path.is_file() else b""))
    return state.hexdigest()[:16]


class Progress:
    """Without a file it forgets everything at the end of the run."""

    def __init__(self, file: Path | None = None) -> None:
        self._file = file
        self._passed = set(file.read_text("utf-8").split("\n")) if file and file.exists() else set()

    @classmethod
    def of_sources(cls) -> Progress:
        (ROOT / "build/progress").mkdir(parents=True, exist_ok=True)
        # Other users than root skip tests, and another seed is another run.
        return cls(ROOT / "build/progress" / f"{state_of_sources()}-{os.geteuid()}-{os.environ.get('SLUICE_SEED', '')}")

    def has(self, *words: str) -> bool:
        return ": ".join(words) in self._passed

    def add(self, *words: str) -> None:
        self._passed.add(": ".join(words))
        if self._file:
            with self._file.open("a", encoding="utf-8") as file:
                print(": ".join(words), file=file)

    def forget(self, step: str) -> None:
        self._passed = {line for line in self._passed if line.partition(": ")[0] != step}
        if self._file:
            self._file.write_text("".join(f"{line}\n" for line in self._passed), "utf-8")
