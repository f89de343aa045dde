"""Recovery and standbys in Python: Session.replay()."""

import asyncio
import concurrent.futures
import json
import logging
import queue
import shutil
import time
from pathlib import Path

import sluice
import sluice.aio
from harness.copies import CopiesCase, at, to
from harness.damage import find, overwrite
from harness.env import wait_until
from wal_case import WalCase, records


class ReplayTest(WalCase):
    def test_it_continues_at_any_stored_checkpoint(self):
        self.assertEqual(records(self.session, 1), [])
        self.session.append(1, "plain")
        for text in "ab":
            writer = self.session.writer(1)
            writer.append(text)
            writer.append_atomic([text + "1", text + "2"])
        entries = list(self.session.replay(1))
        self.assertEqual(records(self.session, 1), ["plain", "a", "a1", "a2", "b", "b1", "b2"])
        for i, entry in enumerate(entries, start=1):
            self.assertEqual(list(self.session.replay(1, json.loads(json.dumps(entry.checkpoint)))), entries[i:])
        self.assertRaisesRegex(ValueError, "index, term and sequence", self.session.replay, 1, (1, 2))
        self.assertRaises(ValueError, self.session.replay, 1, sluice.Checkpoint(-1))

    def test_a_log_of_many_batches(self):
        texts = [f"{i:1000}" for i in range(5000)]
        with self.session.writer(1) as writer:
            for text in texts:
                writer.submit(text)
        self.assertLess(len(self.session.replay_batch(1)), len(texts))
        self.assertEqual(records(self.session, 1), texts)

    def test_a_lost_or_trimmed_checkpoint_raises(self):
        writer = self.session.writer(1)
        first, second, third = (writer.append(text).checkpoint for text in "abc")
        for follow in False, True:
            for lost in sluice.Checkpoint(1000), first._replace(term=99, sequence=0), first._replace(sequence=7):
                self.assertRaises(sluice.Conflict, next, self.session.replay(1, lost, follow))
            self.assertEqual(next(self.session.replay(1, first._replace(index=1000, term=99), follow)).data, b"b")
        self.assertEqual(self.session.trim(1, third.index), third.index)
        self.assertEqual(records(self.session, 1, second), ["c"])
        for follow in False, True:
            for early in first, sluice.Checkpoint():
                self.assertRaises(sluice.Trimmed, next, self.session.replay(1, early, follow))

    def test_one_step_waits_up_to_its_timeout(self):
        writer = self.session.writer(1)
        after, begin = writer.append("a").checkpoint, time.monotonic()
        self.assertFalse(self.session.replay_batch(1, after))
        self.assertFalse(self.session.replay_batch(1, after, timeout=0.3))
        self.assertGreater(time.monotonic() - begin, 0.29)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiting = pool.submit(self.session.replay_batch, 1, after, 600)
            writer.append("b")
            self.assertEqual([entry.data for entry in waiting.result(60)], [b"b"])
        self.assertRaises(ValueError, self.session.replay_batch, 1, after, -1)

    def test_a_follower_outlasts_a_restart_and_ends_with_its_session(self):
        writer, seen = self.session.writer(1), queue.Queue()
        with concurrent.futures.ThreadPoolExecutor() as pool, self.open(timeout=0.5) as standby:
            with self.assertLogs("sluice", logging.WARNING) as logs:
                loop = pool.submit(lambda: [seen.put(entry.data) for entry in standby.replay(1, follow=True)])
                writer.append("a")
                self.assertEqual(seen.get(timeout=60), b"a")
                self.node.close()
                wait_until(lambda: any(record.module == "_replay" for record in logs.records), "a try has failed")
                self.assertRaises(sluice.Error, list, standby.replay(1))
                self.start()
                self.session.writer(1).append("b")
                self.assertEqual(seen.get(timeout=60), b"b")
        self.assertEqual(len(loop.result()), 2)

    def test_a_closed_session_is_not_the_end_of_the_log(self):
        self.session.append(1, "a")
        entries = self.session.replay(1)
        next(entries)
        self.session.close()
        self.assertRaises(sluice.Closed, next, entries)

    def test_asyncio(self):
        self.session.open_group("wal")
        writer = self.session.writer("wal")
        first = writer.append("a").checkpoint
        writer.append("b")

        async def main():
            async with sluice.aio.Session(self.address, timeout=60) as session:
                self.assertEqual([entry.data async for entry in session.replay("wal")], [b"a", b"b"])
                self.assertEqual(len(await session.replay_batch("wal", first, timeout=1)), 1)
                with self.assertRaises(sluice.Conflict):
                    await anext(session.replay("wal", first._replace(sequence=7), follow=True))
                entries = session.replay("wal", first, follow=True)
                self.assertEqual((await anext(entries)).data, b"b")
                waiting = asyncio.ensure_future(anext(entries))
                await asyncio.to_thread(writer.append, "c")
                self.assertEqual((await waiting).data, b"c")
                waiting = asyncio.ensure_future(anext(entries, "the end"))
                await asyncio.sleep(0)
            self.assertEqual(await waiting, "the end")

        asyncio.run(main())


