"""Commands whose only address is that of a node which takes connections, but answers late."""

import json
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace

from harness.env import wait_until
from harness.secure_case import SecureCase


def waiting_connections(node):
    """The length of the queue of its port."""
    with open("/proc/net/tcp") as file:
        rows = [line.split() for line in file]
    return max((int(row[4].split(":")[1], 16) for row in rows if row[1].endswith(f":{node.port:04X}") and row[3] == "0A"), default=0)


class BusyNodesTest(SecureCase):
    def ask(self, node, *command, timeout_ms=600_000, check=0):
        return self.sluice(*command, "--cluster", f"127.0.0.1:{node.port}", "--timeout-ms", timeout_ms, timeout_s=60, check=check)

    def answer_after(self, dials, node, *command):
        """The node stands still until the command has dialled so often."""
        node.pause()
        before = waiting_connections(node)
        with ThreadPoolExecutor() as pool:
            done = pool.submit(self.ask, node, *command)
            try:
                wait_until(lambda: done.done() or waiting_connections(node) >= before + dials, f"{dials} dials")
            finally:
                node.resume()
            return done.result().stdout

    def test_commands_wait_for_a_node_that_answers_late(self):
        cluster = self.cluster(1)
        self.append_ok(cluster.control, "one")
        node = cluster.nodes[1]
        self.assertEqual([row["group"] for row in json.loads(self.answer_after(6, node, "group", "list", "--json"))], [0])
        self.assertEqual(self.answer_after(2, node, "read"), b"one\n")
        self.assertEqual(self.answer_after(2, node, "read", "--node", 1), b"one\n")

    def test_the_wait_covers_a_late_handshake_of_tls(self):
        cluster = self.secure_cluster()
        self.append_ok(cluster.control, "one")
        self.assertEqual(self.answer_after(2, cluster.nodes[1], "read", "--tls-dir", self.operator), b"one\n")

    def test_a_node_that_ends_a_late_handshake_itself_is_dialled_again(self):
        with ThreadPoolExecutor() as pool, socket.create_server(("127.0.0.1", 0)) as server:
            server.settimeout(30)
            done = pool.submit(self.ask, SimpleNamespace(port=server.getsockname()[1]), "read", "--tls-dir", self.operator, check=1)
            for _ in range(2):
                with server.accept()[0]:
                    time.sleep(1.2)  # this node's limit; the client's is 3 s
        self.assertIn(b"no node can be reached", done.result().stderr)

    def test_a_late_answer_leads_to_the_other_members_too(self):
        cluster = self.cluster(1)
        learner = cluster.join()
        learner.kill()  # It would dial as well.
        self.assertIn(f"127.0.0.1:{learner.port}".encode(), self.answer_after(2, cluster.nodes[1], "status", "--json"))

    def test_the_wait_ends_with_the_time_out_and_a_closed_port_gets_none(self):
        node = self.cluster(1).nodes[1]
        node.pause()
        for command, timeout_ms in (("status", 200), ("read", 1500)):
            self.assertIn(b"no node can be reached", self.ask(node, command, timeout_ms=timeout_ms, check=1).stderr)
        node.kill_and_settle()
        for command in ("status", "read"):
            self.assertIn(b"no node can be reached", self.ask(node, command, check=1).stderr)
