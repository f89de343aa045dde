"""A proxy that treats the links between two nodes differently. Nodes with other numbers of threads have several."""

import contextlib
import socket
import threading

from .frames import dialler_of, receive_frame, shard_wanted_by
from .slow_link import SlowLink

TLS_HANDSHAKE = b"\x16"


class PickyLink(SlowLink):
    def __init__(self, port: int, to_port: int) -> None:
        self.closed_shards: set[int] = set()  # New plain connections of nodes to these shards are closed.
        self.tls_max = 1000  # New connections with TLS are closed while this many are open.
        self.open: list[str] = []  # "tls" or "plain", for each connection that was passed on
        self._lock = threading.Lock()
        super().__init__(port, to_port, bytes_per_s=100 << 20)

    def _serve(self, near: socket.socket) -> None:
        with near, contextlib.suppress(OSError), socket.create_connection(self.to) as far:
            kind = "tls" if near.recv(1, socket.MSG_PEEK) == TLS_HANDSHAKE else "plain"
            if kind == "plain":
                hello = receive_frame(near)
                if not hello or (dialler_of(hello) != 0 and shard_wanted_by(hello) in self.closed_shards):
                    return
                far.sendall(hello)
            with self._lock:
                if kind == "tls" and self.open.count("tls") >= self.tls_max:
                    return
                self.open.append(kind)
            self._pass_both(near, far)
            with self._lock:
                self.open.remove(kind)
