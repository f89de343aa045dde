"""`sluice restore --log` brings one log back into a running cluster."""

import datetime
import json
import subprocess
import threading
import time
from pathlib import Path

from harness.copies import at
from harness.env import seconds, wait_until
from harness.s3 import BucketCase, error
from harness.wal import WalCase


def now():
    time.sleep(0.05)  # A leader's clock moves in steps.
    moment = datetime.datetime.now(datetime.timezone.utc).isoformat()
    time.sleep(0.05)
    return moment


class LogCase(WalCase):
    def own(self, cluster, log, *records):
        """Appends as the log's owner. Returns the token."""
        said = self.say(cluster, "acquire", "--group", log, "--owner=db", stdin="".join(f"{one}\n" for one in records).encode())
        return max(int(word) for word in said.split() if word.isdigit())

    def replay(self, cluster, log, after=None):
        """{record: its checkpoint}"""
        said = self.say(cluster, "replay", "--group", log, "--format=json", *(["--after", after] if after else []))
        return {entry["data"]: entry["checkpoint"] for entry in map(json.loads, said.splitlines())}

    def bring(self, cluster, log, *options, status=0):
        return self.say(cluster, "restore", self.store, "--log", log, *options, status=status)

    def groups(self, cluster):
        return len(json.loads(self.say(cluster, "group", "list", "--json")))


