"""The port that answers Sentinel's discovery commands."""

import contextlib
import os
import select
import subprocess
import sys
from pathlib import Path

import redis.sentinel

from harness import page
from harness.env import die_with_parent, free_port, seconds, wait_until
from harness.namespace import enter_own_network
from redis_case import RedisCase
from resp import Connection, Push, Refusal

PAGE = "docs/redis/sentinel.md"
CLIENTS = Path(__file__).with_name("clients")
ADDRESS = "SENTINEL", "get-master-addr-by-name", "mymaster"


def fields(items):
    return dict(zip(items[::2], items[1::2]))


class SentinelCase(RedisCase):
    def sentinel_cluster(self, size=3, names_peers=False, **options):
        """Each node gets `sentinel_port`. They are not started."""
        self.redis_cluster(size, start=False, **options)
        for node in self.nodes.values():
            node.sentinel_port = free_port()
            node.options["redis-sentinel-listen"] = f"127.0.0.1:{node.sentinel_port}"
        for node in self.nodes.values() if names_peers else ():
            node.options["redis-sentinel-peers"] = ",".join(f"{one.id}=127.0.0.1:{one.sentinel_port}" for one in self.nodes.values())
        return self.nodes[1]

    def sentinel(self, node):
        def attempt():
            with contextlib.suppress(ConnectionRefusedError):
                return self.enterContext(Connection(node.sentinel_port, 60))

        return wait_until(attempt, f"node {node.id} answers as a Sentinel")

    def reply_when_served(self, connection, *words):
        def attempt():
            connection.send(words)
            reply = connection.receive()
            return not isinstance(reply, Refusal) and reply

        return wait_until(attempt, "the node names a master", 60)


