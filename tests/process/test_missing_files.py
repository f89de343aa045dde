"""What a start leaves behind, and what it says if files of the log are missing, odd or too many."""

import glob
import os
import shutil
import unittest

from harness.case import ProcessTest
from harness.damage import SMALL, is_whole
from harness.env import wait_until

RSS_BYTES_MAX = 500 << 20


def segments(node, shard=0):
    return sorted(glob.glob(os.path.join(node.directory, f"shard-{shard}", "*.segment")))


def disk_bytes(node):
    """The space that the node's files take, without summaries. It must not run: it renames and unlinks files."""
    assert not node.running()
    # A kill can interrupt the write of this file. The next start removes what is left of it.
    interrupted = glob.glob(os.path.join(node.directory, "admission.*"))
    assert len(interrupted) <= 1, interrupted
    total = -sum(os.stat(path).st_blocks * 512 for path in interrupted)
    for folder, _, names in os.walk(node.directory):
        total += sum(os.stat(os.path.join(folder, name)).st_blocks * 512 for name in names if ".summary" not in name)
    return total


def summaries(node):
    return glob.glob(os.path.join(node.directory, "shard-0", "index", "*.summary"))


class StartsTest(ProcessTest):
    def test_s85_starts_take_no_space(self):
        """Kills and clean ends, with a few entries in between, and elections."""
        cluster = self.cluster(size=1, **SMALL)
        node = cluster.nodes[1]
        node.wait_for_reserve()
        self.assertEqual(node.stop(), 0)
        bytes_max = disk_bytes(node)
        for i in range(60):
            node.start()
            cluster.wait_for_leader()
            if i % 3 == 0:
                self.append_ok(cluster.pipe(), f"entry {i}", timeout_ms=15_000)
            node.kill_and_settle() if i % 4 else self.assertEqual(node.stop(), 0)
            self.assertLessEqual(disk_bytes(node), bytes_max, f"after start {i}")
            self.assertLessEqual(len(summaries(node)), 2, f"after start {i}")  # this start's and the one before
        node.start()
        self.check(cluster)

    def test_starts_under_load_take_no_more_than_what_was_appended(self):
        cluster = self.cluster(**SMALL)
        load = self.load(cluster, "load", window=32, rate=500, entry_bytes=1000)
        node = cluster.nodes[1]
        for _ in range(12):
            load.wait_for(60)
            node.kill_and_settle()
            node.start()
        load.finish()
        cluster.wait_until_equal()
        appended = cluster.group_status()[1]["last_index"] * 1000
        self.assertEqual(node.stop(), 0)
        self.assertLess(disk_bytes(node), 4 * appended + 6 * SMALL["segment_bytes"])
        node.start()
        self.check(cluster)


