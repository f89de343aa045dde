"""Reads and writes last_found.txt, which has the commit at which each bug was last found."""

import time
from collections.abc import Iterable

from catalogue import FOLDER, git, load
from entry import ROOT, SetupError

FILE = f"{FOLDER}/last_found.txt"
HEAD = "# Each bug, and the time and name of the commit at which it was last found. `run --record` writes this file.\n"


def last_found() -> dict[str, str]:
    """Returns a text for each recorded bug. The texts sort by time, also after a rebase or in a shallow clone."""
    lines = (ROOT / FILE).read_text("utf-8").splitlines()
    return {name: commit for name, _, commit in (line.partition(" ") for line in lines if not line.startswith("#"))}


def current_commit() -> str:
    if git("diff", "--name-only", "HEAD", "--", ".", f":!{FILE}"):
        raise SetupError("--record names a commit: commit your changes first")
    seconds, name = git("log", "-1", "--format=%ct %h").decode().split()
    return f"{time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(int(seconds)))} {name}"


def record(names: Iterable[str], commit: str) -> None:
    found = last_found() | dict.fromkeys(names, commit)
    (ROOT / FILE).write_text(HEAD + "".join(f"{name} {found[name]}\n" for name in sorted(found.keys() & load().keys())), "utf-8")
