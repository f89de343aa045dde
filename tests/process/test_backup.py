"""`sluice backup` and `sluice restore`."""

import datetime
import json
import os
import shutil
import tarfile
import time
import unittest
from pathlib import Path

from harness.copies import CopiesCase, at, to, wire
from harness.env import BINARY, seconds, wait_until


def now() -> str:
    return datetime.datetime.now(datetime.timezone.utc).isoformat()


class BackupTest(CopiesCase):
    def test_the_commands_of_the_page(self) -> None:
        source = self.cluster(1, name="orders", groups=3)
        standby = self.cluster(1, name="standby")
        new = self.cluster(1, name="orders-2", start=False, shards=2)
        self.fill(source, 1)
        places = {"$N": source.addresses()[0], "$STANDBY": standby.addresses()[0],
                  "/srv/sluice": new.nodes[1].directory + " --segment-bytes 8MiB"}
        for title in ("Entries in a file", "Take a backup", "Restore", "Copy into another cluster"):
            self.run_section(title, places)
        self.assert_same(self.entries(new.start(), 1), self.entries(source, 1))
        self.assert_copied(source, standby, range(3))
        self.assert_same(*([(entry.flags, entry.data) for entry in self.entries(source, group) if entry.kind == 1]
                           for group in (1, 2)))

    def test_the_page_restores_to_a_point_in_time(self) -> None:
        source = self.cluster(1, name="orders")
        new = self.cluster(1, name="orders-2", start=False)
        self.lines(source, 0, "kept")
        before = now()
        self.lines(source, 0, "mistake")
        self.backup(source)
        self.run_section("Restore to a point in time", {
            "2026-12-19T08:30:00Z": before, "/srv/sluice": new.nodes[1].directory + " --shards 1 --segment-bytes 8MiB"})
        self.assertEqual(self.data(new.start(), 0), ["kept"])

    def test_other_nodes_and_threads_keep_all_but_the_members(self) -> None:
        source = self.cluster(1, groups=3)
        self.fill(source, 1)
        self.sluice("group", "set", 1, "--retain-age", "30d", *at(source), check=0)
        self.trim(source, 1, self.lines(source, 1, "behind a trim that no backup saw"))
        for group in (0, 2):
            self.fill(source, group)
        self.sluice("group", "create", "--count", 2, *at(source), check=0)
        self.lines(source, 3, "deleted")
        self.backup(source)
        self.sluice("group", "delete", 3, *at(source), check=0)
        self.trim(source, 2, self.lines(source, 2, "behind a trim in the backup"))
        self.lines(source, 4, "behind a gap in the numbers")
        self.assertIn("added 2 entries", self.backup(source))
        self.assertIn("added 0 entries", self.backup(source))

        new = self.restored(size=3, shards=2)
        new.wait_until_founded()
        for group in (0, 1, 2):
            self.assert_knows_producers(new, group)
        self.assertIn(b"30d", self.sluice("group", "list", *at(new), check=0).stdout)
        self.assertEqual(new.control.append("x", group=3)["code"], "unknown_group")
        new.nodes[1].kill()
        new.nodes[1].start()
        new.join()
        for group in (0, 1, 2, 4):
            self.assert_same(self.entries(new, group), self.entries(source, group))
        self.lines(new, 4, "it serves")
        standby = self.cluster(1, name="standby")
        self.sluice("copy", *at(source), *to(standby), "--all", check=0)
        self.assert_copied(source, standby, (0, 1, 2, 4))
        self.assertEqual(standby.control.append("x", group=3)["code"], "unknown_group")

    def test_a_time_or_an_index_undoes_trims_and_deletions(self) -> None:
        source = self.cluster(1, groups=3)
        ends = [self.lines(source, group, "a", "b", "c", "d") for group in range(3)]
        before = now()
        self.lines(source, 1, "mistake")
        self.backup(source)
        self.lines(source, 0, "in no backup")
        in_gap = now()
        self.trim(source, 0, self.lines(source, 0, "kept"))
        self.sluice("group", "delete", 2, *at(source), check=0)
        self.assertIn("trimmed before a backup had them", self.backup(source, status=3))
        new = self.restored("--to-time", before)
        self.assertEqual([self.data(new, group) for group in range(3)], [list("abcd")] * 3)
        new = self.restored("--to-index", f"1=0,2={ends[2] - 1}")
        self.assertEqual([self.data(new, group) for group in range(3)], [["kept"], [], list("abc")])
        for words, *goal in [(f"0={ends[0]} ", "--to-time", in_gap), ("ends at", "--to-time", "2400-01-01"),
                             ("were trimmed", "--to-index", f"0={ends[0] + 1}"),
                             ("ends at index", "--to-index", "1=999"), ("no group 9", "--to-index", "9=1")]:
            self.refused(words, "restore", self.store, "--check", *goal)

    def test_a_throttled_run_is_killed_and_the_next_one_goes_on(self) -> None:
        source = self.cluster(1, batch_bytes_max=4096)
        self.lines(source, 0, "first")
        self.backup(source)
        self.lines(source, 0, *["x" * 1024] * 2048)
        began = time.monotonic()
        run = self.spawn("backup", self.store, *at(source), "--bytes-per-s=64KiB", "--part-bytes=16KiB")
        wait_until((self.store / "00000005.part").exists, "48 KiB are written")
        self.assertGreater(time.monotonic() - began, 0.6)
        self.refused("another backup", "backup", self.store, *at(source))
        run.kill()
        run.wait()
        self.assertEqual(self.data(self.restored(), 0), ["first"])
        self.assertLess(int(self.backup(source).split()[1]), 2048)
        self.assert_same(self.entries(self.restored(), 0), self.entries(source, 0))

    def test_all_groups_end_at_one_moment(self) -> None:
        source = self.cluster(1, groups=2, batch_bytes_max=4096)
        self.lines(source, 0, *["x" * 1024] * 64)  # group 1 is read a second later
        run = self.spawn("backup", self.store, *at(source), "--bytes-per-s=64KiB")
        while run.poll() is None:
            for group in (0, 1):
                self.append_ok(source.control, "in turn", group)
            time.sleep(0.005)
        new = self.restored()
        causes, effects = (self.data(new, group).count("in turn") for group in (0, 1))
        self.assertIn(causes - effects, (0, 1))

    def test_a_node_that_missed_new_groups_hides_none(self) -> None:
        source = self.cluster(start=False)
        links = self.slow_links(source, 10 << 20)
        source.found().wait_until_equal()
        links[1].refuses, links[2].refuses, links[3].refuses = {2, 3}, {1}, {1}
        source.nodes[1].kill()
        source.nodes[1].start()  # only clients reach it now
        self.spawn("group", "create", "--count=4", *at(source), "--timeout-ms=30000")  # it waits for node 1
        for group in (1, 2, 3, 4):  # each node is the first choice for one of them
            wait_until(lambda: source.control.append("new", group=group, producer=1, sequence=1,
                                                     node=source.wait_for_leader(group))["ok"], "it is appended", 60)
        self.assertFalse(source.control.read(node=1, group=3)["ok"], "node 1 has missed it")
        self.assertIn("added 4 entries", self.backup(source))
        standby = self.cluster(1, name="standby")
        self.sluice("copy", *at(source), *to(standby), "--all", "--timeout-ms=30000", check=0)
        self.assertEqual([self.data(standby, group) for group in (1, 2, 3, 4)], [["new"]] * 4)

    def test_a_node_that_fails_costs_one_time_out(self) -> None:
        source = self.cluster(groups=40, batch_bytes_max=4096, no_spread_leaders=None)
        self.lines(source, 0, *["x" * 1024] * 64)
        source.wait_until_equal(range(40))
        self.move_leaders(source, "--from=1")
        run = self.spawn("backup", self.store, *at(source), "--bytes-per-s=64KiB", "--timeout-ms=3000")
        wait_until((self.store / "00000001.part").exists, "it has chosen node 1")
        source.nodes[1].kill()
        self.assertEqual(run.wait(seconds(60)), 0)

    def test_a_backup_of_format_1_opens(self) -> None:
        """Two runs. Groups 0 and 1 were filled and trimmed, before and between them; 2 was deleted."""
        with tarfile.open(Path(__file__).with_name("data") / "backup-1.tar.xz") as archive:
            archive.extractall(self.directory)
        new = self.restored()
        for group in (0, 1):
            self.assertEqual(self.data(new, group), ["kept"])
            self.assert_knows_producers(new, group)
        self.assertEqual(new.control.append("x", group=2)["code"], "unknown_group")

    def test_large_batches_of_one_group_fill_several_segments(self) -> None:
        large = {"batch_bytes_max": "2MiB", "segment_bytes": "9MiB"}
        source = self.cluster(1, groups=3, **large)
        self.sluice("append", *at(source), "--group=2", "--batch-bytes-max=2MiB", "--timeout-ms=30000",
                    stdin=(b"x" * 1_500_000 + b"\n") * 14, check=0)
        self.backup(source, "--only=2")
        self.refused("has groups 2", "backup", self.store, *at(source), "--only=1", status=2)
        self.assert_same(self.entries(self.restored(**large), 2), self.entries(source, 2))
        self.sluice("group", "delete", 2, *at(source), check=0)
        self.assertIn("has 0 groups", self.backup(source))

    def test_more_numbers_than_a_thread_has_groups(self) -> None:
        source = self.cluster(1)
        self.backup(source)
        # As if the cluster had created and deleted so many.
        manifest = json.loads((self.store / "manifest").read_text().splitlines()[0])
        line = json.dumps({**manifest, "numbers": 70_000}) + "\n"
        (self.store / "manifest").write_text(f"{line}{wire.checksum(line.encode()):016x}\n")
        old = self.restored()
        self.lines(old, 0, "it serves")
        self.assertEqual(old.nodes[1].stop(), 0)
        self.sluice("group", "create", *at(old.start()), check=0)
        self.lines(old, 70_000, "far")
        shutil.rmtree(self.store)
        self.assertIn("has 2 groups", self.backup(old))
        # Not data(): it polls the status, which has a row for each number.
        again = self.restored(name="again", shards=3)
        self.assertEqual(self.sluice("read", *at(again), "--group", 70_000, "--level", "linearizable", check=0).stdout, b"far\n")

    @unittest.skipUnless(os.environ.get("SLUICE_LEDGER"), "needs the program of tests/replica/ledger.cc")
    def test_a_state_machine_goes_on_from_its_snapshot(self) -> None:
        source, new = (self.cluster(1, name=name, start=False, ballast_bytes=600_000, snapshot_every=16_384)
                       for name in ("demo", "new"))
        old, node = source.nodes[1], new.nodes[1]
        old.binary = node.binary = os.environ["SLUICE_LEDGER"]

        def journal(directory: str, kind: str) -> dict[int, str]:
            """{number of commands: their hash}"""
            lines = Path(directory + ".journal").read_text().split("\n")[:-1]
            return {int(line.split()[1]): line.split()[2] for line in lines if line.startswith(kind + " ")}
        source.start()
        for _ in range(2):
            in_gap = now()
            last = source.group_status()[source.wait_for_leader()]["last_index"]
            wait_until(lambda: source.group_status()[1]["first_index"] > last + 10, "a trim", 60, 0.1)
            acknowledged = max(journal(old.directory, "reply"))
            self.backup(source)
        self.refused("--partial", "restore", self.store, "--check", "--to-time", in_gap)  # a rollback
        self.sluice("restore", self.store, "--check", "--to-time", in_gap, "--partial", check=3)
        self.restore_node(node)
        new.start()
        self.assertGreater(min(wait_until(lambda: journal(node.directory, "reply"), "it serves", 60)), acknowledged)
        (count, state), = journal(node.directory, "restored").items()
        self.assertEqual(state, journal(old.directory, "reply")[count])

    def test_damage_and_other_clusters_are_refused(self) -> None:
        source, namesake = self.cluster(1), self.cluster(1)
        self.lines(source, 0, "entry")
        self.backup(source)
        for _ in ("shorter", "as long", "longer"):
            self.refused("does not continue", "backup", self.store, *at(namesake))
            self.lines(namesake, 0, "entry")
        self.refused("neither empty nor a backup", "backup", source.directory, *at(source))
        into = ("restore", self.store, "--data-dir", source.nodes[1].directory, "--cluster-id")
        self.refused("another name", *into, source.name, status=2)
        self.refused("is not empty", *into, "new")
        for file in (self.store / "manifest", self.store / "00000001.part"):
            good = file.read_bytes()
            flips = [good[:i] + bytes([good[i] ^ 1]) + good[i + 1:] for i in self.random.sample(range(len(good)), 8)]
            for bad in (*flips, good[:-1], b""):
                file.write_bytes(bad)
                self.refused(f"{file} is damaged", "restore", self.store, "--check")
            file.write_bytes(good)

    def test_a_namesake_is_refused_although_no_checksum_joins_the_logs(self) -> None:
        source, namesake = self.cluster(1), self.cluster(1)
        self.lines(source, 0, "old")
        self.backup(source)
        for cluster in (source, namesake):
            self.lines(cluster, 0, "a", "b", "c")
            self.trim(cluster, 0, self.lines(cluster, 0, "kept"))
        before = {file: file.read_bytes() for file in self.store.iterdir()}
        self.refused("another cluster with the name", "backup", self.store, *at(namesake))
        self.assertEqual({file: file.read_bytes() for file in self.store.iterdir()}, before)
        source.nodes[1].kill()
        self.assertNotIn("cannot tell", self.backup(source.start(), status=3))

    def test_a_backup_without_an_identity_gets_that_of_its_own_cluster(self) -> None:
        def manifest() -> dict:
            return json.loads((self.store / "manifest").read_text().splitlines()[0])

        def forget_identity() -> None:
            line = json.dumps({key: value for key, value in manifest().items() if key != "founding"}) + "\n"
            (self.store / "manifest").write_text(f"{line}{wire.checksum(line.encode()):016x}\n")
        source, namesake = self.cluster(1), self.cluster(1)
        self.lines(source, 0, "old")
        self.backup(source)
        own = manifest()["founding"]
        forget_identity()
        self.refused("does not continue", "backup", self.store, *at(namesake))
        self.lines(source, 0, "new")
        self.assertNotIn("cannot tell", self.backup(source))
        self.assertEqual(manifest()["founding"], own)
        forget_identity()
        self.lines(source, 0, "in no backup")
        self.trim(source, 0, self.lines(source, 0, "kept"))
        self.assertIn("cannot tell", self.backup(source, status=3))

    def test_a_node_does_not_start_from_half_a_restore(self) -> None:
        source = self.cluster(1)
        self.lines(source, 0, "entry")
        self.backup(source)
        node = self.cluster(1, name="new", start=False).nodes[1]
        restore = self.spawn("--fsize=100000", "--core=0", BINARY, "restore", self.store, "--cluster-id=new",
                             "--shards=1", "--data-dir", node.directory, program="prlimit")  # no segment fits
        self.assertNotEqual(restore.wait(seconds(30)), 0)
        self.refused("has not ended", *node.arguments()[1:])

    def test_nodes_with_different_logs_found_no_cluster(self) -> None:
        source = self.cluster(1)
        last = self.lines(source, 0, "a", "b")
        self.backup(source)
        new = self.cluster(3, name="new", start=False)
        for number, node in new.nodes.items():
            self.restore_node(node, f"--to-index=0={last - (number == 3)}")
        new.start()
        wait_until(lambda: "with the same digest" in new.nodes[1].log(), "node 1 says why it waits")
        self.assertIsNone(new.leader())
        for node in new.nodes.values():
            node.kill()
            shutil.rmtree(node.directory)
            self.restore_node(node)
        self.assertEqual(self.data(new.start(), 0), ["a", "b"])
