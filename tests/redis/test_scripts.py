"""While a script runs, Redis names no offset. Replies wait, except those that a client needs to end the script."""

import base64
import json
import struct

from harness.env import wait_until
from harness.owners import OK, append_as_owner
from redis_case import IO_THREADS, SERVER, SMALL_LOG, RedisCase
from redis_nodes import GROUP, ask_own, own_redis
from resp import Connection, Refusal, encode

ENDLESS = "while true do end"
SETTINGS = "busy-reply-threshold 20\nrequirepass secret\n" + ("" if "valkey" in SERVER else IO_THREADS)


class ScriptCase(RedisCase):
    def log_in(self, node):
        client = self.connect(node)
        client.ask("AUTH", "secret")
        return client

    def wait_until_busy(self, node):
        wait_until(lambda: ask_own(node, "PING") is None, "Redis is busy")

    def run_back_to_back(self, node, *pipelines):
        """Redis runs these in one turn of its loop, so no ROLE comes between them. Each client first gets an error."""
        clients = [self.log_in(node) for _ in pipelines]
        ids = [client.ask("CLIENT", "ID") for client in clients]
        for client, commands in zip(clients, pipelines):
            client.send(("BLPOP", "never", 0), *commands)
        wait_until(lambda: f"blocked_clients:{len(clients)}" in ask_own(node, "INFO", "clients"), "all clients wait")
        with own_redis(node) as own:
            own.pipeline(*(("CLIENT", "UNBLOCK", number, "ERROR") for number in ids))
        self.wait_until_busy(node)
        return clients


class ScriptTest(ScriptCase):
    def test_the_reply_to_a_write_before_a_slow_script_waits_for_its_offset(self):
        """Redis 8 with io-threads sends these replies, and holds back its stream."""
        self.redis_cluster(settings=SETTINGS)
        node = self.primary()
        killer = self.log_in(node)
        writer, _ = self.run_back_to_back(node, [("SET", "key", 1), ("AUTH", "secret")], [("EVAL", ENDLESS, 0)])
        for _ in range(3):
            self.assertEqual(killer.ask("AUTH", "secret"), "OK")
        self.assertFalse(writer.is_readable())
        self.assertEqual(killer.ask("SCRIPT", "KILL"), "OK")
        self.assertIn("UNBLOCKED", str(writer.receive()))
        self.assertEqual([writer.receive(), writer.receive()], ["OK", "OK"])
        node.kill()
        self.assertEqual(self.log_in(self.primary()).ask("GET", "key"), "1")

    def test_new_and_used_connections_log_in_and_kill_a_script_or_a_function(self):
        self.redis_cluster(settings=SETTINGS)
        node, other = self.primary(), self.follower()
        client, used = self.log_in(node), self.log_in(other)
        used.pipeline(("FUNCTION", "LOAD", f"#!lua name=slow\nredis.register_function('slow', function() {ENDLESS} end)"),
                      ("SET", "large", encode("SUBSCRIBE", "news") * 10_000), ("GET", "large"), ("HELLO", 3), ("CONFIG", "GET", "port"))

        def kill_as_new_client(kind):
            with Connection(other.redis_port) as new:
                self.assertRaisesRegex(Refusal, "NOAUTH", new.ask, "GET", "large")
                self.assertRaisesRegex(Refusal, "WRONGPASS", new.ask, "AUTH", "wrong")
                self.assertEqual(new.ask("HELLO", 3, "AUTH", "default", "secret")["proto"], 3)
                new.socket.sendall(f"{kind} kill\r\n".encode())
                self.assertEqual(new.receive(), "OK")

        def kill_as_used_client(kind):
            self.assertRaisesRegex(Refusal, "^BUSY ", used.ask, "SET", "refused", 1)
            self.assertEqual(used.ask("AUTH", "secret"), "OK")
            self.assertEqual(used.ask(kind, "KILL"), "OK")

        def kill_with_redis_cli(kind):
            self.assertEqual(self.run_program("redis-cli", "-3", "-p", node.redis_port, "-a", "secret", stdin=f"{kind} KILL\n".encode(),
                                              timeout_s=30), "OK\n")

        for kill in kill_as_new_client, kill_as_used_client, kill_with_redis_cli:
            for kind, words in ("SCRIPT", ("EVAL", ENDLESS, 0)), ("FUNCTION", ("FCALL", "slow", 0)):
                client.send(words)
                self.wait_until_busy(node)
                kill(kind)
                self.assertIn("killed", str(client.receive()))
        self.assertIsNone(used.ask("GET", "refused"))


