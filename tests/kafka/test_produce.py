"""Produce: what is stored, what is refused, and idempotent producers."""

import struct

from kafka import KafkaConsumer, KafkaProducer, TopicPartition
from kafka.protocol.produce import ProduceRequest
from kafka.record.legacy_records import LegacyRecordBatchBuilder

import raw_client as raw
from harness.env import seconds, wait_until
from harness.node import STEADY
from kafka_case import KafkaCase
from raw_client import batch, produce_request, produced, records
from transaction_case import NOT_ENOUGH_REPLICAS


class ProduceTest(KafkaCase):
    def test_kcat_reads_what_it_wrote_with_each_compression_and_each_acks(self):
        self.kafka_cluster(kafka_auto_create=None, no_spread_leaders=None, **STEADY)  # acks=0 needs its leader to stay
        expected, value = [], "v" * 200
        for codec, acks in ("none", "all"), ("gzip", 1), ("snappy", "all"), ("lz4", "all"), ("zstd", 0):
            self.kcat("-P", "-t", "t", "-K:", "-Z", "-H", f"codec={codec}", "-z", codec, "-X", f"acks={acks}",
                      "-X", f"enable.idempotence={str(acks == 'all').lower()}", "-X", "linger.ms=50",
                      "-X", "retry.backoff.ms=20", stdin=f"key:{value}\nnull:\n".encode())
            expected += [f"key {value} codec={codec}", f"null NULL codec={codec}"]
        wait_until(lambda: len(self.consume("t")) == len(expected), "the records with acks=0 are there")
        self.assertEqual(self.consume("t", "-Z", "-f", "%k %s %h\n"), expected)
        stored, compressions = self.connect(self.leader("t")).fetch("t", 0).bytes, set()
        while stored:
            compressions.add(stored[22] & 7)
            stored = stored[12 + struct.unpack(">i", stored[8:12])[0]:]
        self.assertEqual(compressions, {0, 1, 2, 3, 4})

    def test_kafka_python_reads_what_it_wrote(self):
        self.kafka_cluster(size=1)
        self.create_topic("t", 3)
        producer = KafkaProducer(bootstrap_servers=self.bootstrap, acks="all", compression_type="snappy",
                                 api_version_auto_timeout_ms=seconds(30_000))
        self.addCleanup(producer.close, 0)
        sent = [producer.send("t", b"%d" % i, b"key", [("h", b"1")], i % 3, 5000 + i) for i in range(300)]
        places = [future.get(seconds(30)) for future in sent]
        consumer = KafkaConsumer(bootstrap_servers=self.bootstrap, auto_offset_reset="earliest", api_version_auto_timeout_ms=seconds(30_000),
                                 consumer_timeout_ms=seconds(30_000))
        self.addCleanup(consumer.close)
        consumer.assign([TopicPartition("t", partition) for partition in range(3)])
        got = [next(consumer) for _ in sent]
        self.assertEqual({(one.partition, one.offset): (one.value, one.key, one.headers, one.timestamp) for one in got},
                         {(place.partition, place.offset): (b"%d" % i, b"key", [("h", b"1")], 5000 + i)
                          for i, place in enumerate(places)})

    def test_a_bad_batch_is_refused_and_a_good_one_is_stored_as_it_came(self):
        self.kafka_cluster(size=1)
        self.create_topic("t")
        self.create_topic("small", max_message_bytes=1000)
        client, good = self.connect(self.leader("t")), batch([b"a", b"b"])
        old = LegacyRecordBatchBuilder(1, 0, 1000)
        old.append(0, 1, None, b"old")
        self.assertEqual(client.ask(ProduceRequest[2](1, 1000, [("t", [(0, bytes(old.build()))])])).topics[0][1][0][1],
                         raw.OLD_FORMAT)
        for data, error in (good[:-1] + b"!", raw.CORRUPT), (good + good, raw.INVALID_RECORD), (b"", raw.INVALID_RECORD):
            self.assertEqual(client.produce("t", data).error, error)
        self.assertEqual(client.produce("none", good).error, raw.UNKNOWN_TOPIC)
        self.assertEqual(client.produce("t", good, partition=1).error, raw.UNKNOWN_TOPIC)
        self.assertEqual(client.produce("t", good, acks=2).error, 21)
        self.assertEqual(client.produce("small", batch([bytes(1000)])).error, raw.TOO_LARGE)
        self.assertEqual(produced(client.ask(ProduceRequest[7]("id", -1, 1000, [("t", [(0, good)])]))).error, 53)
        self.assertEqual(client.produce("t", good), (0, 0, 0))
        self.assertEqual(client.fetch("t", 0).bytes[16:], good[16:])

        of_java = batch([bytes(1_048_488)])
        self.assertEqual(len(of_java), 1_048_560)
        self.assertEqual(client.produce("t", of_java).offset, 2)
        self.assertEqual(client.fetch("t", 2, partition_bytes=1).bytes[16:], of_java[16:])
        too_large = self.kcat("-P", "-t", "t", "-X", "message.max.bytes=9000000", stdin=b"x" * (2 << 20), check=1)
        self.assertIn(b"Broker: Message size too large", too_large.stderr)

        client.send(produce_request("t", good[:-1] + b"!", acks=0))
        self.assertIsNone(client.receive_frame(), "without an answer, only the end of the connection can say it")

    def test_requests_that_overlap_keep_their_order(self):
        self.kafka_cluster(size=1)
        self.create_topic("t")
        count, client = 1500, self.connect(self.leader("t"))
        # Half have a producer, whose first batches wait for its position.
        client.send(*(produce_request("t", batch([b"%d" % i], 7, 0, i)) for i in range(count // 2)))
        offsets = [produced(client.receive()).offset for _ in range(count // 2)]
        silent = self.connect(self.leader("t"))
        silent.send(*(produce_request("t", batch([b"%d" % i]), acks=0) for i in range(count // 2, count)))
        silent.close()
        self.assertEqual(offsets, list(range(count // 2)))
        wait_until(lambda: client.offset("t", raw.LATEST) == count, "what a closed connection sent is stored")
        self.assertEqual([value for _, value in records(client.fetch("t", 0))], [b"%d" % i for i in range(count)])

    def test_a_busy_partition_makes_producers_wait_and_refuses_nothing(self):
        self.kafka_cluster(size=1, batch_bytes_max="64KiB", uncommitted_bytes_max="128KiB")
        self.create_topic("t")
        client = self.connect(self.leader("t"))
        client.send(*[produce_request("t", batch([bytes(30_000)]))] * 100)
        self.assertEqual([produced(client.receive())[:2] for _ in range(100)], [(0, offset) for offset in range(100)])


class IdempotenceTest(KafkaCase):
    def test_a_retry_lands_once_also_at_a_new_leader_and_across_the_wrap(self):
        self.kafka_cluster(no_spread_leaders=None, **STEADY)
        self.create_topic("t")
        leader = self.leader("t")
        client = self.connect(leader)
        self.assertEqual(client.produce("t", batch([b"late"], 7, 0, 2)), (raw.NOT_LEADER, -1, 0))
        first = batch([b"a", b"b"], 7, 0, 0)
        offset = client.produce("t", first).offset
        self.assertEqual(client.produce("t", first)[:2], (0, offset))
        self.assertEqual(client.produce("t", batch([b"gap"], 7, 0, 3)).error, raw.OUT_OF_ORDER)
        self.assertEqual(client.produce("t", batch([b"b", b"overlap"], 7, 0, 1)).error, raw.OUT_OF_ORDER)

        # Producer 8 has sent almost 2^31 records.
        wrap = 1 << 31
        begun = self.kafka.pipe().ask({"op": "epoch", "group": self.group_of("t"), "producer": 8, "epoch": 1,
                                       "first": wrap - 1})
        self.assertTrue(begun["ok"], begun)
        across = batch([b"c", b"d", b"e"], 8, 0, wrap - 1)
        wrapped = client.produce("t", across).offset

        leader.kill()
        client = self.connect(self.leader("t"))
        self.assertEqual(client.produce("t", first)[:2], (0, offset))
        self.assertEqual(client.produce("t", batch([b"f"], 8, 0, 2)).error, 0)
        self.assertEqual(client.produce("t", across)[:2], (0, wrapped))
        # librdkafka sends this after an outage. It recovers from this code, and dies of UNKNOWN_PRODUCER.
        self.assertEqual(client.produce("t", batch([b"timed out"], 7, 1, 6)).error, raw.OUT_OF_ORDER)
        self.assertEqual(client.produce("t", batch([b"g"], 7, 1, 0)).error, 0)
        self.assertEqual(client.produce("t", batch([b"fenced"], 7, 0, 2)).error, raw.OLD_EPOCH)
        self.assertEqual(self.consume("t"), list("abcdefg"))

    def test_a_later_batch_does_not_begin_the_epoch_of_a_refused_one(self):
        self.kafka_cluster(no_spread_leaders=None, **STEADY)
        self.create_topic("t")
        leader = self.leader("t")
        follower = next(node for node in self.nodes.values() if node is not leader)
        client, first, second = self.connect(follower), batch([b"a"], 7, 0, 0), batch([b"b"], 7, 0, 1)
        wait_until(lambda: client.produce("t", first).error == raw.NOT_LEADER, "the follower knows the topic")
        self.transfer("t", follower)
        self.assertEqual(client.produce("t", second).error, raw.NOT_LEADER)
        self.assertEqual([client.produce("t", one).error for one in (first, second)], [0, 0])
        self.assertEqual(self.consume("t"), ["a", "b"])

    def test_a_gap_behind_a_refused_batch_is_not_out_of_order(self):
        """After that code librdkafka begins a new epoch, and so stores each batch that is in doubt twice."""
        self.kafka_cluster(no_spread_leaders=None, **STEADY)
        self.create_topic("t")
        leader = self.leader("t")
        follower = next(node for node in self.nodes.values() if node is not leader)
        first, second, third = batch([b"a"], 7, 0, 0), batch([b"b", b"c"], 7, 0, 1), batch([b"d"], 7, 0, 3)
        self.assertEqual(self.connect(leader).produce("t", first).error, 0)
        client = self.connect(follower)
        wait_until(lambda: client.produce("t", second).error == raw.NOT_LEADER, "the follower knows the topic")
        self.transfer("t", follower)
        self.assertEqual(client.produce("t", third).error, raw.NOT_LEADER)
        self.assertEqual(client.produce("t", third).error, raw.OUT_OF_ORDER, "now the client has left the gap")
        self.assertEqual([client.produce("t", one).error for one in (second, third)], [0, 0])
        self.assertEqual(self.consume("t"), list("abcd"))

    def test_an_unknown_producer_goes_on_with_its_oldest_batch_and_is_not_forgotten_before_its_retry(self):
        node = self.kafka_cluster(size=1, producers_max=1).nodes[1]  # A partition remembers 100 recent ones.

        def errors(topic, *sequences, producer=7):
            return [client.produce(topic, batch([b"%d" % one], producer, 0, one)).error for one in sequences]

        for topic in "old", "new":
            self.tool("topic", "create", topic, "--topic-format", topic)
            client = self.connect(self.leader(topic))
            # The batch 5 was refused before the topic was there. Had 6 been stored, 5 would be lost.
            self.assertEqual(errors(topic, 6, 5, 6), [raw.NOT_LEADER] * 3)
            self.assertEqual(errors(topic, 5, 6, 5, 4), [0, 0, 0, raw.OUT_OF_ORDER])
            for producer in range(10, 18):
                self.assertEqual(errors(topic, 0, producer=producer), [0])
        node.kill()
        node.start()
        for topic in "old", "new":
            client = self.connect(self.leader(topic))
            self.assertEqual(errors(topic, 6, 4), [0, raw.OUT_OF_ORDER])
            for producer in range(20, 111):
                self.assertEqual(errors(topic, 0, producer=producer), [0])
            self.assertEqual(errors(topic, 0, producer=111), [NOT_ENOUGH_REPLICAS], "it would push out one that may still retry")
        node.kill()
        node.start()
        for topic in "old", "new":
            client = self.connect(self.leader(topic))
            self.assertEqual(errors(topic, 0, producer=10) + errors(topic, 6), [0, 0])
            self.assertEqual([value for _, value in records(client.fetch(topic, 0))], [b"5", b"6"] + [b"0"] * 99)