class RestoreTest(CopiesCase):
    def test_a_restored_log_refuses_a_checkpoint_that_it_has_lost(self):
        source = self.cluster(1, groups=2)
        with sluice.Session(source.addresses(), timeout=60) as session:
            writer = session.writer(1)
            kept = writer.append("kept").checkpoint
            self.backup(source)
            lost = writer.append("lost").checkpoint
        restored = self.restored()
        restored.wait_until_founded()
        with sluice.Session(restored.addresses(), timeout=60) as session:
            writer = session.writer(1)
            for text in "abc":
                writer.append(text)
            self.assertEqual(records(session, 1, kept), ["a", "b", "c"])
            self.assertRaises(sluice.Conflict, records, session, 1, lost)

    def test_a_trim_does_not_hide_that_a_restore_has_lost_a_checkpoint(self):
        source = self.cluster(1, groups=2)
        with sluice.Session(source.addresses(), timeout=60) as session:
            writer = session.writer(1)
            writer.append("kept")
            self.backup(source)
            lost = writer.append("lost").checkpoint
        restored = self.restored()
        restored.wait_until_founded()
        with sluice.Session(restored.addresses(), timeout=60) as session:
            other = session.writer(1).append("other").checkpoint
            session.writer(1).append("next")
            session.trim(1, other.index + 1)
        self.store = Path(self.directory, "second backup")
        self.backup(restored)
        for cluster in restored, self.restored(name="again"):
            with sluice.Session(cluster.addresses(), timeout=60) as session:
                self.assertRaises(sluice.Conflict, records, session, 1, other._replace(sequence=lost.sequence))
                self.assertEqual(records(session, 1, other), ["next"])


class GapTest(CopiesCase):
    def setUp(self):
        super().setUp()
        self.source = self.cluster(1, groups=2, scrub_period="off")
        self.session = self.open(self.source)

    def open(self, cluster):
        return self.enterContext(sluice.Session(cluster.addresses(), timeout=60))

    def copy(self, source, target, *options):
        self.sluice("copy", *at(source), *to(target), "--group=1", *options, check=0)

    def test_checkpoints_work_in_a_copy_and_its_gap_survives_a_restore_and_another_copy(self):
        texts = ["a", "b", "c", "d", "e"]
        checkpoints = [self.session.writer(1).append(text).checkpoint for text in texts]
        self.session.trim(1, checkpoints[1].index + 1)
        target, second = (self.cluster(1, groups=2, name=name) for name in ("standby", "second"))
        self.copy(self.source, target)
        self.copy(target, second)
        self.backup(target)
        for cluster in target, second, self.restored():
            session = self.open(cluster)
            for early in sluice.Checkpoint(), checkpoints[0]:
                self.assertRaises(sluice.Trimmed, records, session, 1, early)
            for i, checkpoint in enumerate(checkpoints[1:], start=2):
                self.assertEqual(records(session, 1, checkpoint), texts[i:])
        replay = ("replay", *at(target), "--group=1")
        self.refused("gap", *replay)
        self.refused("INDEX:TERM:SEQUENCE", *replay, "--after=1:2", status=2)
        lines = self.sluice(*replay, "--after={}:{}:{}".format(*checkpoints[1]), "--format=json", check=0).stdout
        after = json.loads(lines.splitlines()[0])["checkpoint"]
        self.assertEqual(self.sluice(*replay, "--after", after, check=0).stdout, b"d\ne\n")

    def test_a_replay_stops_at_the_records_that_a_salvage_has_lost(self):
        writer, node = self.session.writer(1), self.source.nodes[1]
        checkpoints = [writer.append(f"record-{i}.".ljust(5000, ".")).checkpoint for i in range(4)]
        self.assertEqual(node.stop(), 0)
        segment, offset = find(node, b"record-1.")
        overwrite(segment, offset - 100, bytes(96))
        shutil.rmtree(Path(node.directory, "shard-0/index"), ignore_errors=True)
        shutil.rmtree(Path(node.directory, "shard-1/index"), ignore_errors=True)
        self.sluice("salvage", "--accept-data-loss", "--cluster-id", self.source.name, "--data-dir", node.directory,
                    "--segment-bytes", node.options["segment-bytes"], check=0)
        node.start()
        session, target = self.open(self.source), self.cluster(1, groups=2, name="standby")
        self.copy(self.source, target)
        for each in session, self.open(target):
            entries = each.replay(1)
            self.assertEqual(next(entries).checkpoint.sequence, checkpoints[0].sequence)
            self.assertRaises(sluice.Trimmed, next, entries)
            self.assertEqual(len(records(each, 1, checkpoints[1])), 2)
        session.trim(1, checkpoints[2].index)
        self.assertRaises(sluice.Trimmed, records, session, 1, checkpoints[0])
        self.assertEqual(len(records(session, 1, checkpoints[1])), 2)