class RestoreLogTest(LogCase):
    def test_a_database_recovers_from_its_deleted_log_with_its_own_checkpoint(self):
        cluster = self.cluster(3)
        self.create(cluster, "shop/wal", "--writer-only=on", "--wait-for-consumers=1GiB")
        self.say(cluster, "group", "set", "shop/wal", "--retain-bytes=1GiB")
        self.own(cluster, "shop/wal", "a", "b")
        self.backup(cluster)
        self.own(cluster, "shop/wal", "c", "d")
        marks = self.replay(cluster, "shop/wal")
        self.backup(cluster)
        self.say(cluster, "trim", "--group=shop/wal", "--first", int(marks["b"].split(":")[0]) + 1, "--force")
        good = now()
        token = self.own(cluster, "shop/wal", "mistake")
        lost = self.replay(cluster, "shop/wal", marks["d"])["mistake"]
        self.backup(cluster)
        before = self.describe(cluster, "shop/wal")
        self.say(cluster, "group", "delete", "shop/wal", "--force")
        self.backup(cluster)

        self.assertIn("restored 2 entries", self.bring(cluster, "shop/wal", "--to-time", good, "--as=shop/good"))
        self.assertEqual(list(self.replay(cluster, "shop/good", marks["b"])), ["c", "d"])
        self.assertEqual(list(self.replay(cluster, "shop/good", marks["c"])), ["d"])
        for after in ([], ["--after", marks["a"]]):
            self.assertIn("deleted", self.say(cluster, "replay", "--group=shop/good", *after, status=1))
        self.say(cluster, "replay", "--group=shop/good", "--after", lost, status=1)
        after = self.describe(cluster, "shop/good")
        for key in ("owner", "writer", "writer_only", "consumer_bytes_max", "retain_bytes", "fsync", "fsync_source"):
            self.assertEqual(after[key], before[key], key)
        self.assertGreater(self.own(cluster, "shop/good", "e"), token)
        self.assertEqual(list(self.replay(cluster, "shop/good", marks["d"])), ["e"])

        self.bring(cluster, "shop/wal")
        self.assertEqual(list(self.replay(cluster, "shop/wal", marks["c"])), ["d", "mistake"])
        count = self.groups(cluster)
        self.assertIn("has the name", self.bring(cluster, "shop/wal", status=1))
        self.assertEqual(self.groups(cluster), count)

    def test_the_commands_of_the_page(self):
        cluster = self.cluster(1)
        self.lines(cluster, self.create(cluster, "orders-wal"), "early")
        moment = now()
        self.lines(cluster, self.describe(cluster, "orders-wal")["group"], "late")
        self.backup(cluster)
        self.run_section("Restore one log", {"$N": cluster.addresses()[0], "2026-12-19T08:30:00Z": moment})
        self.assertEqual(self.read(cluster, "orders-wal-2"), ["early"])

    def test_a_name_means_the_log_that_had_it_then(self):
        cluster = self.cluster(1)
        moments = []
        for text in ("first", "second", "third"):
            self.lines(cluster, self.create(cluster, "orders"), text)
            moments.append(now())
            self.backup(cluster)
            self.say(cluster, "group", "delete", "orders")
            self.backup(cluster)
        for text, moment in zip(("first", "second", "third"), moments):
            self.bring(cluster, "orders", "--to-time", moment, "--as", text)
            self.assertEqual(self.read(cluster, text), [text])
        late = now()
        self.backup(cluster)
        self.assertIn("leave --to-time out", self.bring(cluster, "orders", "--to-time", late, status=1))
        self.assertIn("has no log", self.bring(cluster, "other", status=1))

    def test_a_log_that_got_the_name_later_is_not_taken_for_it(self):
        cluster = self.cluster(1)
        old, new = (self.create(cluster, name) for name in ("orders", "staging"))
        self.lines(cluster, old, "old")
        self.lines(cluster, new, "new")
        moment = now()
        self.say(cluster, "group", "set", old, "--name=orders-old")
        self.say(cluster, "group", "set", new, "--name=orders")
        self.backup(cluster)
        self.assertIn("only after --to-time", self.bring(cluster, "orders", "--to-time", moment, "--as=back", status=1))
        self.bring(cluster, old, "--to-time", moment, "--as=back")
        self.assertEqual(self.read(cluster, "back"), ["old"])

    def test_a_part_of_another_backup_with_the_same_sizes_is_refused(self):
        for name in ("other", "owned"):
            cluster, self.store = self.cluster(1, name=name), Path(self.directory, name)
            self.lines(cluster, self.create(cluster, "orders"), name)
            self.backup(cluster)
        parts = [Path(self.directory, name, "00000001.part") for name in ("other", "owned")]
        self.assertEqual(*(part.stat().st_size for part in parts))
        parts[1].write_bytes(parts[0].read_bytes())
        self.assertIn("not the part that the manifest names", self.bring(cluster, "orders", "--as=back", status=1))

    def test_an_ordinary_log_keeps_its_batches_producers_and_old_entries(self):
        source, target = self.cluster(1, groups=3), self.cluster(1, name="other", retain_age="1s")
        self.fill(source, 1)
        self.say(source, "group", "set", 2, "--retain-age=1h")
        last = self.lines(source, 2, "x", "y", "z")
        self.backup(source)
        time.sleep(1)  # The entries are older than the target's limit now.
        self.assertIn("give the new group a name", self.bring(target, 1, status=2))
        self.assertIn("any age", self.bring(target, 1, "--as=one"))
        self.assertRegex(self.bring(target, 2, "--as=two", f"--to-index=2={last - 1}"), r"--retain-age is \d+[sm] instead of 1h")
        self.assertEqual(self.read(target, "two"), ["x", "y"])
        one = self.describe(target, "one")["group"]
        probe = self.lines(target, 0, "the nodes' limit takes this one")
        wait_until(lambda: target.group_status()[1]["first_index"] > probe, "the retention works", 60)
        self.assert_same(*([entry._replace(index=0, term=0) for entry in self.entries(*log)] for log in ((target, one), (source, 1))))
        self.assert_knows_producers(target, one)
        self.lines(target, one, "it is handed over")

    def test_a_gap_needs_partial_and_a_service_is_refused(self):
        cluster = self.cluster(1)
        self.lines(cluster, self.create(cluster, "orders"), "saved")
        self.say(cluster, "read", "--group=orders", "--consumer=mailer")
        self.backup(cluster)
        self.lines(cluster, self.describe(cluster, "orders")["group"], "lost")
        self.say(cluster, "group", "delete", "orders")
        self.backup(cluster, status=3)
        rows = json.loads(self.say(cluster, "group", "list", "--json"))
        self.assertIn("--partial", self.bring(cluster, "orders", status=1))
        offsets = max(row["group"] for row in rows)
        self.assertIn("Restore a new cluster", self.bring(cluster, offsets, "--as=offsets", status=1))
        self.assertIn("no effect", self.bring(cluster, "orders", "--data-dir=/nowhere", status=2))
        self.sluice("restore", self.store, "--log=orders", "--check", "--partial", check=3)
        self.assertEqual(self.groups(cluster), len(rows))
        self.bring(cluster, "orders", "--partial", status=3)
        self.assertEqual(self.read(cluster, "orders"), ["saved"])


