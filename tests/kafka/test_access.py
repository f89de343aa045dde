"""TLS, SASL, rights, limits and the audit log at the Kafka port, with kcat and kafka-python."""

import base64
import json
import os
import re
import socket
import ssl
import subprocess
import time
import unittest
from pathlib import Path
from unittest import mock

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer
from kafka.admin import NewTopic
from kafka.errors import TopicAuthorizationFailedError
from kafka.protocol.admin import ApiVersionRequest, CreateTopicsRequest, SaslAuthenticateRequest, SaslHandShakeRequest

from harness.env import die_with_parent, free_port, seconds, wait_until
from harness.owners import FORBIDDEN, append_as_owner
from harness.secure_case import SecureCase
from kafka_case import KafkaCase
from raw_client import RawClient, batch, records

PASSWORD = "correct horse"
TOPIC_FORBIDDEN, UNSUPPORTED_MECHANISM, ILLEGAL_STATE, LOGIN_FAILED = 29, 33, 34, 58


class AccessCase(KafkaCase, SecureCase):
    def secure_node(self, **options):
        """One node with the topics `orders` and `wages`. The user anna may read and append to `orders`."""
        self.sluice("tls", "node", 1, "--dir", self.tls, "--host", "localhost", check=0)
        port = free_port()
        self.nodes = self.secure_cluster(segment_bytes=12 << 20, shards=4, kafka=f"127.0.0.1:{port}",
                                         kafka_advertise=f"localhost:{port}", **options).nodes
        self.node = self.nodes[1]
        self.node.kafka_port = port
        self.authority = str(self.tls / "public/ca.crt")
        self.state_group = int(wait_until(lambda: re.search(r"group (\d+) has the topics", self.node.log()),
                                          "the listener has its state")[1])
        self.wait_until_ready(self.node)
        for topic in "orders", "wages":
            self.admin("topic", "create", topic)
        self.orders = json.loads(self.admin("topic", "describe", "orders", "--json"))["partitions"][0]["group"]
        self.admin("user", "add", "anna", "--new-password-file", self.password_file(PASSWORD),
                   "--rights", "read,append", "--on", self.orders)
        wait_until(lambda: self.raw("operator").find("wages", -1)[0] == 0, "the partitions have a leader")

    @property
    def bootstrap(self):
        return f"localhost:{self.node.kafka_port}"

    def raw(self, user=None, tls=True):
        """A connection, with the certificate of `user` if there is one."""
        client = self.connect(self.node)
        if tls:
            context = ssl.create_default_context(cafile=self.authority)
            if user:
                context.load_cert_chain(self.tls / f"user-{user}/tls.crt", self.tls / f"user-{user}/tls.key")
            client.input.close()
            client.socket = context.wrap_socket(client.socket, server_hostname="localhost")
            client.input = client.socket.makefile("rb")
        if user:  # As real clients do. A connection without a first request is closed after 30 s.
            client.ask(ApiVersionRequest[0]())
        return client

    def plain_login(self, client, token=f"\0anna\0{PASSWORD}"):
        self.assertEqual(client.ask(SaslHandShakeRequest[1]("PLAIN")).error_code, 0)
        return client.ask(SaslAuthenticateRequest[0](token.encode()))

    def anna(self):
        client = self.raw()
        self.assertEqual(self.plain_login(client).error_code, 0)
        return client

    def assert_closed(self, client: RawClient):
        with self.assertRaises(OSError):
            client.metadata([])

    def sasl(self, mechanism, password=PASSWORD, protocol="SASL_SSL"):
        """Options of kcat."""
        values = {"security.protocol": protocol, "ssl.ca.location": self.authority, "sasl.mechanism": mechanism,
                  "ssl.endpoint.identification.algorithm": "https", "broker.address.family": "v4",
                  "sasl.username": "anna", "sasl.password": password}
        return [word for item in values.items() for word in ("-X", "=".join(item))]

    def python_options(self, mechanism):
        return {"bootstrap_servers": self.bootstrap, "api_version": (2, 1), "security_protocol": "SASL_SSL",
                "ssl_cafile": self.authority, "sasl_mechanism": mechanism, "sasl_plain_username": "anna",
                "sasl_plain_password": PASSWORD,
                "api_version_auto_timeout_ms": seconds(30_000)}  # by default, TLS and the login get 2 s


