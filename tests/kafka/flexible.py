"""Requests of flexible versions, which kafka-python 2.0 lacks, for a RawClient.

A layout is a letter of the module `struct`, "text", "bytes", "uuid", [LAYOUT] for an array, or a tuple of layouts for a
struct. Values have the same shape."""

import struct
from types import SimpleNamespace


def varint(number):
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + varint(number >> 7)


def read_varint(stream):
    low = stream.read(1)[0]
    return low if low < 0x80 else low & 0x7F | read_varint(stream) << 7


def write(layout, value):
    if isinstance(layout, tuple):
        return b"".join(write(*pair) for pair in zip(layout, value, strict=True)) + b"\0"
    if value is None:
        return b"\0"
    if isinstance(layout, list):
        return varint(len(value) + 1) + b"".join(write(layout[0], element) for element in value)
    if layout == "text":
        return varint(len(value.encode()) + 1) + value.encode()
    if layout == "bytes":
        return varint(len(value) + 1) + value
    return value if layout == "uuid" else struct.pack(">" + layout, value)


def read(layout, stream):
    if isinstance(layout, tuple):
        values = tuple(read(field, stream) for field in layout)
        assert stream.read(1) == b"\0", "it has tagged fields"
        return values
    if layout == "uuid":
        return stream.read(16)
    if isinstance(layout, str) and len(layout) == 1:
        return struct.unpack(">" + layout, stream.read(struct.calcsize(">" + layout)))[0]
    if (count := read_varint(stream) - 1) < 0:
        return None
    if isinstance(layout, list):
        return [read(layout[0], stream) for _ in range(count)]
    return stream.read(count).decode() if layout == "text" else stream.read(count)


def flexible(key, version, request, response):
    """Returns a function that makes the request from the values of its fields."""
    def decode(stream):
        read((), stream)  # the rest of the header
        return read(response, stream)

    return lambda *values: SimpleNamespace(
        API_KEY=key, API_VERSION=version, RESPONSE_TYPE=SimpleNamespace(decode=decode), expect_response=lambda: True,
        encode=lambda: b"\0" + write(request, values))
