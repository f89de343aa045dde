"""Kafka's ACLs, credentials and quotas wait for `sluice upgrade`, and release 0.4.0 drops none of them."""

import json
import ssl
import subprocess
import sys
from pathlib import Path

from releases import TODAY, ReleaseCase, seconds, wait_until  # first: it finds the harness
from harness.env import free_port

sys.path.append(str(Path(__file__).resolve().parents[1] / "kafka"))
import acl_requests as api  # noqa: E402
from raw_client import UNSUPPORTED_VERSION, RawClient  # noqa: E402

ACL = api.acl("bob", api.READ, api.TOPIC, "orders")


class KafkaAclsTest(ReleaseCase):
    def admin(self, program, *arguments, status=0):
        return self.command(program, self.secure, *arguments, "--tls-dir", self.tls / "user-operator", "--timeout-ms", 30_000,
                            "--cluster-id", self.secure.name, status=status)

    def restart(self, program):
        self.assertEqual(self.node.stop(), 0)
        self.node.binary = program
        self.node.start()

    def operator(self):
        """None until the listener serves."""
        context = ssl.create_default_context(cafile=self.tls / "public/ca.crt")
        context.check_hostname = False
        context.load_cert_chain(self.tls / "user-operator/tls.crt", self.tls / "user-operator/tls.key")
        try:
            client = RawClient(self.port)
            self.addCleanup(client.close)
            client.input.close()
            client.socket = context.wrap_socket(client.socket)
            client.input = client.socket.makefile("rb")
            client.metadata([])
        except OSError:
            return None
        return client

    def test_0_4_0_can_return_before_the_upgrade_and_drops_nothing_after_it(self):
        old, self.tls, self.port = self.release("0.4.0"), Path(self.directory, "tls"), free_port()
        self.sluice("tls", "init", "--dir", self.tls, check=0)
        self.secure = self.cluster(size=1, start=False, segment_bytes=12 << 20, tls_dir=self.tls / "node-1", kafka=f"127.0.0.1:{self.port}")
        self.node = self.secure.nodes[1]
        self.found(self.secure, old)
        self.restart(TODAY)
        client = wait_until(self.operator, "the listener serves", 60)
        (error, message), = client.ask(api.CreateAcls([ACL]))[1]
        self.assertIn("'sluice upgrade'", message)
        self.assertEqual([error, *api.alter_credentials(client, api.credential("bob", api.SHA_512, "one")),
                          api.set_quotas(client, "bob", producer_byte_rate=1)], [UNSUPPORTED_VERSION] * 3)
        password = Path(self.directory, "password")
        password.write_text("correct horse\n")
        self.admin(TODAY, "user", "add", "anna", "--new-password-file", password, "--rights", "read", "--on", "all")
        self.restart(old)
        self.command(old, self.secure, "read", "--tls-dir", self.tls / "public", "--user", "anna", "--password-file", password,
                     "--timeout-ms", 30_000)

        self.restart(TODAY)
        wait_until(lambda: "kafka_acls" in self.admin(TODAY, "upgrade").stdout, "it is active")
        self.admin(old, "backup", f"{self.directory}/old", "--with-users")
        client = wait_until(self.operator, "the listener serves", 60)
        wait_until(lambda: client.ask(api.CreateAcls([ACL]))[1][0][0] == 0, "the listener knows of the upgrade")
        self.assertEqual(api.alter_credentials(client, api.credential("bob", api.SHA_512, "one", 5000)), [0])
        self.admin(old, "user", "limit", "bob", "--connections", 9)
        self.assertIn("bob", self.admin(old, "user", "list").stdout)
        bob = json.loads(self.admin(TODAY, "user", "list", "bob", "--json").stdout)["users"][0]
        self.assertEqual((api.acls(client), bob["scram_sha_512_iterations"], bob["connections"]), ([ACL], 5000, 9))
        self.assertIn("not the newest users", self.admin(old, "backup", f"{self.directory}/old", status=1).stderr)
        self.admin(TODAY, "backup", f"{self.directory}/new", "--with-users")
        checked = subprocess.run([old, "restore", f"{self.directory}/new", "--check"], capture_output=True, timeout=seconds(30), check=False)
        self.assertEqual(checked.returncode, 1, checked.stderr)
