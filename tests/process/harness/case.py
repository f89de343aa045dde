"""The base of the tests: a directory on disk, a seed, clusters that end with the test, and on a
failure everything that one needs to look into it."""

from __future__ import annotations

import collections
import itertools
import os
import random
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from .cluster import Cluster
from .env import BINARY, DATA_ROOT, SEED, TIME_FACTOR, Json, die_with_parent, free_port, seconds, wait_until
from .history import History
from .load import Load
from .pipe import Pipe
from .slow_link import SlowLink


class ProcessTest(unittest.TestCase):
    maxDiff = 20_000  # a rare failure must show what differed

    def setUp(self) -> None:
        self.assertTrue(os.access(BINARY, os.X_OK),
                        "set SLUICE_BIN to the sluice binary, or run the tests through ctest")
        os.makedirs(DATA_ROOT, exist_ok=True)
        self.directory = tempfile.mkdtemp(prefix="sluice-", dir=DATA_ROOT)
        self.random = random.Random(SEED)
        self.history = History()
        self.producers: dict[Pipe, int] = {}  # one for each pipe
        self.sequences: dict[tuple[int, int], itertools.count[int]] = collections.defaultdict(lambda: itertools.count(1))
        self.clusters: list[Cluster] = []
        self.loads: list[Load] = []
        self.reports: list[str] = []
        self.addCleanup(self._clean_up)
        self.node_options: dict[str, Any] = {}
        if os.environ.get("SLUICE_TEST_TLS"):
            self._use_tls()

    def _use_tls(self) -> None:
        """All clusters of this test are secure, and all commands come as the first admin."""
        place = tempfile.mkdtemp(prefix="sluice-tls-")
        self.addCleanup(shutil.rmtree, place)
        self.sluice("tls", "init", "--dir", place, check=0)
        os.chmod(place, 0o755)  # PostgreSQL runs commands as another user
        os.chmod(f"{place}/user-operator/tls.key", 0o644)
        os.environ["SLUICE_TLS_DIR"] = f"{place}/user-operator"
        self.node_options = {"tls_dir": f"{place}/node-1"}

    def _clean_up(self) -> None:
        for load in self.loads:
            load._stopping = True
        for cluster in self.clusters:
            cluster.close()
            self.reports.append(cluster.report())
        # The other nodes may hide that a sanitizer has ended one.
        logs = self._whole_logs() if TIME_FACTOR > 1 else []
        if os.environ.get("SLUICE_KEEP"):
            self.reports.append(f"data kept in {self.directory}")
        else:
            shutil.rmtree(self.directory, ignore_errors=True)
        for log in logs:
            self._assert_no_sanitizer_report(log)

    def _whole_logs(self) -> list[bytes]:
        """Also those of pipes, and of nodes that have left their cluster."""
        paths = {Path(node.log_path) for cluster in self.clusters for node in cluster.nodes.values()}
        paths.update(path for cluster in self.clusters for path in Path(cluster.directory).glob("*.log"))
        return [path.read_bytes() for path in sorted(paths) if path.is_file()]

    def _assert_no_sanitizer_report(self, output: bytes) -> None:
        if found := re.search(rb"(ERROR|FATAL|WARNING): \w+Sanitizer|: runtime error: ", output):
            self.fail(output[found.start():][:20_000].decode(errors="replace"))

    def run(self, result: unittest.TestResult | None = None) -> unittest.TestResult | None:
        assert result is not None
        before = len(result.failures) + len(result.errors)
        super().run(result)
        if len(result.failures) + len(result.errors) > before:
            print("\n".join([f"SLUICE_SEED={SEED}"] + getattr(self, "reports", [])),
                  file=sys.stderr, flush=True)
        return result

    # --- building blocks -----------------------------------------------------------------------

    def cluster(self, size: int = 3, start: bool = True, **options: Any) -> Cluster:
        directory = os.path.join(self.directory, f"cluster{len(self.clusters)}")
        os.mkdir(directory)
        cluster = Cluster(directory, size, **self.node_options, **options)
        self.clusters.append(cluster)
        if start:
            cluster.found()
        return cluster

    def slow_links(self, cluster: Cluster, bytes_per_s: int) -> dict[int, SlowLink]:
        """Before the cluster starts: its nodes reach each other through proxies. {node: its proxy}"""
        ports = {i: free_port() for i in cluster.nodes}
        links = {i: SlowLink(ports[i], node.port, bytes_per_s) for i, node in cluster.nodes.items()}
        for i, node in cluster.nodes.items():
            self.addCleanup(links[i].close)
            node.options["peer"] = [f"{other}=127.0.0.1:{port}" for other, port in ports.items()]
        return links

    def load(self, cluster: Cluster, name: str, **options: Any) -> Load:
        load = Load(cluster.pipe(), self.history, name, **options)
        self.loads.append(load)
        load.start()
        return load

    def append(self, pipe: Pipe, data: str, group: int = 0, **fields: Any) -> Json:
        """One append, noted in the history."""
        noted = self.history.submit(group, data, fields.get("producer", 0),
                                    fields.get("sequence", 0), fields.get("epoch", 0))
        answer = pipe.append(data, group=group, **fields)
        self.history.answer(noted, answer)
        return answer

    def append_ok(self, pipe: Pipe, data: str, group: int = 0, **fields: Any) -> Json:
        """Has a producer, so that the client sends it again after a change of leader, unless `fields`
        say more than how long it may take."""
        if not fields.keys() - {"timeout_ms"}:
            producer = self.producers.setdefault(pipe, 1000 + len(self.producers))
            fields = {"producer": producer, "sequence": next(self.sequences[producer, group]),
                      **fields}
        answer = self.append(pipe, data, group, **fields)
        self.assertTrue(answer.get("ok"), f"{data}: {answer}")
        return answer

    def check(self, cluster: Cluster, groups: Sequence[int] = (0,)) -> dict[int, dict[int, list[Json]]]:
        """The promise, at the end of a test: finishes the loads, reads everything from every node."""
        for load in self.loads:
            load.finish()
        logs = cluster.logs(groups)
        self.history.check(logs)
        return logs

    def sluice(self, *arguments: object, stdin: bytes = b"", timeout_s: float = 30.0,
               check: int | None = None) -> subprocess.CompletedProcess[bytes]:
        """Runs a command to its end. `check`: the exit status that it must have."""
        done = subprocess.run([BINARY, *map(str, arguments)], input=stdin, capture_output=True,
                              timeout=seconds(timeout_s), preexec_fn=die_with_parent)
        self._assert_no_sanitizer_report(done.stderr)  # It can end with status 1, as a refusal does.
        if check is not None:
            self.assertEqual(done.returncode, check,
                             f"sluice {arguments}: {done.stderr.decode(errors='replace')}")
        return done

    def move_leaders(self, cluster: Cluster, *arguments: object) -> subprocess.CompletedProcess[bytes]:
        """`sluice leader transfer`, again while it says that the next leader is late: one slow flush is enough for that."""
        def moved() -> subprocess.CompletedProcess[bytes] | None:
            done = self.sluice("leader", "transfer", "--cluster", ",".join(cluster.addresses()), "--cluster-id", cluster.name,
                               *arguments)
            late = b"try again" in done.stderr or b"closely" in done.stderr
            self.assertTrue(done.returncode == 0 or late, done.stderr)
            return done if done.returncode == 0 else None
        return wait_until(moved, f"leader transfer {arguments}")

    def assert_one_clear_line(self, stderr: str | bytes) -> str:
        text = stderr.decode() if isinstance(stderr, bytes) else stderr
        lines = text.strip().splitlines()
        self.assertEqual(len(lines), 1, f"not one clear line: {text!r}")
        self.assertGreater(len(lines[0]), 15, f"not a clear line: {text!r}")
        return lines[0]
