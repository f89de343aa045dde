"""Certificates, judged by the program openssl and by Python's ssl; connections that never log in."""

import collections
import contextlib
import json
import os
import shutil
import socket
import ssl
import sys
import unittest
from pathlib import Path

from harness.env import TIME_FACTOR, allow_open_files, seconds, wait_until
from harness.load import Load
from harness.secure_case import SecureCase

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "wire"))
from foreign.client import Connection  # noqa: E402
from foreign.encodings import KINDS, cluster_id, decode_frame, encode_frame  # noqa: E402
from foreign.login import Login  # noqa: E402


class CertificateTest(SecureCase):
    def signed_by_openssl(self, uri: str, days: int = 30, authority: Path | None = None) -> Path:
        """A --tls-dir that trusts the cluster."""
        place = Path(self.directory, f"own{len(os.listdir(self.directory))}")
        shutil.copytree(self.tls / "public", place)
        self.openssl("req", "-new", "-newkey", "ed25519", "-nodes", "-subj", "/CN=operator", "-addext",
                     f"subjectAltName=URI:{uri}", "-keyout", place / "tls.key", "-out", place / "request")
        self.openssl("x509", "-req", "-in", place / "request", "-copy_extensions", "copy", "-days", days,
                     "-CA", (authority or self.tls) / "authority.pem", "-out", place / "tls.crt")
        return place

    def prefix(self) -> str:
        return "sluice://" + json.loads(self.admin("status", "--json"))[0]["access"]["origin"]

    def test_openssl_accepts_the_certificates_and_speaks_only_tls_1_3(self) -> None:
        address = self.secure_cluster().addresses()[0]
        trust = ("-CAfile", self.tls / "public/ca.crt")
        for holder, purpose, is_valid in (("node-1", "sslserver", True), ("node-1", "sslclient", True),
                                          ("user-operator", "sslclient", True), ("user-operator", "sslserver", False)):
            self.openssl("verify", "-x509_strict", "-purpose", purpose, *trust, self.tls / holder / "tls.crt",
                         check=is_valid)
        self.assertIn("TLSv1.3", self.openssl("s_client", "-connect", address, "-verify_return_error", *trust))
        self.assertIn("protocol version", self.openssl("s_client", "-connect", address, "-tls1_2", check=False))
        for secret in ("authority.pem", "node-1/tls.key"):
            self.assertEqual((self.tls / secret).stat().st_mode & 0o777, 0o600)
        self.assertIn(b"already", self.sluice("tls", "init", "--dir", self.tls, check=1).stderr)

    def test_wrong_certificates_are_refused(self) -> None:
        cluster = self.secure_cluster()
        node, other = cluster.nodes[1], Path(self.directory, "other")
        self.sluice("tls", "init", "--dir", other, check=0)
        uri = self.prefix() + "/user/operator"
        self.run_as(self.signed_by_openssl(uri), "user", "list")
        for why, place in {
            "certificate has expired": self.signed_by_openssl(uri, days=0),
            "unable to get local issuer certificate": self.signed_by_openssl(uri, authority=other),
            "it is of another cluster": self.signed_by_openssl("sluice://0123456789abcdef/user/operator"),
            "it names no node or user": self.signed_by_openssl(f"{uri},URI:{self.prefix()}/node/1"),
        }.items():
            with self.subTest(why):
                wait_until(lambda: "USER" not in self.run_as(place, "user", "list", check=None), "it is invalid")
                self.assertRaises(OSError, Connection, node.address, 0, cluster.name, Login(place))
                self.wait_for_audit(event="login", detail=f"TLS failed: its certificate is refused: {why}")
        self.assertIn("TLS failed", self.run_as(other / "user-operator", "read", check=1))

        as_node = encode_frame(KINDS["Hello"], {"role": 1, "cluster": cluster_id(cluster.name)})
        for wrap in (Login(self.operator).wrap, Login(self.tls / "public").wrap, lambda plain: plain):
            with wrap(socket.create_connection(("127.0.0.1", node.port), seconds(20))) as connection:
                connection.sendall(as_node)
                reply = decode_frame(connection.recv(4096))[1]
                self.assertIn("a node's certificate", reply["message"])
                self.assertEqual(reply["cluster_name"], "")
        node.kill()
        for place, why in ((self.operator, b"no certificate of a node"), (other / "node-1", b"another cluster"),
                           ([], b"start this one with --tls-dir")):
            node.options["tls-dir"] = place
            self.assertIn(why, self.sluice(*node.arguments()[1:], check=1).stderr)

    def test_health_names_a_certificate_that_does_not_load(self) -> None:
        self.secure_cluster()
        self.admin("health")
        (self.tls / "node-1/tls.crt").write_text("half a file")
        wait_until(lambda: "stay in use" in self.admin("health", check=None), "health names the file")
        self.admin("health", check=3)

    def test_all_are_renewed_under_load_and_no_connection_ends(self) -> None:
        cluster = self.secure_cluster(3, election_timeout_ms=1000)
        old = shutil.copytree(self.operator, Path(self.directory, "old"))
        office = shutil.copytree(self.tls, Path(self.directory, "office"))
        load = Load(cluster.pipe("--tls-dir", self.operator), self.history, "load", producer=7, rate=200)
        self.loads.append(load)
        load.start()
        wait_until(lambda: 1 in cluster.statuses(), "node 1 takes logins")
        held = Connection(cluster.addresses()[0], 0, cluster.name, Login(old))
        self.addCleanup(held.close)

        def hand_out(nodes: list[int], reloads: int) -> None:
            for node in nodes:
                shutil.copytree(office / f"node-{node}", self.tls / f"node-{node}", dirs_exist_ok=True)
            wait_until(lambda: len(self.audit(event="certificates")) >= reloads, "the nodes have the new files")
            load.wait_for(10)

        self.sluice("tls", "renew", "--dir", office, check=0)
        hand_out([1], 1)
        for place in (old, office / "user-operator"):
            self.assertNotIn("not reachable", self.run_as(place, "status"))
        shutil.copytree(office / "user-operator", self.operator, dirs_exist_ok=True)
        self.sluice("tls", "retire", "--dir", office, check=0)
        hand_out([1, 2, 3], 4)
        wait_until(lambda: "unknown ca" in self.run_as(old, "status", check=None), "the old one is refused")
        self.assertEqual(held.ask("ClientStatus")[0]["node_id"], 1)
        cluster.nodes[2].kill()
        cluster.nodes[2].start()
        self.check(cluster)


