"""Reads and writes last_found.txt, which has the commit at which each bug was last found.

A bug that is older than this file and was never found has the word `never` and a digest of its edits instead.
"""

import hashlib
import threading
import time
from collections.abc import Container, Iterator

from catalogue import FOLDER, git
from entry import ROOT, Bug

FILE = f"{FOLDER}/last_found.txt"
HEAD = "# Each bug, and the time and name of the commit at which it was last found. `run --record` writes this file.\n"
_lock = threading.Lock()


def _lines() -> dict[str, str]:
    lines = (ROOT / FILE).read_text("utf-8").splitlines()
    return {name: find for name, _, find in (line.partition(" ") for line in lines if not line.startswith("#"))}


def last_found() -> dict[str, str]:
    """Returns a text for each bug with a find. The texts sort by time, also after a rebase or in a shallow clone."""
    return {name: find for name, find in _lines().items() if not find.startswith("never ")}


def never(bug: Bug) -> str:
    """The digest leaves out the names of the files, because moving a file does not touch its bugs."""
    return "never " + hashlib.sha256(repr([(edit.old, edit.new) for edit in bug.edits]).encode()).hexdigest()[:8]


def problems(bugs: dict[str, Bug]) -> Iterator[str]:
    lines, found = _lines(), last_found()
    for name, bug in bugs.items():
        if name not in found and lines.get(name) != never(bug):
            yield f"{name}: it is new or changed, and has no find. Delete it, or run {FOLDER}/run --record {name}"


def current_commit() -> str:
    """A plus sign stands for changes that are not committed yet."""
    seconds, name = git("log", "-1", "--format=%ct %h").decode().split()
    changes = git("status", "--porcelain", "--", ".", f":!{FILE}")
    return f"{time.strftime('%Y-%m-%dT%H:%M:%SZ', time.gmtime(int(seconds)))} {name}{'+' if changes else ''}"


def record(name: str, commit: str, existing: Container[str]) -> None:
    with _lock:
        lines = sorted((_lines() | {name: commit}).items())
        (ROOT / f"{FILE}.tmp").write_text(HEAD + "".join(f"{name} {find}\n" for name, find in lines if name in existing), "utf-8")
        (ROOT / f"{FILE}.tmp").replace(ROOT / FILE)
