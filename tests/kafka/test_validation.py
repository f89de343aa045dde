"""Produce checks the records of a batch, and sets their times. record_validator_test.cc has the single rules."""

import gzip
import json
import struct
import time

import lz4.frame
from kafka.protocol.api import Request, Response
from kafka.protocol.produce import ProduceRequest
from kafka.protocol.types import Array, Int16, Int32, Int64, Schema, String
from kafka.record.default_records import DefaultRecordBatchBuilder
from kafka.record.memory_records import MemoryRecords
from kafka.record.util import calc_crc32c

import raw_client as raw
from kafka_case import KafkaCase
from raw_client import batch, produce_request, produced, records

TEXT = String("utf-8")
INVALID_TIME = 32
HEADER_BYTES = 61


class ProduceAnswer(Response):
    """kafka-python 2.0 describes version 8 wrongly."""
    API_KEY, API_VERSION = 0, 8
    SCHEMA = Schema(("topics", Array(("name", TEXT), ("partitions", Array(
        ("index", Int32), ("error", Int16), ("offset", Int64), ("time", Int64), ("start", Int64),
        ("record_errors", Array(("position", Int32), ("text", TEXT))), ("text", TEXT))))), ("throttle", Int32))


class ProduceQuestion(Request):
    API_KEY, API_VERSION, RESPONSE_TYPE, SCHEMA = 0, 8, ProduceAnswer, ProduceRequest[7].SCHEMA


def produce(client, topic, data):
    """(error, offset, time, the positions of the refused records)"""
    _, error, offset, time_ms, _, refused, _ = client.ask(ProduceQuestion(None, -1, 10_000, [(topic, [(0, data)])])).topics[0][1][0]
    return error, offset, time_ms, [position for position, _ in refused]


def changed(good, body=None, attributes=None, max_time=None):
    """Has the right length and checksum."""
    data = bytearray(good if body is None else good[:HEADER_BYTES] + body)
    struct.pack_into(">i", data, 8, len(data) - 12)
    if attributes is not None:
        struct.pack_into(">h", data, 21, attributes)
    if max_time is not None:
        struct.pack_into(">q", data, 35, max_time)
    struct.pack_into(">I", data, 17, calc_crc32c(bytes(data[21:])))
    return bytes(data)


def times_in(fetched):
    """[(type, time)] of the records."""
    batches = MemoryRecords(fetched.bytes)
    return [(record.timestamp_type, record.timestamp) for one in iter(batches.next_batch, None) for record in one]


