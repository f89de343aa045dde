"""TLS, users, rights and the cluster's mode at the port for etcd's clients."""

import socket
import ssl
import subprocess

from access_case import DENIED, AccessCase
from etcd_api import Code, Error
from etcd_case import GROUP, answers
from harness.env import die_with_parent, free_port, seconds, wait_until
from harness.node import command_line
from harness.owners import FORBIDDEN, append_as_owner

PUT, READ = {"request_put": {"key": b"k"}}, {"request_range": {"key": b"k"}}


def can_watch(client):
    stream = client.stream("Watch")
    try:
        answer = stream.ask(create_request={"key": b"k"})
        assert not answer.canceled or DENIED in answer.cancel_reason, answer
        return not answer.canceled
    finally:
        stream.close()


# name: (the rights that it needs, the call)
CALLS = {
    "get": ({"read"}, lambda client: client.Range(key=b"k")),
    "serializable get": ({"read"}, lambda client: client.Range(key=b"k", serializable=True)),
    "watch": ({"read"}, can_watch),
    "hash": ({"read"}, lambda client: client.HashKV()),
    "leases": ({"read"}, lambda client: client.LeaseLeases()),
    "time to live": ({"read"}, lambda client: client.LeaseTimeToLive(ID=1, keys=True)),
    "txn that reads": ({"read"}, lambda client: client.Txn(success=[READ])),
    "put": ({"append"}, lambda client: client.Put(key=b"k")),
    "delete": ({"append"}, lambda client: client.DeleteRange(key=b"other")),
    "grant and revoke": ({"append"}, lambda client: client.LeaseRevoke(ID=client.LeaseGrant(TTL=60).ID)),
    "renew": ({"append"}, lambda client: client.stream("LeaseKeepAlive").ask(ID=1)),
    "put with prev_kv": ({"read", "append"}, lambda client: client.Put(key=b"k", prev_kv=True)),
    "delete with prev_kv": ({"read", "append"}, lambda client: client.DeleteRange(key=b"other", prev_kv=True)),
    "txn that writes": ({"read", "append"}, lambda client: client.Txn(success=[READ, PUT])),
    "txn that hides a write": ({"read", "append"}, lambda client: client.Txn(failure=[{"request_txn": {"failure": [PUT]}}])),
    "status": (set(), lambda client: client.Status()),
    "members": (set(), lambda client: client.MemberList()),
}


