"""Entries that have left the disks are read from the archive."""

import json
import os
import shutil
import time
from pathlib import Path

import test_full_disk as full_disk
from harness.archive import SMALL, ArchiveCase, now
from harness.copies import at
from harness.env import seconds, wait_until
from harness.placed import ask, placed_groups

DISK_BYTES = 16 << 20


class ColdReadTest(ArchiveCase):
    def test_each_kind_of_read_goes_through_to_the_bucket(self):
        cluster = self.archived()
        self.create(cluster, "log")
        self.add(cluster, "log", 700)
        moment = now()
        late = self.add(cluster, "log", 700)
        self.add(cluster, "log", 700)
        self.add(cluster, "log", 1)
        entries = self.indexed(cluster, "log")
        self.say(cluster, "group", "set", "log", "--local-bytes=1KiB")
        self.wait_until_evicted(cluster, "log", entries[1399][0])
        self.assertEqual(self.describe(cluster, "log")["first_index"], 1)
        for node in cluster.nodes:
            self.assertEqual(self.indexed(cluster, "log", "--node", node), entries)
        self.assertEqual(self.indexed(cluster, "log", "--from", entries[333][0], "--count=5"), entries[333:338])
        self.assertEqual(self.indexed(cluster, "log", "--last=1500"), entries[-1500:])
        self.assertEqual(self.indexed(cluster, "log", "--since", moment)[0][1], late[0])
        self.assertEqual(self.indexed(cluster, "log", "--until", moment), entries[:700])
        for first in (0, 900):
            self.assertEqual(self.indexed(cluster, "log", "--consumer=slow", "--count=900"), entries[first:first + 900])

        self.say(cluster, "trim", "--group=log", "--first", entries[700][0], "--force")
        self.assertEqual(self.indexed(cluster, "log"), entries[700:])
        self.assertIn("trimmed", self.say(cluster, "read", "--group=log", "--from", entries[699][0], status=1))
        for node in cluster.nodes.values():
            node.kill()
        cluster.start()
        self.assertEqual(self.indexed(cluster, "log"), entries[700:])

    def test_a_replay_goes_on_from_a_checkpoint_in_the_bucket(self):
        cluster = self.archived(1)
        self.create(cluster, "wal")
        for turn in range(3):
            records = "".join(f"{turn}-{number}-{'x' * 200}\n" for number in range(300))
            self.say(cluster, "acquire", "--group=wal", "--owner=db", stdin=records.encode())

        def replay(*options):
            return [json.loads(line) for line in self.say(cluster, "replay", "--group=wal", "--format=json", *options).splitlines()]
        records = replay()
        self.say(cluster, "group", "set", "wal", "--local-bytes=1KiB")
        self.wait_until_evicted(cluster, "wal", records[599]["index"])
        self.assertEqual(replay(), records)
        for last in (0, 150, 299, 599):
            self.assertEqual(replay("--after", records[last]["checkpoint"]), records[last + 1:])
        self.say(cluster, "trim", "--group=wal", "--first", records[400]["index"], "--force")
        self.assertEqual(replay("--after", records[399]["checkpoint"]), records[400:])
        self.say(cluster, "replay", "--group=wal", "--after", records[100]["checkpoint"], status=1)
        self.say(cluster, "replay", "--group=wal", status=1)

    def test_an_outage_is_no_trim_and_holds_up_no_append(self):
        cluster = self.archived(1)
        entries = self.with_history(cluster, "log")
        self.break_store()
        cluster.nodes[1].kill()
        cluster.start()
        failed = self.sluice("read", "--group=log", *at(cluster), "--timeout-ms=1500", check=1)
        self.assertEqual(failed.stdout, b"")
        self.assertNotIn(b"trim", failed.stderr)
        reader = self.spawn("read", "--group=log", "--count", len(entries), *at(cluster), "--timeout-ms", int(seconds(60_000)), stdout=-1)
        self.add(cluster, "log", 10)
        self.assertIsNone(reader.poll())
        self.mend_store()
        self.assertEqual(reader.communicate(timeout=seconds(60))[0].decode().split(), [data for _, data in entries])

    def test_logs_that_the_nodes_read_themselves_stay_on_the_disks(self):
        cluster = self.archived(1)
        self.add(cluster, 0, 1)
        self.say(cluster, "read", "--group=0", "--consumer=first")
        for group in (0, 1):
            self.assertIn("must stay on the disks", self.say(cluster, "group", "set", group, "--local-age=1h", status=1))


