"""Three nodes of Sluice with one group, for measurements that kill one of them."""

import json
import os
import subprocess
import time
from typing import Any

from . import process

CLUSTER_ID = "perf"
ELECTION_TIMEOUT_MS = 500


class Nodes:
    def __init__(self, binary: str, directory: str, *options: str) -> None:
        self.binary, self.directory, self.options = binary, directory, options
        self.ports = process.free_ports(3)
        self.children = [self.start(i) for i in range(3)]

    def start(self, i: int) -> subprocess.Popen[bytes]:
        peers = [f"--peer={j + 1}=127.0.0.1:{port}" for j, port in enumerate(self.ports)]
        return process.start(
            [self.binary, "serve", f"--node-id={i + 1}", f"--cluster-id={CLUSTER_ID}",
             f"--data-dir={self.directory}/node-{i + 1}", f"--listen=127.0.0.1:{self.ports[i]}",
             "--shards=1", "--no-pin", "--fsync=always", "--no-spread-leaders",
             f"--election-timeout-ms={ELECTION_TIMEOUT_MS}", *peers, *self.options],
            os.path.join(self.directory, f"log-{i + 1}"))

    def cluster(self) -> str:
        return ",".join(f"127.0.0.1:{port}" for port in self.ports)

    def groups(self) -> list[Any]:
        """The one group as each node sees it; None for one that does not answer."""
        text = process.run([self.binary, "status", "--json", f"--cluster={self.cluster()}",
                            "--timeout-ms=2000"], 20)
        return [(node.get("groups") or [None])[0] for node in json.loads(text)]

    def leader(self) -> int:
        """Waits until all nodes answer and one leads."""
        until = time.monotonic() + 30
        while time.monotonic() < until:
            try:
                groups = self.groups()
            except process.Failed:  # none is up yet
                groups = [None]
            if all(groups) and any(group["role"] == "leader" for group in groups):
                return next(i for i, group in enumerate(groups) if group["role"] == "leader")
            time.sleep(0.1)
        raise process.Failed("no leader")
