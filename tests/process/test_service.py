"""What a node tells its service manager. The test takes the manager's place."""

import collections
import ctypes
import os
import re
import shutil
import socket
import tomllib
import unittest
from pathlib import Path
from unittest import mock

from harness import page
from harness.case import ProcessTest
from harness.env import free_port, seconds, wait_until
from harness.node import DEFAULT_OPTIONS, Node

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT, WAIT_FOR_THREADS = 17, 0x4206, 0x4207, 0x4000_0000


class ServiceTest(ProcessTest):
    def spawn(self, node: Node, **environment: str) -> socket.socket:
        manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        manager.bind("")  # the kernel chooses an abstract name
        manager.settimeout(seconds(30))
        with mock.patch.dict(os.environ, NOTIFY_SOCKET="@" + manager.getsockname()[1:].decode(), **environment):
            node.spawn()
        self.assertRegex(manager.recv(999), b"^STATUS=")
        return manager

    def test_a_node_is_ready_when_its_log_is_open_and_needs_no_other_node_for_it(self) -> None:
        node = self.cluster(start=False).nodes[1]
        manager = self.spawn(node)
        self.assertRegex(manager.recv(999), b"^READY=1\nSTATUS=node 1")
        socket.create_connection(("127.0.0.1", node.port)).close()
        self.assertEqual(node.stop(), 0)
        self.assertRegex(manager.recv(999), b"^STOPPING=1")

        for path in Path(node.directory).glob("identity.*"):
            path.write_text("damaged")
        manager = self.spawn(node)
        self.assertEqual(node.process.wait(seconds(30)), 1)
        manager.setblocking(False)
        self.assertRaises(BlockingIOError, manager.recv, 999)

    def test_a_node_gets_ready_with_the_file_of_the_page(self) -> None:
        self.check_files_of("Start the service", ["sluice"])

    def test_etcd_and_redis_get_ready_with_the_files_of_the_page(self) -> None:
        self.check_files_of("Services for etcd's API and Redis", ["etcd", "redis"])

    def test_kafka_gets_ready_with_the_file_of_the_page(self) -> None:
        self.check_files_of("A service for Kafka's clients", ["kafka"])

    def check_files_of(self, section: str, commands: list[str]) -> None:
        text = page.sections("docs/start/install.md")[section]
        files = dict(re.findall(r"/etc/sluice/(\w+)\.toml <<END\n(.*?)END", text, re.DOTALL))
        self.assertEqual(list(files), commands)
        for command, config in files.items():
            ports = collections.defaultdict(free_port)
            path = Path(self.directory, f"{command}.toml")
            config = re.sub(r'(seeds = \["[^"]*").*', r"\1]", config)  # one machine
            path.write_text(re.sub(r"[\d.]+:\d+", lambda found: f"127.0.0.1:{ports[found[0]]}", config)
                            .replace("/var/lib", self.directory).replace("/etc/sluice", self.directory))
            self.sluice("tls", "init", "--dir", f"{path}.tls", "--host", "127.0.0.1", check=0)
            options = tomllib.loads(path.read_text())["serve"]
            shutil.copytree(f"{path}.tls/node-1", options["tls-dir"])
            node = Node(1, 0, "", f"{path}.log", {**DEFAULT_OPTIONS, "segment-bytes": "12MiB", "config": path})
            node.command = command.replace("sluice", "serve")
            manager = self.spawn(node)
            self.sluice("init", "--cluster", options["listen"], "--cluster-id", options["cluster-id"], "--tls-dir", options["tls-dir"],
                        check=0, timeout_s=90)
            self.assertEqual(manager.recv(999), b"STATUS=reads its log")
            self.assertRegex(manager.recv(999), b"^READY=1", node.log())
            self.assertEqual(node.stop(), 0, node.log())

    def test_the_watchdog_hears_nothing_while_one_thread_hangs(self) -> None:
        node = self.cluster(start=False, shards=2).nodes[1]
        manager = self.spawn(node, WATCHDOG_USEC="80000")
        self.assertRegex(manager.recv(999), b"^READY=1")
        self.assertEqual({manager.recv(999) for _ in range(5)}, {b"WATCHDOG=1"})
        thread, = wait_until(lambda: len(found := node.threads_named("shard-1")) == 1 and found, "one thread is shard 1")
        ptrace = ctypes.CDLL(None).ptrace
        if ptrace(PTRACE_SEIZE, thread, None, None) != 0:
            self.skipTest("this process may not trace its child")
        try:
            ptrace(PTRACE_INTERRUPT, thread, None, None)
            os.waitpid(thread, WAIT_FOR_THREADS)
            manager.settimeout(1)  # fifty signs of life
            with self.assertRaises(TimeoutError):
                for _ in range(1000):  # more than the socket holds from before
                    manager.recv(999)
        finally:
            ptrace(PTRACE_DETACH, thread, None, None)
        manager.settimeout(seconds(30))
        self.assertEqual(manager.recv(999), b"WATCHDOG=1")


if __name__ == "__main__":
    unittest.main()
