"""A reply leaves only when the writes that it depends on are durable, whatever the command is."""

import socket

from harness.env import seconds, wait_until
from harness.network import Network
from redis_case import RedisCase
from redis_nodes import ask_own, try_port
from resp import Connection, Push, Refusal

FUNCTION = "#!lua name=library\nredis.register_function('count', function(keys) return redis.call('INCR', keys[1]) end)"
# The effects of most of these differ from run to run, or from their requests.
MANY_KINDS = [
    ("SET", "text", b"\0\r\n\xff", "PX", 3_600_000), ("INCRBYFLOAT", "float", 0.1), ("HSET", "hash", "a", 1, "b", 2),
    ("SADD", "set", *range(100)), ("SPOP", "set", 40), ("ZADD", "sorted", 1, "a", 2, "b"), ("BZPOPMIN", "sorted", 0),
    ("RPUSH", "list", *"abc"), ("BLMOVE", "list", "moved", "LEFT", "LEFT", 0), ("SORT", "set", "STORE", "ordered"),
    ("PFADD", "distinct", *range(50)), ("GEOADD", "places", 13.4, 52.5, "here"), ("SETBIT", "bits", 999, 1),
    ("XADD", "stream", "*", "a", 1), ("XGROUP", "CREATE", "stream", "group", 0),
    ("XREADGROUP", "GROUP", "group", "me", "STREAMS", "stream", ">"),
    ("EVAL", "return redis.call('SET', 'time', redis.call('TIME')[2])", 0),
    ("FUNCTION", "LOAD", FUNCTION), ("FCALL", "count", 1, "calls"),
    ("SELECT", 5), ["MULTI"], ("INCR", "n"), ("INCR", "n"), ["EXEC"]]


