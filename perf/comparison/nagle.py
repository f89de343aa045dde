"""The rate of a client with and without Nagle's algorithm, on each port of one node.

The algorithm holds back the second part of a request until the first one is acknowledged. So each client here sends
requests that take more than one write."""

import contextlib
import select
import socket
import socketserver
import ssl
import struct
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from . import cluster, process, stream
from .nodes import CLUSTER_ID
from .rows import BATCH_RECORDS, RATE, Nagle
from .stream import Setting

VALUE = bytes(range(256)) * 64  # 16 KiB
SMALL_LOGS = ("--segment-bytes=16MiB", "--retain-bytes=4MiB")  # They are soon recycled.
FIRST_WRITE_BYTES = 32
DATA, HEADERS, RESET, SETTINGS, GO_AWAY, WINDOW_UPDATE = 0, 1, 3, 4, 7, 8  # frames of HTTP/2
END_STREAM, ACKNOWLEDGE, END_HEADERS = 1, 1, 4
FRAME_BYTES_MAX = 16_384


class Relay(socketserver.BaseRequestHandler):
    """Passes a client's bytes on in two writes, like a client that writes a header and then its payload."""
    server: "RelayServer"

    def handle(self) -> None:
        self.request.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        with contextlib.suppress(OSError), connect(self.server.target, self.server.load, None) as node:
            while True:
                source = select.select([self.request, node], [], [])[0][0]
                if not (data := source.recv(1 << 16)):
                    return
                if source is node:
                    self.request.sendall(data)
                else:
                    node.sendall(data[:FIRST_WRITE_BYTES])
                    node.sendall(data[FIRST_WRITE_BYTES:])


class RelayServer(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, target: str, load: Nagle) -> None:
        super().__init__(("127.0.0.1", 0), Relay)
        self.target, self.load = target, load


@contextlib.contextmanager
def relaying(target: str, load: Nagle) -> Iterator[str]:
    with RelayServer(target, load) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()


def append_batches(setting: Setting, load: Nagle) -> float:
    """One producer in a closed loop. librdkafka has its defaults, except for idempotence and Java's size of a batch."""
    with contextlib.ExitStack() as stack:
        nodes = stack.enter_context(cluster.running(setting.binary, setting.memory_dir, load, [*SMALL_LOGS, *setting.node_options]))
        if load.kafka:
            options = ["--set=batch.size=16384", f"--set=socket.nagle.disable={str(not load.nagle).lower()}"]
        else:  # Sluice's client always turns the algorithm off, and writes a request at once.
            options = [f"--outstanding={BATCH_RECORDS}"]
            nodes.servers = [stack.enter_context(relaying(nodes.servers[0], load))]
        driver = stack.enter_context(stream.driving(setting, nodes, "--producers=1", f"--batch-records={BATCH_RECORDS}", *options))
        time.sleep(setting.warmup)
        first = driver.counts()
        time.sleep(setting.seconds)
        last = driver.counts()
    return float((last["acknowledged"] - first["acknowledged"]) / (last["seconds"] - first["seconds"]))


class RedisClient:
    """Writes a large value apart from its command, as redis-py does."""

    def __init__(self, connection: socket.socket) -> None:
        self.connection, self.input = connection, connection.makefile("rb")

    def call(self) -> None:
        for part in b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n" % len(VALUE), VALUE, b"\r\n":
            self.connection.sendall(part)
        if (answer := self.input.readline()) != b"+OK\r\n":
            raise process.Failed(f"SET got the answer {answer!r}")


