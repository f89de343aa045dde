"""Searches by time in logs whose times do not rise."""

import socket
import time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

from harness.copies import CopiesCase, at, wire
from harness.env import seconds, wait_until
from harness.frames import receive_answer

DAY_NS = 86_400 * 10**9
APPEND, COPY = wire.KINDS["ClientAppend"], 3


class WrongTimesCase(CopiesCase):
    def setUp(self) -> None:
        super().setUp()
        self.enterContext(mock.patch.dict(wire.STRUCTS, Condition=("<16xIB3x", "item condition")))
        self.enterContext(mock.patch.dict(wire.TABLES, {
            wire.KINDS["Hello"]: ("Hello", "role:u8 - cluster:u64 - - - - - - version:u8"),
            APPEND: ("ClientAppend", "items:[AppendItem] conditions:[Condition]")}))

    def append_at(self, time_ns: int, count: int) -> None:
        """Appends `count` entries "odd" as a copy, which keeps its time."""
        last = self.own.wait_until_equal((0,))[0]
        with socket.create_connection(("127.0.0.1", self.own.nodes[1].port), seconds(20)) as connection:
            def ask(frame: bytes) -> bytes:
                connection.sendall(frame)
                return receive_answer(connection)

            cluster = wire.checksum(self.own.name.encode())
            connection.sendall(wire.encode_frame(wire.KINDS["Hello"], {"role": 2, "cluster": cluster, "version": 2}))
            log = wire.decode_frame(ask(wire.encode_frame(wire.KINDS["ClientRead"], {"from_index": last})))[2]
            _, _, _, _, link, _, _, _, term, *_ = wire.BATCH_HEADER.unpack_from(log)
            payload = b"\x03\0\0\0odd" * count
            body = payload + wire.padding(len(payload))
            behind = (wire.checksum(payload), link, cluster, term, last + 1, 0, 0, time_ns, 0, count,
                      wire.BATCH_HEADER.size + len(body), len(payload))
            total = wire.checksum(wire.BATCH_HEADER.pack(b"SLUB", 1, wire.DATA, 0, 0, *behind))
            batch = wire.BATCH_HEADER.pack(b"SLUB", 1, wire.DATA, 0, total, *behind) + body
            ask(wire.encode_frame(APPEND, {"items": [{"request_id": 1, "group": 0, "batch_bytes": len(batch)}],
                                           "conditions": [{"item": 0, "condition": COPY}]}, batch))
        self.assertEqual(self.own.wait_until_equal((0,))[0], last + count)

    def read(self, *options: str) -> list[str]:
        return self.sluice("read", *at(self.own), *options, check=0).stdout.decode().split()


class WrongTimesTest(WrongTimesCase):
    def setUp(self) -> None:
        super().setUp()
        self.own = self.cluster(1)

    def test_old_times_after_young_entries_hide_and_delete_nothing(self) -> None:
        self.lines(self.own, 0, "young")
        self.append_at(time.time_ns() - 30 * DAY_NS, 20)
        self.lines(self.own, 0, "last")
        for _ in range(2):
            self.assertEqual(self.read("--since=1h"), ["young", *["odd"] * 20, "last"])
            self.sluice("trim", *at(self.own), "--group=0", "--before=1h", check=0)
            self.own.nodes[1].kill()
            self.own.start().wait_until_equal((0,))

    def test_a_search_that_skips_entries_finds_the_first_young_one(self) -> None:
        now = time.time_ns()
        for days in range(1, 9):
            self.append_at(now + days * DAY_NS, 1)
        self.append_at(now, 2)
        self.append_at(now + 9 * DAY_NS, 1)
        for days, count in [(3.5, 8), (8.5, 3), (9.5, 0)]:
            since = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime((now + days * DAY_NS) / 1e9))
            self.assertEqual(len(self.read("--since", since)), count)

    def test_a_trim_by_time_waits_for_a_leader_that_knows_the_end(self) -> None:
        self.own = self.cluster(3, name="restarted")
        self.lines(self.own, 0, "old")
        self.own.wait_until_equal((0,))
        for node in self.own.nodes.values():
            node.kill()
        self.own.nodes[1].start()  # alone, it answers reads but knows no commit index
        with ThreadPoolExecutor() as pool:
            trim = pool.submit(self.sluice, "trim", *at(self.own), "--group=0", "--before=0s", "--timeout-ms=20000", check=0)
            self.assertRaises(TimeoutError, trim.result, 1)
            for node in 2, 3:
                self.own.nodes[node].start()
            trim.result()
        self.own.wait_until_equal((0,))
        self.assertEqual(self.read(), [])

    def test_an_old_time_of_the_first_data_is_not_believed(self) -> None:
        self.append_at(time.time_ns() - DAY_NS, 1)
        said = self.sluice("trim", *at(self.own), "--group=0", "--before=1h", check=0).stderr.decode()
        self.assertIn("times step back", said)
        self.assertIn(f"begin at index {self.entries(self.own, 0)[0].index + 1}", said)
        self.assertEqual(self.read("--since=1h"), ["odd"])

    def test_a_time_in_the_future_does_not_hold_retention(self) -> None:
        self.lines(self.own, 0, "right")
        self.append_at(time.time_ns() + 3650 * DAY_NS, 1)
        self.assertIn(b"in the future", self.sluice("read", *at(self.own), "--since=0s", check=0).stderr)
        self.sluice("group", "set", 0, "--retain-age=1s", *at(self.own), check=0)
        wait_until(lambda: not self.read(), "all entries expire", pause_s=0.2)
