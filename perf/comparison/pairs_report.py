"""The page and the plots of rows and curves (pairs.py)."""

import os
from dataclasses import dataclass
from typing import Any

from . import plots
from .report import machine_lines, table
from .rows import CONSUMED, CPU, INSTRUCTIONS, MEMORY_MIB, NEW_FILES, NODE_CPU, P99, RATE, ROWS, START_S, Curve, Line, Run, curves
from .summary import Spread, number, take

UNITS = {RATE: "entries/s", P99: "ms", NEW_FILES: "", CONSUMED: "entries/s read", CPU: "us an entry",
         NODE_CPU: "us an entry", MEMORY_MIB: "MiB", START_S: "s", INSTRUCTIONS: "instructions"}
DRIVEN = "Its nodes ran under the newer `sluice bench` and its client library."


@dataclass(frozen=True)
class Figures:
    """The records of one row or curve."""
    records: list[dict[str, Any]]

    def by_round(self, run: Run, figure: str) -> dict[int, float]:
        values = {one["round"]: take(one["result"], figure) for one in self.records if one["run"] == run.key}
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
    values = measured.values if line.every_round else [measured.median]
    if not all((line.at_least or 0) <= value <= (line.at_most or value) for value in values):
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


def draw(curve: Curve, figures: Figures, path: str) -> None:
    fig, axes = plots.figure()
    for system, title, colour in ("sluice", "Sluice", "tab:blue"), ("baseline", "baseline", "tab:gray"):
        points = {count: spread for count in curve.counts
                  if (spread := figures.spread(curve.at(system, count), curve.figure))}
        if points:
            spreads = points.values()
            axes.errorbar(list(points), [one.median for one in spreads], marker="o", capsize=3, label=title,
                          color=colour, yerr=[[one.median - min(one.values) for one in spreads],
                                              [max(one.values) - one.median for one in spreads]])
    axes.set_xscale("log")
    axes.set_ylim(bottom=0)
    axes.yaxis.set_major_formatter("{x:,.0f}")
    varies = curve.varies.replace("_", " ")
    plots.save(fig, axes, path, f"Throughput against {varies}, {curve.title}", varies, UNITS[curve.figure])


def write(runs: dict[str, Any], stem: str) -> list[str]:
    """Writes STEM.md and the plots. Returns a line for each target and each file."""
    figures = {name: Figures([one for one in runs["records"] if one["name"] == name]) for name in runs["names"]}
    cells = [row_cells(name, line, figures[name], runs["options"]["rounds"], bool(runs["baseline"]))
             for name in figures for line in ROWS.get(name, [])]
    page = [f"# Comparison: {os.path.basename(stem)}\n",
            "Medians of the rounds, with the lowest and the highest value in brackets. "
            "[perf/README.md](../README.md) has the method.\n",
            machine_lines(runs["machine"], runs["options"]) + f"- baseline: {runs['baseline'] or 'none'}\n"]
    if runs["failures"]:
        page.append("Failed runs:\n\n" + "".join(f"- {failure}\n" for failure in runs["failures"]))
    if cells:
        page += ["## Targets\n", table(["row", "", "target", "measured", "", "unit", "Sluice", "baseline",
                                        "times the baseline"], cells)]
    files = [stem + ".md"]
    for name, curve in curves(runs["clients_max"]).items():
        if name not in figures or not figures[name].records:
            continue
        page += [f"## {name}: {curve.title}\n", curve_table(curve, figures[name])]
        if plots.available():
            files.append(f"{stem}-{name}.svg")
            draw(curve, figures[name], files[-1])
            page.append(f"![{name}]({os.path.basename(files[-1])})\n")
    if any("†" in part for part in page):
        page.append(f"† {DRIVEN}\n")
    with open(files[0], "w", encoding="utf-8") as file:
        file.write("\n".join(page))
    return [*(f"  {row[4]:<13} {row[1]}: {row[3]} (target: {row[2]}; times the baseline: {row[8]})"
              for row in cells), "written: " + ", ".join(files)]
