"""Each port reads PEM files as other systems write them, and names each part that it skips."""

import json
import os
import shutil
import textwrap
from pathlib import Path

from harness.env import wait_until
from ports import PROTOCOLS, EtcdPort, PortCase, RedisPort


def as_utf16(text):
    """What `>>` of Windows PowerShell appends."""
    return text.replace("\n", "\r\n").encode("utf-16-le")


def put(path, data):
    Path(f"{path}.new").write_bytes(data)
    os.replace(f"{path}.new", path)


class PemFilesTest(PortCase):
    def test_a_revocation_in_utf16_counts_at_each_port(self):
        anna, trusted = self.certificate("anna"), self.tls / "node-1/ca.crt"
        authorities, crl = trusted.read_bytes(), self.revocation(anna)

        def row(kind):
            put(trusted, authorities)
            port = self.port(kind, has_tls=True)
            self.admin("user", "add", "anna", "--rights", "read", "--on", "all")
            port.connect(self.client_tls(anna))
            put(trusted, authorities + as_utf16(crl))
            self.wait_for_audit(event="certificates")
            self.assertIsNone(port.attempt(self.client_tls(anna)))
            port.connect(self.client_tls(self.operator))

        self.for_each(PROTOCOLS, row)

    def test_the_own_files_of_a_listener(self):
        anna = self.certificate("anna")
        crl = self.revocation(anna)
        self.sluice("tls", "node", 1, "--dir", self.tls, "--host", "127.0.0.1", check=0)

        def row(kind):
            own = shutil.copytree(self.tls / "node-1", Path(self.directory, kind.__name__))
            chain, key, authorities = ((own / name).read_text() for name in ("tls.crt", "tls.key", "ca.crt"))
            put(own / "tls.crt", b"\xff\xfe" + as_utf16(chain + crl))
            put(own / "tls.key", key.replace("\n", "\r").encode())
            port = self.port(kind, has_tls=True, start=False)
            if kind is RedisPort:
                lists, before = own / "ca.crt", authorities.encode()
                port.node.options["redis-tls-dir"] = own
            else:
                lists, before = own / "crl", b""
                port.node.options.update({"cert-file": own / "tls.crt", "key-file": own / "tls.key", "trusted-ca-file": own / "ca.crt",
                                          "client-crl-file": lists, "client-cert-user": "anna=operator,operator=operator"})
            other = self.revocation(self.certificate(kind.__name__))
            self.openssl("crl", "-in", Path(self.directory, "crl"), "-outform", "DER", "-out", own / "der")
            for added, why in ((other.partition("\n")[2].encode(), "a damaged X509 CRL in line"), ((own / "der").read_bytes(), "binary data")):
                put(lists, before + crl.encode() + added)
                refused = self.sluice(*port.node.arguments()[1:], check=2 if kind is RedisPort else 1)
                self.assertIn(why, refused.stderr.decode())
            if kind is RedisPort:  # A file that was cut short may have lost a list.
                put(lists, before + before[:200])
                self.assertIn(b"a damaged CERTIFICATE", self.sluice(*port.node.arguments()[1:], check=2).stderr)
            put(lists, before + as_utf16(crl) + textwrap.indent(authorities, " ").encode())
            port.node.start()
            port.connect(self.client_tls(self.operator))
            self.assertIsNone(port.attempt(self.client_tls(anna)))
            port.node.wait_for_log(f'{own}/tls.crt has parts that are skipped: a block "X509 CRL"')
            port.node.wait_for_log(f"{lists} has parts that are skipped")

        self.for_each((RedisPort, EtcdPort), row)

    def test_a_node_warns_once_in_its_log_at_the_start_and_after_a_change(self):
        own = self.tls / "node-1"
        authorities = (own / "ca.crt").read_text()
        put(own / "ca.crt", (textwrap.indent(authorities, " ") + authorities).encode())
        node = self.secure_cluster(log_format="json").nodes[1]
        put(own / "tls.crt", (own / "tls.crt").read_bytes() + authorities.partition("\n")[2].encode())

        def warnings():
            lines = [json.loads(line) for line in Path(node.log_path).read_text().split("\n")[:-1] if "are skipped" in line]
            return [(line["level"], line["event"], line["message"].split()[0]) for line in lines]

        wait_until(lambda: len(warnings()) >= 2, "the node warns of both files")
        self.assertEqual(warnings(), [("warning", "certificates", f"{own}/{name}") for name in ("ca.crt", "tls.crt")])
        self.admin("user", "list")
