"""The plots of a comparison, as SVG files."""

from __future__ import annotations

import importlib.util
from collections.abc import Mapping, Sequence
from typing import Any

from .summary import Results, number
from .workloads import PEERS, Workload, closed

COLOURS = {"floor": "black", "sluice": "tab:blue", "sluice-in-process": "tab:cyan",
           "craft": "tab:red", "etcd": "tab:green", "nats": "tab:orange", "rabbitmq": "tab:purple"}
PERCENTILES = (("p50", 0.5), ("p90", 0.9), ("p99", 0.99), ("p999", 0.999), ("p9999", 0.9999))


def available() -> bool:
    return importlib.util.find_spec("matplotlib") is not None


def figure(panels: int = 1, height: float = 5.5, same_scale: bool = True) -> Any:
    import matplotlib  # type: ignore[import]
    matplotlib.use("svg")
    # The same results make the same file.
    matplotlib.rcParams["svg.hashsalt"] = "sluice"
    from matplotlib import pyplot  # pylint: disable=import-outside-toplevel
    return pyplot.subplots(1, panels, figsize=(9, height), sharey=same_scale, constrained_layout=True)


def save(fig: Any, axes: Any, path: str, title: str, x_label: str, y_label: str) -> None:
    axes.set(title=title, xlabel=x_label, ylabel=y_label)
    axes.grid(True, which="both", alpha=0.25)
    if axes.get_legend_handles_labels()[0]:
        axes.legend()
    fig.savefig(path, format="svg", metadata={"Date": None})
    from matplotlib import pyplot  # pylint: disable=import-outside-toplevel
    pyplot.close(fig)


def percentiles(results: Results, workload: Workload, titles: Mapping[str, str], path: str) -> None:
    fig, axes = figure()
    for system in results.systems(workload):
        spreads = [(1 / (1 - share), results.spread(system, workload, f"latency_ms.{key}"))
                   for key, share in PERCENTILES]
        points = [(x, spread.median) for x, spread in spreads if spread]
        axes.plot(*zip(*points), marker="o", label=titles[system], color=COLOURS[system])
    axes.set(xscale="log", yscale="log")
    axes.set_xticks([1 / (1 - share) for _, share in PERCENTILES])
    axes.set_xticklabels([f"p{share * 100:g}" for _, share in PERCENTILES])
    axes.minorticks_off()
    save(fig, axes, path, f"Latency percentiles, {workload.name}, closed loop", "", "ms")


def knee(points: list[tuple[float, ...]]) -> tuple[float, ...]:
    """Of points (load, latency): the last whose latency is at most three times the least."""
    below = [point for point in points if point[1] <= 3 * min(latency for _, latency in points)]
    return below[-1]


def load_curve(results: Results, workloads: Sequence[Workload], titles: Mapping[str, str], path: str) -> None:
    fig, axes = figure()
    for system, title in titles.items():
        points: dict[str, list[Any]] = {"p50": [], "p99": []}
        for workload in workloads:
            for key, line in points.items():
                spread = results.spread(system, workload, f"latency_ms.{key}")
                if workload.kind == "open" and spread:
                    line.append((results.rate(system, workload).median, spread.median))
        for (key, line), style in zip(points.items(), ("-", "--")):
            line.sort()
            if line:
                axes.plot(*zip(*line), style, marker=".", color=COLOURS[system],
                          label=f"{title}, {key}")
        if len(points["p50"]) > 2:
            axes.plot(*knee(points["p50"]), marker="D", markersize=9, fillstyle="none",
                      color=COLOURS[system])
    axes.set(xscale="log", yscale="log")
    save(fig, axes, path, "Latency against load, 256 B, open loop (diamond: the knee of p50)",
         "entries/s due", "ms from the moment an entry was due")