class StrangerTest(SecureCase):
    def test_ten_thousand_that_never_log_in_take_little_memory_and_no_place(self) -> None:
        cluster = self.secure_cluster()
        node = cluster.nodes[1]
        first_flight = ssl.MemoryBIO()
        with self.assertRaises(ssl.SSLWantReadError):
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), first_flight, False, "x").do_handshake()
        hello = first_flight.read()
        long_frame = encode_frame(KINDS["Hello"], {"cluster_name": "x" * 60_000})
        # Silent; slow in a record; slow in a frame; half-open behind the node's flight.
        beginnings = [b""] * 5 + [hello[:100]] * 3 + [long_frame[:-8], hello]
        slots = 1024 + 64  # of clients, and those that are reserved for connections without a hello
        allow_open_files(slots + 200)
        before = node.rss_bytes()
        strangers: collections.deque[socket.socket] = collections.deque()
        self.addCleanup(lambda: [each.close() for each in strangers])
        for i in range(10_000):
            strangers.append(socket.create_connection(("127.0.0.1", node.port), seconds(20), ("127.0.0.2", 0)))
            strangers[-1].sendall(beginnings[i % len(beginnings)])
            if i % 2000 == 0:
                slow_user = Login(self.operator).wrap(socket.create_connection(("127.0.0.1", node.port), seconds(20)))
            if i % 2000 == slots + 200:
                with slow_user:
                    slow_user.sendall(encode_frame(KINDS["Hello"], {"role": 2}))
                    self.assertEqual(decode_frame(slow_user.recv(4096))[1]["node_id"], 1)
            if len(strangers) > slots + 30:
                with strangers.popleft() as oldest, contextlib.suppress(ConnectionResetError):
                    while oldest.recv(4096):  # the node closes it, not this test
                        pass
        if TIME_FACTOR == 1:  # a sanitizer keeps freed memory
            self.assertLess(node.rss_bytes() - before, 48 << 20)
        self.admin("health")


if __name__ == "__main__":
    unittest.main()
