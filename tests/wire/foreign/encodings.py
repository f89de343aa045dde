"""The bytes of wire/README.md: checksums, envelopes, frames, batches."""

from __future__ import annotations

import ctypes
import struct
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

Json = dict[str, Any]

# The XXH3 of the system's libxxhash, which the nodes use too.
_xxhash = ctypes.CDLL("libxxhash.so.0")
_xxhash.XXH3_64bits.argtypes = [ctypes.c_char_p, ctypes.c_size_t]
_xxhash.XXH3_64bits.restype = ctypes.c_uint64


class BadBytes(Exception):
    """What came cannot be what it claims: close the connection."""


def checksum(data: bytes) -> int:
    return int(_xxhash.XXH3_64bits(bytes(data), len(data)))


def cluster_id(name: str) -> int:
    return checksum(name.encode())


def padding(size: int) -> bytes:
    return bytes(-size % 8)


def require(condition: bool, what: str) -> None:
    if not condition:
        raise BadBytes(what)


# --- envelopes -----------------------------------------------------------------------------------

NUMBERS = {"bool": "<B", "u8": "<B", "u16": "<H", "u32": "<I", "u64": "<Q"}
STRUCTS = {
    "AppendItem": ("<QII", "request_id group batch_bytes"),
    "AppendResult": ("<QQQQIIIHH", "request_id first_index term expected_sequence offset count "
                                   "leader_id code duplicate"),
    "GroupStatus": ("<QQQQQIIB7x", "term first_index last_index durable_index commit_index group "
                                   "leader_id role"),
}
# Kind of frame: its table, and the fields of that in their order. Those that this client has no use
# for are named "-".
TABLES = {
    1: ("Hello", "role:u8 cluster_name:string cluster:u64 - - - shard:u32 - - version:u8"),
    2: ("HelloReply", "code:u16 message:string cluster_name:string cluster:u64 node_id:u32 - "
                      "shard:u32 shards:u32 groups:u32 batch_bytes_max:u32"),
    4: ("ClientAppend", "items:[AppendItem]"),
    5: ("ClientAppendReply", "results:[AppendResult] crowded:bool"),
    6: ("ClientRead", "request_id:u64 group:u32 from_index:u64 count_max:u32 bytes_max:u32 "
                      "wait_ms:u32"),
    7: ("ClientReadReply", "request_id:u64 code:u16 commit_index:u64 first_index:u64 leader_id:u32 "
                           "batch_bytes:u32"),
    8: ("ClientStatus", "request_id:u64"),
    9: ("ClientStatusReply", "request_id:u64 node_id:u32 shard:u32 - groups:[GroupStatus]"),
    10: ("ClientTrim", "request_id:u64 group:u32 first_index:u64"),
    11: ("ClientTrimReply", "request_id:u64 code:u16 first_index:u64 leader_id:u32"),
    12: ("Closing", "code:u16 message:string"),
    23: ("ClientLogin", "request_id:u64 message:string"),
    24: ("ClientLoginReply", "request_id:u64 code:u16 message:string"),
}
KINDS = {name: kind for kind, (name, _) in TABLES.items()}


def fields_of(kind: int) -> list[tuple[int, str, str]]:
    """[(position, name, type)]"""
    fields = enumerate(TABLES[kind][1].split())
    return [(at, field.split(":")[0], field.split(":")[1]) for at, field in fields if field != "-"]


def pack_elements(type_name: str, value: Any) -> tuple[int, bytes]:
    """The number of elements of a string or vector, and their bytes."""
    if type_name == "string":
        text = value.encode()
        return len(text), text + b"\0"
    layout, names = STRUCTS[type_name.strip("[]")]
    rows = [struct.pack(layout, *(one[name] for name in names.split())) for one in value]
    return len(rows), b"".join(rows)


def encode_envelope(kind: int, values: Json) -> bytes:
    """Root offset and vtable, then the table, then strings and vectors. Each field of the table takes
    eight bytes: a smaller number is read from the first of them."""
    fields = [field for field in fields_of(kind) if field[1] in values]
    places = [0] * max((at + 1 for at, _, _ in fields), default=0)
    table_bytes = 8 + 8 * len(fields)
    table, behind = bytearray(8), b""
    for at, name, type_name in fields:
        places[at] = len(table)
        number = values[name]
        if type_name not in NUMBERS:
            count, elements = pack_elements(type_name, values[name])
            number = table_bytes + len(behind) + 4 - len(table)  # from here to the count
            behind += struct.pack("<II", 0, count) + elements + padding(len(elements))
        table += struct.pack("<Q", number)
    vtable = struct.pack(f"<HH{len(places)}H", 4 + 2 * len(places), table_bytes, *places)
    table_at = 4 + len(vtable) + len(padding(4 + len(vtable)))
    struct.pack_into("<i", table, 0, table_at - 4)
    return struct.pack("<I", table_at) + vtable + padding(4 + len(vtable)) + table + behind


def decode_elements(envelope: bytes, at: int, type_name: str) -> str | list[Json]:
    at += struct.unpack_from("<I", envelope, at)[0]
    count = struct.unpack_from("<I", envelope, at)[0]
    if type_name == "string":
        return envelope[at + 4:at + 4 + count].decode()
    layout, names = STRUCTS[type_name.strip("[]")]
    end = at + 4 + count * struct.calcsize(layout)
    return [dict(zip(names.split(), row))
            for row in struct.iter_unpack(layout, envelope[at + 4:end])]


