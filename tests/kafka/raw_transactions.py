"""The single requests of transactions, and a reader of committed records, for a RawClient."""

import collections
import io
import struct
from types import SimpleNamespace

from kafka.protocol.fetch import FetchRequest
from kafka.protocol.offset import OffsetRequest
from kafka.protocol.produce import ProduceRequest
from kafka.record.default_records import DefaultRecordBatch, DefaultRecordBatchBuilder

from flexible import flexible, read, read_varint, varint, write
from raw_client import LATEST, frame

READ_UNCOMMITTED, READ_COMMITTED = 0, 1
ILLEGAL_GENERATION, UNKNOWN_MEMBER, INVALID_TXN_STATE, CONCURRENT, UNSTABLE_OFFSETS, FENCED = 22, 25, 48, 51, 88, 90
ERRORS = ("i", [("text", [("i", "h")])])

InitProducerId = flexible(22, 2, ("text", "i"), ("i", "h", "q", "h"))
AddPartitionsToTxn = flexible(24, 3, ("text", "q", "h", [("text", ["i"])]), ERRORS)
AddOffsetsToTxn = flexible(25, 3, ("text", "q", "h", "text"), ("i", "h"))
EndTxn = flexible(26, 3, ("text", "q", "h", "?"), ("i", "h"))
OFFSETS = ("text", "text", "q", "h", "i", "text", "text", [("text", [("i", "q", "i", "text")])])
TxnOffsetCommit = flexible(28, 3, OFFSETS, ERRORS)
EndTxn5 = flexible(26, 5, ("text", "q", "h", "?"), ("i", "h", "q", "h"))
TxnOffsetCommit5 = flexible(28, 5, OFFSETS, ERRORS)
InitProducerId5 = flexible(22, 5, ("text", "i", "q", "h"), ("i", "h", "q", "h"))
OffsetFetch = flexible(9, 7, ("text", [("text", ["i"])], "?"), ("i", [("text", [("i", "q", "i", "text", "h")])], "h"))


def error_of(answer):
    """Of the whole answer, or of its first partition."""
    return answer[1] if isinstance(answer[1], int) else answer[1][0][1][0][-1]


def features_of(client, version=4):
    """(supported, epoch, finalized), from the tagged fields of ApiVersions."""
    client.socket.sendall(frame(18, version, b"\0" + write(("text", "text"), ("test", "1"))))
    stream = io.BytesIO(client.receive_frame()[4:])
    assert [read(layout, stream) for layout in ("h", [("h", "h", "h")], "i")][0] == 0
    fields = {read_varint(stream): io.BytesIO(stream.read(read_varint(stream))) for _ in range(read_varint(stream))}
    levels = [("text", "h", "h")]
    return tuple(read(layout, fields[tag]) for tag, layout in enumerate((levels, "q", levels)) if tag in fields)


def flexible_produce(version, name, batches):
    """`batches` is {place: bytes}. The answer has the fields of version 7."""
    topics = collections.defaultdict(list)
    for (topic, partition), data in batches.items():
        topics[topic].append((partition, varint(len(data) + 1) + data))
    request = flexible(0, version, ("text", "h", "i", [("text", [("i", "uuid")])]),  # "uuid" writes bytes as they are
                       ([("text", [("i", "h", "q", "q", "q", [("i", "text")], "text")])], "i"))(name, -1, 10_000, list(topics.items()))
    decode = request.RESPONSE_TYPE.decode
    request.RESPONSE_TYPE.decode = lambda stream: SimpleNamespace(
        topics=[(topic, [row[:5] for row in rows]) for topic, rows in decode(stream)[0]])
    return request


class Requests:
    """Makes the requests of one producer in one epoch. A place is (topic, partition)."""

    def __init__(self, name, producer, epoch):
        self.name, self.life = name, (producer, epoch)
        self.sequences = collections.Counter()

    def add(self, place):
        return AddPartitionsToTxn(self.name, *self.life, [(place[0], [place[1]])])

    def batch(self, place, value, key="key", headers=()):
        builder = DefaultRecordBatchBuilder(2, 0, True, *self.life, self.sequences[place], 1 << 30)
        builder.append(0, None, key.encode(), value.encode(), list(headers))
        self.sequences[place] += 1
        return bytes(builder.build())

    def produce(self, place, value):
        return ProduceRequest[7](self.name, -1, 10_000, [(place[0], [(place[1], self.batch(place, value))])])

    def add_group(self, group):
        return AddOffsetsToTxn(self.name, *self.life, group)

    def offset(self, group, place, offset, generation=-1, member=""):
        return TxnOffsetCommit(self.name, group, *self.life, generation, member, None, [(place[0], [(place[1], offset, -1, "")])])

    def end(self, commits):
        return EndTxn(self.name, *self.life, commits)


class EpochRequests(Requests):
    """The same under KIP-890: a transaction needs no additions, and ends its epoch."""

    def produce(self, place, value):
        return flexible_produce(12, self.name, {place: self.batch(place, value)})

    def offset(self, group, place, offset, generation=-1, member=""):
        return TxnOffsetCommit5(self.name, group, *self.life, generation, member, None, [(place[0], [(place[1], offset, -1, "")])])

    def end(self, commits):
        return EndTxn5(self.name, *self.life, commits)


def end_of(client, place, isolation):
    """None if the node does not lead the partition."""
    _, error, _, offset = client.ask(OffsetRequest[3](-1, isolation, [(place[0], [(place[1], LATEST)])])).topics[0][1][0]
    return None if error else offset


def is_stable(client, place):
    stable = end_of(client, place, READ_COMMITTED)
    return stable is not None and stable == end_of(client, place, READ_UNCOMMITTED)


def read_committed(client, place, offset=0, bytes_max=1 << 20):
    """{offset: value} up to the last stable offset. None if the node does not lead the partition."""
    found = {}
    while True:
        request = FetchRequest[6](-1, 0, 0, bytes_max, READ_COMMITTED, [(place[0], [(place[1], offset, -1, bytes_max)])])
        _, error, _, stable, _, aborted, data = client.ask(request).topics[0][1][0]
        if error:
            return None
        if not data:
            return found if 0 <= stable <= offset else None  # -1: a new leader does not know it yet
        aborted = list(aborted or [])
        while data:
            base, size, last, producer = struct.unpack_from(">qi11xi16xq", data)
            batch, data = DefaultRecordBatch(data[:12 + size]), data[12 + size:]
            ranges = [one for one in aborted if one[0] == producer and one[1] <= base + last]
            if batch.is_control_batch:
                if any(record.key == bytes(4) for record in batch):  # It marks an abort.
                    aborted = [one for one in aborted if one not in ranges]
            elif not (ranges and batch.is_transactional):
                found.update((record.offset, record.value.decode()) for record in batch if record.offset >= offset)
            offset = base + last + 1
