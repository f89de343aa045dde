"""A client of HTTP/2 that sends whatever frames it is given, and reads only when it is asked to."""

import socket
import struct

from harness.env import seconds

DATA, HEADERS, RESET, SETTINGS, PING, GOAWAY, WINDOW, CONTINUATION = 0, 1, 3, 4, 6, 7, 8, 9
END_STREAM, ACK, END_HEADERS = 1, 1, 4
INTERNAL_ERROR, ENHANCE_YOUR_CALM = 2, 11
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
WATCH, PUT, RANGE = "/etcdserverpb.Watch/Watch", "/etcdserverpb.KV/Put", "/etcdserverpb.KV/Range"


def frame(kind, flags=0, stream=0, payload=b""):
    return len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload


def headers(stream, path, flags=END_HEADERS, method="POST"):
    fields = {":method": method, ":scheme": "http", ":path": path, ":authority": "a", "content-type": "application/grpc"}
    return frame(HEADERS, flags, stream, b"".join(bytes([0, len(name)]) + name.encode() + bytes([len(value)]) + value.encode()
                                                  for name, value in fields.items()))


def prefixed(message):
    return struct.pack(">BI", 0, message.ByteSize()) + message.SerializeToString()


def data(stream, payload, flags=0):
    pieces = [payload[at:at + 16384] for at in range(0, len(payload), 16384)]
    return b"".join(frame(DATA, flags * (i + 1 == len(pieces)), stream, piece) for i, piece in enumerate(pieces))


class RawConnection:
    def __init__(self, port, window_bytes=65535):
        """`window_bytes`: what the server may send on each stream."""
        self.socket = socket.create_connection(("127.0.0.1", port), seconds(30))
        self.input = self.socket.makefile("rb")
        self.send(PREFACE + frame(SETTINGS, payload=struct.pack(">HI", 4, window_bytes)) +
                  frame(WINDOW, payload=struct.pack(">I", 1 << 30)))

    def close(self):
        self.input.close()
        self.socket.close()

    def send(self, payload):
        """Returns False if the server has closed the connection."""
        try:
            self.socket.sendall(payload)
            return True
        except ConnectionError:
            return False

    def frames(self):
        """Yields kind, flags, stream and payload, until the server closes the connection."""
        try:
            while len(head := self.input.read(9)) == 9:
                yield *struct.unpack(">BBI", head[3:]), self.input.read(int.from_bytes(head[:3], "big"))
        except ConnectionError:
            return

    def next(self, kind):
        """The payload of the next frame of this kind."""
        return next(payload for got, _, _, payload in self.frames() if got == kind)
