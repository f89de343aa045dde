"""Records the keys that a release reads from the top of a --config file: python3 config_keys.py FOLDER >config_keys/RELEASE.txt

FOLDER is what build_release made of this release. Each line has a program, one of its commands, and the keys.
"""

from __future__ import annotations

import re
import subprocess
import sys
import tempfile
from collections.abc import Iterable
from pathlib import Path

from releases import LAST, seconds

PROGRAMS = "sluice", "sluice-etcd", "sluice-postgres", "sluice-redis"
TABLES = Path(__file__).resolve().with_suffix("")
Table = dict[str, set[str]]  # the keys of each command of one program


def recorded(program: str) -> Table:
    rows = map(str.split, (TABLES / f"{LAST}.txt").read_text("utf-8").splitlines())
    return {command: set(keys) for name, command, *keys in rows if name == program}


def output_of(*words: str | Path) -> str:
    return subprocess.run(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          timeout=seconds(60)).stdout


def commands_of(program: Path) -> list[str]:
    names = re.findall(r"^  ([a-z][a-z-]*) +[A-Z]", output_of(program, "--help"), re.MULTILINE)
    return sorted(name for name in names if f"sluice-{name}" not in PROGRAMS)


def probe(program: Path, command: str, keys: Iterable[str]) -> tuple[set[str], set[str]]:
    """Returns the keys that the command reads from the top of a file, and those that it refuses. It skips the others.

    No option takes a nested array, so the command names the first key that it does not skip. No command has the last key,
    so nothing ever runs."""
    read, refused, left = set(), set(), [*sorted(keys), "the-last-key"]
    with tempfile.TemporaryDirectory() as directory:
        file = Path(directory, "sluice.toml")
        while len(left) > 1:
            file.write_text("".join(f"{key} = [[1]]\n" for key in left), "utf-8")
            said = output_of(program, command, "--config", file)
            found = re.search(r" line (\d+): ([\w-]+): .*(only plain values|no such option)", said)
            assert found, f"{program} {command}: {said}"
            left = left[int(found[1]):]
            if left:
                (refused if found[3] == "no such option" else read).add(found[2])
    return read, refused


def table_of(program: Path) -> Table:
    table = {}
    for command in commands_of(program):
        names = set(re.findall(r"--([a-z][a-z0-9-]*)", output_of(program, command, "--help")))
        table[command] = probe(program, command, names | {name + "s" for name in names})[0]  # A list has a plural too.
    return table


def main(folder: Path) -> None:
    for program in (name for name in PROGRAMS if (folder / name).exists()):
        for command, keys in table_of(folder / program).items():
            print(program, command, *sorted(keys))


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    main(Path(sys.argv[1]).resolve())
