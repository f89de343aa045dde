"""A node never gives up what it still has: lost summaries, damage that took no vote, and files that a cut set aside."""

import json
import os
import shutil
import struct
import unittest
from pathlib import Path

from harness.case import ProcessTest
from harness.damage import (SMALL, chunks, find, flip, inspect, is_whole, overwrite, summary_of, used_segments,
                            zero_chunk_header)
from harness.env import wait_until

GROUPS = (0, 1)
ENTRIES = 130
BATCH_HEADER_TO_ENTRY = 100  # the header, and the length of the entry


def needle(number):
    return f"entry-{number:03d}-".encode()


def damage_runs(segment):
    """The front of its summary stays intact (SummaryHeader in segments/version_3.fbs)."""
    summary = summary_of(segment)
    items, copies = struct.unpack_from("<II", summary.read_bytes(), 124)
    front = 136 + 72 * items + copies
    overwrite(summary, front, bytes(summary.stat().st_size - front))


class LimitsCase(ProcessTest):
    def fill(self, size, elections_before=()):
        """Five segments on each node. Entry i is in group i % 2."""
        self.own = self.cluster(size, groups=2, scrub_period="off", tail_bytes=1 << 20, **SMALL)
        self.nodes, self.node = self.own.nodes, self.own.nodes[1]
        self.lines = [needle(i).decode().ljust(30_000, ".") for i in range(ENTRIES)]
        self.indexes = []
        for i, line in enumerate(self.lines):
            if i in elections_before:
                self.move_leaders(self.own, "--group", i % 2)
            self.indexes.append(self.append_ok(self.own.control, line, group=i % 2, timeout_ms=30_000)["index"])
            # A node that lags writes many entries as one chunk, and those behind a lost batch header are lost with it.
            if i in (100, 101):
                self.own.wait_until_equal(GROUPS)
        self.own.wait_until_equal(GROUPS)

    def stop(self, *numbers):
        for number in numbers:
            self.assertEqual(self.nodes[number].stop(), 0)

    def ask(self, command, *arguments):
        return self.sluice(command, "--cluster", self.node.address, *arguments)

    def read(self, group):
        """The numbers of the entries that node 1 has."""
        done = self.ask("read", "--group", group, "--node", 1, "--level", "linearizable", "--timeout-ms", 20_000)
        self.assertEqual(done.returncode, 0, done.stderr)
        return [self.lines.index(line) for line in done.stdout.decode().split() if line != "later"]

    def assert_has(self, missing=()):
        for group in GROUPS:
            self.assertEqual(self.read(group), [i for i in range(group, ENTRIES, 2) if i not in missing])

    def assert_takes_appends(self):
        for group in GROUPS:
            answer = self.own.control.append("later", group=group, producer=77, sequence=1, timeout_ms=30_000)
            self.assertTrue(answer["ok"], answer)

    def lose_batch_header(self, entry):
        segment, at = find(self.node, needle(entry))
        overwrite(segment, at - BATCH_HEADER_TO_ENTRY, bytes(BATCH_HEADER_TO_ENTRY))
        return segment

    def cut_files(self):
        return sorted(path.name for path in Path(self.node.directory).rglob("*.cut"))

    def go_alone(self, command, check=0):
        return self.sluice(command, "--accept-data-loss", "--cluster-id", self.own.name, "--data-dir", self.node.directory,
                           "--segment-bytes", SMALL["segment_bytes"], "--batch-bytes-max", SMALL["batch_bytes_max"],
                           check=check)


class DerivedFilesTest(LimitsCase):
    def restarted(self):
        self.fill(size=1)
        self.stop(1)
        self.node.start()
        return Path(self.node.directory, "shard-0/index")

    def test_a_removed_index_folder_is_made_again(self):
        index = self.restarted()
        summaries = [summary_of(path) for path in used_segments(self.node.directory)[:3]]
        index.rename(index.with_name("away"))
        self.assert_has()
        wait_until(lambda: all(path.exists() for path in summaries), "the summaries are back")
        self.assertNotIn("damaged", self.node.log())

    def test_a_stop_is_recorded_though_the_folder_was_removed_just_before(self):
        index = self.restarted()
        self.assert_takes_appends()
        index.rename(index.with_name("away"))
        self.stop(1)
        self.assertTrue((index / "stopped").exists())

    def test_summaries_that_cannot_be_written_are_reported_and_cost_no_entry(self):
        index = self.restarted()
        self.node.pause()  # it would make the folder again
        away = index.rename(index.with_name("away"))
        index.write_text("no folder")
        self.node.resume()
        self.assert_has()
        wait_until(lambda: "cannot write into" in self.node.log(), "the node reports it")
        self.node.kill_and_settle()
        self.node.start()
        self.assert_has()
        index.unlink()
        shutil.rmtree(away)
        wait_until(lambda: list(index.glob("*.summary")), "it writes summaries again")
        self.assertNotIn("damaged", self.node.log())


