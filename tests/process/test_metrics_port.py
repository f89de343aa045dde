"""Bad requests to the port of --metrics, and the waits of a stop."""

import collections
import contextlib
import os
import random
import socket
import subprocess
import unittest

from harness.case import ProcessTest
from harness.env import die_with_parent, seconds, wait_until
from harness.metrics import get, with_metrics

REQUEST = b"GET /livez HTTP/1.1\r\nHost: x\r\n"
CHUNKED = REQUEST + b"Transfer-Encoding: chunked\r\n\r\n"
METHODS = [b"GET"] * 6 + [b"HEAD", b"POST", b"CONNECT", b"OPTIONS", b"TRACE", b"get", b""]
TARGETS = [b"/livez", b"/readyz", b"/metrics", b"/", b"*", b"/%", b"/%00?a=%zz#", b"//", b"http://x:99999/", b"x:1", b""]
VERSIONS = [b"HTTP/1.1"] * 4 + [b"HTTP/1.0", b"HTTP/0.9", b"HTTP/9.9", b"HTTP/1.-1", b""]
HEADERS = [b"Transfer-Encoding: chunked"] * 4 + [
    b"Content-Length: 0", b"Content-Length: 5", b"Content-Length: -1", b"Content-Length: 99999999999999999999",
    b"Expect: 100-continue", b"Expect: other", b"Connection: close", b"Connection: keep-alive", b"Host: [", b" folded",
    b"Proxy-Connection: keep-alive", b":", b"no colon"]
BODIES = [b"", b"0\r\n\r\n", b"0\r\nTrailer: x\r\n\r\n", b"5\r\nhello\r\n0\r\n\r\n", b"-1\r\n", b"0;x=y\r\n", b"\r\n", b"0",
          b"ffffffffffffffff\r\n"]


def bad_request(draw: random.Random) -> bytes:
    first = draw.choice([b"GET /livez HTTP/1.1", b" ".join(map(draw.choice, (METHODS, TARGETS, VERSIONS)))])
    lines = [first, *draw.choices(HEADERS, k=draw.randrange(4))]
    request = bytearray(draw.choice([b"\r\n", b"\r\n", b"\n"]).join([*lines, b"", draw.choice(BODIES)]))
    for _ in range(draw.randrange(3)):
        at, kind = draw.choice([draw.randrange(len(request) + 1), len(request)]), draw.randrange(6)
        if kind == 0:
            request[at:at + 1] = draw.randbytes(draw.randrange(3))
        elif kind == 1:
            del request[at:]
        elif kind < 5:
            request[at:at] = draw.choice([b"0", b" ", b"\0", b"\r", b"\r\n", b"a:b\n"]) * draw.choice([4096, 70_000])
        else:
            request *= draw.choice([2, 50])
    return bytes(request[:200_000])


class MetricsPortTest(ProcessTest):
    def setUp(self) -> None:
        super().setUp()
        cluster = self.cluster(1, start=False)
        self.node, self.port = cluster.nodes[1], with_metrics(cluster)[1]

    def send(self, request: bytes) -> socket.socket:
        connection = self.enterContext(socket.create_connection(self.port.split(":"), seconds(5)))
        with contextlib.suppress(ConnectionError):
            connection.sendall(request)
        return connection

    def test_a_request_without_an_end_is_closed(self) -> None:
        self.node.start()
        for request in (CHUNKED + b"0" * 70_000, CHUNKED + b"0\r\n" + b"x" * 70_000, REQUEST + b"x" * 70_000,
                        (REQUEST + b"\r\n") * 20 + CHUNKED + b"\0" * 70_000):
            with self.send(request) as connection, contextlib.suppress(ConnectionError):
                while connection.recv(65536):  # the time-out is shorter than the node's
                    pass
        connection = self.send((REQUEST + b"\r\n") * 99 + REQUEST + b"Connection: close\r\n\r\n")
        with connection.makefile("rb") as answers:
            self.assertEqual(answers.read().count(b"HTTP/1.1 200"), 100)
        self.assertEqual(self.node.stop(), 0)

    def test_random_requests_leave_the_port_and_the_stop_working(self) -> None:
        self.node.start()
        before = len(self.node.socket_inodes())
        draw = random.Random(int(os.environ.get("SLUICE_SEED", "1")))
        held: collections.deque[socket.socket] = collections.deque()
        for number in range(1000):
            held.append(self.send(bad_request(draw)))
            if number % 5 == 0:
                with contextlib.suppress(OSError):
                    held[-1].shutdown(socket.SHUT_WR)
            if number % 7 == 0:
                held.pop().close()
            if len(held) > 50:
                held.popleft().close()
            if number % 4 == 0:
                self.assertEqual(get(self.port, "/livez")[0], 200)
        self.assertEqual(get(self.port, "/livez")[0], 200)
        wait_until(lambda: len(self.node.socket_inodes()) <= before + 32, "at most 32 connections are open", 5)
        self.send(b"GET / HTTP/1.1\r\n\r\n" * 2000)  # and reads no answer
        self.assertEqual(self.node.stop(), 0)

    def test_a_node_stops_although_nobody_reads_its_log(self) -> None:
        unread, log = os.pipe()
        self.addCleanup(os.close, unread)
        self.addCleanup(os.close, log)
        os.set_blocking(log, False)
        with contextlib.suppress(BlockingIOError):
            while True:
                os.write(log, bytes(4096))
        os.set_blocking(log, True)
        self.node.process = subprocess.Popen(self.node.arguments(), stdout=subprocess.DEVNULL, stderr=log,
                                             preexec_fn=die_with_parent)
        wait_until(lambda: get(self.port, "/readyz")[0] == 200, "the node serves")
        self.assertEqual(self.node.stop(), 0)


if __name__ == "__main__":
    unittest.main()
