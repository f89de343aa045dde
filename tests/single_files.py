#!/usr/bin/env python3
"""Compiles C++ files one by one, which shows a missing #include.

The build compiles the files of a library as one unit, after common headers. There a file can use what others have included.
"""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Iterator
from pathlib import Path

sys.dont_write_bytecode = True

from compile_commands import ROOT, Check, compile_commands, git_files, run_checks  # noqa: E402

BUILD = ROOT / "build/single"
PRODUCT = ("engine/", "segments/", "wire/", "tools/")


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


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--changed", metavar="REVISION", help="only the files that differ from this commit (default: all)")
    parser.add_argument("folders", nargs="*", help="only the files whose paths begin like this")
    arguments = parser.parse_args()
    tracked = ("diff", "--name-only", "--diff-filter=AMR", arguments.changed) if arguments.changed else ("ls-files",)
    files = [file for file in git_files("ls-files", "--others", "--exclude-standard") + git_files(*tracked)
             if file.startswith(tuple(arguments.folders) or "")]
    return run_checks(BUILD, list(compilations(files, compile_commands(BUILD, "-DSLUICE_UNITY=OFF") if files else {})))


if __name__ == "__main__":
    sys.exit(main())
