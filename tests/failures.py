#!/usr/bin/env python3
"""Checks the table of known failures in tests/FAILURES.md: each number that a test (S47_...), a comment
or a page carries is listed, each row has a test, and each test, fault and planted bug that a row names
exists. Prints what is wrong; exit status 1 if there is something."""

import re
import sys
from pathlib import Path

TESTS = Path(__file__).resolve().parent
PAGE = TESTS / "FAILURES.md"
ROW = re.compile(r"^\| (S\d+(?:, S\d+)*) \| ")
# Not S5_4_2: that is a section of the Raft paper.
NUMBER = re.compile(r"(?<![A-Za-z0-9])[Ss](\d{1,3})(?=_[A-Za-z]|[^\w]|$)")
TEST_FILE = re.compile(r"`([a-z]+(?:/[a-z]+)*/(?:test_\w+|\w+_test))`")
TEST_NAME = re.compile(r"\bTEST\w*\([^)]*\)|def test_\w+")
NAME = re.compile(r"`([a-z]+(?:-[a-z]+)+)`")


def code():
    """The tests' sources, with the bugs and scenarios of the simulator."""
    for path in sorted(TESTS.rglob("*")):
        if path.suffix in {".cc", ".h", ".py", ".scenario"} and path != Path(__file__).resolve():
            yield path


def product():
    """The sources and pages of the libraries and the commands."""
    for folder in ("wire", "segments", "engine", "tools", "docs"):
        yield from sorted(path for path in (TESTS.parent / folder).rglob("*") if path.suffix in {".cc", ".h", ".fbs", ".md"})
    yield from sorted(TESTS.parent.glob("*.md"))


def names():
    """Of faults and planted bugs."""
    for path in (*TESTS.glob("planted/bugs/*.py"), TESTS / "sim/scenario.cc"):
        yield from re.findall(r'"([a-z]+(?:-[a-z]+)+)"', path.read_text("utf-8"))


def tested() -> set[int]:
    """The numbers in the names of tests and scenarios, and those that planted bugs cite."""
    words = [word for path in code() for word in (path.stem, *TEST_NAME.findall(path.read_text("utf-8")))]
    for path in TESTS.glob("planted/bugs/*.py"):
        words += re.findall(r'"(S\d+)"', path.read_text("utf-8"))
    return {int(number) for number in NUMBER.findall(" ".join(words))}


def problems():
    rows = [line for line in PAGE.read_text("utf-8").splitlines() if ROW.match(line)]
    listed = {int(number) for row in rows for number in NUMBER.findall(ROW.match(row).group(1))}
    for path in (*code(), *product()):
        used = {int(number) for number in NUMBER.findall(path.read_text("utf-8") + " " + path.stem)}
        for number in sorted(used - listed):
            yield f"{path.relative_to(TESTS.parent)}: S{number} is not listed"
    known = set(names())
    has_test = tested()
    for row in rows:
        number = ROW.match(row).group(1)
        names_a_check = TEST_FILE.search(row) or "`static_assert`" in row
        if not names_a_check and not has_test.issuperset(map(int, NUMBER.findall(number))):
            yield f"FAILURES.md, row {number}: no test has this number, and the row names none"
        for name in TEST_FILE.findall(row):
            if not any((TESTS / f"{name}{suffix}").is_file() for suffix in (".cc", ".py")):
                yield f"FAILURES.md, row {number}: there is no test {name}"
        for name in NAME.findall(row):
            if name not in known:
                yield f"FAILURES.md, row {number}: there is no planted bug or fault {name}"


def main():
    found = list(problems())
    print("\n".join(found), end="\n" if found else "")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
