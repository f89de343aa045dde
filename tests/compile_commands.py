"""For checks that run a compiler's front end on the sources: the commands of a build, without building it."""

from __future__ import annotations

import json
import os
import re
import shlex
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[1]


class Check(NamedTuple):
    subject: str
    command: list[str]


def lines_of(*command: str | Path) -> list[str]:
    return subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()


def git_files(*arguments: str) -> list[str]:
    return lines_of("git", *arguments, "--", "*.cc", "*.h")


def compile_commands(build: Path, *settings: str) -> dict[Path, list[str]]:
    """Generates the headers, and returns the compiler with its flags for each unit."""
    lines_of("cmake/configure", ROOT, build, "-DCMAKE_DISABLE_PRECOMPILE_HEADERS=ON", *settings)
    targets = "\n".join(lines_of("ninja", "-C", build, "-t", "targets", "all"))
    lines_of("ninja", "-C", build, "sluice_commit", *re.findall(r"(?m)^(sluice_\w+_(?:schema|messages)):", targets))
    entries = json.loads((build / "compile_commands.json").read_text("utf-8"))
    commands = {Path(entry["file"]): shlex.split(entry["command"]) for entry in entries}
    return {file: command[:command.index("-o")] for file, command in commands.items()}


def run_checks(build: Path, checks: list[Check]) -> int:
    """Returns the exit status."""
    def passes(check: Check) -> bool:
        done = subprocess.run(check.command, cwd=build, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        if done.returncode != 0:
            print(f"{done.stdout}FAILED: {Path(check.command[0]).name} on {check.subject}", flush=True)
        return done.returncode == 0

    with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        results = list(pool.map(passes, checks))
    print(f"{results.count(True)} of {len(results)} checks passed")
    return int(False in results)
