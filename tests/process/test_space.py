"""Disk use follows what is retained, also if quiet groups and old logs live beside busy ones."""

import json
import os
import time
import unittest

import test_full_disk as full_disk
from harness.case import ProcessTest
from harness.env import seconds, wait_until

MIB = 1 << 20
MINUTES = float(os.environ.get("SLUICE_SPACE_MINUTES", "0.3"))
SAMPLES = os.environ.get("SLUICE_SPACE_FILE", "")  # for perf/plot-space

SEGMENT_BYTES = 2 * MIB
ENTRY_BYTES = 20_000
COLD, BUSY, QUIET = 1, (2, 3), tuple(range(4, 10))
BUSY_BYTES = 8 * MIB  # what each busy group retains
TURNS = round(600 * MINUTES)  # of a tenth of a second; the old log grows in the first third
COLD_BYTES = TURNS // 3 * 10 * ENTRY_BYTES
SHORT_SHARE_MAX, ROOMY_SHARE_MAX, SEGMENTS_MAX = 1.3, 2.5, 10  # as docs/operating/deploy.md says


class SpaceTest(ProcessTest):
    def used(self, node):
        total = 0
        for directory, _, names in os.walk(node.directory):
            for name in names:
                try:
                    total += os.path.getsize(os.path.join(directory, name))
                except FileNotFoundError:  # retired meanwhile
                    pass
        return total

    def start(self, groups, disk_bytes=None):
        cluster = self.cluster(groups=groups, start=False, **{"segment-bytes": SEGMENT_BYTES,
                                                              "batch-bytes-max": 65536})
        for node in cluster.nodes.values() if disk_bytes else ():
            disk = node.directory + ".disk"
            os.mkdir(disk)
            self.assertEqual(full_disk.mount_tmpfs(disk, None, disk_bytes), "")
            self.addCleanup(full_disk._run, "umount", "-l", disk)
            node.directory = node.options["data-dir"] = os.path.join(disk, "data")
        self.addCleanup(cluster.close)  # before the disks go
        cluster.found()
        return cluster, cluster.pipe()

    def retain(self, cluster, group, size):
        self.sluice("group", "set", group, "--retain-bytes", size, "--cluster",
                    ",".join(cluster.addresses()), "--cluster-id", cluster.name, check=0)

    def append_all(self, pipe, group, count, size_bytes):
        answers = []
        for number in range(count):
            pipe.submit({"op": "append", "group": group, "timeout_ms": 30_000,
                         "producer": 1, "sequence": next(self.sequences[1, group]),
                         "data": f"{group}-{number}".ljust(size_bytes, ".")}, answers.append)
        wait_until(lambda: len(answers) == count, f"{count} answers", 60)
        self.assertTrue(all(a["ok"] for a in answers), answers[-1])

    def test_one_entry_of_a_quiet_group_does_not_hold_the_segments_of_a_busy_one(self):
        cluster, pipe = self.start(groups=2)
        self.retain(cluster, 1, 2 * MIB)
        for _ in range(40):
            self.append_all(pipe, 0, 1, 100)
            self.append_all(pipe, 1, 50, ENTRY_BYTES)
        # 40 MB were written, with an entry of group 0 in each MB.
        wait_until(lambda: max(self.used(node) for node in cluster.nodes.values()) < 20 * MIB,
                   "the space is free", 60)
        for node in cluster.nodes.values():
            node.kill()
        for node in cluster.nodes.values():
            node.start()
        pipe = cluster.pipe()
        cluster._control = pipe
        committed = cluster.wait_until_equal((0,))
        for node in cluster.nodes:
            entries = cluster.read_all(node, 0, 1, committed[0])
            data = [e["data"] for e in entries if not e.get("internal")]
            self.assertEqual([text.rstrip(".") for text in data], ["0-0"] * 40)

    def sample(self, cluster, begin):
        """What each node retains of clients' entries, and what its files take."""
        one = {"second": round(time.monotonic() - begin, 1), "nodes": {}}
        for node, groups in cluster.statuses().items():
            entries = sum(groups[group]["last_index"] + 1 - groups[group]["first_index"]
                          for group in (COLD, *BUSY))
            one["nodes"][node] = {"retained_bytes": entries * ENTRY_BYTES,
                                  "used_bytes": self.used(cluster.nodes[node])}
        if SAMPLES:
            with open(SAMPLES, "a") as file:
                file.write(json.dumps(one) + "\n")
        return one

    def test_an_old_log_and_quiet_groups_beside_busy_ones(self):
        self.check_mixed_groups(*self.start(groups=10), ROOMY_SHARE_MAX, busy_entries=30)

    def test_the_same_groups_take_less_where_space_is_short(self):
        try:
            full_disk._enter_mount_namespace()
        except OSError as error:
            self.skipTest(f"needs a mount: {error}")
        disk_bytes = (COLD_BYTES + len(BUSY) * BUSY_BYTES) * 7 // 4 + SEGMENTS_MAX * SEGMENT_BYTES
        self.check_mixed_groups(*self.start(groups=10, disk_bytes=disk_bytes), SHORT_SHARE_MAX, busy_entries=10)

    def check_mixed_groups(self, cluster, pipe, share_max, busy_entries):
        """Without the cleaner, the quiet groups would hold all that the busy ones write, which is far beyond the bound."""
        for group in BUSY:
            self.retain(cluster, group, BUSY_BYTES)
        begin = time.monotonic()

        def is_in_bounds(one):
            return all(node["used_bytes"] <= share_max * node["retained_bytes"] +
                       SEGMENTS_MAX * SEGMENT_BYTES for node in one["nodes"].values())

        for turn in range(TURNS):
            if turn < TURNS // 3:
                self.append_all(pipe, COLD, 10, ENTRY_BYTES)
            for group in BUSY:
                self.append_all(pipe, group, busy_entries, ENTRY_BYTES)
            self.append_all(pipe, QUIET[turn % len(QUIET)], 1, 200)
            if turn % 20 == 0:
                self.sample(cluster, begin)
            time.sleep(seconds(0.1))
        # With all that goes on, not after it.
        for _ in range(60):
            if is_in_bounds(last := self.sample(cluster, begin)):
                break
            for group in BUSY:
                self.append_all(pipe, group, 10, ENTRY_BYTES)
            time.sleep(seconds(0.5))
        self.assertTrue(is_in_bounds(last), last)
        self.assertGreater(min(node["retained_bytes"] for node in last["nodes"].values()), COLD_BYTES)


if __name__ == "__main__":
    unittest.main()
