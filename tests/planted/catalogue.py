"""Loads, checks and compares the lists in bugs/. A bug's full name is SUITE/NAME."""

import importlib
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator

from entry import ROOT, Bug, SetupError

FOLDER = "tests/planted"


def load() -> dict[str, Bug]:
    """Returns all bugs by their full names. The suite is the first word of the list's file name."""
    bugs: dict[str, Bug] = {}
    for path in sorted((ROOT / FOLDER).glob("bugs/[a-z]*.py")):
        for bug in importlib.import_module(f"bugs.{path.stem}").BUGS:
            name = f"{path.stem.partition('_')[0]}/{bug.name}"
            if name in bugs:
                raise SetupError(f"two bugs are named {name}")
            bugs[name] = bug
    return bugs


def problems(bugs: dict[str, Bug]) -> Iterator[str]:
    for name, bug in bugs.items():
        if not re.fullmatch(r"[a-z0-9]+(-[a-z0-9]+)*", bug.name):
            yield f"{name}: the name is not in kebab-case"
        if not all(re.fullmatch(r"S\d+|own", failure) for failure in bug.failures):
            yield f"{name}: a failure is a row of tests/FAILURES.md, such as S1, or `own`"
        try:
            if not bug.mutated() or not bug.detector.target:
                yield f"{name}: a bug needs an edit and a program"
        except SetupError as error:
            yield f"{name}: {error}"


def changed(bugs: dict[str, Bug], revision: str) -> dict[str, Bug]:
    """Returns the bugs whose files or entries differ between the revision and the work tree."""
    files = set(git("diff", "--name-only", "--no-renames", revision, "--").decode().splitlines())
    entries = entries_at(revision)
    return {name: bug for name, bug in bugs.items()
            if any(edit.file in files for edit in bug.edits) or (entries is not None and ascii(bug) not in entries)}


def entries_at(revision: str) -> set[str] | None:
    """Returns None if the revision has no catalogue. If its lists do not load, all entries count as new."""
    script = f"{FOLDER}/catalogue.py"
    if not git("ls-tree", revision, script):
        return None
    with tempfile.TemporaryDirectory() as directory:
        subprocess.run(["tar", "-x"], input=git("archive", revision, FOLDER), cwd=directory, check=True)
        listing = subprocess.run([sys.executable, script], cwd=directory, capture_output=True, text=True, check=False)
    return set(listing.stdout.splitlines())


def git(*arguments: str) -> bytes:
    done = subprocess.run(["git", *arguments], cwd=ROOT, capture_output=True, check=False)
    if done.returncode != 0:
        raise SetupError(f"git {arguments[0]}: {done.stderr.decode().strip()}")
    return done.stdout


if __name__ == "__main__":  # entries_at() of later revisions reads this output.
    print(*map(ascii, load().values()), sep="\n")
