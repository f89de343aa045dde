"""S68: nodes and commands where io_uring is forbidden."""

import contextlib
import glob
import os
import subprocess
import unittest

from harness.case import ProcessTest
from harness.env import BINARY, die_with_parent, seconds
from harness.no_uring import without_uring
from harness.node import Node


def has_ring(node: Node) -> bool:
    for path in glob.glob(f"/proc/{node.process.pid}/fd/*"):
        with contextlib.suppress(FileNotFoundError):
            if os.readlink(path) == "anon_inode:[io_uring]":
                return True
    return False


class NoUringTest(ProcessTest):
    def output(self, *command: str, stdin: str = "", status: int = 0) -> str:
        done = subprocess.run(command, input=stdin, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=seconds(60), preexec_fn=die_with_parent)
        self.assertEqual(done.returncode, status, f"{command}: {done.stdout}")
        return done.stdout

    def test_s68_a_mixed_cluster_loses_nothing_while_killed_nodes_change_sides(self) -> None:
        forbidden = without_uring(BINARY, self.directory)

        def choose(node: Node, ring: bool) -> None:
            node.binary, node.options["io"] = (BINARY, "uring") if ring else (forbidden, "auto")

        cluster = self.cluster(start=False, shards=2, groups=2)
        for node in cluster.nodes.values():
            choose(node, ring=node.id == 2)
        cluster.start()
        loads = [self.load(cluster, f"load{group}", group=group, producer=1 + group, rate=500) for group in (0, 1)]
        for node in cluster.nodes.values():
            self.assertEqual(has_ring(node), node.id == 2)
            for step in (node.kill, node.start):
                for load in loads:
                    load.wait_for(100)
                choose(node, ring=node.id != 2)
                step()
            self.assertEqual(has_ring(node), node.id != 2)
        self.check(cluster, groups=(0, 1))
        for node in cluster.nodes.values():
            with open(node.log_path, encoding="utf-8") as log:
                said = [line for line in log if "uses epoll" in line]
            self.assertEqual(len(said), 1, said)
            self.assertRegex(said[0], "warning .*more system calls.*not permitted; allow it")

    def test_no_command_needs_a_ring(self) -> None:
        sluice = without_uring(BINARY, self.directory, "ENOSYS")
        cluster = self.cluster(size=1, start=False)
        node = cluster.nodes[1]
        node.binary = sluice
        cluster.start()
        at = ("--cluster", node.address, "--cluster-id", cluster.name)
        self.output(sluice, "append", *at, stdin="one\n")
        self.assertIn('"ok":true', self.output(sluice, "pipe", *at, stdin='{"op":"append","data":"two"}\n'))
        for command in ("status", "health --disk-percent-max 100", "member list", "group create", "trim --group 0 --first 1"):
            self.output(sluice, *command.split(), *at)
        self.assertEqual(node.stop(), 0)
        self.output(sluice, "inspect", node.directory)
        self.output(sluice, "recover", "--accept-data-loss", "--cluster-id", cluster.name, "--data-dir", node.directory)
        node.start()
        self.output(sluice, "append", *at, stdin="three\n")
        self.assertEqual(self.output(sluice, "read", *at), "one\ntwo\nthree\n")

    def test_the_operator_can_choose(self) -> None:
        node = self.cluster(size=1, start=False).nodes[1]
        serve = node.arguments()[1:]
        said = self.output(without_uring(BINARY, self.directory), *serve, "--io", "uring", status=1)
        self.assertIn("cannot set up io_uring", self.assert_one_clear_line(said))
        said = self.output("env", "SLUICE_IO=poll", BINARY, *serve, status=1)
        self.assertIn("SLUICE_IO must be", self.assert_one_clear_line(said))
        node.options["io"] = "epoll"
        node.start()
        self.assertFalse(has_ring(node))
        self.assertEqual(node.stop(), 0)
        self.assertIn("info uses epoll", node.log())


if __name__ == "__main__":
    unittest.main()
