"""The rules that hold at every port of a node. Each test is a row of the table in tools/listeners/README.md."""

import contextlib
import itertools
import json
import os
import re
import select
import shutil
import ssl
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.env import BINARY, seconds, wait_until
from harness.owners import FORBIDDEN, append_as_owner
from ports import ALL, GROUP, LISTENERS, PROTOCOLS, EtcdPort, ForwardingPort, KafkaPort, MetricsPort, PortCase, RedisPort, SentinelPort

LIMIT = 16
FURTHER = SentinelPort, ForwardingPort  # the other ports of a node with Redis


def replace(path, text):
    Path(f"{path}.new").write_text(text)
    os.replace(f"{path}.new", path)


def whole_log(node):
    return Path(node.log_path).read_text()


def is_closed(connection):
    with contextlib.suppress(ConnectionError):
        while select.select([connection], [], [], 0)[0]:
            if not connection.recv(4096):
                return True
        return False
    return True


class CertificatesTest(PortCase):
    def test_a_revoked_or_expired_certificate_opens_no_connection(self):
        self.refuses_revoked_and_expired(self.certificate("anna"), (*PROTOCOLS, SentinelPort))

    def test_a_revoked_or_expired_node_forwards_no_client(self):
        self.refuses_revoked_and_expired(self.tls / ForwardingPort.holder, [ForwardingPort])

    def test_a_user_at_the_forwarding_port_is_refused_with_a_reason(self):
        port = self.port(ForwardingPort, has_tls=True)
        port.connect(self.client_tls(self.tls / port.holder))
        self.assertIsNone(port.attempt(self.client_tls(self.operator)))
        port.node.wait_for_log("only a node may use the forwarding port")

    def refuses_revoked_and_expired(self, revoked, kinds):
        valid, expired = (shutil.copytree(revoked, Path(self.directory, name)) for name in ("valid", "expired"))
        self.sign_again(valid, "20900101000000Z")  # So only the end makes the difference.
        self.sign_again(expired, "20200102000000Z")
        trusted, crl = self.tls / "node-1/ca.crt", self.revocation(revoked)
        authorities = trusted.read_text()

        def row(kind):
            replace(trusted, authorities)
            port = self.port(kind, has_tls=True)
            self.admin("user", "add", "anna", "--rights", "read", "--on", "all")
            port.connect(self.client_tls(revoked))
            port.connect(self.client_tls(valid))
            self.assertIsNone(port.attempt(self.client_tls(expired)))

            replace(trusted, trusted.read_text() + crl)
            self.wait_for_audit(event="certificates")
            self.assertIsNone(port.attempt(self.client_tls(revoked)))
            port.connect(self.client_tls(valid))
            if kind in (*LISTENERS, *FURTHER):
                port.node.wait_for_log("its TLS handshake failed")
            if kind in (RedisPort, *FURTHER):
                port.node.wait_for_log("certificate revoked")

        self.for_each(kinds, row)

    def test_redis_keeps_taking_the_files_of_another_authority(self):
        """Its clients are no users of the cluster, so their certificates need no name of Sluice."""
        place = Path(self.directory, "own")
        place.mkdir()

        def issue(name, issuer, *extensions):
            signer = ["-CA", place / f"{issuer}.crt", "-CAkey", place / f"{issuer}.key"] if issuer else []
            self.openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc", "-subj", f"/CN={name}",
                         "-keyout", place / f"{name}.key", "-out", place / f"{name}.crt", *signer,
                         *(word for extension in extensions for word in ("-addext", extension)))
            return (place / f"{name}.crt").read_text()

        root, middle = issue("root", None), issue("middle", "root")
        issue("tls", "middle", "subjectAltName=IP:127.0.0.1", "basicConstraints=CA:FALSE")
        (place / "ca.crt").write_text(root + middle)
        client, operator = self.client_tls(place), self.client_tls(self.operator)
        for context in client, operator:
            context.load_verify_locations(cadata=root)  # The node must send the certificate between.
        client.maximum_version = ssl.TLSVersion.TLSv1_2
        port = self.port(RedisPort, start=False)
        port.node.options.update({"redis-tls-dir": place, "redis-tls-verify-clients": None})
        port.node.start()
        port.connect(client)
        self.assertIsNone(port.attempt(operator))

        # A node refuses such a block.
        marked = self.openssl("x509", "-in", place / "root.crt", "-addtrust", "clientAuth") + middle
        replace(place / "ca.crt", marked)
        for _ in range(5):
            port.connect(client)
        port.node.wait_for_log("the old certificate")
        self.assertEqual(port.node.stop(), 0)
        self.assertIn(b"TRUSTED CERTIFICATE", self.sluice(*port.node.arguments()[1:], check=2).stderr)

        both = root + middle + (self.tls / "public/ca.crt").read_text()
        replace(place / "ca.crt", both)
        port.node.start()
        port.connect(operator)
        self.assertEqual(port.node.stop(), 0)
        crl = self.revocation(self.operator)
        replace(place / "ca.crt", both + crl.replace("\n", "\n!", 1))
        self.assertIn(b"damaged X509 CRL", self.sluice(*port.node.arguments()[1:], check=2).stderr)
        replace(place / "ca.crt", both + crl)
        port.node.start()
        port.connect(client)
        self.assertIsNone(port.attempt(operator))
        wait_until(lambda: "certificate revoked" in whole_log(port.node), "the node names the reason")

    def test_redis_warns_once_of_a_damaged_key_and_takes_repaired_files_at_once(self):
        port = self.port(RedisPort, start=False)
        self.sluice("tls", "node", 1, "--dir", self.tls, "--host", "127.0.0.1", check=0)
        place = Path(shutil.copytree(self.tls / "node-1", Path(self.directory, "redis-tls")))
        port.node.options.update({"redis-tls-dir": place, "redis-tls-verify-clients": None})
        port.node.start()
        operator, key = self.client_tls(self.operator), (place / "tls.key").read_text()
        port.connect(operator)
        replace(place / "tls.key", "damaged")
        for _ in range(5):
            port.connect(operator)
        port.node.wait_for_log("the old certificate")
        replace(place / "ca.crt", (place / "ca.crt").read_text() + self.revocation(self.operator))
        replace(place / "tls.key", key)
        self.assertIsNone(port.attempt(operator))
        self.assertEqual(whole_log(port.node).count("the old certificate"), 1)

    def test_etcd_import_takes_the_fitting_key_and_refuses_a_revoked_node(self):
        def row(kind):
            port = self.port(kind, has_tls=True)
            port.connect(self.client_tls(self.operator))
            trusted, keys = Path(self.directory, "trusted"), Path(self.directory, "keys")
            keys.write_text("".join(Path(each, "tls.key").read_text() for each in (self.certificate("anna"), self.operator)))
            words = ("etcd", "import", "--abort", "--to", f"https://{port.address}", "--cacert", trusted,
                     "--cert", f"{self.operator}/tls.crt", "--key", keys)
            trusted.write_text((self.tls / "public/ca.crt").read_text())
            self.sluice(*words, check=0)
            self.openssl("pkey", "-in", f"{self.operator}/tls.key", "-aes128", "-passout", "pass:secret", "-out", f"{keys}.locked")
            # Without a terminal, OpenSSL reads the passphrase from the standard input.
            subprocess.run([BINARY, *words[:-1], f"{keys}.locked"], input=b"secret\n", start_new_session=True, timeout=seconds(30),
                           check=True)
            trusted.write_text(trusted.read_text() + self.revocation(self.tls / "node-1"))
            self.assertIn(b"certificate revoked", self.sluice(*words, check=1).stderr)

        self.for_each([EtcdPort], row)


