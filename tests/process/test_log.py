"""What a node writes about itself, and how it takes the signals of a terminal."""

import json
import os
import pty
import re
import resource
import signal
import subprocess
import unittest

from harness.case import ProcessTest
from harness.env import BINARY, die_with_parent, seconds, wait_until
from harness.pipe import Pipe


class LogTest(ProcessTest):
    def test_each_change_of_a_cluster_is_a_line(self):
        """One cluster for all of it: elections, lost and found nodes, health, signals, the end."""
        cluster = self.cluster(groups=4, start=False)
        cluster.nodes[2].options["log-format"] = "json"
        cluster.nodes[1].options["listen"] = f"localhost:{cluster.nodes[1].port}"
        cluster.start()
        cluster.wait_until_equal(range(4))
        first, reader, last = cluster.nodes.values()

        def says(node, text):
            wait_until(lambda: text in node.log(), f"node {node.id} says {text!r}", 20)

        says(first, f"the other nodes reach it at {first.address}")
        says(first, "leads in term")
        says(first, f"node 3 ({last.address}) is connected")
        says(reader, '"event":"leader"')
        events = [json.loads(line) for line in reader.log().splitlines() if line.startswith("{")]
        for event in events:
            self.assertLessEqual({"time", "level", "event", "message"}, set(event))

        health = ["health", "--cluster", first.address]
        wait_until(lambda: self.sluice(*health).returncode == 0, "the cluster is healthy", 20)

        last.kill()
        says(first, f"lost the connection to node 3 ({last.address})")
        # Its groups have no leader for a moment, and the cluster is said to serve again after that.
        degraded = wait_until(lambda: (done := self.sluice(*health)).returncode == 3 and done, "a node is missing", 20)
        self.assertIn(b"is not reachable", degraded.stdout)
        last.start()
        says(first, f"node 3 ({last.address}) is connected after")

        # A stranger that comes again and again is a few lines, not a flood.
        for _ in range(15):
            self.sluice("status", "--cluster", first.address, "--cluster-id", "another")
        says(first, "refused a connection")
        self.assertLess(first.log().count("refused a connection"), 9, first.log())

        self.assertEqual(reader.stop(), 0)
        self.assertEqual(last.stop(), 0)
        says(first, "no leader for")
        self.sluice(*health, check=1)
        self.assertEqual(first.stop(), 0)
        self.assertIn("stopped after", first.log())

    def lone_node(self, prepare, *arguments, **streams):
        """In a session of its own, as a service or a login has it."""
        return subprocess.Popen(
            [BINARY, "serve", "--node-id=1", "--cluster-id=t", "--listen=127.0.0.1:0",
             "--peer=1=127.0.0.1:0", "--data-dir", os.path.join(self.directory, "node"),
             "--segment-bytes=1MiB", "--batch-bytes-max=64KiB", *arguments],
            start_new_session=True, preexec_fn=lambda: (die_with_parent(), prepare()), **streams)

    def test_a_hangup_stops_a_node_in_a_terminal_and_no_service(self):
        controller, terminal = pty.openpty()

        def take_terminal():
            os.close(os.open(os.ttyname(0), os.O_RDWR))  # the first that a session opens is its own

        node = self.lone_node(take_terminal, stdin=terminal, stdout=terminal, stderr=terminal)
        os.close(terminal)
        seen = b""
        while b"listens on" not in seen:
            seen += os.read(controller, 4096)
        os.close(controller)
        self.assertEqual(node.wait(seconds(20)), 0)

        node = self.lone_node(lambda: None, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.DEVNULL)
        with node.stdout:
            self.assertIn(b"listens on", node.stdout.readline())
            node.send_signal(signal.SIGHUP)
            with self.assertRaises(subprocess.TimeoutExpired):
                node.wait(0.5)
            node.send_signal(signal.SIGTERM)
            self.assertEqual(node.wait(seconds(20)), 0)

    def test_s67_clients_leave_the_log_the_files_that_it_needs(self):
        def few_files():
            resource.setrlimit(resource.RLIMIT_NOFILE, (40, 40))

        log_path = os.path.join(self.directory, "log")
        with open(log_path, "wb") as log:
            node = self.lone_node(few_files, "--shards=1", stdin=subprocess.DEVNULL, stdout=log,
                                  stderr=log)
        self.addCleanup(node.wait, seconds(20))
        self.addCleanup(node.kill)

        def said():
            with open(log_path) as file:
                return file.read()
        wait_until(lambda: "listens on" in said(), "the node listens")
        wait_until(lambda: "this process may open 40 files" in said(), "it says its limit")
        address = re.search(r"listens on ([^ ,]+)", said()).group(1)
        producer = Pipe([address], log_path, "--cluster-id", "t")
        self.addCleanup(producer.destroy)
        self.append_ok(producer, "first", timeout_ms=15_000)

        for _ in range(30):
            follower = subprocess.Popen([BINARY, "read", "--cluster", address, "--follow"],
                                        stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                                        preexec_fn=die_with_parent)
            self.addCleanup(follower.wait, seconds(20))
            self.addCleanup(follower.kill)
        wait_until(lambda: "refused a connection" in said(), "there are too many clients")
        for _ in range(100):  # 6 MB: again and again a new segment
            self.append_ok(producer, "x" * 60_000, timeout_ms=15_000)


if __name__ == "__main__":
    unittest.main()
