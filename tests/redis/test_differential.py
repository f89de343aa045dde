"""Random commands of every type. Then all nodes must have the same data, also after a failover.

Two judges must agree: Redis' own DEBUG DIGEST, and the nodes' comparison, which must raise no false alarm.
"""

from harness.env import wait_until
from random_commands import RandomCommands
from redis_case import SERVER, RedisCase
from redis_nodes import ask_own
from resp import Refusal


class DifferentialCase(RedisCase):
    def send_random(self, batches):
        """Returns the names of the commands that have succeeded."""
        client, names = self.connect(self.primary()), set()
        for _ in range(batches):
            commands = self.commands.batch()
            client.send(*commands)
            names.update(words[0] for words in commands if not isinstance(client.receive(), Refusal))
        return names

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
        self.commands, succeeded = RandomCommands(self.random), set()
        for _ in range(failovers):
            succeeded |= self.send_random(batches)
            self.wait_until_compared()
            old, digest = self.primary(), self.assert_equal_digests()
            old.kill()
            self.assertEqual(self.assert_equal_digests(), digest)
            old.start()
        self.send_random(1)
        self.wait_until_up(*self.nodes.values())
        self.wait_until_compared()
        self.assert_equal_digests()
        self.assertLessEqual({"XADD", "XREADGROUP", "GEOADD", "PFADD", "ZADD", "HSET", "SPOP", "EVAL", *names}, succeeded)
        for node in self.nodes.values():
            self.assertNotRegex(node.log(), "data differs|cannot apply|cannot compare|new snapshot")
            self.assertTrue(ask_own(node, "DBSIZE"))


class DifferentialTest(DifferentialCase):
    def test_all_nodes_have_the_same_data_after_a_failover(self):
        self.compare_across_failovers(SERVER, 1, 15)


class DifferentialLongTest(DifferentialCase):
    def test_redis_8(self):
        self.compare_across_failovers(self.installed("redis/bin/redis-server"), 3, 60, "HPEXPIRE", "ARSET", "VADD", "XNACK", "MSETEX")

    def test_valkey(self):
        self.compare_across_failovers(self.installed("valkey/bin/valkey-server"), 3, 60, "HPEXPIRE", "HSETEX")