class KnownEndTest(LimitsCase):
    def test_a_node_with_unreadable_old_runs_votes_and_fetches_them(self):
        # A new leader's first entry is in no run. The node holds back a read of a lost run, but refuses one of this entry.
        self.fill(size=3, elections_before=(50,))
        self.stop(3, 1)
        gone = find(self.node, needle(45))[0]
        for segment in self.lose_batch_header(10), gone:
            damage_runs(segment)
        gone.unlink()
        self.assertEqual(inspect(self.node.directory)[1]["start"], "repairs")
        self.node.start()
        self.assert_takes_appends()
        self.node.kill_and_settle()
        self.node.start()
        self.assert_has()
        wait_until(lambda: is_whole(self.node), "its files are whole", 60, 0.2)
        self.assertNotIn("does not vote", Path(self.node.log_path).read_text())

    def test_a_single_node_loses_only_the_batch_whose_header_is_gone(self):
        self.fill(size=1)
        self.assertEqual(self.ask("trim", "--cluster-id", self.own.name, "--group=0", "--first", self.indexes[4]).returncode, 0)
        self.stop(1)
        segment, at = find(self.node, needle(10))
        flip(segment, next(chunk for chunk in chunks(segment) if at in chunk).start + 40)
        damage_runs(segment)
        damage_runs(self.lose_batch_header(45))
        self.node.start()
        self.assertEqual(self.read(0), list(range(4, ENTRIES, 2)))
        lost = self.indexes[45]

        def named_damage():
            done = self.ask("read", "--group", 1, "--timeout-ms", 500)
            damage = json.loads(self.ask("status", "--json").stdout)[0]["damage"]
            self.assertEqual(done.returncode, 1)
            return done.stdout.decode().split() == self.lines[1:45:2] and damage["unrepairable_batches"] and damage
        damage = wait_until(named_damage, "reads end before the batch, and the status names it")
        self.assertEqual((damage["unrepairable_batches"], damage["entries"]),
                         (1, [{"group": 1, "first_index": lost, "last_index": lost}]))
        self.assertEqual(self.ask("read", "--group", 1, "--from", lost + 1).stdout.decode().split(), self.lines[47::2])

    def test_damage_in_the_prepared_segment_counts_only_after_a_kill(self):
        self.own = self.cluster(3, groups=2, **SMALL)
        self.nodes, self.node = self.own.nodes, self.own.nodes[1]
        self.own.wait_until_founded()
        self.own.wait_until_equal(GROUPS)
        self.stop(3)

        def prepared():
            newest = max(Path(self.node.directory, "shard-0").glob("*.segment"))
            manifest = Path(self.node.directory, "shard-0.manifest.b").read_bytes()
            return not chunks(newest) and struct.unpack_from("<Q", manifest, 56)[0] == int(newest.stem, 16) and newest
        for damage in lambda path: flip(path, 20), Path.unlink:
            path = wait_until(prepared, "a segment is prepared")
            self.stop(1)
            damage(path)
            self.assertIn(inspect(self.node.directory)[1]["start"], ("serves", "discards"))
            self.node.start()
            self.assert_takes_appends()
        self.assertEqual(self.cut_files(), [])
        path = wait_until(prepared, "a segment is prepared")
        self.node.kill_and_settle()
        flip(path, 20)
        self.node.start()
        self.node.wait_for_log("does not vote until then")