class AccessTest(AccessCase):
    def test_kcat_and_kafka_python_log_in_with_both_mechanisms(self):
        self.secure_node()
        large = "x" * 300_000
        self.kcat("-P", "-t", "orders", *self.sasl("SCRAM-SHA-256"), "-X", "enable.idempotence=true",
                  stdin=f"one\n{large}\n".encode())
        producer = KafkaProducer(**self.python_options("PLAIN"))
        self.addCleanup(producer.close)
        producer.send("orders", b"two").get(seconds(30))
        self.assertEqual(self.consume("orders", *self.sasl("PLAIN")), ["one", large, "two"])
        self.admin("user", "grant", "anna", "--rights", "read", "--on-consumer-groups", "billing")
        consumer = KafkaConsumer("orders", group_id="billing", auto_offset_reset="earliest", fetch_max_wait_ms=10,
                                 consumer_timeout_ms=seconds(30_000), **self.python_options("SCRAM-SHA-256"))
        self.addCleanup(consumer.close)
        self.assertEqual([next(consumer).value.decode() for _ in range(3)], ["one", large, "two"])
        consumer.commit()
        self.wait_for_audit(event="login", user="anna", outcome="ok", detail="at a listener, by password")

    def test_strangers_get_nothing_and_hear_why(self):
        self.secure_node()
        for client in self.raw(), self.raw(tls=False):
            self.assert_closed(client)
        for token in "\0anna\0wrong", f"\0nobody\0{PASSWORD}", f"operator\0anna\0{PASSWORD}", "", "\0anna":
            client = self.raw()
            answer = self.plain_login(client, token)
            self.assertEqual((answer.error_code, answer.error_message), (LOGIN_FAILED, "the user or the password is wrong"))
            self.assert_closed(client)
        self.wait_for_audit(event="login", user="anna", outcome="forbidden")
        self.assertIn("needs TLS", self.plain_login(self.raw(tls=False)).error_message)
        answer = self.raw().ask(SaslHandShakeRequest[1]("GSSAPI"))
        self.assertEqual((answer.error_code, answer.enabled_mechanisms), (UNSUPPORTED_MECHANISM, ["SCRAM-SHA-256", "PLAIN", "SCRAM-SHA-512"]))
        self.assertEqual(self.raw().ask(SaslAuthenticateRequest[0](b"")).error_code, ILLEGAL_STATE)
        self.assertEqual(self.anna().ask(SaslHandShakeRequest[1]("PLAIN")).error_code, ILLEGAL_STATE)
        unfinished = self.raw("operator")
        unfinished.ask(SaslHandShakeRequest[1]("PLAIN"))
        self.assert_closed(unfinished)
        self.assertEqual(self.anna().produce("orders", batch([b"secret"])).error, 0)
        # kcat must not give up by itself: it then calls exit() while its threads still run, and can crash.
        errors = Path(self.directory, "kcat.log")
        with errors.open("wb") as log:
            stranger = subprocess.Popen(["kcat", "-b", self.bootstrap, "-u", "-E", "-m", "600", "-C", "-t", "orders",
                                         *self.sasl("SCRAM-SHA-256", "wrong")],
                                        stdout=subprocess.PIPE, stderr=log, preexec_fn=die_with_parent)
        try:
            wait_until(lambda: b"the user or the password is wrong" in errors.read_bytes(), "kcat shows the reason", 60)
        finally:
            stranger.kill()
            output, _ = stranger.communicate()
        self.assertEqual(output, b"")

    def test_the_password_of_a_client_that_has_gone_is_not_verified(self):
        self.secure_node()
        clients = []
        for _ in range(50):
            clients.append(self.raw())
            clients[-1].ask(SaslHandShakeRequest[1]("PLAIN"))
        ahead, gone = clients[:30], clients[30:]
        for client in ahead:
            client.send(SaslAuthenticateRequest[0](f"\0anna\0{PASSWORD}".encode()))
        for client in gone:
            client.send(SaslAuthenticateRequest[0](b"\0gone\0pw"))
            client.socket.shutdown(socket.SHUT_WR)
        self.assertEqual({client.receive().error_code for client in ahead}, {0})
        self.assertEqual(self.plain_login(self.raw(), "\0last\0pw").error_code, LOGIN_FAILED)
        self.wait_for_audit(event="login", user="last")
        self.assertLess(len(self.audit(event="login", user="gone")), 10)

    def test_guesses_are_limited_but_an_old_password_locks_out_nobody(self) -> None:
        self.secure_node()
        for _ in range(30):
            self.assertEqual(self.plain_login(self.raw(), "\0anna\0old").error_code, LOGIN_FAILED)
        self.anna()

        def plain() -> int:
            return self.plain_login(self.raw(), f"\0anna\0{time.time_ns()}").error_code

        def scram() -> int:
            client = self.raw()
            client.ask(SaslHandShakeRequest[1]("SCRAM-SHA-256"))
            nonce = client.ask(SaslAuthenticateRequest[0](b"n,,n=nobody,r=abc")).sasl_auth_bytes.split(b",")[0]
            return client.ask(SaslAuthenticateRequest[0](b"c=biws," + nonce + b",p=" + base64.b64encode(bytes(32)))).error_code

        for user, guess in ("anna", plain), ("nobody", scram):
            with self.assertRaises(OSError, msg="the node closes the connection, so that Java's client tries again"):
                for _ in range(200):
                    self.assertEqual(guess(), LOGIN_FAILED)
            self.wait_for_audit(event="login", user=user, outcome="overloaded")
            self.assertGreaterEqual(len(self.audit(event="login", user=user, outcome="forbidden")), 20)
        # Without -E, kcat ends at the first closed connection, while its library would try again.
        self.kcat("-P", "-E", "-t", "orders", *self.sasl("SCRAM-SHA-256"), stdin=b"it tries again\n")

    def test_sha_512_takes_no_wrong_proof_and_tells_no_names(self):
        self.secure_node()
        refusals = set()
        for user in "anna", "operator", "nobody":
            for proof in bytes(64), bytes(32):
                client = self.raw()
                self.assertEqual(client.ask(SaslHandShakeRequest[1]("SCRAM-SHA-512")).error_code, 0)
                nonce = client.ask(SaslAuthenticateRequest[0](f"n,,n={user},r=abc".encode())).sasl_auth_bytes.split(b",")[0]
                answer = client.ask(SaslAuthenticateRequest[0](b"c=biws," + nonce + b",p=" + base64.b64encode(proof)))
                refusals.add((answer.error_code, answer.error_message))
                self.assert_closed(client)
        (code, text), = refusals
        self.assertEqual((code, "'sluice user password'" in text), (LOGIN_FAILED, True))
        self.assertIn("protocol version", self.openssl("s_client", "-connect", self.bootstrap, "-4", "-tls1_2", check=False))

    def test_tls_1_2_is_an_option_of_this_port_alone(self):
        self.secure_node(kafka_tls_min_version="1.2")
        settings = Path(self.directory, "openssl.cnf")
        settings.write_text("openssl_conf = a\n[a]\nssl_conf = b\n[b]\nsystem_default = c\n[c]\nMaxProtocol = TLSv1.2\n")
        large = "x" * 300_000
        with mock.patch.dict(os.environ, OPENSSL_CONF=str(settings)):
            self.kcat("-P", "-t", "orders", *self.sasl("SCRAM-SHA-512"), stdin=f"one\n{large}\n".encode())
        self.wait_for_audit(event="login", user="anna", outcome="ok", detail="at a listener, by password, with TLS 1.2")
        context = ssl.create_default_context(cafile=self.authority)
        context.maximum_version = ssl.TLSVersion.TLSv1_2
        context.load_cert_chain(f"{self.operator}/tls.crt", f"{self.operator}/tls.key")
        consumer = KafkaConsumer("orders", bootstrap_servers=self.bootstrap, api_version=(2, 1), security_protocol="SSL",
                                 ssl_context=context, auto_offset_reset="earliest", consumer_timeout_ms=seconds(30_000))
        self.addCleanup(consumer.close)
        self.assertEqual([next(consumer).value.decode() for _ in range(2)], ["one", large])
        self.wait_for_audit(event="login", user="operator", outcome="ok", detail="at a listener, by certificate, with TLS 1.2")
        self.assertEqual(self.anna().socket.version(), "TLSv1.3")
        connect = "s_client", "-4", "-connect"
        self.assertIn("ECDHE-ECDSA-AES128-GCM-SHA256", self.openssl(*connect, self.bootstrap, "-tls1_2"))
        self.assertIn("handshake failure", self.openssl(*connect, self.bootstrap, "-tls1_2", "-cipher", "ECDHE+AES:!AESGCM", check=False))
        self.assertIn("protocol version", self.openssl(*connect, self.bootstrap, "-tls1_1", "-cipher", "ALL:@SECLEVEL=0", check=False))
        self.assertIn("protocol version", self.openssl(*connect, self.node.address, "-tls1_2", check=False))

    def test_rights_count_on_open_connections_and_the_audit_log_has_the_acts(self):
        self.secure_node()
        anna = self.anna()
        self.assertEqual(anna.produce("orders", batch([b"mine"])).error, 0)
        self.assertEqual([topic[1] for topic in anna.metadata().topics], ["orders"])
        self.assertEqual(anna.produce("wages", batch([b"more"])).error, TOPIC_FORBIDDEN)
        self.assertEqual(anna.fetch("wages", 0).error, TOPIC_FORBIDDEN)
        self.assertEqual(anna.find("wages", -1)[0], TOPIC_FORBIDDEN)
        for event in "kafka_produce", "kafka_fetch", "kafka_list_offsets":
            line = self.wait_for_audit(event=event, user="anna", outcome="forbidden", detail="wages")
            self.assertRegex(line["address"], r"^127\.0\.0\.1:\d+$")

        admin = KafkaAdminClient(**self.python_options("SCRAM-SHA-256"))
        self.addCleanup(admin.close)
        self.assertRaises(TopicAuthorizationFailedError, admin.create_topics, [NewTopic("more", 1, 1)])
        self.assertRaises(TopicAuthorizationFailedError, admin.delete_topics, ["orders"])
        self.wait_for_audit(event="kafka_delete_topic", user="anna", outcome="forbidden")
        self.admin("user", "revoke", "anna", "--rights", "append", "--on", self.orders)
        self.assertEqual(anna.produce("orders", batch([b"late"])).error, TOPIC_FORBIDDEN)
        self.assertEqual([value for _, value in records(anna.fetch("orders", 0))], [b"mine"])
        self.admin("user", "grant", "anna", "--rights", "admin", "--on", "all")
        admin.delete_topics(["wages"])
        self.wait_for_audit(event="kafka_delete_topic", user="anna", outcome="ok", detail="wages")
        self.admin("user", "remove", "anna")
        self.assertIsNone(anna.receive_frame())  # without a further request

    def test_only_an_admin_appends_to_the_state_group(self):
        self.secure_node()
        writer = self.certificate("writer")
        self.admin("user", "add", "writer", "--rights", "read,append", "--on", "all")
        state = self.state_group
        for group in 0, self.orders:
            self.run_as(writer, "append", "--group", group, stdin=b"fine\n")
        pipe = self.clusters[-1].pipe("--tls-dir", writer)
        reserved = pipe.ask({"op": "epoch", "group": 0, "producer": 2**48 - 1, "epoch": 9, "fence": True})
        self.assertEqual(reserved["code"], "forbidden", reserved)
        # Without the mark's sequence, the id is like any other.
        fence = {"op": "epoch", "group": self.orders, "producer": 2**48 - 1, "fence": True}
        self.assertTrue(pipe.ask({**fence, "epoch": 1})["ok"])
        self.run_as(writer, "append", "--group", self.orders, stdin=b"still fine\n")
        self.assertEqual(pipe.ask({**fence, "epoch": 2, "first": 2**63})["code"], "forbidden")
        self.assertEqual(self.node.stop(), 0)
        del self.node.options["kafka"], self.node.options["kafka-advertise"]
        self.node.start()  # the rule does not depend on a listener
        self.assertEqual(append_as_owner(self.node, state, b"x", writer), FORBIDDEN)
        self.wait_for_audit(event="append", user="writer", group=state, outcome="forbidden")


