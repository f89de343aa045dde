"""Proxies on loopback: one passes a limited number of bytes a second in each direction, and others delay answers."""

import contextlib
import queue
import socket
import threading
import time

from .frames import dialler_of, receive_frame

PIECE_S = 0.005  # so much of the stream is passed at once


class SlowLink:
    def __init__(self, port: int, to_port: int, bytes_per_s: int) -> None:
        self.to = ("127.0.0.1", to_port)
        self.bytes_per_s = bytes_per_s
        self.cut = False  # True: the bytes are dropped
        self.gone = False
        self.refuses: set[int] = set()  # New connections of these nodes are closed.
        self.listener = socket.create_server(("127.0.0.1", port))
        threading.Thread(target=self._accept, daemon=True).start()

    def vanish(self) -> None:
        """Refuses new connections, and ends the others with their next bytes."""
        self.gone = True
        self.listener.shutdown(socket.SHUT_RDWR)

    def close(self) -> None:
        if not self.gone:
            self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                near, _ = self.listener.accept()
                threading.Thread(target=self._serve, args=(near,), daemon=True).start()

    def _serve(self, near: socket.socket) -> None:
        with near, contextlib.suppress(OSError), socket.create_connection(self.to) as far:
            if self.refuses:
                hello = receive_frame(near)
                if not hello or dialler_of(hello) in self.refuses:
                    return
                far.sendall(hello)
            self._pass_both(near, far)

    def _pass_both(self, near: socket.socket, far: socket.socket) -> None:
        back = threading.Thread(target=self._pass, args=(far, near), daemon=True)
        back.start()
        self._pass(near, far)
        back.join()

    def _pass(self, source: socket.socket, sink: socket.socket) -> None:
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while (data := source.recv(int(self.bytes_per_s * PIECE_S))) and not self.gone:
                if not self.cut:
                    sink.sendall(data)
                time.sleep(len(data) / self.bytes_per_s)
        for end in source, sink:
            with contextlib.suppress(OSError):
                end.shutdown(socket.SHUT_RDWR)


class LongLink(SlowLink):
    def __init__(self, port: int, to_port: int) -> None:
        self.delay_s = 0.0
        super().__init__(port, to_port, bytes_per_s=1 << 24)

    def _pass_both(self, near: socket.socket, far: socket.socket) -> None:
        answers: queue.Queue[tuple[float, bytes]] = queue.Queue()

        def receive() -> None:
            with contextlib.suppress(OSError):
                while data := far.recv(1 << 16):
                    answers.put((time.monotonic() + self.delay_s, data))
            answers.put((0, b""))
        threading.Thread(target=self._pass, args=(near, far), daemon=True).start()
        threading.Thread(target=receive, daemon=True).start()
        near.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        for due, data in iter(answers.get, (0, b"")):
            time.sleep(max(due - time.monotonic(), 0))
            near.sendall(data)
        near.shutdown(socket.SHUT_RDWR)


class CountingLink(SlowLink):
    """Counts the turns of its clients. What they send without waiting for an answer makes one turn."""

    def __init__(self, port: int, to_port: int) -> None:
        self.address = f"127.0.0.1:{port}"
        self.turns = 0
        super().__init__(port, to_port, bytes_per_s=1 << 28)

    def _pass_both(self, near: socket.socket, far: socket.socket) -> None:
        threading.Thread(target=self._pass, args=(far, near), daemon=True).start()
        while near.recv(1, socket.MSG_PEEK):
            time.sleep(4 * PIECE_S)
            self.turns += 1
            far.sendall(near.recv(1 << 22))


class LateLink(SlowLink):
    """The first answer on each connection waits, as behind the TLS handshakes of many others."""

    def __init__(self, port: int, to_port: int, wait_s: float) -> None:
        self.wait_s = wait_s
        super().__init__(port, to_port, bytes_per_s=1 << 24)

    def _pass_both(self, near: socket.socket, far: socket.socket) -> None:
        threading.Thread(target=self._pass, args=(near, far), daemon=True).start()
        time.sleep(self.wait_s)
        self._pass(far, near)
