"""`sluice health` and the conditions of listeners beside a release that has none."""

import json
import subprocess

from releases import TODAY, ReleaseCase, wait_until

from harness.env import free_port  # `releases` has set the path


class MixedHealthTest(ReleaseCase):
    def health(self, program, cluster):
        """Returns its JSON if the status is 0."""
        done = subprocess.run([program, "health", "--json", "--disk-percent-max=101", "--cluster", ",".join(cluster.addresses())],
                              capture_output=True, timeout=90)
        return done.returncode == 0 and json.loads(done.stdout)

    def test_both_programs_call_listeners_of_0_3_0_and_of_today_healthy(self):
        old, cluster = self.release("0.3.0"), self.cluster(start=False)
        for node in cluster.nodes.values():
            node.options["kafka"] = f"127.0.0.1:{free_port()}"
        self.found(cluster, old)
        self.assertNotIn("listeners", wait_until(lambda: self.health(TODAY, cluster), "the old nodes are healthy", 60))
        for node in cluster.nodes.values():
            self.assertEqual(node.stop(), 0)
            node.binary = TODAY
            node.start()

            def with_its_report():  # A listener starts after its node.
                listeners = (self.health(TODAY, cluster) or {}).get("listeners", [])
                return any(one["node_id"] == node.id for one in listeners) and listeners
            listeners = wait_until(with_its_report, f"the mixed cluster is healthy, and node {node.id} reports its listener", 60)
            self.assertEqual([(one["node_id"], one["serves"]) for one in listeners], [(i + 1, True) for i in range(node.id)])
            wait_until(lambda: self.health(old, cluster), "the old program agrees", 60)
