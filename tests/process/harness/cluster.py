"""Nodes 1 to N with their directories, and what they say together."""

from __future__ import annotations

import os
import re
from collections.abc import Container, Sequence
from typing import Any

from .env import BINARY, Json, free_port, must, wait_until
from .history import next_index
from .node import DEFAULT_OPTIONS, Node
from .pipe import Pipe

NAME = "demo"
READ_COUNT = 5000


class Cluster:
    def __init__(self, directory: str, size: int = 3, name: str = NAME, **options: Any) -> None:
        self.directory = directory
        self.name = name
        ports = {node_id: free_port() for node_id in range(1, size + 1)}
        self.peers = [f"{i}=127.0.0.1:{port}" for i, port in ports.items()]
        self.options = {**DEFAULT_OPTIONS, **{k.replace("_", "-"): v for k, v in options.items()}}
        self.nodes = {i: self._make_node(i, port) for i, port in ports.items()}
        self.pipes: list[Pipe] = []
        self._control: Pipe | None = None

    def _make_node(self, node_id: int, port: int) -> Node:
        data_dir = os.path.join(self.directory, f"node{node_id}")
        return Node(node_id, port, data_dir, data_dir + ".log", {
            "node-id": node_id,
            "cluster-id": self.name,
            "data-dir": data_dir,
            "listen": f"127.0.0.1:{port}",
            "peer": self.peers,
            **self.options,
        })

    def addresses(self) -> list[str]:
        return [node.address for node in self.nodes.values()]

    def join(self, port: int | None = None, binary: str = BINARY, command: str = "serve", **options: Any) -> Node:
        """Starts a new node with an empty directory, which asks the others for a number."""
        port = port or free_port()
        self.joined = getattr(self, "joined", 0) + 1
        data_dir = os.path.join(self.directory, f"joined{self.joined}")
        node = Node(0, port, data_dir, data_dir + ".log", {
            "cluster-id": self.name,
            "data-dir": data_dir,
            "listen": f"127.0.0.1:{port}",
            "join": self.addresses(),
            **{k: v for k, v in self.options.items() if k != "groups"},
            **options,
        })
        node.binary, node.command = binary, command
        node.start()
        node.id = int(must(re.search(r"^node (\d+) of cluster", node.log(), re.MULTILINE))[1])
        assert node.id not in self.nodes, f"the number {node.id} was given twice"
        self.nodes[node.id] = node
        return node

    def forget(self, node_id: int) -> Node:
        """It was removed: nobody asks it any more."""
        node = self.nodes.pop(node_id)
        if node.running():
            node.kill()
        return node

    def start(self) -> Cluster:
        for node in self.nodes.values():
            node.spawn()
        for node in self.nodes.values():
            node.wait_until_ready()
        return self

    def found(self) -> Cluster:
        """The first start. A founder that a test kills before its end leaves a cluster that needs `sluice upgrade`."""
        self.start()
        wait_until(lambda: all(node.has_stored_features() for node in self.nodes.values()), "the cluster is founded")
        return self

    def pipe(self, *arguments: str) -> Pipe:
        log_path = os.path.join(self.directory, "pipe.log")
        if "--cluster-id" not in arguments:
            arguments = ("--cluster-id", self.name, *arguments)
        self.pipes.append(Pipe(self.addresses(), log_path, *arguments))
        return self.pipes[-1]

    @property
    def control(self) -> Pipe:
        """A pipe of the harness's own, for status and reads."""
        if self._control is None:
            self._control = self.pipe()
        return self._control

    def close(self) -> None:
        for pipe in self.pipes:
            pipe.destroy()
        for node in self.nodes.values():
            if node.running():
                node.kill()

    def report(self) -> str:
        lines = []
        for node in self.nodes.values():
            state = "running" if node.running() else (
                "never started" if node.process is None else f"exit {node.process.returncode}")
            lines.append(f"=== node {node.id} ({state})\n{node.log()}")
        log_path = os.path.join(self.directory, "pipe.log")
        if os.path.exists(log_path):
            with open(log_path, errors="replace") as log:
                lines.append(f"=== pipes\n{log.read()[-3000:]}")
        return "\n".join(lines)

    # --- what the nodes say --------------------------------------------------------------------

    def statuses(self) -> dict[int, dict[int, Json]]:
        """{node_id: {group: status}} of the nodes that can be reached."""
        answers = {}
        for node in self.nodes.values():
            if node.running():
                status = self.control.status(node.id)
                # The short time-out is for nodes that a test has paused. A slow node is not an absent one.
                if status.get("code") == "timeout" and node.running() and not node.is_paused():
                    status = self.control.status(node.id, timeout_ms=5000)
                if status.get("reachable"):
                    answers[node.id] = {one["group"]: one for one in status["groups"]}
        return answers

    def group_status(self, group: int = 0) -> dict[int, Json]:
        """{node_id: status of the group} of the nodes that can be reached."""
        return {i: groups[group] for i, groups in self.statuses().items() if group in groups}

    def leader(self, group: int = 0, but_not: Container[int] = ()) -> int | None:
        """The id of the node that leads in the highest term, None if there is none now."""
        status = self.group_status(group)
        if not status:
            return None
        term = max(one["term"] for one in status.values())
        for node_id, one in status.items():
            if one["role"] == "leader" and one["term"] == term and node_id not in but_not:
                return node_id
        return None

    def wait_for_leader(self, group: int = 0, but_not: Container[int] = (), timeout_s: float = 30.0) -> int:
        return wait_until(lambda: self.leader(group, but_not),
                          f"group {group} has a leader (none of {but_not})", timeout_s)

    def follower(self, group: int = 0) -> int:
        leader = self.wait_for_leader(group)
        return next(i for i, node in self.nodes.items() if i != leader and node.running())

    def wait_until_founded(self) -> None:
        """Every node takes part and has activated its features. A first commit needs only a majority, and no feature."""
        def is_founded(node_id: int) -> bool:
            formats = self.control.status(node_id).get("formats")
            return bool(formats and formats["active"] == formats["possible"])
        wait_until(lambda: all(map(is_founded, self.nodes)), "all features are active on all nodes")

    def wait_until_equal(self, groups: Sequence[int] = (0,), timeout_s: float = 60.0) -> dict[int, int]:
        """Every node runs, knows the leader and has everything committed and on its disk that any has in its log.
        {group: commit index}."""
        agreed = {}

        def equal() -> bool:
            by_node = self.statuses()
            if len(by_node) < len(self.nodes):
                return False
            for group in groups:
                written = [node[group] for node in by_node.values()
                           if group in node and node[group]["durable_index"] >= node[group]["last_index"]]
                ends = {(one["commit_index"], one["last_index"], one["leader_id"], one["term"]) for one in written}
                commit, last, leader, _ = next(iter(ends), (0, 0, 0, 0))
                if len(written) == len(by_node) and len(ends) == 1 and commit == last and leader != 0:
                    agreed[group] = commit
                else:
                    agreed.pop(group, None)
            return len(agreed) == len(groups)

        try:
            wait_until(equal, f"all nodes agree on groups {list(groups)[:5]}", timeout_s)
        except AssertionError as error:
            status = {g: self.group_status(g) for g in groups if g not in agreed}
            raise AssertionError(f"{error}: {dict(list(status.items())[:3])}") from None
        return agreed

    def read_all(self, node: int, group: int, first: int, commit: int) -> list[Json]:
        """The whole log as one node shows it, with the contract of `read` checked on the way."""
        entries = []
        while first <= commit:
            answer = self.control.read(node=node, group=group, **{"from": first},
                                       count=READ_COUNT)
            assert answer.get("ok"), f"node {node} group {group} from {first}: {answer}"
            got = answer["entries"]
            assert got, f"node {node}: nothing at {first}, though {commit} is committed"
            assert got[0]["index"] == first, f"node {node}: asked for {first}, got {got[0]}"
            assert len(got) <= READ_COUNT, f"node {node}: more than was asked for"
            assert got[-1]["index"] <= answer["commit_index"], f"node {node}: {got[-1]} is not committed"
            entries += got
            first = next_index(got[-1])
        # A leadership that moves adds an entry while one node after the other is read.
        return [entry for entry in entries if entry["index"] <= commit]

    def logs(self, groups: Sequence[int] = (0,), timeout_s: float = 60.0) -> dict[int, dict[int, list[Json]]]:
        """{group: {node: [entries]}} of a cluster at rest."""
        committed = self.wait_until_equal(groups, timeout_s)
        return {group: {node: self.read_all(node, group, 1, committed[group])
                        for node in self.nodes} for group in groups}
