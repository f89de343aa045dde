"""A state with many transactional ids, and the warnings before the limits. transaction_limits_test.cc has the refusals."""

import json
import unittest
from pathlib import Path

from harness.env import wait_until
from harness.owners import OK, append_as_owner
from raw_transactions import InitProducerId, error_of
from transaction_case import A, TransactionCase


class TransactionLimitsTest(TransactionCase):
    def test_commands_for_topics_work_with_a_snapshot_that_is_mostly_ids(self):
        self.start()
        node, producer = self.nodes[1], self.producer()
        self.do(producer.add_group("g"), producer.offset("g", A, 1))
        self.write(producer, A, "kept")
        links = [self.connect(node) for _ in range(200)]
        for number, link in enumerate(links):
            link.send(*(InitProducerId(f"{number}-{turn}".ljust(1000, "x"), 1000) for turn in range(20)))
        self.assertEqual({error_of(link.receive()) for link in links for _ in range(20)}, {0})
        # The state skips these entries, but they count towards its next snapshot.
        state = self.state_group()
        self.assertEqual({append_as_owner(node, state, b"x" * 65535) for _ in range(256)}, {OK})
        wait_until(lambda: any(path.stat().st_size > 4_000_000 for path in Path(node.directory).rglob("*.snapshot")), "a snapshot", 60)
        self.do(producer.end(True))

        self.change("topic", "create", "u")
        self.change("topic", "configure", "u", "--set", "retention.ms=5000")
        self.assertEqual([topic["name"] for topic in json.loads(self.tool("topic", "list", "--json"))["topics"]], ["t", "u"])
        self.assertEqual(self.stable_offset("g", A), 1)
        self.assertRegex(self.tool("topic", "describe", "t"), r"(?m)^g\b")
        self.restart(node)
        self.do(producer.end(True))
        self.assertEqual(self.settled(A), ["kept"])

    def test_health_warns_of_a_partition_with_many_new_producers(self):
        def health():
            done = self.sluice("health", "--cluster", self.nodes[1].address, check=None)
            return done.returncode == 0 and (done.stdout + done.stderr).decode()

        self.start(before=lambda: self.nodes[1].options.update({"producers-max": 2}))
        for number in range(17):
            self.produce("t", [number], idempotent=True)
        wait_until(lambda: "remembers 20: raise --producers-max" in (health() or ""), "health warns, and its status stays 0")


if __name__ == "__main__":
    unittest.main()