class AccessTest(AccessCase):
    def is_allowed(self, call, client):
        try:
            return call(client) is not False
        except Error as error:
            self.assertEqual((error.code(), error.details()), (Code.PERMISSION_DENIED, DENIED))
            return False

    def assert_refused(self, client):
        with self.assertRaises(Error) as caught:
            client.Range(key=b"k")
        self.assertIn(caught.exception.code(), (Code.UNAUTHENTICATED, Code.UNAVAILABLE), caught.exception.details())

    def test_each_call_needs_its_rights(self):
        self.secure_etcd()
        clients = {rights: self.connect(**self.login(self.add_user(rights.replace(",", "-"), rights)))
                   for rights in ("read", "append", "read,append", "trim")}
        for rights, client in clients.items():
            self.assertEqual([name for name, (_, call) in CALLS.items() if self.is_allowed(call, client)],
                             [name for name, (needs, _) in CALLS.items() if needs <= set(rights.split(","))], rights)
            self.assertEqual(self.is_allowed(lambda one: one.Compact(revision=2), client), rights == "trim")
            self.assertEqual(self.is_allowed(lambda one: one.Alarm(action="DEACTIVATE", alarm="NOSPACE"), client), rights == "trim")
        elsewhere = self.connect(**self.login(self.add_user("elsewhere", "admin", group=0)))
        self.assertEqual([name for name, (_, call) in CALLS.items() if self.is_allowed(call, elsewhere)], [])
        self.wait_for_audit(user="elsewhere", outcome="forbidden")

        said = self.run_as(self.tls / "user-read-append", "append", "--group", GROUP, stdin=b"native\n", check=1)
        self.assertIn("only from its owner (etcd)", said)
        leader = self.nodes[self.etcd.wait_for_leader(GROUP)]
        self.assertEqual(append_as_owner(leader, GROUP, b"native", self.tls / "user-read-append"), FORBIDDEN)

    def test_a_watch_ends_with_the_right_to_read(self):
        self.secure_etcd()
        writer = self.connect(**self.login(self.operator))
        for name, change in ("anna", ["revoke", "anna", "--rights", "read", "--on", GROUP]), ("ben", ["remove", "ben"]):
            watch = self.connect(**self.login(self.add_user(name, "read,append"))).watch(key=b"k")
            writer.Put(key=b"k", value=b"public")
            self.assertEqual(watch.events(1)[0].kv.value, b"public")
            self.admin("user", *change)
            writer.Put(key=b"k", value=b"secret")
            try:
                answer = watch.next()
                self.assertEqual((answer.canceled, list(answer.events)), (True, []))
            except Error as error:
                self.assertIn(error.code(), (Code.PERMISSION_DENIED, Code.UNAUTHENTICATED, Code.UNAVAILABLE))

    def test_etcdctl_checks_the_host_and_the_node_checks_the_client(self):
        self.secure_etcd()
        node, user = self.nodes[1], self.add_user("anna", "read,append")
        files = ["--cacert", f"{user}/ca.crt", "--cert", f"{user}/tls.crt", "--key", f"{user}/tls.key"]
        self.assertEqual(self.etcdctl(*files, "put", "k", "v", endpoints=f"https://{node.endpoint}"), "OK\n")
        self.assertIn(f"https://{node.endpoint}", self.etcdctl(*files, "member", "list", endpoints=f"https://{node.endpoint}"))

        self.sluice("tls", "init", "--dir", f"{self.directory}/foreign", check=0)
        for options in ({}, self.login(None), self.login(f"{self.directory}/foreign/user-operator"),
                        self.login(self.certificate("nobody"))):
            self.assert_refused(self.connect(**options))

        context = ssl.create_default_context(cafile=f"{user}/ca.crt")
        context.load_cert_chain(f"{user}/tls.crt", f"{user}/tls.key")
        context.set_alpn_protocols(["http/1.1"])
        with self.assertRaisesRegex(ssl.SSLCertVerificationError, "mismatch"):
            context.wrap_socket(socket.create_connection(("127.0.0.1", node.etcd_port), seconds(20)),
                                server_hostname="other.example")
        with context.wrap_socket(socket.create_connection(("127.0.0.1", node.etcd_port), seconds(20)),
                                 server_hostname="etcd.example") as connection:
            connection.sendall(b"GET /health HTTP/1.1\r\nHost: localhost\r\n\r\n")
            self.assertIn(b" 200 ", connection.recv(1000))

    def test_the_port_follows_the_mode_from_open_to_secure(self):
        self.etcd_cluster(1, open=None)
        node, tls_address = self.nodes[1], f"127.0.0.1:{free_port()}"
        self.assertEqual(node.stop(), 0)
        self.give_certificate(node)
        node.options["listen-client-urls"] += f",https://{tls_address}"
        self.restart(node)
        plain, operator = self.connect(), self.connect(tls_address, **self.login(self.operator))
        plain.Put(key=b"k", value=b"open")
        self.assertEqual(operator.get(b"k"), b"open")

        self.admin("access", "both")
        wait_until(lambda: answers(plain), "anonymous reads")
        plain.Put(key=b"k", value=b"both")
        self.admin("user", "revoke", "anonymous", "--rights", "append", "--on", "all")
        self.assert_fails(Code.PERMISSION_DENIED, DENIED, plain.Put, key=b"k")
        watch = plain.watch(key=b"k")

        self.admin("access", "secure")
        wait_until(lambda: answers(operator), "the operator reads")
        operator.Put(key=b"k", value=b"secure")
        self.assertRaises(Error, watch.next)
        self.assert_refused(plain)
        self.assert_refused(self.connect(tls_address, **self.login(None)))

    def demand_certificates(self):
        """Returns the only node of an open cluster, which runs with --client-cert-auth."""
        self.etcd_cluster(1, open=None)
        node = self.nodes[1]
        self.assertEqual(node.stop(), 0)
        self.give_certificate(node)
        url = f"https://{node.endpoint}"
        node.options.update({"listen-client-urls": url, "advertise-client-urls": url, "client-cert-auth": None})
        node.start()
        self.wait_until_serving(node, **self.login(self.operator))
        return node

    def serves_beyond_loopback(self, node, *options):
        """Stops the node, and tries it with --listen 0.0.0.0, and without its --open. In a network namespace of its own, that is only loopback."""
        alone = ["bwrap", "--dev-bind", "/", "/", "--unshare-net", "--unshare-pid", "--die-with-parent"]
        if subprocess.run([*alone, "true"], capture_output=True).returncode != 0:
            self.skipTest("this user may not make namespaces")
        if node.running():
            self.assertEqual(node.stop(), 0)
        arguments = [node.binary, node.command, *command_line({**node.options, "listen": f"0.0.0.0:{node.port}", "open": []}), *options]
        with subprocess.Popen([*alone, *arguments], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True,
                              preexec_fn=die_with_parent) as process:
            line = ""
            for line in process.stderr:
                if "serves etcd's clients;" in line:
                    process.kill()
                    process.stderr.read()  # It ends when the node is gone, too.
                    return True
        self.assertEqual(process.returncode, 1, line)
        self.assertIn("--open", line)
        return False

    def test_an_open_cluster_can_demand_client_certificates(self):
        node = self.demand_certificates()
        self.assert_refused(self.connect(**self.login(None)))
        self.assertFalse(self.serves_beyond_loopback(node))
        self.assertFalse(self.serves_beyond_loopback(node, "--allow-open-node-port"))
        self.assertTrue(self.serves_beyond_loopback(node, "--open"))

    def test_the_node_port_is_closed_only_in_the_mode_secure(self):
        node = self.demand_certificates()
        self.admin("access", "both")
        self.assertFalse(self.serves_beyond_loopback(node))
        node.start()
        self.wait_until_serving(node, **self.login(self.operator))
        self.admin("access", "secure")
        self.assertTrue(self.serves_beyond_loopback(node))
