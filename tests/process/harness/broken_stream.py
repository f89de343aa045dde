"""Stands between a receiver and PostgreSQL, and answers once with an error: to the first command that
contains `command`, or in the first stream of WAL."""

from __future__ import annotations

import os
import socket
import struct
import threading

from .postgres import Postgres


def error_response(code: str, text: str) -> bytes:
    """The manual, "Message Formats": ErrorResponse, and ReadyForQuery."""
    fields = b"".join(kind + value.encode() + b"\0"
                      for kind, value in ((b"S", "ERROR"), (b"V", "ERROR"), (b"C", code), (b"M", text)))
    return b"E" + struct.pack("!I", 4 + len(fields) + 1) + fields + b"\0" + b"Z" + struct.pack("!I", 5) + b"I"


class BrokenStream:
    def __init__(self, server: Postgres, code: str, text: str, command: bytes | None = None) -> None:
        self._command = command
        self._server = os.path.join(server.sockets, f".s.PGSQL.{server.port}")
        self._error = error_response(code, text)
        self.broken = threading.Event()
        place = server.data + ".broken"
        os.mkdir(place)
        self.dbname = server.dbname.replace(f"host={server.sockets} ", f"host={place} ")
        self._listener = socket.socket(socket.AF_UNIX)
        self._listener.bind(os.path.join(place, f".s.PGSQL.{server.port}"))
        self._listener.listen()
        threading.Thread(target=self._accept, daemon=True).start()

    def close(self) -> None:
        self._listener.close()

    def _accept(self) -> None:
        while True:
            try:
                client, _ = self._listener.accept()
            except OSError:
                return
            server = socket.socket(socket.AF_UNIX)
            server.connect(self._server)
            for pump in (self._pass_on, self._answer):
                threading.Thread(target=pump, args=(client, server), daemon=True).start()

    def _pass_on(self, client: socket.socket, server: socket.socket) -> None:
        try:
            while data := client.recv(65536):
                if self._command and self._command in data and not self.broken.is_set():
                    self.broken.set()
                    client.sendall(self._error)
                else:
                    server.sendall(data)
        except OSError:
            pass
        server.close()

    def _answer(self, client: socket.socket, server: socket.socket) -> None:
        stream = server.makefile("rb")
        try:
            while head := stream.read(5):
                kind, size = struct.unpack("!cI", head)
                if kind == b"d" and not self._command and not self.broken.is_set():
                    self.broken.set()
                    client.sendall(self._error)
                    break
                client.sendall(head + stream.read(size - 4))
        except OSError:
            pass
        client.close()
