"""The rows of Redis in the table of conditions (docs/operating/monitor.md)."""

import json
import os
import signal
import unittest
from pathlib import Path

from harness.env import wait_until
from harness.listener_conditions import ListenerConditionCase
from harness.node import STEADY
from redis_case import SMALL_LOG
from redis_nodes import ask_own, own_redis, redis_pid
from test_replay import NO_ROUND, ReplayCase


class RedisConditionCase(ListenerConditionCase, ReplayCase):
    def prepare_redis(self, size, **options):
        """A silent Redis is replaced only after ten minutes."""
        self.watch(self.redis_cluster(size, start=False, redis_timeout_ms=50_000, **options))

    def begin_redis(self):
        self.redis.start()
        self.note_well()

    def with_switch(self, node):
        """Before the node starts. Returns a file. While it exists, the node cannot start a Redis."""
        script = Path(self.write_file(f'#!/bin/sh\n[ -e "$0.broken" ] && exit 1\nexec {node.options["redis-server"]} "$@"'))
        script.chmod(0o755)
        node.options["redis-server"] = script
        return Path(f"{script}.broken")

    def pause_redis(self, node):
        """Returns its process id. It dies with its node."""
        os.kill(pid := redis_pid(node), signal.SIGSTOP)
        return pid


class HealthTest(RedisConditionCase):
    def test_the_first_status_0_has_a_primary_and_two_followers(self):
        self.prepare_redis(3)
        self.redis.start()

        def first_healthy():
            done = self.ask("health", "--json", *self.health_options)
            return done.returncode == 0 and json.loads(done.stdout)
        listeners = wait_until(first_healthy, "the cluster is healthy", 60)["listeners"]
        self.assertEqual(sorted((one["role"], one["conditions"]) for one in listeners),
                         [("primary", []), ("standby", []), ("standby", [])])
        self.assert_monitors_name_real_metrics("redis")


class HealthLongTest(RedisConditionCase):
    def test_the_primary_runs_a_script_hangs_and_cannot_start(self):
        self.prepare_redis(1)
        node = self.nodes[1]
        broken = self.with_switch(node)
        self.begin_redis()
        self.connect(node).send(["EVAL", "while true do end", 0])
        self.assert_row("Redis: a script runs for more than 5 s (`primary_busy`)", "SCRIPT KILL")
        wait_until(lambda: ask_own(node, "SCRIPT", "KILL"), "the script ends")
        self.note_well()
        pid = self.pause_redis(node)
        self.assert_row("Redis: the primary is silent for 5 s (`primary_silent`)", "the primary has not answered")
        broken.touch()
        os.kill(pid, signal.SIGKILL)
        self.assert_row("Redis: there is no primary (`no_primary`)", "redis: no node serves its clients")
        broken.unlink()
        self.note_well()

    def test_followers_hang_and_cannot_start(self):
        self.prepare_redis(3, **STEADY)
        switches = {node: self.with_switch(node) for node in self.nodes.values()}
        self.begin_redis()
        one, other = self.others(self.primary())
        pid = self.pause_redis(one)
        self.assert_row("Redis: a follower is silent for 5 s (`follower_silent`)", "so it could not take over")
        switches[one].touch()
        os.kill(pid, signal.SIGKILL)
        self.assert_row("Redis: a follower starts, loads or lags (`follower_not_ready`)", "it starts, loads its data, or lags")
        switches[other].touch()
        os.kill(redis_pid(other), signal.SIGKILL)
        self.assert_row("Redis: no follower could take over (`no_follower`)", "no other voter has a Redis")

    def test_nodes_have_different_settings(self):
        self.prepare_redis(3)
        self.nodes[3].options["redis-config"] = self.write_file("user reader on nopass +get ~*")
        self.redis.start()
        # The listeners report no condition.
        super(ListenerConditionCase, self).assert_row("Redis: nodes have different settings", "healthy")

    def test_one_follower_after_the_other_fails_on_the_log(self):
        self.prepare_redis(3, redis_server=self.wrapped_server(), redis_compare_ms=0)
        self.begin_redis()
        primary = self.primary()
        client = self.connect(primary)
        self.check_settings.write_text("no such setting")  # So the primary gets no snapshot, and nothing is repaired.

        def fail_at(node):
            client.ask("SET", "old", 1)
            wait_until(lambda: ask_own(node, "EXISTS", "old"), "the follower has the key")
            with own_redis(node) as redis:
                # A writable replica does not end at a write that fails.
                redis.pipeline(("CONFIG", "SET", "replica-read-only", "no"), ("DEL", "old"), ("CONFIG", "SET", "replica-read-only", "yes"))
            client.send(("RENAME", "old", "new"))
        one, other = self.others(primary)
        fail_at(one)
        self.assertEqual(client.receive(), "OK")
        self.assert_row("Redis: a follower fails on the log (`cannot_apply`)", "sluice redis recover")
        self.assert_row("Redis: a new snapshot cannot be checked (`snapshot_unchecked`)", "cannot be checked")
        wait_until(lambda: ask_own(other, "EXISTS", "new"), "the other follower has applied the write")
        fail_at(other)
        self.assert_row("Redis: no majority can apply the log (`holds_replies`)", "keep the primary running")

    def test_followers_differ(self):
        self.prepare_redis(3, redis_server=self.wrapped_server())
        self.begin_redis()
        self.check_settings.write_text("no such setting")
        self.connect(self.primary()).pipeline(("EVAL", "redis.set_repl(redis.REPL_NONE) return redis.call('SET', 'a', 1)", 0), ("SET", "b", 1))
        self.assert_row("Redis: the data of a follower differs (`differs`)", "so this Redis is rebuilt")
        self.assert_row("Redis: no majority has the primary's data (`awaits_majority`)", "keep the primary running")

    def test_a_rebuilt_follower_awaits_its_comparison(self):
        self.prepare_redis(3, **NO_ROUND)
        self.begin_redis()
        primary, follower = self.primary(), self.follower()
        self.connect(primary).ask("SET", "b", 1)
        with self.stalled_forks(primary):
            os.kill(redis_pid(follower), signal.SIGKILL)
            self.assert_row("Redis: a rebuilt follower is not yet compared (`awaits_comparison`)", "keep the primary running")
        self.note_well()

    def test_all_nodes_differ_from_the_logged_digest(self):
        self.prepare_redis(3, redis_server=self.wrapped_server())
        self.begin_redis()
        self.restart_all_with_a_digest_that_no_replay_gives()
        # The listeners report no condition.
        super(ListenerConditionCase, self).assert_row("Redis: the new primary has other data than the last one", "healthy")

    def test_a_follower_cannot_fork(self):
        self.prepare_redis(3)
        self.begin_redis()
        follower = self.follower()
        self.assertEqual(ask_own(follower, "ACL", "SETUSER", "sluice", "-psync"), "OK")
        self.connect(self.primary()).ask("SET", "a", 1)
        self.assert_row("Redis: the data is not compared (`not_compared`)", "is not compared")
        self.assertEqual(ask_own(follower, "ACL", "SETUSER", "sluice", "+psync"), "OK")
        self.note_well()

    def test_a_snapshot_does_not_load(self):
        self.prepare_redis(1, redis_server=self.wrapped_server(), **SMALL_LOG)
        self.begin_redis()
        self.check_settings.write_text("databases 1")
        self.write_until(lambda: self.metric(self.nodes[1], "snapshot_refused"), "the check fails", ("SELECT", 4))
        self.assert_row("Redis: a new snapshot does not load (`snapshot_refused`)", "cannot load its new snapshot")


if __name__ == "__main__":
    unittest.main()
