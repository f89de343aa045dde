"""Targets for Sluice, and whether a comparison meets them."""

from __future__ import annotations

import dataclasses

from .summary import Results, Spread, number
from .workloads import batch, closed, open_loop


@dataclasses.dataclass(frozen=True)
class Mark:
    text: str
    wanted: float
    at_least: bool
    spread: Spread          # what was measured; empty if it was not
    unit: str = ""

    @property
    def met(self) -> bool:
        value = self.spread.median
        return bool(value >= self.wanted if self.at_least else value <= self.wanted)

    def verdict(self) -> str:
        if not self.spread:
            return "not measured"
        value = self.spread.median
        if self.met:
            return "met"
        if value <= 0:
            return "missed"
        factor = self.wanted / value if self.at_least else value / self.wanted
        return f"missed: {factor:.2f} times what it may be" if not self.at_least else \
            f"missed by a factor of {factor:.2f}"

    def row(self) -> str:
        sign = "at least" if self.at_least else "at most"
        measured = self.spread.text() + self.unit if self.spread else "-"
        return f"| {self.text} | {sign} {number(self.wanted)}{self.unit} | {measured} " \
               f"| {self.verdict()} |"


def against_floor(results: Results) -> list[Mark]:
    small, alone = closed(256, 100), closed(1, 100)
    return [
        Mark("in process, 256 x 100 B: share of the floor's entries/s", 0.95, True,
             results.ratio("sluice-in-process", "floor", small)),
        Mark("network, 1 x 256 B: share of the entries/s of the floor with a client", 0.7, True,
             results.ratio("sluice", "floor", closed(1, 256))),
        Mark("network, 1 x 100 B: p50, times that of the floor with a client", 1.1, False,
             results.ratio("sluice", "floor", alone, "latency_ms.p50")),
        Mark("network, 1 x 100 B: p99, times that of the floor with a client", 1.3, False,
             results.ratio("sluice", "floor", alone, "latency_ms.p99")),
        Mark("the floor is a limit, 4,096 x 1 KiB: share of its entries/s", 1, False,
             results.ratio("sluice", "floor", closed(4096, 1024))),
        Mark("the floor is a limit, batches of 16 KiB: share of its entries/s", 1, False,
             results.ratio("sluice", "floor", batch(16))),
    ]


def against_peers(results: Results) -> list[Mark]:
    load = closed(256, 256)
    marks = [
        Mark("in process, 256 x 256 B: entries/s, times C-raft's", 8, True,
             results.ratio("sluice-in-process", "craft", load)),
        Mark("in process, 256 x 256 B: p99.9, times C-raft's", 0.1, False,
             results.ratio("sluice-in-process", "craft", load, "latency_ms.p999")),
    ]
    for peer, title, factor in (("etcd", "etcd", 50), ("rabbitmq", "RabbitMQ", 25),
                                ("nats", "JetStream", 10)):
        marks.append(Mark(f"network, 256 x 256 B: entries/s, times {title}'s", factor, True,
                          results.ratio("sluice", peer, load)))
        for key, name in (("p50", "p50"), ("p99", "p99"), ("p999", "p99.9")):
            marks.append(Mark(f"network, 256 x 256 B: {name}, times {title}'s", 1, False,
                              results.ratio("sluice", peer, load, f"latency_ms.{key}")))
    return marks


def of_itself(results: Results) -> list[Mark]:
    busy = closed(4096, 256)
    return [
        Mark("network, 4,096 x 256 B: processor time of the three servers an entry", 1, False,
             results.spread("sluice", busy, "cpu.servers"), " us"),
        Mark("a follower that catches up: share of the leader's throughput that is left", 0.8, True,
             results.of_fault("catch-up", "share_left")),
        Mark("the leader is killed: time to the next answer, in election time-outs", 1.3, False,
             results.of_fault("failover", "timeouts")),
        *[Mark(f"network, open loop at {share * 100:.0f} %: p99, times p50", factor, False,
               results.tail("sluice", open_loop(share, ()))) for share, factor in ((0.5, 3), (0.8, 6))],
    ]


def all_marks(results: Results) -> list[Mark]:
    return against_floor(results) + against_peers(results) + of_itself(results)
