"""Only nodes with a listener lead partitions."""

import unittest

from harness.node import STEADY
from kafka_case import KafkaCase

ONCE = "-X", "enable.idempotence=true"  # also if the leader changes


class ClaimsTest(KafkaCase):
    def test_a_node_without_a_listener_votes_and_keeps_no_partition(self):
        cluster = self.kafka_cluster(start=False, batch_bytes_max="2MiB", **STEADY)  # the third node could win an election
        first, second, third = self.nodes.values()
        del third.options["kafka"]
        cluster.start()
        self.wait_for_brokers(first, 2)
        self.create_topic("orders", 6)
        self.kcat("-P", "-t", "orders", *ONCE, stdin=b"one\n")
        self.tool("leader", "transfer", "--group", self.group_of("orders"), "--to", third.id, "--cluster-id", cluster.name,
                  "--timeout-ms", 500, check=1)
        second.kill()
        for partition in range(6):
            self.assertIs(self.leader("orders", partition), first)
            self.kcat("-P", "-t", "orders", "-p", partition, *ONCE, stdin=b"two\n")
        first.kill()
        second.start()  # only the third node has all records, so it wins the elections
        self.assertEqual({self.leader("orders", partition).id for partition in range(6)}, {second.id})
        self.assertEqual(sorted(self.consume("orders")), ["one"] + 6 * ["two"])


if __name__ == "__main__":
    unittest.main()
