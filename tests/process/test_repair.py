"""Starts that read summaries, scrubbing, and the repair of damaged logs, as an operator sees them."""

import json
import shutil
import time
import unittest
from pathlib import Path

from harness.case import ProcessTest
from harness.damage import (SMALL, chunks, find, flip, inspect, is_whole, overwrite, summary_of, used_segments,
                            zero_chunk_header)
from harness.env import wait_until
from harness.metrics import scrape, with_metrics

GROUPS = (0, 1)
ENTRIES = 100


def needle(number):
    return f"entry-{number:03d}-".encode()


class RepairCase(ProcessTest):
    def fill(self, size=3, scrub_period="1s"):
        """Four segments on each node. Entry i is in group i % 2."""
        self.own = self.cluster(size, start=False, groups=2, scrub_period=scrub_period, **SMALL)
        self.ports = with_metrics(self.own)
        self.nodes = self.own.start().nodes
        self.own.wait_until_founded()  # without the feature, a start refuses damage that it would cut
        self.indexes = []
        for i in range(ENTRIES):
            self.indexes.append(self.append_ok(self.own.control, needle(i).decode().ljust(30_000, "."), group=i % 2,
                                               timeout_ms=30_000)["index"])
            # A node that lags writes many entries as one chunk. Entry 10 needs its own, and the lost end a later one.
            if i in (9, 10, ENTRIES - 10):
                self.own.wait_until_equal(GROUPS)
        self.own.wait_until_equal(GROUPS)

    def stop(self, *numbers):
        for number in numbers or self.nodes:
            self.assertEqual(self.nodes[number].stop(), 0)

    def ask(self, command, *arguments):
        return self.sluice(command, "--cluster", ",".join(self.own.addresses()), *arguments)

    def health(self):
        done = self.ask("health", "--disk-percent-max", 101)  # this machine's disk may be full
        return done.returncode, done.stdout.decode()

    def status(self, number):
        return next(node for node in json.loads(self.ask("status", "--json").stdout) if node["node_id"] == number)

    def range_of(self, entry):
        return {"group": entry % 2, "first_index": self.indexes[entry], "last_index": self.indexes[entry]}

    def assert_heals(self, *numbers):
        for number in numbers:
            wait_until(lambda: is_whole(self.nodes[number]), f"the files of node {number} are whole", 60, 0.2)
        self.check(self.own, GROUPS)
        try:
            wait_until(lambda: self.health()[0] == 0, "the cluster is healthy", pause_s=0.2)
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.health()}") from None


class SummariesTest(RepairCase):
    def test_a_start_reads_no_old_segment_and_knows_its_producers(self):
        self.fill(size=1, scrub_period="off")
        node = self.nodes[1]
        old = {path: path.read_bytes() for path in used_segments(node.directory)[:2]}
        wait_until(lambda: all(summary_of(path).exists() for path in old), "the old segments have summaries")
        first = {"data": needle(1).decode().ljust(30_000, "."), "group": 1, "producer": 1000, "sequence": 1}
        for end, keeps_checkpoint in (node.kill, True), (node.stop, True), (node.stop, False):
            end()
            if not keeps_checkpoint:
                Path(node.directory, "shard-0/index/producers").unlink()
            for path, data in old.items():
                overwrite(path, 0, bytes(len(data)))
            node.start()
            self.own.wait_until_equal(GROUPS)
            self.assertNotIn("damaged", node.log())
            for path, data in old.items():
                overwrite(path, 0, data)
            again = self.own.control.append(**first, timeout_ms=30_000)
            self.assertEqual((again.get("duplicate"), again.get("index")), (True, self.indexes[1]), again)
            self.check(self.own, GROUPS)
        self.assertEqual(self.status(1)["damage"]["repaired_batches"], 0)

    def test_damaged_summaries_are_made_again(self):
        self.fill(size=1)
        self.stop()
        node = self.nodes[1]
        front, run, missing = map(summary_of, used_segments(node.directory)[:3])
        flip(front, 40)
        flip(run, run.stat().st_size - 20)
        missing.unlink()
        status, shard = inspect(node.directory)
        self.assertEqual((status, shard["start"], shard["damaged_summaries"]), (0, "serves", [front.name, run.name]))
        self.assertEqual(shard["other_files"], len(list(Path(node.directory, "shard-0").glob("spare*"))))
        node.start()
        self.assert_heals(1)
        self.assertTrue(all(path.exists() for path in (front, run, missing)))


