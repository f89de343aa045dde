"""Finds the metrics and the log events in the C++ sources."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]

TYPE = '"(?:gauge|counter|histogram)"'
# A name, perhaps a type or a value, and a help that ends with a full stop. A row of a table can end with a label.
METRIC = re.compile(rf'(?P<call>\w*)[({{]\s*(?:[^"(){{}};]*,\s*)?(?!{TYPE})"(?P<name>[a-z][a-z0-9_]+)",(?P<between>(?:[^";]|{TYPE})*)'
                    r'"(?P<help>[^"]+[^".]\.)"(?:,\s*"(?P<label>[a-z]+)"\})?')
WRITES_METRICS = re.compile("MetricsText|single_metric|# HELP")
# The name of an event follows its level, or a condition chooses between two names. Some tables have the name first.
EVENTS = [re.compile(r'(?:\bk(?:Debug|Info|Warning|Error)|\blevel)\)?,\s*(?:[^";,]*\?\s*)?"([a-z_]+)"(?:\s*:\s*"([a-z_]+)")?'),
          re.compile(r'\{"([a-z_]+)",\s*(?:Notice::)?Level::'),
          re.compile(r'\{"([a-z]+_refused)",\s*"'),
          re.compile(r'set_problem\(\w+,\s*"([a-z_]+)"')]


class Metric(NamedTuple):
    name: str  # perhaps without the prefix that its file adds
    type: str
    label: str
    help: str


def texts() -> Iterator[tuple[str, str]]:
    """Yields the path and the text of each source file. Adjacent string literals are joined."""
    for path in sorted(path for folder in ("engine", "tools") for path in (ROOT / folder).rglob("*")):
        name = path.relative_to(ROOT).as_posix()
        if path.suffix in (".cc", ".h") and not name.startswith(("engine/examples/", "engine/simulator/")):
            yield name, re.sub(r'"\n\s*"', "", re.sub(r"(?m)^\s*//.*", "", path.read_text("utf-8")))


def metrics_in(text: str) -> Iterator[Metric]:
    if not WRITES_METRICS.search(text):
        return
    for constant, literal in re.findall(r'string_view (k\w+) = ("\w+");', text):
        text = text.replace(f"({constant},", f"({literal},")
    for found in METRIC.finditer(text):
        named = re.search("gauge|counter|histogram", found["call"] + "".join(re.findall(TYPE, found["between"])))
        kind = named[0] if named else "counter" if found["name"].endswith("_total") else "gauge"
        yield Metric(found["name"], kind, found["label"] or "", found["help"])


def events_in(text: str) -> set[str]:
    return {name for pattern in EVENTS for found in pattern.finditer(text) for name in found.groups() if name}
