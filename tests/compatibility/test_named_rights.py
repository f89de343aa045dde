"""Rights by name and the verifiers of SCRAM-SHA-512 wait for `sluice upgrade`, and release 0.3.0 drops no such right."""

import json
import subprocess
from pathlib import Path

from releases import TODAY, ReleaseCase, die_with_parent, seconds, wait_until  # first: it finds the harness
from harness.env import free_port

NAMES = "--rights", "read", "--on-topics", "orders-*"


class NamedRightsTest(ReleaseCase):
    def setUp(self):
        super().setUp()
        self.old, self.tls, self.password = self.release("0.3.0"), Path(self.directory, "tls"), Path(self.directory, "password")
        self.password.write_text("correct horse\n")
        self.sluice("tls", "init", "--dir", self.tls, check=0)
        self.secure = self.cluster(size=1, start=False, segment_bytes=12 << 20, tls_dir=self.tls / "node-1")
        self.node = self.secure.nodes[1]
        self.found(self.secure, self.old)
        self.admin(self.old, "user", "add", "anna", "--new-password-file", self.password, "--rights", "read", "--on", "all")

    def admin(self, program, *arguments, status=0):
        patience = () if "--timeout-ms" in arguments else ("--timeout-ms", 30_000)
        return self.command(program, self.secure, *arguments, "--tls-dir", self.tls / "user-operator", *patience,
                            "--cluster-id", self.secure.name, status=status)

    def anna(self):
        return json.loads(self.admin(TODAY, "user", "list", "anna", "--json").stdout)["users"][0]

    def restart(self, program):
        self.assertEqual(self.node.stop(), 0)
        self.node.binary = program
        self.node.start()

    def wait_for_kcat(self, mechanism, text):
        """kcat does not end by itself after a refusal: it can crash then."""
        values = {"security.protocol": "SASL_SSL", "ssl.ca.location": self.tls / "public/ca.crt", "sasl.mechanism": mechanism,
                  "ssl.endpoint.identification.algorithm": "none", "sasl.username": "anna", "sasl.password": "correct horse"}
        output = Path(self.directory, "kcat.log")
        with output.open("wb") as log, subprocess.Popen(
                ["kcat", "-b", self.node.options["kafka"], "-E", "-m", "600", "-L", *(f"-X{key}={value}" for key, value in values.items())],
                stdout=log, stderr=log, preexec_fn=die_with_parent) as kcat:
            try:
                wait_until(lambda: text in output.read_text(), f"kcat says {text}", 60)
            finally:
                kcat.kill()

    def test_a_cluster_of_0_3_0_can_go_back_until_the_upgrade(self):
        self.assertIn("too old for rights by name",
                      self.admin(TODAY, "user", "add", "app", "--on", 1, *NAMES, "--timeout-ms", 3000, status=1).stderr)
        self.restart(TODAY)
        self.assertIn("'sluice upgrade' first", self.admin(TODAY, "user", "grant", "anna", *NAMES, status=1).stderr)
        said = self.admin(TODAY, "user", "password", "anna", "--new-password-file", self.password).stderr
        self.assertIn("no SCRAM-SHA-512 at Kafka's port for anna", said)
        self.restart(self.old)
        self.assertNotIn("app", self.admin(self.old, "user", "list").stdout)
        self.command(self.old, self.secure, "read", "--tls-dir", self.tls / "public", "--user", "anna", "--password-file", self.password,
                     "--timeout-ms", 30_000)

    def test_users_and_commands_of_0_3_0_after_the_upgrade(self):
        self.node.options["kafka"] = f"127.0.0.1:{free_port()}"
        self.restart(TODAY)
        wait_until(lambda: "named_rights" in self.admin(TODAY, "upgrade").stdout, "it is active")
        self.wait_for_kcat("SCRAM-SHA-256", "1 brokers")
        self.wait_for_kcat("SCRAM-SHA-512", "'sluice user password'")
        wait_until(lambda: "no verifier for SCRAM-SHA-512" in Path(self.node.directory, "audit.log").read_text(), "the audit log says why")
        self.assertEqual(self.admin(TODAY, "user", "password", "anna", "--new-password-file", self.password).stderr, "")
        self.wait_for_kcat("SCRAM-SHA-512", "1 brokers")
        self.admin(self.old, "backup", f"{self.directory}/old", "--with-users")

        self.admin(TODAY, "user", "grant", "anna", *NAMES)
        before = self.anna()
        self.admin(self.old, "user", "limit", "anna", "--connections", 9)
        self.assertEqual(self.anna(), {**before, "connections": 9})
        self.admin(self.old, "user", "password", "anna", "--new-password-file", self.password)
        self.assertEqual(self.anna(), {**before, "connections": 9, "has_scram_sha_512": False, "scram_sha_512_iterations": 0})
        self.assertIn("not the newest users", self.admin(self.old, "backup", f"{self.directory}/old", status=1).stderr)

        backup = f"{self.directory}/new"
        self.admin(TODAY, "backup", backup, "--with-users")
        checked = subprocess.run([self.old, "restore", backup, "--check"], capture_output=True, timeout=seconds(30), check=False)
        self.assertEqual((checked.returncode, b"--users none" in checked.stderr), (1, True), checked.stderr)
        new = self.cluster(size=1, name="restored", start=False, segment_bytes=12 << 20, tls_dir=self.tls / "node-1").nodes[1]
        own = [f"--{key}={new.options[key]}" for key in ("cluster-id", "node-id", "data-dir", "shards", "segment-bytes")]
        self.sluice("restore", backup, *own, check=0)
        new.binary = self.old
        refused = subprocess.run(new.arguments(), capture_output=True, timeout=seconds(30), preexec_fn=die_with_parent)
        self.assertEqual((refused.returncode, b"newer" in refused.stderr), (1, True), refused.stderr)
