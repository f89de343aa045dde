"""Reads the table of conditions in docs/operating/monitor.md, and compares a row with a real cluster."""

import json
import re
import shutil
import subprocess
import unittest
from pathlib import Path
from typing import Any, NamedTuple

from . import page
from .case import ProcessTest
from .cluster import Cluster
from .env import seconds, wait_until
from .metrics import get, with_metrics

FOLDER = Path(__file__).resolve().parents[3] / "tools/monitor"
RULES = FOLDER / "alerts.yml"
MINUTES_WELL, MINUTES_SICK = 5, 30

Scrapes = dict[int, str]  # by node; empty: it does not answer


class Row(NamedTuple):
    event: str  # empty: the log has no line
    health: int
    metric: str  # a query that has a result
    alert: str
    severity: str


def read_rows() -> dict[str, Row]:
    section = page.section("Conditions", "docs/operating/monitor.md")
    rows = {}
    for line in [line for line in section.splitlines() if line.startswith("|")][2:]:
        title, event, health, metric, alert = (cell.strip() for cell in line.strip("|").split("|"))
        rows[re.sub(r"\[(.*?)\]\(.*?\)", r"\1", title)] = Row(
            "" if event == "none" else event.strip("`"), int(health),
            re.sub(r"\b(?!up\b)([a-z]\w+)", r"sluice_\1", metric.strip("`")),
            "Sluice" + alert.strip("`*"), "critical" if alert.startswith("**") else "warning")
    return rows


ROWS = read_rows()


def input_series(well: Scrapes, sick: Scrapes, names: set[str]) -> list[dict[str, str]]:
    """What Prometheus stores if it gets the first scrapes for some minutes, and then the others."""
    series = []
    for node in sick:
        phases = []
        for text in well.get(node, ""), sick[node]:
            samples = [line.rsplit(" ", 1) for line in text.splitlines() if not line.startswith("#")]
            phases.append({"up": str(int(bool(text))), **dict(samples)})
        for key in phases[0] | phases[1]:
            name, _, labels = key.rstrip("}").partition("{")
            if name in names:
                before = [phases[0].get(key, "_")] * MINUTES_WELL
                after = [phases[1][key]] * (MINUTES_SICK + 1) if key in phases[1] else ["stale"]
                series.append({"series": f'{name}{{job="orders",instance="{node}",{labels}}}',
                               "values": " ".join(before + after)})
    return series


@unittest.skipUnless(shutil.which("promtool"), "needs Prometheus")
class ConditionCase(ProcessTest):
    login: tuple[str, ...] = ()
    health_options: tuple[Any, ...] = ("--disk-percent-max", 101)  # this machine's disk may be full

    def prepare(self, size: int = 3, **options: Any) -> Cluster:
        self.own = self.cluster(size, start=False, log_format="json", **options)
        self.nodes, self.ports = self.own.nodes, with_metrics(self.own)
        self.well: Scrapes = {}
        self.log_sizes: dict[int, int] = {}
        return self.own

    def begin(self, size: int = 3, **options: Any) -> None:
        self.prepare(size, **options).found()
        self.note_well()

    def note_well(self) -> None:
        """Waits until the cluster is healthy. A row must not hold now, and its event must come later."""
        def is_well() -> bool:
            self.well = self.scrapes()
            return all("\nsluice_groups_leaderless 0\n" in text and "\nsluice_ready 1\n" in text
                       and not re.search(r"peer_missing\{.*\} 1", text)
                       for text in self.well.values()) and self.health()[0] == 0
        wait_until(is_well, lambda: f"healthy: {self.health()}", 60, 0.1)
        self.log_sizes = {number: Path(node.log_path).stat().st_size for number, node in self.nodes.items()}

    def ask(self, command: str, *arguments: Any, **options: Any) -> subprocess.CompletedProcess[bytes]:
        return self.sluice(command, *arguments, "--cluster", ",".join(self.own.addresses()),
                           "--cluster-id", self.own.name, *self.login, **options)

    def health(self) -> tuple[int, str]:
        done = self.ask("health", "--timeout-ms", int(seconds(2000)), *self.health_options)
        return done.returncode, done.stdout.decode()

    def scrapes(self) -> Scrapes:
        return {number: get(port, "/metrics")[1] for number, port in self.ports.items()}

    def has_event(self, event: str) -> bool:
        logs = [Path(node.log_path).read_bytes()[self.log_sizes.get(number, 0):]
                for number, node in self.nodes.items() if node.starts > 0]
        return any(f'"event":"{event}"'.encode() in log for log in logs)

    def promtool_complaint(self, row: Row) -> str:
        alert = f'ALERTS{{alertname="{row.alert}"'
        end = MINUTES_WELL + MINUTES_SICK
        checks = [(f"count({row.metric})", end, True),
                  (f'count({alert},alertstate="firing",severity="{row.severity}"}})', end, True)]
        if row.health == 1:
            checks.append(('count(ALERTS{alertstate="firing",severity="critical"})', end, True))
        if self.well:
            checks += [(f"count({query})", MINUTES_WELL - 1, False) for query in (row.metric, alert + "}")]
        names = {"up", *re.findall(r"sluice_\w+", RULES.read_text() + row.metric)}
        path = Path(self.directory, "rules_test.json")
        path.write_text(json.dumps({"rule_files": [str(RULES)], "tests": [{
            "interval": "1m", "input_series": input_series(self.well, self.scrapes(), names),
            "promql_expr_test": [{"expr": f"{query} > bool 0", "eval_time": f"{minute}m",
                                  "exp_samples": [{"labels": "{}", "value": 1}] if holds else []}
                                 for query, minute, holds in checks]}]}))
        done = subprocess.run(["promtool", "test", "rules", path], capture_output=True, text=True)
        return "" if done.returncode == 0 else done.stdout + done.stderr

    def assert_row(self, title: str, health_says: str) -> None:
        """Waits until the log, `health`, the metrics and the alerts say what the page says."""
        row, seen = ROWS[title], ""
        if row.event:
            wait_until(lambda: self.has_event(row.event), f"{title}: a log has {row.event}", 90)

        def holds() -> bool:
            nonlocal seen
            status, text = self.health()
            is_right = status == row.health and health_says in text
            seen = self.promtool_complaint(row) if is_right else f"health has status {status}: {text}"
            return not seen
        try:
            wait_until(holds, title, 60, 0.2)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{seen}") from None
