"""Appends in Python and C: many entries, conditions, atomic batches, flush() and waits for room. And seek()."""

import asyncio
import concurrent.futures
import ctypes
import dataclasses
import pickle
import queue
import sys

import sluice
import sluice.aio
from harness.case import ProcessTest
from harness.env import free_port, wait_until
from sluice import _abi
from sluice._abi import lib
from test_hooks import NODE

LARGE = b"x" * (2 << 20)


class AppendsTest(ProcessTest):
    def setUp(self):
        super().setUp()
        self.address = f"127.0.0.1:{free_port()}"
        self.node = self.start()
        self.session = self.open(offsets_group=2)

    def start(self):
        return self.enterContext(sluice.Node(self.directory + "/node", listen=self.address, peers={1: self.address},
                                             **NODE))

    def open(self, timeout=60, **options):
        return self.enterContext(sluice.Session(self.address, timeout=timeout, **options))

    def entries(self, group=0):
        entries, position = [], 0
        while batch := self.session.read(group, position):
            entries, position = entries + batch.entries, batch.offset.next
        return entries

    def texts(self, group=0):
        return [entry.data for entry in self.entries(group)]

    def test_many_entries(self):
        numbers = [b"%d" % i * (i % 7) for i in range(3000)]
        indexes = self.session.append_many(0, numbers)
        indexes += self.session.submit_many(0, iter(["ü", bytearray(b"a\0"), memoryview(b"abcd").cast("H")])).result()
        self.assertEqual([(entry.index, entry.data) for entry in self.entries()],
                         list(zip(indexes, numbers + ["ü".encode(), b"a\0", b"abcd"], strict=True)))
        self.assertEqual(self.session.append_many(0, []), [])
        self.assertRaisesRegex(TypeError, "list of bytes", self.session.append_many, 0, "one entry")
        self.assertRaises(TypeError, self.session.append_many, 0, [b"a", 5])
        self.assertRaisesRegex(sluice.Error, "offsets group", self.session.append_many, 2, ["a"])
        self.assertRaisesRegex(sluice.Error, "does not have this group", self.session.append_many, 99, ["a"])

    def test_an_entry_that_fails_stops_the_rest_of_its_call_and_later_calls(self):
        futures = [self.session.submit_many(0, entries) for entries in (["a", "b", LARGE, "never"], ["c", "d"])]
        self.assertEqual(futures[1].exception().code, "sequence_gap")
        later, error = self.session.append_many(0, ["c", "d"]), futures[0].exception()
        self.assertEqual((error.code, error.unknown), ("too_large", False))
        self.assertEqual([(entry.index, entry.data) for entry in self.entries()],
                         list(zip(error.appended + later, [b"a", b"b", b"c", b"d"], strict=True)))

    def test_the_largest_entry_is_known_and_the_error_for_a_larger_one_names_both_sizes(self):
        limit = self.session.entry_bytes_max()
        self.session.append(0, bytes(limit))
        larger, sizes = bytes(limit + 1), f"has {limit + 1} bytes, but the limit is {limit}[.]"
        self.assertRaisesRegex(sluice.Error, sizes, self.session.append, 0, larger)
        self.assertRaisesRegex(sluice.Error, sizes, self.session.append_many, 0, [b"a", larger])
        self.assertRaisesRegex(sluice.Error, sizes, self.session.append_atomic, 0, [larger[4:]])
        self.assertRaisesRegex(sluice.Error, sizes, self.session.writer(1).append, larger)
        self.assertRaisesRegex(sluice.Error, "has 20000000 bytes, .* 16777116", self.session.append, 0, bytes(20_000_000))

    def test_an_entry_is_still_a_frozen_dataclass(self):
        index = self.session.append(0, "a")
        entry, = self.entries()
        same = sluice.Entry(index, b"a", entry.term, entry.time_ns)
        self.assertEqual((type(entry), entry, hash(entry)), (sluice.Entry, same, hash(same)))
        self.assertTrue(entry.term > 0 and entry.time_ns > 10**18)
        self.assertEqual(pickle.loads(pickle.dumps(entry)), dataclasses.replace(entry))
        self.assertRaises(dataclasses.FrozenInstanceError, setattr, entry, "data", b"")

    def test_conditions(self):
        session, other = self.session, self.open()
        self.assertEqual(session.last(0), 0)
        first = session.append(0, "a", if_last=0)
        self.assertRaisesRegex(sluice.Conflict, f"last entry is {first}", other.append, 0, "no", if_last=0)
        second = self.open().append(0, "b", if_last=first)
        self.assertEqual(session.last(0), second)
        refused, behind = session.submit(0, "no", if_last=first), session.submit(0, "c")
        self.assertEqual(behind.exception().code, "sequence_gap")
        self.assertGreater(session.append(0, "c"), second)
        self.assertEqual((type(refused.exception()), refused.exception().unknown), (sluice.Conflict, False))
        last = self.entries()[-1]
        for wrong in last.index + 5, dataclasses.replace(last, term=last.term + 1):
            self.assertRaises(sluice.Conflict, session.append, 0, "no", if_last=wrong)
        self.node.close()
        self.start()  # the new leader appends an entry of its own, which does not count
        other.append(0, "d", if_last=last)
        self.assertEqual(self.texts(), [b"a", b"b", b"c", b"d"])

    def test_competing_writers_count_without_a_gap_or_a_double(self):
        def count(session):
            for _ in range(10):
                while True:
                    last = session.read(0, session.last(0)).entries[-1]
                    try:
                        session.append(0, str(int(last.data) + 1), if_last=last if last.index % 2 else last.index)
                        break
                    except sluice.Conflict:
                        pass

        self.session.append(0, "0")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            list(pool.map(count, [self.open() for _ in range(3)]))
        self.assertEqual(self.texts(), [b"%d" % i for i in range(31)])

    def test_atomic_batches(self):
        session = self.session
        first = session.append_atomic(0, ["a", b"", "ccc"], if_last=0)
        self.assertEqual(session.last(0), first + 2)
        self.assertEqual(session.submit_atomic(0, "one,two", count=2, if_last=first + 2).result(), first + 3)
        packed, own = self.entries()
        self.assertEqual((packed.index, packed.records, packed.split()), (first, 3, [b"a", b"", b"ccc"]))
        self.assertEqual((own.data, own.records), (b"one,two", 2))
        self.assertRaisesRegex(ValueError, "another encoding", own.split)
        self.assertRaises(sluice.Conflict, session.append_atomic, 0, ["no"], if_last=packed)
        self.assertRaisesRegex(sluice.Error, "does not fit", session.append_atomic, 0, ["no", LARGE])
        self.assertRaises(ValueError, session.append_atomic, 0, [])
        self.assertRaisesRegex(sluice.Error, "needs a payload", session.append_atomic, 0, b"", count=1)
        session.append(0, "end", if_last=own)
        self.assertEqual([entry.split() for entry in self.entries()[2:]], [[b"end"]])

    def test_flush_waits_for_all_groups_and_raises_a_failure_once(self):
        self.session.flush()
        futures = [self.session.submit(i % 2, "x") for i in range(500)] + [self.session.submit_many(0, "abc".split())]
        self.session.flush()
        self.assertTrue(all(future.done() for future in futures))
        self.session.submit(1, LARGE)
        self.session.submit(1, "x")
        self.assertRaisesRegex(sluice.Error, "does not fit", self.session.flush)
        self.assertRaises(sluice.Error, self.session.append, 1, LARGE)
        self.session.flush()

    def test_a_full_session_raises_by_default_and_still_flushes(self):
        self.node.close()
        session = self.open(timeout=0.2, inflight_bytes_max=1)
        session.submit(0, "x")
        self.assertRaises(sluice.Overloaded, session.submit, 0, "y")
        with self.assertRaises(sluice.Error) as raised:
            session.flush()
        self.assertEqual(raised.exception.code, "unreachable")

    def test_appends_wait_for_room(self):
        session = self.open(inflight_bytes_max=4096, when_full="wait", offsets_group=2)
        consumer, texts = session.consumer(0, "reader"), [b"%d" % i for i in range(200)]
        self.assertFalse(consumer.next(timeout=0))
        for text in texts[:100]:
            session.submit(0, text)
        session.submit_many(0, texts[100:])
        self.assertGreater(session.end(0), 1, "a full session takes other calls")
        self.assertEqual(consumer.next().entries[0].data, b"0")
        session.flush()
        self.assertEqual(self.texts(), texts)
        self.assertRaises(ValueError, self.open, when_full="block")

    def test_a_callback_does_not_wait_for_room(self):
        self.node.close()
        session, seen = self.open(inflight_bytes_max=1, when_full="wait"), queue.Queue()

        def callback(failed):
            failed.exception()
            try:
                session.submit(0, "y")
            except Exception as error:
                seen.put(type(error))

        session.submit(0, "x")
        self.open(timeout=0.3).submit(0, "fails").add_done_callback(callback)
        self.assertIs(seen.get(timeout=60), sluice.Overloaded)
        self.start()
        session.flush()

    def test_asyncio(self):
        async def main():
            async with sluice.aio.Session(self.address, timeout=60, inflight_bytes_max=4096, when_full="wait") as s:
                indexes = await asyncio.gather(*(s.append(0, str(i)) for i in range(50)))
                futures = [await s.enqueue(0, str(i)) for i in range(50, 100)]
                await s.flush()
                indexes += [future.result() for future in futures] + await s.append_many(0, ["100", "101"])
                s.submit(1, "cancelled").cancel()
                await s.submit_many(1, ["a"])
                first = await s.append_atomic(1, ["b", "c"], if_last=await s.last(1))
                with self.assertRaises(sluice.Conflict):
                    await s.submit_atomic(1, ["no"], if_last=first)
                await s.flush()
                return indexes

        indexes = asyncio.run(main())
        self.assertEqual([(entry.index, int(entry.data)) for entry in self.entries()],
                         list(zip(indexes, range(102), strict=True)))

    def test_a_batch_of_several_answers_has_the_right_data(self):
        consumer = self.session.consumer(0, "reader")
        self.assertFalse(consumer.next(timeout=0))  # from now on it reads ahead
        texts, batches = [b"%d " % i * (i % 50) for i in range(300)], []
        for text in texts:
            self.session.append(0, text)
        while sum(map(len, batches)) < len(texts):
            batches.append(consumer.next().entries)
        self.assertEqual([entry.data for batch in batches for entry in batch], texts)
        self.assertLess(len(batches), 100, "the answers that waited were joined")

    def test_seek(self):
        session = self.session
        indexes = session.append_many(0, [str(i) for i in range(10)])
        consumer = session.consumer(0, "reader", count_max=2)
        consumer.seek(0, indexes[8])
        batch = consumer.next()
        self.assertEqual([entry.data for entry in batch], [b"8", b"9"])
        consumer.commit(batch)
        self.assertFalse(consumer.next(timeout=0))  # its request stays open
        consumer.seek(0, indexes[2])
        self.assertEqual([entry.data for entry in consumer.next()], [b"2", b"3"])
        self.assertRaisesRegex(sluice.Error, "not from a batch", consumer.commit, batch)
        wait_until(lambda: session.offsets("reader") == {0: indexes[2]}, "the stored offset has followed")
        self.assertRaises(sluice.Fenced, consumer.seek, 1, 1)
        self.assertRaises(ValueError, consumer.seek, 0, 0)
        self.assertEqual(consumer.next().entries[0].data, b"4")
        consumer.seek(0, 10_000)
        self.assertRaises(sluice.Conflict, consumer.next)

    def test_a_seek_outlasts_its_consumer(self):
        indexes = self.session.append_many(0, ["a", "b", "c"])
        for name in "first", "second", "third":
            with self.session.consumer(0, name) as consumer:
                consumer.commit(consumer.next())
                consumer.seek(0, indexes[0])
            self.assertEqual(self.session.offsets(name), {0: indexes[0]})

    def test_a_seek_drops_a_batch_that_waits_only_if_it_is_of_the_same_log(self):
        async def main():
            async with sluice.aio.Session(self.address, offsets_group=2, timeout=60) as session:
                consumer = session.shared_consumer([0, 1], "reader")
                for group, text in (1, b"kept"), (0, b"dropped"):
                    self.assertFalse(await consumer.next(timeout=0))
                    await session.append(group, text)
                    await asyncio.wait_for(asyncio.wrap_future(consumer._waiting), 60)  # the batch has come
                    await consumer.seek(0, await session.end(0))
                    await session.append(0, "new")
                    wanted = [b"kept", b"new"] if group == 1 else [b"new"]
                    self.assertEqual([(await consumer.next()).entries[0].data for _ in wanted], wanted)

        asyncio.run(main())

    def test_futures_work_with_every_wait_while_their_results_come(self):
        self.addCleanup(sys.setswitchinterval, sys.getswitchinterval())
        sys.setswitchinterval(1e-5)
        for _ in range(10):
            futures, called = [self.session.submit(0, "x") for _ in range(200)], queue.Queue()
            for future in futures[::2] + futures[::4]:
                future.add_done_callback(called.put)
            self.assertEqual(len(concurrent.futures.wait(futures[:70], 60).done), 70)
            self.assertCountEqual(concurrent.futures.as_completed(futures[70:140], 60), futures[70:140])
            self.assertTrue(futures[-1].result() and not futures[0].cancel())
            self.assertTrue(all(future.done() for future in futures))
            self.assertCountEqual([called.get(timeout=60) for _ in range(150)], futures[::2] + futures[::4])
            self.assertIn("finished returned int", repr(futures[-2]))

    def test_in_c_an_append_blocks_for_room_and_the_flush_comes_last(self):
        events, session, results = ctypes.c_void_p(), ctypes.c_void_p(), (_abi.Result * 8)()
        self.assertEqual(lib.sluice_queue_new(0, events), 0)
        self.addCleanup(lib.sluice_queue_free, events)
        options = _abi.SessionOptions(nodes=self.address.encode(), timeout_ms=60_000, inflight_bytes_max=1, when_full=3)
        self.assertEqual(lib.sluice_session_open(options, events, session), 9)
        options.when_full = 2
        self.assertEqual(lib.sluice_session_open(options, events, session), 0)
        self.assertEqual([lib.sluice_append(session, tag, 0, b"x", 1) for tag in range(5)], [0] * 5)
        self.assertEqual(lib.sluice_append_many(session, 9, 0, b"x", None, 1), 9)
        self.assertEqual(lib.sluice_append_many(session, 9, 0, b"x", b"\xff" * 8, 1), 9)
        self.assertEqual(lib.sluice_append_with(session, 9, 0, b"x", 1, _abi.AppendOptions(last_index=1)), 9)
        self.assertEqual(lib.sluice_flush(session, 5), 0)
        lib.sluice_session_free(session)
        self.assertEqual(lib.sluice_poll_results(events, results, 8, 0), 6)
        self.assertEqual([(each.tag, each.index, bool(each.event)) for each in results[:5]],
                         [(tag, entry.index, False) for tag, entry in enumerate(self.entries())])
        self.assertEqual((results[5].tag, results[5].event[0].code), (5, 0))
        lib.sluice_event_free(results[5].event)
