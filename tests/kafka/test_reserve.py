"""Consumer groups and deletions work while the disks are full."""

import os

import test_full_disk as full_disk
from harness.env import wait_until
from heartbeats import commit_error, commit_request, join_request
from state_case import StateCase


class ReserveTest(StateCase):
    def test_a_group_reads_and_a_topic_is_deleted_on_full_disks(self):
        try:
            full_disk._enter_mount_namespace()
        except OSError as error:
            self.skipTest(f"no mount namespace may be made here: {error}")
        cluster = self.kafka_cluster(start=False, command="kafka", shards=1)  # each shard would need its own reserve
        for node in cluster.nodes.values():
            os.mkdir(disk := node.directory + ".disk")
            if complaint := full_disk.mount_tmpfs(disk, "", 120 << 20):
                self.skipTest(complaint)
            self.addCleanup(full_disk._run, "umount", "-l", disk)
            node.directory = node.options["data-dir"] = disk + "/data"
        cluster.start()
        self.wait_for_brokers(self.nodes[1], 3)
        self.create_topic("t")

        def produces(topic, count):
            return self.kcat("-P", "-t", topic, "-X", "message.timeout.ms=3000", stdin=(b"x" * 100_000 + b"\n") * count,
                             check=None).returncode == 0
        wait_until(lambda: not produces("t", 100) and "FULL" in self.tool("status", check=None) and not produces("t", 1),
                   "the disks are full", 90)
        stored = self.consume("t", "-f", "%o\n")
        in_group = ("-G", "g", "-X", "auto.offset.reset=earliest", "-e", "-q", "-f", "%o\n", "t")
        first, second = (self.kcat(*in_group).stdout.decode().split() for _ in range(2))
        # A batch that was in flight when the disks became full can be committed later.
        self.assertEqual(first[:len(stored)], stored)
        offsets = [int(offset) for offset in first + second]
        self.assertEqual(offsets, sorted(set(offsets)), "the offset is committed")
        joined = self.ask_coordinator(join_request("kip-848", "m", ["t"]), lambda answer: answer.error)
        committed = self.ask_coordinator(commit_request("kip-848", "m", joined.epoch, "t", 1), commit_error)
        self.assertEqual((joined.partitions, commit_error(committed)), ([[0]], 0))
        self.tool("topic", "delete", "t", "--cluster-id", cluster.name)
        self.create_topic("u")
        wait_until(lambda: produces("u", 1), "the deletion has freed space", 60)
