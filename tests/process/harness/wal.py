"""The base of the tests of named logs, their options and their fenced writers."""

import json
import random
from typing import Any

from .cluster import Cluster
from .copies import CopiesCase, at
from .env import seconds, wait_until

WRITER = 0x5752_4954_4552  # wire/writers.h
TIMEOUT_MS = int(seconds(20_000))


class Writer:
    """Opens the writer of a log through `sluice pipe`, as a session does."""

    def __init__(self, cluster: Cluster, group: int) -> None:
        self.fields = {"group": group, "producer": WRITER, "timeout_ms": TIMEOUT_MS}
        wait_until(lambda: self._open(cluster), f"the writer of group {group} opens")

    def _open(self, cluster: Cluster) -> bool:
        end = cluster.control.ask({"op": "end", "with_epochs": True, **self.fields})
        self.epoch, self.next = end.get("epoch", 0) + 1, random.randrange(1 << 61, 1 << 62)
        return bool(cluster.control.ask({"op": "epoch", "epoch": self.epoch, "first": self.next, "fence": True, **self.fields})["ok"])

    def try_append(self, cluster: Cluster, data: str) -> dict[str, Any]:
        return cluster.control.append(data, epoch=self.epoch, sequence=self.next, **self.fields)

    def append(self, cluster: Cluster, data: str) -> int:
        """Returns the index."""
        answer = self.try_append(cluster, data)
        assert answer["ok"], answer
        self.next += 1
        return int(answer["index"])


class WalCase(CopiesCase):
    def say(self, cluster: Cluster, *words: Any, status: int = 0, stdin: bytes = b"") -> str:
        """Returns the output of a command, then its errors."""
        done = self.sluice(*words, *at(cluster), "--timeout-ms", TIMEOUT_MS, check=status, stdin=stdin, timeout_s=90)
        return (done.stdout + done.stderr).decode()

    def create(self, cluster: Cluster, name: str, *options: Any) -> int:
        said = self.say(cluster, "group", "create", "--name", name, *options)
        self.assertRegex(said, rf"^group \d+ \({name}\) is ready\n")
        return int(said.split()[1])

    def describe(self, cluster: Cluster, group: int | str) -> dict[str, Any]:
        return dict(json.loads(self.say(cluster, "group", "describe", group, "--json")))

    def read(self, cluster: Cluster, group: int | str) -> list[str]:
        return self.say(cluster, "read", "--group", group, "--level=linearizable").split()

    def assert_names(self, cluster: Cluster, wanted: dict[int, str]) -> None:
        """The node that answers `group list` learns of a change a moment after the leader."""
        def names() -> dict[int, str]:
            return {row["group"]: row["name"] for row in json.loads(self.say(cluster, "group", "list", "--json")) if "name" in row}
        wait_until(lambda: names() == wanted, lambda: f"the names are {wanted}, not {names()}")

    def assert_closed(self, cluster: Cluster, group: int, *writers: Writer) -> None:
        """The writers append nothing more, and the log takes a new one."""
        before = self.read(cluster, group)
        self.assertEqual(self.describe(cluster, group)["writer"], "closed")
        for writer in writers:
            self.assertEqual(writer.try_append(cluster, "late").get("code"), "fenced")
        Writer(cluster, group).append(cluster, "successor")
        self.assertEqual(self.read(cluster, group), [*before, "successor"])
