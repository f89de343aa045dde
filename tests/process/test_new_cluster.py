"""A new cluster activates its features a moment after its start. Nobody must notice that moment."""

import socket
import unittest

from harness.env import seconds, wait_until
from harness.faults import with_faults
from harness.frames import example, receive_frame
from harness.secure_case import SecureCase

READ_REPLY = 7


class NewClusterTest(SecureCase):
    def start_slowly(self, **options):
        """The activation begins at a tick, and needs two renames."""
        cluster = self.cluster(1, start=False, **options)
        (with_faults(cluster.nodes[1]) / "renames_are_slow").touch()
        return cluster.start()

    def test_the_offsets_group_can_be_made_at_once(self):
        self.start_slowly()
        self.run_as(None, "consumer", "init")

    def test_a_user_can_be_added_at_once(self):
        self.start_slowly(tls_dir=self.tls / "node-1")
        self.admin("user", "add", "shop")
        self.assertIn("shop", self.users())

    def test_a_node_that_is_stopped_at_once_needs_no_upgrade(self):
        node = self.start_slowly().nodes[1]
        self.assertEqual(node.stop(), 0)
        node.start()
        formats = self.clusters[0].control.status(1, timeout_ms=15_000)["formats"]
        self.assertEqual(formats["active"], formats["possible"])

    def test_a_client_that_knows_no_identities_gets_only_its_answers(self):
        cluster = self.cluster(start=False)
        cluster.nodes[1].start()
        with socket.create_connection(("127.0.0.1", cluster.nodes[1].port), seconds(20)) as connection:
            connection.sendall(example("hello-reader"))
            receive_frame(connection)
            for number in 2, 3:
                cluster.nodes[number].start()
            wait_until(cluster.nodes[1].has_stored_features, "the cluster is founded")
            connection.sendall(example("read"))
            self.assertEqual(receive_frame(connection)[5], READ_REPLY)


if __name__ == "__main__":
    unittest.main()