def decode_envelope(kind: int, envelope: bytes) -> Json:
    """{name: value}. A number that was left out is 0, a string or vector is empty."""
    table = struct.unpack_from("<I", envelope)[0]
    vtable = table - struct.unpack_from("<i", envelope, table)[0]
    places = struct.unpack_from("<H", envelope, vtable)[0] // 2
    values = {}
    for at, name, type_name in fields_of(kind):
        is_there = 2 + at < places
        place = struct.unpack_from("<H", envelope, vtable + 4 + 2 * at)[0] if is_there else 0
        if place == 0:
            values[name] = 0 if type_name in NUMBERS else "" if type_name == "string" else []
        elif type_name in NUMBERS:
            values[name] = struct.unpack_from(NUMBERS[type_name], envelope, table + place)[0]
        else:
            values[name] = decode_elements(envelope, table + place, type_name)
    return values


# --- frames --------------------------------------------------------------------------------------

FRAME_HEADER = struct.Struct("<4sBBHIIQ")
ENVELOPE_BYTES_MAX = 1 << 20


def encode_frame(kind: int, values: Json, batches: bytes = b"") -> bytes:
    envelope = encode_envelope(kind, values)
    size = FRAME_HEADER.size + len(envelope) + len(batches)
    fields = (b"SLUF", 1, kind, 0, size, len(envelope))
    total = checksum(FRAME_HEADER.pack(*fields, 0) + envelope)
    return FRAME_HEADER.pack(*fields, total) + envelope + batches


def frame_size(header: bytes, batch_bytes_max: int) -> int:
    """Of the whole frame, from its first 24 bytes."""
    magic, version, _, flags, size, envelope_bytes, _ = FRAME_HEADER.unpack(header)
    require((magic, version, flags) == (b"SLUF", 1, 0), "this is no frame")
    require(envelope_bytes <= ENVELOPE_BYTES_MAX, "the envelope is too large")
    require(size <= FRAME_HEADER.size + ENVELOPE_BYTES_MAX + batch_bytes_max, "it is too large")
    require(size >= FRAME_HEADER.size + envelope_bytes, "the envelope is larger than the frame")
    return int(size)


def decode_frame(frame: bytes) -> tuple[int, Json, bytes]:
    """(kind, the fields of the envelope, the bytes of the batches)"""
    *fields, envelope_bytes, total = FRAME_HEADER.unpack_from(frame)
    end = FRAME_HEADER.size + envelope_bytes
    header = FRAME_HEADER.pack(*fields, envelope_bytes, 0)
    require(checksum(header + frame[FRAME_HEADER.size:end]) == total, "a frame is damaged")
    kind = fields[2]
    require(kind in TABLES, f"a node sends no frame of kind {kind}")
    return kind, decode_envelope(kind, frame[FRAME_HEADER.size:end]), frame[end:]


# --- batches -------------------------------------------------------------------------------------

BATCH_HEADER = struct.Struct("<4sBBHQQQQQQQQQIIII")
DATA = 1
ATOMIC_FLAGS, FENCE_FLAG = 0b1111, 0b10000


@dataclass
class Batch:
    kind: int
    cluster: int
    group: int
    term: int
    first_index: int
    producer: int
    first_sequence: int
    entries: list[bytes]  # empty for an atomic batch, whose payload only its application can divide
    count: int
    version: int


def encode_batch(cluster: int, group: int, entries: Sequence[bytes], producer: int = 0, first_sequence: int = 0) -> bytes:
    """An unsealed batch of plain entries."""
    payload = b"".join(struct.pack("<I", len(entry)) + entry for entry in entries)
    size = BATCH_HEADER.size + len(payload) + len(padding(len(payload)))
    behind = (checksum(payload), 0, cluster, 0, 0, producer, first_sequence, 0,
              group, len(entries), size, len(payload))
    total = checksum(BATCH_HEADER.pack(b"SLUB", 1, DATA, 0, 0, *behind))
    return (BATCH_HEADER.pack(b"SLUB", 1, DATA, 0, total, *behind) + payload +
            padding(len(payload)))


def decode_entries(payload: bytes, count: int) -> list[bytes]:
    entries, at = [], 0
    for _ in range(count):
        require(at + 4 <= len(payload), "an entry is missing")
        length = struct.unpack_from("<I", payload, at)[0]
        entries.append(payload[at + 4:at + 4 + length])
        at += 4 + length
    require(at == len(payload), "the entries do not fill their batch")
    return entries


def decode_batches(data: bytes) -> Iterator[Batch]:
    """The sealed batches that stand one after the other in `data`."""
    while data:
        require(len(data) >= BATCH_HEADER.size, "a batch is cut")
        (magic, version, kind, flags, total, payload_total, _, cluster, term, first_index, producer,
         first_sequence, _, group, count, size, payload_bytes) = BATCH_HEADER.unpack_from(data)
        require(magic == b"SLUB" and version in (1, 2), "this is no batch")
        require(flags & ~(ATOMIC_FLAGS | FENCE_FLAG if version == 2 else 0) == 0, "unknown flags")
        payload = data[BATCH_HEADER.size:BATCH_HEADER.size + payload_bytes]
        require(size == BATCH_HEADER.size + payload_bytes + len(padding(payload_bytes)) and
                size <= len(data), "the sizes of a batch contradict each other")
        header = data[:8] + bytes(8) + data[16:BATCH_HEADER.size]
        require((checksum(header), checksum(payload)) == (total, payload_total),
                "a batch is damaged")
        entries = [] if flags & ATOMIC_FLAGS else decode_entries(payload, count)
        yield Batch(kind, cluster, group, term, first_index, producer, first_sequence, entries, count,
                    version)
        data = data[size:]
