"""Frames for tests that talk to a port themselves: the examples of wire/README.md."""

from __future__ import annotations

import socket
import struct

from . import page
from .env import must


def example(name: str) -> bytes:
    """The bytes of the hexdump behind "<!-- example: NAME -->"."""
    text = page.read("wire/README.md").split(f"<!-- example: {name} -->\n```\n")[1].split("```")[0]
    data = bytearray()
    for line in text.splitlines():
        data += bytes.fromhex(line[4:].split("|")[0])
    return bytes(data)


def receive_frame(connection: socket.socket) -> bytes:
    """The next whole frame; b"" if the connection ended before it."""
    frame = b""
    size = 24
    while len(frame) < size:
        more = connection.recv(size - len(frame))
        if not more:
            return b""
        frame += more
        if len(frame) == 24:
            size = struct.unpack_from("<I", frame, 8)[0]
    return frame


def receive_answer(connection: socket.socket) -> bytes:
    """The next frame that is not a HelloReply. A node repeats that one when the members or the limit for batches change."""
    while (frame := receive_frame(connection))[5:6] == b"\2":
        pass
    return frame


def _field(frame: bytes, number: int) -> int | None:
    """Where a field of the envelope's table lies; None if it is left out."""
    table = 24 + struct.unpack_from("<I", frame, 24)[0]
    vtable = table - struct.unpack_from("<i", frame, table)[0]
    if 4 + 2 * number >= struct.unpack_from("<H", frame, vtable)[0]:
        return None
    offset = struct.unpack_from("<H", frame, vtable + 4 + 2 * number)[0]
    return table + offset if offset else None


def u16(frame: bytes, number: int) -> int:
    at = _field(frame, number)
    return int(struct.unpack_from("<H", frame, at)[0] if at else 0)


def text(frame: bytes, number: int) -> str:
    at = _field(frame, number)
    if not at:
        return ""
    start = at + struct.unpack_from("<I", frame, at)[0]
    size = struct.unpack_from("<I", frame, start)[0]
    return frame[start + 4:start + 4 + size].decode()


def dialler_of(hello: bytes) -> int:
    """The node that sent this Hello; 0 for a client."""
    at = _field(hello, 3)
    return int(struct.unpack_from("<I", hello, at)[0] if at else 0)


def shard_wanted_by(hello: bytes) -> int:
    """The shard that this Hello asks for."""
    at = _field(hello, 6)
    return int(struct.unpack_from("<I", hello, at)[0] if at else 0)


def struct_field(frame: bytes, number: int, layout: str) -> tuple[int, ...]:
    return struct.unpack_from(layout, frame, must(_field(frame, number)))
