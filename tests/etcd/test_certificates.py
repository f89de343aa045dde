"""--cert-file and its companions."""

import datetime
import http.client
import re
import ssl

from access_case import DENIED, NO_USER, AccessCase
from etcd_api import Code
from etcd_case import GROUP
from foreign_pki import APISERVER, HEALTHCHECK, Pki
from harness.env import seconds, wait_until

SUBJECT = "/CN=kube-apiserver-etcd-client"


class CertificatesTest(AccessCase):
    def setUp(self):
        super().setUp()
        self.pki = Pki(f"{self.directory}/pki").by_openssl()
        self.node = self.etcd_cluster(
            1, start=False, scheme="https", cert_file=self.pki.directory / "etcd/server.crt",
            key_file=self.pki.directory / "etcd/server.key", trusted_ca_file=self.pki.authority,
            client_cert_user="kube-apiserver-etcd-client=apiserver,kube-etcd-healthcheck-client=anonymous").nodes[1]

    def start(self):
        self.etcd.start()
        self.node.wait_for_log("serves etcd's clients;")

    def enters(self, name, pki=None, version=ssl.TLSVersion.TLSv1_3):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.pki.authority)
        context.maximum_version = version
        if name:
            context.load_cert_chain(*((pki or self.pki).directory / f"{name}.{kind}" for kind in ("crt", "key")))
        connection = http.client.HTTPSConnection(self.node.endpoint, context=context, timeout=seconds(30))
        try:
            connection.request("GET", "/version")
            return connection.getresponse().status == 200
        except (ssl.SSLError, ConnectionError):
            return False
        finally:
            connection.close()

    def test_the_authority_counts_only_at_these_ports_and_for_mapped_names(self):
        self.give_certificate(self.node)
        self.start()
        self.assertFalse(self.enters(APISERVER))
        self.admin("user", "add", "apiserver", "--rights", "read", "--on", GROUP, "--new-password-file", self.password_file("pw"))
        self.assertTrue(self.enters(APISERVER, version=ssl.TLSVersion.TLSv1_2))
        client = self.connect(**self.pki.login(APISERVER))
        client.Range(key=b"k")
        self.assert_fails(Code.PERMISSION_DENIED, DENIED, client.Put, key=b"k")
        self.assertIn("foreign certificate", self.wait_for_audit(user="apiserver", outcome="ok")["detail"])

        uri = re.search(r"URI:\S+operator", self.openssl("x509", "-in", f"{self.operator}/tls.crt", "-text"))[0]
        namesake = self.pki.login(self.pki.issue("namesake", "/CN=operator", names=uri))
        self.assert_fails(Code.UNAUTHENTICATED, 'common name "operator"', self.connect(**namesake).Range, key=b"k")
        (namesake["tls_dir"] / "ca.crt").write_text(self.pki.authority.read_text() + (self.tls / "public/ca.crt").read_text())
        self.run_as(namesake["tls_dir"], "user", "list", "--timeout-ms", 2000, check=1)
        wait_until(lambda: any("certificate is refused" in line.get("detail", "") for line in self.audit()), "the own port says why")

        self.pki.redate(self.pki.issue("expired", SUBJECT), datetime.date(2021, 1, 1))
        for name in None, "expired", self.pki.issue("server", SUBJECT, "serverAuth"):
            self.assertFalse(self.enters(name), name)
        self.assertFalse(self.enters(APISERVER, Pki(f"{self.directory}/other").by_openssl()))

        shared = self.connect(**self.pki.login(HEALTHCHECK))
        self.assert_fails(Code.INVALID_ARGUMENT, NO_USER, shared.Range, key=b"k")
        shared.Range(key=b"k", metadata=[("token", shared.Authenticate(name="apiserver", password="pw").token)])
        self.admin("user", "remove", "apiserver")
        self.assert_fails(Code.UNAUTHENTICATED, "no user apiserver", client.Range, key=b"k")
        self.admin("user", "add", "apiserver", "--rights", "read", "--on", GROUP)
        self.assertFalse(self.enters(APISERVER), "the certificate is that of the removed user")
        self.assertTrue(self.enters(self.pki.issue("reissued", SUBJECT)))

    def holders(self):
        """The certificates that etcd takes, and no `--client-cert-user` of setUp() names."""
        subjects = {"nameless": "/O=databases", "spaced": "/CN=etcd client", "two": SUBJECT + "/CN=other",
                    "two-reversed": "/CN=other" + SUBJECT, "plain": "/CN=anna"}
        return [self.pki.issue(name, subject) for name, subject in subjects.items()]

    def test_an_unmapped_certificate_lets_its_client_log_in_and_grants_nothing(self):
        self.give_certificate(self.node)
        self.start()
        self.admin("user", "add", "apiserver", "--rights", "read", "--on", GROUP)
        self.admin("user", "add", "anna", "--rights", "read", "--on", GROUP, "--new-password-file", self.password_file("pw"))
        holders = self.holders()
        for mode in "secure", "both":  # In the second one, `anonymous` may read.
            self.admin("access", mode)
            if mode == "both":
                self.admin("user", "grant", "anonymous", "--rights", "read", "--on", GROUP)
                self.connect(**self.pki.login(HEALTHCHECK)).Range(key=b"k")
            for name in holders:
                client, has_name = self.connect(**self.pki.login(name)), name in ("spaced", "plain")
                refusal = Code.UNAUTHENTICATED, "no user for the common name" if has_name else "no common name, or several"
                self.assert_fails(*refusal, client.MemberList)
                self.assert_fails(*refusal, client.Range, key=b"k")
                self.assert_fails(Code.INVALID_ARGUMENT, "authentication failed", client.Authenticate, name="anna", password="wrong")
                token = [("token", client.Authenticate(name="anna", password="pw").token)]
                client.Range(key=b"k", metadata=token)
                self.assert_fails(Code.PERMISSION_DENIED, DENIED, client.Put, key=b"k", metadata=token)
                self.assert_fails(*refusal, client.Range, key=b"k")
                self.assertFalse(self.enters(name), name)

    def test_an_unmapped_certificate_gets_discovery_with_the_option(self):
        self.node.options["allow-discovery-without-login"] = None
        self.give_certificate(self.node)
        self.start()
        for name in self.holders():
            self.assertTrue(self.enters(name), name)
            client = self.connect(**self.pki.login(name))
            client.MemberList()
            self.assert_fails(Code.INVALID_ARGUMENT, NO_USER, client.Range, key=b"k")

    def test_an_open_cluster_takes_only_mapped_certificates(self):
        holders = self.holders()
        self.node.options["client-cert-user"] = []
        self.start()
        for name in holders:
            self.assert_fails(Code.UNAUTHENTICATED, "--client-cert-user", self.connect(**self.pki.login(name)).Range, key=b"k")
            self.assertFalse(self.enters(name), name)
        self.assertEqual(self.node.stop(), 0)

        self.node.options["client-cert-user"] = r"=anonymous,etcd client=shop Doe\, Jane=jane"
        self.start()
        for name in "nameless", "spaced", "two", self.pki.issue("comma", "/CN=Doe, Jane"):
            self.connect(**self.pki.login(name)).Put(key=b"k")
        self.assertFalse(self.enters("plain"))

    def test_changed_files_count_without_a_restart_and_damaged_ones_do_not(self):
        revoked = self.node.options["client-crl-file"] = self.pki.revoke(self.pki.issue("first", SUBJECT), "DER")
        self.start()
        client = self.connect(**self.pki.login(APISERVER))
        client.Put(key=b"k", value=b"v")
        self.assertEqual((self.enters("first"), self.enters(self.pki.issue("second", SUBJECT))), (False, True))
        self.node.wait_for_log("certificate revoked")
        self.pki.revoke("second", "PEM")
        wait_until(lambda: not self.enters("second"), "the new list counts", 30, 0.1)

        whole = revoked.read_bytes()
        revoked.write_bytes(whole[:100])
        wait_until(lambda: "keep their old certificates" in self.tool("health", check=None), "health says so", 30, 0.2)
        self.assertEqual((self.enters("second"), self.enters(APISERVER)), (False, True))
        revoked.write_bytes(whole)

        new = Pki(f"{self.directory}/new").by_openssl()
        for name in "etcd/ca.crt", "etcd/server.crt", "etcd/server.key":
            (self.pki.directory / name).write_bytes((new.directory / name).read_bytes())
        wait_until(lambda: self.enters(APISERVER, new), "the new authority counts", 30, 0.1)
        self.assertFalse(self.enters(APISERVER))
        self.assertEqual(client.get(b"k"), b"v")
        wait_until(lambda: "certificates" not in self.tool("health", check=None), "health is content", 30, 0.2)

    def test_health_warns_of_the_end_of_the_certificate(self):
        self.start()
        for days, text in (5, "--cert-file expires soon"), (-2, "--cert-file has expired"):
            self.pki.redate("etcd/server", datetime.date.today() + datetime.timedelta(days))
            wait_until(lambda: text in self.tool("health", check=None), text, 30, 0.2)

    def test_a_wrong_option_stops_the_start(self):
        right = self.node.options
        for name, value, status, text in [
                ("key-file", [], 2, "together"), ("client-cert-user", "=root", 2, "can only be =anonymous"),
                ("client-cert-user", "name", 2, "NAME=USER"), ("client-cert-user", "a=b,a=c", 2, "two users"),
                ("trusted-ca-file", [], 2, "need --trusted-ca-file"), ("listen-client-urls", f"http://{self.node.endpoint}", 2, "https"),
                ("key-file", self.pki.directory / "etcd/ca.key", 1, "no readable key that fits"),
                ("client-crl-file", self.pki.authority, 1, "no revocation list"),
                ("trusted-ca-file", self.pki.directory / "none", 1, "No such file")]:
            self.node.options = {**right, name: value}
            self.assertIn(text, self.sluice(*self.node.arguments()[1:], check=status).stderr.decode())
