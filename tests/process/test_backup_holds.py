"""`sluice backup` while the cluster trims the entries that the run has not read yet."""

import json
import os
import signal
import subprocess
import unittest

import test_full_disk as disks
from harness.copies import CopiesCase, at
from harness.env import free_port, seconds, wait_until
from harness.metrics import get


class SlowRunCase(CopiesCase):
    def pause_a_run(self, source, *options: str) -> subprocess.Popen:
        """Stops it within group 0. By then it has asked for the ends of all groups, and for its holds."""
        self.lines(source, 0, *["x" * 1024] * 256)
        run = self.spawn("backup", self.store, *at(source), "--bytes-per-s=64KiB", "--part-bytes=4KiB", "--json",
                         *options, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        parts = len(list(self.store.glob("*.part")))
        wait_until(lambda: len(list(self.store.glob("*.part"))) > parts + 1, "the run reads group 0")
        run.send_signal(signal.SIGSTOP)
        return run

    def bytes_read(self) -> int:
        return sum(part.stat().st_size for part in self.store.glob("*.part"))

    def finish(self, run: subprocess.Popen, status: int = 0) -> tuple[dict, str]:
        run.send_signal(signal.SIGCONT)
        report, said = run.communicate(timeout=seconds(120))
        self.assertEqual(run.returncode, status, said)
        return json.loads(report), said.decode()


class BackupHoldsTest(SlowRunCase):
    def test_a_trim_during_a_run_counts_for_all_other_readers(self) -> None:
        source = self.cluster(groups=2, batch_bytes_max=4096, no_spread_leaders=None)
        self.lines(source, 1, "before")
        holder = source.wait_for_leader(1)
        run = self.pause_a_run(source)
        self.lines(source, 0, "after")
        first = self.lines(source, 1, "after")
        self.trim(source, 1, first)
        wait_until(lambda: [one["first_index"] for one in source.group_status(1).values()] == [first] * 3,
                   "each node shows the trim")
        self.assertEqual(self.data(source, 1), ["after"])
        self.move_leaders(source, f"--from={holder}")
        report, _ = self.finish(run)
        self.assertEqual((report["gaps"], report["torn"]), ([], []))
        new = self.restored()
        self.assertEqual(self.data(new, 1), ["before"])
        self.assertNotIn("after", self.data(new, 0))

    def test_a_run_that_loses_its_holds_takes_a_later_cut(self) -> None:
        source = self.cluster(1, groups=2, batch_bytes_max=4096)
        self.lines(source, 1, "before")
        run = self.pause_a_run(source)
        self.lines(source, 0, "cause")
        self.trim(source, 1, self.lines(source, 1, "effect"))
        source.nodes[1].kill()
        source.nodes[1].start()
        self.lines(source, 1, "restarted")
        self.assertEqual(self.finish(run)[0]["torn"], [])
        new = self.restored()
        self.assertEqual((self.data(new, 0)[-1], self.data(new, 1)), ("cause", ["effect", "restarted"]))

    def test_a_follower_keeps_its_holds_through_a_failed_run(self) -> None:
        source = self.cluster(1, groups=2, batch_bytes_max=4096)
        self.backup(source)
        self.lines(source, 1, "held")
        run = self.pause_a_run(source, "--follow", "--every=1s", "--timeout-ms=3000")
        self.trim(source, 1, self.lines(source, 1, "after"))
        source.nodes[1].pause()
        run.send_signal(signal.SIGCONT)
        self.assertIn(b"next run goes on", run.stderr.readline())
        source.nodes[1].resume()
        self.assertEqual(json.loads(run.stdout.readline())["gaps"], [])

    def test_a_group_that_is_deleted_during_a_run_moves_the_cut(self) -> None:
        source = self.cluster(1, groups=2, batch_bytes_max=4096)
        self.lines(source, 1, "before")
        run = self.pause_a_run(source)
        self.lines(source, 0, "group 1 is done")
        self.sluice("group", "delete", 1, *at(source), check=0)
        report, _ = self.finish(run, status=3)
        self.assertEqual((report["torn"], [gap["group"] for gap in report["gaps"]]), ([], [1]))
        self.assertEqual(self.data(self.restored(), 0)[-1], "group 1 is done")

    def test_a_deletion_in_each_try_tears_nothing(self) -> None:
        source = self.cluster(1, groups=4, batch_bytes_max=4096)
        for group in (1, 2, 3):
            self.lines(source, group, "saved")
        self.backup(source)
        run = self.pause_a_run(source, "--timeout-ms=60000")
        for group in (1, 2, 3):
            if group > 1:
                run.send_signal(signal.SIGCONT)
                wait_until(lambda: self.bytes_read() > (group - 1) * (256 << 10) + (64 << 10), "the next try has begun", 60)
                run.send_signal(signal.SIGSTOP)
            self.lines(source, 0, *["x" * 1024] * 256 * (group < 3), f"group {group} is done")
            self.sluice("group", "delete", group, *at(source), check=0)
        report, _ = self.finish(run)
        self.assertEqual((report["torn"], report["gaps"]), ([], []))
        new = self.restored()
        done = [line for line in self.data(new, 0) if "done" in line]
        for group in (1, 2, 3):
            is_deleted = new.control.append("x", group=group).get("code") == "unknown_group"
            self.assertTrue(f"group {group} is done" in done or not is_deleted, "the effect has its cause")


class BackupOnASmallDiskTest(SlowRunCase):
    def tear_a_run(self, *options: str):
        """Returns the cluster, and the command, which is paused in its last try."""
        disk_bytes = 24 << 20
        source = self.cluster(1, start=False, groups=2, **disks.SMALL)
        node = source.nodes[1]
        disk = node.directory + ".disk"
        os.mkdir(disk)
        try:
            disks._enter_mount_namespace()
        except OSError as error:
            raise unittest.SkipTest(f"no mount namespace may be made here: {error}") from None
        self.assertEqual(disks.mount_tmpfs(disk, None, disk_bytes), "")
        self.addCleanup(disks._run, "umount", "-l", disk)
        node.directory = node.options["data-dir"] = os.path.join(disk, "data")
        source.start()

        def outrun_the_hold() -> None:
            for _ in range(disk_bytes // 1_000_000 + 2):
                self.trim(source, 1, self.lines(source, 1, *["y" * 50_000] * 20) + 1)
            self.trim(source, 1, self.lines(source, 1, "kept"))
            self.lines(source, 0, *["x" * 1024] * 256)  # the next try reads these first

        run = self.pause_a_run(source, "--timeout-ms=120000", *options)
        for tries in (1, 2):
            outrun_the_hold()
            run.send_signal(signal.SIGCONT)
            wait_until(lambda: self.bytes_read() > tries * (256 << 10) + (64 << 10), "the next try has begun")
            run.send_signal(signal.SIGSTOP)
        outrun_the_hold()
        self.assertNotIn("the disk is full", node.log())
        return source, run

    def test_follow_shows_a_torn_run_and_ends_with_3_even_after_a_whole_one(self) -> None:
        port = f"127.0.0.1:{free_port()}"
        _, run = self.tear_a_run("--follow", "--every=1s", "--metrics", port)
        run.send_signal(signal.SIGCONT)
        self.assertEqual([json.loads(run.stdout.readline())["torn"] for _ in range(2)], [[1], []])
        wait_until(lambda: "\nsluice_backup_torn 0\n" in get(port, "/metrics")[1], "the last run is whole")
        run.terminate()
        self.assertIn(b"the backup has got 1 inconsistent run", run.communicate(timeout=seconds(60))[1])
        self.assertEqual(run.returncode, 3)

    def test_a_run_that_hangs_fills_no_disk_and_says_that_it_is_torn(self) -> None:
        source, run = self.tear_a_run()
        report, said = self.finish(run, status=3)
        self.assertEqual(report["torn"], [1])
        self.assertIn("not consistent", said)
        self.refused("--partial", "restore", self.store, "--check")
        self.backup(source)
        self.assertEqual(self.data(self.restored(), 1), ["kept"])
