"""Whom a node lets in, whom it slows down, and what it says before it closes a connection."""

import ctypes
import fcntl
import glob
import os
import socket
import ssl
import struct
import subprocess
import sys
import termios
import time
import unittest

from harness.case import ProcessTest
from harness.env import BINARY, allow_open_files, die_with_parent, seconds, wait_until
from harness.frames import example, receive_answer, receive_frame, text, u16
from harness.secure_case import SecureCase

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "wire"))
from foreign.encodings import KINDS, encode_frame  # noqa: E402

HELLO_REPLY, APPEND_REPLY, READ_REPLY, CLOSING = 2, 5, 7, 12
WRONG_CLUSTER, INVALID_REQUEST, OVERLOADED = 8, 9, 4
GROUP = 3  # of the examples
READS = 60


CLONE_NEWNET = 0x40000000

_libc = ctypes.CDLL(None, use_errno=True)


def setns(namespace):
    if _libc.setns(namespace, 0) != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def unread_bytes(connection):
    """What lies in the socket's buffer on this side (tcp(7), SIOCINQ)."""
    return struct.unpack("i", fcntl.ioctl(connection, termios.FIONREAD, b"\0" * 4))[0]


class ConnectionsTest(ProcessTest):
    def connect(self, node):
        connection = socket.create_connection(("127.0.0.1", node.port), timeout=seconds(15))
        self.addCleanup(connection.close)
        return connection

    def greet(self, node):
        """A client that names no cluster and speaks version 2, and the code that it was answered."""
        connection = self.connect(node)
        connection.sendall(example("hello-reader"))
        reply = receive_frame(connection)
        self.assertEqual(reply[5], HELLO_REPLY)
        return connection, u16(reply, 0)

    def test_s55_who_names_no_cluster_changes_nothing(self):
        cluster = self.cluster(groups=4)
        connection, code = self.greet(cluster.nodes[cluster.wait_for_leader(GROUP)])
        self.assertEqual(code, 0)
        connection.sendall(example("append") + example("batch-unsealed"))
        reply = receive_answer(connection)
        self.assertEqual(reply[5], APPEND_REPLY)
        self.assertEqual(struct.unpack_from("<I", reply, 0x54)[0], 2, "both entries are answered")
        self.assertEqual(struct.unpack_from("<H", reply, 0x5c)[0], WRONG_CLUSTER)
        connection.sendall(example("read"))
        self.assertEqual(receive_answer(connection)[5], READ_REPLY, "it may read")
        logs = self.check(cluster, (GROUP,))
        self.assertFalse([e for e in logs[GROUP][1] if not e.get("internal")])

    def old_entries(self):
        """A node with a log that is larger than its memory for the newest chunks."""
        cluster = self.cluster(size=1, groups=4, tail_bytes=4 << 20)
        cluster.wait_for_leader(GROUP)
        load = self.load(cluster, "old", group=GROUP, window=32, rate=5000, entry_bytes=64 << 10,
                         timeout_ms=20_000)
        load.wait_for(24 * 16, timeout_s=90)
        load.finish()
        return cluster

    def wait_until_stuck(self, readers):
        """Until each has been sent all that its socket takes: the node holds more for each of them."""
        deadline = time.monotonic() + seconds(20)
        before, now = None, [unread_bytes(reader) for reader in readers]
        while now != before or not all(now):
            self.assertLess(time.monotonic(), deadline, now)
            time.sleep(0.3)
            before, now = now, [unread_bytes(reader) for reader in readers]

    def test_s43_a_slow_reader_of_old_entries_is_slowed_down(self):
        cluster = self.old_entries()
        reader, _ = self.greet(cluster.nodes[1])
        reader.sendall(example("read") * READS)
        time.sleep(1.5)  # it reads nothing, and is in nobody's way
        for number in range(READS):
            reply = receive_answer(reader)
            self.assertTrue(reply, f"the connection ended after {number} answers")
            self.assertEqual((reply[5], u16(reply, 1)), (READ_REPLY, 0))

    def test_s43_a_reader_that_keeps_others_from_reading_is_told_why(self):
        cluster = self.old_entries()
        pipe = cluster.pipe()
        # One more than a shard has windows for reads from disk (engine/serving/read.cc).
        slow = [self.greet(cluster.nodes[1])[0] for _ in range(5)]
        for reader in slow:
            reader.sendall(example("read") * READS)
        self.wait_until_stuck(slow)
        self.assertTrue(pipe.read(group=GROUP, **{"from": 5}, count=5)["ok"])
        # In turns: the node keeps the reason for 2 s only, and all answers of one reader can take longer.
        frames = (receive_answer(reader) for _ in range(READS) for reader in slow)
        closing = next((frame for frame in frames if frame and frame[5] == CLOSING), None)
        self.assertTrue(closing, "one of them was cut off")
        self.assertEqual(u16(closing, 0), OVERLOADED)
        self.assertIn("others need the memory", text(closing, 1))

    def test_who_breaks_a_rule_is_told_so(self):
        node = self.cluster(size=1).nodes[1]
        for nonsense in (example("append-reply"), b"GET / HTTP/1.1\r\nHost: example\r\n\r\n"):
            connection, _ = self.greet(node)
            connection.sendall(nonsense)
            frame = receive_answer(connection)
            self.assertEqual(frame[5], CLOSING)
            self.assertTrue(u16(frame, 0) and text(frame, 1), frame)
            connection.shutdown(socket.SHUT_WR)
            self.assertEqual(receive_frame(connection), b"")

    def test_s60_operators_get_in_when_clients_have_taken_all_connections(self):
        cluster = self.cluster(size=1, connections_max=16)
        clients = []
        while len(clients) < 100:
            connection, code = self.greet(cluster.nodes[1])
            if code:
                break
            clients.append(connection)
        self.assertEqual((len(clients), code), (16, OVERLOADED))
        address = cluster.addresses()[0]
        refused = self.sluice("read", "--cluster", address, "--timeout-ms", 1000, check=1)
        self.assertIn("--connections-max", self.assert_one_clear_line(refused.stderr))
        self.sluice("status", "--cluster", address, check=0)

    def test_health_does_not_miss_the_slot_that_it_holds(self):
        cluster = self.cluster(size=1, connections_max=16)
        node = cluster.nodes[1]
        self.append_ok(cluster.control, "it leads")
        clients = []
        while not (greeted := self.greet(node))[1]:
            clients.append(greeted[0])
        self.assertIn(b"accepts no further clients", self.sluice("health", "--cluster", node.address, check=3).stdout)
        clients[0].shutdown(socket.SHUT_WR)
        while receive_frame(clients[0]):
            pass
        self.sluice("health", "--cluster", node.address, "--cluster-id", cluster.name, check=0)

    def test_s60_silent_connections_take_nobodys_place(self):
        cluster = self.cluster(size=1, connections_max=16)
        silent = [self.connect(cluster.nodes[1]) for _ in range(200)]
        self.append_ok(cluster.pipe(), "with 200 silent neighbours")
        self.sluice("status", "--cluster", cluster.addresses()[0], check=0)
        self.assertEqual(silent[0].recv(1), b"", "the oldest made way")


