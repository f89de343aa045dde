"""The requests of kafka-reassign-partitions, kafka-transactions and kafka-metadata-quorum, and Kafka's internal topics."""

import time

from kafka.protocol.admin import CreateTopicsRequest

from flexible import flexible
from harness.env import wait_until
from harness.node import STEADY
from state_case import IncrementalAlterConfigs, StateCase
from transaction_case import TransactionCase

REPLICAS = [("i", "uuid", "q", "q", "q")]
DescribeQuorum = flexible(55, 2, ([("text", [("i",)])],),
                          ("h", "text", [("text", [("i", "h", "text", "i", "i", "q", REPLICAS, REPLICAS)])],
                           [("i", [("text", "text", "H")])]))
DescribeProducers = flexible(61, 0, ([("text", ["i"])],), ("i", [("text", [("i", "h", "text", [tuple("qiiqiq")])])]))
METADATA_LOG = [("__cluster_metadata", [(0,)])]
BROKER, TOPIC, SET, DELETE = 4, 2, 0, 1


class StockToolsTest(StateCase):
    command = "kafka"

    def test_throttles_can_be_deleted_but_not_set_on_a_broker(self):
        self.kafka_cluster(1)
        self.create_topic("t")
        rate, replicas = "leader.replication.throttled.rate", "leader.replication.throttled.replicas"
        resources = [(BROKER, "1", [(rate, DELETE, None)]), (TOPIC, "t", [(replicas, DELETE, None)]), (BROKER, "1", [(rate, SET, "5")])]
        self.assertEqual([row[0] for row in self.ask(IncrementalAlterConfigs(resources, False)).results], [0, 0, 42])

    def test_clients_create_no_internal_topic_but_use_one_that_exists(self):
        client = self.connect(self.kafka_cluster(1, kafka_auto_create=None).nodes[1])
        wait_until(lambda: client.metadata(["t"], create=True).topics[0][0] == 0, "an ordinary topic is created automatically", 60)

        def errors(name):
            return (client.metadata([name], create=True).topics[0][0],
                    client.ask(CreateTopicsRequest[2]([(name, 1, -1, [], [])], 30_000, False)).topic_errors[0][1])

        for name in "__consumer_offsets", "__transaction_state":
            self.assertEqual(errors(name), (3, 42))
        self.tool("topic", "create", "__consumer_offsets")
        self.produce("__consumer_offsets", ["kept"])
        self.assertEqual((errors("__consumer_offsets"), self.consume("__consumer_offsets")), ((0, 36), ["kept"]))

    def test_each_node_describes_the_state_group_as_the_quorum(self):
        self.kafka_cluster(3, **STEADY)
        group = self.state_group()

        def describes(node):
            """Returns True if the answer is what `sluice status` says."""
            error, _, topics, endpoints = self.ask(DescribeQuorum(METADATA_LOG), node)
            if error != 0:
                return False
            _, error, _, leader, epoch, high_watermark, voters, observers = topics[0][1][0]
            rows = self.kafka.group_status(group)
            if error != 0 or leader not in rows:
                return False
            ends = [(number, rows[number]["last_index"] if self.nodes[number].running() else -1) for number in (1, 2, 3)]
            return ((epoch, high_watermark, observers) == (rows[leader]["term"], rows[leader]["commit_index"], [])
                    and [(voter[0], voter[2]) for voter in voters] == ends
                    and [f"{host}:{port}" for _, ((_, host, port),) in endpoints] == [one.address for one in self.listening()])

        for node in self.nodes.values():
            wait_until(lambda: describes(node), f"node {node.id} describes the quorum", 60)
        self.assertEqual(self.ask(DescribeQuorum([("t", [(0,)])]))[0], 3)
        self.nodes[3].kill()
        wait_until(lambda: describes(self.nodes[1]), "the end of the dead voter's log is unknown", 60)


class HangingTransactionsTest(TransactionCase):
    def test_each_replica_lists_an_open_transaction_with_its_time(self):
        self.start(3)
        began_ms = time.time() * 1000 - 1000
        self.write(self.producer(), ("t", 0), "open")
        for node in self.nodes.values():
            def listed():
                _, error, _, producers = self.ask(DescribeProducers([("t", [0])]), node)[1][0][1][0]
                return error == 0 and [row for row in producers if row[5] == 0]

            (row,) = wait_until(listed, f"node {node.id} lists the transaction", 60)
            if row[2] == -1:  # It has got no batch of the producer.
                self.assertTrue(began_ms <= row[3] <= time.time() * 1000, row)
