"""The base of the tests of compression."""

import json
from typing import Any

from .cluster import Cluster
from .copies import CopiesCase, at
from .env import wait_until


def events(count: int) -> list[str]:
    """Different lines that compress well."""
    return [json.dumps({"id": i, "kind": "order", "shop": f"shop-{i % 13}", "state": "paid", "cents": i * 37 % 1000})
            for i in range(count)]


class CompressionCase(CopiesCase):
    def compressed_lines(self, cluster: Cluster, group: int, lines: list[str], codec: str = "lz4",
                         *options: Any) -> int:
        """Appends them. Returns the last index."""
        done = self.sluice("append", *at(cluster), "--group", group, "--timeout-ms", 20_000, "--compression", codec,
                           *options, stdin="\n".join(lines).encode(), check=0)
        return int(done.stdout.split()[-1])

    def read(self, cluster: Cluster, group: int, *options: Any) -> list[str]:
        done = self.sluice("read", *at(cluster), "--group", group, "--level", "linearizable", "--timeout-ms", 20_000,
                           *options, check=0)
        return done.stdout.decode().splitlines()

    def log_bytes(self, cluster: Cluster, group: int) -> int:
        return int(max(one["log_bytes"] for one in cluster.group_status(group).values()))

    def wait_for_feature(self, cluster: Cluster) -> None:
        wait_until(lambda: all("compression" in cluster.control.status(i).get("formats", {}).get("active", [])
                               for i in cluster.nodes), "compression is active on all nodes")
