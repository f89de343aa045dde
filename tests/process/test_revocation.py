"""Which certificates are trusted: after `tls renew` and `tls retire`, and with an own ca.crt."""

import calendar
import itertools
import re
import shutil
import time
import unittest
from pathlib import Path

from harness.env import wait_until
from harness.secure_case import SecureCase

URI = "subjectAltName=URI:sluice://00000000c0ffee01"
AUTHORITY = "basicConstraints=critical,CA:TRUE"


class TrustCase(SecureCase):
    def problem(self, trusted: str, holder: Path) -> str:
        """What Sluice says of the holder's certificate with this ca.crt. Empty: it is valid."""
        store = Path(self.directory, "judge")
        shutil.copytree(holder, store / "node-x", dirs_exist_ok=True)
        (store / "node-x/ca.crt").write_text(trusted, encoding="latin-1")
        row = self.sluice("tls", "list", "--dir", store, check=0).stdout.decode().splitlines()[1]
        return "" if row.endswith(" UTC") else row

    def revocation(self, certificate: Path, issuer: Path, key: Path) -> str:
        """A CRL that is out of date."""
        database, config = Path(self.directory, "index"), Path(self.directory, "ca.cnf")
        database.write_text("")
        config.write_text(f"[ca]\ndefault_ca=own\n[own]\ndatabase={database}\ndefault_md=sha256\n")
        command = ("ca", "-config", config, "-cert", issuer, "-keyfile", key)
        self.openssl(*command, "-revoke", certificate)
        self.openssl(*command, "-gencrl", "-crl_lastupdate", "200101000000Z", "-crl_nextupdate", "200102000000Z",
                     "-out", database.with_name("crl"))
        return database.with_name("crl").read_text()


class RenewalTest(TrustCase):
    def run_tls(self, *arguments: str) -> str:
        done = self.sluice("tls", *arguments, "--dir", self.tls, check=0)
        return (done.stdout + done.stderr).decode()

    def keep(self, holder: str, name: str) -> Path:
        return shutil.copytree(self.tls / holder, Path(self.directory, name))

    def test_renewals_work_together_and_retire_ends_all_but_the_last(self) -> None:
        copies = [self.keep("node-2", "copy0")]
        for number in range(1, 5):
            self.run_tls("renew")
            copies.append(self.keep("node-2", f"copy{number}"))
        for judge, holder in itertools.product(copies, repeat=2):
            self.assertEqual(self.problem((judge / "ca.crt").read_text(), holder), "", judge)
        self.assertEqual(*[(copy / "tls.crt").read_text().count("BEGIN") for copy in (copies[2], copies[4])])
        shutil.rmtree(self.tls / "node-2")
        made = re.search("before the authority of (.*) UTC", self.run_tls("retire")).group(1)
        self.assertAlmostEqual(calendar.timegm(time.strptime(made, "%Y-%m-%d %H:%M")), time.time(), delta=600)
        for trusted in ("public", "node-1", "user-operator"):
            valid = [not self.problem((self.tls / trusted / "ca.crt").read_text(), copy) for copy in copies]
            self.assertEqual(valid, [False] * 4 + [True])
        self.assertEqual((self.tls / "authority.pem").read_text().count("BEGIN"), 2)
        self.secure_cluster()
        self.assertIn("TLS failed", self.run_as(copies[3], "user", "list", check=1))

    def test_routine_renewals_work_with_the_first_ca_file(self) -> None:
        for _ in range(2):  # the second time, a new authority is pending
            first = self.keep("node-2", "first")
            authority = (self.tls / "authority.pem").read_text()
            for _ in range(3):
                before = (self.tls / "node-2/tls.key").read_text()
                self.assertIn("stay valid until they expire", self.run_tls("renew", "--keep-authority"))
                self.assertNotEqual((self.tls / "node-2/tls.key").read_text(), before)
                self.assertEqual((self.tls / "node-2/ca.crt").read_text(), (first / "ca.crt").read_text())
                self.openssl("verify", "-CAfile", first / "ca.crt", self.tls / "node-2/tls.crt")
                self.assertEqual(self.problem((first / "ca.crt").read_text(), self.tls / "user-operator"), "")
            self.assertEqual((self.tls / "authority.pem").read_text(), authority)
            shutil.rmtree(first)
            self.run_tls("renew")
        self.assertIn(b"is for 'renew'", self.sluice("tls", "retire", "--keep-authority", "--dir", self.tls, check=2).stderr)

    def test_a_routine_renewal_makes_no_certificate_that_outlasts_the_authority(self) -> None:
        pem = self.tls / "authority.pem"
        short = Path(self.directory, "short.crt")
        self.openssl("x509", "-in", pem, "-signkey", pem, "-days", 100, "-out", short)
        pem.write_text(pem.read_text().partition("-----BEGIN CERTIFICATE")[0] + short.read_text())
        refused = self.sluice("tls", "renew", "--keep-authority", "--dir", self.tls, check=1)
        self.assertIn(b"the authority expires within 365 days", refused.stderr)
        self.run_tls("renew", "--keep-authority", "--days", "90")

    def test_commands_that_end_no_trust_say_so(self) -> None:
        self.assertIn("earlier certificate stays valid", self.run_tls("node", "2"))
        said = self.run_tls("retire")
        self.assertIn("Nothing was retired", said)
        self.assertNotIn("open no connection", said)
        self.secure_cluster()
        self.admin("user", "add", "shop", "--rights", "read,append", "--on", "all")
        self.assertNotIn("anonymous", self.admin("user", "revoke", "shop", "--rights", "append", "--on", 0))
        self.admin("access", "both")
        self.admin("user", "grant", "anonymous", "--rights", "read", "--on", 1)
        self.assertNotIn("anonymous", self.admin("user", "revoke", "shop", "--rights", "read", "--on", 0))
        for change in (("revoke", "shop", "--rights", "read", "--on", "all"), ("remove", "shop")):
            self.assertIn("still has the rights of anonymous", self.admin("user", *change))

    def test_a_running_node_obeys_a_revocation_list_and_a_renewal_keeps_it(self) -> None:
        self.secure_cluster()
        stolen, authority = self.keep("node-2", "stolen"), self.tls / "authority.pem"
        self.run_as(stolen, "user", "list")
        revocation = self.revocation(stolen / "tls.crt", authority, authority)
        for holder in ("node-1", "public"):
            with open(self.tls / holder / "ca.crt", "a") as file:
                file.write(revocation)
        wait_until(lambda: "revoked" in self.run_as(stolen, "user", "list", check=None), "the node refuses it")
        self.wait_for_audit(detail="TLS failed: its certificate is refused: certificate revoked")
        self.admin("user", "list")
        self.run_tls("renew")
        self.run_tls("node", "4")
        for holder in ("node-1", "node-4"):
            self.assertIn("revoked", self.problem((self.tls / holder / "ca.crt").read_text(), stolen))
        with open(self.tls / "node-4/ca.crt", "a") as file:
            file.write(" " + revocation)
        self.assertIn(b"indented X509 CRL", self.sluice("tls", "renew", "--dir", self.tls, check=1).stderr)


