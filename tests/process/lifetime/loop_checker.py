"""The rule for a backup under load: it is one moment of the cluster, so each input of a loop counts exactly once.

A loop (loops.py) reads an input. In one transaction it writes an output, its count of inputs, and its offset. Meanwhile
each cause moves the start of a log. tests/kafka/test_backup_load.py uses this file too.
"""

import collections
import contextlib
import datetime
import json
import re
import subprocess
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from harness.cluster import Cluster
from harness.env import die_with_parent, seconds, wait_until

PYTHON = "/usr/bin/python3"  # It has Debian's confluent-kafka.
INPUTS, OUTPUTS, COUNTS = "loop-inputs", "loop-outputs", "loop-counts"  # as in loops.py
PARTITIONS = (0, 1)
OPTIONS = {INPUTS: [], OUTPUTS: ["retention.bytes=8192"], COUNTS: ["cleanup.policy=compact", "max.compaction.lag.ms=1"]}
BALLAST_BYTES = 70_000  # A run reads so many before the topics, and three times as many after them.

Progress = dict[int, int]  # the offset of each partition


def _client(settings: dict[str, Any], role: str) -> list[Any]:
    return [PYTHON, Path(__file__).with_name("loops.py"), json.dumps(settings, default=str), role]


class Loops(contextlib.ExitStack):
    """The load. `ask` runs a command for the cluster, and returns its output. With check=None the command may fail."""

    def __init__(self, cluster: Cluster, ask: Callable[..., str], settings: dict[str, Any]) -> None:
        super().__init__()
        self.cluster, self.ask, self.settings = cluster, ask, settings
        self.output, self.ballast_file = Path(cluster.directory, "loops"), Path(cluster.directory, "ballast")
        # A run reads the groups by their numbers. So it is slow before the topics, and between its two passes.
        self.ballast = [self._create_group()]
        self.groups = {topic: self._create_topic(topic) for topic in OPTIONS}
        self.ballast.append(self._create_group())
        self.causes = {"DeleteRecords": self.groups[INPUTS][0], "trim": self.groups[INPUTS][1],
                       "retention": self.groups[OUTPUTS][0], "compaction": self.groups[COUNTS][0],
                       "snapshot": json.loads(ask("topic", "list", "--json"))["state_group"]}
        self.runs_with: collections.Counter[str] = collections.Counter()  # by cause: it has moved a start during so many
        self._ends = threading.Event()

    def _create_group(self) -> int:
        return int(re.search(r"group (\d+) is ready", self.ask("group", "create"))[1])

    def _create_topic(self, topic: str) -> list[int]:
        self.ask("topic", "create", topic, f"--partitions={len(PARTITIONS)}", "--topic-format=new",
                 *(f"--set={option}" for option in OPTIONS[topic]))
        return [partition["group"] for partition in json.loads(self.ask("topic", "describe", topic, "--json"))["partitions"]]

    def start(self) -> None:
        """Returns when each cause is at work. The load ends with the `with` block."""
        with self.output.open("wb") as output:
            self._worker = self.enter_context(subprocess.Popen(_client(self.settings, "work"), stdout=output, preexec_fn=die_with_parent))
        self.callback(self._worker.kill)
        wait_until(lambda: len(self._commits()) == len(PARTITIONS), "each loop has committed", 90, 0.1)
        firsts = self._firsts()
        self._deleter = self.enter_context(ThreadPoolExecutor(1)).submit(self._delete)
        self.callback(self._ends.set)
        wait_until(lambda: len(self._moved_since(firsts)) == len(self.causes),
                   lambda: f"each cause moves a start, not only {self._moved_since(firsts)}", 90, 0.2)

    def remove(self) -> None:
        """Call it after the `with` block."""
        for topic in OPTIONS:
            self.ask("topic", "delete", topic)
        for group in self.ballast:
            self.ask("group", "delete", group)

    def needed_groups(self) -> list[int]:
        return sorted({0, *self.ballast, *self.causes.values(), *sum(self.groups.values(), [])})

    def take_backup(self, directory: Path, bytes_per_s: str, *options: Any) -> Progress:
        """Returns the offsets that were committed before the run."""
        for group, size_bytes in zip(self.ballast, (BALLAST_BYTES, 3 * BALLAST_BYTES)):
            self.ballast_file.write_text(("." * 999 + "\n") * (size_bytes // 1000))
            self.ask("trim", "--group", group, "--first", self._status(group, "commit_index") + 1)
            self.ask("append", "--group", group, self.ballast_file)
        progress, firsts = {partition: offset for partition, (offset, _) in self._commits().items()}, self._firsts()
        said = self.ask("backup", directory, "--bytes-per-s", bytes_per_s, "--json", *options, check=None)
        report = json.loads(said.splitlines()[0])
        assert len(report["errors"]) == any(not gap["offsets"] for gap in report["gaps"]), f"only the trims may leave gaps: {said}"
        self.runs_with.update(self._moved_since(firsts))
        return progress

    def has_met_each_cause(self, runs: int) -> bool:
        return all(self.runs_with[cause] >= runs for cause in self.causes)

    def _commits(self) -> dict[int, tuple[int, int]]:
        assert self._worker.poll() is None, "the loops have failed"
        rows = [list(map(int, line.split())) for line in self.output.read_text().split("\n")[:-1]]
        return {partition: (offset, time_ms) for partition, offset, time_ms in rows}

    def _status(self, group: int, field: str) -> int:
        return max(one[field] for one in wait_until(lambda: self.cluster.group_status(group), "a node answers").values())

    def _firsts(self) -> dict[str, int]:
        return {cause: self._status(group, "first_index") for cause, group in self.causes.items()}

    def _moved_since(self, firsts: dict[str, int]) -> list[str]:
        if self._deleter.done():
            self._deleter.result()
        return [cause for cause, first in self._firsts().items() if first > firsts[cause]]

    def _delete(self) -> None:
        """Deletes the inputs that are processed. A trim of Kafka's state fails until the snapshot that it has caused is there."""
        state, first = self.causes["snapshot"], 0
        while not self._ends.wait(0.2):
            (offset, _), (_, time_ms) = (self._commits()[partition] for partition in PARTITIONS)
            self.ask("topic", "trim", INPUTS, "--partition=0", "--before", offset)
            before = datetime.datetime.fromtimestamp((time_ms - 1) / 1000, datetime.timezone.utc).isoformat()
            self.ask("trim", "--group", self.causes["trim"], "--before", before, "--force")
            first = first or self._status(state, "commit_index")
            if "begins at index" in self.ask("trim", "--group", state, "--first", first, "--force", check=None):
                first = 0


def check_one_moment(settings: dict[str, Any], progress: Progress) -> None:
    """Judges a restored cluster. Each input is either counted, or waits after the group's offset."""
    done = subprocess.run(_client(settings, "read"), capture_output=True, timeout=seconds(90), preexec_fn=die_with_parent)
    assert done.returncode == 0, done.stderr.decode()
    for partition, found in enumerate(json.loads(done.stdout)):
        offset, inputs, outputs, counts = (found[name] for name in ("offset", INPUTS, OUTPUTS, COUNTS))
        where = f"partition {partition} is restored with {found}"
        assert offset >= progress[partition], f"{where}, but {progress[partition]} was committed before the backup"
        assert counts[-1:] == [offset] and counts == sorted(set(counts)), f"{where}: the count is wrong"
        assert outputs and outputs == list(range(outputs[0], offset)), f"{where}: an output is missing or repeated"
        assert inputs and inputs == list(range(inputs[0], inputs[-1] + 1)) and offset in inputs, f"{where}: an input is lost"
