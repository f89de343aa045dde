"""Automation that sees only /readyz replaces all nodes, which have the options of the Helm chart."""

import os
import re
import shutil
from pathlib import Path

from harness import page
from harness.case import ProcessTest
from harness.env import free_port, must, wait_until
from harness.faults import with_faults
from harness.metrics import get
from harness.node import DEFAULT_OPTIONS, Node
from harness.placed import ask, logs_of_voters, placed_groups

CHART = page.ROOT / "tools/helm/sluice"


def chart_value(name: str) -> str:
    return must(re.search(rf"^{name}: (\S+)", (CHART / "values.yaml").read_text(), re.MULTILINE))[1]


class ReadinessCase(ProcessTest):
    def setUp(self) -> None:
        super().setUp()
        self.ports = [free_port() for _ in range(3)]
        self.seeds = ",".join(f"127.0.0.1:{port}" for port in self.ports)
        self.own = self.cluster(size=0, start=False)
        self.made = 0

    def pod(self, port: int, zone: str) -> Node:
        """With an empty volume. It differs from the chart's pods in its addresses, and in the sizes and times of the harness."""
        self.made += 1
        directory, kafka = os.path.join(self.own.directory, f"pod{self.made}"), f"127.0.0.1:{free_port()}"
        node = Node(-self.made, port, directory, directory + ".log", {
            **DEFAULT_OPTIONS, "segment-bytes": 12 << 20, "election-timeout-ms": 1000, "heartbeat-ms": 100,
            "cluster-id": self.own.name, "seeds": self.seeds, "address": f"127.0.0.1:{port}", "listen": f"127.0.0.1:{port}",
            "metrics": f"127.0.0.1:{free_port()}", "data-dir": directory, "replace-after": chart_value("replaceAfter"), "zone": zone,
            "open": None, "kafka": kafka, "kafka-advertise": kafka, "kafka-replicas": 3})
        node.command = "kafka"
        self.own.nodes[node.id] = node
        return node

    def probe(self, node: Node) -> tuple[int, str]:
        assert node.running(), node.log()
        return get(node.options["metrics"], "/readyz")

    def wait_until_ready(self) -> None:
        nodes = list(self.own.nodes.values())
        wait_until(lambda: all(self.probe(node)[0] == 200 for node in nodes), lambda: f"all are ready: {list(map(self.probe, nodes))}", 90)

    def learn_numbers(self) -> None:
        for node in [node for node in self.own.nodes.values() if node.id < 0]:
            node.wait_until_ready()
            del self.own.nodes[node.id]
            node.id = int(must(re.search(r"^node (\d+) of cluster", Path(node.log_path).read_text(), re.MULTILINE))[1])
            self.own.nodes[node.id] = node

    def form(self, pods: list[Node]) -> None:
        for node in pods:
            node.spawn()
        self.sluice("init", "--cluster", self.seeds, "--cluster-id", self.own.name, timeout_s=90, check=0)
        self.learn_numbers()
        self.own.wait_until_founded()
        ask(self.own, "group", "create", "--count", 4, "--replicas", 3)
        self.wait_until_ready()
        self.placed = wait_until(lambda: len(found := sorted(placed_groups(self.own))) == 4 and found, "all groups have reported")


class ReadinessTest(ReadinessCase):
    def test_all_nodes_get_empty_volumes_under_load(self) -> None:
        first = [self.pod(port, zone) for port, zone in zip(self.ports, "abc")]
        self.form(first)
        loads = [self.load(self.own, f"load{group}", group=group, producer=group + 1, rate=200) for group in (0, *self.placed[:2])]
        for load in loads:
            load.wait_for(20)
        for old in self.random.sample(first, 3):
            old.stop() if self.random.random() < 0.5 else old.kill_and_settle()
            shutil.rmtree(self.own.forget(old.id).directory)
            self.pod(old.port, old.options["zone"]).spawn()
            self.wait_until_ready()
        self.learn_numbers()
        for load in loads:
            load.wait_for(20)
            load.finish()
        # Reports take a moment. No node is new any more, so nothing would move before replace-after.
        wait_until(lambda: [row["nodes"] for row in placed_groups(self.own).values()] == [[4, 5, 6]] * 4,
                   lambda: f"the new nodes have all groups: {placed_groups(self.own)}")
        self.history.check(self.own.logs([0]) | logs_of_voters(self.own, self.placed))


class ReadinessLongTest(ReadinessCase):
    def test_a_node_with_a_hung_disk_turns_unready_and_a_new_node_takes_its_place(self) -> None:
        first = [self.pod(port, zone) for port, zone in zip(self.ports, "abc")]
        faults = with_faults(first[2])
        self.form(first)
        loads = [self.load(self.own, f"load{group}", group=group, producer=group + 1, rate=100) for group in (0, self.placed[0])]
        (faults / "disk_hangs").touch()
        wait_until(lambda: self.probe(first[2]) == (503, "has a disk that hangs\n"), "the node is not ready", 60, 0.2)
        self.assertRegex(ask(self.own, "status", "--tolerance"), r"logs +0 +no")
        new = self.pod(free_port(), "c")
        new.spawn()
        wait_until(lambda: self.probe(new)[0] == 200, "the new node is ready", 90)
        first[0].kill()
        for load in loads:
            load.wait_for(100)
            load.finish()
