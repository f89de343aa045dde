"""A node with several data directories: it spreads its shards, and refuses every directory that is not its own."""

import fcntl
import itertools
import json
import os
import shutil
import signal
import subprocess
from pathlib import Path

import test_full_disk
from harness import faults
from harness.case import ProcessTest
from harness.disks import add_directories, streams_by_directory
from harness.env import die_with_parent, wait_until
from harness.metrics import scrape, with_metrics

GROUPS = range(6)
SMALL = {"segment_bytes": 1 << 20, "batch_bytes_max": 64 << 10, "disk_reserve_bytes": 1, "groups": len(GROUPS)}


class DisksCase(ProcessTest):
    def filled_node(self, extra=2, shards=3):
        """It is stopped."""
        cluster = self.cluster(1, start=False, shards=shards, **SMALL)
        node = cluster.nodes[1]
        paths = add_directories(node, extra)
        cluster.found()
        self.append_to_all(cluster)
        self.assertEqual(node.stop(), 0)
        return cluster, node, *paths

    def append_to_all(self, cluster):
        pipe = cluster.pipe()
        for group in GROUPS:
            self.append_ok(pipe, f"entry {len(cluster.pipes)} of group {group}", group, timeout_ms=30_000)

    def refusal(self, node, check=1, **options):
        """The last line of a start that must fail."""
        before = node.options
        node.options = before | {name.replace("_", "-"): value for name, value in options.items()}
        done = self.sluice(*node.arguments()[1:], check=check)
        node.options = before
        return done.stderr.decode().splitlines()[-1]


