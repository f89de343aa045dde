"""A replay gives Redis the data that it had, and the nodes check that (docs/redis/repair.md)."""

import contextlib
import os
import signal
from pathlib import Path

from harness.env import wait_until
from redis_case import SMALL_LOG
from redis_nodes import GROUP, ask_own, redis_pid
from test_repair import RepairCase

UNREPLICATED = "EVAL", "redis.set_repl(redis.REPL_NONE) return redis.call('SET', 'a', 1)", 0
NO_ROUND = {"redis_compare_ms": 3_600_000}  # Only a rebuilt node gets one.


class ReplayCase(RepairCase):
    def health_says(self):
        return self.tool("health", "--disk-percent-max", 101, check=None)

    def wait_until_healthy(self):
        words = "health", "--disk-percent-max", 101, "--cluster", ",".join(self.redis.addresses())
        wait_until(lambda: self.sluice(*words).returncode == 0, "the cluster is healthy", 60, 0.05)

    @contextlib.contextmanager
    def stalled_forks(self, node):
        """No RDB of this node ends meanwhile, if it has a key."""
        self.assertEqual(ask_own(node, "CONFIG", "SET", "rdb-key-save-delay", 1_000_000_000), "OK")
        yield
        self.assertEqual(ask_own(node, "CONFIG", "SET", "rdb-key-save-delay", 0), "OK")
        for child in Path("/proc/{0}/task/{0}/children".format(redis_pid(node))).read_text().split():
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(child), signal.SIGKILL)

    def restart_all_with_a_digest_that_no_replay_gives(self):
        """Needs wrapped_server(). Returns the node that was the primary."""
        old = self.primary()
        self.check_settings.write_text("no such setting")  # A snapshot would have the key.
        self.connect(old).pipeline(UNREPLICATED, ("SET", "b", 1))
        self.wait_for_metric("differs", 1, *self.others(old))
        for node in self.nodes.values():
            node.kill()
        self.check_settings.unlink()
        self.redis.start()
        return old


class ReplayTest(ReplayCase):
    def test_a_rebuilt_node_is_not_healthy_and_gets_no_transfer_before_it_is_compared(self):
        self.redis_cluster(redis_timeout_ms=50_000, **NO_ROUND)
        primary, follower = self.primary(), self.follower()
        self.ask(primary, "SET", "b", 1)
        with self.stalled_forks(primary):
            follower.kill()
            follower.start()
            wait_until(lambda: "not yet compared" in self.health_says(), "health names the node", 60, 0.1)
            wait_until(lambda: "rdb_bgsave_in_progress:1" in str(ask_own(primary, "INFO", "persistence")), "the primary has forked")
            self.tool("leader", "transfer", "--group", GROUP, "--to", follower.id, "--cluster-id", self.redis.name, check=1)
            self.assertEqual((self.primary(), self.metric(follower, "up")), (primary, 0))
        self.wait_until_healthy()
        wait_until(lambda: self.metric(follower, "comparisons_total"), "the comparison is counted")
        self.transfer(follower)

    def test_a_rolling_restart_keeps_data_that_no_replay_gives(self):
        self.redis_cluster(**NO_ROUND)
        primary = self.primary()
        self.connect(primary).pipeline(UNREPLICATED, ("SET", "b", 1))
        for node in *self.others(primary), primary:
            self.assertEqual(node.stop(), 0)
            node.start()
            self.wait_until_healthy()
            self.assertEqual(ask_own(node, "GET", "a"), "1")

    def test_nodes_that_all_differ_from_the_logged_digest_serve_and_say_so(self):
        self.redis_cluster(redis_server=self.wrapped_server(), redis_compare_ms=50)
        old = self.restart_all_with_a_digest_that_no_replay_gives()
        old.wait_for_log("data differs")  # Only its replay can tell this node.
        self.assertEqual(self.ask(old, "MGET", "a", "b"), [None, "1"])
        self.wait_for_metric("data_changed", 1, self.primary())
        self.wait_until_healthy()


class ReplayLongTest(ReplayCase):
    def test_a_primary_that_makes_no_comparisons_keeps_no_follower_waiting(self):
        self.redis_cluster(start=False, redis_compare_ms=0)
        self.start_nodes()
        primary, follower = self.primary(), self.follower()
        self.ask(primary, "SET", "b", 1)
        follower.kill()
        follower.options["redis-compare-ms"] = 1000
        follower.start()
        self.wait_until_healthy()
        self.assertEqual(self.metric(follower, "comparisons_total"), 0)

    def test_the_only_follower_is_compared_while_snapshots_follow_each_other(self):
        self.redis_cluster(2, **SMALL_LOG, **NO_ROUND)
        follower = self.follower()
        self.write_until_trimmed()
        os.kill(redis_pid(follower), signal.SIGKILL)
        self.write_until(lambda: self.metric(follower, "comparisons_total") and self.metric(follower, "up"), "the follower is compared")

    def write_by_the_clock(self, round):
        """Returns when the times that the writes have met are over."""
        client, cart, stream = self.connect(self.primary()), f"cart{round}", f"stream{round}"
        beat = "XADD", stream, "MAXLEN", "~", 100, "LIMIT", 5, "IDMPAUTO", "p", "*", "alive", 1
        once = "XADD", stream, "IDMP", "p", "first", "*", "order", 1

        def wait_until_forgotten():
            wait_until(lambda: client.ask("HELLO", 3) and client.ask("XINFO", "STREAM", stream)["iids-tracked"] == 0, "the ids expire", 60)

        client.pipeline(["MULTI"], ("HSET", cart, "a", 1, "b", 2, "c", 3), ("HPEXPIRE", cart, 100, "FIELDS", 2, "a", "b"),
                        ("HPERSIST", cart, "FIELDS", 2, "a", "c"), ("HGETEX", cart, "PERSIST", "FIELDS", 1, "b"),
                        ("XADD", stream, "*", "order", 0), ("XCFGSET", stream, "IDMP-DURATION", 1), once, once, beat, ["EXEC"])
        wait_until_forgotten()
        client.pipeline(["MULTI"], once, once, ["EXEC"], beat)
        client.pipeline(*[("HPEXPIRE", cart, 3_600_000, "FIELDS", 1, "c"), ("HPERSIST", cart, "FIELDS", 1, "c")] * 5000)
        wait_until_forgotten()
        self.assertEqual(client.ask("WAIT", 1, 30_000), 1)

    def test_redis_8_keeps_persisted_fields_and_idempotent_entries(self):
        """From the second round on, the primary's own offset is not that of the log."""
        self.redis_cluster(redis_server=self.installed("redis/bin/redis-server"), redis_compare_ms=50, redis_keep_bytes="4KiB")
        for round in range(3):
            self.write_by_the_clock(round)
            if round == 1:
                self.trim_log()
            self.restart_all()
            self.wait_until_healthy()
            for number in range(round + 1):
                self.assertEqual(self.ask(self.primary(), "HTTL", f"cart{number}", "FIELDS", 3, "a", "b", "c"), [-1] * 3)
                self.assertEqual(self.ask(self.primary(), "XLEN", f"stream{number}"), 5)
        # A new primary knows the idempotent ids of the old one.
        order = "XADD", "orders", "IDMP", "p", "first", "*", "order", 1
        entry = self.ask(self.primary(), *order)
        self.transfer(self.follower())
        self.assertEqual(self.ask(self.primary(), *order), entry)
        self.assert_equal_digests(same_offsets=False)
        for node in self.nodes.values():
            self.assertNotRegex(Path(node.log_path).read_text(errors="replace"), "data differs|cannot apply|cannot compare")
