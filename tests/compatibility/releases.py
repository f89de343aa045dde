"""The programs of the releases, and clusters in which they run beside today's program."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "process"))

from harness.case import ProcessTest  # noqa: E402
from harness.cluster import Cluster  # noqa: E402
from harness.env import BINARY, die_with_parent, seconds, wait_until  # noqa: E402
from harness.load import Load  # noqa: E402
from harness.node import Node  # noqa: E402
from harness.pipe import Pipe  # noqa: E402

TODAY = BINARY
HERE = Path(__file__).resolve().parent
COMMITS = dict(line.split() for line in (HERE / "releases.txt").read_text().splitlines() if not line.startswith("#"))
LAST = list(COMMITS)[-1]


class ReleaseCase(ProcessTest):
    def require_history(self, name: str) -> None:
        if subprocess.run(["git", "-C", HERE, "cat-file", "-e", COMMITS[name] + "^{tree}"], capture_output=True).returncode != 0:
            self.skipTest(f"the history lacks release {name} (git fetch --unshallow)")

    def release(self, name: str) -> str:
        """The program of this release. SLUICE_RELEASES has a folder for each, from build_release."""
        program = os.path.join(os.environ["SLUICE_RELEASES"], name, "sluice")
        if not os.path.exists(program):
            self.require_history(name)
            self.fail(f"{program} is missing: build_release makes it")
        return program

    def cluster_of(self, program: str, **options: object) -> Cluster:
        """Three running nodes that this program founded."""
        return self.found(self.cluster(start=False, **options), program)

    def found(self, cluster: Cluster, program: str) -> Cluster:
        for node in cluster.nodes.values():
            node.binary = program
        return cluster.found()

    def pipe_of(self, program: str, cluster: Cluster, *arguments: str) -> Pipe:
        log_path = os.path.join(cluster.directory, "pipe.log")
        cluster.pipes.append(Pipe(cluster.addresses(), log_path, *arguments, binary=program))
        return cluster.pipes[-1]

    def load_through(self, pipe: Pipe, group: int) -> None:
        producer = len(self.loads) + 1
        self.loads.append(Load(pipe, self.history, f"load{producer}", group, producer, window=8, rate=200))
        self.loads[-1].start()

    def command(self, program: str, cluster: Cluster, *arguments: object, stdin: str = "",
                status: int = 0) -> subprocess.CompletedProcess[str]:
        line = [program, *map(str, arguments), "--cluster", ",".join(cluster.addresses())]
        done = subprocess.run(line, input=stdin, capture_output=True, text=True, timeout=seconds(90),
                              preexec_fn=die_with_parent)
        self.assertEqual(done.returncode, status, f"{line}: {done.stdout}{done.stderr}")
        return done

    def change_program(self, cluster: Cluster, node: Node, program: str, groups: Iterable[int]) -> None:
        """The steps of "Rolling upgrade" in docs/operating/upgrade.md for one node. The loads go on in each of them."""
        self.assertEqual(node.stop(), 0)
        self.wait_for_loads()
        node.binary = program
        node.start()
        for group in groups:
            self.wait_until_caught_up(cluster, node, group)
        self.wait_for_loads()

    def roll(self, cluster: Cluster, old: str, groups: Iterable[int]) -> None:
        """To today's program, back, and to today's again. The node that has just changed takes over the groups."""
        for program in TODAY, old, TODAY:
            for node in cluster.nodes.values():
                self.change_program(cluster, node, program, groups)
                for group in groups:
                    self.move_leaders(cluster, "--group", group, "--to", node.id)
                self.wait_for_loads()

    def owners(self, cluster: Cluster) -> dict[int, dict[str, str] | None]:
        listed = self.command(TODAY, cluster, "group", "list", "--json", "--timeout-ms", 30_000).stdout
        return {group["group"]: group.get("owner") for group in json.loads(listed)}

    def upgrade(self, cluster: Cluster, owners: dict[int, str]) -> None:
        """`owners` has a word of each group's owner."""
        done = self.command(TODAY, cluster, "upgrade", "--cluster-id", cluster.name, "--timeout-ms", 30_000)
        self.assertRegex(done.stdout, "upgraded.*group_config")
        wait_until(lambda: all(word in str(self.owners(cluster)[group]) for group, word in owners.items()),
                   lambda: f"the owners are {owners}: {self.owners(cluster)}", 60, 0.2)

    def assert_refuses_the_directory(self, old: str, node: Node) -> None:
        self.assertEqual(node.stop(), 0)
        done = subprocess.run([old, *node.arguments()[1:]], capture_output=True, text=True, timeout=seconds(60), preexec_fn=die_with_parent)
        self.assertEqual((done.returncode, "newer" in done.stderr), (1, True), done.stderr)
        node.start()

    def wait_for_loads(self) -> None:
        goals = [load.acknowledged + 20 for load in self.loads]
        for load, goal in zip(self.loads, goals):
            load.wait_for(goal - load.acknowledged)

    def wait_until_caught_up(self, cluster: Cluster, node: Node, group: int) -> None:
        states = wait_until(lambda: cluster.group_status(group), "a node answers")
        goal = max(state["commit_index"] for state in states.values())
        wait_until(lambda: cluster.group_status(group).get(node.id, {}).get("commit_index", -1) >= goal,
                   f"node {node.id} has index {goal} of group {group}")
