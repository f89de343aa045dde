"""Consumers skip nothing if a log loses its end, and harmless events do not end them."""

import contextlib
import os
import shutil
import subprocess
import sys
import time

import sluice
from harness.case import ProcessTest
from harness.env import die_with_parent, free_port, wait_until
from harness.slow_link import LongLink
from test_hooks import NODE, Rows

OFFSETS = 4


def texts(batch):
    return [entry.data.decode() for entry in batch]


class ConsumerCase(ProcessTest):
    def setUp(self):
        super().setUp()
        self.address, self.data = f"127.0.0.1:{free_port()}", os.path.join(self.directory, "node")
        self.node = None
        self.addCleanup(self.stop)
        self.start()

    def start(self, address=None, **options):
        self.node = sluice.Node(self.data, listen=address or self.address, peers={1: self.address},
                                **{**NODE, "groups": 5, **options})

    def stop(self):
        if self.node:
            self.node.close()
        self.node = None

    def session(self, address=None):
        return self.enterContext(sluice.Session(address or self.address, offsets_group=OFFSETS, timeout=60))

    def command(self, *arguments, check=0):
        return self.sluice(*arguments, "--cluster", self.address, "--cluster-id", "python", check=check)

    def put(self, session, group, names):
        return [future.result() for future in [session.submit(group, name) for name in names]]

    def take(self, consumer, count):
        """Returns the batches with the next `count` entries, and commits them."""
        batches = []
        while sum(map(len, batches)) < count:
            batches.append(consumer.next(60))
            self.assertTrue(batches[-1], "no entry came")
            consumer.commit(batches[-1])
        return batches

    def wait_for_records(self, session, count):
        end = session.end(OFFSETS)
        wait_until(lambda: session.end(OFFSETS) > end + count, f"the consumers have written {count} records", 60)

    def next_after_loss(self, consumer):
        """A record that is under way when the offsets group turns out shorter fails next() with a temporary error."""
        deadline = time.monotonic() + 60
        while True:
            try:
                return consumer.next(60)
            except sluice.Error as error:
                if not error.temporary or time.monotonic() > deadline:
                    raise

    def assert_conflict(self, consumer):
        with self.assertRaises(sluice.Error) as caught:
            self.next_after_loss(consumer)
        self.assertEqual(caught.exception.code, "conflict", caught.exception)


class LossTest(ConsumerCase):
    def test_after_a_restore_to_an_index_a_consumer_fails_or_rewinds(self):
        new = [f"new {i}" for i in range(100)]
        with self.session() as session:
            for group in 1, 2:
                indexes = self.put(session, group, [f"old {i}" for i in range(100)])
                with session.consumer(group, "mail") as consumer:
                    self.take(consumer, 100)
            with session.consumer(2, "early", count_max=10) as consumer:
                early = len(self.take(consumer, 1)[0])
        backup, self.data = os.path.join(self.directory, "backup"), os.path.join(self.directory, "restored")
        self.command("backup", backup)
        self.stop()
        self.sluice("restore", backup, "--to-index", f"1={indexes[49]}", "--to-index", f"2={indexes[49]}", "--cluster-id",
                    "restored", "--data-dir", self.data, "--shards", 1, "--segment-bytes", "8MiB", check=0)
        self.start(cluster_name="restored")
        session = self.session()
        self.put(session, 1, new)  # beyond the offset
        self.put(session, 2, new[:5])  # not as far
        for group, expected in (1, new), (2, new[:5]):
            self.assert_conflict(session.consumer(group, "mail"))
            batches = self.take(session.consumer(group, "mail", rewind=True), len(expected))
            self.assertEqual([text for batch in batches for text in texts(batch)], expected)
            self.assertEqual([batch.rewound for batch in batches], [True] + [False] * (len(batches) - 1))
            self.put(session, group, ["later"])
            self.assertEqual(texts(session.consumer(group, "mail").next(60)), ["later"])
        self.assertEqual(texts(session.consumer(2, "early").next(60))[0], f"old {early}", "its entry is still there")

    def test_only_a_session_that_rewinds_goes_on_in_a_cluster_that_is_restored_again(self):
        with self.session() as session:
            self.put(session, 1, ["kept"])
        backup = os.path.join(self.directory, "backup")
        self.command("backup", backup)

        def restore(folder):
            self.stop()
            self.data = os.path.join(self.directory, folder)
            self.sluice("restore", backup, "--cluster-id", "restored", "--data-dir", self.data, "--shards", 1,
                        "--segment-bytes", "8MiB", check=0)
            self.start(cluster_name="restored")
        restore("first")
        strict, lax = self.session(), self.session()
        lax.consumer(1, "lax", rewind=True).close()
        self.put(strict, 1, ["lost"])
        restore("second")
        self.assertEqual(texts(self.next_after_loss(lax.consumer(1, "lax", rewind=True))), ["kept"])
        with self.assertRaises(sluice.Error) as caught:
            strict.end(1)
        self.assertEqual(caught.exception.code, "wrong_cluster", caught.exception)

    def test_a_running_consumer_notices_that_the_log_lost_its_end_and_grew_again(self):
        session = self.session()
        self.put(session, 1, ["kept"])
        strict, lax = session.consumer(1, "strict"), self.session().shared_consumer([1], "lax", rewind=True)
        for consumer in strict, lax:
            self.take(consumer, 1)
        self.stop()
        shutil.copytree(self.data, self.data + "-copy")
        self.start()
        self.put(session, 1, ["lost"] * 3)
        for consumer in strict, lax:
            self.take(consumer, 3)
        self.stop()
        self.data += "-copy"
        aside, new = f"127.0.0.1:{free_port()}", [f"new {i}" for i in range(20)]
        self.start(aside)  # the consumers do not see the logs grow
        with self.session(aside) as other:
            self.put(other, 1, new)
            with other.consumer(1, "other") as consumer:
                batch = consumer.next(60)
                for _ in range(50):
                    consumer.submit_commit(batch)
        self.stop()
        self.start()
        self.assert_conflict(strict)
        got, rewound = [], False
        for batch in lax:
            got, rewound = got + texts(batch), rewound or batch.rewound
            if new[-1] in got:
                break
        self.assertEqual((got, rewound), (new, True))


