"""min.insync.replicas above a majority (docs/kafka/topic-options.md)."""

import unittest

from harness.env import wait_until
from kafka_case import KafkaCase
from raw_client import LATEST, batch, produce_request

FEW_REPLICAS, FEW_COPIES = 19, 20


class CopiesTest(KafkaCase):
    def start(self):
        """Returns a connection to the leader of `three`, and a follower."""
        self.kafka_cluster(3, shards=2, no_spread_leaders=None)
        self.create_topic("three", min_insync_replicas=3)
        leader = self.leader("three")
        client = self.connect(leader)
        wait_until(lambda: client.produce("three", batch([b"first"])).error == 0, "all replicas are in sync")
        return client, next(node for node in self.nodes.values() if node is not leader)

    def test_a_write_is_refused_while_a_replica_is_down(self):
        client, follower = self.start()
        self.create_topic("two", min_insync_replicas=2)
        lines = [str(number) for number in range(2000)]
        self.kcat("-P", "-t", "three", "-Xenable.idempotence=true", "-Xbatch.num.messages=20", stdin="\n".join(lines).encode())
        self.assertEqual(self.consume("three"), ["first", *lines])
        follower.kill()

        def error():
            code = client.produce("three", batch([b"x"])).error
            self.assertIn(code, (FEW_REPLICAS, FEW_COPIES))
            return code

        wait_until(lambda: error() == FEW_REPLICAS, "the leader knows it")
        end = client.offset("three", LATEST)
        self.assertEqual(client.produce("three", batch([b"x"]), acks=1).error, FEW_REPLICAS)
        self.assertEqual(client.produce("three", batch([b"x"], 7, 0, 0)).error, FEW_REPLICAS)
        self.assertIn(b"in-sync replicas", self.kcat("-P", "-t", "three", "-Xretries=0", stdin=b"x\n", check=1).stderr)
        self.assertEqual(client.offset("three", LATEST), end)
        client.send(produce_request("three", batch([b"without a promise"]), acks=0))
        wait_until(lambda: client.offset("three", LATEST) == end + 1, "it is stored")
        self.leader("two")
        self.kcat("-P", "-t", "two", stdin=b"x\n")

        follower.start()
        wait_until(lambda: client.produce("three", batch([b"again"], 7, 0, 0)).error == 0, "the replica is back", 60)
        self.assertEqual(self.consume("three")[-2:], ["without a promise", "again"])

    def test_a_silent_replica_keeps_a_batch_and_its_retry_from_being_acknowledged(self):
        client, follower = self.start()
        self.assertEqual(client.produce("three", batch([b"a"], 7, 0, 0)).error, 0)
        late = batch([b"b"], 7, 0, 1)
        follower.pause()
        self.assertEqual([client.produce("three", late).error for _ in range(2)], [FEW_COPIES, FEW_REPLICAS])
        follower.resume()
        wait_until(lambda: client.produce("three", late).error == 0, "the replica has caught up", 60)
        self.assertEqual(self.consume("three"), ["first", "a", "b"])

    def test_more_copies_than_replicas_refuse_each_write_until_the_option_is_lowered(self):
        node = self.kafka_cluster(1).nodes[1]
        self.create_topic("t", min_insync_replicas=2)
        client = self.connect(node)
        self.assertEqual(client.produce("t", batch([b"x"])).error, FEW_REPLICAS)
        node.wait_for_log("so each write is refused")
        append = "append", "--topic", "t", "--cluster", node.address
        self.assertIn(b"min.insync.replicas=2", self.sluice(*append, stdin=b"x\n", check=1).stderr)
        self.tool("topic", "configure", "t", "--set=min.insync.replicas=1", "--cluster-id", self.kafka.name)
        self.sluice(*append, stdin=b"one\n", check=0)
        wait_until(lambda: client.produce("t", batch([b"two"])).error == 0, "the listener knows the option")
        self.assertEqual(self.consume("t"), ["one", "two"])


if __name__ == "__main__":
    unittest.main()