class MissingFilesTest(ProcessTest):
    def filled(self, **options):
        """Three nodes with some segments each; node 1 is stopped."""
        cluster = self.cluster(**{**SMALL, **options})
        pipe = cluster.pipe()
        for i in range(80):
            self.append_ok(pipe, f"entry {i} ".ljust(30_000, "."), group=i % 2 if options else 0,
                           timeout_ms=15_000)
        cluster.wait_until_equal((0, 1) if options else (0,))
        self.assertEqual(cluster.nodes[1].stop(), 0)
        return cluster, cluster.nodes[1]

    def refuses(self, cluster, node, *parts):
        """It ends soon, with one line that names the damage and the way out. The others go on."""
        node.spawn()

        def ended():
            try:
                rss_bytes = node.rss_bytes()
            except (AssertionError, OSError):  # it has just ended
                rss_bytes = 0
            self.assertLess(rss_bytes, RSS_BYTES_MAX)
            return not node.running()
        try:
            wait_until(ended, "the node ends")
        finally:
            if node.running():
                node.kill_and_settle()
        self.assertEqual(node.process.returncode, 1, node.log())
        line = self.assert_one_clear_line(node.log().rsplit("--- node ", 1)[1].split("\n", 1)[1])
        self.assertLess(len(line), 1000)
        for part in parts:
            self.assertIn(part, line)
        self.append_ok(cluster.pipe(), "with two", timeout_ms=15_000)
        done = self.sluice("inspect", node.directory, check=1)
        self.assertLess(len(done.stdout), 20_000)
        return line

    def starts_again(self, cluster, node):
        node.start()
        self.check(cluster)

    def heals(self, cluster, node, named):
        """The others give it what is missing."""
        self.assertIn(named, self.sluice("inspect", node.directory, check=1).stdout.decode())
        node.start()
        self.assertLess(node.rss_bytes(), RSS_BYTES_MAX)
        wait_until(lambda: is_whole(node), "its files are whole", 60, 0.2)
        self.check(cluster)

    def test_s102_the_newest_segments_are_missing(self):
        cluster, node = self.filled()
        for path in segments(node)[-2:]:
            os.unlink(path)
        self.heals(cluster, node, "2 files are missing")

    def test_s78_the_files_of_a_shard_are_missing(self):
        """As if it were a disk that is not mounted: the directory is there, and empty."""
        cluster, node = self.filled()
        shard = os.path.join(node.directory, "shard-0")
        os.rename(shard, shard + ".away")
        os.mkdir(shard)
        self.refuses(cluster, node, "files are missing", "mounted", "serve --join")
        shutil.rmtree(shard)
        os.rename(shard + ".away", shard)
        self.starts_again(cluster, node)

    def test_s78_the_directory_of_one_shard_is_missing(self):
        cluster, node = self.filled(shards=2, groups=2)
        shutil.rmtree(os.path.join(node.directory, "shard-1"))
        self.refuses(cluster, node, "shard-1 is missing", "serve --join")

    def test_a_shard_does_not_blame_descriptors_if_another_cannot_start(self):
        """The socket then never listens. Short ticks let the first shard see that before it stops."""
        cluster, node = self.filled(shards=2, groups=2)
        shutil.rmtree(os.path.join(node.directory, "shard-1"))
        node.options["tick-ms"] = 1
        for _ in range(20):
            node.spawn()
            wait_until(lambda: not node.running(), "the node ends")
            said = node.log().rsplit("--- node ", 1)[1]
            self.assertIn("shard-1 is missing", said)
            self.assertNotIn("descriptor", said)
            self.assert_one_clear_line(said.split("\n", 1)[1])

    def test_s109_a_copy_under_another_name(self):
        cluster, node = self.filled()
        copy = os.path.join(node.directory, "shard-0", "f" * 16 + ".segment")
        shutil.copyfile(segments(node)[0], copy)
        self.refuses(cluster, node, os.path.basename(copy), "move it away")
        os.unlink(copy)
        self.starts_again(cluster, node)

    def test_s109_a_segment_that_grew(self):
        cluster, node = self.filled()
        path = segments(node)[1]
        os.truncate(path, 30 << 30)
        self.heals(cluster, node, "bad_size")

    def test_a_segment_that_shrank(self):
        cluster, node = self.filled()
        path = segments(node)[1]
        os.truncate(path, SMALL["segment_bytes"] // 2)
        self.heals(cluster, node, "bad_size")

    def test_s109_a_pipe_named_like_a_segment(self):
        cluster, node = self.filled()
        path = os.path.join(node.directory, "shard-0", "00000000000000ff.segment")
        os.mkfifo(path)
        self.refuses(cluster, node, os.path.basename(path), "no regular file")
        os.unlink(path)
        self.starts_again(cluster, node)

    def test_a_manifest_is_missing(self):
        """One copy is enough, and the next start writes the other again."""
        cluster, node = self.filled()
        copies = [os.path.join(node.directory, f"shard-0.manifest.{copy}") for copy in "ab"]
        for path in copies:
            os.unlink(path)
            node.start()
            cluster.wait_until_equal()
            self.assertEqual(node.stop(), 0)
        for path in copies:
            os.unlink(path)
        self.refuses(cluster, node, copies[0], "member replace")


if __name__ == "__main__":
    unittest.main()
