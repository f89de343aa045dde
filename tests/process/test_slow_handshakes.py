"""TLS handshakes that wait for each other take longer than the first limits of both sides, each time."""

from harness.env import free_port, wait_until
from harness.secure_case import SecureCase
from harness.slow_link import LateLink

WAIT_S = 5.5  # At first a node dials for 2 s, a client for 3 s, and a node waits 5 s for a hello.


class SlowHandshakesTest(SecureCase):
    def behind_a_queue(self, node):
        """An address of the node."""
        port = free_port()
        self.addCleanup(LateLink(port, node.port, WAIT_S).close)
        return f"127.0.0.1:{port}"

    def test_nodes_connect_in_the_end(self):
        cluster = self.cluster(size=2, start=False)
        peers = [f"{node.id}={self.behind_a_queue(node)}" for node in cluster.nodes.values()]
        for node in cluster.nodes.values():
            node.options |= {"tls-dir": self.tls / f"node-{node.id}", "peer": peers}
        cluster.start()
        for node in cluster.nodes.values():
            wait_until(lambda: ") is connected" in node.log(), f"node {node.id} has reached the other one", 60)

    def test_a_client_connects_in_the_end(self):
        cluster = self.secure_cluster()
        self.sluice("append", "--cluster", self.behind_a_queue(cluster.nodes[1]), "--cluster-id", cluster.name,
                    "--tls-dir", self.operator, "--timeout-ms", 60_000, stdin=b"entry\n", timeout_s=90, check=0)
        self.assertEqual(self.admin("read"), "entry\n")
