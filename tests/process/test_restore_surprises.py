"""What a restored cluster does differently from the old one, and what `restore` says about it."""

import json
from pathlib import Path

from harness.copies import CopiesCase
from harness.secure_case import SecureCase


class SecureRestoreTest(CopiesCase, SecureCase):
    def check(self, *options, status=0):
        return self.sluice("restore", self.store, "--check", *options, check=status).stderr.decode()

    def test_a_restore_says_that_the_cluster_was_secure(self):
        self.secure_cluster()
        self.admin("user", "add", "shop", "--rights=read", "--on=0")
        self.run_as(self.certificate("shop"), "backup", self.store, "--only=0")
        said = self.sluice("restore", self.store, "--cluster-id=new", "--data-dir", Path(self.directory, "new"),
                           "--shards=1", "--segment-bytes=8MiB", check=0).stderr.decode()
        for text in (said, self.check()):
            self.assertRegex(text, "was secure.*--tls-dir")
        self.admin("access", "both")
        self.admin("backup", self.store)
        self.assertIn("'both'", self.check())
        self.admin("access", "open", "--forget-users")
        self.admin("backup", self.store)
        self.assertNotIn("--tls-dir", self.check())

        mode = self.store / "mode"
        self.assertEqual(json.loads(mode.read_text().splitlines()[0])["mode"], "open")
        mode.write_text(mode.read_text().replace("open", "both"))
        self.assertIn("mode is damaged", self.check(status=1))
        mode.unlink()  # as in a backup of version 0.2.0
        self.assertIn("probably secure", self.check())
