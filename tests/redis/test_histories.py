"""Clients at all nodes under faults. The checker judges what they saw, and the digests must be equal afterwards."""

import contextlib
import os
import signal
from pathlib import Path

from harness.env import wait_until
from harness.network import Network
from redis_case import IO_THREADS, SMALL_LOG, RedisCase, is_alive
from redis_nodes import ask_own, redis_pid

ROUNDS = int(os.environ.get("SLUICE_REDIS_ROUNDS", "3"))


class HistoryCase(RedisCase):
    """A fault of one node lasts until the clients of the other two have been served."""

    def run_faults(self, faults, network=False, heavy=False, **options):
        self.redis_cluster(start=False, **{"election_timeout_ms": 500, **SMALL_LOG, **options})
        if network:
            self.network = Network(self.nodes)
            self.addCleanup(self.network.close)
        self.start_nodes()
        with self.checked_load(heavy=heavy):
            for fault, of_primary in faults:
                node = self.primary() if of_primary else self.follower()
                self.reports.append(f"{fault.__name__} {node.id}, {'the primary' if of_primary else 'a follower'}")
                fault(node)
                self.wait_until_served()
            self.finished_writes = list(self.workload.history.writes)  # Their clients are served once more.

    def shuffled(self, *faults):
        chosen = [(fault, of_primary) for fault in faults for of_primary in (True, True, False)] * ROUNDS
        self.random.shuffle(chosen)
        return chosen

    def running_redis(self, node):
        """A new Redis can answer before the node has written the file with its id."""
        info = wait_until(lambda: ask_own(node, "INFO", "server"), f"node {node.id} has a Redis", 60)
        return int(info.partition("process_id:")[2].split()[0])

    def kill_redis(self, node):
        def kill():
            with contextlib.suppress(ProcessLookupError):  # The node has just replaced it.
                os.kill(self.running_redis(node), signal.SIGKILL)
                return True

        wait_until(kill, f"the Redis of node {node.id} is killed", 60)

    def kill_each_redis(self, _):
        for pid in list(map(self.running_redis, self.nodes.values())):
            os.kill(pid, signal.SIGKILL)

    def kill_node(self, node):
        node.kill()
        self.wait_until_served(but_not=[node])
        node.start()

    def kill_all(self, _):
        for node in self.nodes.values():
            node.send_signal(signal.SIGKILL)
        for node in self.nodes.values():
            node.process.wait()
        self.redis.start()

    def restart(self, node):
        self.assertEqual(node.stop(), 0)
        self.wait_until_served(but_not=[node])
        node.start()

    def pause(self, node):
        node.pause()
        self.wait_until_served(but_not=[node])
        node.resume()

    def isolate(self, node):
        self.network.isolate(node.id)
        self.primary(but_not=[node])
        self.wait_until_served(but_not=[node])
        self.network.isolate(None)

    def hand_over(self, node):
        self.transfer(self.random.choice(self.others(node)))


class HistoryTest(HistoryCase):
    def test_the_primary_loses_its_redis_is_killed_and_is_cut_off(self):
        self.run_faults([(self.kill_redis, True), (self.kill_node, True), (self.isolate, True)], network=True)

    def test_a_rolling_restart_and_a_kill_of_all(self):
        self.run_faults([(self.restart, False), (self.restart, True), (self.restart, True), (self.kill_all, True)])


class HistoryLongTest(HistoryCase):
    def test_a_redis_that_hangs_is_replaced(self):
        self.redis_cluster(redis_timeout_ms=1000)
        with self.checked_load():
            os.kill(pid := redis_pid(self.primary()), signal.SIGSTOP)
            wait_until(lambda: not is_alive(pid), "its node ends it", 60)

    def test_kills(self):
        self.run_faults(self.shuffled(self.kill_redis, self.kill_each_redis, self.kill_node, self.kill_all))

    def test_pauses_partitions_and_transfers(self):
        self.run_faults(self.shuffled(self.pause, self.isolate, self.hand_over, self.restart), network=True)

    def test_planned_steps_beside_slow_scripts_and_large_values_lose_no_reply(self):
        def restart(node):
            self.wait_until_up(*self.nodes.values())
            self.restart(node)

        self.run_faults(self.shuffled(self.hand_over, restart), heavy=True, redis_snapshot_every="4MiB", election_timeout_ms=3000)
        history = self.workload.history
        acknowledged = {sight.token for sight in history.sights if sight.acknowledges}
        unanswered = {token for tokens in history.final.values() for token in tokens} - acknowledged
        self.assertEqual([write for write in self.finished_writes if write.token in unanswered], [])


class ServersLongTest(HistoryCase):
    """Slow scripts and large values on each supported server."""

    def run_heavy(self, server, settings=""):
        faults = self.shuffled(self.kill_redis, self.kill_node, self.pause, self.hand_over, self.restart)
        self.run_faults(faults, heavy=True, redis_server=server, redis_snapshot_every="4MiB", settings=f"busy-reply-threshold 10\n{settings}")
        self.assertTrue(any("Slow script detected" in Path(node.log_path).read_text(errors="replace") for node in self.nodes.values()))

    def test_redis_7(self):
        self.run_heavy("redis-server")

    def test_redis_7_with_io_threads(self):
        self.run_heavy("redis-server", IO_THREADS)

    def test_redis_8(self):
        self.run_heavy(self.installed("redis/bin/redis-server"))

    def test_redis_8_with_io_threads(self):
        self.run_heavy(self.installed("redis/bin/redis-server"), IO_THREADS)

    def test_valkey(self):
        self.run_heavy(self.installed("valkey/bin/valkey-server"))
