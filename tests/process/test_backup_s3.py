"""The commands of "Keep a backup in S3" in tools/backup/README.md, against an S3 server on loopback."""

import os
import shutil
import socket
import subprocess
import unittest
from pathlib import Path

from harness.copies import ROOT, CopiesCase
from harness.env import BINARY, die_with_parent, free_port, seconds, wait_until

PROGRAMS = ROOT / "build/s3/bin"
SECTION = (ROOT / "tools/backup/README.md").read_text().split("## Keep a backup in S3\n")[1]
UPLOAD, DOWNLOAD = SECTION.split("```")[1:4:2]


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@unittest.skipUnless((PROGRAMS / "rclone").exists(), "needs tools/install-deps s3")
class BackupS3Test(CopiesCase):
    def start_server(self) -> Path:
        """Returns the directory in which the server keeps the objects of the backup."""
        objects, port, config = Path(self.directory, "s3"), free_port(), Path(self.directory, "rclone.conf")
        objects.mkdir()
        config.write_text(f"[s3]\ntype = s3\nprovider = Rclone\nendpoint = http://127.0.0.1:{port}\n"
                          "access_key_id = tester\nsecret_access_key = only-for-this-test\n")
        # No proxy and no account of the user may take part.
        self.environment = {"PATH": f"{PROGRAMS}:{os.defpath}", "HOME": self.directory, "RCLONE_CONFIG": str(config),
                            "AWS_EC2_METADATA_DISABLED": "true"}
        self.spawn("serve", "s3", objects, f"--addr=127.0.0.1:{port}", "--auth-key=tester,only-for-this-test",
                   program=str(PROGRAMS / "rclone"), env=self.environment)
        wait_until(lambda: listens(port), "the S3 server listens")
        return objects / "backups/orders"

    def type(self, script: str, status: int = 0) -> None:
        script = script.replace("/backup/orders", str(self.store))
        done = subprocess.run(["bash", "-ec", f'sluice() {{ "$0" "$@"; }}{script}', os.path.abspath(BINARY)],
                              env=self.environment, capture_output=True, timeout=seconds(60), preexec_fn=die_with_parent)
        self.assertEqual(done.returncode, status, done.stderr)

    def test_a_backup_goes_to_s3_and_comes_back(self) -> None:
        bucket = self.start_server()
        source = self.cluster(1, groups=2)
        self.fill(source, 0)
        for options in ((), ("--compress=zstd",), ("--keep-runs=1",)):
            self.trim(source, 1, self.lines(source, 1, *(self.random.randbytes(500).hex() for _ in range(300))) - 100)
            self.backup(source, "--part-bytes=64KiB", *options)
            self.type(UPLOAD)
            self.assertEqual({file.name for file in bucket.iterdir()} | {"LOCK"},
                             {file.name for file in self.store.iterdir()})
        shutil.rmtree(self.store)
        self.store.mkdir()
        self.type(UPLOAD, status=1)  # an empty disk must not empty the bucket
        shutil.rmtree(self.store)
        self.type(DOWNLOAD)
        self.lines(source, 1, "after the download")
        self.assertIn("added 1 entry", self.backup(source))
        new = self.restored()
        for group in (0, 1):
            self.assert_same(self.entries(new, group), self.entries(source, group))