class RepairTest(RepairCase):
    def test_scrubbing_finds_a_flipped_bit_under_a_running_node(self):
        self.fill()
        flip(*find(self.nodes[1], needle(5)))
        wait_until(lambda: scrape(self.ports[1])["repaired_batches_total"] == 1, "one batch is repaired", 60, 0.1)
        self.assert_heals(1)
        self.assertRegex(self.nodes[1].log(), rf"group 1: entries {self.indexes[5]} to {self.indexes[5]} .* repaired")
        status = self.status(1)
        self.assertEqual(status["damage"], {"damaged_batches": 0, "unrepairable_batches": 0, "repaired_batches": 1,
                                            "abstaining_groups": 0, "entries": [], "differences": []})
        wait_until(lambda: self.status(1)["scrub"]["scrubbed_bytes"] > ENTRIES * 30_000, "the log was read")
        self.assertRegex(self.ask("status", "--scrub").stdout.decode(), r"REPAIRED\n1 .* MiB +0 +1\n")

    def test_all_nodes_are_damaged_at_different_places(self):
        self.fill()
        self.stop()
        flip(*find(self.nodes[1], needle(5)))
        zero_chunk_header(*find(self.nodes[2], needle(10)))
        gone = find(self.nodes[3], needle(50))[0]
        held = [i for i in range(ENTRIES) if needle(i) in gone.read_bytes()]
        gone.unlink()
        reports = {number: inspect(node.directory) for number, node in self.nodes.items()}
        self.assertEqual([(status, shard["start"]) for status, shard in reports.values()], [(1, "repairs")] * 3)
        self.assertEqual(reports[1][1]["damaged_entries"], [self.range_of(5)])
        self.assertEqual(reports[2][1]["damaged_entries"], [self.range_of(10)])
        for entry in held:
            self.assertTrue(any(one["group"] == entry % 2 and one["first_index"] <= self.indexes[entry] <= one["last_index"]
                                for one in reports[3][1]["damaged_entries"]), entry)
        self.assertIn(f"group 1, entries {self.indexes[5]} to {self.indexes[5]}\nDAMAGED: the node starts",
                      self.sluice("inspect", self.nodes[1].directory, check=1).stdout.decode())
        self.own.start()
        self.assert_heals(1, 2, 3)

    def test_a_replacement_catches_up_from_leaders_with_damage(self):
        self.fill(scrub_period="off")
        self.stop()
        for number, node in self.nodes.items():
            for group in GROUPS:
                flip(*find(node, needle(10 * number + group)))
        self.own.start()
        new = self.own.join()
        committed = self.own.wait_until_equal(GROUPS)
        self.history.check({group: {new.id: self.own.read_all(new.id, group, 1, committed[group])} for group in GROUPS})
        wait_until(lambda: sum(scrape(port)["repaired_batches_total"] for port in self.ports.values()) >= len(GROUPS),
                   "the leaders have repaired their batches")

    def test_a_read_from_one_node_waits_for_the_repair_of_what_it_finds(self):
        self.fill(scrub_period="off")
        self.stop(1)
        for entry in 4, 5, 41:
            flip(*find(self.nodes[1], needle(entry)))
        self.nodes[1].start()
        self.own.wait_until_equal(GROUPS)
        for group, level in (1, "committed"), (0, "linearizable"):
            read = self.ask("read", "--group", group, "--node", 1, "--level", level, "--timeout-ms", 30_000)
            self.assertEqual((read.returncode, read.stderr), (0, b""))
            self.assertEqual([line.rstrip(b".") for line in read.stdout.split()], [needle(i) for i in range(group, ENTRIES, 2)])
        wait_until(lambda: scrape(self.ports[1])["repaired_batches_total"] == 3, "three batches are repaired")

    def test_a_batch_that_no_node_has_is_named_and_the_rest_goes_on(self):
        self.fill()
        self.stop()
        for node in self.nodes.values():
            flip(*find(node, needle(5)))
        self.own.start()
        lost = self.indexes[5]
        for port in self.ports.values():
            wait_until(lambda: scrape(port)["unrepairable_batches"] == 1, "the batch is given up", 60, 0.1)
        self.assertEqual(scrape(self.ports[1])['damaged_first_index{group="1"}'], lost)
        self.assertEqual(self.status(1)["damage"]["entries"], [self.range_of(5)])
        named = f"has damaged entries ({lost} to {lost} of group 1), and no other node has"
        self.own.wait_until_equal(GROUPS)
        self.assertIn(named, self.ask("status").stderr.decode())
        wait_until(lambda: (health := self.health())[0] == 3 and health[1].count(named) == 3, "health names it")
        for node in 0, 1:
            began = time.monotonic()
            read = self.ask("read", "--group", 1, "--from", lost, "--node", node, "--timeout-ms", 1000)
            self.assertEqual((read.returncode, read.stdout), (1, b""))
            self.assertIn(b"damaged", read.stderr)
            self.assertGreater(time.monotonic() - began, 0.9, "it has not waited for a repair")
        for group in GROUPS:
            self.append_ok(self.own.control, f"later in {group}", group, timeout_ms=30_000)
        self.assertEqual(self.ask("read", "--group", 0, "--level", "linearizable").stdout.count(b"\n"), ENTRIES // 2 + 1)

        self.own.wait_until_equal(GROUPS)
        self.assertEqual(self.ask("trim", "--cluster-id", self.own.name, "--group", 1, "--first", lost + 1).returncode, 0)
        wait_until(lambda: self.health()[0] == 0, "the trim has ended the problem", pause_s=0.2)
        self.assertEqual(self.ask("read", "--group", 1).stdout.count(b"\n"), ENTRIES // 2 - 2)

    def test_damage_in_a_deleted_entry_costs_a_single_node_nothing(self):
        self.fill(size=1)
        self.assertEqual(self.ask("trim", "--cluster-id", self.own.name, "--group=0", "--first", self.indexes[2]).returncode, 0)
        self.stop()
        node = self.nodes[1]
        flip(*find(node, needle(0)))
        status, shard = inspect(node.directory)
        self.assertEqual((status, shard["start"], shard["damaged_entries"]), (1, "discards", []))
        node.start()
        wait_until(lambda: is_whole(node), "the damaged file is gone", 60, 0.2)
        self.assertEqual([self.ask("read", "--group", group).stdout.count(b"\n") for group in GROUPS],
                         [ENTRIES // 2 - 1, ENTRIES // 2])

    def test_a_leaders_first_entry_comes_back_from_the_summary(self):
        self.fill(size=1)
        self.stop()
        node = self.nodes[1]
        segment, at = find(node, needle(0))
        for chunk in chunks(segment):
            if chunk.stop <= at:
                overwrite(segment, chunk.start, bytes(len(chunk)))
        node.start()
        self.assert_heals(1)
        self.assertIn("is damaged at offset", node.log())


class LostEndTest(RepairCase):
    def lose_end(self, node):
        """No summary tells what the chunk had."""
        node.kill_and_settle()
        zero_chunk_header(*find(node, needle(ENTRIES - 10)))
        shutil.rmtree(Path(node.directory, "shard-0/index"))

    def test_a_node_abstains_rejoins_and_votes_again(self):
        self.fill()
        node = self.nodes[1]
        self.nodes[3].kill_and_settle()
        self.lose_end(node)
        status, shard = inspect(node.directory)
        self.assertEqual((status, shard["start"], shard["lost_end"]), (1, "cuts", None))
        node.start()
        node.wait_for_log("does not vote until then")
        wait_until(lambda: "does not vote in 2 groups" in self.health()[1], "health names the node", pause_s=0.2)
        self.assertEqual(scrape(self.ports[1])["groups_abstaining"], 2)
        node.kill_and_settle()
        status, shard = inspect(node.directory)
        self.assertEqual((status, shard["start"]), (0, "serves"))
        self.assertIn("missing or damaged", shard["lost_end"])
        self.assertIn("manifest.cut", shard["cut_files"])
        self.assertIn(b"LOST END", self.sluice("inspect", node.directory, check=0).stdout)

        node.start()
        self.nodes[3].start()
        self.assert_heals(1)
        for number in 2, 3:
            self.nodes[number].kill_and_settle()
        self.nodes[2].start()
        for group in GROUPS:
            self.append_ok(self.own.control, f"with the vote of node 1 in {group}", group, timeout_ms=30_000)

    def test_a_cut_takes_the_durable_mark_of_a_damaged_payload(self):
        self.fill()
        node = self.nodes[1]
        node.kill_and_settle()
        for entry in range(ENTRIES - 10, 0, -1):
            segment, at = find(node, needle(entry))
            if len(behind := [chunk for chunk in chunks(segment) if chunk.start > at]) >= 3:
                break
        flip(segment, at)
        zero_chunk_header(segment, behind[0].start)
        shutil.rmtree(Path(node.directory, "shard-0/index"))
        node.start()
        self.assert_heals(1)

    def test_a_majority_that_abstains_goes_on_with_accept_data_loss(self):
        self.fill()
        cut = self.nodes[1], self.nodes[2]
        for node in cut:
            self.lose_end(node)
        for node in cut:
            node.start()
            node.kill_and_settle()
            self.assertIsNotNone(inspect(node.directory)[1]["lost_end"])
            node.options["accept-data-loss"] = None
        aside = [sorted(Path(node.directory).rglob("*.cut")) for node in cut]
        for node in cut:
            node.start()
        wait_until(lambda: not any(Path(node.directory, "shard-0.lost").exists() for node in cut), "both vote again", 60)
        self.own.wait_until_equal(GROUPS)
        for path in aside[0] + aside[1]:
            path.unlink()  # no leader has proven that they are not the only copy, so they have stayed
        self.assert_heals(1, 2)

    def test_the_last_node_recovers_with_a_cut_log(self):
        self.fill()
        for number in 2, 3:
            self.own.forget(number)
        node = self.nodes[1]
        self.lose_end(node)
        node.start()
        node.kill_and_settle()
        self.sluice("recover", "--accept-data-loss", "--cluster-id", self.own.name, "--data-dir", node.directory,
                    "--segment-bytes", SMALL["segment_bytes"], "--batch-bytes-max", SMALL["batch_bytes_max"], check=0)
        del node.options["peer"]
        node.start()
        self.assertTrue(self.own.control.append("alone", timeout_ms=30_000)["ok"])
        self.assertIn(needle(0), self.ask("read").stdout)

    def test_a_single_node_refuses_damage_of_unknown_content(self):
        self.fill(size=1)
        node = self.nodes[1]
        self.lose_end(node)
        self.assertIn(b"must not start", self.sluice("inspect", node.directory, check=1).stdout)
        self.assertIn(b"will not guess", self.sluice(*node.arguments()[1:], check=1).stderr)
        self.assertEqual(list(Path(node.directory).rglob("*.cut")), [])


if __name__ == "__main__":
    unittest.main()
