"""The event loops read the results of an asyncio session themselves."""

import asyncio
import concurrent.futures
import contextlib
import gc
import os
import subprocess
import sys
from unittest import mock

import sluice
import sluice.aio
from harness.env import wait_until
from sluice import _events, _loops
from wal_case import LARGE, WalCase, records


def descriptors() -> int:
    return sum(os.path.realpath(f"/proc/self/fd/{name}").endswith("[eventfd]") for name in os.listdir("/proc/self/fd"))


class LoopsTest(WalCase):
    def aio(self) -> sluice.aio.Session:
        return sluice.aio.Session(self.address, timeout=60)

    def test_an_append_needs_no_thread_and_no_second_future(self) -> None:
        program = """if True:
            import asyncio, sys, threading, sluice.aio
            async def main():
                async with sluice.aio.Session(sys.argv[1], timeout=60) as session:
                    writer = await session.writer(2)
                    sluice._futures.Request.__init__, usual = None, sluice._futures.Request.__init__
                    await asyncio.gather(session.append(1, b"a"), session.submit_many(1, ["b"]), writer.append("c"))
                    sluice._futures.Request.__init__ = usual
                    print(threading.active_count())
            asyncio.run(main())"""
        done = subprocess.run([sys.executable, "-c", program, self.address], capture_output=True, text=True, timeout=120)
        self.assertEqual((done.stdout, done.stderr), ("1\n", ""))

    def test_loops_use_one_session_at_once_and_in_turn(self) -> None:
        session = self.aio()

        async def work(group: int) -> list[int]:
            futures = [session.submit(group, str(i)) for i in range(500)]
            await session.flush()
            indexes = [future.result() for future in futures]
            indexes += [await session.append(group, b"one") for _ in range(20)]
            self.assertEqual(await session.end(group), indexes[-1] + 1)
            return indexes

        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            for _ in range(2):
                for indexes in pool.map(lambda group: asyncio.run(work(group)), (1, 2, 3)):
                    self.assertEqual(indexes, sorted(set(indexes)))
        asyncio.run(session.close())

    def test_a_task_that_never_yields_can_submit_more_than_the_queue_holds(self) -> None:
        async def main() -> None:
            async with self.aio() as session:
                futures, end = [], await session.append(1, "first") + 1
                for _ in range(15):
                    futures += [session.submit(1, "x") for _ in range(100)]
                    wait_until(lambda: self.session.end(1) >= end + len(futures), "the entries are committed")
                await session.flush()
                self.assertEqual(len({future.result() for future in futures}), 1500)

        with mock.patch.object(_events.Dispatcher, "capacity", 1000):
            asyncio.run(main())

    def test_a_consumer_looks_behind_all_results_for_a_batch_that_has_waited(self) -> None:
        async def main() -> None:
            async with self.aio() as session:
                consumer = session.consumer(2, "reader")
                last = await session.append(1, "first") + 1500
                futures = [session.submit(1, "x") for _ in range(1500)]
                session.submit(1, "sent after their results", if_last=last)
                wait_until(lambda: self.session.last(1) > last, "the results wait")
                with contextlib.closing(consumer.next()) as call:
                    call.send(None)
                    self.assertTrue(futures[-1].done())

        asyncio.run(main())

    def test_a_failure_that_a_closed_loop_has_left_is_raised_by_close(self) -> None:
        session = self.aio()

        async def leave() -> None:
            session.submit(1, "kept")
            session.submit(1, LARGE).cancel()

        asyncio.run(leave())
        self.assertRaisesRegex(sluice.Error, "does not fit", asyncio.run, session.close())
        self.assertEqual(records(self.session, 1), ["kept"])

    def test_a_failure_stays_unseen_if_its_task_is_cancelled(self) -> None:
        async def main() -> None:
            async with self.aio() as session:
                task = asyncio.create_task(session.append(1, LARGE))
                await asyncio.sleep(0)
                task.cancel()

        self.assertRaisesRegex(sluice.Error, "does not fit", asyncio.run, main())

    def test_a_session_that_is_dropped_ends_its_futures(self) -> None:
        async def main() -> None:
            self.assertGreater(await self.aio().submit(1, "a"), 0)

        asyncio.run(main())

    def test_a_long_running_loop_keeps_nothing_of_closed_sessions(self) -> None:
        async def use() -> None:
            async with self.aio() as session:
                await session.append(1, "a")
                consumer = session.consumer(1, "reader")
                await consumer.next(timeout=0)
            with self.assertRaises(sluice.Closed):
                while True:
                    await consumer.next()

        async def main() -> None:
            counts = []
            for _ in range(3):
                await use()
                await asyncio.sleep(0)
                gc.collect()
                counts.append(descriptors())
            self.assertLessEqual(counts[-1], counts[0])

        asyncio.run(main())

    def test_an_interrupt_between_the_poll_and_the_futures_loses_no_result(self) -> None:
        loop, session, poll = asyncio.new_event_loop(), self.aio(), _loops.quick.sluice_poll_results
        self.addCleanup(loop.close)

        def interrupted(*arguments: object) -> None:
            poll(*arguments)
            raise KeyboardInterrupt

        task = loop.create_task(session.append(1, "a"))
        with mock.patch.object(_loops.quick, "sluice_poll_results", interrupted):
            self.assertRaises(KeyboardInterrupt, loop.run_until_complete, task)
        self.assertGreater(loop.run_until_complete(asyncio.wait_for(task, 60)), 0)
        loop.run_until_complete(session.close())
