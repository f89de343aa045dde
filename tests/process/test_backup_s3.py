"""The commands of docs/operating/s3.md, backups that rclone carries, and the archive, against SeaweedFS on loopback."""

import os
import shutil
import signal
import socket
import subprocess
import sys
import time
import unittest
from pathlib import Path
from unittest import mock

from harness import page
from harness.archive import ArchiveSteps
from harness.copies import ROOT, at
from harness.env import BINARY, die_with_parent, free_port, seconds, wait_until
from harness.placed import ask, placed_groups
from harness.s3 import without_accounts

sys.path.append(str(ROOT / "perf"))
from comparison import seaweed  # noqa: E402

PROGRAMS = seaweed.PROGRAMS
FIRST_RUN, ROTATION = page.read("docs/operating/s3.md").split("```")[1:4:2]
LOCAL_LIMITS = page.section("Keep less on the disks", "docs/operating/archive.md").split("```")[1]


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@unittest.skipUnless((PROGRAMS / "weed").exists(), "needs tools/install-deps s3")
class BackupS3Test(ArchiveSteps):
    def start_server(self) -> None:
        server = seaweed.Server(Path(self.directory, "s3"), [free_port() for _ in range(seaweed.PORTS_NEEDED)])
        program, *arguments = server.prepare(volume_mb=16)
        self.environment = {**server.environment, "PATH": f"{PROGRAMS}:{os.defpath}"}
        self.enterContext(mock.patch.dict(os.environ, {
            **without_accounts(), "AWS_ENDPOINT_URL": f"http://127.0.0.1:{server.port}",
            "AWS_ACCESS_KEY_ID": seaweed.KEY, "AWS_SECRET_ACCESS_KEY": seaweed.SECRET}, clear=True))
        self.addCleanup(server.remove_sockets)
        with open(server.home / "weed.log", "wb") as log:
            self.weed = self.spawn(*arguments, program=program, env=self.environment, cwd=server.home, stdout=log, stderr=log)
        wait_until(lambda: listens(server.port), "the S3 server listens", timeout_s=90)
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

    def add_lines(self, source, count: int = 300) -> int:
        return self.lines(source, 1, *(self.random.randbytes(500).hex() for _ in range(count)))

    def assert_equal(self, new, source) -> None:
        for group in (0, 1):
            self.assert_same(self.entries(new, group), self.entries(source, group))

    def test_the_commands_of_the_page(self) -> None:
        self.start_server()
        source = self.cluster(1, groups=2)
        self.fill(source, 0)
        self.add_lines(source, 40_000)
        places = {"$N": source.addresses()[0], "/srv/sluice": f"{self.directory}/node"}
        self.type(FIRST_RUN, places)
        self.add_lines(source)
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
        self.add_lines(source)
        self.backup(source, "--part-bytes=64KiB")
        self.rclone("sync", self.store, "s3:logs/a b+c/orders", "--exclude", "LOCK")
        self.store = "s3://logs/a b+c/orders"
        for options in ((), ("--compress=zstd",), ("--keep-runs=1", "--delete-delay=0s")):
            self.trim(source, 1, self.add_lines(source) - 100)
            self.backup(source, "--part-bytes=64KiB", *options, status=3)  # The trim is a gap.
        self.assertNotIn("00000001.part", self.rclone("lsf", "s3:logs/a b+c/orders"))
        self.assert_equal(self.restored(), source)

    def test_runs_that_overlap_or_are_killed_leave_a_whole_backup(self) -> None:
        self.start_server()
        source = self.cluster(1, groups=2)
        self.store = "s3://logs/orders"
        statuses = []
        for _ in range(8):
            self.add_lines(source, 3000)
            runs = [self.spawn("backup", self.store, *at(source), "--part-bytes=256KiB", "--keep-runs=2", "--delete-delay=0s",
                               stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) for _ in range(3)]
            time.sleep(self.random.uniform(0, 0.2))
            runs[0].kill()
            statuses += [run.wait(seconds(60)) for run in runs]
        self.assertIn(1, statuses, "no runs have overlapped")
        self.backup(source, "--verify=all")
        self.assert_equal(self.restored(), source)

    def test_the_archive_outlasts_kills_a_move_an_outage_and_its_cluster(self) -> None:
        self.start_server()
        self.store, key = "s3://logs/orders", Path(self.directory, "archive.key")
        key.write_text("5c" * 32)
        source = self.archived(4, archive_key_file=key)
        self.create(source, "orders", "--replicas=3")
        group = self.describe(source, "orders")["group"]
        self.type(LOCAL_LIMITS, {"$N": ",".join(source.addresses()), "shop": source.name, "--local-age 6h": "--local-bytes 64KiB"})
        load = self.load(source, "load", group=group, producer=1, rate=1000, entry_bytes=500)
        for _ in range(2):
            node = source.nodes[source.wait_for_leader(0)]
            node.kill()
            self.wait_for_run(f"--archive-key-file={key}")
            node.start()
        old = placed_groups(source)[group]["nodes"]
        ask(source, "group", "move", group, "--to", ",".join(map(str, {*source.nodes} - {old[0]})))
        self.weed.send_signal(signal.SIGSTOP)
        self.wait_for_health(source, 3, "nothing is freed")
        self.weed.send_signal(signal.SIGCONT)
        load.finish()
        self.wait_for_run(f"--archive-key-file={key}")
        self.wait_until_evicted(source, group, load.acknowledged - 1000)
        entries = self.indexed(source, group)
        self.assertEqual(len(entries), load.acknowledged)
        source.close()
        shutil.rmtree(source.directory)
        self.sluice("backup", self.store, "--list", "--strict", f"--archive-key-file={key}", check=0)
        self.assert_same(self.indexed(self.restored(f"--archive-key-file={key}"), "orders"), entries)
