"""Authenticate, and tokens."""

import http.client
import socket
import ssl
import time
from contextlib import closing
from pathlib import Path

import raw_http2 as raw
from access_case import DENIED, NO_USER, AccessCase
from etcd_api import Code, Error
from etcd_case import GROUP, answers
from harness.env import free_port, seconds, wait_until
from harness.node import STEADY

INVALID = Code.UNAUTHENTICATED, "etcdserver: invalid auth token"
FAILED = Code.INVALID_ARGUMENT, "etcdserver: authentication failed, invalid user ID or password"


def log_in(client, name="a.nna", password="pw"):
    return [("token", client.Authenticate(name=name, password=password).token)]


class PasswordsCase(AccessCase):
    def add(self, name="a.nna", *options, rights="read,append"):
        self.admin("user", "add", name, "--rights", rights, "--on", GROUP, "--new-password-file", self.password_file("pw"), *options)

    def stranger(self, node=None):
        return self.connect(node, **self.login(None))


class PasswordsTest(PasswordsCase):
    def test_a_token_is_valid_on_every_node_until_its_password_or_user_is_gone(self):
        self.secure_etcd(3, **STEADY)
        self.add()
        clients = [self.stranger(node) for node in self.nodes.values()]

        def add_again():
            self.admin("user", "remove", "a.nna")
            self.add()

        for change in add_again, lambda: self.admin("user", "password", "a.nna", "--new-password-file", self.password_file("new")):
            token = log_in(clients[0])
            watches = [client.watch(token, key=b"k") for client in clients]
            change()
            for client, watch in zip(clients, watches):
                self.assert_fails(*INVALID, client.Range, key=b"k", metadata=token)
                self.assert_fails(*INVALID, watch.next)
        self.assert_fails(*FAILED, clients[1].Authenticate, name="a.nna", password="pw")
        token = [("token", clients[1].Authenticate(name="a.nna", password="new", metadata=token).token)]
        self.nodes[2].kill()
        self.nodes[2].start()
        self.wait_until_serving(self.nodes[2], **self.login(self.operator))
        self.stranger(self.nodes[2]).Range(key=b"k", serializable=True, metadata=token)

    def test_wrong_passwords_are_limited_and_lock_out_no_other_address(self):
        self.secure_etcd()
        self.add()
        stubs = [self.stranger().stub("Authenticate") for _ in range(2)]  # 32 logins can wait on a connection
        start = time.monotonic()
        guesses = [stub.future(request(name="a.nna", password=f"wrong{number}"), timeout=seconds(150))
                   for number, (stub, request) in enumerate(stubs * 30)]
        checked = sum(guess.code() == FAILED[0] for guess in guesses)
        # Twenty, and then one each second. A busy node may need that long for each, and then has to refuse none.
        self.assertGreaterEqual(checked, 20)
        self.assertLessEqual(checked, 21 + time.monotonic() - start)
        self.assertEqual(sum("too many wrong" in guess.details() for guess in guesses), len(guesses) - checked)
        other = self.enterContext(closing(http.client.HTTPSConnection(
            self.nodes[1].endpoint, context=ssl.create_default_context(cafile=self.tls / "public/ca.crt"),
            source_address=("127.0.0.2", 0), timeout=seconds(90))))
        other.request("POST", "/v3/auth/authenticate", '{"name":"a.nna","password":"pw"}')
        self.assertEqual(other.getresponse().status, 200)

    def test_each_call_has_the_user_of_its_own_token(self):
        self.secure_etcd(allow_discovery_without_login=None)
        self.add()
        self.add("ben", rights="read")
        client = self.stranger()
        self.assertEqual(len(client.MemberList().members), 1)
        for name, password in ("ben", "wrong"), ("nobody", "pw"), ("operator", ""), ("anonymous", ""), ("", ""):
            self.assert_fails(*FAILED, client.Authenticate, name=name, password=password)
        self.wait_for_audit(event="login", user="ben", outcome="forbidden")
        anna, ben = log_in(client), log_in(client, "ben")
        client.Put(key=b"k", metadata=anna)
        client.Put(key=b"k", metadata=[("authorization", f"Bearer {anna[0][1]}")])
        for one in client, self.connect(**self.login(self.operator)):
            self.assert_fails(Code.PERMISSION_DENIED, DENIED, one.Put, key=b"k", metadata=ben)
        self.assert_fails(Code.INVALID_ARGUMENT, NO_USER, client.Range, key=b"k")
        self.assert_fails(Code.INVALID_ARGUMENT, NO_USER, client.Status)
        _, issued, proof = ben[0][1].split(".")
        for text in f"a.nna.{issued}.{proof}", f"ben.{int(issued) + 1}.{proof}", f"ben.{issued}.", "..", "x" * 5000:
            self.assert_fails(*INVALID, client.Range, key=b"k", metadata=[("token", text)])
        self.admin("user", "grant", "ben", "--rights", "append", "--on", GROUP)
        client.Put(key=b"k", metadata=ben)
        self.assertEqual([self.http_status(path) for path in ("/version", "/health", "/metrics")], [200, 403, 403])
        self.assertEqual(self.http_status("/health", Authorization=ben[0][1]), 200)

    def test_an_unused_token_ends_and_etcdctl_logs_in_again(self):
        self.secure_etcd(auth_token_ttl=3)
        self.add()
        self.add("ben")
        client = self.stranger()
        used = log_in(client)
        watch = client.watch(used, key=b"k")
        txn = self.spawn_etcdctl("--cacert", self.tls / "public/ca.crt", "--user", "ben:pw", "txn", "--interactive",
                                 endpoints=f"https://{self.nodes[1].endpoint}")
        self.assertEqual(txn.stdout.readline(), "compares:\n")  # It has logged in.
        unused = log_in(client, "ben")
        wait_until(lambda: time.time() > int(unused[0][1].split(".")[1]) + 4.1, "the tokens are old")
        self.assert_fails(*INVALID, client.Range, key=b"k", metadata=unused)
        renewals = client.stream("LeaseKeepAlive", unused)
        self.assertEqual(renewals.ask(ID=client.LeaseGrant(TTL=600, metadata=used).ID).TTL, 600)
        self.assert_fails(*INVALID, client.Range, key=b"k", metadata=unused)
        self.assertIn("invalid auth token", client.stream("Watch", unused).ask(create_request={"key": b"k"}).cancel_reason)
        self.stranger().Range(key=b"k", metadata=used)
        self.assertIn("SUCCESS", "".join(txn.communicate("\nput k v\n\n\n", seconds(60))))
        self.assertEqual(watch.events(1)[0].kv.value, b"v")

    def test_logins_follow_the_mode_and_need_tls_unless_that_is_waived(self):
        self.etcd_cluster(1)
        node, tls_address = self.nodes[1], f"127.0.0.1:{free_port()}"
        self.assertIn("OK\n", self.etcdctl("--user", "a.nna:pw", "put", "k", "v"))
        self.connect().Range(key=b"k", metadata=[("token", "of.etcd")])
        self.assertEqual(node.stop(), 0)
        self.give_certificate(node)
        node.options["open"] = None
        node.options["listen-client-urls"] += f",https://{tls_address}"
        self.restart(node)
        self.admin("access", "both")
        self.add()
        self.admin("user", "revoke", "anonymous", "--rights", "read,append,trim,status", "--on", "all")
        client = self.stranger(tls_address)
        self.assert_fails(Code.PERMISSION_DENIED, DENIED, client.Range, key=b"k")
        self.assert_fails(Code.PERMISSION_DENIED, DENIED, client.MemberList)
        probe = self.enterContext(closing(http.client.HTTPConnection(node.endpoint, timeout=seconds(30))))
        probe.request("GET", "/livez", headers={"Authorization": "Bearer of.a.proxy"})
        self.assertEqual(probe.getresponse().status, 200)
        self.assert_fails(Code.FAILED_PRECONDITION, "need https", self.connect().Authenticate, name="a.nna", password="pw")
        token = log_in(client)
        self.assert_fails(Code.FAILED_PRECONDITION, "need https", self.connect().Range, key=b"k", metadata=token)
        self.admin("access", "secure")
        wait_until(lambda: answers(client, metadata=token), "the token outlasts the change")

        self.assertEqual(node.stop(), 0)
        node.options["allow-passwords-without-tls"] = None
        node.start()
        wait_until(lambda: Path(node.log_path).read_text().count("serves etcd's clients;") == 3, "the node serves")
        self.assertEqual(self.etcdctl("--user", "a.nna:pw", "get", "k"), "k\nv\n")
        self.assertIn(NO_USER, self.etcdctl("get", "k", check=1))

        # A second path, which needs no login, does not open the first.
        connection = self.enterContext(closing(raw.RawConnection(int(node.endpoint.split(":")[1]))))
        fields = b"".join(raw.headers(1, path, method="GET")[9:] for path in ("/metrics", "/etcdserverpb.Auth/Authenticate"))
        connection.send(raw.frame(raw.HEADERS, raw.END_HEADERS | raw.END_STREAM, 1, fields))
        self.assertIn(b"not admitted", connection.next(raw.DATA)[:100])

    def test_a_secure_cluster_shows_nothing_before_the_login(self):
        self.secure_etcd()
        self.add()
        client = self.stranger()
        auth_status = client.channel.unary_unary("/etcdserverpb.Auth/AuthStatus")  # etcd 3.4 lacks it.
        for call in client.MemberList, lambda: auth_status(b"", timeout=seconds(30)), client.Status, client.Range:
            self.assert_fails(Code.UNAUTHENTICATED, "with a certificate or a password", call)
        self.nodes[1].wait_for_log("--allow-discovery-without-login")
        self.assertEqual(len(client.MemberList(metadata=log_in(client)).members), 1)
        self.assertEqual(self.http_status("/version"), 403)
        self.assertEqual([self.http_status("/metrics", tls_dir, Authorization="Bearer of.prometheus")
                          for tls_dir in (None, self.operator)], [403, 200])


