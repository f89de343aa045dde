"""Asks a cluster where its groups are."""

import json
import subprocess
from collections.abc import Iterable
from typing import Any

from .cluster import Cluster
from .env import BINARY, die_with_parent, seconds, wait_until


def command(cluster: Cluster, *arguments: Any) -> list[str]:
    """It names only one node."""
    address = next(node.address for node in cluster.nodes.values() if node.running())
    return [BINARY, *map(str, arguments), "--cluster", address, "--cluster-id", cluster.name]


def ask(cluster: Cluster, *arguments: Any, status: int = 0) -> str:
    """Returns the output. Of a command that is to fail, it also returns the errors."""
    done = subprocess.run(command(cluster, *arguments), capture_output=True, text=True, timeout=seconds(170),
                          stdin=subprocess.DEVNULL, preexec_fn=die_with_parent)
    assert done.returncode == status, f"{arguments} has status {done.returncode}: {done.stdout}{done.stderr}"
    return done.stdout + done.stderr * (status != 0)


def placed_groups(cluster: Cluster) -> dict[int, dict[str, Any]]:
    return {row["group"]: row for row in json.loads(ask(cluster, "group", "list", "--json")) if "nodes" in row}


def shares(cluster: Cluster, field: str = "groups") -> dict[int, int]:
    return {node["node_id"]: node["placement"][field] for node in json.loads(ask(cluster, "status", "--json"))}


def logs_of_voters(cluster: Cluster, groups: Iterable[int]) -> dict[int, dict[int, list[Any]]]:
    """As Cluster.logs(), for placed groups that do not move. No other node may have a copy."""
    def held(group: int) -> dict[int, int]:
        return {node: row["commit_index"] for node, row in cluster.group_status(group).items() if not row.get("elsewhere")}
    logs, rows = {}, placed_groups(cluster)
    for group in groups:
        # A leader that has just been elected may know fewer commits than the one before.
        voters, end = rows[group]["nodes"], max([rows[group]["commit_index"], *held(group).values()])
        wait_until(lambda: bool(sorted(found := held(group)) == voters and min(found.values()) >= end),
                   lambda: f"only nodes {voters} have group {group} up to {end}: {held(group)}")
        logs[group] = {node: cluster.read_all(node, group, 1, end) for node in voters}
    return logs
