"""Clients that others wrote, and Redis 8 and Valkey in the place of Debian's Redis."""

import os
import subprocess
import sys
from pathlib import Path

import redis
from redis.backoff import ConstantBackoff
from redis.retry import Retry

from harness.env import die_with_parent, seconds, wait_until
from redis_case import RedisCase
from resp import encode


class ClientsTest(RedisCase):
    def test_redis_cli_and_redis_benchmark(self):
        self.redis_cluster()
        port = self.follower().redis_port
        said = self.run_program("redis-cli", "-p", port, "--pipe", stdin=b"".join(encode("SET", key, 1) for key in range(5000)))
        self.assertIn("errors: 0, replies: 5000", said)
        self.assertEqual(len(set(self.run_program("redis-cli", "-p", port, "--scan").split())), 5000)
        self.assertEqual(self.run_program("redis-cli", "-p", port, "-3", "INCR", 7), "2\n")
        rows = self.run_program("redis-benchmark", "-p", port, "-n", 100, "-c", 10, "--csv").splitlines()
        self.assertGreaterEqual(len(rows), 20)
        self.assertEqual(self.ask(self.primary(), "GET", "counter:__rand_int__"), "100")
        self.assert_equal_digests()

    def test_redis_py_goes_on_after_a_failover(self):
        self.redis_cluster(redis_timeout_ms=60_000)  # redis-py does not retry after MASTERDOWN, and the votes can split.
        client = self.enterContext(redis.Redis(
            "127.0.0.1", self.follower().redis_port, db=2, socket_timeout=seconds(30), decode_responses=True,
            retry=Retry(ConstantBackoff(0.1), 300), retry_on_error=[redis.ConnectionError]))
        double = client.register_script("return redis.call('INCRBY', KEYS[1], redis.call('GET', KEYS[1]))")
        self.assertEqual(client.pipeline().set("n", 1).incr("n").execute(), [True, 2])
        self.assertEqual(double(["n"]), 4)
        client.xgroup_create("jobs", "workers", mkstream=True)
        job = client.xadd("jobs", {"a": "1"})
        self.assertEqual(client.xreadgroup("workers", "first", {"jobs": ">"}, block=0), [["jobs", [(job, {"a": "1"})]]])
        lock = client.lock("lock", timeout=600)
        self.assertTrue(lock.acquire())
        news = self.enterContext(client.pubsub(ignore_subscribe_messages=True))
        news.subscribe("news")

        self.primary().kill()
        self.assertFalse(client.lock("lock").acquire(blocking=False))
        lock.release()
        self.assertEqual(double(["n"]), 8)
        self.assertEqual(client.xclaim("jobs", "workers", "second", 0, [job]), [(job, {"a": "1"})])
        with self.assertRaises(redis.ConnectionError):  # It subscribes again with the next call.
            wait_until(news.get_message, "the subscriber learns of the failover")
        message = wait_until(lambda: (client.publish("news", "hello"), news.get_message())[1], "a message arrives")
        self.assertEqual(message["data"], "hello")


class ClientsLongTest(RedisCase):
    def test_ioredis_goes_on_after_a_failover(self):
        modules = self.installed("node_modules")
        self.redis_cluster(settings="requirepass secret")
        script = self.enterContext(subprocess.Popen(
            ["node", Path(__file__).with_name("clients") / "ioredis.js", str(self.follower().redis_port), "secret"],
            env={**os.environ, "NODE_PATH": modules}, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
            preexec_fn=die_with_parent))
        self.addCleanup(script.kill)
        self.assertEqual(script.stdout.readline(), "ready\n")
        self.primary().kill()
        self.assertEqual(script.communicate("go on\n", seconds(120))[0], "done\n")


class ServerCase(RedisCase):
    def run_with(self, server, *tests):
        self.run_program(sys.executable, "-m", "unittest", *tests, timeout_s=550, cwd=Path(__file__).parent,
                         env={**os.environ, "SLUICE_REDIS_SERVER": self.installed(server)})


class Redis8LongTest(ServerCase):
    def test_the_promise_and_scripts(self):
        self.run_with("redis/bin/redis-server", "test_promise", "test_scripts")


class ValkeyLongTest(ServerCase):
    def run_with_valkey(self, *tests):
        self.run_with("valkey/bin/valkey-server", *tests)

    def test_the_promise_and_the_clients(self):
        self.run_with_valkey("test_promise", "test_scripts", "test_histories.HistoryTest", "test_clients.ClientsTest")

    def test_access_and_restores(self):
        self.run_with_valkey("test_access", "test_restore.RestoreTest")

    def test_operation(self):
        self.run_with_valkey("test_operation.OperationTest")