class PromiseTest(RedisCase):
    def test_no_reply_of_any_kind_leaves_without_a_majority(self):
        self.redis_cluster()
        node = self.primary()
        self.connect(node).pipeline(("FUNCTION", "LOAD", FUNCTION), ("SET", "cached", "old"))
        self.assert_equal_digests()
        blocked, streamed, subscribed, tracking, *senders = (self.connect(node) for _ in range(10))
        subscribed.ask("SUBSCRIBE", "news")
        tracking.pipeline(("HELLO", 3), ("CLIENT", "TRACKING", "ON"), ("GET", "cached"))
        blocked.send(("BLPOP", "queue", 0))
        streamed.send(("XREAD", "BLOCK", 0, "STREAMS", "stream", 0))
        wait_until(lambda: "blocked_clients:2" in ask_own(node, "INFO", "clients"), "two clients wait")

        for other in self.others(node):
            other.pause()
        requests = ([("INCR", "n")] * 100, [["MULTI"], ("INCR", "n"), ("PUBLISH", "news", "n"), ["EXEC"]],
                    [("EVAL", "return redis.call('INCR', 'n')", 0)], [("FCALL", "count", 1, "n")],
                    [("RPUSH", "queue", "a"), ("XADD", "stream", "*", "a", 1), ("SET", "cached", "new"), ("INCR", "n")])
        for sender, commands in zip(senders, requests):
            sender.send(*commands)
        wait_until(lambda: ask_own(node, "GET", "n") == "104", "Redis has run all commands")
        senders[-1].send(("GET", "n"))
        for connection in blocked, streamed, subscribed, tracking, *senders:
            self.assert_ends_without_success(connection)

        for other in self.others(node):  # The entries are in their sockets, and are lost now.
            other.kill()
        node.pause()
        for other in self.others(node):
            other.start()
        self.assertEqual(self.ask(self.primary(but_not=[node]), "MGET", "n", "cached"), [None, "old"])
        node.resume()
        self.assertEqual(self.ask(node, "MGET", "n", "cached"), [None, "old"])
        self.assert_equal_digests()

    def test_a_read_needs_a_majority_at_once_because_there_is_no_lease(self):
        self.redis_cluster()
        node = self.primary()
        client = self.connect(node)
        client.pipeline(("SET", "key", "old"), ("GET", "key"))
        for other in self.others(node):
            other.pause()
        client.send(("GET", "key"))
        self.assert_ends_without_success(client)

    def test_a_primary_that_was_replaced_during_a_pause_gives_no_answer(self):
        self.redis_cluster()
        old = self.primary()
        reader, writer, forwarded = self.connect(old), self.connect(old), self.connect(self.follower())
        writer.ask("SET", "key", "old")
        old.pause()
        self.ask(self.primary(but_not=[old]), "SET", "key", "new")
        self.assert_ends_without_success(forwarded)
        reader.send(("GET", "key"))
        writer.send(("SET", "key", "late"))
        old.resume()
        self.assert_ends_without_success(reader)
        self.assert_ends_without_success(writer)
        self.assertEqual(self.ask(old, "GET", "key"), "new")
        self.assert_equal_digests()

    def test_nodes_that_are_cut_off_close_the_clients_that_only_wait(self):
        """Otherwise a worker would miss its jobs, and a cache its invalidations."""
        self.redis_cluster(start=False, redis_timeout_ms=int(seconds(2000)))
        network = Network(self.nodes)
        self.addCleanup(network.close)
        self.start_nodes()
        for find in self.follower, self.primary:
            node = find()
            waiting = self.connect(node)
            waiting.pipeline(("HELLO", 3), ("CLIENT", "TRACKING", "ON"), ("GET", "key"))
            network.isolate(node.id)
            self.assert_ends_without_success(waiting)
            network.isolate(None)

    def test_all_kinds_of_data_survive_failovers(self):
        self.redis_cluster()
        self.connect(self.follower()).pipeline(*MANY_KINDS)
        digest = ask_own(self.primary(), "DEBUG", "DIGEST")
        for number in 2, 3:
            old = self.primary()
            old.kill()
            self.assertEqual(self.assert_equal_digests(), digest)
            client = self.connect(self.follower())
            self.assertEqual(client.ask("FCALL", "count", 1, "calls"), number)  # The stream must leave database 5.
            self.assertEqual(client.ask("XPENDING", "stream", "group")[0], 1)
            self.assertTrue(3_000_000 < client.ask("PTTL", "text") < 3_600_000)
            self.assertEqual(client.pipeline(("SELECT", 5), ("INCR", "n"))[1], number + 1)
            old.start()
            digest = self.assert_equal_digests()

    def test_expired_and_evicted_keys_stay_away(self):
        self.redis_cluster(settings="maxmemory 8mb\nmaxmemory-policy allkeys-random\nlazyfree-lazy-eviction no")
        old = self.primary()
        client = self.connect(old)
        for first in range(0, 1200, 20):
            client.pipeline(*(("SET", number, bytes(10_000)) for number in range(first, first + 20)))
        self.assertGreater(int(client.info("stats")["evicted_keys"]), 100)
        client.ask("DEL", *client.ask("KEYS", "*")[::2])  # No further key is evicted.
        client.pipeline(("SET", "short", 1, "PX", 50), ("SET", "unread", 1, "PX", 50))
        wait_until(lambda: client.ask("GET", "short") is None, "the key expires")
        wait_until(lambda: client.info("stats")["expired_keys"] == "2", "Redis removes the other one")
        keys, count = client.pipeline(("KEYS", "*"), ["DBSIZE"])  # The count includes expired keys.
        old.kill()
        self.assertEqual(self.ask(self.primary(), "DBSIZE"), count)
        self.assertCountEqual(self.ask(self.primary(), "KEYS", "*"), keys)
        self.assert_equal_digests()

    def test_a_connection_behaves_as_one_to_redis_at_every_node(self):
        self.redis_cluster()
        for node in self.nodes.values():
            waiting, client, channel = self.connect(node), self.connect(self.primary()), f"news{node.id}"
            self.assertEqual(waiting.ask("HELLO", 3)["proto"], 3)
            self.assertEqual(waiting.pipeline(("HSET", "h", "a", 1), ("HGETALL", "h"), ("GET", "none"))[1:], [{"a": "1"}, None])
            waiting.pipeline(("SUBSCRIBE", channel), ("WATCH", "watched"))
            self.assertEqual(client.pipeline(("PUBLISH", channel, "hello"), ("INCR", "watched"), ("WAIT", 1, 0)), [1, node.id, 1])
            message = waiting.receive()
            self.assertEqual((type(message), message), (Push, ["message", channel, "hello"]))
            self.assertIsNone(waiting.pipeline(["MULTI"], ("DEL", "watched"), ["EXEC"])[-1])
            waiting.send(("BLPOP", "queue", 0))
            client.ask("RPUSH", "queue", "a")
            self.assertEqual(waiting.receive(), ["queue", "a"])

            # A client that has gone takes no element.
            waiting.send(("BLPOP", "queue", 0))
            wait_until(lambda: client.info("clients")["blocked_clients"] == "1", "it waits")
            waiting.close()
            wait_until(lambda: client.info("clients")["blocked_clients"] == "0", "Redis notices its end")

            # The last replies arrive, whichever side ends the connection.
            for request, half_closes, end in ((b"SET a 1\r\nQUIT\r\n", False, b"+OK\r\n+OK\r\n"), (b"SET a 1\r\n", True, b"+OK\r\n"),
                                              (b"*1\r\n$x\r\n", False, b"-ERR Protocol error: invalid bulk length\r\n")):
                last = self.connect(node)
                last.socket.sendall(request)
                if half_closes:
                    last.socket.shutdown(socket.SHUT_WR)
                self.assertEqual(last.file.read(), end)

    def test_a_script_that_never_ends_can_be_killed(self):
        node = self.redis_cluster(1, settings="busy-reply-threshold 50").nodes[1]
        client, other = self.connect(node), self.connect(node)
        client.ask("SET", "key", 1)
        client.send(("EVAL", "while true do end", 0))
        wait_until(lambda: ask_own(node, "PING") is None, "Redis is busy")
        other.send(("GET", "key"))
        with Connection(node.redis_port) as killer:
            self.assertEqual(killer.ask("SCRIPT", "KILL"), "OK")
        self.assertIn("killed", str(client.receive()))
        reply = other.receive()
        self.assertTrue(reply == "1" or isinstance(reply, Refusal) and "BUSY" in str(reply), reply)
        self.assertEqual(client.ask("INCR", "key"), 2)

    def test_the_message_of_a_running_script_waits_and_a_transfer_ends_that_script(self):
        self.redis_cluster(settings="busy-reply-threshold 50")
        node = self.primary()
        client, subscriber = self.connect(node), self.connect(node)
        subscriber.ask("SUBSCRIBE", "news")
        client.send(("EVAL", "redis.call('SET', 'key', 1) redis.call('PUBLISH', 'news', 'set') while true do end", 0))
        wait_until(lambda: ask_own(node, "PING") is None, "Redis is busy")
        with Connection(node.redis_port) as killer:
            self.assertRaisesRegex(Refusal, "UNKILLABLE", killer.ask, "SCRIPT", "KILL")
        self.transfer(self.others(node)[0])
        self.assert_ends_without_success(subscriber)
        self.assertIsNone(self.ask(node, "GET", "key"))

    def test_a_write_without_a_reply_reaches_the_log_and_a_timeout_closes_only_clients(self):
        self.redis_cluster(settings="timeout 1\nmaxmemory-clients 1mb")
        with Connection(self.primary().redis_port) as client:
            client.send(("CLIENT", "REPLY", "OFF"), ("SET", "key", 1))
            self.assert_ends_without_success(client)
        self.assert_equal_digests()
        self.transfer(self.follower())
        self.assertEqual(self.ask(self.primary(), "GET", "key"), "1")
        self.assertEqual(self.metric(self.primary(), "starts_total"), 1)

    def test_what_the_page_puts_outside_of_the_promise_is_lost(self):
        self.redis_cluster(redis_compare_ms=0)  # A repair would bring the key to the followers.
        old = self.primary()
        script, *_ = self.connect(old).pipeline(
            ("SCRIPT", "LOAD", "return 1"), ("SET", "kept", 1),
            ("EVAL", "redis.set_repl(redis.REPL_NONE) return redis.call('SET', 'unreplicated', 1)", 0))
        old.kill()
        self.assertEqual(self.ask(self.primary(), "MGET", "kept", "unreplicated"), ["1", None])
        self.assertEqual(try_port(self.primary(), ("SCRIPT", "EXISTS", script)), [0])
