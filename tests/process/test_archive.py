"""`serve --archive`: the nodes upload by themselves, and nothing leaves the disks before the bucket has it."""

import json
import shutil
import threading
import time

from harness.archive import ArchiveCase, now
from harness.copies import at
from harness.env import seconds, wait_until
from harness.node import STEADY
from harness.s3 import BUCKET, Answer, error
from harness.volumes import roll_back, take_copy


class UploadCase(ArchiveCase):
    def brought_back(self, cluster, log, *options):
        """The entries of the log, from the archive."""
        name = f"back-{self.random.randrange(1 << 30)}"
        self.say(cluster, "restore", self.store, "--log", log, "--as", name, *options)
        return self.read(cluster, name)

    def manifest(self):
        return json.loads(self.s3.objects[f"{self.prefix}/manifest"].splitlines()[0])

    def assert_no_gap(self):
        self.wait_for_run()
        self.sluice("backup", self.store, "--list", "--strict", check=0)

    def restart(self, cluster, **options):
        """None takes an option away."""
        for node in cluster.nodes.values():
            node.stop()
            node.options = {name: value for name, value in {**node.options, **options}.items() if name not in options or value is not None}
        cluster.start()


class ArchiveTest(UploadCase):
    def test_no_trim_and_no_deletion_outruns_the_archive(self):
        cluster = self.archived(4)
        self.create(cluster, "trimmed")
        self.wait_for_run()
        self.break_store()
        self.create(cluster, "deleted")
        placed = [f"placed-{number}" for number in range(4)]  # each node lacks one of them
        for name in placed:
            self.create(cluster, name, "--replicas=3")
        lines = {name: self.add(cluster, name, 300) for name in ("trimmed", "deleted", *placed)}
        lines["trimmed"] += self.add(cluster, "trimmed", 1)
        moment = now()
        first = self.indexed(cluster, "trimmed")[-1][0]
        self.say(cluster, "trim", "--group=trimmed", "--first", first)
        self.assertEqual(self.read(cluster, "trimmed"), lines["trimmed"][-1:], "a trim shows at once")
        for name in ("deleted", *placed):
            self.say(cluster, "group", "delete", name, "--force")
            self.assertIn("no group has the name", self.say(cluster, "read", "--group", name, status=1))
        self.create(cluster, "deleted")
        for node in cluster.nodes.values():
            node.kill()
        cluster.start()
        self.mend_store()
        self.assert_no_gap()
        for name, wanted in lines.items():
            self.assertEqual(self.brought_back(cluster, name, "--to-time", moment), wanted, name)
        self.assertEqual(self.read(cluster, "deleted"), [])

    def test_a_log_comes_back_whole_right_after_its_deletion(self):
        cluster = self.archived(1)
        self.create(cluster, "wal")
        lines = self.add(cluster, "wal", 5)
        self.wait_for_run()
        self.say(cluster, "config", "set", "archive-every=3s")
        self.wait_for_run()
        number = self.describe(cluster, "wal")["group"]
        lines += self.add(cluster, "wal", 5)
        self.say(cluster, "group", "delete", "wal", "--force")
        self.say(cluster, "restore", self.store, "--log=wal")
        self.assertEqual(self.read(cluster, "wal"), lines)
        self.say(cluster, "config", "set", "archive-every=1s")
        self.wait_for_run()
        self.say(cluster, "group", "delete", "wal", "--force")
        self.say(cluster, "restore", self.store, "--log", number)  # with its former name
        self.assertEqual(self.read(cluster, "wal"), lines)

    def test_a_log_does_not_come_back_short_from_an_archive_that_stands_still(self):
        cluster = self.archived(1)
        self.create(cluster, "wal")
        lines = self.add(cluster, "wal", 5)
        self.wait_for_run()
        number, last = self.describe(cluster, "wal")["group"], self.indexed(cluster, "wal")[-1][0]
        self.restart(cluster, archive=None)
        wait_until(lambda: self.sluice("read", "--group=wal", "--cluster", cluster.addresses()[0]).returncode == 0, "the node serves")
        self.add(cluster, "wal", 5)
        restore = "restore", self.store, "--log=wal", "--as=again", "--cluster", cluster.addresses()[0], "--timeout-ms", int(seconds(5000))
        said = self.sluice(*restore, check=1).stderr
        self.assertIn(b"the archive does not advance", said)
        self.assertEqual(said.count(b"this is cluster"), 1)
        self.sluice(*restore, "--partial", check=3)
        self.assertEqual(self.read(cluster, "again"), lines)
        self.assertRegex(self.sluice(*restore, check=1).stderr.decode(), r"\A(?!(?s:.*)waiting)(?s:.*)has the name")
        self.assertEqual(self.brought_back(cluster, "wal", "--to-index", f"{number}={last}"), lines)

    def test_another_node_goes_on_and_the_bucket_alone_restores_the_cluster(self):
        cluster = self.archived(groups=3)
        loads = [self.load(cluster, f"load{group}", group=group, producer=group, rate=500) for group in (1, 2)]
        for _ in range(2):
            node = cluster.nodes[cluster.wait_for_leader(0)]
            node.kill()
            self.wait_for_run()
            node.start()
        for load in loads:
            load.finish()
        self.assert_no_gap()
        wanted = {group: self.entries(cluster, group) for group in (1, 2)}
        cluster.close()
        shutil.rmtree(cluster.directory)
        new = self.restored()
        for group, entries in wanted.items():
            self.assert_same(self.entries(new, group), entries)

    def test_options_that_cannot_work_are_refused(self):
        node = self.cluster(1, start=False).nodes[1]
        for words, *options in (("s3://BUCKET/PREFIX", "--archive", self.directory), ("without --archive", "--s3-region=eu-1")):
            self.assertIn(words, self.assert_one_clear_line(self.sluice(*node.arguments()[1:], *options, check=2).stderr))
        cluster = self.cluster(1, groups=2)
        self.assertIn("no archive", self.say(cluster, "group", "set", "1", "--local-age=1h", status=1))

    def test_a_backup_and_an_archive_stay_out_of_each_other(self):
        cluster = self.archived(1)
        self.assertIn("archive", self.backup(cluster, status=1))
        self.assertIn("archive", self.sluice("backup", "expire", self.store, "--keep-runs=1", check=1).stderr.decode())
        self.assert_no_gap()
        self.store = f"s3://{BUCKET}/backup"
        other = self.cluster(1)
        self.backup(other)
        before = self.s3.objects["backup/manifest"]
        self.restart(other, archive=self.store)
        self.say(other, "config", "set", "archive-every=1s")
        self.wait_for_health(other, 3, "backup")
        self.assertEqual(self.s3.objects["backup/manifest"], before)


