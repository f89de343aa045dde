"""The page and the plots of rows and curves (pairs.py)."""

import os
from dataclasses import dataclass
from typing import Any

from . import plots
from .report import machine_lines, table
from .rows import (APACHE_KAFKA, BACKLOG_RATE, BATCH_CPU, BUSIEST, CLIENT_CPU, COMPILER_SHARE, CONSUMED, COPY_RATE, CPU, DISK_FACTOR, FREED,
                   HEADLINE, INSTRUCTIONS, MEMORY_MIB, NEW_FILES, NODE_CPU, NODE_NS, P50, P99, P99_FACTOR, PACE_SHARE, POLL_BYTES, POLL_CPU,
                   POLL_NODE_CPU, RATE, RATE_SHARE, READ, ROWS, SECONDS, START_S, WARM_SHARE, WRITTEN, ArchiveFigure, Curve, Headline, Line,
                   Run, TenantFigure, TuningFigure, curves, not_slower, runs_of)
from .summary import Spread, number, take

UNITS = {RATE: "entries/s", P99: "ms", NEW_FILES: "", CONSUMED: "entries/s read", CPU: "us an entry",
         NODE_CPU: "us an entry", MEMORY_MIB: "MiB", START_S: "s", INSTRUCTIONS: "instructions",
         NODE_NS: "ns a byte", BUSIEST: "", POLL_BYTES: "bytes/s", POLL_CPU: "us", POLL_NODE_CPU: "ms a second",
         P50: "ms", DISK_FACTOR: "", RATE_SHARE: "", WRITTEN: "", READ: "", BACKLOG_RATE: "MB/s", P99_FACTOR: "", FREED: "",
         COPY_RATE: "MB/s", PACE_SHARE: "", CLIENT_CPU: "us an entry", SECONDS: "s", WARM_SHARE: "", BATCH_CPU: "us a batch",
         **TenantFigure.UNITS, **ArchiveFigure.UNITS, **TuningFigure.UNITS}
FEW_CORES = ("All threads shared {cores} cores, under the same load at each point. The curve shows how the work divides among threads, and "
             "what that costs. This is evidence for a machine with more cores, and no measurement of one.\n")
DRIVEN = "Its nodes ran under the newer `sluice bench` and its client library."


@dataclass(frozen=True)
class Figures:
    """The records of one row or curve."""
    records: list[dict[str, Any]]

    def by_round(self, run: Run, figure: str) -> dict[int, float]:
        values = {one["round"]: take(one["result"], figure) for one in self.records
                  if one["run"] == run.key and not one["result"].get("flaws")}
        return {round_: value for round_, value in values.items() if value is not None}

    def spread(self, run: Run, figure: str) -> Spread:
        return Spread(self.by_round(run, figure).values())

    def ratio(self, run: Run, other: Run, figure: str) -> Spread:
        others = self.by_round(other, figure)
        return Spread([value / others[round_] for round_, value in self.by_round(run, figure).items()
                       if others.get(round_)])

    def cell(self, run: Run, figure: str) -> str:
        driven = any(one["run"] == run.key and one["result"].get("driven") for one in self.records)
        return self.spread(run, figure).text() + (" †" if driven else "")

    def measured(self, line: Line) -> Spread:
        own = Run("sluice", line.load)
        if line.against and line.is_difference:
            others = self.by_round(line.against, line.figure)
            return Spread([value - others[round_] for round_, value in self.by_round(own, line.figure).items() if round_ in others])
        if line.against and line.excess_in:
            others, units = self.by_round(line.against, line.figure), self.by_round(own, line.excess_in)
            return Spread([(value - others[round_]) / units[round_] for round_, value in self.by_round(own, line.figure).items()
                           if round_ in others])
        return self.ratio(own, line.against, line.figure) if line.against else self.spread(own, line.figure)


def target(line: Line) -> str:
    if line.at_least is not None:
        return f"at least {line.at_least:g}"
    return "-" if line.at_most is None else f"at most {line.at_most:g}"


