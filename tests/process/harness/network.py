"""Proxies between the nodes, which can cut one node off. The clients of a listener still reach it."""

from __future__ import annotations

import contextlib
import socket
import threading
from collections.abc import Collection, Mapping

from .env import free_port
from .frames import dialler_of, receive_frame
from .node import Node
from .slow_link import SlowLink


class Network:
    def __init__(self, nodes: Mapping[int, Node]) -> None:
        """Call it before the nodes start."""
        self.isolated: int | None = None
        self.changed = threading.Condition()
        ports = {number: free_port() for number in nodes}
        self.links = [Link(self, node, ports[number]) for number, node in nodes.items()]
        for node in nodes.values():
            node.options["peer"] = [f"{number}=127.0.0.1:{port}" for number, port in ports.items()]

    def isolate(self, number: int | None) -> None:
        """None heals the network. Bytes that were held up then arrive, as they do with TCP."""
        with self.changed:
            self.isolated = number
            self.changed.notify_all()

    def wait_for_way(self, ends: Collection[int]) -> None:
        with self.changed:
            self.changed.wait_for(lambda: self.isolated not in ends)

    def close(self) -> None:
        self.isolate(None)
        for link in self.links:
            link.close()


class Link(SlowLink):
    def __init__(self, network: Network, node: Node, port: int) -> None:
        self.network, self.node = network, node
        super().__init__(port, node.port, bytes_per_s=0)

    def _serve(self, near: socket.socket) -> None:
        with near, contextlib.suppress(OSError), socket.create_connection(self.to) as far:
            if hello := receive_frame(near):
                ends = dialler_of(hello), self.node.id
                back = threading.Thread(target=self._carry, args=(far, near, ends), daemon=True)
                back.start()
                self._carry(near, far, ends, hello)
                back.join()

    def _carry(self, source: socket.socket, sink: socket.socket, ends: Collection[int], data: bytes = b"") -> None:
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := data or source.recv(1 << 16):
                self.network.wait_for_way(ends)
                sink.sendall(data)
                data = b""
        for end in source, sink:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)
