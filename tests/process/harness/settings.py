"""The base of the tests of `sluice config`, and of the groups' fsync policies."""

import json
from typing import Any

from .case import ProcessTest
from .cluster import Cluster
from .env import seconds


class SettingsCase(ProcessTest):
    def ask(self, line: str, status: int = 0, cluster: Cluster | None = None) -> tuple[str, str]:
        """Runs a command for the newest cluster. Returns its output and its errors."""
        cluster = cluster or self.clusters[-1]
        patience = [] if "--timeout-ms" in line else ["--timeout-ms", int(seconds(30_000))]
        done = self.sluice(*line.split(), *patience, "--cluster", ",".join(cluster.addresses()), "--cluster-id", cluster.name,
                           check=status, timeout_s=90)
        return done.stdout.decode(), done.stderr.decode()

    def ask_json(self, line: str) -> Any:
        return json.loads(self.ask(f"{line} --json")[0])

    def uses(self, name: str) -> dict[int, tuple[str, str]]:
        """{node: (value, source)} of the nodes that answer."""
        nodes = {node["node_id"]: node["settings"].get(name) for node in self.ask_json("config list")["nodes"]}
        return {node: (one["value"], one["source"]) for node, one in nodes.items() if one}

    def policies(self) -> dict[int, tuple[str, str]]:
        """{group: (policy, source)}"""
        return {row["group"]: (row.get("fsync"), row.get("fsync_source")) for row in self.ask_json("group list")}

    def cluster_with(self, options_by_node: dict[int, dict[str, str]], size: int = 3, **options: Any) -> Cluster:
        cluster = self.cluster(size, start=False, **options)
        for node, own in options_by_node.items():
            cluster.nodes[node].options.update(own)
        return cluster.found()