class HarmlessTest(ConsumerCase):
    def test_an_outage_fences_no_live_worker(self):
        sessions = [self.session() for _ in range(4)]
        workers = [session.shared_consumer(range(4), "work", lease=1) for session in sessions]
        wait_until(lambda: [len(worker.logs()) for worker in workers] == [1] * 4, "each worker has a log")
        for group in range(4):
            sessions[0].append(group, "job")
        held = [worker.next(60) for worker in workers]
        self.stop()
        self.assertFalse(workers[0].next(1.5), "the outage is longer than the lease")
        self.start()
        newcomer = self.session().shared_consumer(range(4), "work", lease=1)
        self.wait_for_records(sessions[0], 12)
        for worker, batch in zip(workers, held):
            worker.commit(batch)
        self.assertFalse(newcomer.next(0.01))

    def test_with_round_trips_near_the_lease_only_a_dead_worker_expires(self):
        self.stop()
        port = free_port()
        self.start(f"127.0.0.1:{port}")
        link = self.enterContext(contextlib.closing(LongLink(int(self.address.split(":")[1]), port)))
        sessions = [self.session() for _ in range(2)]
        workers = [session.shared_consumer(range(3), "work", lease=1) for session in sessions]
        program = (f"import sluice; list(sluice.Session({self.address!r}, offsets_group={OFFSETS}, timeout=60)"
                   ".shared_consumer(range(3), 'work', lease=1))")
        dying = self.enterContext(subprocess.Popen([sys.executable, "-c", program], preexec_fn=die_with_parent))
        self.addCleanup(dying.kill)
        wait_until(lambda: [len(worker.logs()) for worker in workers] == [1, 1], "each worker has a log", 60)
        for session, worker in zip(sessions, workers):
            session.append(worker.logs()[0], "job")
        held = [worker.next(60) for worker in workers]
        link.delay_s = 0.6
        dying.kill()
        wait_until(lambda: sum(len(worker.logs()) for worker in workers) == 3, "the log of the dead one has an owner", 60)
        link.delay_s = 0
        for worker, batch in zip(workers, held):
            worker.commit(batch)

    def test_a_commit_from_before_a_seek_does_not_count_for_later_batches(self):
        session = self.session()
        worker = session.shared_consumer([0, 1], "work", lease=1)
        firsts = [session.append_many(group, ["a", "b", "c"])[0] for group in (0, 1)]
        for batch in [worker.next(60) for _ in firsts]:
            worker.submit_commit(batch)
            worker.seek(batch.offset.group, firsts[batch.offset.group])
        held = [worker.next(60) for _ in firsts]
        newcomer = self.session().shared_consumer([0, 1], "work", lease=1)
        newcomer.logs()
        self.wait_for_records(session, 6)
        for batch in held:
            worker.commit(batch)  # a log moves only now
        wait_until(newcomer.logs, "the newcomer has a log")
        self.assertFalse(newcomer.next(0.01))

    def test_a_consumer_with_an_age_sends_heartbeats_also_if_its_session_knows_of_no_age(self):
        """After a checkpoint of version 0.2.0, other sessions may still know the age, and would forget the name."""
        session = self.session()
        ageless = session.consumer(0, "pod")
        ageless.logs()
        aged = session.consumer(1, "pod", forget_after=1)
        aged.logs()
        self.wait_for_records(session, 3)

    def test_a_deleted_log_is_reported_and_the_others_go_on(self):
        session = self.session()
        strict = session.shared_consumer(range(4), "strict")
        lax = session.shared_consumer(range(4), "lax", skip_deleted=True)
        single = session.shared_consumer([3], "single", skip_deleted=True)
        self.assertEqual(lax.logs(), [0, 1, 2, 3])
        self.command("group", "delete", 3, "--force")
        with self.assertRaisesRegex(sluice.Error, "group 3.*skip deleted"):
            strict.next(60)
        report = lax.next(60)
        self.assertEqual((report.deleted, report.offset.group, len(report)), (True, 3, 0))
        lax.commit(report)
        for group in range(3):
            session.append(group, "job")
        self.assertEqual({batch.offset.group for batch in self.take(lax, 3)}, {0, 1, 2})
        self.assertEqual(lax.logs(), [0, 1, 2])
        self.assertTrue(single.next(60).deleted)
        with self.assertRaisesRegex(sluice.Error, "all logs"):
            single.next(60)

    def test_a_replica_of_the_offsets_group_stops_and_leaves_it_as_it_is(self):
        session = self.session()
        session.append(1, "job")
        with session.consumer(1, "mail") as consumer:
            self.take(consumer, 1)
        replica = self.node.replicate(OFFSETS, Rows())
        wait_until(lambda: replica.status().problem, "the replica has stopped")
        self.assertIn("offsets of consumers", replica.status().problem)
        with sluice.Session(self.address) as plain:
            first = plain.read(OFFSETS, 0, 1).entries[0].index
            said = self.command("trim", "--group", OFFSETS, "--first", plain.end(OFFSETS), "--force").stdout
            self.assertGreater(int(said.split()[-1]), first, "no snapshot holds a trim back")