class ConnectionLimitTest(PortCase):
    def test_at_the_limit_a_new_client_is_refused_until_another_one_leaves(self):
        def row(kind):
            port = self.port(kind, limit=LIMIT)
            clients = [port.connect() for _ in range(LIMIT)]
            self.assertIsNone(port.attempt())
            self.assertTrue(all(map(port.serves_again, clients)))
            if kind in (*LISTENERS, *FURTHER):
                port.node.wait_for_log(port.limit_option)
            else:
                self.assertIn(port.limit_option, port.tool("read", "--timeout-ms", 1000, check=1).stderr.decode())
            clients.pop().close()
            port.connect()

        self.for_each((*PROTOCOLS, *FURTHER), row)

    def test_silent_connections_give_way_to_a_user(self):
        def row(kind):
            port = self.port(kind, has_tls=True, limit=LIMIT)
            tls = None if kind is MetricsPort else self.client_tls(self.tls / port.holder)
            earlier = port.connect(tls)
            silent = [port.dial() for _ in range(100)]
            wait_until(lambda: is_closed(silent[0]), "the oldest one is closed")
            port.connect(tls)
            self.assertLess(sum(not is_closed(connection) for connection in silent), 50)
            if kind is not MetricsPort:  # There the oldest connection of any kind gives way.
                self.assertTrue(port.serves_again(earlier))

        self.for_each((*ALL, *FURTHER), row)


