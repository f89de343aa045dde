"""Compacted topics on small disks: producers that outrun the passes, and a disk that is full already."""

import itertools
import json
import os
import pathlib
import shutil
from typing import Any

import confluent_kafka

import test_full_disk as full_disk
from compaction_case import CompactionCase
from harness.env import free_port, seconds, wait_until

MIB = 1 << 20
VALUE_BYTES = 50_000


class RoomCase(CompactionCase):
    def start_on_small_disk(self, size_mib: int) -> None:
        try:
            full_disk._enter_mount_namespace()
        except OSError as error:
            self.skipTest(f"no mount namespace may be made here: {error}")
        self.node = self.kafka_cluster(1, start=False, shards=1, segment_bytes=5 * MIB, metrics=f"127.0.0.1:{free_port()}").nodes[1]
        self.disk = self.node.directory + ".disk"
        os.mkdir(self.disk)
        if complaint := full_disk.mount_tmpfs(self.disk, "", size_mib * MIB):
            self.skipTest(complaint)
        self.addCleanup(full_disk._run, "umount", "-l", self.disk)
        self.node.directory = self.node.options["data-dir"] = self.disk + "/data"
        self.node.start()
        self.wait_until_ready(self.node)

    def create_compacted(self, name: str, **options: Any) -> None:
        before = self.metric(self.node, "compaction_partitions")
        self.create_topic(name, cleanup_policy="compact", **options)
        wait_until(lambda: self.metric(self.node, "compaction_partitions") > before, "the log is compacted", 60)

    def update(self, keys: int, versions: range, prefix: str = "k", **settings: Any) -> list[Any]:
        """Writes the keys in turn with librdkafka's defaults, and returns its errors."""
        producer, errors = confluent_kafka.Producer({"bootstrap.servers": self.bootstrap, **settings}), []
        for version in versions:
            for key in range(keys):
                producer.produce("t", f"{version} ".ljust(VALUE_BYTES, "."), f"{prefix}{key}", on_delivery=lambda error, _: errors.append(error))
        self.assertEqual(producer.flush(seconds(120)), 0)
        return [error for error in errors if error]

    def last_versions(self) -> dict[str, int]:
        return {key: int(value.split()[0]) for _, key, value in self.fetched()}

    def is_throttled(self) -> bool:
        return "\nsluice_groups_throttled 1\n" in self.page(self.node, "/metrics")


class RoomTest(RoomCase):
    def test_producers_that_outrun_the_passes_lose_nothing_and_fill_no_disk(self) -> None:
        self.start_on_small_disk(120)
        self.create_compacted("t")
        self.assertEqual(self.update(300, range(16)), [])  # twice the disk
        self.assertEqual(self.last_versions(), {f"k{key}": 15 for key in range(300)})
        self.assertNotIn("the disk is full", self.node.log())

    def test_keys_that_outgrow_the_disk_stop_only_their_partition_and_a_trim_leads_out(self) -> None:
        self.start_on_small_disk(100)
        self.create_compacted("t")
        self.create_topic("plain")
        rounds = itertools.count()

        def new_keys_fail() -> bool:
            """On a busy machine they can time out before the room is used up."""
            errors = self.update(2000, range(1), f"{next(rounds)}-", **{"message.timeout.ms": 4000})
            return bool(errors) and self.is_throttled() and "throttles 1 group" in self.tool("health", check=None)

        wait_until(new_keys_fail, "the metrics and `health` say that the partition is throttled", 60)
        self.put([("key", "value")], topic="plain")
        self.assertNotIn("the disk is full", self.node.log())
        self.configure("cleanup.policy=compact,delete")
        self.change("topic", "trim", "t", "--before", "end")
        self.assertEqual(self.update(100, range(1, 3)), [])

    def test_a_disk_recovers_that_has_no_room_for_a_copy_of_the_base(self) -> None:
        """That is how version 0.5.0 could leave it."""
        self.start_on_small_disk(2000)
        self.create_compacted("t", max_compaction_lag_ms=1)
        self.assertEqual(self.update(400, range(1)), [])
        wait_until(lambda: self.metric(self.node, "compaction_base_bytes") > 400 * VALUE_BYTES, "there is a base", 60)
        passes = self.metric(self.node, "compaction_passes_total")
        self.configure("max.compaction.lag.ms=1000000000")
        wait_until(lambda: self.metric(self.node, "compaction_passes_total") > passes, "the option has caused its pass", 60)
        self.assertEqual(self.update(400, range(1, 5)), [])
        self.assertEqual(self.node.stop(), 0)
        for spare in pathlib.Path(self.node.directory, "snapshots").glob("*.spare"):
            os.truncate(spare, min(spare.stat().st_size, MIB))
        for spare in sorted(pathlib.Path(self.node.directory).rglob("spare-*"))[3:]:
            spare.unlink()
        self.assertFalse(full_disk._run("mount", "-o", f"remount,size={shutil.disk_usage(self.disk).used}", self.disk))
        self.node.start()
        wait_until(lambda: shutil.disk_usage(self.disk).free > 20 * MIB, "shorter passes have freed space", 60)
        self.assertEqual(self.last_versions(), {f"k{key}": 4 for key in range(400)})
        self.assertEqual(self.update(400, range(5, 6)), [])

    def test_space_that_the_node_can_free_counts_as_free(self) -> None:
        self.start_on_small_disk(400)
        for name in "t", "stays":
            self.create_topic(name)
        for _ in range(20):  # So few dead bytes are not worth cleaning while there is room.
            self.put([("key", "." * 1_000_000)])
            self.put([("key", "." * 1_000_000)], topic="stays")
        self.change("topic", "trim", "t", "--before", "end")

        def reclaimable_bytes() -> float:
            free = next(line for line in self.page(self.node, "/metrics").splitlines() if line.startswith("sluice_disk_free_bytes "))
            return float(free.split()[1]) - shutil.disk_usage(self.disk).free

        wait_until(lambda: reclaimable_bytes() > 12 * MIB, "the metric counts the trimmed entries")
        usage, (node,) = shutil.disk_usage(self.disk), json.loads(self.tool("status", "--json"))
        self.assertLess(node["space"]["disk_percent"], 100 * usage.used / usage.total - 1)
