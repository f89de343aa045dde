"""Random commands of every type. Then all nodes must have the same data, also after a failover, and after a late replay.

Two judges must agree: Redis' own DEBUG DIGEST, and the nodes' comparison, which must raise no false alarm.
The commands are the same in each run, so that no unknown bug of a server fails the suite. SLUICE_REDIS_COMMANDS=N chooses others.
"""

import os
import random
import tempfile
from pathlib import Path

from harness.env import wait_until
from random_commands import RandomCommands
from redis_case import SERVER
from resp import Refusal
from test_moving import MovingCase


class DifferentialCase(MovingCase):
    def assert_equal_digests(self, same_offsets=False):
        return super().assert_equal_digests(same_offsets)

    def assert_no_alarm(self):
        for node in self.nodes.values():
            self.assertNotRegex(Path(node.log_path).read_text(errors="replace"), "data differs|cannot apply|cannot compare|new snapshot")

    def send_random(self, batches):
        """Returns the names of the commands that have succeeded."""
        client, names = self.connect(self.primary()), set()
        for _ in range(batches):
            pipeline = []
            for words in *self.commands.batch(), ["PING"]:
                pipeline.append(words)
                if words[0] in ("BLMPOP", "BRPOP", "BZPOPMIN", "PING"):  # Valkey 9.1 can stall on a pipeline after these.
                    client.send(*pipeline)
                    names.update(sent[0] for sent in pipeline if not isinstance(client.receive(), Refusal))
                    pipeline.clear()
        return names

    def settle(self):
        """Then DEBUG DIGEST stays as it is, and can be equal. That of a vector set depends on each server's random numbers."""
        client = self.connect(self.primary())
        client.ask("SET", "last", 1, "PX", 31)
        wait_until(lambda: not client.ask("EXISTS", "last"), "the short times have passed")
        for database in 0, 3:
            client.pipeline(("SELECT", database), ("DEL", *(f"vectors{number}" for number in range(4))))
            hashes = [f"hash{number}" for number in range(4)]
            wait_until(lambda: client.ask("DBSIZE") == len(client.ask("KEYS", "*")) and
                       all(client.ask("HLEN", key) == len(client.ask("HKEYS", key)) for key in hashes), "Redis has removed what has expired")

    def wait_until_compared(self):
        """Each follower finds its data equal in a round that begins after this call."""
        primary = self.primary()
        followers = [node for node in self.others(primary) if node.running()]
        before = {node: self.metric(node, "comparisons_total") for node in followers}

        def is_compared():
            self.ask(primary, "INCR", "rounds")
            for node in followers:
                self.assertFalse(self.metric(node, "differs") or self.metric(node, "repairs_total") or self.metric(node, "cannot_apply"))
            return all(self.metric(node, "comparisons_total") > before[node] + 1 for node in followers)

        wait_until(is_compared, "the nodes compare their data", 120, 0.05)

    def compare_across_failovers(self, server, failovers, batches, *names):
        self.redis_cluster(start=False, redis_server=server, redis_compare_ms=20, redis_snapshot_every="1MiB", redis_keep_bytes="4KiB")
        # The same data has other encodings on this node.
        self.nodes[3].options["redis-config"] = self.write_file(
            "hash-max-listpack-entries 0\nzset-max-listpack-entries 0\nset-max-intset-entries 0\nlist-max-listpack-size 2\n"
            "list-compress-depth 1\nrdbcompression no\nmaxmemory-policy allkeys-lru")
        self.start_nodes()
        self.commands, succeeded = RandomCommands(random.Random(int(os.environ.get("SLUICE_REDIS_COMMANDS", 1)))), set()
        for _ in range(failovers):
            succeeded |= self.send_random(batches)
            self.wait_until_compared()
            self.settle()
            old, digest = self.primary(), self.assert_equal_digests()
            old.kill()
            self.assertEqual(self.assert_equal_digests(), digest)
            old.start()
        self.send_random(1)
        self.wait_until_up(*self.nodes.values())
        self.wait_until_compared()
        self.settle()
        self.assert_equal_digests()
        self.assertLessEqual({"XADD", "XREADGROUP", "GEOADD", "PFADD", "ZADD", "HSET", "SPOP", "EVAL", *names}, succeeded)
        self.assert_no_alarm()

    def compare_across_replays(self, server, batches):
        """Each replay begins when the short times that the commands have met are over."""
        self.redis_cluster(redis_server=server, redis_compare_ms=20)
        commands, client = RandomCommands(random.Random(int(os.environ.get("SLUICE_REDIS_COMMANDS", 1)))), self.connect(self.primary())
        known = set(client.ask("COMMAND", "LIST")) - ({"copy"} if "valkey" in server else set())  # The node refuses it.
        for _ in range(batches):
            client.pipeline(*commands.timed_batch(known))
        self.settle()
        self.wait_until_compared()
        digest = self.assert_equal_digests()

        for nodes in [self.follower()], list(self.nodes.values()):
            for node in nodes:
                node.kill()
            for node in nodes:
                node.spawn()
            for node in nodes:
                node.wait_until_ready()
            self.wait_until_up(*self.nodes.values())
            self.assertEqual(self.assert_equal_digests(), digest)
        folder = tempfile.mkdtemp(dir=self.directory)
        self.tool("redis", "export", f"{folder}/dump.rdb", "--redis-server", server)
        self.assertEqual(self.plain_redis(folder=folder, server=server).ask("DEBUG", "DIGEST"), digest)
        self.tool("backup", store := f"{self.directory}/backup")
        self.assert_no_alarm()

        self.redis.close()
        node = self.redis_cluster(1, start=False, name="restored", redis_server=server).nodes[1]
        own = [f"--{key}={node.options[key]}" for key in ("cluster-id", "node-id", "data-dir", "shards", "segment-bytes")]
        self.sluice("restore", store, *own, check=0)
        node.start()
        self.assertEqual(self.assert_equal_digests(), digest)
        self.assert_no_alarm()


class DifferentialTest(DifferentialCase):
    def test_all_nodes_have_the_same_data_after_a_failover(self):
        self.compare_across_failovers(SERVER, 1, 15)

    def test_a_late_replay_gives_the_same_data(self):
        self.compare_across_replays(SERVER, 10)


class DifferentialLongTest(DifferentialCase):
    def test_redis_8(self):
        self.compare_across_failovers(self.installed("redis/bin/redis-server"), 2, 40, "HPEXPIRE", "ARSET", "VADD", "XNACK", "MSETEX")

    def test_valkey(self):
        self.compare_across_failovers(self.installed("valkey/bin/valkey-server"), 2, 40, "HPEXPIRE", "HSETEX")

    def test_late_replays_of_redis_8(self):
        self.compare_across_replays(self.installed("redis/bin/redis-server"), 40)

    def test_late_replays_of_valkey(self):
        self.compare_across_replays(self.installed("valkey/bin/valkey-server"), 40)
