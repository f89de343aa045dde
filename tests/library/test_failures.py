"""In Python and C, a failed append stops its log until the caller has seen it, and closing reports it."""

import asyncio
import concurrent.futures
import ctypes
import sys

import sluice
import sluice.aio
from sluice import _abi
from sluice._abi import lib
from wal_case import LARGE, WalCase, records


class FailuresTest(WalCase):
    def test_the_end_of_a_block_raises_and_the_log_has_no_hole(self):
        def with_session():
            with sluice.Session(self.address, timeout=60) as session:
                for record in "debit", LARGE, "commit":
                    session.submit(1, record)

        def with_writer():
            with self.session.writer(2) as writer:
                for record in "debit", LARGE, "commit":
                    writer.submit(record)

        for group, block in (1, with_session), (2, with_writer):
            self.assert_fails("too_large", block)
            self.assertEqual(records(self.session, group), ["debit"])

    def test_a_log_stops_until_a_failure_is_taken_from_its_future(self):
        failed = self.session.submit(1, LARGE)
        concurrent.futures.wait([failed])
        stopped = self.session.submit(1, "stopped")
        concurrent.futures.wait([stopped])
        self.session.append(2, "another log")
        self.assert_fails("too_large", failed.result)
        self.session.append(1, "goes on")
        self.assertRegex(str(stopped.exception()), "an earlier append has failed .*does not fit")
        self.assertEqual(records(self.session, 1), ["goes on"])
        self.session.close()

    def test_close_raises_once_and_not_what_a_callback_has_taken(self):
        self.session.submit(1, LARGE).add_done_callback(lambda done: done.exception())
        self.session.close()
        session = self.open()
        session.submit(1, LARGE).add_done_callback(lambda _: None)
        self.assert_fails("too_large", session.close)
        session.close()

    def test_a_failure_does_not_hide_the_error_that_leaves_a_block(self):
        def block(leave):
            with sluice.Session(self.address, timeout=60) as session:
                session.submit(1, LARGE)
                leave()

        with self.assertRaises(ZeroDivisionError) as raised:
            block(lambda: 1 / 0)
        self.assertIn("does not fit", raised.exception.__notes__[0])
        self.assert_fails("too_large", block, sys.exit)

    def test_a_session_that_nobody_closes_logs_its_failure(self):
        with self.assertLogs("sluice", "ERROR") as logs:
            sluice.Session(self.address, timeout=60).submit(1, LARGE)
        self.assertIn("does not fit", logs.output[0])

    def test_asyncio(self):
        async def main():
            async with sluice.aio.Session(self.address, timeout=60) as session:
                with self.assertRaises(sluice.Error):
                    await session.append(1, LARGE)
                await session.append(1, "a")
                failed = session.submit(1, LARGE)
                await asyncio.wait([failed])
                await asyncio.wait([stopped := session.submit(1, "stopped")])
                with self.assertRaises(sluice.Error):
                    await failed
                await session.append(1, "b")
                self.assertEqual(stopped.exception().code, "sequence_gap")
                session.submit(1, LARGE).add_done_callback(lambda done: done.exception())
            with self.assertRaisesRegex(sluice.Error, "does not fit"):
                async with sluice.aio.Session(self.address, timeout=60) as session:
                    session.submit(1, LARGE).cancel()
                    session.submit(1, "stopped").cancel()
            async with sluice.aio.Session(self.address, timeout=60) as session:
                with self.assertRaisesRegex(sluice.Error, "batch_bytes_max|large"):
                    async with await session.writer(2) as writer:
                        writer.submit(LARGE).cancel()

        asyncio.run(main())
        self.assertEqual(records(self.session, 1), ["a", "b"])

    def test_in_c_a_failure_is_seen_with_its_event(self):
        events, session, event = ctypes.c_void_p(), ctypes.c_void_p(), ctypes.POINTER(_abi.Event)()
        self.assertEqual(lib.sluice_queue_new(0, events), 0)
        self.addCleanup(lib.sluice_queue_free, events)
        options = _abi.SessionOptions(nodes=self.address.encode(), timeout_ms=60_000)
        self.assertEqual(lib.sluice_session_open(options, events, session), 0)
        self.addCleanup(lib.sluice_session_free, session)

        def append(*entries):
            self.assertFalse(any(lib.sluice_append(session, 0, 1, data, len(data)) for data in entries))

        def name(code):
            return lib.sluice_code_name(code).decode()

        def take():
            self.assertEqual(lib.sluice_poll(events, event, 1, 60_000), 1)
            code = event[0].code
            lib.sluice_event_free(event)
            return name(code)

        append(b"debit", LARGE, b"commit")
        self.assertCountEqual([take() for _ in range(3)], ["ok", "too_large", "sequence_gap"])
        append(b"abort", LARGE)
        self.assertEqual(name(lib.sluice_session_close(session, event)), "too_large")
        self.assertIn(b"does not fit", event[0].message)
        lib.sluice_event_free(event)
        self.assertCountEqual([take(), take()], ["ok", "too_large"])
        self.assertEqual(lib.sluice_session_close(session, None), 0)
        self.assertEqual(records(self.session, 1), ["debit", "abort"])