class ValidationTest(KafkaCase):
    command = "kafka"

    def test_malformed_batches_are_refused_and_large_ones_keep_their_order(self):
        self.kafka_cluster(size=1)
        self.create_topic("t")
        client, good = self.connect(self.leader("t")), batch([b"a"])
        for compression in range(5):
            self.assertEqual(client.produce("t", changed(good, b"\xff" * 20, compression)).error, raw.INVALID_RECORD)
        bomb = changed(good, gzip.compress(bytes((64 << 20) + 1)), raw.GZIP)
        large = batch([bytes(5 << 20)], 7, 0, 0, compression=raw.GZIP)  # more than a shard decompresses
        client.send(*(produce_request("t", one) for one in (good, bomb, large, batch([b"b"], 7, 0, 1))))
        self.assertEqual([produced(client.receive())[:2] for _ in range(4)], [(0, 0), (raw.TOO_LARGE, -1), (0, 1), (0, 2)])
        self.assertEqual(self.consume("t", "-f", "%S\n"), ["1", str(5 << 20), "1"])

    def test_the_old_format_takes_linked_blocks_and_stores_independent_ones(self):
        self.kafka_cluster(size=1)
        values = [b"event %d " % number * 200 for number in range(100)]
        plain = batch(values, 7, 0, 0)
        linked = changed(plain, lz4.frame.compress(plain[HEADER_BYTES:], block_linked=True), raw.LZ4)
        for name, error in ("new", raw.INVALID_RECORD), ("old", 0):
            self.tool("topic", "create", name, "--topic-format", name)
            client = self.connect(self.leader(name))
            stored = client.produce(name, linked)
            self.assertEqual(stored.error, error)
        self.assertEqual(client.produce("old", linked), stored, "a retry is stored once")
        self.assertFalse(lz4.frame.get_frame_info(client.fetch("old", stored.offset).bytes[HEADER_BYTES:])["block_linked"])
        self.assertEqual(self.consume("old"), [value.decode() for value in values])

    def test_the_old_format_takes_more_than_64_mib_and_its_readers_cope(self):
        self.kafka_cluster(size=1, shards=1)
        self.tool("topic", "create", "t", "--topic-format", "old")
        client, sizes = self.connect(self.leader("t")), [1, 70_000_000, 2, 3]
        large = batch([b"0" * size for size in sizes], times=[10, 20, 90, 30], compression=raw.ZSTD)
        first = client.produce("t", large).offset
        self.assertEqual(client.produce("t", batch([b"last"], times=[95])).offset, first + 4)
        self.assertEqual([client.find("t", wanted) for wanted in (15, 25, 91)], [(0, 20, first + 1), (0, 90, first + 2), (0, 95, first + 4)])
        self.assertEqual(list(map(len, self.tool("read", "--topic", "t").split())), [*sizes, 4])
        rows = self.tool("read", "--topic", "t", "--offset", first + 3, "--format", "json").splitlines()
        self.assertEqual([json.loads(row)["value"] for row in rows], ["000", "last"])
        self.assertEqual(client.produce("t", changed(large, large[HEADER_BYTES:-1])).error, raw.INVALID_RECORD)
        self.assertEqual(client.produce("t", changed(large, large[HEADER_BYTES:] * 2)).error, raw.INVALID_RECORD)

    def test_only_compacted_topics_of_the_new_format_need_keys(self):
        self.kafka_cluster(size=1)
        builder = DefaultRecordBatchBuilder(2, raw.GZIP, False, -1, -1, -1, 1 << 20)
        for position, key in enumerate([None, b"", b"k", None]):
            builder.append(position, 1000, key, b"v" * 100, [])
        data = bytes(builder.build())
        for topic_format, policy, expected in (("old", "compact", (0, [])), ("new", "delete", (0, [])),
                                               ("new", "compact,delete", (raw.INVALID_RECORD, [0, 3]))):
            name = f"{topic_format}-{policy.replace(',', '-')}"
            self.tool("topic", "create", name, "--topic-format", topic_format, "--set", f"cleanup.policy={policy}")
            error, _, _, refused = produce(self.connect(self.leader(name)), name, data)
            self.assertEqual((error, refused), expected)

    def test_times_are_corrected_limited_or_set_by_the_node(self):
        self.kafka_cluster(size=1)
        self.create_topic("free")
        client = self.connect(self.leader("free"))
        self.assertEqual(client.produce("free", changed(batch([b"a", b"b"], times=[10, 30]), max_time=10)).error, 0)
        self.assertEqual(client.produce("free", changed(batch([b"c"], times=[40]), attributes=8, max_time=99)).error, 0)
        self.assertEqual([client.find("free", wanted) for wanted in (20, 35, 50)], [(0, 30, 1), (0, 40, 2), (0, -1, -1)])
        self.assertEqual(records(client.fetch("free", 0)), [(0, b"a"), (1, b"b"), (2, b"c")])

        hour, began = 3_600_000, int(time.time() * 1000)
        self.create_topic("limited", message_timestamp_before_max_ms=3 * hour, message_timestamp_after_max_ms=hour)
        times = [began - 4 * hour, began - 2 * hour, began, began + 2 * hour]
        self.assertEqual(produce(client, "limited", batch([b""] * 4, times=times)), (INVALID_TIME, -1, -1, [0, 3]))
        self.assertEqual(produce(client, "limited", batch([b""] * 2, times=times[1:3])), (0, 0, -1, []))

        self.create_topic("stamped", message_timestamp_type="LogAppendTime", message_timestamp_before_max_ms=hour)
        idempotent = batch([b"v" * 100] * 2, 7, 0, 0, compression=raw.LZ4)
        first, second = produce(client, "stamped", idempotent), produce(client, "stamped", batch([b"w"]))
        self.assertTrue(began <= first[2] <= second[2] <= time.time() * 1000, (first, second))
        self.assertEqual(times_in(client.fetch("stamped", 0)), [(1, first[2])] * 2 + [(1, second[2])])
        self.assertEqual(self.consume("stamped", "-f", "%T\n"), [str(one[2]) for one in (first, first, second)])
        self.assertEqual(produce(client, "stamped", idempotent), first, "a retry gets the stored time")
        self.assertEqual(client.find("stamped", began), (0, first[2], 0))