class BurstTest(SecureCase):
    """Clients come at once, as after a failover: the node has accepted all before the first one speaks."""

    def setUp(self):
        super().setUp()
        allow_open_files(1100)

    def dial(self, node, count):
        before = node.socket_inodes()
        connections = []
        for _ in range(count):
            connections.append(socket.create_connection(("127.0.0.1", node.port), timeout=seconds(15)))
            self.addCleanup(connections[-1].close)
        wait_until(lambda: len(node.socket_inodes() - before) >= count, "the node holds all connections")
        return connections

    def codes_of_hellos(self, connections, shard=0):
        hello = encode_frame(KINDS["Hello"], {"role": 2, "shard": shard})
        for connection in connections:
            connection.sendall(hello)
        replies = [receive_frame(connection) for connection in connections]
        self.assertEqual(replies.count(b""), 0, "connections were closed without an answer")
        return [u16(reply, 0) for reply in replies]

    def test_a_thousand_clients_are_answered(self):
        node = self.cluster(size=1).nodes[1]
        self.assertEqual(self.codes_of_hellos(self.dial(node, 1000)), [0] * 1000)

    def test_a_thousand_clients_are_answered_with_tls(self):
        node = self.secure_cluster().nodes[1]
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.load_verify_locations(f"{self.operator}/ca.crt")
        context.load_cert_chain(f"{self.operator}/tls.crt", f"{self.operator}/tls.key")
        clients = [context.wrap_socket(plain, do_handshake_on_connect=False) for plain in self.dial(node, 1000)]
        for client in clients:
            self.addCleanup(client.close)
            client.setblocking(False)
            try:
                client.do_handshake()
            except ssl.SSLWantReadError:
                pass  # The first flight has left: all handshakes are under way together.
        for client in clients:
            client.settimeout(seconds(15))
        self.assertEqual(self.codes_of_hellos(clients), [0] * 1000)

    def test_a_hello_may_take_longer_in_a_burst(self):
        node = self.cluster(size=1).nodes[1]
        burst = self.dial(node, 100)
        self.assertEqual(self.codes_of_hellos(burst[50:]), [0] * 50)
        alone = self.dial(node, 1)[0]
        self.assertEqual(alone.recv(1), b"", "a later connection has 5 s")
        self.assertEqual(self.codes_of_hellos(burst[:50]), [0] * 50)

    def test_clients_of_another_thread_pass_a_full_one(self):
        cluster = self.cluster(size=1, start=False, shards=2, groups=2, connections_max=100)
        node = cluster.start().nodes[1]
        for shard in (0, 1):
            self.assertEqual(self.codes_of_hellos(self.dial(node, 90), shard), [0] * 90)

    def test_s60_silent_connections_give_borrowed_slots_back(self):
        node = self.cluster(size=1, connections_max=100).nodes[1]
        silent = self.dial(node, 120)
        clients = [socket.create_connection(("127.0.0.1", node.port), timeout=seconds(15)) for _ in range(90)]
        for client in clients:
            self.addCleanup(client.close)
        self.assertEqual(self.codes_of_hellos(clients), [0] * 90)
        for connection in silent[:85]:  # The node has 100 slots for clients, and 25 for newcomers.
            connection.setblocking(False)
            self.assertEqual(connection.recv(1), b"")


