"""The writer of a log in Python: its log has a prefix of its records, and it fences the previous writer."""

import asyncio
import gc
import weakref

import sluice
import sluice.aio
from harness.case import ProcessTest
from harness.env import wait_until
from wal_case import LARGE, WalCase, records


class WriterTest(WalCase):
    def test_results_name_the_entries(self):
        plain = self.session.append(1, "plain")
        with self.session.writer(1) as writer:
            self.assertEqual((writer.group, writer.end), (1, self.session.end(1)))
            results = [writer.append("a"), writer.append_atomic(["b", b"", "ü"]), writer.submit(bytearray(b"c")).result(),
                       writer.submit_atomic(b"my own", count=2).result()]
        end = writer.end
        self.assertEqual([result[:2] for result in results],
                         [(end, end), (end + 1, end + 3), (end + 4, end + 4), (end + 5, end + 6)])
        first, *entries = self.session.replay(1)
        self.assertEqual(first.checkpoint, (plain, first.term, 0))
        self.assertEqual([entry.checkpoint for entry in entries], [result.checkpoint for result in results])
        self.assertEqual(self.session.read(1, end).entries, entries)
        self.assertEqual(entries[1].split(), [b"b", b"", "ü".encode()])
        self.assertRaisesRegex(sluice.Closed, "writer is closed", writer.append, "late")

    def test_an_oversized_record_stops_the_writer(self):
        for group, large in (1, LARGE), (2, LARGE * 9):  # the second one never leaves the caller's thread
            writer = self.session.writer(group)
            futures = [writer.submit(record) for record in ("BEGIN", large, "COMMIT")]
            self.assert_fails("too_large", self.session.flush)
            self.assertIsNone(futures[0].exception())
            self.assertIsInstance(futures[2].exception(), sluice.Closed)
            self.assertRaisesRegex(sluice.Closed, "open a new one", writer.append, "later")
            self.assertRaises(sluice.Closed, writer.check_owner)
            self.session.writer(group).append("again")
            self.assertEqual(records(self.session, group), ["BEGIN", "again"])

    def test_an_atomic_append_is_all_or_nothing(self):
        self.assert_fails("too_large", self.session.writer(1).append_atomic, ["small", LARGE])
        self.assertEqual(records(self.session, 1), [])

    def test_a_call_that_raises_at_once_has_not_taken_its_record(self):
        session = self.open(inflight_bytes_max=1)
        writer = session.writer(1)
        self.assertRaises(TypeError, writer.submit, 5)
        self.assertRaises(ValueError, writer.submit_atomic, [])
        self.node.close()
        first = writer.submit("a")
        self.assertRaises(sluice.Overloaded, writer.submit, "b")
        self.start()
        first.result()
        writer.append("b")
        self.assertEqual(records(session, 1), ["a", "b"])

    def test_a_refused_blocking_append_stops_the_writer(self):
        for group, append in (1, sluice.Writer.append), (2, lambda writer, data: writer.append_atomic([data])):
            session = self.open(inflight_bytes_max=1)
            writer = session.writer(group)
            self.node.close()
            first = writer.submit("BEGIN")
            self.assertRaises(sluice.Overloaded, append, writer, "refused")
            self.node = self.start()
            first.result()
            for call in writer.append, writer.submit:
                self.assertRaisesRegex(sluice.Closed, "open a new one", call, "COMMIT")
            self.assertRaises(sluice.Closed, writer.check_owner)
            self.assertEqual(records(session, group), ["BEGIN"])

    def test_a_new_writer_fences_the_old_one(self):
        old, idle = self.session.writer(1), self.session.writer(2)
        written = old.append("old")
        end = self.session.end(1)
        old.check_owner()
        self.assertEqual(self.session.end(1), end, "a check writes nothing")
        new = self.open().writer(1)
        self.assertGreater(new.end, written.last)
        self.assertRaises(sluice.Fenced, old.append, "stale")
        self.assertRaises(sluice.Fenced, old.check_owner)
        new.append("new")
        self.assertEqual(records(self.session, 1), ["old", "new"])
        self.session.writer(2)
        self.assertRaises(sluice.Fenced, idle.check_owner)

    def test_appends_wait_for_room(self):
        session, texts = self.open(inflight_bytes_max=4096, when_full="wait"), [str(i) for i in range(300)]
        with session.writer(1) as writer:
            futures = [writer.submit(text) for text in texts]
            writer.check_owner()
        self.assertTrue(all(future.done() for future in futures), "close() waits")
        self.assertEqual(records(session, 1), texts)

    def test_a_collected_writer_cancels_nothing_and_a_writer_keeps_its_session(self):
        writer = self.session.writer(1)
        self.node.close()
        futures, gone = [writer.submit(str(i)) for i in range(20)], weakref.ref(writer)
        del writer
        gc.collect()
        self.assertIsNone(gone())
        self.start()
        self.session.flush()
        self.assertTrue(all(future.done() for future in futures))
        writer = sluice.Session(self.address, timeout=60).writer(1)
        gc.collect()
        writer.append("20")
        self.assertEqual(records(self.session, 1), [str(i) for i in range(21)])

    def test_a_closed_session_ends_its_writer(self):
        with self.open() as session, session.writer(1) as writer:
            future = writer.submit("a")
            session.close()
            self.assertIsNone(future.exception(timeout=0))
            self.assertRaises(sluice.Closed, writer.append, "b")
        self.assert_fails("unknown_group", self.session.writer, 99)

    def test_options(self):
        self.assertEqual(self.session.group_options(1), sluice.GroupOptions(False, 0))
        self.assertEqual(self.session.set_group_options(1, writer_only=True), sluice.GroupOptions(True, 0))
        self.assertEqual(self.session.set_group_options(1, consumer_bytes_max=1000), sluice.GroupOptions(True, 1024))
        self.assert_fails("forbidden", self.session.append, 1, "plain")
        self.session.set_group_options(1, writer_only=False)
        self.assertEqual(self.open().group_options(1), sluice.GroupOptions(False, 1024))
        self.session.append(1, "plain")
        self.session.writer(1).append("own")
        self.assert_fails("forbidden", self.session.append, 1, "plain")
        self.assert_fails("conflict", lambda: self.session.set_group_options(1, writer_only=False))
        self.assert_fails("invalid_request", self.session.set_group_options, 1, consumer_bytes_max=1 << 61)

    def test_in_process(self):
        with self.node.session(timeout=60) as session:
            session.open_group("wal")
            session.writer("wal").append("a")
        self.assertEqual(records(self.session, "wal"), ["a"])
        self.assert_fails("invalid_request", self.node.session, cluster_name="other")
        self.node.close()
        self.assertRaises(sluice.Closed, self.node.session)

    def test_asyncio(self):
        texts = [str(i) for i in range(104)]

        async def main():
            async with sluice.aio.Session(self.node, timeout=60, inflight_bytes_max=4096, when_full="wait") as session:
                async with await session.writer(1) as writer:
                    results = await asyncio.gather(*map(writer.append, texts[:50]))
                    self.assertEqual([result.first for result in results], list(range(writer.end, writer.end + 50)))
                    for text in texts[50:100]:
                        await writer.enqueue(text)
                    await writer.enqueue_atomic(texts[100:102])
                    await writer.append_atomic(texts[102:])
                    await writer.check_owner()
                    new = await session.writer(1)
                    with self.assertRaises(sluice.Fenced):
                        await writer.check_owner()
                futures = [new.submit_atomic(["BEGIN"]), new.submit(LARGE)]
                with self.assertRaisesRegex(sluice.Error, "batch_bytes_max|large"):
                    await session.flush()
                await asyncio.gather(*futures, return_exceptions=True)

        asyncio.run(main())
        self.assertEqual(records(self.session, 1), texts + ["BEGIN"])

    def test_a_task_that_cannot_hand_its_record_over_stops_the_writer(self):
        async def refused():
            async with sluice.aio.Session(self.address, timeout=60) as session:
                writer = await session.writer(1)
                self.assertRaises(TypeError, writer.submit, 5)  # the caller knows at once, so the writer goes on
                results = await asyncio.gather(*map(writer.append, ["a", 5, "c"]), return_exceptions=True)
                self.assertEqual(list(map(type, results)), [sluice.Written, TypeError, sluice.Closed])
                self.assertRaises(sluice.Closed, writer.submit, "d")

        async def cancelled():
            async with sluice.aio.Session(self.address, timeout=60, inflight_bytes_max=1, when_full="wait") as session:
                writer = await session.writer(2)
                self.node.close()
                tasks = [asyncio.create_task(writer.append(text)) for text in "abcd"]
                await asyncio.sleep(0)
                self.assertRaisesRegex(sluice.Overloaded, "earlier records", writer.submit, "overtakes")
                tasks[2].cancel()
                self.start()
                results = await asyncio.gather(*tasks, return_exceptions=True)
                self.assertEqual(list(map(type, results)),
                                 [sluice.Written, sluice.Written, asyncio.CancelledError, sluice.Closed])

        asyncio.run(refused())
        asyncio.run(cancelled())
        self.assertEqual([records(self.session, group) for group in (1, 2)], [["a"], ["a", "b"]])


