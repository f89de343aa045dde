"""S36: a node's disk is full, really full: a small filesystem of its own under its data directory.

Mounts are made in a mount namespace of this process and its children, which takes them away with
the last of them, however they end. Where the kernel permits no mount the tests are skipped.
"""

import contextlib
import ctypes
import errno
import glob
import itertools
import os
import re
import shlex
import shutil
import subprocess
import threading
import time
import unittest

from harness import page
from harness.case import ProcessTest
from harness.damage import find, overwrite, summary_of, used_segments, zero_chunk_header
from harness.env import seconds, wait_until
from harness.history import History

PAGE = "docs/operating/troubleshoot.md"
CLONE_NEWNS = 0x00020000
CLONE_NEWUSER = 0x10000000
NODE = 1  # whose disk it is
DISK_BYTES = 64 << 20
SMALL_DISK_BYTES = 16 << 20  # that the log alone fills
BTRFS_BYTES = 128 << 20  # smaller ones cannot be made
XFS_BYTES = 400 << 20  # likewise
SEGMENT_BYTES = 1 << 20
SMALL = {"segment_bytes": SEGMENT_BYTES, "batch_bytes_max": 64 << 10}
FREE_FOR_THE_LOG_BYTES = 4 << 20
# Some MB/s: the disk is full in seconds, and does not fill again before a test is over.
LOAD = {"window": 64, "rate": 500, "entry_bytes": 4000, "timeout_ms": 10_000}
STANDSTILL_S = 1.5
# Whose disks are filled, one after the other.
ORDERS = ((2,), (3, 1), (1, 2, 3), (3, 2, 1))
ROUNDS = int(os.environ.get("SLUICE_FULL_ROUNDS", len(ORDERS)))

_libc = ctypes.CDLL(None, use_errno=True)


def _unshare(flags):
    if _libc.unshare(flags) != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def _run(*command):
    """Its complaint, empty if there is none."""
    path = os.environ.get("PATH", "") + ":/usr/sbin:/sbin"
    try:
        done = subprocess.run(command, capture_output=True, timeout=60,
                              env={**os.environ, "PATH": path, "LC_ALL": "C"})
    except (OSError, subprocess.TimeoutExpired) as error:
        return str(error)
    return "" if done.returncode == 0 else done.stderr.decode(errors="replace").strip()


def _enter_mount_namespace():
    """Root may; others may, with tmpfs in it, where user namespaces are permitted."""
    try:
        _unshare(CLONE_NEWNS)
    except PermissionError:
        user, group = os.getuid(), os.getgid()
        _unshare(CLONE_NEWUSER | CLONE_NEWNS)
        for name, text in (("setgroups", "deny"), ("uid_map", f"0 {user} 1"),
                           ("gid_map", f"0 {group} 1")):
            with open(f"/proc/self/{name}", "w") as file:
                file.write(text)
    complaint = _run("mount", "--make-rprivate", "/")
    if complaint:
        raise OSError(complaint)


def mount_ext4(directory, image, size_bytes):
    with open(image, "wb") as file:
        file.truncate(size_bytes)
    # No blocks kept back for root, who runs the tests.
    return (_run("mkfs.ext4", "-q", "-F", "-m", "0", image) or
            _run("mount", "-o", "loop", image, directory))


def mount_btrfs(directory, image, _size_bytes):
    with open(image, "wb") as file:
        file.truncate(BTRFS_BYTES)
    return (_run("mkfs.btrfs", "-q", "-f", "--mixed", image) or
            _run("mount", "-o", "loop", image, directory))


def mount_btrfs_with_metadata_apart(directory, image, _size_bytes):
    """As on each disk of a normal size."""
    with open(image, "wb") as file:
        file.truncate(BTRFS_BYTES)
    return _run("mkfs.btrfs", "-q", "-f", image) or _run("mount", "-o", "loop", image, directory)


def mount_xfs(directory, image, _size_bytes):
    with open(image, "wb") as file:
        file.truncate(XFS_BYTES)
    return _run("mkfs.xfs", "-q", "-f", image) or _run("mount", "-o", "loop", image, directory)


def mount_large_sectors(directory, image, _size_bytes):
    """A disk that takes no direct write of less than 16 KiB."""
    with open(image, "wb") as file:
        file.truncate(XFS_BYTES)
    done = subprocess.run(["losetup", "--find", "--show", "--sector-size", "16384", image],
                          capture_output=True, text=True, timeout=60)
    if done.returncode != 0:
        return done.stderr
    device = done.stdout.strip()
    complaint = (_run("mkfs.xfs", "-q", "-s", "size=16384", "-b", "size=16384", device) or
                 _run("mount", device, directory))
    _run("losetup", "--detach", device)  # when it is not mounted any more
    return complaint


