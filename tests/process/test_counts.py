"""The counts of a counted log, which are Kafka's offsets, through backups and a salvage. Each producer appends three records."""

import shutil
import struct
import unittest
from pathlib import Path

from harness.counts import COUNTED, IDEMPOTENT_SEQUENCE, CountsCase, counts_of
from harness.damage import find, overwrite


class CountsTest(CountsCase):
    def test_a_restore_keeps_counts_and_producers_after_gaps_trims_and_expiry(self):
        source = self.counted_cluster(producers_max=1)
        indexes = [self.produce(source, producer) for producer in (1, 2, 3)]
        self.backup(source)
        self.trim(source, COUNTED, indexes[1])
        self.backup(source)

        def assert_restored(name, trimmed):
            new = self.restored(name=name, producers_max=1)
            self.assertEqual(counts_of(new, indexes[-1]), (trimmed, 3 * len(indexes), 3 * len(indexes) - 3))
            self.assertTrue(self.first_batch(new, 1).get("duplicate"))
            self.assertEqual(new.nodes[1].stop(), 0)

        assert_restored("trimmed", 3)
        self.assertEqual(self.sluice("backup", "expire", self.store, "--keep-runs", 1, "--json", check=0).stdout.count(b'"expired_runs":1'), 1)
        assert_restored("expired", 3)
        indexes += [self.produce(source, producer) for producer in (4, 5)]
        self.trim(source, COUNTED, indexes[-1])
        self.assertIn("trimmed before a backup had them", self.backup(source, status=3))
        assert_restored("gap", 12)

    def test_entries_that_a_damaged_backup_lacks_count_as_data(self):
        source = self.counted_cluster()
        for producer in 1, 2, 3:
            index = self.produce(source, producer)
            self.backup(source)
        (self.store / "00000002.part").unlink()
        new = self.cluster(1, start=False, name="partial")
        own = [f"--{name}={new.nodes[1].options[name]}" for name in ("cluster-id", "node-id", "data-dir", "shards", "segment-bytes")]
        self.sluice("restore", self.store, *own, "--partial", "--to-index", f"{COUNTED}={index + 2}", check=3)
        self.assertEqual(counts_of(new.start(), index).found_count, 6 + 1, "the epoch of the second producer counts")

    def test_after_a_salvage_counts_rise_and_a_backup_keeps_them(self):
        cluster = self.counted_cluster(scrub_period="off")
        node = cluster.nodes[1]
        indexes = [self.produce(cluster, producer, data=f"batch-{producer}.".ljust(5000, ".")) for producer in range(1, 7)]
        self.assertEqual(node.stop(), 0)
        for producer in 3, 4:  # the epoch between them stays readable
            segment, at = find(node, f"batch-{producer}.".encode())
            overwrite(segment, at - 96, bytes(96))
        epoch_of_5 = segment.read_bytes().index(struct.pack("<QQ", 1 << 48 | 5, IDEMPOTENT_SEQUENCE)) - 56
        overwrite(segment, epoch_of_5, bytes(96))
        shutil.rmtree(Path(node.directory, "shard-0/index"))
        said = self.sluice("salvage", "--accept-data-loss", "--cluster-id", cluster.name, "--data-dir", node.directory,
                           "--segment-bytes", node.options["segment-bytes"], check=0).stdout
        self.assertIn(b"offsets of later records may rise", said)
        node.start()
        self.backup(cluster)
        for each in cluster, self.restored():
            self.assertEqual([counts_of(each, indexes[i]).found_count for i in (1, 4, 5)], [3, 12 + 1, 15 + 1])


if __name__ == "__main__":
    unittest.main()
