"""Which certificates are trusted: after `tls renew` and `tls retire`, and with an own ca.crt."""

import base64
import calendar
import itertools
import re
import shutil
import textwrap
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
        self.assertIn(b"nothing was retired", self.sluice("tls", "retire", "--dir", self.tls, check=1).stderr)
        self.secure_cluster()
        self.admin("user", "add", "shop", "--rights", "read,append", "--on", "all")
        self.assertNotIn("anonymous", self.admin("user", "revoke", "shop", "--rights", "append", "--on", 0))
        self.admin("access", "both")
        self.admin("user", "grant", "anonymous", "--rights", "read", "--on", 1)
        self.assertNotIn("anonymous", self.admin("user", "revoke", "shop", "--rights", "read", "--on", 0))
        revoke = "user", "revoke", "shop", "--rights", "read", "--on", "all"
        self.assertIn("because anonymous has 'read on 1'", self.admin(*revoke, check=1))
        self.assertIn("still has the rights of anonymous", self.admin("user", "remove", "shop", check=1))

    def test_the_certificate_of_a_removed_user_is_not_that_of_the_next_one(self) -> None:
        node = self.secure_cluster().nodes[1]
        add = "user", "add", "shop", "--rights", "read", "--on", 0
        self.certificate("shop")
        mislaid, early = self.keep("user-shop", "mislaid"), self.certificate("anna")
        self.admin(*add)
        self.run_as(mislaid, "read")
        self.admin("user", "remove", "shop")
        new = self.certificate("shop")
        self.admin(*add)
        self.admin("user", "add", "anna", "--rights", "read", "--on", 0)
        for _ in range(2):
            self.assertIn("sluice tls user shop", self.run_as(mislaid, "read", "--timeout-ms", 5000, check=1))
            for valid in new, early:
                self.run_as(valid, "read")
            node.kill()
            node.start()
            self.admin("user", "list")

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