class ColdReadLongTest(ArchiveCase):
    def test_retention_counts_the_history(self):
        cluster = self.archived(1)
        by_bytes, by_age = (self.with_history(cluster, name, rounds=6) for name in ("bytes", "age"))
        self.say(cluster, "group", "set", "bytes", "--retain-bytes=300KiB")
        wait_until(lambda: self.describe(cluster, "bytes")["first_index"] > by_bytes[900][0], "the log is trimmed")
        left = self.indexed(cluster, "bytes")
        self.assertEqual(left, by_bytes[-len(left):])
        self.assertGreaterEqual(len(left), 1400)
        self.say(cluster, "group", "set", "age", "--retain-age=1h")
        time.sleep(2)
        self.assertEqual(self.indexed(cluster, "age"), by_age)
        self.say(cluster, "group", "set", "age", "--retain-age=2s")
        wait_until(lambda: self.describe(cluster, "age")["first_index"] >= by_age[-1][0], "the old entries go")

    def test_a_backup_a_copy_and_a_restored_log_have_the_history(self):
        cluster = self.archived(1)
        entries = self.with_history(cluster, "log")
        lines = [data for _, data in entries]
        self.wait_for_run()
        self.say(cluster, "restore", self.store, "--log=log", "--as=again")
        self.assertEqual(self.read(cluster, "again"), lines)
        target = self.cluster(1, name="target")
        self.sluice("copy", "--all", *at(cluster), "--to", target.addresses()[0], "--to-cluster-id=target", check=0)
        self.assertEqual(self.read(target, "log"), lines)
        self.store = Path(self.directory, "backup")
        self.backup(cluster)
        self.assertEqual(self.indexed(self.restored(), "log"), entries)

    def test_a_move_copies_only_the_local_part(self):
        cluster = self.archived(4, **SMALL)
        entries = self.with_history(cluster, "log", "--replicas=3", rounds=12)
        group = self.describe(cluster, "log")["group"]
        (new,) = set(cluster.nodes) - set(old := placed_groups(cluster)[group]["nodes"])
        ask(cluster, "group", "move", group, "--to", ",".join(map(str, [*old[1:], new])))
        self.assertLess(cluster.group_status(group)[new]["log_bytes"], 300_000)
        self.assertEqual(self.indexed(cluster, "log", "--node", new), entries)

    def test_a_consumer_that_is_gone_holds_back_only_so_much_history(self):
        cluster = self.archived(1)
        entries = self.with_history(cluster, "log", rounds=6)
        self.say(cluster, "read", "--group=log", "--consumer=gone", "--count=1")
        self.say(cluster, "group", "set", "log", "--wait-for-consumers=400KiB")
        self.say(cluster, "group", "set", "log", "--retain-bytes=150KiB")
        wait_until(lambda: self.describe(cluster, "log")["first_index"] > entries[400][0], "the log is trimmed", 60, 0.2)
        self.assertGreaterEqual(len(self.indexed(cluster, "log")), 1900)

    def small_disk(self, name):
        """Returns a data directory."""
        os.mkdir(disk := f"{self.directory}/{name}")
        if complaint := full_disk.mount_tmpfs(disk, "", DISK_BYTES):
            self.skipTest(complaint)
        self.addCleanup(full_disk._run, "umount", "-l", disk)
        return disk + "/data"

    def with_small_disks(self, *numbers):
        try:
            full_disk._enter_mount_namespace()
        except OSError as error:
            self.skipTest(f"no mount namespace may be made here: {error}")
        cluster = self.cluster(start=False, archive=self.store, **SMALL)
        for node in map(cluster.nodes.get, numbers):
            node.directory = node.options["data-dir"] = self.small_disk(f"disk{node.id}")
        cluster.found()
        self.say(cluster, "config", "set", "archive-every=1s")
        self.wait_for_event(cluster, "the cluster is archived in")
        self.create(cluster, "log")
        return cluster

    def test_a_trim_frees_a_full_follower_that_is_behind_the_archive(self):
        cluster = self.with_small_disks(3)
        for _ in range(20):
            self.add(cluster, "log", 250, 4000)
        self.wait_for_run()
        group = self.describe(cluster, "log")["group"]
        end = cluster.group_status(group)[3]["commit_index"]
        self.assertLess(end, 4000)
        self.say(cluster, "trim", "--group=log", "--first", end - 100)
        wait_until(lambda: cluster.group_status(group)[3]["commit_index"] > end + 1000, "the follower goes on", 60, 0.2)

    def test_a_log_of_ten_times_the_disks_reads_back_after_every_node_was_replaced(self):
        cluster, lines = self.with_small_disks(1, 2, 3), []
        self.say(cluster, "group", "set", "log", "--local-bytes=512KiB")
        while len(lines) * 4000 < 10 * DISK_BYTES:
            wait_until(lambda: min(shutil.disk_usage(node.directory).free for node in cluster.nodes.values()) > 6 << 20
                       or max(one["log_bytes"] for one in cluster.group_status(1).values()) < 1 << 20, "the disks have room", 60)
            lines += self.add(cluster, "log", 1000, 4000)
        for old in list(cluster.nodes):
            new = cluster.join(**{"data-dir": self.small_disk(f"new{old}")})
            self.say(cluster, "member", "replace", old, "--by", new.id)
            cluster.forget(old)
        self.assertEqual(self.read(cluster, "log"), lines)
