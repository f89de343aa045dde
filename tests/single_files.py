#!/usr/bin/env python3
"""Compiles C++ files one by one, or runs clang-tidy on the sources of libraries and programs.

The build compiles the files of a library as one unit, where a file can use what its neighbour has included.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import shlex
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[1]
BUILD = ROOT / "build/single"
PRODUCT = ("engine/", "segments/", "wire/", "tools/")
Lines = list[tuple[int, int]]


class Check(NamedTuple):
    file: str
    command: list[str]


def lines_of(*command: str | Path) -> list[str]:
    return subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()


def git_files(*arguments: str) -> list[str]:
    return lines_of("git", *arguments, "--", "*.cc", "*.h")


def changed_lines(revision: str) -> dict[str, Lines]:
    """Returns the first and last number of each run of added lines, by file."""
    lines: dict[str, Lines] = {}
    for line in git_files("diff", "--unified=0", "--no-prefix", "--no-color", "--no-ext-diff", "--diff-filter=MR", revision):
        if line.startswith("+++ "):
            runs = lines[line[4:]] = []
        elif (hunk := re.match(r"@@ \S+ \+(\d+)(?:,(\d+))? @@", line)) and hunk[2] != "0":
            runs.append((int(hunk[1]), int(hunk[1]) + int(hunk[2] or 1) - 1))
    return {file: runs for file, runs in lines.items() if runs}


def configure() -> dict[Path, list[str]]:
    """Generates the headers, and returns the compiler with its flags for each source file."""
    lines_of("cmake/configure", ROOT, BUILD, "-DSLUICE_UNITY=OFF")
    targets = "\n".join(lines_of("ninja", "-C", BUILD, "-t", "targets", "all"))
    lines_of("ninja", "-C", BUILD, "sluice_commit", *re.findall(r"(?m)^(sluice_\w+_(?:schema|messages)):", targets))
    entries = json.loads((BUILD / "compile_commands.json").read_text("utf-8"))
    commands = {Path(entry["file"]): shlex.split(entry["command"]) for entry in entries}
    return {file: command[:command.index("-o")] for file, command in commands.items()}


def compilations(files: list[str], compilers: dict[Path, list[str]]) -> Iterator[Check]:
    for file in files:
        path = ROOT / file
        # A header gets the flags of its source file, or else of the nearest one.
        source = path.with_suffix(".cc")
        if source in compilers or (path.suffix == ".h" and file.startswith(PRODUCT)):
            nearest = max(compilers, key=lambda other: len(os.path.commonpath([source, other])))
            unit = ["-include", str(path), "-x", "c++", os.devnull] if path.suffix == ".h" else [str(path)]
            yield Check(file, [*compilers[nearest], "-fsyntax-only", *unit])
        else:
            print(f"{file}: skipped, because this build has no command for it")


def analyses(files: dict[str, Lines], compilers: dict[Path, list[str]]) -> Iterator[Check]:
    """Only findings in the given lines count. For clang-tidy, an empty list is the whole file."""
    tidy = ["clang-tidy-22", "-p", str(BUILD), "--quiet", "--warnings-as-errors=*", "--extra-arg=-Wno-unknown-warning-option"]
    headers = [file for file in files if file.endswith(".h")]
    texts = {source: source.read_text("utf-8") for source in compilers if source.is_file()}
    seen: set[Path] = set()
    for file in files:
        # A header is analysed with a source file that includes it, if possible with its own.
        own = (ROOT / file).with_suffix(".cc")
        users = [source for source, text in texts.items() if source == ROOT / file or f'#include "{file}"' in text]
        if not users:
            print(f"{file}: skipped, because no source of this build is or includes it")
        elif seen.isdisjoint(users):
            seen.add(source := own if own in users else users[0])
            names = (name for name in (os.path.relpath(source, ROOT), *headers) if name in files)
            only = [{"name": f"/{name}", "lines": files[name]} for name in names]
            yield Check(file, [*tidy, f"--line-filter={json.dumps(only, separators=(',', ':'))}", str(source)])


def passes(check: Check, deadline: float) -> bool | None:
    """None if it is too late to begin."""
    if time.monotonic() > deadline:
        return None
    done = subprocess.run(check.command, cwd=BUILD, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if done.returncode != 0:
        print(f"{done.stdout}FAILED: {Path(check.command[0]).name} on {check.file}", flush=True)
    return done.returncode == 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--changed", metavar="REVISION", help="only the files that differ from this commit (default: all)")
    parser.add_argument("--tidy", action="store_true", help="run clang-tidy instead; with --changed, only new lines can fail")
    parser.add_argument("folders", nargs="*", help="only the files whose paths begin like this")
    parser.add_argument("--seconds", type=float, default=float("inf"), help="begin no check after this time")
    arguments = parser.parse_args()
    deadline = time.monotonic() + arguments.seconds

    new = git_files("ls-files", "--others", "--exclude-standard")
    if arguments.changed:
        new += git_files("diff", "--name-only", "--diff-filter=A", arguments.changed)
        older = git_files("diff", "--name-only", "--diff-filter=MR", arguments.changed)
    else:
        older = git_files("ls-files")
    files = [file for file in new + sorted(older, key=lambda file: not file.startswith(PRODUCT))
             if file.startswith(tuple(arguments.folders) or "")]
    if arguments.tidy:
        lines = changed_lines(arguments.changed) if arguments.changed else {}
        files = [file for file in files if file.startswith(PRODUCT) and (file in new or file in lines or not arguments.changed)]
    compilers = configure() if files else {}
    checks = list(analyses({file: lines.get(file, []) for file in files}, compilers) if arguments.tidy else compilations(files, compilers))

    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        results = list(pool.map(lambda check: passes(check, deadline), checks))
    print(f"single files: {results.count(True)} of {len(results)} checks passed")
    if None in results:
        options = " --tidy" * arguments.tidy + (f" --changed {arguments.changed}" if arguments.changed else "")
        left = " ".join(check.file for check, result in zip(checks, results) if result is None)
        print(f"NOT RUN: {results.count(None)} checks, for lack of time: tests/single_files.py{options} {left}")
    return int(False in results)


if __name__ == "__main__":
    sys.exit(main())
