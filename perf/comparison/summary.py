"""Results of one comparison, and the medians and ratios of them.

A record is {"system", "workload", "kind", "round", "rate", "result"}, the result as in own.py."""

from __future__ import annotations

import statistics
from collections.abc import Iterable
from typing import Any

from .saved import Json
from .workloads import OWN, PEERS, Workload


class Spread:
    """A median and what lies around it."""

    def __init__(self, values: Iterable[float | None]) -> None:
        self.values = [value for value in values if value is not None]

    def __bool__(self) -> bool:
        return bool(self.values)

    @property
    def median(self) -> float:
        return statistics.median(self.values)

    def text(self, digits: int | None = None) -> str:
        if not self:
            return "-"
        parts = [number(value, digits) for value in
                 (self.median, min(self.values), max(self.values))]
        return parts[0] if len(self.values) == 1 else f"{parts[0]} ({parts[1]}-{parts[2]})"


def number(value: float, digits: int | None = None) -> str:
    """With three digits that count, if it is not said how many after the point."""
    if digits is None:
        size = abs(value)
        digits = 0 if size >= 100 else 1 if size >= 10 else 2 if size >= 1 else 3
    return f"{value:,.{digits}f}"


def take(result: Any, path: str) -> Any:
    """take(result, "latency_ms.p50")"""
    for key in path.split("."):
        result = result.get(key) if isinstance(result, dict) else None
    return result


class Results:
    def __init__(self, records: list[Json]) -> None:
        self.records = records

    def of(self, system: str, workload: Workload) -> list[Json]:
        return [record for record in self.records
                if record["system"] == system and record["workload"] == workload.name]

    def spread(self, system: str, workload: Workload, path: str) -> Spread:
        return Spread([take(record["result"], path) for record in self.of(system, workload)])

    def ratio(self, system: str, other: str, workload: Workload, path: str = "entries_per_s",
              other_workload: Workload | None = None) -> Spread:
        """Of one system to another in the same round: machines drift between rounds."""
        others = {record["round"]: take(record["result"], path)
                  for record in self.of(other, other_workload or workload)}
        return Spread([value / others[record["round"]] for record in self.of(system, workload)
                       if others.get(record["round"]) and
                       (value := take(record["result"], path)) is not None])

    def rate(self, system: str, workload: Workload) -> Spread:
        return Spread([record["rate"] for record in self.of(system, workload)])

    def tail(self, system: str, workload: Workload) -> Spread:
        """p99 as a multiple of p50."""
        latencies = [record["result"]["latency_ms"] for record in self.of(system, workload)]
        return Spread([one["p99"] / one["p50"] for one in latencies if one["p99"]])

    def of_fault(self, kind: str, path: str) -> Spread:
        return Spread([take(record["result"], path) for record in self.records
                       if record["kind"] == kind])

    def is_durable(self, system: str) -> bool:
        """True if every answer of the system meant that a majority had flushed the entry."""
        return all(record["result"]["durable"] for record in self.records
                   if record["system"] == system and "durable" in record["result"])

    def systems(self, workload: Workload) -> list[str]:
        """Those that ran it."""
        return [name for name in (*OWN, *PEERS) if self.of(name, workload)]
