"""The store after `sluice recover`, which keeps the name of the cluster and can lose acknowledged writes."""

from etcd_api import Code
from etcd_case import GROUP, EtcdCase


class RecoverTest(EtcdCase):
    def test_a_recovered_store_starts_far_above_the_lost_revisions(self):
        survivor, *others = self.etcd_cluster(3).nodes.values()
        self.connect(survivor).Put(key=b"kept", value=b"1")
        self.etcd.wait_until_equal((0, GROUP))
        survivor.stop()
        self.wait_until_serving(others[0])
        seen = self.connect(others[0]).Put(key=b"lost").header.revision
        for node in others:
            node.kill()

        own = [f"--{key}={survivor.options[key]}" for key in ("cluster-id", "data-dir", "segment-bytes")]
        self.sluice("recover", "--accept-data-loss", *own, check=0, timeout_s=90)
        self.restart(survivor)
        client = self.connect(survivor)
        revision = client.revision()
        self.assertGreater(revision, seen + 10**9 - 10)
        self.assertLess(revision, 10**14, "Lua's clients keep 14 digits")
        self.assertEqual((client.get(b"kept"), client.get(b"lost")), (b"1", None))
        self.assert_fails(Code.OUT_OF_RANGE, "compacted", client.Range, key=b"lost", revision=seen)

        survivor.kill()
        self.restart(survivor)
        joined = self.join()
        self.wait_until_serving(joined)
        self.assertEqual(self.connect(joined).revision(), revision, "a restart and a new node are no recovery")