class GoingAloneTest(LimitsCase):
    def test_recover_takes_back_what_two_starts_have_set_aside(self):
        self.fill(size=3)
        self.stop(1)
        self.assertIn(b"not the only voter", self.go_alone("salvage", check=1).stderr)
        for number in 2, 3:
            self.own.forget(number)
        self.lose_batch_header(101)
        segment, at = find(self.node, needle(40))
        flip(segment, next(chunk for chunk in chunks(segment) if at in chunk).start + 40)
        shutil.rmtree(Path(self.node.directory, "shard-0/index"))
        for _ in range(2):
            self.node.start()
            self.stop(1)
        aside = self.cut_files()
        with Path(self.node.directory, "shard-0.lost").open("a") as mark:
            mark.write("alone: sluice recover or salvage has begun\n")  # as an interrupted run leaves it
        self.assertIn(b"run that command again", self.sluice(*self.node.arguments()[1:], check=1).stderr)
        self.assertEqual(inspect(self.node.directory)[1]["start"], "refuses")
        said = self.go_alone("recover").stdout.decode()
        self.assertRegex(said, rf"group 1: entries {self.indexes[101]} to \d+ are dropped")
        self.assertNotRegex(said, "group 0: .* dropped")
        del self.node.options["peer"]
        self.node.start()
        self.assert_takes_appends()
        self.assert_has(missing=range(101, ENTRIES, 2))
        self.assertEqual(self.cut_files(), aside)
        self.stop(1)
        self.assertRegex(self.go_alone("salvage", check=1).stderr.decode(),
                         rf"gone on without entries {self.indexes[103]} to {self.indexes[129]} of group 1")

    def test_recover_names_the_damaged_entries_that_it_takes_back(self):
        self.fill(size=3)
        self.stop(1)
        for number in 2, 3:
            self.own.forget(number)
        flip(*find(self.node, needle(60)))
        segment, at = find(self.node, needle(40))
        flip(segment, next(chunk for chunk in chunks(segment) if at in chunk).start + 40)
        shutil.rmtree(Path(self.node.directory, "shard-0/index"))
        self.assertIn(f"group 0: entries {self.indexes[60]} to {self.indexes[60]} are damaged",
                      self.go_alone("recover").stdout.decode())

    def test_recover_names_damaged_entries_also_without_a_cut(self):
        self.fill(size=3)
        self.stop(1)
        for number in 2, 3:
            self.own.forget(number)
        flip(*find(self.node, needle(60)))
        self.assertIn(f"group 0: entries {self.indexes[60]} to {self.indexes[60]} are damaged",
                      self.go_alone("recover").stdout.decode())
        self.assertEqual(self.cut_files(), [])

    def test_recover_takes_back_the_last_chunk_of_an_old_segment(self):
        self.fill(size=3)
        self.stop(1)
        for number in 2, 3:
            self.own.forget(number)
        segment = find(self.node, needle(40))[0]
        flip(segment, chunks(segment)[-1].start + 40)
        shutil.rmtree(Path(self.node.directory, "shard-0/index"))
        self.assertNotIn(b"dropped", self.go_alone("recover").stdout)
        del self.node.options["peer"]
        self.node.start()
        self.assert_has()

    def test_salvage_refuses_while_a_removed_node_votes_in_a_group(self):
        self.own = self.cluster(2, groups=2, **SMALL)
        self.nodes, self.node = self.own.nodes, self.own.nodes[1]
        self.own.wait_until_equal(GROUPS)
        self.stop(1)
        directory = Path(self.node.directory)
        before = shutil.copytree(directory, directory.with_name("before"))
        self.node.start()
        self.sluice("member", "remove", 2, "--voters=1", "--cluster", ",".join(self.own.addresses()), "--cluster-id", self.own.name,
                    check=0)
        self.own.forget(2)
        self.stop(1)
        shutil.copy(directory / "members", before)  # the catalogue has changed, and no group has yet
        self.go_alone("salvage")
        shutil.rmtree(directory)
        before.rename(directory)
        segment = used_segments(directory)[0]
        zero_chunk_header(segment, chunks(segment)[0].start)
        shutil.rmtree(directory / "shard-0/index")
        self.assertIn(b"node 2 still votes in group 0", self.go_alone("salvage", check=1).stderr)
        self.assertEqual(self.cut_files(), [])

    def test_a_salvage_that_was_refused_loses_nothing(self):
        self.fill(size=1)
        self.node.kill_and_settle()
        self.lose_batch_header(41)
        directory = Path(self.node.directory)
        shutil.rmtree(directory / "shard-0/index")
        refused = self.sluice("salvage", "--accept-data-loss", "--cluster-id", self.own.name, "--data-dir", directory,
                              "--segment-bytes", SMALL["segment_bytes"], "--batch-bytes-max", 4096, check=1)
        self.assertIn(b"--batch-bytes-max", refused.stderr)
        self.assertTrue(self.cut_files())
        for more in [], ["--accept-data-loss"]:
            self.assertIn(b"run 'sluice salvage'", self.sluice(*self.node.arguments()[1:], *more, check=1).stderr)

        first, second = sorted(directory.glob("shard-0.manifest.*"))
        second.unlink()
        first.unlink()
        first.mkdir()  # reading fails, which proves no loss
        self.assertIn(f"cannot read {first}", self.go_alone("salvage", check=1).stderr.decode())
        first.rmdir()
        self.go_alone("salvage")
        self.node.start()
        self.assert_takes_appends()
        self.assert_has(missing=(41,))
        self.assertGreater(max(path.name for path in directory.glob("shard-0/*.segment")),
                           max(name for name in self.cut_files() if name != "manifest.cut"))

        self.stop(1)
        shutil.rmtree(directory / "shard-0")
        said = self.go_alone("salvage", check=1).stderr
        self.assertIn(b"restore a backup", said)
        self.assertNotIn(b"'sluice salvage'", said)

    def test_salvage_keeps_each_readable_entry_at_its_index(self):
        self.fill(size=1)
        self.node.kill_and_settle()
        for entry in 41, 43, 100:
            self.lose_batch_header(entry)
        shutil.rmtree(Path(self.node.directory, "shard-0/index"))
        self.assertIn(b"'sluice salvage'", self.sluice(*self.node.arguments()[1:], check=1).stderr)
        self.assertIn(b"'sluice salvage'", self.go_alone("recover", check=1).stderr)
        for manifest in Path(self.node.directory).glob("shard-0.manifest.*"):
            manifest.unlink()
        said = self.go_alone("salvage").stdout.decode()
        self.assertIn(f"group 1: entries {self.indexes[41]} to {self.indexes[43]} are lost", said)
        self.assertIn(f"group 0: entries {self.indexes[100]} to {self.indexes[100]} are lost", said)
        self.assertNotIn("lost", self.go_alone("salvage").stdout.decode())
        self.node.start()
        self.assert_takes_appends()
        self.assert_has(missing=(41, 43, 100))
        for first, entry in (self.indexes[43], 45), (self.indexes[99], 99):
            done = self.ask("read", "--group", 1, "--from", first, "--count", 1)
            self.assertEqual(done.stdout.decode().strip(), self.lines[entry])


