"""A planned step loses no reply: each job that leaves a list reaches a worker."""

import itertools
import socket
import threading
import time

from harness.env import wait_until
from redis_case import IO_THREADS, RedisCase
from redis_nodes import ask_own
from resp import Connection, Refusal
from test_repair import BAD_WRITE, RepairCase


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
        self.tool("member", "remove", node.id, "--voters=2", "--cluster-id", self.redis.name)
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

    def test_redis_8_with_io_threads_and_valkey(self):
        for server, settings in ("redis/bin/redis-server", IO_THREADS), ("valkey/bin/valkey-server", None):
            self.redis_cluster(redis_server=self.installed(server), settings=settings)
            self.run_steps(self.all_steps(6))
            self.redis.close()

    def test_the_next_leader_waits_for_a_primary_that_answers_late(self):
        late = self.enterContext(socket.create_server(("127.0.0.1", 0)))  # Only its kernel answers.
        self.redis_cluster(redis_forward_address="%s:%d" % late.getsockname())
        follower, began = self.follower(), time.monotonic()
        self.transfer(follower)
        self.assertGreater(time.monotonic() - began, 2.5)


class HeldRepliesLongTest(RepairCase):
    def hold_replies(self):
        """Returns the primary, and a client whose reply it holds."""
        self.redis_cluster(redis_server=self.wrapped_server(), settings="maxclients 8")
        primary = self.primary()
        blocked = self.connect(primary)
        blocked.send(("BLPOP", "queue", 0))
        wait_until(lambda: "blocked_clients:1" in ask_own(primary, "INFO", "clients"), "a client waits")
        self.check_settings.write_text("no such setting")  # So the primary gets no snapshot yet.
        self.connect(primary).send(BAD_WRITE)
        self.wait_for_metric("holds_replies", 1, primary)
        ask_own(primary, "RPUSH", "queue", "job")
        offset = ask_own(primary, "ROLE")[1]
        wait_until(lambda: self.metric(primary, "offset_bytes") >= offset, "the log has the write")
        return primary, blocked

    def test_clients_that_give_up_leave_no_connection_and_no_command(self):
        primary, blocked = self.hold_replies()
        for node in [*self.nodes.values()] * 10:
            with Connection(node.redis_port) as client:
                client.send(("INCR", "late"))
                client.socket.shutdown(socket.SHUT_WR)
                self.assertRaises(ConnectionError, client.receive)
        self.check_settings.unlink()
        self.wait_until_repaired(*self.others(primary))
        self.assertEqual(blocked.receive(), ["queue", "job"])
        self.assertIsNone(blocked.ask("GET", "late"))

    def test_a_stop_ends_and_lets_no_reply_leave(self):
        primary, blocked = self.hold_replies()
        self.assertEqual(primary.stop(), 0)
        self.assertRaises(ConnectionError, blocked.receive)