class RestoreLogFromBucketTest(LogCase, BucketCase):
    def prepare(self, size):
        cluster = self.cluster(size)
        self.create(cluster, "wal")
        self.records = [f"{i}-{self.random.randbytes(2000).hex()}" for i in range(1200)]
        for first in range(0, len(self.records), 300):
            self.own(cluster, "wal", *self.records[first:first + 300])
            self.backup(cluster)
        return cluster

    def at_second_read(self, act):
        """The plan reads each part first. `act` gets the first request of the import for the third part."""
        part, opened = self.s3.names(".part")[2], []

        def meddle(request):
            if request.key == part and request.headers["range"].startswith("bytes=0-"):
                opened.append(request)
                if len(opened) == 2:
                    return act(request)
            return self.s3.serve(request)
        self.s3.meddle = meddle

    def test_half_a_log_has_no_name_and_the_same_command_completes_it(self):
        cluster = self.prepare(1)
        count = self.groups(cluster)
        self.at_second_read(lambda request: error(403, "AccessDenied"))
        self.assertIn("the same command goes on", self.bring(cluster, "wal", "--as=back", status=1))
        self.assertIn("back", self.say(cluster, "read", "--group=back", status=1))
        early = self.replay(cluster, "wal")[self.records[9]].split(":")[0]
        self.assertIn("has other entries", self.bring(cluster, "wal", "--as=back", f"--to-index=wal={early}", status=1))
        self.bring(cluster, "wal", "--as=back")
        self.assertEqual(list(self.replay(cluster, "back")), self.records)
        self.assertEqual(self.groups(cluster), count + 1)

    def test_it_outlasts_the_leader_of_the_new_group(self):
        cluster = self.prepare(3)
        is_held, may_go = threading.Event(), threading.Event()
        self.addCleanup(may_go.set)

        def hold(request):
            is_held.set()
            may_go.wait()
            return self.s3.serve(request)
        self.at_second_read(hold)
        command = self.spawn("restore", self.store, "--log=wal", "--as=back", *at(cluster), stderr=subprocess.PIPE)
        self.assertTrue(is_held.wait(seconds(60)))
        new = max(row["group"] for row in json.loads(self.say(cluster, "group", "list", "--json")))
        cluster.nodes[cluster.wait_for_leader(new)].kill()
        may_go.set()
        self.assertEqual(command.wait(seconds(90)), 0, command.stderr.read())
        self.assertEqual(list(self.replay(cluster, "back")), self.records)

    def test_it_downloads_little_beside_its_log(self):
        cluster = self.cluster(1, groups=8)
        for group in range(8):
            self.lines(cluster, group, *(self.random.randbytes(2000).hex() for _ in range(1000)))
        self.backup(cluster)
        self.s3.sent_bytes = 0
        self.sluice("restore", self.store, "--log=5", "--check", check=0)
        self.assertLess(self.s3.sent_bytes, sum(map(len, self.s3.objects.values())) / 5)