def verdict(line: Line, measured: Spread, rounds: int, has_baseline: bool) -> str:
    if not measured:
        lacks = line.against is not None and line.against.system == "baseline" and not has_baseline
        return "no baseline" if lacks else "not measured"
    if line.at_least is None and line.at_most is None:
        return "-"
    value = measured.median
    if not (line.at_least or value) <= value <= (value if line.at_most is None else line.at_most):
        return "missed"
    return "met" if len(measured.values) == rounds else f"met in {len(measured.values)} of {rounds} rounds"


def row_cells(name: str, line: Line, figures: Figures, rounds: int, has_baseline: bool) -> list[str]:
    own, old, measured = Run("sluice", line.load), Run("baseline", line.load), figures.measured(line)
    return [name, line.text, target(line), measured.text(), verdict(line, measured, rounds, has_baseline),
            UNITS[line.figure], figures.cell(own, line.figure), figures.cell(old, line.figure),
            figures.ratio(own, old, line.figure).text()]


def curve_table(curve: Curve, figures: Figures) -> str:
    rows = []
    for count in curve.counts:
        own, old = curve.at("sluice", count), curve.at("baseline", count)
        rows.append([number(count, 0), figures.cell(own, curve.figure), figures.cell(old, curve.figure),
                     figures.ratio(own, old, curve.figure).text(), figures.cell(own, P99)])
    return table([curve.varies.replace("_", " "), f"Sluice, {UNITS[curve.figure]}", "baseline",
                  "times the baseline", "Sluice, p99 of an append, ms"], rows)


def shards_table(curve: Curve, figures: Figures) -> str:
    runs = {count: curve.at("sluice", count) for count in curve.counts}
    rows = [[str(count), figures.cell(run, RATE), figures.cell(run, NODE_NS), figures.ratio(run, runs[1], NODE_NS).text(),
             figures.cell(run, BUSIEST)] for count, run in runs.items()]
    return str(table(["shards", "records/s", "processor time, ns a byte", "times that of 1 shard", "the busiest thread's share"], rows))


def headline_table(lines: list[Line], figures: Figures) -> str:
    """Has the figures of each system, where the targets have only ratios."""
    rows = []
    for run in runs_of(lines):
        assert isinstance(run.load, Headline)
        load = f"{run.load.rate:,} a second" if run.load.rate else f"{run.load.outstanding:,} in flight"
        rows.append([APACHE_KAFKA.get(run.system, "Sluice"), load, *(
            figures.cell(run, figure) for figure in (RATE, P50, P99, "latency_ms.p999", NODE_CPU, COMPILER_SHARE, "seconds_measured"))])
    versions = sorted({one["result"]["version"] for one in figures.records if "version" in one["result"]})
    return (table(["system", "load", "entries/s", "p50, ms", "p99, ms", "p99.9, ms", "servers' processor time, us an entry",
                   "share of the JIT compilers in it", "seconds"], rows)
            + (f"\nApache Kafka has the version {' or '.join(versions)}.\n" if versions else ""))


def draw_points(axes: Any, curve: Curve, figures: Figures, system: str, figure: str, **style: str) -> None:
    points = {count: spread for count in curve.counts if (spread := figures.spread(curve.at(system, count), figure))}
    if points:
        spreads = points.values()
        axes.errorbar(list(points), [one.median for one in spreads], marker="o", capsize=3, **style,
                      yerr=[[one.median - min(one.values) for one in spreads], [max(one.values) - one.median for one in spreads]])


def draw_shards(curve: Curve, figures: Figures, path: str) -> None:
    fig, (cost, share) = plots.figure(panels=2, height=4, same_scale=False)
    share.plot(curve.counts, [1 / count for count in curve.counts], ":", color="tab:gray", label="1 / shards")
    for axes, figure in (cost, NODE_NS), (share, BUSIEST):
        draw_points(axes, curve, figures, "sluice", figure, color="tab:blue")
        axes.set_xscale("log", base=2)
        axes.set_xticks(curve.counts, map(str, curve.counts))
        axes.set_ylim(0, 1.1 * axes.get_ylim()[1])
    fig.suptitle(curve.title)
    cost.set(title="The node's processor time", xlabel="shards", ylabel=UNITS[NODE_NS])
    cost.grid(True, alpha=0.25)
    plots.save(fig, share, path, "The busiest thread", "shards", "share of the node's processor time")