class StartTest(ProcessTest):
    """While a node reads its log, which takes minutes without summaries. Here it waits for a file that
    somebody seems to write to."""

    def starting_node(self):
        cluster = self.cluster(size=1)
        node = cluster.nodes[1]
        node.kill()
        segment = min(glob.glob(os.path.join(node.directory, "shard-0", "*.segment")))
        writer = open(segment, "rb")
        self.addCleanup(writer.close)
        fcntl.flock(writer, fcntl.LOCK_SH)
        node.spawn()
        wait_until(lambda: node.threads_named("shard-0"), "it handles signals, and begins to read")
        time.sleep(seconds(1))
        self.assertNotIn("listens on", node.log().rsplit("--- node ", 1)[1])
        return node, writer

    def test_connections_are_refused_until_it_answers(self):
        node, writer = self.starting_node()
        with self.assertRaises(ConnectionRefusedError):
            socket.create_connection(("127.0.0.1", node.port), timeout=seconds(5))
        writer.close()
        node.wait_until_ready()
        socket.create_connection(("127.0.0.1", node.port), timeout=seconds(5)).close()

    def test_a_signal_ends_the_start(self):
        node, _ = self.starting_node()
        before = time.monotonic()
        self.assertEqual(node.stop(), 0)
        self.assertLess(time.monotonic() - before, seconds(2))
        self.assertIn("while it starts", node.log())


