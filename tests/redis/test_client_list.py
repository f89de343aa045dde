"""An operator sees each client's real address, and closes connections."""

from harness.env import wait_until
from redis_case import RedisCase
from resp import Refusal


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
        self.assertRaisesRegex(Refusal, "NOPERM", forwarded.ask, "CLIENT", "KILL", address_of(direct))
        self.assertRaisesRegex(Refusal, "No such client", operator.ask, "CLIENT", "KILL", "127.0.0.1:1")
        self.assertRaisesRegex(Refusal, "syntax error", operator.ask, "CLIENT", "KILL", "TYPE", "other")
        self.assertRaisesRegex(Refusal, "in a transaction", operator.pipeline, ["MULTI"], ("CLIENT", "KILL", "TYPE", "normal"), ["EXEC"])
        # The node's own connections stay.
        self.assertEqual(operator.pipeline(("CLIENT", "KILL", "USER", "sluice"), ("CLIENT", "KILL", "TYPE", "replica")), [0, 0])

        forwarded.send(("BLPOP", "never", 0))
        self.assertEqual(operator.pipeline(("CLIENT", "KILL", address_of(forwarded)), ("INCR", "n")), ["OK", 1])
        self.assertRaises(ConnectionError, forwarded.receive)
        self.assertEqual(operator.ask("CLIENT", "KILL", "ID", direct.ask("CLIENT", "ID")), 1)
        self.assertRaises(ConnectionError, direct.receive)
        wait_until(lambda: operator.ask("CLIENT", "LIST").count(" addr=127.0.0.1:") == 2, "Redis has closed them too")
        operator.socket.sendall(b"client kill type normal skipme no\r\n")
        self.assertEqual(operator.receive(), 2)
        for client in operator, stranger:
            self.assertRaises(ConnectionError, client.receive)
        self.assertEqual(self.log_in(primary).ask("INCR", "n"), 2)
