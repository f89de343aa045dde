"""A client that sends exactly the requests of a test. kafka-python encodes them, so they do not depend on Sluice's own
descriptions of the protocol."""

import collections
import io
import socket
import struct

from kafka.protocol.fetch import FetchRequest
from kafka.protocol.metadata import MetadataRequest
from kafka.protocol.offset import OffsetRequest
from kafka.protocol.produce import ProduceRequest
from kafka.record.default_records import DefaultRecordBatchBuilder
from kafka.record.memory_records import MemoryRecords

from harness.env import seconds

LATEST, EARLIEST = -1, -2
GZIP, SNAPPY, LZ4, ZSTD = 1, 2, 3, 4
(OUT_OF_RANGE, CORRUPT, UNKNOWN_TOPIC, NOT_LEADER, MAY_BE_STORED, TOO_LARGE, UNSUPPORTED_VERSION, OLD_FORMAT, OUT_OF_ORDER,
 OLD_EPOCH, UNKNOWN_PRODUCER, INVALID_RECORD) = 1, 2, 3, 6, 7, 10, 35, 43, 45, 47, 59, 87

Produced = collections.namedtuple("Produced", "error offset log_start")
Fetched = collections.namedtuple("Fetched", "error high_watermark log_start bytes")


def batch(values, producer=-1, epoch=-1, sequence=-1, times=None, compression=0):
    builder = DefaultRecordBatchBuilder(2, compression, False, producer, epoch, sequence, 1 << 30)
    for position, value in enumerate(values):
        builder.append(position, times[position] if times else 1000, None, value, [])
    return bytes(builder.build())


def records(fetched):
    """[(offset, value)] of a Fetched. It checks the checksums."""
    result, batches = [], MemoryRecords(fetched.bytes)
    while batches.has_next():
        one = batches.next_batch()
        assert one.validate_crc(), "a batch has a wrong checksum"
        result += [(record.offset, record.value) for record in one]
    return result


def frame(key, version, body, correlation=0):
    """A request of a version that is not flexible."""
    return struct.pack(">ihhih", 14 + len(body), key, version, correlation, 4) + b"test" + body


def frame_of(request, correlation=0):
    return frame(request.API_KEY, request.API_VERSION, request.encode(), correlation)


def produce_request(topic, data, partition=0, acks=-1):
    return ProduceRequest[7](None, acks, 10_000, [(topic, [(partition, data)])])


def fetch_request(topic, offsets, wait_ms=0, min_bytes=1, max_bytes=1 << 30, partition_bytes=1 << 20):
    """offsets: {partition: offset}."""
    return FetchRequest[6](-1, wait_ms, min_bytes, max_bytes, 0,
                           [(topic, [(index, offset, -1, partition_bytes) for index, offset in offsets.items()])])


def produced(response):
    _, error, offset, _, log_start = response.topics[0][1][0]
    return Produced(error, offset, log_start)


def fetched(response):
    return [Fetched(error, end, start, data) for _, error, end, _, start, _, data in response.topics[0][1]]


class RawClient:
    def __init__(self, port, timeout_s=30):
        self.socket = socket.create_connection(("127.0.0.1", port), seconds(timeout_s))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")
        self.waiting = collections.deque()
        self.sent = 0

    def close(self):
        self.input.close()
        self.socket.close()

    def send(self, *requests):
        data = b""
        for request in requests:
            self.sent += 1
            data += frame_of(request, self.sent)
            if request.expect_response():
                self.waiting.append((self.sent, request.RESPONSE_TYPE))
        self.socket.sendall(data)

    def receive_frame(self):
        """None: the node has closed the connection."""
        try:
            size = self.input.read(4)
            return self.input.read(int.from_bytes(size, "big")) if size else None
        except ConnectionResetError:
            return None

    def receive(self):
        correlation, kind = self.waiting.popleft()
        data = self.receive_frame()
        if data is None:
            raise ConnectionError("the node closed the connection")
        assert int.from_bytes(data[:4], "big") == correlation, "the answers are out of order"
        body = io.BytesIO(data[4:])
        response = kind.decode(body)
        assert body.read() == b"", f"bytes behind {response}"
        return response

    def ask(self, request):
        self.send(request)
        return self.receive()

    def metadata(self, topics=None, create=False):
        return self.ask(MetadataRequest[5](topics, create))

    def produce(self, topic, data, **options):
        return produced(self.ask(produce_request(topic, data, **options)))

    def fetch(self, topic, offset, partition=0, **options):
        return fetched(self.ask(fetch_request(topic, {partition: offset}, **options)))[0]

    def find(self, topic, time_ms, partition=0):
        """(error, time, offset)"""
        return tuple(self.ask(OffsetRequest[3](-1, 0, [(topic, [(partition, time_ms)])])).topics[0][1][0][1:])

    def offset(self, topic, time_ms, partition=0):
        error, _, offset = self.find(topic, time_ms, partition)
        assert error == 0, f"ListOffsets: error {error}"
        return offset
