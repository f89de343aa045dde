#!/usr/bin/env python3
"""Runs clang-tidy. Like the compiler, it reads the files of a library as one unit, and so their headers only once."""

from __future__ import annotations

import argparse
import json
import re
import subprocess
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

sys.dont_write_bytecode = True

from compile_commands import ROOT, Check, compile_commands, git_files, run_checks  # noqa: E402

BUILD = ROOT / "build/tidy"
TIDY = ["clang-tidy-22", "-p", str(BUILD), f"--config-file={ROOT}/.clang-tidy", "--quiet", "--warnings-as-errors=*",
        "--extra-arg=-w"]
INCLUDE = re.compile(r'^#include "(.*)"', re.MULTILINE)
Lines = list[tuple[int, int]]  # the first and last number of each run; for clang-tidy, none is the whole file


def changed_lines(revision: str) -> dict[str, Lines]:
    lines: dict[str, Lines] = {}
    for line in git_files("diff", "--unified=0", "--no-prefix", "--no-color", "--no-ext-diff", "--find-renames", "-l0",
                          "--diff-filter=AMR", "--ignore-matching-lines=^#include ", revision):
        if line.startswith("+++ "):
            runs = lines[line[4:]] = []
        elif (hunk := re.match(r"@@ \S+ \+(\d+)(?:,(\d+))? @@", line)) and hunk[2] != "0":
            runs.append((int(hunk[1]), int(hunk[1]) + int(hunk[2] or 1) - 1))
    return {file: runs for file, runs in lines.items() if runs}


def files_read_by(unit: Path) -> set[Path]:
    read, waiting = set(), [unit]
    while waiting:
        if (file := waiting.pop()) not in read and file.is_file():
            read.add(file)
            waiting += (ROOT / name for name in INCLUDE.findall(file.read_text("utf-8")))
    return read


def analyses(files: dict[str, Lines], units: Iterable[Path]) -> Iterator[Check]:
    """Yields few units that together read all of the files."""
    read_by = {unit: files_read_by(unit) for unit in units}
    seen: set[Path] = set()
    for file in sorted(files, key=lambda file: file.endswith(".h")):
        readers = [unit for unit, read in read_by.items() if ROOT / file in read]
        if not readers:
            print(f"{file}: skipped, because no unit of this build reads it")
        elif ROOT / file not in seen:
            unit = min(readers, key=lambda unit: len(read_by[unit]))
            only = [{"name": str(ROOT / name), "lines": files[name]} for name in files if ROOT / name in read_by[unit] - seen]
            seen |= read_by[unit]
            yield Check(f"the unit of {file}", [*TIDY, f"--line-filter={json.dumps(only, separators=(',', ':'))}", str(unit)])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("revision", nargs="?", help="only the lines that differ from this commit can fail (default: all)")
    revision = parser.parse_args().revision
    if revision and subprocess.run(["git", "cat-file", "-e", revision], cwd=ROOT, capture_output=True, check=False).returncode != 0:
        parser.error(f"this clone has no commit {revision}. If it is shallow, run git fetch --unshallow")
    files = changed_lines(revision) if revision else {file: [] for file in git_files("ls-files")}
    files |= {file: [] for file in git_files("ls-files", "--others", "--exclude-standard")}
    return run_checks(BUILD, list(analyses(files, compile_commands(BUILD) if files else [])))


if __name__ == "__main__":
    sys.exit(main())
