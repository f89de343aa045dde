"""The warning and the metric that depend on the fsync policy follow the cluster's setting."""

from etcd_case import EtcdCase
from harness.env import wait_until
from harness.metrics import scrape

WARNING = "a power failure can give the same revisions"
FLUSHES = "etcd_disk_wal_fsync_duration_seconds_count"


class FsyncTest(EtcdCase):
    def test_the_store_is_weak_only_by_the_option_of_its_node(self):
        node = self.etcd_cluster(1, fsync="never").nodes[1]

        def config(*arguments):
            self.sluice("config", *arguments, "--cluster", node.address, "--cluster-id", self.etcd.name, check=0)

        self.assertEqual(node.log().count(WARNING), 1)
        self.assertNotIn(FLUSHES, scrape(node.endpoint))
        config("set", "fsync=always")
        self.assertIn(FLUSHES, scrape(node.endpoint))
        config("set", "fsync=never")
        self.assertNotIn(FLUSHES, scrape(node.endpoint))
        node.kill()
        self.restart(node)
        self.assertEqual(node.log().count(WARNING), 1)
        config("unset", "fsync")
        wait_until(lambda: node.log().count(WARNING) == 2, "it warns again")
