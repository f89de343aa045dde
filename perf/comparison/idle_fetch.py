"""A consumer that polls idle partitions of Kafka's port.

librdkafka has no fetch sessions, so this module writes the requests. Like Java's consumer it asks for a session, and
names all partitions in each request for as long as it has none."""

import shutil
import socket
import struct
import time
from typing import Any

from . import cluster, process, threads
from .rows import POLL_BYTES, POLL_CPU, POLL_NODE_CPU, RATE, IdlePoll
from .stream import Setting

FETCH, VERSION = 1, 11
WAIT_MS, BYTES_MAX, PARTITION_BYTES_MAX = 500, 50 << 20, 1 << 20  # the defaults of Java's consumer
SHORT_WAIT_MS = 10  # At 500 ms, the ticks of the idle node vary by more than the polls cost.
TOPIC = b"\x00\x04perf"
POLLS_MIN, WARM_UP_POLLS_MIN, WARM_UP_POLLS_MAX = 4, 6, 60


class Consumer:
    def __init__(self, connection: socket.socket, partitions: int) -> None:
        self.connection, self.input, self.partitions = connection, connection.makefile("rb"), partitions
        self.session = self.epoch = 0
        self.traffic_bytes = 0  # in both directions

    def request(self, wait_ms: int) -> bytes:
        topics = struct.pack(">i", 0)
        if not self.session:
            topics = struct.pack(">i", 1) + TOPIC + struct.pack(">i", self.partitions) + b"".join(
                struct.pack(">iiqqi", partition, -1, 0, -1, PARTITION_BYTES_MAX) for partition in range(self.partitions))
        return (struct.pack(">hhi", FETCH, VERSION, 0) + TOPIC +  # The client has the name of the topic.
                struct.pack(">iiiibii", -1, wait_ms, 1, BYTES_MAX, 0, self.session, self.epoch) + topics + struct.pack(">ih", 0, 0))

    def poll(self, wait_ms: int = WAIT_MS) -> None:
        request = self.request(wait_ms)
        self.connection.sendall(struct.pack(">i", len(request)) + request)
        answer = self.input.read(int.from_bytes(self.input.read(4), "big"))
        self.traffic_bytes += 8 + len(request) + len(answer)
        error, self.session, topics = struct.unpack_from(">8xhii", answer)
        self.epoch = self.epoch + 1 if self.session else 0
        # Without records, each partition takes 42 bytes, and has its error after its number.
        errors = {error, *(code for code, in struct.iter_unpack(">4xh36x", answer[18 + len(TOPIC) + 4:] if topics else b""))}
        if errors != {0}:
            raise process.Failed(f"a fetch got the error {max(errors, key=abs)}")


def warm_up(consumer: Consumer, directory: str) -> None:
    """Until the groups are at rest, and the new node has stopped writing its spare segments."""
    used_bytes = []
    for _ in range(WARM_UP_POLLS_MAX):
        consumer.poll()
        used_bytes.append(shutil.disk_usage(directory).used)
        if len(used_bytes) >= WARM_UP_POLLS_MIN and used_bytes[-1] == used_bytes[-3]:
            return
    raise process.Failed(f"the files in {directory} keep growing")


def cost_of_a_poll_us(consumer: Consumer, pids: list[int], seconds: float) -> float:
    """The node's processor time beyond that of the same time without polls."""
    watch, began, polls = threads.Watch(pids), time.monotonic(), 0
    while time.monotonic() < began + seconds:
        consumer.poll(SHORT_WAIT_MS)
        polls += 1
    busy_ns, spent_s = watch.stop()[0].total_ns, time.monotonic() - began
    watch = threads.Watch(pids)
    time.sleep(spent_s)
    return (busy_ns - watch.stop()[0].total_ns) / polls / 1000


def run(setting: Setting, load: IdlePoll) -> dict[str, Any]:
    """Counts whole polls, and all that the node does meanwhile. Raises Failed."""
    with cluster.running(setting.binary, setting.memory_dir, load, setting.node_options) as nodes:
        try:
            with process.connect(nodes.servers[0]) as connection:
                consumer = Consumer(connection, load.partitions)
                warm_up(consumer, setting.memory_dir)
                polls, consumer.traffic_bytes = max(POLLS_MIN, round(setting.seconds * 1000 / WAIT_MS)), 0
                with threads.profiled(nodes.pids, setting.profile):
                    watch, began = threads.Watch(nodes.pids), time.monotonic()
                    for _ in range(polls):
                        consumer.poll()
                    times, seconds = watch.stop()[0], time.monotonic() - began
                traffic_bytes = consumer.traffic_bytes
                poll_us = cost_of_a_poll_us(consumer, nodes.pids, setting.seconds)
        except (OSError, struct.error) as error:
            raise process.Failed(f"a fetch failed: {error}") from error
    return {RATE: 0, POLL_BYTES: traffic_bytes / seconds, POLL_CPU: poll_us, POLL_NODE_CPU: times.total_ns / seconds / 1e6,
            "polls_per_s": polls / seconds, "session": bool(consumer.session), "shares": times.shares()}