class OwnAuthorityTest(TrustCase):
    def make(self, name: str, issuer: Path | None, *extensions: str) -> Path:
        """A directory with tls.crt, which includes the chain, and tls.key."""
        place = Path(self.directory, name)
        place.mkdir()
        signer = ["-CA", issuer / "tls.crt", "-CAkey", issuer / "tls.key"] if issuer else []
        self.openssl("req", "-x509", "-config", "/dev/null", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
                     "-nodes", "-subj", f"/CN={name}", "-keyout", place / "tls.key", "-out", place / "own.crt", *signer,
                     *(word for extension in extensions for word in ("-addext", extension)))
        (place / "tls.crt").write_text(self.pem(place) + ((issuer / "tls.crt").read_text() if issuer else ""))
        return place

    def pem(self, *places: Path) -> str:
        return "".join((place / "own.crt").read_text() for place in places)

    def setUp(self) -> None:
        super().setUp()
        self.root = self.make("root", None, AUTHORITY)
        self.ours = self.make("ours", self.root, AUTHORITY)
        self.node = self.make("node", self.ours, f"{URI}/node/1")

    def test_an_intermediate_alone_is_the_authority(self) -> None:
        operator = self.make("operator", self.ours, f"{URI}/user/operator")
        foreign = self.make("foreign", self.make("other", self.root, AUTHORITY), f"{URI}/user/operator")
        for place, trusted in ((self.node, self.ours), (operator, self.ours), (foreign, self.root)):
            (place / "ca.crt").write_text(self.pem(trusted))
        shutil.copytree(self.node, self.tls / "node-1", dirs_exist_ok=True)
        self.operator = str(operator)
        self.secure_cluster()
        self.admin("user", "list")
        self.assertIn("TLS failed", self.run_as(foreign, "user", "list", check=1))

    def test_the_limits_of_an_authority_apply_also_above_an_intermediate(self) -> None:
        for number, (why, extensions) in enumerate({
            "path length": [AUTHORITY + ",pathlen:0"],
            "permitted subtree": [AUTHORITY, "nameConstraints=critical,permitted;URI:0123456789abcdef"],
            "purpose": [AUTHORITY, "extendedKeyUsage=codeSigning"],
            "policyConstraints": [AUTHORITY, "policyConstraints=requireExplicitPolicy:0"],
        }.items()):
            limited = self.make(f"limited{number}", self.root, *extensions)
            below = self.make(f"below{number}", limited, AUTHORITY)
            node = self.make(f"node{number}", below, f"{URI}/node/1")
            self.assertEqual(self.problem(self.pem(below), node), "")
            for trusted in (self.pem(limited), self.pem(below, limited)):
                self.assertIn(why, self.problem(trusted, node))

    def test_other_restrictions_are_obeyed_or_refused_by_name(self) -> None:
        of_node = self.revocation(self.node / "own.crt", self.ours / "own.crt", self.ours / "tls.key")
        of_ours = self.revocation(self.ours / "own.crt", self.root / "own.crt", self.root / "tls.key")
        rejected = self.openssl("x509", "-in", self.ours / "own.crt", "-addreject", "serverAuth", "-trustout")
        lines = of_node.splitlines(keepends=True)
        for why, added in (("revoked", of_node), ("revoked", of_ours), ("TRUSTED CERTIFICATE", rejected),
                           ("damaged", "".join(lines[:-1])), ("damaged", "".join(lines[:1] + lines[2:])),
                           ("indented", " " + of_node), ("DER", "0\x82\x01\x06"),
                           ("damaged CERTIFICATE", of_node.replace("X509 CRL", "CERTIFICATE"))):
            for trusted in (self.root, self.ours):
                self.assertIn(why, self.problem(self.pem(trusted) + added, self.node))
        harmless = "# a comment\n" + (self.ours / "tls.key").read_text() + self.pem(self.ours, self.root) + of_node
        other = self.make("other", self.ours, f"{URI}/node/2")
        self.assertEqual(self.problem(harmless.replace("\n", "\r\n"), other), "")


if __name__ == "__main__":
    unittest.main()