class DisksTest(DisksCase):
    def test_a_cluster_keeps_its_entries_through_kills_and_an_added_disk(self):
        cluster = self.cluster(start=False, shards=3, **SMALL)
        add_directories(cluster.nodes[1], 2)
        add_directories(cluster.nodes[2], 1)
        cluster.found()
        self.assertEqual(streams_by_directory(cluster.nodes[1]), [[0], [1], [2]])
        self.assertEqual(streams_by_directory(cluster.nodes[2]), [[0, 2], [1]])
        loads = [self.load(cluster, f"load{group}", group=group, producer=group + 1, rate=100, window=4) for group in range(3)]
        for node, more in zip(cluster.nodes.values(), (0, 1, 2), strict=True):
            for load in loads:
                load.wait_for(10)
            node.kill()
            add_directories(node, more)
            node.start()
            self.assertEqual(streams_by_directory(node), [[0], [1], [2]])
        self.check(cluster, GROUPS)

    def test_a_change_of_the_shards_spreads_the_new_streams(self):
        cluster, node, _ = self.filled_node(extra=1, shards=2)
        add_directories(node, 1)
        self.assertIn("3 data directories are too many for 2 shards", self.refusal(node, shards=0))
        node.options["shards"] = 4
        node.start()
        self.assertEqual(streams_by_directory(node), [[2, 5], [3], [4]])
        self.check(cluster, GROUPS)
        self.assertEqual(node.stop(), 0)
        self.assertIn("use --shards 3 or more", self.refusal(node, shards=2, extra_data_dir=[]))

    def test_a_missing_or_empty_directory_is_refused_and_nothing_is_made(self):
        cluster, node, _, second = self.filled_node()
        for path, given in (second, node.options["extra-data-dir"]), (second, []), (node.directory, [second]):
            os.rename(path, path + ".away")
            self.assertIn(f"{path} is missing", self.refusal(node, extra_data_dir=given))
            self.assertFalse(os.path.exists(path))
            os.mkdir(path)
            self.assertRegex(self.refusal(node, extra_data_dir=given), f"{path} is (missing, )?empty")
            self.assertIn(path, self.refusal(node, extra_data_dir=given, peer=[], join=node.address))
            self.assertEqual(os.listdir(path), [])
            os.rename(path + ".away", path)
        node.start()
        self.check(cluster, GROUPS)

    def test_exchanged_and_foreign_directories_are_refused(self):
        cluster, node, first, second = self.filled_node()
        other = self.cluster(1, start=False, shards=2, **SMALL)
        foreign, = add_directories(other.nodes[1], 1)
        other.found().close()
        single = self.cluster(1, **SMALL)
        single.close()

        def exchange(one, another):
            for source, target in (one, one + ".away"), (another, one), (one + ".away", another):
                os.rename(source, target)
        for one, another, words in ((first, second, f"{first} has the disk that was at {second}"),
                                    (node.directory, first, f"{node.directory} is an extra data directory of node 1"),
                                    (first, foreign, f"{first} belongs to another node"),
                                    (first, other.nodes[1].directory, f"{first} is the first data directory"),
                                    (first, single.nodes[1].directory, f"{first} has the files of a node"),
                                    (node.directory, single.nodes[1].directory, f"not that of node 1, to which {first} belongs")):
            exchange(one, another)
            self.assertIn(words, self.refusal(node))
            self.assertIn(words, self.sluice("doctor", *node.arguments()[2:], check=1).stdout.decode())
            exchange(one, another)
        node.start()
        self.check(cluster, GROUPS)

    def test_an_old_copy_of_one_directory_is_refused(self):
        cluster, node, extra = self.filled_node(extra=1, shards=2)
        node.start()
        node.pause()
        for path in extra, node.directory:
            shutil.copytree(path, path + ".old", symlinks=True)  # within the run, so it has all segments
        node.resume()
        self.append_to_all(cluster)
        self.assertEqual(node.stop(), 0)
        for path in extra, node.directory:
            os.rename(path, path + ".new")
            os.rename(path + ".old", path)
            self.assertIn(f"{path} is an older copy", self.refusal(node))
            if path == node.directory:  # its manifests would discard the newer segments of the other disk
                self.assertIn(f"{path} is an older copy", self.refusal(node, accept_data_loss=None))
            os.rename(path, path + ".old")
            os.rename(path + ".new", path)
        node.start()
        self.check(cluster, GROUPS)
        self.assertEqual(node.stop(), 0)
        shutil.rmtree(extra)
        os.rename(extra + ".old", extra)
        done = self.sluice("salvage", "--cluster-id", cluster.name, "--data-dir", node.directory, "--accept-data-loss",
                           "--extra-data-dir", extra, "--segment-bytes", 1 << 20, "--batch-bytes-max", 64 << 10, check=0, timeout_s=90)
        self.assertIn(f"{extra} is an older copy", (done.stdout + done.stderr).decode())
        node.start()

    def test_a_snapshot_from_the_run_that_crashed_is_refused_too(self):
        _, node, extra = self.filled_node(extra=1, shards=2)
        node.start()
        node.pause()
        shutil.copytree(extra, extra + ".old")
        record = Path(node.directory, "directory.b")
        seen = {record.read_bytes()}
        node.resume()
        wait_until(lambda: seen.add(record.read_bytes()) or len(seen) > 2, "the node counts on", 60)
        node.kill_and_settle()
        shutil.rmtree(extra)
        os.rename(extra + ".old", extra)
        self.assertIn(f"{extra} is an older copy", self.refusal(node))

    def test_a_disk_that_goes_away_stops_an_idle_node_and_its_mount_point_stays_empty(self):
        cluster, node, extra = self.filled_node(extra=1, shards=2)
        node.options["scrub-period"] = "off"
        node.start()
        node.pause()
        os.rename(extra, extra + ".away")
        os.mkdir(extra)
        node.resume()
        self.assertEqual(node.process.wait(60), 1)
        self.assertRegex(node.log().splitlines()[-1], f"{extra} has gone|shard-1.* No such file")
        self.assertEqual(os.listdir(extra), [])
        os.rename(extra + ".away", extra)
        node.start()
        self.check(cluster, GROUPS)

    def test_bad_lists_are_refused(self):
        _, node, first, second = self.filled_node()
        os.symlink(first, alias := first + ".link")
        os.mkdir(inner := second + "/inner")
        shutil.copytree(first, copy := first + ".copy")
        node.options["shards"] = 0
        for paths, words in (([first], f"does not name {second}"), ([first, second, first + "/"], "are the same"),
                             ([first, second, alias], "are the same"), ([first, second, node.directory], "are the same"),
                             ([first, second, inner], f"{inner} lies within {second}"), ([first, second, copy], "are copies"),
                             ([first, second, first + ".typo"], ".typo is missing"), ([node.log_path], "Not a directory")):
            self.assertIn(words, self.refusal(node, extra_data_dir=paths))
        self.assertIn("is empty", self.refusal(node, check=2, extra_data_dir=f"{first},,{second}"))
        self.assertIn("use --shards 3 or more", self.refusal(node, check=2, shards=2))
        with open(second + "/LOCK") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            self.assertIn(f"{second} is in use", self.refusal(node))

    def test_the_node_remembers_its_directories_and_follows_one_to_a_new_path(self):
        cluster, node, first, second = self.filled_node()
        os.rename(first, moved := first + ".moved")
        Path(second, "directory.a").write_bytes(b"damaged")
        config = Path(self.directory, "node.toml")
        config.write_text(f"extra_data_dirs = {json.dumps([second, moved])}\n")
        del node.options["extra-data-dir"]
        for options in {"config": config}, {"config": []}:
            node.options |= options
            node.start()
            self.append_to_all(cluster)
            self.check(cluster, GROUPS)
            self.assertEqual(node.stop(), 0)
        self.sluice("inspect", node.directory, check=0)
        for name in "directory.a", "directory.b":
            Path(second, name).write_bytes(b"damaged")
        self.assertIn(f"in {second}: damaged", self.refusal(node))
        self.assertIn(f"in {second}: damaged", self.sluice("inspect", node.directory, check=1).stdout.decode())

    def test_a_restore_writes_to_all_directories(self):
        cluster, node = self.filled_node(extra=0, shards=1)
        node.start()
        backup = os.path.join(self.directory, "backup")
        self.sluice("backup", backup, "--cluster", node.address, check=0)
        new = self.cluster(1, start=False, name="restored", shards=2, **SMALL).nodes[1]
        extra, = add_directories(new, 1)
        self.sluice("restore", backup, "--cluster-id", "restored", "--node-id", 1, "--data-dir", new.directory,
                    "--extra-data-dir", extra, "--shards", 2, "--segment-bytes", "8MiB", check=0)
        self.assertEqual(streams_by_directory(new), [[0], [1]])
        new.options |= {"segment-bytes": "8MiB", "batch-bytes-max": "1MiB"}
        new.start()
        for group in 0, 1:
            self.assertEqual(self.sluice("read", "--cluster", new.address, "--group", group, "--timeout-ms", 30_000, check=0).stdout,
                             f"entry 1 of group {group}\n".encode())