def mount_tmpfs(directory, _image, size_bytes):
    return _run("mount", "-t", "tmpfs", "-o", f"size={size_bytes}", "tmpfs", directory)


class Neighbour(threading.Thread):
    """Another program: its file takes each block that is free, as soon as it is."""

    def __init__(self, path):
        super().__init__(daemon=True)
        self.path = path
        self.ends = threading.Event()
        self.waits = threading.Event()

    def run(self):
        with open(self.path, "ab", buffering=0) as file:
            while not self.ends.is_set():
                try:
                    file.write(bytes(64 << 10))
                except OSError:
                    try:
                        file.write(bytes(4096))
                    except OSError:
                        self.waits.set()
                        time.sleep(0.001)

    def end(self):
        self.ends.set()
        self.join()


class FullDiskTest(ProcessTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        try:
            _enter_mount_namespace()
        except OSError as error:
            raise unittest.SkipTest(f"no mount namespace may be made here: {error}") from None

    # --- building blocks -----------------------------------------------------------------------

    def start_cluster(self, mounts, disk_bytes=DISK_BYTES, nodes=(NODE,), **options):
        """Three nodes by default; `nodes` have small disks, made by the first of `mounts` that works."""
        cluster = self.cluster(start=False, **SMALL, **options)
        for i in nodes:
            node = cluster.nodes[i]
            disk = node.directory + ".disk"
            os.mkdir(disk)
            self.mount(cluster, mounts, disk, disk_bytes)
            node.directory = node.options["data-dir"] = os.path.join(disk, "data")
        self.disk = os.path.dirname(cluster.nodes[NODE].directory)
        self.disks = {i: os.path.dirname(cluster.nodes[i].directory) for i in nodes}
        return cluster.found()

    def mount(self, cluster, mounts, disk, disk_bytes):
        complaints = []
        for mount in mounts:
            complaint = mount(disk, disk + ".image", disk_bytes)
            if not complaint:
                self.addCleanup(self.unmount, cluster, disk)
                return
            complaints.append(f"{mount.__name__}: {complaint}")
        self.skipTest("no small filesystem can be mounted here: " + "; ".join(complaints))

    def unmount(self, cluster, disk):
        cluster.close()  # nobody has a file open there any more
        complaint = _run("umount", disk) and _run("umount", "-l", disk)
        self.assertEqual(complaint, "", f"{disk} is still mounted")

    def free_bytes(self, node=NODE):
        fs = os.statvfs(self.disks[node])
        return fs.f_bavail * fs.f_frsize

    def filler(self, node=NODE):
        return os.path.join(self.disks[node], "filler")

    def fill(self, leave_bytes, node=NODE, syncs=False):
        """Somebody else's file takes the disk but for some bytes."""
        with open(self.filler(node), "wb", buffering=0) as file:
            while (surplus := self.free_bytes(node) - leave_bytes) > 0:
                try:
                    file.write(bytes(min(1 << 20, surplus)))
                except OSError as error:  # the node has taken the rest meanwhile
                    self.assertEqual(error.errno, errno.ENOSPC)
                    return
                if syncs:
                    os.fdatasync(file.fileno())

    def make_leader(self, cluster, wanted):
        """By killing others while they lead. Chance decides, so not for sure."""
        for _ in range(10):
            leader = cluster.wait_for_leader()
            if leader == wanted:
                return
            cluster.nodes[leader].kill()
            cluster.wait_for_leader(but_not=(leader,))
            cluster.nodes[leader].start()

    def commit_index(self, cluster, node):
        one = cluster.group_status().get(node)
        return one["commit_index"] if one else 0

    def wait_until_full(self, cluster, load):
        """Until there is no room for a segment, and NODE's log stands still while the others' goes
        on. Its last index."""
        def last_index():
            return cluster.group_status()[NODE]["last_index"]

        def stands_still():
            # btrfs calls blocks free that it gives to no file. So the node's word counts as well.
            has_room = self.free_bytes() > SEGMENT_BYTES + (64 << 10)
            if has_room and "the disk is full" not in cluster.nodes[NODE].log():
                load.wait_for(10, timeout_s=60)
                return False
            before = last_index()
            until = time.monotonic() + seconds(STANDSTILL_S)
            while time.monotonic() < until:
                load.wait_for(50, timeout_s=60)
                if last_index() != before or cluster.leader() in (None, NODE):
                    return False
            return True
        wait_until(stands_still, f"node {NODE} has no room left ({self.free_bytes()} bytes free)",
                   90)
        return last_index()

    def assert_others_go_on(self, cluster, load, rounds=6):
        for _ in range(rounds):
            load.wait_for(100, timeout_s=60)
            # It can win an election after a stall, and then hands over.
            wait_until(lambda: cluster.group_status()[NODE]["role"] != "leader",
                       "the node without room does not lead")
        self.assertTrue(cluster.nodes[NODE].running(), cluster.nodes[NODE].log())

    def wait_until_caught_up(self, cluster):
        goal = max(self.commit_index(cluster, i) for i in cluster.nodes)
        wait_until(lambda: self.commit_index(cluster, NODE) >= goal,
                   f"node {NODE} has index {goal}", 60)

    # --- tests ---------------------------------------------------------------------------------

    def wait_for_line(self, cluster, words):
        wait_until(lambda: words in cluster.nodes[NODE].log(), f"the node says: {words}", 10)

    def run_with_filler(self, mounts, lead_first):
        cluster = self.start_cluster(mounts)
        if lead_first:
            self.make_leader(cluster, NODE)
        load = self.load(cluster, "load", **LOAD)
        load.wait_for(100)
        self.fill(FREE_FOR_THE_LOG_BYTES, syncs=mount_btrfs in mounts)  # It counts the room of unwritten bytes as free.
        starts = cluster.nodes[NODE].starts
        self.wait_until_full(cluster, load)
        self.assert_others_go_on(cluster, load)
        self.wait_for_line(cluster, "the disk is full")
        os.unlink(self.filler())
        self.wait_until_caught_up(cluster)
        self.wait_for_line(cluster, "the disk takes writes again")
        self.assertEqual(cluster.nodes[NODE].starts, starts, "it went on by itself")
        load.wait_for(100)
        self.check(cluster)

    def test_s36_the_others_go_on_and_the_full_node_returns_when_there_is_room(self):
        self.run_with_filler([mount_ext4, mount_tmpfs], lead_first=False)

    def test_s36_a_leader_whose_disk_is_full_hands_over(self):
        self.run_with_filler([mount_ext4, mount_tmpfs], lead_first=True)

    def test_s36_likewise_on_a_filesystem_in_memory(self):
        """Where O_DIRECT may be missing."""
        self.run_with_filler([mount_tmpfs], lead_first=False)

    def test_s36_a_node_starts_without_any_room_and_loses_nothing(self):
        cluster = self.start_cluster([mount_ext4, mount_tmpfs])
        load = self.load(cluster, "load", **LOAD)
        load.wait_for(100)
        self.fill(FREE_FOR_THE_LOG_BYTES)
        stuck_at = self.wait_until_full(cluster, load)
        node = cluster.nodes[NODE]
        node.kill()
        self.fill(0)
        node.start()
        load.wait_for(100, timeout_s=60)  # the others go on
        os.unlink(self.filler())
        self.assertGreaterEqual(cluster.group_status()[NODE]["last_index"], stuck_at,
                                "what it had before")
        self.wait_until_caught_up(cluster)
        self.check(cluster)

    def trim(self, cluster, first):
        self.sluice("trim", "--cluster", ",".join(cluster.addresses()), "--cluster-id", "demo",
                    "--group=0", "--first", first, check=0)

    def check_behind_trims(self, cluster):
        """Of what was acknowledged, everything is there that no trim took."""
        for load in self.loads:
            load.finish()
        commit = cluster.wait_until_equal()[0]
        first = max(one["first_index"] for one in cluster.group_status().values())
        left = History()
        left.appends = {key: append for key, append in self.history.appends.items()
                        if all(answer["index"] >= first for answer in append.acknowledged())}
        left.check({0: {i: cluster.read_all(i, 0, first, commit) for i in cluster.nodes}})

    def follow_the_page(self, cluster, first):
        """Runs the commands of the section on full disks, with the names of this cluster."""
        section = page.section("A disk is full", PAGE)
        commands = re.search(r"```\n(.*?)```", section, re.DOTALL).group(1).splitlines()
        names = {"$N": ",".join(cluster.addresses()), "orders": "demo", "100000": str(first)}
        said = ""
        for command in commands:
            program, *words = shlex.split(command, comments=True)
            self.assertEqual(program, "sluice")
            said += self.sluice(*(names.get(word, word) for word in words), check=0).stdout.decode()
        return said

    def fill_every_disk(self, mounts, **options):
        """A cluster whose log has filled all three disks, by nobody's help."""
        cluster = self.start_cluster(mounts, SMALL_DISK_BYTES, nodes=(1, 2, 3), **options)
        load = self.load(cluster, "load", **{**LOAD, "timeout_ms": 2000})
        wait_until(lambda: load.acknowledged > 100, "the first entries are acknowledged", 60)

        def stands_still():
            before = load.acknowledged
            time.sleep(seconds(2 * STANDSTILL_S))
            full = sum("the disk is full" in node.log() for node in cluster.nodes.values())
            return before == load.acknowledged and full >= 2
        wait_until(stands_still, "nothing is taken any more", 90)
        load.finish()
        return cluster

    def test_s36_where_every_disk_is_full_service_resumes_with_the_room(self):
        cluster = self.fill_every_disk([mount_tmpfs])

        def refusal():  # During an election, it has another code.
            answer = self.append(cluster.control, "without room", timeout_ms=2000)
            self.assertFalse(answer["ok"], answer)
            return answer.get("code") == "no_space" and answer
        answer = wait_until(refusal, "an append finds no space")
        self.assertEqual((answer.get("error"), answer.get("code")), ("refused", "no_space"), answer)
        self.assertIn(answer.get("full_node_id"), cluster.nodes, answer)
        commits = {i: self.commit_index(cluster, i) for i in cluster.nodes}
        for i, commit in commits.items():  # reads go on
            self.assertEqual(len(cluster.read_all(i, 0, 1, commit)), commit)
        for i in cluster.nodes:
            disk = os.path.dirname(cluster.nodes[i].directory)
            self.assertEqual(_run("mount", "-o", f"remount,size={DISK_BYTES}", disk), "")
        self.append_ok(cluster.pipe(), "with room again", timeout_ms=30_000)
        self.assertEqual([node.starts for node in cluster.nodes.values()], [1, 1, 1])
        self.check(cluster)

    def test_s110_a_benchmark_says_that_its_disk_became_full(self):
        disk = os.path.join(self.directory, "disk")
        os.mkdir(disk)
        self.mount(self.cluster(start=False), [mount_ext4, mount_tmpfs], disk, DISK_BYTES)
        arguments = ["bench", "--data-dir", disk, "--segment-bytes", SEGMENT_BYTES,
                     "--batch-bytes-max", 64 << 10, "--entry-bytes", 4000, "--seconds", 100]
        done = self.sluice(*arguments, "--retain", 0, timeout_s=90, check=1)
        said = (done.stdout + done.stderr).decode()
        self.assertIn(f"the disk of {disk} became full", said)
        self.assertNotIn("NOT equal", said)
        done = self.sluice(*arguments, "--retain", "1GiB", check=1)
        self.assertIn("MiB are free", self.assert_one_clear_line(done.stderr))
        self.assertEqual([name for name in os.listdir(disk) if name != "lost+found"], [])

    def test_s36_where_every_disk_is_full_a_trim_makes_room(self):
        cluster = self.fill_every_disk([mount_ext4, mount_tmpfs])
        said = self.follow_the_page(cluster, max(self.commit_index(cluster, i)
                                                 for i in cluster.nodes))
        self.assertGreaterEqual(said.count("FULL"), 2, said)  # a majority is enough
        self.append_ok(cluster.pipe(), "after the trim", timeout_ms=20_000)
        self.check_behind_trims(cluster)

    def test_s36_a_trim_makes_room_under_fsync_never(self):
        cluster = self.fill_every_disk([mount_ext4, mount_tmpfs], fsync="never")
        self.follow_the_page(cluster, max(self.commit_index(cluster, i) for i in cluster.nodes))
        self.append_ok(cluster.pipe(), "after the trim", timeout_ms=20_000)
        self.check_behind_trims(cluster)

    def test_a_trim_of_a_quiet_log_frees_its_segments_under_fsync_never(self):
        cluster = self.cluster(1, fsync="never", **SMALL)
        target = "--cluster", cluster.nodes[1].address, "--cluster-id", cluster.name
        self.sluice("append", *target, stdin=(b"x" * 3999 + b"\n") * 1100, check=0)
        for first in 400, 1100:  # the first trim moves the vote, which is synced under every policy
            oldest = used_segments(cluster.nodes[1].directory)[0]
            self.trim(cluster, first)
            wait_until(lambda path=oldest: not path.exists(), f"{oldest.name} is gone")

    def test_s36_restarts_on_full_disks_leave_room_for_a_trim(self):
        cluster = self.fill_every_disk([mount_ext4, mount_tmpfs])
        before = max(self.commit_index(cluster, i) for i in cluster.nodes)
        for _ in range(5):  # each start needs an empty segment, and gives one back
            for node in cluster.nodes.values():
                node.kill()
            for node in cluster.nodes.values():
                node.start()
        wait_until(lambda: cluster.leader() is not None and
                   self.commit_index(cluster, cluster.leader()) > before, "a leader commits", 60)
        self.trim(cluster, before)
        self.append_ok(cluster.pipe(), "after the trim", timeout_ms=20_000)
        self.check_behind_trims(cluster)

    def restart_beside_a_neighbour(self, mounts, end):
        cluster = self.start_cluster(mounts)
        load = self.load(cluster, "load", **LOAD)
        load.wait_for(1500, timeout_s=60)
        load.finish()
        node = cluster.nodes[NODE]
        neighbour = Neighbour(self.filler())
        neighbour.start()
        self.assertTrue(neighbour.waits.wait(seconds(30)), "the disk is full")
        for turn in range(12):
            end(node)
            if turn % 3 == 2:  # killed while it starts
                node.spawn()
                time.sleep(self.random.random() * 0.2)
                node.kill()
            node.start()
        neighbour.end()

        def commit_of_all_entries():  # a new leader does not know it at first
            commit = self.commit_index(cluster, cluster.wait_for_leader())
            return commit if commit >= load.acknowledged else None
        self.trim(cluster, wait_until(commit_of_all_entries, "a leader has committed all entries", 60))
        os.unlink(self.filler())
        self.append_ok(cluster.pipe(), "after the trim", timeout_ms=20_000)
        cluster.wait_until_equal(timeout_s=30)

    def test_s36_a_start_gives_no_block_away_to_a_program_that_writes(self):
        self.restart_beside_a_neighbour([mount_ext4, mount_tmpfs], lambda node: node.stop())

    def test_s36_nor_does_the_start_after_a_kill(self):
        self.restart_beside_a_neighbour([mount_ext4, mount_tmpfs], lambda node: node.kill())

    def append_until_refused(self, cluster, groups, stored):
        """Appends to the groups in turns, until the disks have stayed full for a while. Adds what is
        acknowledged to `stored`, {group: {index: data}}, and returns the number of these entries."""
        pipe, count, refusals = cluster.pipe(), 0, 0
        deadline = time.monotonic() + seconds(120)
        for number in itertools.count():
            self.assertLess(time.monotonic(), deadline, "the disks do not become full")
            group, data = groups[number % len(groups)], f"{number}".ljust(28_000, ".")
            answer = pipe.append(data, group=group, timeout_ms=1000)
            if answer.get("ok"):
                stored.setdefault(group, {})[answer["index"]] = data
                count, refusals = count + 1, 0
            elif answer.get("code") == "no_space" and (refusals := refusals + 1) == 3:
                return count
            self.assertTrue(all(node.running() for node in cluster.nodes.values()))

    def trim_whole(self, cluster, group):
        end = cluster.group_status(group)[cluster.wait_for_leader(group)]["commit_index"]
        self.sluice("trim", "--cluster", ",".join(cluster.addresses()), "--cluster-id", "demo",
                    "--group", group, "--first", end + 1, check=0)

    def assert_stored(self, cluster, group, entries):
        leader = cluster.wait_for_leader(group)  # a full follower can lack entries
        wait_until(lambda: cluster.group_status(group)[leader]["commit_index"] >= max(entries), "the entries are committed")
        found = {entry["index"]: entry.get("data") for entry in cluster.read_all(leader, group, 1, max(entries))}
        self.assertEqual([index for index, data in entries.items() if found[index] != data], [])

    def trim_every_second_group(self, mount, size=1, **options):
        nodes = range(1, size + 1)
        cluster = self.start_cluster([mount], 24 << 20, nodes=nodes, size=size, groups=4, **options)
        wait_until(lambda: mount is not mount_btrfs or len(self.ballast()) == 4, "the node has its ballast")
        self.fill(16 << 20, syncs=True)
        stored = {}
        before = self.append_until_refused(cluster, (0, 1, 2, 3), stored)
        self.assertGreater(before, 200)
        for group in 1, 3:
            self.trim_whole(cluster, group)
        self.append_ok(cluster.pipe(), "after the trim", group=1, timeout_ms=30_000)
        wait_until(lambda: all(cluster.group_status(group)[NODE]["commit_index"] >= max(stored[group]) for group in (0, 2)),
                   "the node that was full first has all entries", 60)
        after = self.append_until_refused(cluster, (0, 2), stored)
        # Half of the entries are gone. Space comes back in whole segments, of 36 entries each.
        self.assertGreater(after, before // 2 - 2 * 36)
        for node in cluster.nodes.values():
            node.kill()
        cluster.start()
        for group in 0, 2:
            self.assert_stored(cluster, group, stored[group])

    def test_s36_a_trim_of_half_of_each_segment_frees_that_half(self):
        self.trim_every_second_group(mount_ext4)

    def test_s36_it_does_so_on_three_nodes(self):
        self.trim_every_second_group(mount_ext4, size=3)

    def test_s36_it_does_so_on_a_follower_with_a_reserve_of_three(self):
        self.trim_every_second_group(mount_ext4, size=3, disk_reserve_bytes=1)

    def test_s36_a_trim_in_one_thread_makes_room_for_another(self):
        cluster = self.start_cluster([mount_ext4], 48 << 20, size=1, groups=20, shards=2)
        stored = {}
        self.append_until_refused(cluster, range(1, 20, 2), stored)
        self.append_until_refused(cluster, (0,), stored)
        trimmed = len(stored[1]) + len(stored[3])
        self.assertGreater(trimmed, 4 * 36)
        for group in 1, 3:
            self.trim_whole(cluster, group)
        # Up to three segments stay with the other thread: in its reserve, and as the end of its log.
        for _ in range(trimmed - 3 * 36):
            self.append_ok(cluster.control, "." * 28_000, timeout_ms=30_000)

    def test_s36_it_does_so_on_xfs(self):
        self.trim_every_second_group(mount_xfs)

    def test_s36_it_does_so_on_btrfs(self):
        self.trim_every_second_group(mount_btrfs)

    def ballast(self):
        return glob.glob(os.path.join(self.disk, "data/shard-0/ballast-?"))

    def fill_data_and_metadata(self):
        with open(self.filler(), "ab", buffering=0) as file:
            for size in 4 << 20, 64 << 10, 4096:
                with contextlib.suppress(OSError):
                    while file.write(bytes(size)):
                        os.fsync(file.fileno())
        with contextlib.suppress(OSError):
            for number in itertools.count():
                os.setxattr(self.filler(), f"user.{number}", bytes(3500))

    def another_program_fills(self, mount, **options):
        cluster = self.start_cluster([mount], size=1, groups=2, **options)
        node, stored = cluster.nodes[NODE], {}
        self.sluice("append", "--cluster", node.address, "--cluster-id", "demo", "--group", 1,
                    stdin=(b"x" * 3999 + b"\n") * 2000, check=0)
        neighbour = threading.Thread(target=self.fill_data_and_metadata)
        neighbour.start()
        while neighbour.is_alive():
            self.append_until_refused(cluster, (0,), stored)
        for end in node.kill, node.stop, node.kill:
            end()
            node.start()
            self.assert_stored(cluster, 0, stored[0])
        self.trim_whole(cluster, 0)
        self.trim_whole(cluster, 1)
        self.append_ok(cluster.pipe(), "after the trim", timeout_ms=30_000)
        os.unlink(self.filler())
        wait_until(lambda: len(self.ballast()) == 4, "the node has its ballast again", 60)

    def test_s36_a_node_runs_starts_and_trims_on_a_btrfs_that_another_program_fills(self):
        self.another_program_fills(mount_btrfs)

    def test_s36_also_if_the_space_for_metadata_is_apart(self):
        self.another_program_fills(mount_btrfs_with_metadata_apart)

    def test_s36_also_with_a_weak_fsync_policy(self):
        self.another_program_fills(mount_btrfs_with_metadata_apart, fsync="interval=10ms")

    def test_s36_consumers_commit_on_full_disks(self):
        cluster = self.start_cluster([mount_tmpfs], 8 << 20, nodes=(1, 2, 3))
        stored = {}
        self.append_until_refused(cluster, (0,), stored)
        read = ("read", "--cluster", ",".join(cluster.addresses()), "--consumer", "mail", "--count", 1, "--timeout-ms", 20_000)
        lines = [self.sluice(*read, check=0).stdout.decode().strip() for _ in range(3)]
        # The log can also have entries whose appends timed out.
        log = cluster.read_all(cluster.wait_for_leader(), 0, 1, sorted(stored[0])[2])
        self.assertEqual(lines, [entry["data"] for entry in log if entry.get("data")][:3])

        def is_refused_for_space():  # During an election, the refusal has another code.
            answer = cluster.control.append("ordinary", timeout_ms=1000)
            self.assertFalse(answer["ok"], answer)
            return answer.get("code") == "no_space"
        wait_until(is_refused_for_space, "an ordinary append finds no space")

    def test_s36_where_files_are_copied_on_write(self):
        """btrfs: without the attribute that the node sets, overwriting would need free blocks."""
        self.run_with_filler([mount_btrfs], lead_first=False)

    def test_a_node_without_room_for_its_entries_deletes_the_cut_files_in_a_new_term(self):
        cluster = self.start_cluster((mount_tmpfs,))
        node = cluster.nodes[NODE]
        for i in range(150):
            self.append_ok(cluster.control, f"entry-{i:03d}".ljust(50_000, "."), timeout_ms=30_000)
        cluster.wait_until_equal()
        node.kill()
        cluster.wait_for_leader(but_not=(NODE,))
        term = max(one["term"] for one in cluster.group_status().values())
        zero_chunk_header(*find(node, b"entry-020."))
        shutil.rmtree(os.path.join(node.directory, "shard-0/index"))
        self.fill(256 << 10)
        node.start()
        wait_until(lambda: "votes again" in node.log(), "the node has caught up", 60)
        self.assertGreater(cluster.group_status()[NODE]["term"], term)
        self.check(cluster)

    def test_damaged_summaries_on_a_full_disk_are_reported_and_cost_no_entry(self):
        cluster = self.cluster(start=False, size=1, scrub_period="off", tail_bytes=1 << 20, **SMALL)
        node = cluster.nodes[NODE]
        disk = node.directory + ".disk"
        os.mkdir(disk)
        self.mount(cluster, [mount_tmpfs], disk, SMALL_DISK_BYTES)
        node.directory = node.options["data-dir"] = os.path.join(disk, "data")
        self.disks = {NODE: disk}
        cluster.start()
        lines = [f"entry-{i:03d}".ljust(50_000, ".") for i in range(80)]
        for line in lines:
            self.append_ok(cluster.control, line, timeout_ms=30_000)
        self.assertEqual(node.stop(), 0)
        node.start()  # now it needs the summaries to find old entries
        self.fill(0)
        wait_until(lambda: cluster.control.append("." * 50_000, timeout_ms=1000).get("code") == "no_space",
                   "the log has no room", 60)
        summaries = {path: path.read_bytes() for path in map(summary_of, used_segments(node.directory)[:3])}
        for path, content in summaries.items():
            overwrite(path, 0, bytes(len(content)))
        done = self.sluice("read", "--cluster", node.address, "--count", len(lines), "--timeout-ms", 20_000, check=0)
        self.assertEqual(done.stdout.decode().split(), lines)
        wait_until(lambda: re.search("cannot write into .*index: No space left", node.log()), "the node reports it")
        os.unlink(self.filler())
        wait_until(lambda: all(path.read_bytes() == content for path, content in summaries.items()),
                   "the summaries are whole again", 60)
        self.wait_for_line(cluster, "index again")
        self.assertNotIn("damaged", node.log())

    def test_a_disk_with_large_sectors_works_and_the_node_says_that_it_is_slower(self):
        cluster = self.start_cluster([mount_large_sectors])
        load = self.load(cluster, "load", **LOAD)
        load.wait_for(300)
        self.assertIn("takes direct writes of 16384 bytes", cluster.nodes[NODE].log())
        cluster.nodes[NODE].kill()
        cluster.nodes[NODE].start()
        load.wait_for(300)
        self.check(cluster)

    def test_s82_a_start_that_fails_does_not_call_the_end_clean(self):
        """What a killed process left in memory may not be on the disk."""
        cluster = self.cluster(start=False, size=1, fsync="never", **SMALL)
        node = cluster.nodes[NODE]
        disk = node.directory + ".disk"
        os.mkdir(disk)
        self.mount(cluster, [mount_tmpfs], disk, DISK_BYTES)
        node.directory = node.options["data-dir"] = os.path.join(disk, "data")
        self.disks = {NODE: disk}
        cluster.start()
        self.append_ok(cluster.pipe(), "in memory", timeout_ms=15_000)
        node.kill()
        mark = os.path.join(node.directory, "shard-0", "run")

        def runs():  # engine/storage/identity.fbs, Run
            with open(mark, "rb") as file:
                return file.read(6)[5] & 1
        self.assertTrue(runs())
        self.fill(0)
        node.options["segment-bytes"] = DISK_BYTES // 2  # there is no space for such a segment
        node.spawn()
        self.assertEqual(node.process.wait(seconds(20)), 1, node.log())
        self.assertIn("no space", node.log())
        self.assertTrue(runs(), "a power failure now would take entries")
        node.options["segment-bytes"] = SEGMENT_BYTES
        os.unlink(self.filler())
        node.start()
        self.assertEqual(node.stop(), 0)
        self.assertFalse(runs())

    def test_s36_whichever_disks_are_full_a_trim_alone_brings_service_back(self):
        cluster = self.start_cluster([mount_ext4, mount_tmpfs], nodes=(1, 2, 3))
        more = [self.random.sample((1, 2, 3), self.random.randint(1, 3)) for _ in range(ROUNDS)]
        for turn, order in enumerate([*ORDERS, *more][:ROUNDS]):
            load = self.load(cluster, f"load{turn}", **{**LOAD, "timeout_ms": 2000})
            load.wait_for(50, timeout_s=60)
            for node in order:
                self.fill(FREE_FOR_THE_LOG_BYTES, node)
            # More than is free, and than the segments that were ready hold.
            until = time.monotonic() + seconds(60)
            goal = load.acknowledged + 8 * FREE_FOR_THE_LOG_BYTES // LOAD["entry_bytes"]
            while load.acknowledged < goal and time.monotonic() < until:
                before = load.acknowledged
                time.sleep(seconds(STANDSTILL_S))
                if load.acknowledged == before and len(order) > 1:
                    break
            load.finish()
            self.trim(cluster, max(self.commit_index(cluster, i) for i in cluster.nodes))
            self.append_ok(cluster.pipe(), f"after trim {turn}", timeout_ms=20_000)
            self.check_behind_trims(cluster)
            for node in order:
                os.unlink(self.filler(node))
        self.assertEqual([node.starts for node in cluster.nodes.values()], [1, 1, 1])

    def test_s36_a_trim_makes_room_on_a_follower_that_alone_is_full(self):
        cluster = self.start_cluster([mount_ext4, mount_tmpfs], SMALL_DISK_BYTES)
        load = self.load(cluster, "load", **LOAD)
        self.wait_until_full(cluster, load)
        self.assert_others_go_on(cluster, load)  # by more than a segment that was ready may hold
        load.finish()
        # The others can get further ahead than the small disk holds, if this test was slow.
        fitting_from = max(self.commit_index(cluster, i) for i in cluster.nodes) - SMALL_DISK_BYTES // 2 // LOAD["entry_bytes"]
        self.trim(cluster, max(self.commit_index(cluster, NODE), fitting_from))
        self.append_ok(cluster.pipe(), "after the trim", timeout_ms=20_000)
        cluster.wait_until_equal(timeout_s=15)

    def test_s36_a_trim_commits_through_a_follower_without_room_for_what_is_before_it(self):
        cluster = self.start_cluster([mount_ext4, mount_tmpfs], SMALL_DISK_BYTES)
        load = self.load(cluster, "load", **LOAD)
        stuck_at = self.wait_until_full(cluster, load)
        self.assert_others_go_on(cluster, load)
        load.finish()
        leader = cluster.wait_for_leader()
        first = self.commit_index(cluster, leader)
        self.assertGreater(first, stuck_at)
        other, = set(cluster.nodes) - {NODE, leader}
        cluster.nodes[other].kill()  # now NODE is needed for a majority
        self.trim(cluster, first)
        self.append_ok(cluster.pipe(), "after the trim", timeout_ms=20_000)
        cluster.nodes[other].start()
        self.check_behind_trims(cluster)

    def test_s36_it_does_so_after_a_restart_of_the_leader(self):
        # All that the follower lacks must fit into what it frees.
        cluster = self.start_cluster([mount_ext4, mount_tmpfs], 2 * SMALL_DISK_BYTES)
        load = self.load(cluster, "load", **LOAD)
        self.wait_until_full(cluster, load)
        self.assert_others_go_on(cluster, load)
        load.finish()
        leader = cluster.wait_for_leader(but_not=(NODE,))
        first = self.commit_index(cluster, leader)
        other, = set(cluster.nodes) - {NODE, leader}
        cluster.nodes[other].kill()
        cluster.nodes[leader].kill()
        cluster.nodes[leader].start()
        self.assertEqual(cluster.wait_for_leader(), leader)
        self.assertLess(self.commit_index(cluster, leader), first - 1)
        # It is refused until the leader has heard that NODE is full.
        wait_until(lambda: self.sluice("trim", "--cluster", ",".join(cluster.addresses()), "--cluster-id", "demo",
                                       "--group=0", "--first", first).returncode == 0, "the trim is committed", 90)
        self.append_ok(cluster.pipe(), "after the trim", timeout_ms=20_000)
        cluster.nodes[other].start()
        self.check_behind_trims(cluster)


if __name__ == "__main__":
    unittest.main()