class AbandonedLoginsTest(PasswordsCase):
    def setUp(self):
        super().setUp()
        self.secure_etcd(allow_discovery_without_login=None)
        self.add()

    def begin_logins(self, count, name="a.nna"):
        """They share one connection. The node has them on return."""
        client = self.stranger()
        stub, request = client.stub("Authenticate")
        client.MemberList()
        logins = [stub.future(request(name=name, password="pw"), timeout=seconds(120)) for _ in range(count)]
        client.MemberList()
        return logins

    def verified_count(self, ahead):
        """Returns the number of verified logins of the unknown user `gone`, once the queue is empty."""
        for login in ahead:
            login.result()
        self.assert_fails(*FAILED, self.stranger().Authenticate, name="last", password="pw", timeout_s=120)
        self.wait_for_audit(event="login", user="last")
        return len(self.audit(event="login", user="gone"))

    def test_a_cancelled_call_is_not_verified(self):
        ahead = self.begin_logins(30)
        for login in self.begin_logins(30, "gone"):
            login.cancel()
        self.assertLess(self.verified_count(ahead), 15)

    def test_the_request_of_a_closed_connection_is_not_verified(self):
        context = ssl.create_default_context(cafile=self.tls / "public/ca.crt")
        connections = [self.enterContext(closing(http.client.HTTPSConnection(self.nodes[1].endpoint, context=context, timeout=seconds(30))))
                       for _ in range(20)]
        for connection in connections:
            connection.connect()
        ahead = self.begin_logins(30)
        for connection in connections:
            connection.request("POST", "/v3/auth/authenticate", '{"name":"gone","password":"pw"}')
            connection.sock.shutdown(socket.SHUT_WR)
        self.assertLess(self.verified_count(ahead), 10)

    def test_the_newest_login_gets_a_turn_while_clients_give_up(self):
        """The oldest one that is left would be the next to give up."""
        ahead = [login for _ in range(8) for login in self.begin_logins(30)]
        [newest] = self.begin_logins(1)
        ahead.pop().cancel()
        newest.result()
        self.assertGreater(sum(not login.done() for login in ahead), 10)


