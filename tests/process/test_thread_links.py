"""Nodes with different numbers of threads have several links to each other."""

import sys
from pathlib import Path
from typing import Any

from harness.cluster import Cluster
from harness.env import free_port, wait_until
from harness.picky_link import PickyLink
from harness.secure_case import SecureCase

sys.path.insert(0, str(Path(__file__).parent.parent / "wire"))
from foreign.client import Connection  # noqa: E402


class ThreadLinksTest(SecureCase):
    def lone_node(self, **options: Any) -> Cluster:
        cluster = self.cluster(size=1, disk_reserve_bytes=1 << 20, **options)
        self.run_as(None, "upgrade")
        return cluster

    def proxy(self) -> tuple[PickyLink, dict[str, Any]]:
        """A proxy, and the options of a node that joins behind it."""
        outer, inner = free_port(), free_port()
        link = PickyLink(outer, inner)
        self.addCleanup(link.close)
        return link, {"port": inner, "address": f"127.0.0.1:{outer}"}

    def test_a_secure_cluster_serves_all_groups_through_a_kill(self) -> None:
        groups = range(6)
        cluster = self.cluster(start=False, groups=len(groups), disk_reserve_bytes=1 << 20)
        for node in cluster.nodes.values():
            node.options |= {"tls-dir": self.tls / f"node-{node.id}", "shards": node.id}
        cluster.start()
        pipe = cluster._control = cluster.pipe("--tls-dir", self.operator)
        self.admin("user", "add", "shop", "--rights", "append", "--on", 1)
        cluster.wait_until_equal(groups)
        cluster.nodes[2].kill()
        for group in groups:
            self.append_ok(pipe, f"of {group}", group, timeout_ms=30_000)
        cluster.nodes[2].start()
        self.check(cluster, groups)

    def test_the_mode_changes_only_when_all_links_use_tls(self) -> None:
        cluster = self.lone_node(groups=2)
        link, behind_it = self.proxy()
        second = cluster.join(shards=2, **behind_it)
        wait_until(lambda: "version 3 of the formats is active" in second.log(), "the new node has begun")
        for node in cluster.nodes.values():
            self.assertEqual(node.stop(), 0)
            node.options |= {"tls-dir": self.tls / f"node-{node.id}", "open": None}
        link.tls_max = 1  # In an open cluster, the other link then goes without TLS.
        second.start()
        cluster.nodes[1].start()
        wait_until(lambda: sorted(link.open) == ["plain", "tls"], "one link of each kind")
        self.assertIn("node 2 is not connected with TLS", self.admin("access", "both", "--timeout-ms", 1500, check=1))
        link.tls_max = 1000
        self.admin("access", "both")
        self.assertNotIn("plain", link.open)

    def test_a_change_of_members_needs_only_the_links_of_its_groups(self) -> None:
        cluster = self.lone_node(groups=1)
        link, behind_it = self.proxy()
        link.closed_shards = {1}
        new = cluster.join(shards=2, **behind_it)
        self.append_ok(cluster.pipe(), "before")
        cluster.wait_until_equal()
        self.run_as(None, "member", "promote", new.id)
        self.check(cluster)

    def test_links_take_places_of_clients_and_the_node_says_so(self) -> None:
        cluster = self.lone_node(connections_max=16)
        node = cluster.nodes[1]
        cluster.join(shards=5)
        wait_until(lambda: "takes 16 connections, and needs 10 for nodes" in node.log(), "the node warns")
        with self.assertRaisesRegex(ConnectionError, "has 6 clients, all that it takes beside 10 connections of nodes"):
            for _ in range(7):
                self.addCleanup(Connection(node.address, 0, cluster.name).close)

    def test_a_node_gets_the_trimmed_logs_that_it_missed(self) -> None:
        groups = range(6)
        cluster = self.cluster(start=False, groups=len(groups), disk_reserve_bytes=1 << 20)
        for number, shards in ((1, 1), (2, 2), (3, 3)):
            cluster.nodes[number].options["shards"] = shards
        pipe = cluster.start().pipe()
        cluster.wait_until_equal(groups)
        cluster.nodes[3].kill()
        for group in groups:
            self.append_ok(pipe, f"trimmed of {group}", group, timeout_ms=30_000)
            kept = self.append_ok(pipe, f"kept of {group}", group, timeout_ms=30_000)["index"]
            self.run_as(None, "trim", "--group", group, "--first", kept)
        cluster.nodes[3].start()
        cluster.wait_until_equal(groups)
        for group in groups:
            self.assertEqual(self.run_as(None, "read", "--group", group, "--node", 3), f"kept of {group}\n")
