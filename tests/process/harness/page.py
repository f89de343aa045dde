"""The pages of the manual, and the commands that they print. Tests read a page only through this module."""

import re
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]


def read(page: str) -> str:
    """`page` is a path in the repository."""
    return (ROOT / page).read_text(encoding="utf-8")


def sections(page: str) -> dict[str, str]:
    """{title: text}"""
    parts = re.split(r"^## (.*)\n", read(page), flags=re.MULTILINE)
    return dict(zip(parts[1::2], parts[2::2]))


def section(title: str, *pages: str) -> str:
    """The text of the only section with this title in these pages."""
    found = [text for page in pages for name, text in sections(page).items() if name == title]
    assert len(found) == 1, f"{len(found)} sections of {pages} have the title '{title}'"
    return found[0]


def script(text: str) -> str:
    """The blocks of a text, and its numbered steps that are one command."""
    found = re.findall(r"^```\n(.*?)\n```$|^\d\. `([^`]*)`$", text, re.MULTILINE | re.DOTALL)
    return "".join(f"{block or step}\n" for block, step in found)


def commands(text: str) -> list[str]:
    """The lines of script(), without the examples of a log, which begin with a date."""
    return [line for line in script(text).replace("\\\n", " ").splitlines() if line and not line[0].isdigit()]


def replaced(text: str, replacements: dict[str, str]) -> str:
    """In one pass, so that a new port such as 23797 is not taken for 2379."""
    return re.sub("|".join(map(re.escape, replacements)), lambda found: replacements[found[0]], text)
