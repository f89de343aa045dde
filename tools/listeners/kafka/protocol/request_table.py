#!/usr/bin/env python3
"""Writes the table of requests and versions at the end of docs/kafka/compatibility.md, from the descriptions in *.api.

usage: request_table.py [--check]

With --check it changes nothing, and exits with 1 if the page is out of date.
"""

import sys
from pathlib import Path

from generate import parse

HERE = Path(__file__).resolve().parent
PAGE = HERE.parents[3] / "docs/kafka/compatibility.md"
COMMAND = "tools/listeners/kafka/protocol/request_table.py"
MARK = f"<!-- {COMMAND} writes the rest of this page. -->\n"


def table() -> str:
    lines = ["| key | request | versions |", "|---|---|---|"]
    for api in sorted((api for path in HERE.glob("*.api") for api in parse(path)), key=lambda api: api.key):
        first, last = api.versions
        lines.append(f"| {api.key} | {api.name} | {first if first == last else f'{first} to {last}'} |")
    return "\n".join(lines) + "\n"


def main(arguments: list[str]) -> int:
    if arguments not in ([], ["--check"]):
        sys.exit(__doc__)
    text = PAGE.read_text("utf-8")
    head, mark, _ = text.partition(MARK)
    if not mark:
        sys.exit(f"{PAGE} lacks the line {MARK}")
    wanted = f"{head}{mark}\n{table()}"
    if not arguments:
        PAGE.write_text(wanted, "utf-8")
    elif text != wanted:
        sys.exit(f"{PAGE.name} does not list today's requests: run {COMMAND}")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