class EtcdClient:
    """Writes each frame of HTTP/2 by itself."""

    def __init__(self, connection: socket.socket) -> None:
        self.connection, self.input, self.stream = connection, connection.makefile("rb"), -1
        self.window = 65_535
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        self.send(SETTINGS, 0, 0, b"")
        self.send(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30))
        fields = {b":method": b"POST", b":scheme": b"https" if isinstance(connection, ssl.SSLSocket) else b"http",
                  b":path": b"/etcdserverpb.KV/Put", b":authority": b"perf", b"content-type": b"application/grpc", b"te": b"trailers"}
        self.headers = b"".join(b"\0%c%b%c%b" % (len(name), name, len(value), value) for name, value in fields.items())
        put = b"\x0a\x01k\x12\x80\x80\x01" + VALUE  # key = 1, value = 2
        self.message = struct.pack(">BI", 0, len(put)) + put

    def send(self, kind: int, flags: int, number: int, payload: bytes) -> None:
        self.connection.sendall(struct.pack(">IBI", len(payload) << 8 | kind, flags, number) + payload)

    def receive(self) -> tuple[int, int]:
        """Returns the kind and the flags of the next frame."""
        size_and_kind, flags, number = struct.unpack(">IBI", self.input.read(9))
        kind, payload = size_and_kind & 0xff, self.input.read(size_and_kind >> 8)
        if kind in (RESET, GO_AWAY):
            raise process.Failed("a put was cancelled")
        if kind == SETTINGS and not flags & ACKNOWLEDGE:
            self.send(SETTINGS, ACKNOWLEDGE, 0, b"")
        if kind == WINDOW_UPDATE and number == 0:
            self.window += int.from_bytes(payload, "big")
        return kind, flags

    def call(self) -> None:
        while self.window < len(self.message):
            self.receive()
        self.window -= len(self.message)
        self.stream += 2
        self.send(HEADERS, END_HEADERS, self.stream, self.headers)
        self.send(DATA, 0, self.stream, self.message[:FRAME_BYTES_MAX])
        self.send(DATA, END_STREAM, self.stream, self.message[FRAME_BYTES_MAX:])
        frames = [self.receive()]
        while frames[-1][0] != HEADERS or not frames[-1][1] & END_STREAM:
            frames.append(self.receive())
        if not any(kind == DATA for kind, _ in frames):  # An error has only headers.
            raise process.Failed("a put was refused")


def connect(address: str, load: Nagle, tls_dir: str | None) -> socket.socket:
    connection = process.connect(address)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, not load.nagle)
    if not tls_dir:
        return connection
    context = ssl.create_default_context(cafile=f"{tls_dir}/ca.crt")
    context.load_cert_chain(f"{tls_dir}/tls.crt", f"{tls_dir}/tls.key")
    context.set_alpn_protocols(["h2"] if load.listener == "etcd" else [])
    return context.wrap_socket(connection, server_hostname="127.0.0.1")


def calls_per_s(call: Callable[[], None], seconds: float) -> float:
    began, count = time.monotonic(), 0
    while count == 0 or time.monotonic() < began + seconds:
        call()
        count += 1
    return count / (time.monotonic() - began)


def listener_options(load: Nagle, address: str, directory: str) -> list[str]:
    certificates = f"{directory}/tls/node-1"
    if load.listener == "etcd":
        return ["etcd", f"--listen-client-urls=http{'s' * load.tls}://{address}", *([f"--tls-dir={certificates}"] * load.tls)]
    return ["redis", "serve", f"--redis-listen={address}", *([f"--redis-tls-dir={certificates}"] * load.tls)]


def call_listener(setting: Setting, load: Nagle) -> float:
    """One request at a time, with a value of 16 KiB."""
    own, address = (f"127.0.0.1:{port}" for port in process.free_ports(2))
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory(dir=setting.memory_dir))
        tls_dir = cluster.make_certificates(setting.binary, directory) if load.tls else None
        child = process.start(
            [setting.binary, *listener_options(load, address, directory), "--node-id=1", f"--cluster-id={CLUSTER_ID}",
             f"--data-dir={directory}/node-1", f"--listen={own}", f"--peer=1={own}", "--no-pin", "--busy-poll-us=0",
             "--segment-bytes=16MiB", *setting.node_options], f"{directory}/log")
        stack.callback(process.stop, [child])
        clients: list[EtcdClient | RedisClient] = []

        def serves() -> bool:
            if child.poll() is not None:
                return True
            try:
                connection = stack.enter_context(connect(address, load, tls_dir))
                clients.append(EtcdClient(connection) if load.listener == "etcd" else RedisClient(connection))
                clients[-1].call()
            except (OSError, struct.error) as error:
                raise process.Failed(str(error)) from error
            return True

        cluster.wait_until(serves, "the listener serves")
        if child.poll() is not None:
            raise process.Failed(f"the node ended: {process.last_line(f'{directory}/log')}")
        try:
            calls_per_s(clients[-1].call, setting.warmup)
            rate = calls_per_s(clients[-1].call, setting.seconds)
        except (OSError, struct.error) as error:
            raise process.Failed(f"a request failed: {error}") from error
    return rate


def run(setting: Setting, load: Nagle) -> dict[str, Any]:
    """Raises Failed."""
    return {RATE: (call_listener if load.listener else append_batches)(setting, load)}