class ForgottenPeersTest(ProcessTest):
    def test_after_a_cut_a_peer_with_an_empty_directory_is_still_refused(self):
        cluster = self.cluster(**SMALL)
        cluster.wait_until_founded()
        cluster.wait_until_equal()
        node, third = cluster.nodes[1], cluster.nodes[3]
        copy = Path(node.directory, "shard-0.peers")
        for keeps_copy, refusal in (True, "knows it with another"), (False, "has taken part"):
            wait_until(lambda: copy.exists() and copy.stat().st_size == 32 + 2 * 24, "the copy has both peers")
            self.assertEqual((third.stop(), node.stop()), (0, 0))
            for segment in used_segments(node.directory):
                zero_chunk_header(segment, chunks(segment)[0].start)
            shutil.rmtree(Path(node.directory, "shard-0/index"))
            if not keeps_copy:
                copy.unlink()
            os.rename(third.directory, third.directory + ".disk")
            node.start()
            third.start()
            wait_until(lambda: any("node 1" in line and refusal in line for line in third.log().splitlines()),
                       "node 1 refuses the empty directory")
            third.kill()
            shutil.rmtree(third.directory)
            os.rename(third.directory + ".disk", third.directory)
            third.start()
            wait_until(lambda: is_whole(node), "node 1 has rejoined", 60, 0.2)
            cluster.wait_until_equal()


if __name__ == "__main__":
    unittest.main()
