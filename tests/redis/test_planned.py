"""A planned step loses no reply: each job that leaves a list reaches a worker."""

import itertools
import os
import threading
import time

from harness.env import wait_until
from redis_case import IO_THREADS, RedisCase
from resp import Connection, Refusal

OLD_BINARY = os.environ.get("SLUICE_REDIS_OLD_BIN")


class Jobs:
    """Ten workers pop with BRPOP. Half of them never wait, and the others mostly do. Each node has a producer for those."""

    def __init__(self, ports):
        self.ends, self.numbers = threading.Event(), itertools.count()
        self.pushed, self.popped, self.failures = [], [], []
        self.served_at = {}
        steps = [*((port, self.push) for port in ports), *zip(itertools.cycle(ports), [self.pop_at_once, self.pop_when_there] * 5)]
        self.threads = {threading.Thread(target=self.run, args=(port, step), daemon=True): port for port, step in steps}
        for thread in self.threads:
            thread.start()

    def run(self, port, step):
        while not self.ends.is_set():
            try:
                with Connection(port, 600) as connection:
                    if step == self.pop_at_once:  # The proxy cannot count the replies after this.
                        connection.ask("CLIENT", "REPLY", "ON")
                    while not self.ends.is_set():
                        step(connection)
                        self.served_at[threading.current_thread()] = time.monotonic()
            except OSError:
                self.ends.wait(0.01)
            except Refusal as error:
                if not str(error).startswith("MASTERDOWN"):
                    self.failures.append(error)

    def push(self, connection, key="rare"):
        connection.ask("LPUSH", key, job := str(next(self.numbers)))
        self.pushed.append(job)
        if key == "rare":
            self.ends.wait(0.005)

    def pop_at_once(self, connection):
        self.push(connection, "busy")
        self.popped.append(connection.ask("BRPOP", "busy", 0)[1])

    def pop_when_there(self, connection):
        if (job := connection.ask("BRPOP", "rare", 0)[1]) != "end":
            self.popped.append(job)

    def wait_until_served(self, ports):
        since, threads = time.monotonic(), [thread for thread, port in self.threads.items() if port in ports]
        wait_until(lambda: all(self.served_at.get(thread, 0) > since for thread in threads), "each client is served", 60, 0.01)


class PlannedCase(RedisCase):
    def run_steps(self, steps):
        jobs = Jobs([node.redis_port for node in self.nodes.values()])
        self.addCleanup(jobs.ends.set)
        jobs.wait_until_served([node.redis_port for node in self.nodes.values()])
        for step in steps:
            self.reports.append(step.__name__)
            step()
            jobs.wait_until_served([node.redis_port for node in self.nodes.values() if node.running()])
        jobs.ends.set()
        client = self.connect(self.primary())
        client.ask("LPUSH", "rare", *["end"] * 5)
        wait_until(lambda: not any(thread.is_alive() for thread in jobs.threads), "the clients end", 60)
        left = [job for key in ("busy", "rare") for job in client.ask("LRANGE", key, 0, -1) if job != "end"]
        self.assertEqual(jobs.failures, [])
        self.assertEqual(set(jobs.pushed) - {*jobs.popped, *left}, set(), "these jobs have reached no worker")
        self.assertEqual({*jobs.popped, *left} - set(jobs.pushed), set(), "the replies to these pushes are lost")
        print(f"{len(jobs.popped)} jobs in {len(steps)} steps")

    def transfer_leader(self):
        self.transfer(self.random.choice(self.others(self.primary())))

    def restart(self, node):
        self.wait_until_up(*self.nodes.values())
        self.assertEqual(node.stop(), 0)
        self.primary()
        node.start()

    def restart_primary(self):
        self.restart(self.primary())

    def restart_follower(self):
        self.restart(self.follower())

    def remove_primary(self):
        self.wait_until_up(*self.nodes.values())
        node = self.primary()
        self.tool("member", "remove", node.id, "--cluster-id", self.redis.name)
        self.primary(but_not=[node])
        self.assertEqual(node.stop(), 0)


class PlannedTest(PlannedCase):
    def test_a_transfer_and_the_stop_of_any_node_lose_no_job(self):
        self.redis_cluster()
        self.run_steps([self.transfer_leader, self.restart_follower, self.restart_primary])


class PlannedLongTest(PlannedCase):
    def all_steps(self, count):
        return self.random.choices([self.transfer_leader, self.restart_follower, self.restart_primary], k=count)

    def test_100_steps_lose_no_job(self):
        self.redis_cluster()
        self.run_steps(self.all_steps(100))

    def test_the_removal_of_the_primary_loses_no_job(self):
        self.redis_cluster()
        self.run_steps([self.remove_primary])

    def test_redis_8_and_valkey_with_io_threads(self):
        for server in "redis/bin/redis-server", "valkey/bin/valkey-server":
            self.redis_cluster(redis_server=self.installed(server), settings=IO_THREADS)
            self.run_steps(self.all_steps(6))
            self.redis.close()

    def test_nodes_of_0_3_0_and_new_ones_forward_to_each_other(self):
        if not OLD_BINARY:
            self.skipTest("needs SLUICE_REDIS_OLD_BIN: the program `sluice` of 0.3.0, beside its `sluice-redis`")
        self.redis_cluster(start=False)
        old, new, other = self.nodes.values()
        old.binary = OLD_BINARY
        self.start_nodes()
        for count, primary in enumerate((old, new, old, other)):
            self.transfer(primary)
            for node in self.nodes.values():
                self.assertEqual(self.connect(node).ask("INCR", f"n{node.id}"), count + 1)
        self.assert_equal_digests()
