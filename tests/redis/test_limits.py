"""A slow client, a large value and a lost majority cost bounded memory, and other clients go on."""

import contextlib
import socket
import threading
import time
from pathlib import Path

from harness.env import TIME_FACTOR, seconds, wait_until
from redis_case import RedisCase
from redis_nodes import ask_own, try_port
from resp import Connection, encode

MIB = 1 << 20


def peak_bytes(node):
    status = Path(f"/proc/{node.process.pid}/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0]) << 10


class LimitsCase(RedisCase):
    @contextlib.contextmanager
    def growth_below(self, size_bytes):
        """Of the process of each node, without its Redis."""
        before = {node: peak_bytes(node) for node in self.nodes.values()}
        yield
        grown = {node.id: peak_bytes(node) - peak for node, peak in before.items()}
        print("growth in MiB:", {number: size // MIB for number, size in grown.items()})
        if TIME_FACTOR == 1:  # A sanitizer keeps freed memory.
            self.assertLess(max(grown.values()), size_bytes, grown)


class LimitsTest(LimitsCase):
    def test_the_replies_of_a_client_that_does_not_read_stay_in_redis(self):
        self.redis_cluster()
        primary, value = self.primary(), "x" * MIB
        other = self.connect(primary)
        other.ask("SET", "large", value)
        with self.growth_below(32 * MIB):
            slow = [self.connect(node) for node in (primary, self.follower())]
            for client in slow:
                client.send(*[("GET", "large")] * 100, ("INCR", "done"))
            wait_until(lambda: other.ask("GET", "done") == "2", "Redis has run all commands")
            self.assertEqual([other.ask("INCR", "n") for _ in range(200)], list(range(1, 201)))
            self.assertGreater(int(other.info("memory")["used_memory"]), 100 * MIB)
            for client in slow:
                self.assertTrue(all(client.receive() == value for _ in range(100)))
                self.assertIn(client.receive(), (1, 2))

    def test_many_stalled_clients_do_not_cost_another_one_more_rounds(self):
        node = self.redis_cluster(1).nodes[1]
        other = self.connect(node)
        other.ask("SET", "large", bytes(MIB))
        with self.growth_below(128 * MIB):
            for _ in range(40):
                stalled = self.connect(node)
                stalled.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
                stalled.send(*[("GET", "large")] * 8)
            counted = 0

            def new_rounds():
                """The node repeats its metrics for a moment, so this waits for a change."""
                nonlocal counted
                rounds = wait_until(lambda: self.metric(node, "rounds_total") - counted, "a round is counted")
                counted += rounds
                return rounds

            wait_until(lambda: other.ask("PING") and new_rounds() == 1, "all stall", 60)
            self.assertEqual(len(other.ask("GET", "large")), MIB)
        self.assertLess(new_rounds(), 64)

    def test_a_client_that_redis_has_dropped_is_closed_although_it_does_not_read(self):
        self.redis_cluster(settings="client-output-buffer-limit normal 64mb 0 0", redis_timeout_ms=int(seconds(2000)))
        primary = self.primary()
        self.ask(primary, "SET", "large", bytes(MIB))
        stalled = [self.connect(node) for node in (primary, self.follower())]
        for client in stalled:
            client.send(*[("GET", "large")] * 40)
        wait_until(lambda: sum(self.metric(node, "buffered_bytes") for node in self.nodes.values()) >= 3 * MIB, "the windows are full")
        for client in stalled:
            client.send(*[("GET", "large")] * 64)
        wait_until(lambda: not any(self.metric(node, name) for node in self.nodes.values() for name in ("connections", "buffered_bytes")),
                   "the nodes close the connections")

    def test_a_slow_client_gets_its_last_replies_after_redis_has_closed(self):
        node = self.redis_cluster(1, redis_timeout_ms=int(seconds(1000))).nodes[1]
        self.ask(node, "SET", "large", bytes(16 * MIB))
        client = self.connect(node)
        client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 10)
        client.send(("GET", "large"), ["QUIT"])
        received = client.file.read(1)
        while "cmd=quit" in ask_own(node, "CLIENT", "LIST"):
            received += client.file.read(128 << 10)
        for _ in range(30):  # This takes three time-outs, and frees too little of the socket for another write.
            received += client.file.read(32 << 10)
            time.sleep(seconds(0.1))
        self.assertTrue(received + client.file.read() == encode(bytes(16 * MIB))[4:] + b"+OK\r\n")

    def test_a_pipeline_of_scripts_that_write_much_costs_little_memory(self):
        self.redis_cluster(2, tail_bytes=8 * MIB, redis_compare_ms=0)  # A comparison holds back up to 32 MiB.
        client = self.connect(self.primary())
        client.ask("SET", "document", self.random.randbytes(500_000))
        script = client.ask("SCRIPT", "LOAD", "return redis.call('SET', 'document', redis.call('GET', 'document'))")
        with self.growth_below(96 * MIB):
            self.assertEqual(client.pipeline(*[("EVALSHA", script, 0)] * 300), ["OK"] * 300)
            self.assert_equal_digests()
        self.assertLess(int(client.info("memory")["used_memory_peak"]), 40 * MIB)
        # The replies exceed all buffers before the client reads the first one.
        replies = client.pipeline(*[("EVAL", "return ARGV[1]", 0, bytes(20_000))] * 1000)
        self.assertEqual(set(map(len, replies)), {20_000})

    def test_a_primary_that_must_evict_most_keys_is_promoted(self):
        settings = "maxmemory-policy allkeys-random\nmaxmemory-eviction-tenacity 100\nmaxmemory "
        node = self.redis_cluster(1, settings=settings + "100mb").nodes[1]
        self.ask(node, "MSET", *(word for number in range(8000) for word in (f"{number:01000}", 1)))
        self.assertEqual(node.stop(), 0)
        node.options["redis-config"] = self.write_file(settings + "5mb")
        node.start()
        self.assertLess(self.ask(node, "DBSIZE"), 5000)
        self.assertEqual(self.ask(node, "CONFIG", "GET", "maxmemory")[1], str(5 * MIB))
        self.assertNotIn("does not continue", node.log())

    def test_without_a_majority_a_node_stops_reading_and_tells_new_clients(self):
        self.redis_cluster()
        node = self.primary()
        client = self.connect(node)
        for other in self.others(node):
            other.pause()
        request, sent = encode("SET", "key", bytes(MIB)), 0
        with self.growth_below(128 * MIB), self.assertRaises(ConnectionError):
            for sent in range(1000):
                client.socket.sendall(request)
        self.assertLess(sent, 100)
        wait_until(lambda: not self.metric(node, "primary"), "the writes have failed")  # A read can fail first.
        with Connection(node.redis_port) as late:
            late.send(["PING"])
            self.assertIn("MASTERDOWN", str(late.receive()))
        for other in self.others(node):
            other.resume()
        self.assertEqual(self.ask(node, "SET", "key", 1), "OK")
        self.assert_equal_digests()


class LimitsLongTest(LimitsCase):
    def test_a_subscriber_that_keeps_up_gets_all_messages_of_a_pipeline(self):
        self.redis_cluster()
        message, count = bytes(10_000), 15_000
        for node in self.primary(), self.follower():
            subscriber, publisher = self.connect(node), self.connect(self.primary(), timeout_s=300)
            subscriber.ask("SUBSCRIBE", "news")
            sender = threading.Thread(target=publisher.socket.sendall, args=[encode("PUBLISH", "news", message) * count])
            sender.start()
            left, block = count * len(encode("message", "news", message)), bytearray(4 * MIB)
            while left and (size := subscriber.socket.recv_into(block)):
                left -= size
            sender.join()
            self.assertEqual(left, 0)
            self.assertEqual({publisher.receive() for _ in range(count)}, {1})
            self.assertEqual(subscriber.ask("UNSUBSCRIBE")[2], 0)

    def test_a_value_of_100_mb_passes_beside_other_clients_and_survives(self):
        self.redis_cluster()
        primary, value = self.primary(), self.random.randbytes(100_000_000)
        client, other = self.connect(self.follower(), timeout_s=120), self.connect(primary, timeout_s=120)
        with self.growth_below(300 * MIB):
            request = encode("SET", "large", value)
            client.socket.sendall(request[:-1000])
            self.assertEqual(other.ask("INCR", "n"), 1)  # Half a request holds up nobody.
            client.socket.sendall(request[-1000:])
            self.assertEqual(client.receive(), "OK")
            client.send(("GET", "large"))
            self.assertEqual(other.ask("INCR", "n"), 2)
            self.assertTrue(client.receive() == value.decode("latin-1"))
        primary.kill()
        self.assertTrue(self.ask(self.primary(), "GET", "large") == value.decode("latin-1"))
        self.assert_equal_digests()

    def test_a_primary_dies_between_the_pieces_of_a_value(self):
        self.redis_cluster()
        primary = self.primary()
        start = self.log_status(primary)["commit_index"]
        writer = threading.Thread(target=try_port, args=(primary, ("SET", "large", bytes(100_000_000))))
        writer.start()
        wait_until(lambda: self.log_status(primary)["commit_index"] > start + 2, "some pieces are committed", 60, 0.001)
        primary.kill()
        writer.join()
        self.assertIn(self.ask(self.primary(), "STRLEN", "large"), (0, 100_000_000))
        self.ask(self.primary(), "SET", "after", 1)
        primary.start()
        self.assert_equal_digests()
        self.assertEqual(ask_own(primary, "GET", "after"), "1")
