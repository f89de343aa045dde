"""The commands of "Keep a backup in S3" in docs/operating/backup.md, against SeaweedFS on loopback."""

import json
import os
import shutil
import socket
import subprocess
import unittest
from pathlib import Path

from harness import page
from harness.copies import ROOT, CopiesCase
from harness.env import BINARY, die_with_parent, free_port, seconds, wait_until

PROGRAMS = ROOT / "build/s3/bin"
SECTION = page.section("Keep a backup in S3", "docs/operating/backup.md")
UPLOAD, DOWNLOAD = SECTION.split("```")[1:4:2]


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@unittest.skipUnless((PROGRAMS / "weed").exists(), "needs tools/install-deps s3")
class BackupS3Test(CopiesCase):
    def start_server(self) -> None:
        home, key, secret = Path(self.directory, "s3"), "tester", "only-for-this-test"
        home.mkdir()
        parts = ("master", "volume", "filer", "s3")
        ports = {f"{part}.{kind}": free_port() for part in parts for kind in ("port", "port.grpc")}
        (home / "rclone.conf").write_text(
            f"[s3]\ntype = s3\nprovider = SeaweedFS\nendpoint = http://127.0.0.1:{ports['s3.port']}\n"
            f"access_key_id = {key}\nsecret_access_key = {secret}\n")
        (home / "users.json").write_text(json.dumps({"identities": [
            {"name": key, "credentials": [{"accessKey": key, "secretKey": secret}], "actions": ["Admin"]}]}))
        # No proxy and no account of the user may take part.
        self.environment = {"PATH": f"{PROGRAMS}:{os.defpath}", "HOME": str(home),
                            "RCLONE_CONFIG": str(home / "rclone.conf"), "AWS_EC2_METADATA_DISABLED": "true"}
        for part in parts:  # no option moves these sockets
            self.addCleanup(Path(f"/tmp/seaweedfs-{part}-grpc-{ports[f'{part}.port.grpc']}.sock").unlink, missing_ok=True)
        with open(home / "weed.log", "wb") as log:
            self.spawn("server", "-s3", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.peers=none",
                       "-master.telemetry=false", "-master.volumeSizeLimitMB=16", "-volume.max=32",
                       "-volume.minFreeSpace=0", "-s3.config=users.json", "-s3.port.iceberg=0",
                       "-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock",
                       *(f"-{name}={port}" for name, port in ports.items()),
                       program=str(PROGRAMS / "weed"), env=self.environment, cwd=home, stdout=log, stderr=log)
        wait_until(lambda: listens(ports["s3.port"]), "the S3 server listens", timeout_s=90)

    def type(self, script: str, status: int = 0) -> str:
        script = script.replace("/backup/orders", str(self.store))
        done = subprocess.run(["bash", "-ec", f'sluice() {{ "$0" "$@"; }}{script}', os.path.abspath(BINARY)],
                              env=self.environment, capture_output=True, timeout=seconds(60), preexec_fn=die_with_parent)
        self.assertEqual(done.returncode, status, done.stderr)
        return done.stdout.decode()

    def test_a_backup_goes_to_s3_and_comes_back(self) -> None:
        self.start_server()
        source = self.cluster(1, groups=2)
        self.fill(source, 0)
        for options in ((), ("--compress=zstd",), ("--keep-runs=1",)):
            self.trim(source, 1, self.lines(source, 1, *(self.random.randbytes(500).hex() for _ in range(300))) - 100)
            self.backup(source, "--part-bytes=64KiB", *options, status=3 if options else 0)  # The trim is a gap.
            self.type(UPLOAD)
            self.assertEqual({"LOCK", *self.type("\nrclone lsf s3:backups/orders").split()},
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
