"""An operator sees each client's real address, and closes connections."""

from harness.env import free_port, wait_until
from redis_case import RedisCase
from redis_nodes import ask_own
from resp import Connection, Refusal, encode


def address_of(client):
    return "%s:%d" % client.socket.getsockname()


class ClientListTest(RedisCase):
    def log_in(self, node, user="default"):
        client = self.connect(node)
        client.ask("AUTH", user, "secret")
        return client

    def test_clients_at_each_node_are_listed_with_their_addresses_and_can_be_killed(self):
        self.redis_cluster(2, settings="requirepass secret\nuser viewer on >secret ~* &* +@all -client|kill", election_timeout_ms=5000)
        primary, follower = self.primary(), self.follower()
        operator, direct, forwarded = self.log_in(follower), self.log_in(primary), self.log_in(follower, "viewer")
        before, listed, after = operator.pipeline(("ECHO", "before"), ("CLIENT", "LIST"), ("ECHO", "after"))
        self.assertEqual((before, after), ("before", "after"))
        forwarded.ask("HELLO", 3)
        for client, node in (direct, primary), (forwarded, follower):
            line = f"id={client.ask('CLIENT', 'ID')} addr={address_of(client)} laddr=127.0.0.1:{node.redis_port} fd="
            self.assertIn(line, listed)
            self.assertIn(line, client.ask("CLIENT", "INFO"))

        stranger = self.connect(primary)
        self.assertRaisesRegex(Refusal, "NOAUTH", stranger.ask, "CLIENT", "KILL", address_of(direct))
        self.assertRaisesRegex(Refusal, r"NOPERM .*client\|kill", forwarded.ask, "CLIENT", "KILL", address_of(direct))
        self.assertRaisesRegex(Refusal, "No such client", operator.ask, "CLIENT", "KILL", "127.0.0.1:1")
        self.assertRaisesRegex(Refusal, "syntax error", operator.ask, "CLIENT", "KILL", "TYPE", "other")
        self.assertRaisesRegex(Refusal, "in a transaction", operator.pipeline, ["MULTI"], ("CLIENT", "KILL", "TYPE", "normal"), ["EXEC"])
        # The node's own connections stay.
        self.assertEqual(operator.pipeline(("CLIENT", "KILL", "USER", "sluice"), ("CLIENT", "KILL", "TYPE", "replica")), [0, 0])
        # Redis refuses each spelling that the proxy does not recognise.
        for line in (b"client  kill user sluice\r\n", b" client kill user sluice\r\n", b"client\tkill user sluice\r\n",
                     b'client "kill" user sluice\r\n', b"*0\r\n" + encode("CLIENT", "KILL", "USER", "sluice")):
            with self.log_in(primary) as typist:
                typist.socket.sendall(line)
                self.assertRegex(str(typist.receive()), "^ERR Protocol error" if line.startswith(b"*0") else "^NOPERM", line)

        killed = {f"id={client.ask('CLIENT', 'ID')}" for client in (direct, forwarded)}
        forwarded.send(("BLPOP", "never", 0))
        self.assertEqual(operator.pipeline(("CLIENT", "KILL", address_of(forwarded)), ("INCR", "n")), ["OK", 1])
        self.assertRaises(ConnectionError, forwarded.receive)
        self.assertEqual(operator.ask("CLIENT", "KILL", "ID", direct.ask("CLIENT", "ID")), 1)
        self.assertRaises(ConnectionError, direct.receive)
        wait_until(lambda: killed.isdisjoint(operator.ask("CLIENT", "LIST").split()), "Redis has closed them too")
        wait_until(lambda: operator.ask("CLIENT", "LIST").count(" addr=127.0.0.1:") == 2, "two clients are left")
        operator.socket.sendall(b"client kill type normal skipme no\r\n")
        self.assertEqual(operator.receive(), 2)
        for client in operator, stranger:
            self.assertRaises(ConnectionError, client.receive)
        self.assertEqual(self.log_in(primary).ask("INCR", "n"), 2)


class ClientListLongTest(RedisCase):
    def test_clients_that_wait_for_the_next_primary_keep_their_addresses(self):
        self.redis_cluster(redis_timeout_ms=60_000)
        old = self.primary()
        old.kill()
        clients = [self.enterContext(Connection(node.redis_port, 90)) for node in self.others(old) * 8]
        for client in clients:
            self.assertIn(f" addr={address_of(client)} ", client.ask("CLIENT", "INFO"))

    def test_the_probe_of_sentinel_is_neither_listed_nor_killed(self):
        port = free_port()
        node = self.redis_cluster(1, redis_sentinel_listen=f"127.0.0.1:{port}").nodes[1]
        operator = self.connect(node)
        own_id = operator.ask("CLIENT", "ID")
        self.enterContext(Connection(port)).ask("SUBSCRIBE", "+switch-master")

        def probes():
            return [line.split()[0] for line in (ask_own(node, "CLIENT", "LIST") or "").splitlines()
                    if " cmd=ping " in line and " user=default " in line]

        probe = wait_until(probes, "the probe is connected", 60)[0]
        listed = operator.ask("CLIENT", "LIST").split()
        self.assertIn(f"id={own_id}", listed)
        self.assertNotIn(probe, listed)
        self.assertEqual(operator.ask("CLIENT", "KILL", "TYPE", "normal"), 0)
