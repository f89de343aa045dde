"""Nodes of `sluice redis` forward clients to a primary of another release."""

import shutil
import sys
from pathlib import Path

from releases import ReleaseCase  # first: it finds the harness

sys.path.append(str(Path(__file__).resolve().parents[1] / "redis"))

from redis_case import SERVER, RedisCase  # noqa: E402


class RedisForwardingTest(RedisCase, ReleaseCase):
    def test_nodes_of_0_3_0_and_new_ones_forward_to_each_other(self):
        program = self.release("0.3.0")
        if not shutil.which(SERVER):
            self.skipTest(f"needs {SERVER}")
        self.redis_cluster(start=False)
        old, new, other = self.nodes.values()
        old.binary = program
        self.start_nodes()
        for count, primary in enumerate((old, new, old, other)):
            self.transfer(primary)
            for node in self.nodes.values():
                self.assertEqual(self.connect(node).ask("INCR", f"n{node.id}"), count + 1)
        self.assert_equal_digests()