class FaultsTest(ProcessTest):
    def test_after_a_time_out_the_log_has_a_prefix(self):
        cluster = self.cluster(groups=2)
        patient = self.enterContext(sluice.Session(cluster.addresses(), timeout=60))
        patient.end(1)
        session = self.enterContext(sluice.Session(cluster.addresses(), timeout=2))
        writer, futures = session.writer(1), []

        def submit(count):
            futures.extend([writer.submit(str(len(futures) + i)) for i in range(count)])

        submit(20)
        session.flush()
        for node in cluster.nodes.values():
            node.pause()
        submit(50)
        wait_until(futures[20].done, "a record has timed out")
        for node in cluster.nodes.values():
            node.resume()
        submit(50)
        self.assertRaises(sluice.Error, session.flush)
        self.assertTrue(all(future.exception() for future in futures[20:]))
        patient.writer(1)
        found = records(patient, 1)
        self.assertEqual(found, [str(i) for i in range(len(found))])
        self.assertTrue(20 <= len(found) <= 70, len(found))
        self.assertTrue(all(future.exception().unknown for future in futures[20:len(found)]))

    def test_records_pass_a_change_of_leader_once_and_in_order(self):
        cluster = self.cluster(groups=2)
        session = self.enterContext(sluice.Session(cluster.addresses(), timeout=60))
        writer, texts = session.writer(1), [str(i) for i in range(3000)]
        leader = cluster.nodes[cluster.wait_for_leader(1)]
        for text in texts:
            writer.submit(text)
            if text == "1500":
                leader.kill()
        session.flush()
        writer.check_owner()
        self.assertEqual(records(session, 1), texts)
