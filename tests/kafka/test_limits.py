"""Bad requests and bad clients get a refusal and bounded memory, and others go on."""

import contextlib
import io
import socket
import struct

from kafka.protocol.admin import ApiVersionRequest, ApiVersionResponse

from harness.env import TIME_FACTOR, allow_open_files, wait_until
from harness.faults import with_faults
from kafka_case import KafkaCase
from raw_client import (NOT_LEADER, UNSUPPORTED_VERSION, RawClient, batch, fetch_request, frame, frame_of, produce_request,
                        produced, records)

MIB = 1 << 20


class LimitsTest(KafkaCase):
    command = "kafka"

    def start(self, **options):
        self.kafka_cluster(size=1, **options)
        self.create_topic("t")
        self.node = self.nodes[1]

    def assert_serves(self, value=b"still there"):
        client = self.connect(self.node)
        offset = client.produce("t", batch([value])).offset
        self.assertEqual(records(client.fetch("t", offset, wait_ms=30_000)), [(offset, value)])

    def test_a_request_that_cannot_be_answered_closes_the_connection_and_the_log_says_why(self):
        self.start()
        for data, why in (
                (frame(3, 1, struct.pack(">i", 2**31 - 1)), "request Metadata of version 1 is malformed"),
                (frame(3, 1, struct.pack(">i", 300_000) + bytes(600_000)), "has more than 200000 elements"),
                (frame(1, 99, b""), "Fetch in version 99, and 4 to 13 are supported"),
                (frame(76, 0, b""), "key 76, which is not supported"),
                (b"\0\0\0\2\0\0", "without a header"),
                (b"GET / HTTP/1.1\r\n\r\n", "announced a request of 1195725856 bytes"),
                (b"\x16\3\1\0\0", "uses TLS")):
            client = self.connect(self.node)
            client.socket.sendall(data)
            self.assertIsNone(client.receive_frame(), why)
            wait_until(lambda: why in self.node.log(), f"the log says: {why}")

        client = self.connect(self.node)
        client.socket.sendall(frame(18, 99, b""))
        versions = ApiVersionResponse[0].decode(io.BytesIO(client.receive_frame()[4:]))
        self.assertEqual(versions.error_code, UNSUPPORTED_VERSION)
        self.assertEqual(versions.api_versions, client.ask(ApiVersionRequest[0]()).api_versions)
        keys = {key for key, _, _ in versions.api_versions}
        self.assertFalse(keys & {27, 76}, "markers from clients, and share groups")
        self.assert_serves()

    def test_random_bodies_of_each_request_do_no_harm(self):
        self.start()
        pieces = [b"\0", b"\0\0", b"\0\0\0\0", b"\0\0\0\1", b"\0\1t", b"\2t", b"\1", b"\2", b"\xff\xff", b"\xff" * 4,
                  b"\x7f\xff\xff\xff", b"\x80\0\0\0"]
        for key, first, last in self.connect(self.node).ask(ApiVersionRequest[0]()).api_versions:
            for version in list(range(first, last + 1)) * 4:
                body = b"".join(self.random.choices(pieces, [4, 3, 4, 6, 4, 3, 2, 3, 1, 1, 1, 1], k=12)) + bytes(64)
                with contextlib.closing(RawClient(self.node.kafka_port)) as client:
                    client.socket.sendall(frame(key, version, body))
        self.create_topic("other")
        self.assertEqual(self.connect(self.node).produce("other", batch([b"a"])).error, 0)
        self.assertEqual(self.node.stop(), 0)

    def test_idle_connections_and_announced_sizes_take_little_memory(self):
        allow_open_files(2000)
        self.start(kafka_connections_max=1000)
        self.assert_serves()
        before = self.node.rss_bytes()
        idle = [self.connect(self.node) for _ in range(1100)]
        for client in idle[::2]:
            client.socket.sendall(struct.pack(">i", 30 * MIB) + b"half")
        self.assert_serves()
        self.assertIsNone(idle[1].receive_frame(), "the oldest one without a request has given way")
        if TIME_FACTOR == 1:  # a sanitizer needs more memory
            self.assertLess(self.node.rss_bytes() - before, 32 * MIB)

    def test_the_padding_of_a_waiting_request_holds_no_memory(self):
        self.start(kafka_memory_bytes="8MiB")
        waiting, request = self.connect(self.node), fetch_request("t", {0: 0}, wait_ms=60_000, min_bytes=1000)
        waiting.socket.sendall(frame(request.API_KEY, request.API_VERSION, request.encode() + bytes(MIB)))
        self.assert_serves()
        self.assert_serves(bytes(1000))
        self.assertIsNotNone(waiting.receive_frame())

    def test_half_requests_and_consumers_that_never_read_share_bounded_memory(self):
        self.start(kafka_memory_bytes="8MiB", tail_bytes="16MiB")
        self.kcat("-P", "-t", "t", stdin=(b"x" * 100_000 + b"\n") * 160)
        large = bytes(300_000)
        self.assert_serves(large)
        before = self.node.rss_bytes()
        for _ in range(60):  # each asks for 20 x 8 MiB
            deaf = self.connect(self.node)
            deaf.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            deaf.socket.sendall(frame_of(fetch_request("t", {0: 0}, wait_ms=100, partition_bytes=8 * MIB)) * 20)
        for _ in range(30):
            half = self.connect(self.node)
            half.socket.setblocking(False)
            with contextlib.suppress(BlockingIOError):
                half.socket.sendall(struct.pack(">i", 30 * MIB) + bytes(8 * MIB))
        peak = 0

        def has_closed_some():
            nonlocal peak
            self.assertEqual(self.ask_once(self.node, lambda client: client.produce("t", batch([b"small"])).error), 0)
            peak = max(peak, self.node.rss_bytes())
            return "made no progress" in self.node.log()

        wait_until(has_closed_some, "stalled connections are closed")
        self.assert_serves(large)
        self.assertLess(max(peak, self.node.rss_bytes()) - before, 96 * MIB)

    def stall_and_produce(self, batch_of):
        """batch_of(number, value) returns the first batch of a producer."""
        node = self.kafka_cluster(size=1, start=False, kafka_memory_bytes="8MiB").nodes[1]
        hang = with_faults(node) / "disk_hangs"
        node.start()
        self.wait_for_brokers(node, 1)
        self.create_topic("t")
        data = frame_of(produce_request("t", batch_of(1, bytes(250_000)), acks=0))
        small = [batch_of(number, bytes(10_000)) for number in range(2, 202)]
        before = node.rss_bytes()
        hang.touch()
        self.addCleanup(hang.unlink, missing_ok=True)
        while "made no progress" not in node.log():
            with contextlib.closing(RawClient(node.kafka_port)) as client, contextlib.suppress(ConnectionError):
                client.socket.sendall(data)
                client.socket.shutdown(socket.SHUT_WR)
                self.assertIsNone(client.receive_frame())
            self.assertLess(node.rss_bytes() - before, 64 * MIB)

        # They need more than the rest of the memory, and are too small to be closed.
        waiting = [(self.connect(node), one) for one in small]
        for client, one in waiting:
            client.send(produce_request("t", one))
        self.assertEqual(self.connect(node).ask(ApiVersionRequest[0]()).error_code, 0)
        hang.unlink()
        for client, one in waiting:
            error = produced(client.receive()).error
            # In a long stall, the question about a new producer times out. Clients then send the batch again.
            self.assertEqual(client.produce("t", one).error if error == NOT_LEADER else error, 0)

    def test_batches_of_closed_connections_wait_for_a_stalled_log_in_bounded_memory(self):
        self.stall_and_produce(lambda number, value: batch([value]))

    def test_batches_of_closed_connections_wait_for_their_epoch_in_bounded_memory(self):
        self.stall_and_produce(lambda number, value: batch([value], producer=number, epoch=0, sequence=0))