class PasswordsLongTest(PasswordsCase):
    def test_a_login_passes_the_full_queue_of_another_host(self):
        self.secure_etcd()
        self.add()
        other = self.enterContext(closing(http.client.HTTPSConnection(
            self.nodes[1].endpoint, context=ssl.create_default_context(cafile=self.tls / "public/ca.crt"),
            source_address=("127.0.0.2", 0), timeout=seconds(90))))
        logins = [stub.future(request(name=f"nobody{number}", password="wrong"), timeout=seconds(90))
                  for stub, request in [self.stranger().stub("Authenticate") for _ in range(20)] for number in range(32)]
        wait_until(lambda: any(login.done() and login.code() == Code.UNAVAILABLE for login in logins), "the queue is full")
        other.request("POST", "/v3/auth/authenticate", '{"name":"a.nna","password":"pw"}')
        self.assertEqual(other.getresponse().status, 200)
        self.assertLess(sum(login.done() and login.code() == FAILED[0] for login in logins), 240)

    def test_many_logins_are_bounded_and_hold_up_no_call(self):
        self.secure_etcd(allow_discovery_without_login=None)
        self.add("a.nna", "--connections", 1)
        client = self.stranger()
        token = log_in(client)
        stub, request = client.stub("Authenticate")
        logins = [stub.future(request(name="a.nna", password="pw"), timeout=seconds(90)) for _ in range(200)]
        client.Range(key=b"k", serializable=True, metadata=token)
        self.assertFalse(all(login.done() for login in logins))
        self.assertEqual({login.code() for login in logins}, {Code.OK, Code.UNAVAILABLE})
        client.Range(key=b"k", metadata=log_in(client))
        self.assert_fails(Code.UNAVAILABLE, "limit of 1 connections", self.stranger().Range, key=b"k", metadata=token)

        self.admin("user", "limit", "a.nna", "--requests-per-s", 10)
        began = time.monotonic()
        for _ in range(10):
            client.Range(key=b"k", metadata=token)
        self.assertGreater(time.monotonic() - began, 0.5)

        stranger = self.stranger()
        with self.assertRaises(Error) as caught:
            for _ in range(2000):
                stranger.MemberList()
        self.assertIn("without a login", caught.exception.details())