def batch_curve(results: Results, workloads: Sequence[Workload], titles: Mapping[str, str], path: str) -> None:
    fig, axes = figure()
    for system, title in titles.items():
        points = [((workload.batch_bytes_max or 0) / 1024,
                   results.spread(system, workload, "entries_per_s"))
                  for workload in workloads if workload.kind == "batch"]
        points = [(x, spread) for x, spread in points if spread]
        if points:
            axes.errorbar([x for x, _ in points], [spread.median for _, spread in points],
                          yerr=[[spread.median - min(spread.values) for _, spread in points],
                                [max(spread.values) - spread.median for _, spread in points]],
                          marker="o", capsize=3, label=title, color=COLOURS[system])
    axes.set_xscale("log", base=2)
    axes.set_ylim(bottom=0)
    save(fig, axes, path, "Throughput against the largest batch, 4,096 x 256 B", "KiB", "entries/s")


def capacity_bars(results: Results, workload: Workload, titles: Mapping[str, str], path: str) -> None:
    fig, axes = figure()
    systems = results.systems(workload)
    spreads = [results.spread(system, workload, "entries_per_s") for system in systems]
    axes.barh([titles[system] for system in systems], [spread.median for spread in spreads],
              color=[COLOURS[system] for system in systems])
    axes.invert_yaxis()
    axes.set_xscale("log")
    axes.set_xlim(left=min(spread.median for spread in spreads) / 3,
                  right=max(spread.median for spread in spreads) * 3)
    for i, spread in enumerate(spreads):
        axes.text(spread.median, i, f" {spread.median:,.0f}", va="center")
    save(fig, axes, path, f"Capacity, {workload.name}, closed loop", "entries/s", "")


def beside_peers(results: Results, workload: Workload, titles: Mapping[str, str], path: str) -> None:
    """Entries/s and p99 latency, small enough for the project's README. Systems with the client in
    the leader's process stand below those that are reached over a socket."""
    ran = results.systems(workload)
    served = [name for name in ("sluice", "nats", "rabbitmq", "etcd") if name in ran]
    in_process = [name for name in ("sluice-in-process", "craft") if name in ran]
    systems = served + in_process
    places = [*range(len(served)), *(len(served) + 0.5 + i for i in range(len(in_process)))]
    durable = {name: results.is_durable(name) for name in systems}
    colours = ["tab:blue" if name.startswith("sluice") else
               "tab:gray" if durable[name] else "lightgray" for name in systems]
    fig, panels = figure(panels=2, height=3.2)
    for axes, key, title in zip(panels, ("entries_per_s", "latency_ms.p99"),
                                ("entries/s (more is better)", "p99 latency, ms (less is better)")):
        medians = [results.spread(name, workload, key).median for name in systems]
        axes.barh(places, medians, height=0.7, color=colours)
        for place, median in zip(places, medians):
            axes.text(median, place, f" {number(median)}", va="center")
        axes.set_title(title, fontsize="medium")
        axes.set_xlim(right=1.25 * max(medians))
        axes.set_xticks([])
        axes.spines[["top", "right", "bottom"]].set_visible(False)
    panels[0].set_yticks(places, [titles[name] + ("" if durable[name] else "\n(not durable)")
                                  for name in systems])
    panels[0].invert_yaxis()
    import matplotlib  # pylint: disable=import-outside-toplevel
    with matplotlib.rc_context({"svg.fonttype": "none"}):  # text stays text: a third of the size
        fig.savefig(path, format="svg", metadata={"Date": None})
    matplotlib.pyplot.close(fig)


def draw(results: Results, workloads: Sequence[Workload], titles: Mapping[str, str], stem: str) -> list[tuple[str, str]]:
    """Writes what the results allow; (title, path) of each."""
    load = closed(256, 256)
    made = []
    kinds = {workload.kind for workload in workloads if results.systems(workload)}
    function: Any
    for wanted, title, name, function, what in (
            (set(results.systems(load)) & set(PEERS), "Sluice beside its peers", "peers",
             beside_peers, load),
            (results.systems(load), "capacity", "capacity", capacity_bars, load),
            (results.systems(load), "latency percentiles", "percentiles", percentiles, load),
            ("open" in kinds, "latency against load", "load", load_curve, workloads),
            ("batch" in kinds, "throughput against batch size", "batch", batch_curve, workloads)):
        if wanted:
            path = f"{stem}-{name}.svg"
            function(results, what, titles, path)
            made.append((title, path))
    return made