class KilledStartTest(DisksCase):
    def kill_at_each_step(self, cluster, expected):
        """Each step that arranges the directories ends with an fsync of the main thread."""
        if not faults.LIBRARY:
            self.skipTest("needs SLUICE_FAULTS, which a build with a sanitizer does not have")
        node = cluster.nodes[1]
        paths = [node.directory, *node.options["extra-data-dir"]]
        for path in paths:
            os.makedirs(path, exist_ok=True)
            shutil.copytree(path, path + ".before", symlinks=True)
        for step in itertools.count(1):
            for path in paths:
                shutil.rmtree(path)
                shutil.copytree(path + ".before", path, symlinks=True)
            environment = os.environ | {"LD_PRELOAD": faults.LIBRARY, "SLUICE_FATAL_SYNC": str(step)}
            with subprocess.Popen(node.arguments(), stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, env=environment,
                                  preexec_fn=die_with_parent) as process:
                has_started = bool(process.stdout.readline())
                process.kill()
            self.assertEqual(process.returncode, -signal.SIGKILL)
            node.start()
            self.assertEqual(streams_by_directory(node), expected, f"killed at step {step}")
            cluster._control = None  # each first start founds another cluster
            self.check(cluster, GROUPS)
            cluster.control.destroy()
            node.kill_and_settle()
            if has_started:
                return self.assertGreater(step, 20)

    def test_the_first_start(self):
        cluster = self.cluster(1, start=False, shards=2, **SMALL)
        add_directories(cluster.nodes[1], 1)
        self.kill_at_each_step(cluster, [[0], [1]])

    def test_a_start_that_moves_a_shard(self):
        cluster, node = self.filled_node(extra=0, shards=2)
        add_directories(node, 1)
        self.kill_at_each_step(cluster, [[0], [1]])


class SmallDiskTest(DisksCase):
    mount = test_full_disk.FullDiskTest.mount
    unmount = test_full_disk.FullDiskTest.unmount

    @classmethod
    def setUpClass(cls):
        test_full_disk.FullDiskTest.setUpClass()  # enters a mount namespace

    def test_a_full_disk_is_named_and_stops_only_its_own_shard(self):
        cluster = self.cluster(1, start=False, shards=2, **SMALL)
        node = cluster.nodes[1]
        small, = add_directories(node, 1)
        self.mount(cluster, [test_full_disk.mount_tmpfs], small, 8 << 20)
        address = with_metrics(cluster)[1]
        pipe = cluster.found().pipe()
        wait_until(lambda: pipe.append("x" * 50_000, group=1).get("code") == "no_space", "the small disk is full", 60)
        self.assertTrue(pipe.append("there is room", group=0, timeout_ms=30_000).get("ok"))

        node.wait_for_log(f"(data directory {small})")
        self.assertNotIn("same filesystem", node.log())
        health = self.sluice("health", "--cluster", node.address)
        self.assertIn(f"the disk of {small} on node 1", (health.stdout + health.stderr).decode())
        self.assertRegex(self.sluice("status", "--cluster", node.address, "--space", check=0).stdout.decode(), f"FULL.* in {small}")
        status = cluster.control.status(1, timeout_ms=30_000)
        self.assertEqual({one["path"]: one["space"]["disk_full"] for one in status["directories"]}, {node.directory: False, small: True})
        metrics = scrape(address)
        self.assertEqual([metrics[f'directory_full{{directory="{number}"}}'] for number in (0, 1)], [0, 1])
        self.assertEqual((metrics["disk_size_bytes"], metrics['directory_size_bytes{directory="1"}']), (8 << 20, 8 << 20))

        self.assertEqual(node.stop(), 0)
        with open(small + "/filler", "wb", buffering=0) as filler, self.assertRaises(OSError):
            while True:
                filler.write(bytes(4096))
        node.start()
        self.assertEqual(node.stop(), 0)

    def test_a_shard_stays_if_the_new_disk_has_no_room(self):
        cluster, node = self.filled_node(extra=0, shards=2)
        small, = add_directories(node, 1)
        self.mount(cluster, [test_full_disk.mount_tmpfs], small, 1 << 20)
        node.start()
        node.wait_for_log(f"to {small}: No space left on device")
        self.assertEqual(streams_by_directory(node), [[0, 1], []])
        self.check(cluster, GROUPS)
