"""Connections and partitions are on different shards. A client notices nothing of that."""

import json

from kafka.protocol.produce import ProduceRequest

from harness.env import wait_until
from kafka_case import KafkaCase
from raw_client import LATEST, NOT_LEADER, batch, fetch_request, fetched, produce_request, produced, records

PARTITIONS = range(4)


class ThreadsTest(KafkaCase):
    def start(self, **options):
        """One node, so no leader changes. Each of its shards has one partition."""
        self.node = self.kafka_cluster(size=1, **options).nodes[1]
        self.create_topic("t", len(PARTITIONS))
        described = json.loads(self.tool("topic", "describe", "t", "--json"))
        self.assertEqual({one["group"] % 4 for one in described["partitions"]}, set(PARTITIONS))

    def consumers(self):
        """One connection at home on each shard."""
        clients = [self.connect(self.node) for _ in PARTITIONS]
        for client in clients:
            self.assertEqual(client.fetch("t", 0).error, 0)
        return clients

    def test_each_thread_knows_a_record_once_it_is_acknowledged(self):
        self.start()
        producer, lister, consumers = self.connect(self.node), self.connect(self.node), self.consumers()
        for number in range(100):
            partition, value = self.random.choice(PARTITIONS), b"%d" % number
            offset = producer.produce("t", batch([value]), partition=partition).offset
            for consumer in consumers:
                consumer.send(fetch_request("t", {partition: offset}))
            for consumer in consumers:
                self.assertEqual(records(fetched(consumer.receive())[0]), [(offset, value)])
            self.assertEqual(lister.offset("t", LATEST, partition), offset + 1)

    def test_a_record_ends_the_long_polls_of_all_threads(self):
        self.start()
        producer, consumers = self.connect(self.node), self.consumers()
        ends = {partition: 0 for partition in PARTITIONS}
        for number in range(40):
            partition, value = self.random.choice(PARTITIONS), bytes([number]) * (300_000 if number == 20 else 1)
            for consumer in consumers:
                consumer.send(fetch_request("t", ends, wait_ms=60_000))
            offset = producer.produce("t", batch([value]), partition=partition).offset
            for consumer in consumers:
                self.assertEqual([one for part in fetched(consumer.receive()) for one in records(part)], [(offset, value)])
            ends[partition] = offset + 1

    def test_long_polls_get_each_record_while_several_shards_compete_for_them(self):
        self.start()
        producer, consumers = self.connect(self.node), [client for _ in range(3) for client in self.consumers()]
        for offset in range(30):
            for consumer in consumers:
                consumer.send(fetch_request("t", dict.fromkeys(PARTITIONS, offset), wait_ms=60_000))
            producer.send(*(produce_request("t", batch([b"x"]), partition) for partition in PARTITIONS))
            self.assertEqual([produced(producer.receive()).offset for _ in PARTITIONS], [offset] * len(PARTITIONS))
            for consumer in consumers:
                self.assertEqual({one for part in fetched(consumer.receive()) for one in records(part)}, {(offset, b"x")})
        ends = dict.fromkeys(PARTITIONS, 30)
        for consumer in consumers:
            consumer.send(fetch_request("t", ends, wait_ms=20))
        for consumer in consumers:
            self.assertEqual([(part.error, records(part)) for part in fetched(consumer.receive())], [(0, [])] * len(PARTITIONS))
            consumer.send(fetch_request("t", ends, wait_ms=60_000))
        self.assertEqual(self.node.stop(), 0)

    def test_a_connection_keeps_its_order_while_it_moves(self):
        self.start()
        client = self.connect(self.node)
        expected = {partition: [] for partition in PARTITIONS}
        for _ in range(60):
            sent = []
            for partition in self.random.choices(PARTITIONS, k=self.random.choice([1, 1, 3, 20])):
                sequence = len(expected[partition])
                expected[partition].append(b"%d" % sequence)
                sent.append(produce_request("t", batch(expected[partition][-1:], 7, 0, sequence), partition))
            client.send(*sent)
            self.assertEqual([produced(client.receive()).error for _ in sent], [0] * len(sent))
            if self.random.random() < 0.3:
                self.assertEqual(len(client.metadata(["t"]).topics), 1)
        for partition, values in expected.items():
            self.assertEqual([value for _, value in records(client.fetch("t", 0, partition))], values)

        self.assertEqual(self.node.stop(), 0)
        self.node.options["shards"] = 3
        self.node.start()
        for partition, values in expected.items():
            client = self.connect(self.leader("t", partition))
            self.assertEqual(client.produce("t", batch([b"later"], 7, 0, len(values)), partition=partition).error, 0)
            self.assertEqual([value for _, value in records(client.fetch("t", 0, partition))], [*values, b"later"])

    def test_the_limit_of_connections_counts_those_of_all_threads(self):
        self.start(kafka_connections_max=8)
        served = []

        def serve_another():
            client = self.connect(self.node)
            try:
                client.fetch("t", 0)
            except ConnectionError:  # a connection that was closed before still counts
                return False
            served.append(client)
            return True

        for _ in range(8):
            wait_until(serve_another, "a further connection is served")
        self.assertFalse(serve_another())
        served.pop().close()
        wait_until(serve_another, "the free place is taken")
        self.assertEqual(self.node.stop(), 0)


class ThreadsLongTest(KafkaCase):
    def setUp(self):
        super().setUp()
        self.node = self.kafka_cluster(size=1).nodes[1]
        self.create_topic("t")

    def test_a_request_with_more_new_producers_than_the_cache_holds_is_answered(self):
        """All of them wait for the log, so none can leave the cache."""
        batches = [(0, batch([b""], producer, 0, 1)) for producer in range(1, 190_001)]
        client = self.connect(self.node)
        client.send(ProduceRequest[7](None, -1, 10_000, [("t", batches)]), produce_request("t", batch([b"next"])))
        self.assertEqual([result[1] for result in client.receive().topics[0][1]], [NOT_LEADER] * len(batches))
        self.assertEqual(produced(client.receive()).error, 0)

    def test_floods_of_small_requests_keep_their_order(self):
        values = [b"%d" % number for number in range(2_000)]
        clients = [self.connect(self.node) for _ in range(32)]
        for name, client in enumerate(clients):
            client.send(*(produce_request("t", batch([b"%d %s" % (name, value)]), acks=0) for value in values))
        for client in clients:
            self.assertEqual(client.produce("t", batch([b"end end"])).error, 0)
        stored = [line.encode().split() for line in self.consume("t")]
        for name in range(len(clients)):
            self.assertEqual([value for who, value in stored if who == b"%d" % name], values)
