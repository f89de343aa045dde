"""The hold of `sluice redis import --from`, which release 0.3.0 would misread, waits for `sluice upgrade`."""

import subprocess

from releases import TODAY, ReleaseCase, die_with_parent, seconds, wait_until  # first: it finds the harness
from harness.env import free_port


class RedisImportTest(ReleaseCase):
    def test_a_cluster_of_0_3_0_takes_it_only_after_the_upgrade(self):
        old = self.release("0.3.0")
        cluster = self.cluster_of(old, size=1, groups=2)
        cluster.wait_for_leader()
        node, named = cluster.nodes[1], ("--cluster-id", cluster.name)
        self.assertEqual(node.stop(), 0)
        node.binary, node.command, node.options["redis-listen"] = TODAY, "redis", "127.0.0.1:0"
        node.start()
        node.wait_for_log("is the primary")
        # Nothing listens at the source's port, so that is the next complaint.
        words = "redis", "import", "--from", f"127.0.0.1:{free_port()}", "--cut-over-file", f"{self.directory}/cut-over", *named
        self.assertIn("sluice upgrade", self.command(TODAY, cluster, *words, status=1).stderr)
        wait_until(lambda: "redis_import" in self.sluice("upgrade", "--cluster", node.address, *named).stdout.decode(), "it is active")
        self.assertIn("cannot be reached: Connection refused", self.command(TODAY, cluster, *words, status=1).stderr)
        self.assertEqual(node.stop(), 0)
        node.binary, node.command = old, "serve"
        del node.options["redis-listen"]
        refused = subprocess.run(node.arguments(), capture_output=True, timeout=seconds(30), preexec_fn=die_with_parent)
        self.assertEqual(refused.returncode, 1, refused.stderr)
