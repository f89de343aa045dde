"""The base of the tests of `serve --archive`."""

import datetime
import json
import time
from typing import Any

from .cluster import Cluster
from .copies import at
from .env import wait_until
from .s3 import BucketCase, Request, error
from .wal import WalCase

SMALL = {"segment_bytes": 1 << 20, "batch_bytes_max": 64 << 10, "tail_bytes": 4 << 20}


def now() -> str:
    time.sleep(0.05)  # A leader's clock moves in steps.
    moment = datetime.datetime.now(datetime.UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
    time.sleep(0.05)
    return moment


class ArchiveSteps(WalCase):
    """`store` is the address of the archive."""

    def archived(self, size: int = 3, **options: Any) -> Cluster:
        cluster = self.cluster(size, archive=self.store, **options)
        self.say(cluster, "config", "set", "archive-every=1s")
        key = [f"--archive-key-file={options['archive_key_file']}"] if "archive_key_file" in options else []
        wait_until(lambda: b"can be restored" in self.sluice("backup", self.store, "--list", *key).stdout, "the archive has a run", 60, 0.1)
        return cluster

    def wait_for_event(self, cluster: Cluster, words: str) -> None:
        wait_until(lambda: any(words in node.log() for node in cluster.nodes.values()), f"a node logs {words!r}", 60)

    def add(self, cluster: Cluster, log: int | str, count: int, size_bytes: int = 200) -> list[str]:
        """Appends random lines, and returns them."""
        lines = [self.random.randbytes(size_bytes // 2).hex() for _ in range(count)]
        self.say(cluster, "append", "--group", log, stdin="\n".join(lines).encode())
        return lines

    def indexed(self, cluster: Cluster, log: int | str, *options: Any) -> list[tuple[int, str]]:
        said = self.say(cluster, "read", "--group", log, "--format=json", "--level=linearizable", *options)
        return [(entry["index"], entry["data"]) for entry in map(json.loads, said.splitlines())]

    def wait_until_evicted(self, cluster: Cluster, log: int | str, first: int) -> None:
        """Waits until the leader's disk has nothing before this index."""
        wait_until(lambda: int(self.describe(cluster, log).get("local_index", 0)) >= first,
                   lambda: f"{log} begins at {first} on the disk: {self.describe(cluster, log)}", 60, 0.1)

    def with_history(self, cluster: Cluster, name: str, *options: Any, rounds: int = 4) -> list[tuple[int, str]]:
        """Creates a log, of which only the last few entries stay on the disks. Returns its entries."""
        self.create(cluster, name, *options)
        for _ in range(rounds):
            self.add(cluster, name, 500)
        self.add(cluster, name, 1)
        entries = self.indexed(cluster, name)
        self.say(cluster, "group", "set", name, "--local-bytes=1KiB")
        self.wait_until_evicted(cluster, name, entries[-501][0])
        return entries

    def listed(self, *options: Any) -> dict[str, Any]:
        return dict(json.loads(self.sluice("backup", self.store, "--list", "--json", *options, check=0).stdout))

    def wait_for_run(self, *options: Any) -> None:
        """Waits until the archive has all that was acknowledged before this call."""
        moment = now()[:-1] + "000Z"
        wait_until(lambda: str(self.listed(*options)["time"]) > moment, f"a run after {moment} is published", 60, 0.1)

    def health(self, cluster: Cluster) -> tuple[int, str]:
        done = self.sluice("health", *at(cluster), "--disk-percent-max=101")
        return done.returncode, (done.stdout + done.stderr).decode()

    def wait_for_health(self, cluster: Cluster, status: int, words: str = "") -> str:
        def said() -> str | None:
            found, text = self.health(cluster)
            return text if found == status and words in text else None
        return wait_until(said, lambda: f"health has status {status} and says {words!r}: {self.health(cluster)}", 60, 0.2)


class ArchiveCase(ArchiveSteps, BucketCase):
    def break_store(self) -> None:
        def refuse(_: Request) -> Any:
            return error(503, "ServiceUnavailable")
        self.s3.meddle = refuse

    def mend_store(self) -> None:
        self.s3.meddle = self.s3.serve
