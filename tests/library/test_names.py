"""The names of groups in Python."""

import asyncio
import concurrent.futures
import queue

import sluice
import sluice.aio
from harness.env import wait_until
from test_secure import Nothing
from wal_case import WalCase, records


class NamesTest(WalCase):
    def test_all_callers_open_the_same_group(self):
        self.assert_fails("unknown_group", self.session.find_group, "orders")
        self.assert_fails("unknown_group", self.session.append, "orders", "a")
        self.assert_fails("invalid_request", self.session.open_group, "7")
        self.assertRaises(ValueError, self.session.append, "", "a")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            numbers = set(pool.map(lambda session: session.open_group("orders"), [self.open() for _ in range(4)]))
        self.assertEqual(numbers, {self.session.find_group("orders")})
        self.assertEqual(len(self.session.groups()), 6)  # with the directory

    def test_logs_are_listed_and_deleted_by_name(self):
        async def open_all(names):
            async with sluice.aio.Session(self.address, timeout=60) as session:
                logs = list(zip(names, await asyncio.gather(*map(session.open_group, names))))
                self.assertEqual(await session.logs(), logs)
                return logs

        *logs, other = asyncio.run(open_all([*(f"acme/{number:04}/wal" for number in range(2100)), "acme2/wal"]))
        self.assertEqual(self.session.logs("acme/"), logs)
        self.assertEqual(self.session.logs("acme/", after=logs[0][0], count_max=2), logs[1:3])
        self.session.delete_group(other[0])
        self.assertEqual(self.session.logs("acme2"), [])
        self.assert_fails("unknown_group", self.session.delete_group, other[0])

    def test_offsets_of_a_deleted_log_go(self):
        logs = [self.session.open_group(name) for name in ("gone", "kept")]
        for log in logs:
            self.session.append(log, "entry")
            with self.session.consumer(log, "mail") as consumer:
                consumer.commit(consumer.next())
        self.session.delete_group("gone")
        with self.open().consumer("kept", "other") as consumer:
            consumer.next()
            wait_until(lambda: list(self.session.offsets("mail")) == logs[1:], "the offset is gone")

    def test_each_call_takes_a_name(self):
        log, offsets = self.session.open_group("log"), self.session.open_group("offsets")
        self.session.open_group("machine")
        session = self.open(offsets_group="offsets")
        self.assertRaisesRegex(sluice.Error, "offsets group", session.append, offsets, "x")
        first = session.append("log", "a")
        session.submit("log", b"b")
        session.submit_many("log", ["c"])
        session.append_many("log", ["d"])
        session.submit_atomic("log", ["e"])
        session.flush()
        last = session.append_atomic("log", ["f"], if_last=session.last("log"))
        self.assertEqual(records(session, log), list("abcdef"))
        self.assertEqual((session.end("log"), session.read("log").entries[0].index), (last + 1, first))
        for consumer in session.consumer("log", "one"), session.shared_consumer(["log"], "many"):
            self.assertEqual(consumer.next().offset.group, log)
            consumer.seek("log", last)
            self.assertEqual(consumer.next().entries[0].index, last)
        self.assertRaises(TypeError, session.shared_consumer, "log", "many")
        self.assertEqual(session.trim("log", last), last)
        self.assertEqual(session.transfer_leader("log", 1), 1)
        self.assertEqual(session.set_group_options("log", writer_only=True), session.group_options("log"))
        self.assertEqual(session.writer("log").group, log)
        index = self.node.replicate("machine", Nothing(), timeout=60).propose("x").index
        self.assertGreater(session.end("machine"), index)

    def test_a_deletion_does_not_succeed_beside_a_new_log_of_the_same_name(self):
        other = self.open()
        other.open_group("log")
        self.session.delete_group("log")
        new = self.session.open_group("log")
        self.assert_fails("unknown_group", other.delete_group, "log")
        self.assertEqual(self.session.logs(), [("log", new)])
        other.delete_group("log")
        self.assertEqual(self.session.logs(), [])

    def test_a_session_does_not_move_to_a_new_log_of_the_same_name(self):
        old, other = self.session.open_group("log"), self.open()
        other.append("log", "old")
        entries = other.replay("log")
        self.session.delete_group("log")
        self.assertRegex(str(self.assert_fails("unknown_group", self.session.end, "log")), "no group has the name")
        new = self.open().open_group("log")
        self.assertNotEqual(new, old)
        self.session.append("log", "new")
        self.assert_fails("unknown_group", other.append, "log", "stale")
        self.assert_fails("unknown_group", other.writer, "log")
        self.assertEqual(other.find_group("log"), new)
        self.assertEqual(records(other, "log"), ["new"])
        self.assert_fails("unknown_group", next, entries)

    def test_a_callback_needs_a_known_name(self):
        self.open().open_group("log")
        seen = queue.Queue()

        def callback(_):
            try:
                seen.put(self.session.submit("log", "from a callback"))
            except sluice.Error as error:
                seen.put(error)

        def in_a_callback():
            self.node.close()  # so that the future is not done yet
            self.session.submit(0, "x").add_done_callback(callback)
            self.node = self.start()
            return seen.get(timeout=60)

        self.assertIn("find_group('log') first", str(in_a_callback()))
        self.session.find_group("log")
        in_a_callback().result()
        self.assertEqual(records(self.session, "log"), ["from a callback"])

    def test_asyncio_keeps_the_order_of_appends_during_a_lookup(self):
        texts = [str(i) for i in range(200)]

        async def main(name, **options):
            number = self.session.open_group(name)
            async with sluice.aio.Session(self.address, timeout=60, **options) as session:
                for call in lambda: session.submit(name, "x"), lambda: session.consumer(name, "reader"):
                    self.assertRaisesRegex(sluice.Error, f"await find_group\\('{name}'\\) first", call)
                tasks = []
                for i, text in enumerate(texts):
                    tasks.append(asyncio.create_task(session.append(number if i % 3 == 1 else name, text)))
                    await asyncio.sleep(0)
                await session.flush()
                await asyncio.gather(*tasks)
                await session.submit(name, "last")
            self.assertEqual(records(self.session, name), texts + ["last"])

        asyncio.run(main("raises"))
        asyncio.run(main("waits", when_full="wait", inflight_bytes_max=4096))

    def test_asyncio_calls(self):
        async def main():
            self.assertRaisesRegex(sluice.Error, "await find_group", sluice.aio.Session, self.address, offsets_group="x")
            async with sluice.aio.Session(self.address, timeout=60, offsets_group=2) as session:
                failed = await asyncio.gather(*(session.append("log", text) for text in "ab"), return_exceptions=True)
                self.assertEqual([error.code for error in failed], ["unknown_group"] * 2)
                log = await session.open_group("log")
                self.assertEqual(await session.find_group("log"), log)
                await session.submit_many("log", ["a"])
                last = await session.append_atomic("log", ["b"], if_last=await session.last("log"))
                self.assertEqual((await session.end("log"), len(await session.read("log"))), (last + 1, 2))
                consumer = session.consumer("log", "reader")
                await consumer.seek("log", last)
                self.assertEqual((await consumer.next()).entries[0].index, last)
                self.assertEqual(await session.trim("log", last), last)
                await session.set_group_options("log", writer_only=True)
                self.assertTrue((await session.group_options("log")).writer_only)
                await session.delete_group("log")
                self.assertRaisesRegex(sluice.Error, "await find_group", session.submit, "log", "x")

        asyncio.run(main())
