"""Answers as a PostgreSQL server that cannot be had here: of an old version, or built in another way."""

from __future__ import annotations

import socket
import struct
import threading


def message(kind: bytes, content: bytes = b"") -> bytes:
    return kind + struct.pack("!I", len(content) + 4) + content


def row(value: str) -> bytes:
    """The manual, "Message Formats": RowDescription of one column, DataRow, CommandComplete."""
    text = value.encode()
    column = b"value\0" + struct.pack("!IhIhih", 0, 0, 25, -1, -1, 0)
    return (message(b"T", struct.pack("!h", 1) + column)
            + message(b"D", struct.pack("!hi", 1, len(text)) + text) + message(b"C", b"SHOW\0"))


class OddServer:
    """`values` has the answers to SHOW."""

    def __init__(self, version: str, **values: str) -> None:
        self._version, self._values = version, values
        self._listener = socket.create_server(("127.0.0.1", 0))
        port = self._listener.getsockname()[1]
        self.dbname = f"host=127.0.0.1 port={port} user=postgres dbname=postgres sslmode=disable"
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        self._listener.close()

    def _accept(self) -> None:
        while True:
            try:
                client, _ = self._listener.accept()
            except OSError:
                return
            threading.Thread(target=self._serve, args=(client,), daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        ready = message(b"Z", b"I")
        stream = client.makefile("rb")
        try:
            stream.read(struct.unpack("!I", stream.read(4))[0] - 4)
            client.sendall(message(b"R", struct.pack("!I", 0))
                           + message(b"S", b"server_version\0" + self._version.encode() + b"\0") + ready)
            while stream.read(1) == b"Q":
                command = stream.read(struct.unpack("!I", stream.read(4))[0] - 4).decode().strip("\0")
                client.sendall(row(self._values.get(command.removeprefix("SHOW "), "")) + ready)
        except (OSError, struct.error):
            pass
        client.close()