class LostClientsTest(ProcessTest):
    """Two machines with a cable between them, which somebody unplugs. This process and its nodes are
    one of them: it has a network namespace of its own."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        if _libc.unshare(CLONE_NEWNET) != 0:
            raise unittest.SkipTest("no network namespace may be made here")
        cls.ip("link", "set", "lo", "up")

    @staticmethod
    def ip(*words):
        subprocess.run(["ip", *words], check=True, timeout=30)

    def plug(self):
        """Another machine: a process that has it."""
        far = subprocess.Popen(["unshare", "--net", "sleep", "infinity"],
                               preexec_fn=die_with_parent)
        self.addCleanup(far.wait)
        self.addCleanup(far.kill)

        def is_there():
            return os.readlink(f"/proc/{far.pid}/ns/net") != os.readlink("/proc/self/ns/net")
        wait_until(is_there, "the other machine is there")
        self.ip("link", "add", "near", "type", "veth", "peer", "far", "netns", str(far.pid))
        self.ip("address", "add", "10.99.0.1/24", "dev", "near")
        self.ip("link", "set", "near", "up")
        for words in ("address add 10.99.0.2/24 dev far", "link set far up"):
            subprocess.run([*self.at(far), "ip", *words.split()], check=True, timeout=30)
        return far

    @staticmethod
    def at(machine):
        return ["nsenter", "--net", "--target", str(machine.pid)]

    def greet(self, address, machine=None):
        """A client on this machine or another one, which this thread visits to connect it."""
        own = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        there = os.open(f"/proc/{machine.pid if machine else 'self'}/ns/net", os.O_RDONLY)
        try:
            setns(there)
            connection = socket.create_connection(address, timeout=seconds(15))
        finally:
            setns(own)
            os.close(own)
            os.close(there)
        self.addCleanup(connection.close)
        connection.sendall(example("hello-reader"))
        return connection, u16(receive_frame(connection), 0)

    def follow(self, machine, address):
        reader = subprocess.Popen(
            [*self.at(machine), BINARY, "read", "--cluster", address, "--follow"],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, preexec_fn=die_with_parent)
        self.addCleanup(reader.wait)
        self.addCleanup(reader.kill)

    def test_s60_clients_that_vanished_give_their_places_back_and_idle_ones_keep_them(self):
        far = self.plug()
        cluster = self.cluster(size=1, start=False, connections_max=16, groups=4)
        node = cluster.nodes[1]
        cluster.found()  # on loopback, where it needs no `sluice init`
        self.assertEqual(node.stop(), 0)
        node.options |= {"listen": f"0.0.0.0:{node.port}", "open": None}
        cluster.start()
        pipe = cluster.pipe()
        self.append_ok(pipe, "before", timeout_ms=15_000)
        here, there = ("127.0.0.1", node.port), ("10.99.0.1", node.port)
        idle = [self.greet(here) for _ in range(4)]
        lost = [self.greet(there, far) for _ in range(7)]
        self.assertEqual({code for _, code in idle + lost}, {0})
        for _ in range(4):  # an answer to these will be under way
            self.follow(far, f"{there[0]}:{there[1]}")

        def all_taken():
            connection, code = self.greet(here)
            connection.close()
            return code == OVERLOADED
        wait_until(all_taken, "all places are taken", pause_s=0.2)
        self.ip("link", "set", "near", "down")
        self.append_ok(pipe, "nobody hears of it", timeout_ms=15_000)
        back = []

        def all_back():
            connection, code = self.greet(here)
            if code == 0:
                back.append(connection)
            return len(back) >= len(lost) + 4
        wait_until(all_back, "the places of the lost clients are free", 90, pause_s=0.5)
        for connection, _ in idle:
            connection.sendall(example("read"))
            self.assertEqual(receive_answer(connection)[5], READ_REPLY)


if __name__ == "__main__":
    unittest.main()
