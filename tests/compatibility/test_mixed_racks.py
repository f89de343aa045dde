"""Fetches from followers and leader epochs, in a cluster that is upgraded from release 0.4.0."""

import os
import sys

from releases import TODAY, ReleaseCase, wait_until  # first: it finds the harness

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "kafka"))

from client_process import INSTALLED  # noqa: E402
from test_leader_epochs import EpochsCase, epoch_at  # noqa: E402
from test_racks import RacksCase, give_zones, values  # noqa: E402


class MixedRacksTest(RacksCase, EpochsCase, ReleaseCase):
    def switch(self, node):
        self.assertEqual(node.stop(), 0)
        node.binary = TODAY
        node.start()
        self.wait_for_brokers(node, 3)

    def test_nodes_of_0_4_0_get_no_consumers_and_epochs_wait_for_the_upgrade(self):
        cluster = self.kafka_cluster(start=False, shards=1, no_spread_leaders=None)
        give_zones(self.nodes)
        self.found(cluster, self.release("0.4.0"))
        for node in self.nodes.values():
            self.wait_for_brokers(node, 3)
        self.change("topic", "create", "t", "--topic-format=new", "--timeout-ms=60000")
        current = INSTALLED / "confluent/bin/python"
        reader = self.start_reader("librdkafka", current if current.exists() else sys.executable, {"client.rack": "zone2"})
        written = []

        def write(value):
            self.produce("t", value, idempotent=True)
            written.append(value)
            self.expect(reader, (0, written))

        write("a")
        for number in 1, 2:
            self.switch(self.nodes[number])
        first = self.nodes[1]

        def routes():
            self.transfer("t", first)
            return self.fetch_at(first, "zone2", 0).replica == 2 and self.fetch_at(first, "zone3", 0)

        wait_until(lambda: self.ask_once(first, lambda client: client.metadata(["t"]).topics[0][3][0][4].count(3)), "node 3 is in sync", 60)
        self.assertEqual(wait_until(routes, "zone 2 has its follower", 60).replica, -1)
        self.assertEqual(values(self.served(self.nodes[2], 0, values)), ["a"])
        write("b")
        self.switch(self.nodes[3])
        self.assertEqual([self.ask_once(node, epoch_at) for node in self.nodes.values()], [-1] * 3)
        write("c")
        self.back_up()

        addresses = ",".join(cluster.addresses())
        wait_until(lambda: self.sluice("upgrade", "--strict", "--cluster", addresses, "--cluster-id", cluster.name).returncode == 0,
                   "it is upgraded", 60)
        self.assertEqual(self.epoch(), 1)
        for value, node in zip("def", self.nodes.values()):
            self.transfer("t", node)
            write(value)

        reader.kill()
        self.restore(self.store, "restored")
        self.assertEqual(self.end_of(1, self.epoch(above=1)), (0, 3), "the backup is from before the upgrade")