class GroupTest(PortCase):
    def leaves_alone(self, kind, cluster, reason):
        """The node of `cluster` has stopped, and group 1 is in use. Afterwards it runs without a listener."""
        node = cluster.nodes[1]
        plain = dict(node.options)
        port = self.port(kind, start=False, cluster=cluster)
        node.spawn()
        if kind is KafkaPort:  # It has no option for its group, and always creates one.
            wait_until(lambda: re.search(rf"group {GROUP + 1} has the topics", whole_log(node)), "it has a new group", 60)
            self.assertEqual(node.stop(), 0)
        else:
            self.assertEqual(node.process.wait(seconds(60)), 1)
            self.assertRegex(node.log(), f"group {GROUP} {reason}.*{port.group_option}")
        node.command, node.options = "serve", plain
        return port

    def used_cluster(self, *command, stdin=b"", **options):
        cluster = self.cluster(1, segment_bytes=12 << 20, batch_bytes_max=2 << 20, **options)
        self.run_as(None, *command, stdin=stdin)
        self.assertEqual(cluster.nodes[1].stop(), 0)
        cluster.nodes[1].options.pop("groups", None)
        return cluster

    def test_a_group_with_other_data_is_left_alone(self):
        def row(kind):
            cluster = self.used_cluster("append", "--group", GROUP, stdin=b"mine\n", groups=2)
            self.leaves_alone(kind, cluster, "has other data").node.start()
            self.assertEqual(self.run_as(None, "read", "--group", GROUP, "--level", "linearizable"), "mine\n")

        self.for_each(LISTENERS, row)

    def test_the_empty_offsets_group_of_consumers_is_left_alone(self):
        def row(kind):
            cluster = self.used_cluster("consumer", "init")
            self.leaves_alone(kind, cluster, "holds the offsets of consumers").node.start()
            self.run_as(None, "append", stdin=b"entry\n")
            self.assertIn("entry\n", self.run_as(None, "read", "--consumer", "reader"))

        self.for_each(LISTENERS, row)

    def test_the_group_of_another_listener_is_left_alone(self):
        def row(kind):
            cluster = self.cluster(1, start=False, segment_bytes=12 << 20, batch_bytes_max=2 << 20)
            plain = dict(cluster.nodes[1].options)
            owner = self.port(KafkaPort if kind is RedisPort else RedisPort, cluster=cluster)
            owner.connect()
            self.assertEqual(owner.node.stop(), 0)
            options, owner.node.options = owner.node.options, plain
            self.leaves_alone(kind, cluster, "(belongs to another service|has other data)")
            owner.node.command, owner.node.options = owner.command, options
            owner.node.start()
            owner.connect()

        self.for_each(LISTENERS, row)

    def test_the_own_port_keeps_users_out_of_the_group_of_a_listener(self):
        anna = self.certificate("anna")

        def row(kind):
            port = self.port(kind, has_tls=True)
            port.connect(self.client_tls(self.operator))
            self.admin("user", "add", "anna", "--rights", "read,append", "--on", "all")
            self.run_as(anna, "append", stdin=b"entry\n")
            self.assertIn("only from its owner", self.run_as(anna, "append", "--group", GROUP, stdin=b"entry\n", check=1))
            self.assertEqual(append_as_owner(port.node, GROUP, b"entry", anna), FORBIDDEN)

        self.for_each(LISTENERS, row)


class StopTest(PortCase):
    def test_a_stop_under_load_is_clean_and_loses_no_acknowledged_write(self):
        def row(kind):
            port = self.port(kind, start=False)
            port.node.options["log-format"] = "json"
            port.node.start()
            connections, acknowledged = [port.connect() for _ in range(4)], []
            port.prepare_writes()

            def load(connection):
                with contextlib.suppress(ConnectionError):
                    for number in itertools.count():
                        value = b"<%d-%d>" % (connections.index(connection), number)
                        if port.write(connection, value):
                            acknowledged.append(value)
                        if not port.node.running():
                            return

            with ThreadPoolExecutor(len(connections)) as threads:
                loads = [threads.submit(load, connection) for connection in connections]
                try:
                    wait_until(lambda: len(acknowledged) >= 100, "the load runs", 60)
                    self.assertEqual(port.node.stop(), 0)
                finally:
                    port.node.process.kill()
                for each in loads:
                    each.result()
            lines = [json.loads(line) for line in whole_log(port.node).splitlines() if line.startswith("{")]
            self.assertIn("stopped", [line.get("event") for line in lines])
            self.assertEqual([line for line in lines if line["level"] == "error"], [])
            wait_until(lambda: all(map(is_closed, connections)), "the connections are closed")

            port.node.start()
            connection = port.connect()
            if port.stored:
                self.assertEqual(set(acknowledged) - set(re.findall(rb"<\d+-\d+>", port.stored(connection))), set())

        self.for_each((*ALL, ForwardingPort), row)
