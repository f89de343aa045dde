"""The Python package, on a node in the same process."""

import asyncio
import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any, BinaryIO

import sluice
import sluice.aio
from harness.case import ProcessTest
from harness.env import free_port, wait_until


class Text(sluice.StateMachine):
    """Joins all entries. If the object is used again, it is like a state on disk."""

    def __init__(self) -> None:
        self.text, self.position, self.restores = b"", sluice.Position(), 0

    def apply(self, entry: sluice.Entry) -> str:
        if entry.data == b"raise":
            raise KeyError("on purpose")
        self.text += entry.data
        return str(len(self.text))

    def apply_batch(self, entries: Sequence[sluice.Entry], after: sluice.Position) -> Any:
        self.position = after
        return super().apply_batch(entries, after)

    def open(self) -> sluice.Position:
        return self.position

    def freeze(self) -> sluice.Frozen:
        text = self.text
        return lambda file: file.write(text)

    def restore(self, snapshot: BinaryIO, position: sluice.Position) -> None:
        self.text, self.position, self.restores = snapshot.read(), position, self.restores + 1


class PythonTest(ProcessTest):
    def setUp(self) -> None:
        super().setUp()
        self.address = f"127.0.0.1:{free_port()}"
        self.node = self.start(node_id=1, peers={1: self.address}, groups=3)
        self.session = self.enterContext(sluice.Session([self.address], offsets_group=2, timeout=60))

    def start(self, **options: Any) -> sluice.Node:
        return self.enterContext(sluice.Node(self.directory + "/node", cluster_name="python", listen=self.address,
                                             shards=1, pin=False, segment_bytes=8 << 20, **options))

    def test_compression(self) -> None:
        self.assertRaises(ValueError, sluice.Session, [self.address], compression="gzip")
        name, entries = "long name " * 25, [b"%d " % i * 200 for i in range(500)]
        with sluice.Session([self.address], offsets_group=2, timeout=60, compression="zstd") as session:
            for future in [session.submit(0, entry) for entry in entries]:
                future.result()
            consumer, seen = session.consumer(0, name, count_max=64), []
            while len(seen) < len(entries):
                batch = consumer.next()
                seen += [entry.data for entry in batch.entries]
                consumer.commit(batch)
        self.assertEqual(seen, entries)
        self.assertEqual(self.session.read(0, count_max=1).entries[0].data, entries[0])
        self.node.close()
        stored = b"".join(file.read_bytes() for file in Path(self.directory, "node").rglob("*") if file.is_file())
        self.assertFalse(entries[7] in stored)
        self.assertGreaterEqual(stored.count(name.encode()), 8, "the offsets group is not compressed")

    def test_appends_reads_and_consumers(self) -> None:
        session, consumer = self.session, self.session.consumer(0, "mäil")
        self.assertFalse(consumer.next(timeout=0.01))
        indexes = [session.append(0, data) for data in (b"a\0b", "ü", bytearray())]
        self.assertEqual(session.read(0, count_max=1).entries[0].data, b"a\0b")
        batch = consumer.next()
        consumer.commit(batch.after(batch.entries[0]))
        self.assertEqual(session.offsets("mäil"), {0: indexes[0] + 1})
        self.assertEqual(session.consumer(0, "mäil").next().entries[0].data, "ü".encode())
        self.assertRaises(sluice.Fenced, consumer.commit, batch)
        self.assertEqual(session.trim(0, indexes[2]), indexes[2])
        self.assertRaises(sluice.Trimmed, list, session.consumer(0, "mäil"))
        self.assertEqual(session.consumer(0, "mäil", skip_trimmed=True).next().skipped, indexes[2] - indexes[1])
        session.forget("mäil")
        self.assertEqual(session.offsets("mäil"), {})
        session.close()
        self.assertRaises(sluice.Closed, session.end, 0)
        self.assertEqual(list(consumer), [])

    def test_a_batch_that_waited_through_a_take_over_is_not_returned(self) -> None:
        old = self.session.consumer(0, "mail")
        self.assertFalse(old.next(timeout=0))
        self.session.append(0, "job")
        wait_until(old._waiting.done, "the batch has come")
        self.assertTrue(self.session.consumer(0, "mail").next())
        self.assertRaises(sluice.Fenced, old.next)

    def test_extra_data_directories(self) -> None:
        first, extra = Path(self.directory, "first"), Path(self.directory, "second disk")
        extra.mkdir()
        address = f"127.0.0.1:{free_port()}"
        sluice.Node(first, cluster_name="disks", listen=address, node_id=1, peers={1: address}, shards=2, pin=False,
                    segment_bytes=8 << 20, extra_data_dirs=[extra], tail_bytes=0, compaction_threads=0).close()
        self.assertTrue(list(extra.glob("shard-1/*.segment")))
        self.assertRaisesRegex(ValueError, "comma", self.start, extra_data_dirs=["a,b"])
        self.assertRaisesRegex(sluice.Error, "empty path", self.start, extra_data_dirs=["a", ""])

    def test_bad_arguments_are_named(self) -> None:
        self.assertRaises(ValueError, self.session.append, 2**32, b"")
        self.assertRaises(ValueError, self.session.trim, 0, -1)
        self.assertRaises(TypeError, self.session.append, 0, 5)
        self.assertRaises(ValueError, self.session.consumer, 0, "a\0b")
        self.assertRaisesRegex(sluice.Error, "does not have this group", self.session.append, 9, b"")
        self.assertRaisesRegex(sluice.Error, "ca.crt", sluice.Session, self.address, tls_dir=self.directory)
        self.assertRaisesRegex(sluice.Error, "no setting 'shard'", self.start, shard=1)
        self.assertRaisesRegex(sluice.Error, "no value of fsync", self.start, fsync="often")

    def test_asyncio_loses_no_batch_to_a_cancelled_wait(self) -> None:
        async def main() -> None:
            async with sluice.aio.Session(self.address, offsets_group=2, timeout=60) as session:
                consumer = session.shared_consumer([0], "mail")
                with self.assertRaises(TimeoutError):
                    await asyncio.wait_for(consumer.next(), 0.05)
                indexes = await asyncio.gather(*(session.submit(0, str(i)) for i in range(500)))
                seen = []
                async for batch in consumer:
                    seen += [(int(entry.data), entry.index) for entry in batch]
                    await consumer.commit(batch)
                    if len(seen) >= 500:
                        consumer.close()
                self.assertEqual(seen, list(enumerate(indexes)))
            replica = sluice.aio.Replica(self.node.replicate(1, Text()))
            self.assertEqual((await replica.propose("abc")).data, b"3")
            self.assertEqual(await replica.read(lambda machine: machine.text), b"abc")

        asyncio.run(main())

    def test_a_machine_continues_or_is_restored(self) -> None:
        kept, large = Text(), os.urandom(700_000)
        replica = self.node.replicate(1, kept)
        index = replica.propose(large).index
        self.assertGreaterEqual(replica.snapshot(), index)
        replica.propose("end")
        for machine, restores in (kept, 0), (Text(), 1):
            self.node.close()
            self.node.wait()
            self.node = self.start()
            self.assertTrue(self.node.replicate(1, machine).read(lambda m: m.text) == large + b"end")
            self.assertEqual(machine.restores, restores)

    def test_exceptions_of_a_read_and_of_a_machine(self) -> None:
        replica = self.node.replicate(1, Text())
        self.assertRaises(ZeroDivisionError, replica.read, lambda _: 1 // 0)
        self.assertRaisesRegex(RuntimeError, "cannot wait", replica.read, lambda _: replica.propose("x"))
        with self.assertLogs("sluice", "ERROR") as logs, self.assertRaises(sluice.Error) as raised:
            replica.propose("raise")
        self.assertTrue(raised.exception.unknown)
        self.assertIn("on purpose", logs.output[0])
        wait_until(lambda: "apply() failed" in replica.status().problem, "the replica has stopped")

    def test_a_program_may_fork_and_exit_without_closing(self) -> None:
        program = """if True:
            import os, sys, sluice
            session = sluice.Session(sys.argv[1])
            session.end(0)
            if os.fork() == 0:
                try:
                    session.append(0, "wrong")
                except sluice.Closed:
                    sluice.Session(sys.argv[1]).append(0, "child")
                sys.exit()
            assert os.wait()[1] == 0
            session.submit(0, "parent")"""
        subprocess.run([sys.executable, "-c", program, self.address], check=True, timeout=120)
        self.assertEqual(self.sluice("read", "--cluster", self.address).stdout, b"child\nparent\n")