class PemFormsTest(TrustCase):
    """Files as editors, shells and other systems write them."""

    FORMS = {
        "UTF-16": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
        "UTF-16 without a mark": lambda text: text.encode("utf-16-le"),
        "big-endian UTF-16": lambda text: ("\ufeff" + text).encode("utf-16-be"),
        "UTF-32": lambda text: text.encode("utf-32"),
        "a byte order mark": lambda text: b"\n" + text.encode("utf-8-sig"),
        "CR": lambda text: text.replace("\n", "\r").encode(),
        "CR CR LF": lambda text: text.replace("\n", "\r\r\n").encode(),
        "no last line end": lambda text: text.strip().encode(),
    }

    def setUp(self) -> None:
        super().setUp()
        self.holder, authority = self.tls / "node-1", self.tls / "authority.pem"
        self.files = {name: (self.holder / name).read_text() for name in ("ca.crt", "tls.crt", "tls.key")}
        self.crl = self.revocation(self.holder / "tls.crt", authority, authority)
        for other in ("node-2", "node-3", "user-operator"):
            shutil.rmtree(self.tls / other)

    def judge(self, changed: dict[str, bytes]) -> tuple[str, str]:
        """The holder's problem with these files, if any, and the warnings."""
        for name, text in self.files.items():
            (self.holder / name).write_bytes(changed.get(name, text.encode()))
        done = self.sluice("tls", "list", "--dir", self.tls, check=0)
        row = done.stdout.decode().splitlines()[1]
        return "" if row.endswith(" UTC") else row, done.stderr.decode()

    def with_added(self, name: str, added: str | bytes) -> tuple[str, str]:
        return self.judge({name: self.files[name].encode() + (added.encode() if isinstance(added, str) else added)})

    def test_each_form_works_for_a_file_and_for_a_part_of_it(self) -> None:
        for name, form in self.FORMS.items():
            with self.subTest(name):
                self.assertEqual(self.judge({file: form(text) for file, text in self.files.items()}), ("", ""))
                for first in (str.encode, form, self.FORMS["no last line end"]):
                    problem, warnings = self.judge({"ca.crt": first(self.files["ca.crt"]) + form(self.crl)})
                    self.assertEqual((problem.rpartition(": ")[2], warnings), ("certificate revoked", ""))

    def test_a_part_that_may_revoke_is_never_skipped(self) -> None:
        body = self.crl.splitlines(keepends=True)[1:-1]
        der = base64.b64decode("".join(body))
        certificate = base64.b64decode("".join(self.files["ca.crt"].splitlines()[1:-1]))
        bundle = self.openssl("crl2pkcs7", "-in", Path(self.directory, "crl"))
        line = f"in line {len(self.files['ca.crt'].splitlines()) + 1}"
        for added in (self.crl.replace("-----", "----"), self.crl.replace("-----", "\u2014\u2014-"), self.crl.partition("\n")[2],
                      "".join(body), self.crl.replace("\n", " "), self.crl.replace("\n", "\\n"), base64.encodebytes(self.crl.encode()),
                      self.crl[:-60].encode("utf-16"), bundle.encode("utf-16"),
                      *(f"-----BEGIN {label}-----\n{base64.encodebytes(first + der).decode()}-----END {label}-----\n"
                        for label, first in (("X509 CRL", der), ("CERTIFICATE", certificate)))):
            with self.subTest(added[:40]):
                self.assertRegex(self.with_added("ca.crt", added)[0], "ca.crt has .* in line")
                self.assertIn(b"ca.crt has", self.sluice("tls", "node", 1, "--dir", self.tls, check=1).stderr)
        self.assertIn(f"a damaged X509 CRL {line}", self.with_added("ca.crt", "".join(body))[0])
        self.assertIn("UTF-16", self.with_added("ca.crt", f"# \u0141\u00f3d\u017a\n{self.crl}".encode("utf-16"))[0])
        self.assertIn("a damaged PRIVATE KEY", self.with_added("ca.crt", self.files["tls.key"][:100])[0])
        self.assertIn("DER", self.with_added("ca.crt", der)[0])
        self.assertIn(b"DER", self.sluice("tls", "renew", "--keep-authority", "--dir", self.tls, check=1).stderr)

    def test_a_renewal_keeps_a_revocation_in_utf16(self) -> None:
        self.with_added("ca.crt", self.crl.encode("utf-16"))
        self.sluice("tls", "renew", "--keep-authority", "--dir", self.tls, check=0)
        self.assertEqual((self.holder / "ca.crt").read_text(), self.files["ca.crt"] + self.crl)

    def test_a_file_with_another_skipped_part_works_with_a_warning(self) -> None:
        authority, key = self.files["ca.crt"], self.files["tls.key"]
        marked = self.openssl("x509", "-in", self.tls / "public/ca.crt", "-addtrust", "clientAuth")
        for name, added, why in (("ca.crt", textwrap.indent(authority, "  "), "an indented CERTIFICATE"),
                                 ("ca.crt", authority.replace("-----BEGIN", "----BEGIN"), "PEM data"),
                                 ("ca.crt", authority.replace("\n", " "), "PEM data"),
                                 ("ca.crt", marked.encode("utf-16"), "TRUSTED CERTIFICATE"),
                                 ("tls.crt", authority.replace("\nM", "\nA", 1), "a damaged CERTIFICATE"),
                                 ("tls.crt", self.crl, "revokes nothing here"), ("tls.key", self.crl, "revokes nothing here"),
                                 ("tls.key", key.replace("\nM", "\nA", 1), "an unreadable PRIVATE KEY")):
            with self.subTest(name=name, why=why):
                problem, warnings = self.with_added(name, added)
                self.assertEqual(problem, "")
                self.assertRegex(warnings, f"^sluice: warning: .*/{name} has parts that are skipped: .*{why}.*\n$")
        self.assertIn("no certificate (skipped: an indented", self.judge({"ca.crt": textwrap.indent(authority, " ").encode()})[0])

    def test_comments_and_combined_files_cause_no_warning(self) -> None:
        described = self.openssl("x509", "-in", self.tls / "public/ca.crt", "-text", "-fingerprint")
        both = (self.openssl("ecparam", "-name", "prime256v1") + self.files["tls.key"] + self.files["tls.crt"]).encode()
        trusted = f"Our CA\n======\n{'0a' * 32}\n{textwrap.indent(self.files['tls.crt'], '# ')}{described}{self.files['tls.key']}"
        self.assertEqual(self.judge({"ca.crt": trusted.encode(), "tls.crt": both, "tls.key": both}), ("", ""))

    def test_a_config_file_in_such_a_form_is_read(self) -> None:
        config = Path(self.directory, "sluice.toml")
        for name in ("UTF-16", "CR"):
            config.write_bytes(self.FORMS[name]("# a comment\ntimeout-ms = \"soon\"\n"))
            self.assertIn("soon", self.sluice("status", "--config", config, check=2).stderr.decode())


if __name__ == "__main__":
    unittest.main()