class AccessLongTest(AccessCase):
    def test_limits_of_a_user(self):
        self.secure_node()
        self.admin("user", "limit", "anna", "--bytes-per-s", "1MiB", "--connections", 1)
        anna = self.anna()
        began = time.monotonic()
        for _ in range(4):
            self.assertEqual(anna.produce("orders", batch([bytes(256 << 10)])).error, 0)
        self.assertGreater(time.monotonic() - began, 0.6)  # three batches, less the burst
        self.assert_closed(self.anna())
        self.wait_for_audit(event="login", user="anna", outcome="overloaded")
        anna.close()
        wait_until(lambda: self.is_served(self.anna()), "the connection has made way")

    def is_served(self, client):
        try:
            return bool(client.metadata([]).brokers)
        except OSError:
            return False

    def test_the_listener_follows_the_mode(self):
        self.secure_node(open=None)
        self.admin("access", "both")
        stranger = self.raw(tls=False)
        self.admin("user", "grant", "anonymous", "--rights", "append", "--on", self.orders)
        self.assertEqual(stranger.produce("orders", batch([b"anonymous"])).error, 0)
        status = json.loads(self.admin("status", "--json").splitlines()[0])
        self.assertIn("127.0.0.1", json.dumps(status[0]["access"]))
        self.assertEqual(self.consume("orders", *self.sasl("SCRAM-SHA-256", protocol="SASL_PLAINTEXT")), ["anonymous"])
        self.assertIn("clear text needs TLS", self.plain_login(self.raw(tls=False)).error_message)
        self.admin("access", "secure")
        self.assert_closed(stranger)
        self.admin("access", "open", "--forget-users")
        self.assertEqual(self.raw(tls=False).produce("wages", batch([b"open"])).error, 0)
        self.assertIn("connect without a login", self.plain_login(self.raw()).error_message)
        self.assertEqual(self.create(self.raw(tls=False), "while-open"), 0)
        self.admin("access", "both")
        self.admin("access", "secure")
        self.assertEqual(self.create(self.raw("operator"), "while-secure"), 0)  # the listener's own client has TLS again

    @staticmethod
    def create(client, topic):
        return client.ask(CreateTopicsRequest[2]([(topic, 1, -1, [], [])], 30_000, False)).topic_errors[0][1]