class SentinelTest(SentinelCase):
    def test_a_node_names_itself_only_while_it_reaches_a_primary(self):
        # After this time without a primary, the subscriber would be sent away.
        self.sentinel_cluster(names_peers=True, settings="requirepass secret", redis_timeout_ms=60_000)
        self.start_nodes()
        first = self.primary()
        last, second = self.others(first)
        asker, subscriber = self.sentinel(last), self.sentinel(last)
        subscriber.pipeline(("PSUBSCRIBE", "[-+]sw*"))
        own = f"127.0.0.1 {last.redis_port}"
        self.assertEqual(self.reply_when_served(asker, *ADDRESS), own.split())

        def others():
            return {int(fields(one)["port"]) for one in asker.ask("SENTINEL", "SENTINELS", "mymaster")}

        wait_until(lambda: others() == {first.sentinel_port, second.sentinel_port}, "it names the other Sentinels")
        finder = redis.sentinel.Sentinel([("127.0.0.1", node.sentinel_port) for node in (first, second, last)])
        client = self.enterContext(finder.master_for("mymaster", password="secret"))

        def succeeds(command, *words):
            with contextlib.suppress(redis.RedisError):
                return command(*words)

        wait_until(lambda: succeeds(client.set, "key", "kept"), "redis-py writes", 60)
        first.kill()
        self.assertEqual(wait_until(lambda: succeeds(client.get, "key"), "redis-py finds another node", 60), b"kept")
        self.assertEqual(subscriber.receive()[2:], ["+switch-master", f"mymaster {own} {own}"])
        wait_until(lambda: others() == {second.sentinel_port}, "it names no dead Sentinel")

        # Whichever of the two was the primary, no majority confirms it now.
        second.kill()
        wait_until(lambda: asker.ask(*ADDRESS) is None, "it names no master")
        asker.send(("SENTINEL", "MASTERS"), ("SENTINEL", "MASTER", "mymaster"))
        self.assertEqual((asker.receive(), str(asker.receive()).split()[0]), ([], "MASTERDOWN"))
        first.start()
        self.assertEqual(self.reply_when_served(asker, *ADDRESS), own.split())

    def test_subscribers_are_told_to_ask_again_when_a_follower_falls_silent(self):
        self.sentinel_cluster(election_timeout_ms=int(seconds(1000)), redis_timeout_ms=60_000)
        self.start_nodes()
        frozen = self.follower()
        subscribers = {node: self.sentinel(node) for node in self.others(frozen)}
        for subscriber in subscribers.values():
            self.reply_when_served(subscriber, *ADDRESS)
            subscriber.ask("SUBSCRIBE", "+switch-master")
        frozen.pause()
        self.addCleanup(frozen.kill)
        for node, subscriber in subscribers.items():
            own = f"127.0.0.1 {node.redis_port}"
            self.assertEqual(subscriber.receive(), ["message", "+switch-master", f"mymaster {own} {own}"])

    def test_addresses_protocols_and_bad_input(self):
        enter_own_network(self)
        node = self.sentinel_cluster(1)
        for option, value, reason in (("announce", "0.0.0.0:1", "no client can"), ("announce", "host", "HOST:PORT"),
                                      ("peers", "host:1", "ID=HOST:PORT"), ("name", "two words", "one word"),
                                      ("listen", "0.0.0.0:1", "cannot reach --redis-listen")):
            good, node.options = node.options, {**node.options, f"redis-sentinel-{option}": value}
            self.assertIn(reason, self.sluice(*node.arguments()[1:], check=2).stderr.decode())
            node.options = good

        node.options.update({"redis-listen": f"0.0.0.0:{node.redis_port}", "redis-config": self.write_file("requirepass secret")})
        node.spawn()
        self.sluice("init", "--cluster", node.address, "--cluster-id", "demo", check=0, timeout_s=90)
        node.wait_until_ready()
        client = self.sentinel(node)
        self.assertEqual(self.reply_when_served(client, *ADDRESS), ["127.0.0.1", str(node.redis_port)])
        (line,) = [line for line in page.commands(page.sections(PAGE)["Start"]) if line.startswith("redis-cli")]
        wait_until(lambda: self.type_in(line, {"26379": str(node.sentinel_port)}).split() == ["127.0.0.1", str(node.redis_port)],
                   "the line of the page prints the address")
        self.assertEqual(client.pipeline(("AUTH", "any"), ("CLIENT", "SETINFO", "lib-name", "x"), ["ROLE"], (*ADDRESS[:2], "other"),
                                         ("SENTINEL", "REPLICAS", "mymaster"), ("SENTINEL", "SENTINELS", "mymaster")),
                         ["OK", "OK", ["sentinel", ["mymaster"]], None, [], []])
        for words in ("GET", "key"), ("SENTINEL", "FAILOVER", "mymaster"), ["SENTINEL"], ("HELLO", 4), ("SUBSCRIBE", *range(65)):
            self.assertRaises(Refusal, client.ask, *words)
        self.assertEqual(client.ask("HELLO", 3)["mode"], "sentinel")
        self.assertEqual(self.reply_when_served(client, "SENTINEL", "MASTERS")[0]["flags"], "master")
        self.assertIsInstance(client.ask("SUBSCRIBE", "+switch-master"), Push)
        for wrong in b"*1\r\n:1\r\n", b"*1\r\n$9999\r\n".ljust(4096, b"x"):
            other = self.sentinel(node)
            other.socket.sendall(wrong)
            self.assertIn("Protocol error", str(other.receive()))
            self.assertRaises(ConnectionError, other.receive)

        self.assertEqual(node.stop(), 0)
        node.options.update({"redis-sentinel-announce": "[2001:db8::1]:7", "redis-sentinel-name": "cache"})
        node.start()
        self.assertEqual(self.reply_when_served(self.sentinel(node), *ADDRESS[:2], "cache"), ["2001:db8::1", "7"])


