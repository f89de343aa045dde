"""A node with the options of the Helm chart: on all addresses, and within a memory limit."""

import contextlib
import socket
import struct
import sys
import urllib.request
from pathlib import Path

from compaction_case import CompactionCase
from harness import page
from harness.env import TIME_FACTOR, free_port, wait_until
from harness.namespace import enter_network_with_bindv6only, enter_own_network, with_memory_limit

MIB = 1 << 20


class ContainerTest(CompactionCase):
    def spawn_behind(self, prefix: list[str]) -> None:
        node = self.nodes[1]
        arguments = prefix + node.arguments()
        node.arguments = lambda: arguments
        node.spawn()

    def assert_answers_at(self, hosts: list[str], prefix: list[str]) -> None:
        node, metrics = self.kafka_cluster(size=1, start=False, shards=1).nodes[1], free_port()
        node.options |= {"listen": f"[::]:{node.port}", "metrics": f"[::]:{metrics}", "kafka": f"[::]:{node.kafka_port}",
                         "kafka-advertise": f"127.0.0.1:{node.kafka_port}", "open": None}
        self.spawn_behind(prefix)
        self.sluice("init", "--cluster", node.address, "--cluster-id", node.options["cluster-id"], check=0)
        node.wait_until_ready()
        self.wait_until_ready(node)
        for host in hosts:
            self.sluice("status", "--cluster", f"{host}:{node.port}", check=0)
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{host}:{metrics}/livez") as answer:
                self.assertEqual(answer.status, 200)
            socket.create_connection((host.strip("[]"), node.kafka_port)).close()
        self.connect(node).socket.sendall(struct.pack(">i", -1))
        node.wait_for_log(" 127.0.0.1:")
        self.assertNotIn("::ffff:", node.log())

    def test_the_ports_take_ipv4_and_ipv6_whatever_the_sysctl_says(self) -> None:
        enter_network_with_bindv6only(self)
        self.assert_answers_at(["127.0.0.1", "[::1]"], [])

    def test_a_kernel_without_ipv6_takes_the_same_options(self) -> None:
        enter_own_network(self)
        self.assert_answers_at(["127.0.0.1"], [sys.executable, str(page.ROOT / "tests/process/harness/no_ipv6.py")])

    def test_requests_and_compaction_stay_within_the_memory_limit(self) -> None:
        limit_bytes = 256 * MIB
        node = self.kafka_cluster(size=1, start=False, metrics=f"127.0.0.1:{free_port()}").nodes[1]
        for name in "shards", "tail-bytes":
            node.options.pop(name, None)
        self.spawn_behind(with_memory_limit(self, limit_bytes))
        self.wait_until_ready(node)
        self.create_topic("t")
        for number in range(300):
            self.put([(str(number % 2), "x" * 500_000)])
        for _ in range(20):
            half = self.connect(node).socket
            half.settimeout(0.1)
            with contextlib.suppress(OSError):
                half.sendall(struct.pack(">i", 16 * MIB) + bytes(15 * MIB))
        self.configure("cleanup.policy=compact", "max.compaction.lag.ms=1")
        wait_until(lambda: self.metric(node, "compaction_passes_total") > 0, "a pass has run", 60)
        status = Path(f"/proc/{node.process.pid}/status").read_text()
        if TIME_FACTOR == 1:  # a sanitizer needs more memory
            self.assertLess(int(status.split("VmHWM:")[1].split()[0]) * 1024, limit_bytes)
