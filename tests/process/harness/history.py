"""What was appended and what came of it, and the promise checked against the logs at the end."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from .env import Json, must

REFUSED = ("refused", "not_leader")
PROBLEMS_SHOWN_MAX = 20


@dataclass
class Append:
    """One entry that somebody wanted in a log; `data` is unique within its group. With a producer
    it may have been tried several times."""
    group: int
    data: str
    producer: int = 0
    sequence: int = 0
    epoch: int = 0
    submitted_at: float = 0.0
    answered_at: float = float("inf")  # of the first ok
    answers: list[Json] = field(default_factory=list)
    tries: int = 0

    def acknowledged(self) -> list[Json]:
        return [a for a in self.answers if a.get("ok")]

    def certainly_absent(self) -> bool:
        """Each try was answered, and each answer says that it is in no log."""
        return len(self.answers) == self.tries and all(
            a.get("error") in REFUSED for a in self.answers)

    def __str__(self) -> str:
        who = f" producer {self.producer} sequence {self.sequence}" if self.producer else ""
        return f"group {self.group} {self.data[:60]!r}{who} answers {self.answers[-3:]}"


def next_index(entry: Json) -> int:
    """Behind an entry of a log as `read` shows it: an atomic batch is one entry with many indexes."""
    return int(entry["index"] + entry.get("records", 1))


class History:
    def __init__(self) -> None:
        self._lock = threading.Lock()
        self.appends: dict[Any, Append] = {}
        self.reads: list[tuple[int, int, Json]] = []  # (node, group, entry) that some read returned as committed

    def submit(self, group: int, data: str, producer: int = 0, sequence: int = 0, epoch: int = 0) -> Append:
        """Notes one try. Call before the request leaves."""
        with self._lock:
            append = self.appends.get((group, data))
            if append is None:
                append = Append(group, data, producer, sequence, epoch, time.monotonic())
                self.appends[(group, data)] = append
            append.tries += 1
            return append

    def answer(self, append: Append, answer: Json) -> None:
        with self._lock:
            if answer.get("ok"):
                append.answered_at = min(append.answered_at, time.monotonic())
            append.answers.append(answer)

    def saw(self, node: int, group: int, entries: list[Json]) -> None:
        with self._lock:
            self.reads += [(node, group, entry) for entry in entries]

    def count(self, error: str | None = None) -> int:
        """Appends whose last answer is ok (or this error)."""
        with self._lock:
            return sum(1 for a in self.appends.values() if a.answers and
                       (a.answers[-1].get("ok") if error is None
                        else a.answers[-1].get("error") == error))

    def problems(self, logs: dict[int, dict[int, list[Json]]]) -> list[str]:
        """logs: {group: {node: [entries]}}, each a whole log as `read` shows it. A list of lines,
        empty if the promise was kept."""
        found: list[str] = []
        for group, by_node in sorted(logs.items()):
            found += _equal_on_all_nodes(group, by_node)
            log = next(iter(by_node.values()))
            found += _well_formed(group, log)
            appends = [a for a in self.appends.values() if a.group == group]
            found += _against_log(group, log, appends)
            found += _reads_were_true(group, log, self.reads)
        return found

    def check(self, logs: dict[int, dict[int, list[Json]]]) -> None:
        found = self.problems(logs)
        if found:
            more = len(found) - PROBLEMS_SHOWN_MAX
            raise AssertionError("\n".join(
                ["the promise was broken:"] + found[:PROBLEMS_SHOWN_MAX] +
                ([f"... and {more} more"] if more > 0 else [])))


def _equal_on_all_nodes(group: int, by_node: dict[int, list[Json]]) -> Iterator[str]:
    (first_node, first), *others = sorted(by_node.items())
    for node, log in others:
        if log == first:
            continue
        for a, b in zip(first, log):
            if a != b:
                yield f"group {group}: node {first_node} has {a}, node {node} has {b}"
                break
        else:
            yield (f"group {group}: node {first_node} has {len(first)} entries, "
                   f"node {node} has {len(log)}")


def _well_formed(group: int, log: list[Json]) -> Iterator[str]:
    for before, entry in zip(log, log[1:]):
        if entry["index"] != next_index(before):
            yield f"group {group}: {entry} follows {before}"
        if entry["term"] < before["term"]:
            yield f"group {group}: the term falls at {entry}"


def _against_log(group: int, log: list[Json], appends: list[Append]) -> Iterator[str]:
    places: dict[Any, list[Json]] = {}
    for entry in log:
        if not entry.get("internal"):
            places.setdefault(entry.get("data"), []).append(entry)
    known = {a.data for a in appends}
    for data, entries in places.items():
        if data not in known:
            yield f"group {group}: nobody appended {entries[0]}"
        if len(entries) > 1:
            yield f"group {group}: more than once: {[e['index'] for e in entries]} {data[:60]!r}"
    for append in appends:
        at = places.get(append.data, [])
        for answer in append.acknowledged():
            if not any(e["index"] == answer["index"] and e["term"] == answer["term"] for e in at):
                yield f"acknowledged {answer} but found at {at[:2]}: {append}"
        if append.certainly_absent() and at:
            yield f"refused, but in the log at {at[0]['index']}: {append}"
    yield from _in_order(group, places, appends)


def _in_order(group: int, places: dict[str, Any], appends: list[Append]) -> Iterator[str]:
    """An entry acknowledged before another was submitted comes before it; and a producer's entries
    come in the order of its epochs and sequences."""
    present = sorted(((places[a.data][0]["index"], a) for a in appends if a.data in places),
                     key=lambda pair: int(pair[0]))
    earliest_answer = float("inf")
    behind: Append | None = None
    for index, append in reversed(present):
        if earliest_answer < append.submitted_at:
            yield (f"group {group}: at {index}, but submitted after the acknowledgement of "
                   f"{must(behind).data[:60]!r} behind it: {append}")
        if append.answered_at < earliest_answer:
            earliest_answer, behind = append.answered_at, append
    last: dict[Any, Any] = {}
    for index, append in present:
        if not append.producer:
            continue
        place = (append.epoch, append.sequence)
        if place <= last.get(append.producer, (0, -1)):
            yield f"group {group}: out of sequence at {index}: {append}"
        last[append.producer] = place


def _reads_were_true(group: int, log: list[Json], reads: Any) -> Iterator[str]:
    if not log:
        return
    by_index = {entry["index"]: entry for entry in log}
    for node, of_group, entry in reads:
        if of_group != group or entry["index"] < log[0]["index"]:
            continue
        now = by_index.get(entry["index"], "nothing")
        if now != entry:
            yield f"group {group}: node {node} showed {entry} as committed; there is {now}"
