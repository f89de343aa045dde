"""The commands of docs/operating/s3.md, and backups that rclone carries, against SeaweedFS on loopback."""

import json
import os
import socket
import subprocess
import time
import unittest
from pathlib import Path
from unittest import mock

from harness import page
from harness.copies import ROOT, CopiesCase, at
from harness.env import BINARY, die_with_parent, free_port, seconds, wait_until
from harness.s3 import without_accounts

PROGRAMS = ROOT / "build/s3/bin"
FIRST_RUN, ROTATION = page.read("docs/operating/s3.md").split("```")[1:4:2]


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
        self.enterContext(mock.patch.dict(os.environ, {
            **without_accounts(), "AWS_ENDPOINT_URL": f"http://127.0.0.1:{ports['s3.port']}",
            "AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": secret}, clear=True))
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
        self.rclone("mkdir", "s3:logs")

    def rclone(self, *arguments: object) -> list[str]:
        done = subprocess.run([PROGRAMS / "rclone", *map(str, arguments)], env=self.environment, capture_output=True,
                              text=True, timeout=seconds(60), preexec_fn=die_with_parent)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.split()

    def type(self, script: str, places: dict[str, str]) -> None:
        done = subprocess.run(["bash", "-ec", f'sluice() {{ "$0" "$@"; }}{page.replaced(script, places)}', os.path.abspath(BINARY)],
                              cwd=self.directory, capture_output=True, timeout=seconds(60), preexec_fn=die_with_parent)
        self.assertEqual(done.returncode, 0, done.stderr)

    def add(self, source, count: int = 300) -> int:
        return self.lines(source, 1, *(self.random.randbytes(500).hex() for _ in range(count)))

    def assert_equal(self, new, source) -> None:
        for group in (0, 1):
            self.assert_same(self.entries(new, group), self.entries(source, group))

    def test_the_commands_of_the_page(self) -> None:
        self.start_server()
        source = self.cluster(1, groups=2)
        self.fill(source, 0)
        self.add(source, 40_000)
        places = {"$N": source.addresses()[0], "/srv/sluice": f"{self.directory}/node"}
        self.type(FIRST_RUN, places)
        self.add(source)
        self.type(ROTATION, places)
        key = Path(self.directory, "archive.key")
        self.assertEqual(len(key.read_text().split()), 1)
        self.store = "s3://logs/orders"
        self.assert_equal(self.restored(f"--archive-key-file={key}"), source)
        self.store = Path(self.directory, "download")
        self.rclone("copy", "s3:logs/orders", self.store)
        self.assert_equal(self.restored(f"--archive-key-file={key}", name="downloaded"), source)

    def test_a_directory_that_rclone_has_uploaded_goes_on_in_the_bucket(self) -> None:
        self.start_server()
        source = self.cluster(1, groups=2)
        self.fill(source, 0)
        self.add(source)
        self.backup(source, "--part-bytes=64KiB")
        self.rclone("sync", self.store, "s3:logs/a b+c/orders", "--exclude", "LOCK")
        self.store = "s3://logs/a b+c/orders"
        for options in ((), ("--compress=zstd",), ("--keep-runs=1", "--delete-delay=0s")):
            self.trim(source, 1, self.add(source) - 100)
            self.backup(source, "--part-bytes=64KiB", *options, status=3)  # The trim is a gap.
        self.assertNotIn("00000001.part", self.rclone("lsf", "s3:logs/a b+c/orders"))
        self.assert_equal(self.restored(), source)

    def test_runs_that_overlap_or_are_killed_leave_a_whole_backup(self) -> None:
        self.start_server()
        source = self.cluster(1, groups=2)
        self.store = "s3://logs/orders"
        statuses = []
        for _ in range(8):
            self.add(source, 3000)
            runs = [self.spawn("backup", self.store, *at(source), "--part-bytes=256KiB", "--keep-runs=2", "--delete-delay=0s",
                               stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) for _ in range(3)]
            time.sleep(self.random.uniform(0, 0.2))
            runs[0].kill()
            statuses += [run.wait(seconds(60)) for run in runs]
        self.assertIn(1, statuses, "no runs have overlapped")
        self.backup(source, "--verify=all")
        self.assert_equal(self.restored(), source)
