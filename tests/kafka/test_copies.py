"""min.insync.replicas above a majority (docs/kafka/topic-options.md)."""

import unittest

from harness.env import wait_until
from kafka_case import KafkaCase
from raw_client import LATEST, batch, produce_request
from raw_transactions import READ_COMMITTED, READ_UNCOMMITTED, end_of
from transaction_case import A, TransactionCase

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

    def test_native_appends_and_their_retries_wait_for_the_copies_too(self):
        _, follower = self.start()
        pipe, group = self.kafka.pipe("--timeout-ms=8000"), self.group_of("three")

        def append(sequence):
            return pipe.ask({"op": "append", "group": group, "data": f"n{sequence}", "producer": 9, "sequence": sequence})

        self.assertTrue(append(1)["ok"])
        self.sluice("append", "--topic", "three", "--cluster", follower.address, stdin=b"record\n", check=0)
        follower.pause()
        self.assertFalse(append(2)["ok"])
        self.assertFalse(append(2)["ok"], "a retry of a committed entry")
        follower.resume()
        wait_until(lambda: append(2)["ok"], "the replica has caught up", 60)
        follower.kill()
        self.assertFalse(append(3)["ok"])
        self.tool("topic", "configure", "three", "--set=min.insync.replicas=2", "--cluster-id", self.kafka.name)
        self.assertTrue(append(3)["ok"])
        self.assertEqual(self.consume("three"), ["first", "n1", "record", "n2", "n3"])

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


class MarkerCopiesTest(TransactionCase):
    def test_a_transaction_stays_unstable_until_its_marker_has_the_copies(self):
        self.start(3)
        self.change("topic", "configure", "t", "--set=min.insync.replicas=3")
        leader = self.coordinator()
        self.transfer("t", leader)
        producer = self.producer()
        self.write(producer, A, "one")
        follower = self.other_than(leader)
        follower.kill()
        self.do(producer.end(True))

        def end_at(level: int) -> int | None:
            return self.ask_once(self.leader(*A), lambda client: end_of(client, A, level))

        wait_until(lambda: end_at(READ_UNCOMMITTED) == 2, "the marker is committed")
        # A whole transaction in another topic gives the partition the time to report its marker.
        self.create_topic("other")
        self.kcat("-P", "-t", "other", "-X", "transactional.id=other", stdin=b"x\n")
        self.assertEqual(wait_until(lambda: (end := end_at(READ_COMMITTED)) is not None and [end], "the leader answers"), [0])
        follower.start()
        self.assertEqual(self.settled(A), ["one"])


if __name__ == "__main__":
    unittest.main()
