"""When the disks of all nodes are full, reads go on, and deleting leads out."""

import re
import tempfile
from pathlib import Path

from harness.env import wait_until
from redis_case import RedisCase
from redis_nodes import GROUP, ask_own, redis_pid, try_port
from resp import Connection, Refusal
from test_full_disk import _enter_mount_namespace, _run, mount_tmpfs


def logged_pid(node):
    """On a full disk, redis.pid can be empty."""
    return int(re.findall(r"runs as process (\d+)", node.log())[-1])


class FullDisksLongTest(RedisCase):
    def setUp(self):
        super().setUp()
        try:
            _enter_mount_namespace()
        except OSError as error:
            self.skipTest(f"no mount namespace may be made here: {error}")

    def primary(self, but_not=()):
        """By the metrics, because the password of a node's own Redis can be missing on a full disk."""
        def find():
            found = [node for node in self.others(*but_not) if self.metric(node, "primary")]
            return len(found) == 1 and found[0]

        return wait_until(find, "one node is the primary", 60, 0.05)

    def mount(self, disk, size):
        disk.mkdir(exist_ok=True)
        if complaint := mount_tmpfs(disk, None, size):
            self.skipTest(complaint)
        self.addCleanup(_run, "umount", "-l", disk)

    def make_small_disks(self, sizes_mib):
        self.redis_cluster(len(sizes_mib), start=False, segment_bytes=2 << 20, batch_bytes_max=64 << 10, redis_timeout_ms=3000,
                           redis_snapshot_every="4MiB", election_timeout_ms=500)
        self.disks = [Path(node.directory + ".disk") for node in self.nodes.values()]
        for node, disk, mib in zip(self.nodes.values(), self.disks, sizes_mib):
            self.mount(disk, mib << 20)
            node.directory = node.options["data-dir"] = f"{disk}/data"
        self.stored = 0

    def refuses_writes(self):
        try:
            with Connection(self.primary().redis_port) as client:
                client.ask("SET", f"large{self.stored}", self.random.randbytes(200_000))
            self.stored += 1
        except (OSError, Refusal) as error:  # The write that fills the disks can end the primary.
            return str(error).startswith("NOSPACE")
        return False

    def fill_disks(self):
        """Until a majority can make no more room: its logs are trimmed, or its snapshots do not fit."""
        def failures():
            return {node: len(re.findall("taking a snapshot failed.*No space", node.log())) for node in self.nodes.values()}

        def is_stuck(node, count):
            status = self.log_status(node)
            return count > before[node] or status["last_index"] - status["first_index"] < 8

        def stays_full():
            nonlocal before
            if not self.refuses_writes():
                before = failures()
                return False
            return 2 * sum(is_stuck(*one) for one in failures().items()) > len(self.nodes) and self.refuses_writes()

        before = failures()
        wait_until(stays_full, "the disks are full", 120, 0.01)

    def serving_follower(self, primary):
        """If there is one. A disk that was full before the others can lack entries, or the snapshot."""
        end = self.log_status(primary)["commit_index"]
        return next((node for node in self.others(primary)
                     if self.log_status(node)["last_index"] >= end and self.metric(node, "up")), None)

    def fill_and_delete(self, *sizes_mib):
        self.make_small_disks(sizes_mib)
        self.start_nodes()
        self.ask(self.primary(), "RPUSH", "jobs", 1, 2, 3)
        self.fill_disks()
        for node in self.nodes.values():  # A start needs a takeover.
            self.assertEqual(node.stop(), 0)
        self.redis.start()
        wait_until(lambda: self.primary().id == self.redis.leader(GROUP), "the leader is the primary")
        self.fill_disks()

        primary = self.primary()
        client, pid = self.connect(self.serving_follower(primary) or primary), logged_pid(primary)
        self.assertEqual(client.ask("EXISTS", *(f"large{number}" for number in range(self.stored))), self.stored)
        for words in ("SET", "a", bytes(1 << 20)), ("EVAL", "return 1", 0), ("PUBLISH", "news", 1), ("XGROUP", "CREATE", "s", "g", "$"):
            self.assertRaisesRegex(Refusal, "^NOSPACE .* only reads and deletions", client.ask, *words)
        self.assertRaisesRegex(Refusal, "^NOSPACE .* fewer keys", client.ask, "DEL", *range(20_000))
        self.assertRaisesRegex(Refusal, "^NOSPACE", client.pipeline, ["MULTI"], ("DEL", "jobs"), ("INCR", "n"), ["EXEC"])
        self.assertEqual(client.pipeline(("BRPOP", "jobs", 0), ("EVAL_RO", "return redis.call('LLEN', 'jobs')", 0)), [["jobs", "3"], 2])
        # These are more than one piece, and far less than the reserve for small writes.
        deletions = [("DEL", f"large{number}", bytes(100_000 // self.stored)) for number in range(self.stored)]
        self.assertEqual(client.pipeline(["MULTI"], *deletions, ["EXEC"])[-1], [1] * self.stored)
        self.assertEqual(logged_pid(primary), pid)

        wait_until(lambda: try_port(primary, ("SET", "after", bytes(1 << 20))), "writes go on", 120, 0.1)
        self.wait_until_up(*self.nodes.values())
        # A smaller disk takes entries again, but can stay above the percentage that `health` allows.
        self.assertFalse(_run("mount", "-o", f"remount,size={max(sizes_mib)}m", self.disks[-1]))
        # A full node keeps its large snapshot file as the room for the next snapshot, which only further writes bring.
        wait_until(lambda: try_port(primary, ("SET", "after", bytes(1 << 19))) and "full" not in self.tool("health", check=None),
                   "no disk is full", 120, 0.5)
        self.assertEqual(self.ask(primary, "LRANGE", "jobs", 0, -1), ["1", "2"])
        self.assert_equal_digests()

    def test_three_nodes(self):
        self.fill_and_delete(32, 32, 32)

    def test_three_nodes_of_which_one_is_full_first(self):
        self.fill_and_delete(32, 32, 24)

    def test_the_only_node_with_room_has_no_redis(self):
        self.make_small_disks((32, 32, 256))
        self.nodes = dict(self.nodes)
        roomy = self.nodes.pop(3)
        roomy.command = "serve"
        roomy.options = {name: value for name, value in roomy.options.items() if not name.startswith("redis")} | {"groups": 2}
        self.start_nodes()
        self.ask(self.primary(), "SET", "old", 1)
        # Both disks are full at once. Otherwise one Redis can lack the snapshot, and the other one the last entries.
        fillers = [disk / "filler" for disk in self.disks[:2]]
        for filler in fillers:
            self.assertRaisesRegex(OSError, "No space", filler.write_bytes, bytes(32 << 20))
        wait_until(self.refuses_writes, "the disks are full", 120, 0.01)
        for node in self.redis.nodes.values():  # The node with room campaigns first.
            self.assertEqual(node.stop(), 0)
        self.redis.start()
        wait_until(self.refuses_writes, "a primary answers on the full disks", 120, 0.01)

        self.assertEqual(self.ask(self.primary(), "DEL", "old", *(f"large{number}" for number in range(self.stored))), 1 + self.stored)
        for filler in fillers:
            filler.unlink()
        wait_until(lambda: try_port(self.primary(), ("SET", "after", bytes(1 << 20))), "writes go on", 120, 0.1)

    def test_one_node(self):
        self.fill_and_delete(32)

    def test_the_password_and_the_pid_are_written_when_there_is_room(self):
        self.redis_cluster(1)
        node = self.primary()
        self.assertEqual(node.stop(), 0)
        # On a disk of their own, these files get no room that the log frees.
        self.mount(disk := Path(node.directory, "redis"), 1 << 20)
        files = disk / "password", disk / "redis.pid"
        with tempfile.TemporaryFile(dir=disk, buffering=0) as filler:
            filler.write(bytes(1 << 20))
            self.start_nodes()
            self.ask(self.primary(), "SET", "a", "1")
            self.assertEqual([file.read_text() for file in files], ["", ""])
            pid = logged_pid(node)
        wait_until(lambda: all(file.read_text() for file in files), "the files are written")
        self.assertEqual((redis_pid(node), ask_own(node, "GET", "a")), (pid, "1"))