def draw(curve: Curve, figures: Figures, path: str) -> None:
    fig, axes = plots.figure()
    for system, title, colour in ("sluice", "Sluice", "tab:blue"), ("baseline", "baseline", "tab:gray"):
        draw_points(axes, curve, figures, system, curve.figure, label=title, color=colour)
    axes.set_xscale("log")
    axes.set_ylim(bottom=0)
    axes.yaxis.set_major_formatter("{x:,.0f}")
    varies = curve.varies.replace("_", " ")
    plots.save(fig, axes, path, f"Throughput against {varies}, {curve.title}", varies, UNITS[curve.figure])


def rounds_of(runs: dict[str, Any], name: str) -> int:
    return int(runs["rounds_by_name"][name] if "rounds_by_name" in runs else runs["options"]["rounds"])


def joined(parts: list[dict[str, Any]]) -> dict[str, Any]:
    """The results of several calls of perf/compare as one. The rounds of a row that is in several of them add up."""
    records: list[dict[str, Any]] = []
    rounds: dict[str, int] = {}
    for part in parts:
        records += [{**one, "round": one["round"] + rounds.get(one["name"], 0)} for one in part["records"]]
        for name in part["names"]:
            rounds[name] = rounds.get(name, 0) + rounds_of(part, name)

    def all_of(values: list[Any]) -> str:
        return " or ".join(dict.fromkeys(str(value) for value in values if value is not None))

    return {**parts[0], "records": records, "names": list(rounds), "rounds_by_name": rounds,
            "failures": [failure for part in parts for failure in part["failures"]],
            "baseline": all_of([part["baseline"] for part in parts]),
            "machine": {**parts[0]["machine"], "commit": all_of([part["machine"]["commit"] for part in parts]),
                        "uncommitted_changes": any(part["machine"]["uncommitted_changes"] for part in parts)},
            "options": {"rounds": all_of(sorted(rounds.values())),
                        **{key: all_of([part["options"][key] for part in parts]) for key in ("seconds", "warmup")}}}


def write(runs: dict[str, Any], stem: str) -> list[str]:
    """Writes STEM.md and the plots. Returns a line for each target and each file."""
    figures = {name: Figures([one for one in runs["records"] if one["name"] == name]) for name in runs["names"]}
    cells = [row_cells(name, line, figures[name], rounds_of(runs, name), bool(runs["baseline"]))
             for name in figures for line in ROWS.get(name, []) + (not_slower(ROWS.get(name, [])) if runs["baseline"] else [])]
    page = [f"# Comparison: {os.path.basename(stem)}\n",
            "Medians of the rounds, with the lowest and the highest value in brackets. "
            "[docs/performance/figures.md](../../docs/performance/figures.md) has the method.\n",
            machine_lines(runs["machine"], runs["options"]) + f"- baseline: {runs['baseline'] or 'none'}\n"]
    if runs["failures"]:
        page.append("Failed runs:\n\n" + "".join(f"- {failure}\n" for failure in runs["failures"]))
    if cells:
        page += ["## Targets\n", table(["row", "", "target", "measured", "", "unit", "Sluice", "baseline",
                                        "times the baseline"], cells)]
    for name, lines in HEADLINE.items():
        if name in figures:
            page += [f"## {name}\n", headline_table(lines, figures[name])]
    files = [stem + ".md"]
    for name, curve in curves(runs["clients_max"]).items():
        if name not in figures or not figures[name].records:
            continue
        of_shards = curve.varies == "shards"
        page += [f"## {name}: {curve.title}\n", (shards_table if of_shards else curve_table)(curve, figures[name])]
        if of_shards and runs["machine"]["cores"] < curve.counts[-1]:
            page.append(FEW_CORES.format(cores=runs["machine"]["cores"]))
        if plots.available():
            files.append(f"{stem}-{name}.svg")
            (draw_shards if of_shards else draw)(curve, figures[name], files[-1])
            page.append(f"![{name}]({os.path.basename(files[-1])})\n")
    if any("†" in part for part in page):
        page.append(f"† {DRIVEN}\n")
    with open(files[0], "w", encoding="utf-8") as file:
        file.write("\n".join(page))
    return [*(f"  {row[4]:<13} {row[1]}: {row[3]} (target: {row[2]}; times the baseline: {row[8]})"
              for row in cells), "written: " + ", ".join(files)]