class ScriptLongTest(ScriptCase):
    def test_a_script_is_killed_while_the_proxy_reads_no_commands(self):
        """Redis 8 with io-threads holds back the rest of the value, so the backlog lasts as long as the script."""
        node = self.redis_cluster(1, settings=SETTINGS).nodes[1]
        killer = self.log_in(node)
        with own_redis(node) as writer, own_redis(node) as slow:
            writer.ask("EVAL", "redis.call('SET', 'large', string.rep(string.rep('x', 1e6), 100))", 0)
            wait_until(lambda: self.metric(node, "uncommitted_bytes") > 16 << 20 or self.metric(node, "offset_bytes") > 1e8,
                       "Redis has named the offset", 60, 0.001)
            slow.send(("EVAL", ENDLESS, 0))
            self.wait_until_busy(node)
            self.assertEqual(killer.ask("SCRIPT", "KILL"), "OK")
            self.assertIn("killed", str(slow.receive()))
        self.assertEqual(killer.ask("STRLEN", "large"), 100_000_000)


class PartialWriteTest(RedisCase):
    """Version 0.3.0 could end a last piece anywhere beside a slow script (tools/listeners/redis/log/entry.h has the formats)."""

    def restart_after(self, whole, part):
        """Appends these bytes as a last piece of the last primary, while the nodes run without Redis."""
        options = {node: node.options for node in self.nodes.values()}
        primary = self.primary()
        for node in *self.others(primary), primary:  # In another order, a follower could append its takeover.
            node.kill()
            node.command, node.options = "serve", {name: value for name, value in node.options.items() if not name.startswith("redis")}
        self.redis.start()
        leader = self.nodes[self.redis.wait_for_leader(GROUP)]
        self.assertEqual(append_as_owner(leader, GROUP, b"no entry of Redis"), OK)  # All earlier entries are committed now.
        for line in self.tool("read", "--group", GROUP, "--format", "json").splitlines():
            entry = json.loads(line)
            data = base64.b64decode(entry["data_base64"]) if "data_base64" in entry else entry["data"].encode()
            if data[:2] == b"\1\2":
                takeover, offset = struct.unpack("<QQ", data[2:18])
                piece = struct.pack("<BBQQB", 1, 2, takeover, offset + len(data) - 19, 1) + whole + part
        self.assertFalse(self.redis.control.append("of a stranger", group=GROUP)["ok"])
        self.assertEqual(append_as_owner(leader, GROUP, piece), OK)
        for node, own in options.items():
            node.kill()
            node.command, node.options = "redis", own
        self.redis.start()

    def test_a_log_that_ends_inside_a_value_serves_again(self):
        self.redis_cluster(**SMALL_LOG)
        self.ask(self.primary(), "SET", "key", "old")
        self.restart_after(encode("SET", "whole", 1), encode("SET", "key", bytes(300_000))[:200_000])
        self.assertEqual(self.ask(self.primary(), "MGET", "whole", "key"), ["1", "old"])
        self.ask(self.primary(), "SET", "key", "new")
        self.assert_equal_digests()
        self.primary().kill()
        self.assertEqual(self.ask(self.primary(), "MGET", "whole", "key"), ["1", "new"])

    def test_a_log_that_ends_inside_a_transaction_serves_again(self):
        node = self.redis_cluster(1).nodes[1]
        self.ask(node, "SET", "key", "old")
        part = encode("MULTI") + encode("SET", "key", "half")
        self.restart_after(encode("SET", "whole", 1), part)
        self.assertEqual(self.ask(node, "MGET", "whole", "key"), ["1", "old"])
        node.wait_for_log(f"only {len(part)} bytes of the last write")
        self.ask(node, "SET", "after", 1)
        node.kill()
        node.start()
        self.assertEqual(self.ask(node, "MGET", "key", "after"), ["old", "1"])
