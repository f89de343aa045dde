"""A new cluster activates its features a moment after its start. Nobody must notice that moment."""

import unittest

from harness.faults import with_faults
from harness.secure_case import SecureCase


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
        formats = self.clusters[0].control.status(1)["formats"]
        self.assertEqual(formats["active"], formats["possible"])


if __name__ == "__main__":
    unittest.main()
