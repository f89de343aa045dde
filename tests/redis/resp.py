"""A client that sends and receives separately, and never tries again. It reads RESP2 and RESP3."""

import contextlib
import select
import socket

from harness.env import seconds


class Refusal(Exception):
    """An error reply."""


class Push(list):
    """A message of RESP3 that answers no command."""


def encode(*words):
    parts = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b"".join([b"*%d\r\n" % len(parts), *(b"$%d\r\n%s\r\n" % (len(part), part) for part in parts)])


class Connection:
    def __init__(self, address, timeout_s=30.0, tls=None):
        """`address` is a port on loopback, or the path of a Unix socket. `tls` is an SSLContext."""
        local = isinstance(address, str)
        self.socket = socket.socket(socket.AF_UNIX if local else socket.AF_INET)
        try:
            self.socket.settimeout(seconds(timeout_s))
            self.socket.connect(address if local else ("127.0.0.1", address))
            if not local:
                self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            if tls:
                self.socket = tls.wrap_socket(self.socket, server_hostname="127.0.0.1")
        except OSError:
            self.socket.close()
            raise
        self.file = self.socket.makefile("rb")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        self.file.close()
        self.socket.close()

    def interrupt(self):
        """Ends the receive() of another thread."""
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)

    def send(self, *commands):
        self.socket.sendall(b"".join(encode(*command) for command in commands))

    def is_readable(self):
        return bool(select.select([self.socket], [], [], 0)[0])

    def receive(self):
        """The next reply. An error is returned as a Refusal. Strings are decoded as Latin-1."""
        line = self.file.readline()
        if not line.endswith(b"\r\n"):
            raise ConnectionError("the connection was closed")
        kind, text = chr(line[0]), line[1:-2].decode("latin-1")
        if kind == "_" or (kind in "$*" and text == "-1"):
            return None
        if kind in "$=":
            data = self.file.read(int(text) + 2)
            if len(data) < int(text) + 2:
                raise ConnectionError("the connection was closed inside a reply")
            return data[:-2].decode("latin-1")
        if kind == "%":
            return {self.receive(): self.receive() for _ in range(int(text))}
        if kind in "*~>":
            return {"*": list, "~": set, ">": Push}[kind](self.receive() for _ in range(int(text)))
        return {"+": str, "-": Refusal, ":": int, "(": int, ",": float, "#": "t".__eq__}[kind](text)

    def pipeline(self, *commands):
        """The replies. The first error among them is raised."""
        self.send(*commands)
        replies = [self.receive() for _ in commands]
        for reply in replies:
            if isinstance(reply, Refusal):
                raise reply
        return replies

    def ask(self, *words):
        return self.pipeline(words)[0]

    def info(self, section):
        return dict(line.split(":", 1) for line in self.ask("INFO", section).splitlines() if ":" in line)