class ArchiveLongTest(UploadCase):
    def test_lost_and_late_answers_leave_no_gap(self):
        cluster = self.archived(groups=3)
        self.say(cluster, "config", "set", "archive-keep-age=1h")
        lock = threading.Lock()

        def meddle(request):
            with lock:
                fault = self.random.randrange(16)
            if fault < 2:
                return [error(503, "SlowDown"), Answer(0)][fault]
            if fault == 2:
                time.sleep(1.5)
            answer = self.s3.serve(request)
            return [Answer(0), error(500, "InternalError")][fault - 3] if fault in (3, 4) else answer
        self.s3.meddle = meddle
        for group in (1, 2):
            self.load(cluster, f"load{group}", group=group, producer=group, rate=300)
        self.say(cluster, "group", "set", "2", "--local-bytes=4KiB")
        for turn in range(6):
            node = cluster.nodes[cluster.wait_for_leader(0)]
            node.pause() if turn % 2 else node.kill()
            cluster.wait_for_leader(0, but_not=[node.id])
            time.sleep(2)
            node.resume() if turn % 2 else node.start()
        self.mend_store()
        for load in self.loads:
            load.finish()
        self.assert_no_gap()
        self.sluice("backup", "verify", self.store, check=0)
        self.check(cluster, (1, 2))
        new = self.restored()
        for group in (1, 2):
            self.assertEqual(self.read(new, group), self.read(cluster, group))

    def test_skip_frees_the_disks_and_leaves_a_gap(self):
        cluster = self.archived(1, groups=2)
        self.break_store()
        self.wait_for_health(cluster, 3, "nothing is freed")  # The run that hangs has read its entries by then.
        self.add(cluster, 1, 300)
        self.trim(cluster, 1, self.lines(cluster, 1, "kept"))
        self.say(cluster, "archive", "skip")
        time.sleep(3)
        self.mend_store()
        self.wait_for_event(cluster, "were trimmed before")
        self.wait_for_run()
        self.assertEqual(len(self.listed()["gaps"]), 1)
        self.wait_for_health(cluster, 0)
        self.assertEqual(self.read(self.restored(), 1), self.read(cluster, 1))

    def test_a_clone_does_not_take_the_prefix_before_it_is_told_to(self):
        cluster = self.archived(1, groups=2)
        node = cluster.nodes[1]
        kept = self.add(cluster, 1, 10)
        take_copy(node)
        node.start()
        self.add(cluster, 1, 10)
        self.wait_for_run()
        node.stop()
        roll_back(node)
        before = self.s3.objects[f"{self.prefix}/manifest"]
        node.start()
        kept += self.add(cluster, 1, 30)
        self.wait_for_health(cluster, 3, "sluice archive adopt")
        self.assertEqual(self.s3.objects[f"{self.prefix}/manifest"], before)
        self.say(cluster, "archive", "adopt")
        self.wait_for_health(cluster, 0)
        self.wait_for_run()
        self.assertEqual(self.read(self.restored(), 1), kept)

    def test_the_entries_that_a_cluster_has_lost_stay_when_their_run_is_joined(self):
        cluster = self.archived(1, groups=2)
        node = cluster.nodes[1]
        self.say(cluster, "config", "set", "archive-keep-age=150s")
        lines = self.add(cluster, 1, 10)
        take_copy(node)
        time.sleep(15 - time.time() % 15)  # the runs of one such period are joined
        node.start()
        lines += self.add(cluster, 1, 10)
        moment = now()
        self.wait_for_run()
        roll_back(node)
        node.start()
        self.add(cluster, 1, 30)
        self.say(cluster, "archive", "adopt")
        self.wait_for_run()
        self.wait_for_run()
        parts = {part["file"] for part in self.manifest()["parts"][-3:]}
        wait_until(lambda: parts - {part["file"] for part in self.manifest()["parts"]}, "the parts are joined", 60, 0.2)
        self.assertEqual(self.brought_back(cluster, 1, "--to-time", moment), lines)

    def test_a_log_that_is_deleted_before_the_first_run_is_in_it(self):
        self.s3.meddle = lambda request: error(403, "AccessDenied") if request.key.endswith(".part") else self.s3.serve(request)
        cluster = self.cluster(1)
        self.create(cluster, "before")
        self.add(cluster, "before", 5)
        self.say(cluster, "group", "delete", "before")
        self.restart(cluster, archive=self.store)
        self.say(cluster, "config", "set", "archive-every=1s")
        self.create(cluster, "log")
        lines = self.add(cluster, "log", 50)
        self.say(cluster, "group", "delete", "log")
        self.mend_store()
        wait_until(lambda: self.s3.names("manifest") and self.manifest()["whole_parts"], "the archive has a run", 60)
        self.assert_no_gap()
        self.assertEqual(self.brought_back(cluster, "log"), lines)

    def test_a_damaged_index_is_found_and_made_anew(self):
        cluster = self.archived(1)
        entries = self.with_history(cluster, "log")
        cluster.nodes[1].stop()
        for name in self.s3.names(".index"):
            self.s3.objects[name] = self.s3.objects[name][:-5] + b"wrong"
        self.assertIn(b".index", (done := self.sluice("backup", "verify", self.store, check=1)).stdout + done.stderr)
        cluster.start()
        self.wait_for_run()
        self.assertEqual(self.indexed(cluster, "log"), entries)
        self.sluice("backup", "verify", self.store, check=0)

    def test_health_names_a_node_whose_archive_has_not_begun(self):
        cluster = self.cluster(3, no_spread_leaders=None, **STEADY)
        node = cluster.nodes[cluster.follower()]
        node.stop()
        node.options["archive"] = self.store
        node.start()
        self.wait_for_health(cluster, 0, "frees nothing until it begins")

    def test_an_empty_prefix_does_not_become_the_archive_by_a_typing_error(self):
        cluster = self.archived(1)
        entries = self.with_history(cluster, "log")
        self.restart(cluster, archive=f"s3://{BUCKET}/typo")
        self.wait_for_health(cluster, 3, "Correct --archive")
        self.assertEqual([name for name in self.s3.names() if name.startswith("typo")], [])
        self.assertEqual(self.sluice("read", "--group=log", *at(cluster), "--timeout-ms=1500", check=1).stdout, b"")
        self.restart(cluster, archive=self.store)
        self.assertEqual(self.indexed(cluster, "log"), entries)

    def test_a_node_without_the_option_is_named_and_off_ends_the_archive(self):
        cluster = self.archived(1, groups=2)
        self.assertIn("without --archive", self.say(cluster, "archive", "off", status=1))
        self.restart(cluster, archive=None)
        wait_until(lambda: "lacks --archive" in self.health(cluster)[1], "health names the node")
        self.add(cluster, 1, 300)
        self.trim(cluster, 1, self.lines(cluster, 1, "kept"))
        self.restart(cluster, archive=self.store)
        self.assert_no_gap()
        self.restart(cluster, archive=None)
        self.say(cluster, "archive", "off")
        wait_until(lambda: "archive" not in self.health(cluster)[1], "health is silent about it")
        self.assertEqual(self.read(cluster, 1), ["kept"])

    def test_old_runs_expire_and_small_parts_are_joined(self):
        cluster = self.archived(1)
        self.say(cluster, "config", "set", "archive-keep-age=8s")
        history = self.with_history(cluster, "history")
        self.create(cluster, "short")
        self.create(cluster, "gone")
        gone = self.add(cluster, "gone", 50)
        self.say(cluster, "group", "delete", "gone", "--force")
        first = self.add(cluster, "short", 50)

        def has(line):
            return any(line.encode() in content for content in list(self.s3.objects.values()))
        wait_until(lambda: has(first[0]) and has(gone[0]), "the bucket has the entries")
        deadline = time.monotonic() + seconds(90)
        while has(first[0]) or has(gone[0]):
            self.assertLess(time.monotonic(), deadline, self.s3.names())
            self.add(cluster, "short", 50)
            self.say(cluster, "trim", "--group=short", "--first", self.indexed(cluster, "short")[-20][0])
            time.sleep(0.3)
        self.assertEqual(self.health(cluster)[0], 0)
        self.assertEqual(self.indexed(cluster, "history"), history)
        self.assert_no_gap()
        self.sluice("backup", "verify", self.store, check=0)
        new = self.restored()
        self.assertEqual(self.indexed(new, "history"), history)
        self.assertEqual(self.read(new, "short"), self.read(cluster, "short"))

    def test_a_secure_cluster_needs_a_key_and_stores_nothing_plain(self):
        self._use_tls()
        node = self.cluster(1, start=False, archive=self.store).nodes[1]
        self.assertIn(b"--archive-key-file", self.sluice(*node.arguments()[1:], check=2).stderr)
        key = self.file("archive.key", "4f" * 32)
        cluster = self.archived(archive_key_file=key)
        self.say(cluster, "user", "add", "reader")
        entries = self.with_history(cluster, "log")
        for node in cluster.nodes:
            self.assertEqual(self.indexed(cluster, "log", "--node", node), entries)
        self.wait_for_run(f"--archive-key-file={key}")
        self.assertFalse(any(entries[0][1].encode() in content for content in list(self.s3.objects.values())))
        new = self.restored(f"--archive-key-file={key}")
        self.assertEqual(self.indexed(new, "log"), entries)
        self.assertIn("reader", self.say(new, "user", "list"))
