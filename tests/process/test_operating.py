"""Variants of the procedures that test_operating_page.py follows."""

import shutil
import time
import unittest

from harness.case import ProcessTest
from harness.env import free_port


class OperatingTest(ProcessTest):
    def restart(self, node):
        self.assertEqual(node.stop(), 0)
        node.start()

    def test_a_node_moves_to_another_address(self):
        cluster = self.cluster()
        pipe = cluster.pipe()
        for i in range(50):
            self.append_ok(pipe, f"before {i}", timeout_ms=15_000)
        moved = cluster.nodes[2]
        self.assertEqual(moved.stop(), 0)
        # With a producer: the client sends again what it had sent to the node that is gone.
        self.append_ok(pipe, "without it", producer=9, sequence=1, timeout_ms=15_000)

        new_directory = moved.directory + "-moved"
        shutil.copytree(moved.directory, new_directory)
        shutil.rmtree(moved.directory)
        port = free_port()
        moved.directory, moved.port, moved.address = new_directory, port, f"127.0.0.1:{port}"
        peers = [f"{i}={node.address}" for i, node in cluster.nodes.items()]
        moved.options.update({"data-dir": new_directory, "listen": moved.address, "peer": peers})
        moved.start()
        for node_id in (1, 3):
            cluster.nodes[node_id].options["peer"] = peers
            self.restart(cluster.nodes[node_id])

        pipe = cluster.pipe()  # with the new list of addresses
        cluster._control = pipe
        cluster.wait_until_equal()
        cluster.nodes[1].kill()  # the moved node is now needed for a majority
        self.append_ok(pipe, "after the move", producer=9, sequence=2, timeout_ms=15_000)
        cluster.nodes[1].start()
        self.check(cluster)

    def test_entries_are_deleted_by_their_age(self):
        cluster = self.cluster(size=1)
        pipe = cluster.pipe()
        to_cluster = ("--cluster", cluster.addresses()[0], "--cluster-id", cluster.name)
        self.append_ok(pipe, "old")
        self.append_ok(pipe, "old too")
        time.sleep(2)
        between = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime())
        time.sleep(2)
        last = self.append_ok(pipe, "new")["index"]
        for _ in range(2):
            self.sluice("trim", "--group=0", "--before", "1h", *to_cluster, check=0)
            read = self.sluice("read", "--since", between, *to_cluster, check=0)
            self.assertEqual(read.stdout, b"new\n")
            self.sluice("trim", "--group=0", "--before", between, *to_cluster, check=0)
        self.assertEqual(cluster.group_status()[1]["first_index"], last)
        self.assertIn(b"say what to delete", self.sluice("trim", "--group=0", *to_cluster, check=2).stderr)
        self.assertIn(b"--group is missing", self.sluice("trim", "--before", "1h", *to_cluster, check=2).stderr)
        self.assertIn(b"is no time", self.sluice("read", "--since", "soon", *to_cluster,
                                                 check=2).stderr)


if __name__ == "__main__":
    unittest.main()
