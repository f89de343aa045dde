"""The row `tuning`: how good the advice of `sluice tune --cluster --rate` is, against a fixed grid of settings."""

import itertools
import json
import shlex
import statistics
from collections.abc import Iterable, Sequence

from . import everyday, process
from .cluster import Cluster, Unspread
from .nodes import CLUSTER_ID
from .rows import Tuning
from .rows import TuningFigure as Figure
from .stream import Result, Setting

Settings = tuple[str, ...]

DEFAULTS: Settings = "commit-wait=auto", "commit-bytes=auto", "writes-inflight-max=4"
GRID: list[Settings] = list(itertools.product(
    ("commit-wait=0", "commit-wait=auto", "commit-wait=2ms"), ("commit-bytes=auto",), (f"writes-inflight-max={depth}" for depth in (1, 4, 8))))
BAD: list[Settings] = [
    ("commit-wait=100ms", "commit-bytes=64KiB"), ("commit-wait=10ms",), ("commit-wait=4ms", "writes-inflight-max=16"),
    ("writes-inflight-max=1", "commit-wait=5ms", "commit-bytes=1MiB"), ("writes-inflight-max=2", "commit-wait=2ms", "commit-bytes=4KiB")]
TUNE_S_MAX, MEASURE_S, MEASUREMENTS = 600, 2, 5


class Tuned:
    def __init__(self, setting: Setting, nodes: Cluster, rate: int) -> None:
        self.setting, self.nodes, self.rate = setting, nodes, f"--rate={rate}"
        self.flaws: list[str] = []

    def apply(self, settings: Settings) -> None:
        values = dict(each.split("=") for each in (*DEFAULTS, *settings))
        self.nodes.command("config", "set", *(f"{name}={value}" for name, value in values.items()), f"--cluster-id={CLUSTER_ID}")

    def p99_ms(self, candidates: Iterable[Settings]) -> dict[Settings, float]:
        """The candidates take turns, so that a drift of the machine affects all alike."""
        found: dict[Settings, list[float]] = {each: [] for each in candidates}
        for _, each in itertools.product(range(MEASUREMENTS), found):
            self.apply(each)
            result = everyday.append_for(MEASURE_S, self.setting, self.nodes, self.rate, "--interface=session")
            self.flaws += result["flaws"]
            found[each].append(result["latency_ms"]["p99"])
        return {each: statistics.median(values) for each, values in found.items()}

    def advice(self, start: Settings) -> Settings:
        """Returns the changes."""
        self.apply(start)
        command = everyday.client_command(self.setting, self.nodes, "tune", self.rate, "--json")
        report = json.loads(process.run(command, TUNE_S_MAX))
        self.flaws += [] if report["complete"] else ["tune has not completed its search"]
        words = shlex.split(report["config_set"] or "")
        return tuple(word for word in words if "=" in word and not word.startswith("-"))


def result_of(tuned: Tuned, starts: Sequence[Settings]) -> Result:
    grid = tuned.p99_ms(GRID)
    best = min(grid, key=grid.__getitem__)
    advised = [(*start, *tuned.advice(start)) for start in starts]
    p99 = tuned.p99_ms([best, *starts, *advised])  # anew, because the best of a grid has been lucky
    changes = [tuned.advice(best) for _ in starts]
    return {Figure.WORST: max(p99[each] for each in advised) / p99[best], Figure.UNCHANGED: changes.count(()) / len(changes),
            Figure.MILDEST: min(p99[each] for each in starts) / p99[best], "flaws": tuned.flaws,
            "details": {"grid_p99_ms": {" ".join(each): value for each, value in grid.items()},
                        "p99_ms": {" ".join(each): value for each, value in p99.items()}, "changes_of_the_best": changes}}


def run(setting: Setting, load: Tuning) -> Result:
    """Raises Failed."""
    # Three nodes that poll would take turns on two cores, and the scheduler would decide about p99.
    with everyday.running(setting, load, "--busy-poll-us=0", kind=Unspread) as nodes:
        return result_of(Tuned(setting, nodes, load.rate), BAD[:load.starts])
