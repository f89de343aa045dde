"""The owner of a group survives backups, their expiry, restores and copies."""

import json
import subprocess
import unittest

from harness.cluster import Cluster
from harness.copies import CopiesCase, at, to
from harness.env import wait_until

OFFSETS, COPY = {"kind": "offsets"}, {"kind": "copy"}
POSTGRES_PRODUCER = 0x7067 << 32  # wire/control.h


class BackupOwnersTest(CopiesCase):
    def setUp(self) -> None:
        super().setUp()
        self.source = self.cluster(1, groups=3)
        self.lines(self.source, 0, "order")

    def owners(self, cluster: Cluster) -> list[dict | None]:
        cluster.wait_for_leader()
        return [row.get("owner") for row in json.loads(self.sluice("group", "list", *at(cluster), "--json", check=0).stdout)]

    def keep_offsets_in(self, group: int) -> None:
        """Only the record of this owner shows it: no fence does."""
        self.sluice("read", *at(self.source), "--consumer", "mail", "--offsets-group", group, check=0)
        wait_until(lambda: self.owners(self.source)[group] == OFFSETS, "the owner")

    def trim_all(self, group: int) -> None:
        self.trim(self.source, group, self.source.wait_until_equal([group])[group] + 1, "--force")

    def test_a_restore_has_the_owners_of_its_moment_also_after_an_expiry(self) -> None:
        end = self.source.wait_until_equal([1])[1]
        before = json.loads(self.sluice("backup", self.store, *at(self.source), "--json", check=0).stdout)["time"]
        self.keep_offsets_in(1)
        self.backup(self.source)
        self.assertEqual(self.owners(self.restored(name="whole")), [None, OFFSETS, None])
        self.assertEqual(self.owners(self.restored("--to-time", before, name="time")), [None] * 3)
        self.assertEqual(self.owners(self.restored("--to-index", f"1={end}", name="index")), [None] * 3)
        self.trim_all(1)
        self.backup(self.source)
        self.assertEqual(self.owners(self.restored(name="trimmed")), [None, OFFSETS, None])
        self.assertEqual(json.loads(self.sluice("backup", "expire", self.store, "--keep-runs=1", "--json", check=0).stdout)["expired_runs"], 2)
        self.assertEqual(self.owners(self.restored(name="expired")), [None, OFFSETS, None])

    def test_a_backup_and_a_copy_of_a_trimmed_log_have_its_owner(self) -> None:
        self.keep_offsets_in(1)
        fence = {"op": "epoch", "group": 2, "producer": POSTGRES_PRODUCER, "epoch": 1, "fence": True}
        self.assertTrue(self.source.control.ask(fence)["ok"])
        for group in 1, 2:
            self.trim_all(group)
        self.backup(self.source)
        target = self.cluster(1, name="standby")
        self.sluice("copy", *at(self.source), *to(target), "--all", check=0)
        for cluster, plain in (self.restored(), None), (target, COPY):
            self.assertEqual(self.owners(cluster), [plain, OFFSETS, {"kind": "postgres"}])

    def test_a_follower_copies_a_later_owner_but_not_that_of_a_scratch_group(self) -> None:
        target = self.cluster(1, name="standby")
        bench = self.spawn("bench", *at(self.source), "--scratch", "--rate=50", "--seconds=150", "--warmup-seconds=0.1",
                           "--busy-poll-us=0", stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        self.assertTrue(any(line.startswith(b"measuring for") for line in bench.stderr))
        self.spawn("copy", *at(self.source), *to(target), "--all", "--follow", stdout=subprocess.DEVNULL)
        wait_until(lambda: self.sluice("read", *at(target), "--group", 3).stdout, "a copy of the load")
        self.keep_offsets_in(1)
        wait_until(lambda: self.owners(target) == [COPY, OFFSETS, COPY, COPY], lambda: f"the owner: {self.owners(target)}")
        self.sluice("read", *at(self.source), "--consumer", "after-the-owner", "--offsets-group", 1, check=0)
        wait_until(lambda: b"after-the-owner" in self.sluice("read", *at(target), "--group", 1).stdout, "the next entry")


if __name__ == "__main__":
    unittest.main()