class SentinelLongTest(SentinelCase):
    def start_clients(self, first, programs, environment):
        """They find the node `first` first."""
        ports = [str(node.sentinel_port) for node in (first, *self.others(first))]
        clients = []
        for words in programs:
            clients.append(self.enterContext(subprocess.Popen(
                [*words, "secret", *ports], env={**os.environ, **environment}, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                text=True, bufsize=1, preexec_fn=die_with_parent)))
            self.addCleanup(clients[-1].kill)
        return clients

    def leaves_a_frozen_follower(self, *programs, **environment):
        self.sentinel_cluster(settings="requirepass secret")
        self.start_nodes()
        frozen = self.follower()
        self.reply_when_served(self.sentinel(frozen), *ADDRESS)
        clients = self.start_clients(frozen, programs, {"TIMEOUT_MS": str(int(seconds(3000))), **environment})
        self.addCleanup(frozen.kill)
        for turn in range(2):
            if turn == 1:
                frozen.pause()
            for number, client in enumerate(clients):
                client.stdin.write(f"key-{number}-{turn}\n")
            for client in clients:
                self.assertTrue(select.select([client.stdout], [], [], seconds(90))[0], client.args)
                self.assertEqual(client.stdout.readline(), f"{turn + 1}\n", client.args)

    def test_ioredis_and_node_redis_leave_a_frozen_follower(self):
        self.installed("node_modules/redis")
        self.leaves_a_frozen_follower(*(("node", CLIENTS / "sentinel.js", name) for name in ("ioredis-detector", "node-redis")),
                                      NODE_PATH=self.installed("node_modules"))

    def test_redis_py_leaves_a_frozen_follower(self):
        self.leaves_a_frozen_follower((sys.executable, CLIENTS / "redis_py.py", "2"),
                                      PYTHONPATH=self.installed("debian/usr/lib/python3/dist-packages"))

    def test_a_follower_that_ends_disturbs_no_subscriber(self):
        self.sentinel_cluster(redis_timeout_ms=60_000)
        self.start_nodes()
        for end in "stop", "kill", "remove":
            primary, follower = self.primary(), self.follower()
            subscriber = self.sentinel(primary)
            self.reply_when_served(subscriber, *ADDRESS)
            subscriber.ask("SUBSCRIBE", "+switch-master")
            if end == "remove":
                self.tool("member", "remove", follower.id, "--voters=2", "--cluster-id", self.redis.name)
            else:
                getattr(follower, end)()
            self.assertFalse(select.select([subscriber.socket], [], [], 6)[0], end)  # A silent node's message comes after 2 s.
            if end != "remove":
                follower.start()
                self.wait_until_up(follower)

    def follows_failovers(self, *programs, names_peers=False, **environment):
        """The node that the clients find first is the first primary. Then each later primary is killed too."""
        self.sentinel_cluster(names_peers=names_peers, settings="requirepass secret")
        self.start_nodes()
        clients = self.start_clients(self.primary(), programs, environment)
        for turn in range(4):
            killed = self.primary() if turn > 0 else None
            if killed:
                killed.kill()
                # With their defaults, redis-py and Sidekiq raise an error if the election takes seconds.
                for node in self.others(killed):
                    self.reply_when_served(self.sentinel(node), *ADDRESS)
            for number, client in enumerate(clients):
                client.stdin.write(f"key-{number}-{turn}\n")
                self.assertEqual(client.stdout.readline(), f"{turn + 1}\n", client.args)
            if killed:
                killed.start()
                self.wait_until_up(killed)

    def test_subscribers_hear_of_a_new_sentinel_and_are_sent_away_without_a_primary(self):
        node = self.sentinel_cluster(names_peers=True)
        self.start_nodes()
        self.nodes[2].kill()
        asker, subscriber, channels = self.sentinel(node), self.sentinel(node), []
        wait_until(lambda: len(asker.ask("SENTINEL", "SENTINELS", "mymaster")) == 1, "it names no dead Sentinel")
        self.reply_when_served(asker, *ADDRESS)
        subscriber.ask("PSUBSCRIBE", "+s[de]*")
        self.nodes[2].start()
        self.assertIn(f" {self.nodes[2].sentinel_port} @ mymaster ", subscriber.receive()[3])
        for other in self.others(node):
            other.kill()
        with self.assertRaises(ConnectionError):
            while True:
                channels.append(subscriber.receive()[2])
        self.assertEqual(channels[-1], "+sdown")

    def with_node(self, *libraries, **options):
        self.installed("node_modules/redis")
        self.follows_failovers(*(("node", CLIENTS / "sentinel.js", name) for name in libraries),
                               NODE_PATH=self.installed("node_modules"), **options)

    def test_ioredis_and_node_redis(self):
        self.with_node("ioredis", "ioredis-detector", "node-redis", "node-redis-resp3")

    def test_ioredis_and_node_redis_with_a_list_of_sentinels(self):
        self.with_node("ioredis", "node-redis", names_peers=True)

    def test_redis_py_6(self):
        self.follows_failovers(*((sys.executable, CLIENTS / "redis_py.py", protocol) for protocol in "23"),
                               PYTHONPATH=self.installed("debian/usr/lib/python3/dist-packages"))

    def test_sidekiq(self):
        gems = Path(self.installed("debian/usr/share/rubygems-integration/all/gems"))
        self.follows_failovers(("ruby", CLIENTS / "sidekiq.rb"),
                               RUBYLIB=":".join(map(str, [*gems.glob("*/lib"), *gems.glob("*/lib/concurrent-ruby")])))