class HostsTest(SecureCase):
    def test_a_certificate_has_its_hosts_and_keeps_them(self):
        def has(option, host, is_valid=True):
            self.openssl("verify", "-x509_strict", "-CAfile", self.tls / "public/ca.crt", option, host,
                         self.tls / "node-1/tls.crt", check=is_valid)

        self.sluice("tls", "node", 1, "--dir", self.tls, "--host", "*.example.org,10.0.0.1", "--host", "::1", check=0)
        self.sluice("tls", "renew", "--dir", self.tls, check=0)
        self.assertIn(b"*.example.org,10.0.0.1,::1", self.sluice("tls", "node", 1, "--dir", self.tls, check=0).stdout)
        has("-verify_hostname", "kafka.example.org")
        has("-verify_ip", "10.0.0.1")
        has("-verify_ip", "::1")
        has("-verify_hostname", "example.com", is_valid=False)
        for wrong in "host:9092", "a..b", "10.0.0.256", "URI:sluice://0/node/1", "*":
            self.assertIn(b"--host", self.sluice("tls", "node", 1, "--dir", self.tls, "--host", wrong, check=2).stderr)
        self.sluice("tls", "user", "anna", "--dir", self.tls, "--host", "localhost", check=2)


if __name__ == "__main__":
    unittest.main()
