"""The section "Redis" of docs/operating/upgrade.md."""

import shutil
import sys
from pathlib import Path

from releases import TODAY, ReleaseCase, wait_until  # first: it finds the harness

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "redis"))  # tests/process has a test_repair.py too

from redis_case import SERVER, RedisCase  # noqa: E402
from redis_nodes import ask_own  # noqa: E402
from test_repair import BAD_WRITE  # noqa: E402


class RedisRepairTest(RedisCase, ReleaseCase):
    def restart_with(self, node, program):
        """Returns when its Redis has the write that fails in the log."""
        self.assertEqual(node.stop(), 0)
        node.binary = program
        node.spawn()  # The report of a Redis that ends can hide the line for which start() waits.
        wait_until(lambda: ask_own(node, "GET", "b") == "1", f"node {node.id} has the primary's data", 90)
        self.wait_until_up(node)

    def test_a_primary_of_0_3_0_repairs_newer_followers_and_a_node_goes_back(self):
        old = self.release("0.3.0")
        if not shutil.which(SERVER):
            self.skipTest(f"needs {SERVER}")
        self.redis_cluster(start=False)
        for node in self.nodes.values():
            node.binary = old
        self.start_nodes()
        primary = self.primary()
        first, second = self.others(primary)
        self.connect(primary).pipeline(("SET", "before", 1), BAD_WRITE, ("SET", "after", 1))

        self.restart_with(first, TODAY)
        self.assertEqual(self.metric(first, "repairs_total"), 1)
        for node in second, primary:
            self.restart_with(node, TODAY)

        def is_compared():
            self.ask(first, "INCR", "rounds")
            return all(self.metric(node, "comparisons_total") for node in self.nodes.values())
        wait_until(is_compared, "the nodes compare their data", 60, 0.1)

        self.restart_with(first, old)  # Its log has notes now.
        self.transfer(first)
        self.assertEqual(self.ask(second, "MGET", "before", "b", "after"), ["1", "1", "1"])
        self.assert_equal_digests()
