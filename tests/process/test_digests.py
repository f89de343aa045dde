"""Logs of many segments, whose summaries a node joins into digests."""

import time
import unittest
from pathlib import Path

from harness.case import ProcessTest
from harness.damage import SMALL, find, flip, is_whole, overwrite, summary_of, used_segments, zero_chunk_header
from harness.env import wait_until
from harness.metrics import scrape, with_metrics

GROUPS = (0, 1)
ENTRIES = 600


def needle(number):
    return f"entry-{number:03d}-".encode()


def digests(node):
    return sorted(Path(node.directory, "shard-0/index").glob("*.digest"))


class DigestTest(ProcessTest):
    def fill(self, size=1, lengths=(55_000, 55_000), digests_min=3, **options):
        """Over 30 segments on each node, and 8 in a digest. Entry i is in group i % 2."""
        self.own = self.cluster(size, tail_bytes=1 << 20, **SMALL, **{"groups": 2, "scrub_period": "off", **options})
        self.node = self.own.nodes[1]
        self.lines = [needle(i).decode().ljust(lengths[i % 2], ".") for i in range(ENTRIES)]
        self.indexes = [self.append_ok(self.own.control, line, group=i % 2, timeout_ms=30_000)["index"]
                        for i, line in enumerate(self.lines)]
        self.own.wait_until_equal(GROUPS)
        wait_until(lambda: len(digests(self.node)) >= digests_min, "the digests are written")

    def restart(self):
        self.assertEqual(self.node.stop(), 0)
        self.node.start()
        self.own.wait_until_equal(GROUPS)

    def ask(self, command, *arguments):
        return self.sluice(command, "--cluster", ",".join(self.own.addresses()), *arguments, check=0)

    def assert_reads(self, group, first=0):
        self.assertEqual(self.ask("read", "--group", group).stdout.decode().split(), self.lines[first:][group::2])

    def trim(self, group, entry):
        answer = self.own.control.ask({"op": "trim", "group": group, "first": self.indexes[entry], "timeout_ms": 30_000})
        self.assertTrue(answer["ok"], answer)

    def test_a_start_reads_neither_the_segments_of_a_digest_nor_their_summaries(self):
        self.fill()
        *segments, later = used_segments(self.node.directory)[:17]
        checkpoint = Path(self.node.directory, "shard-0/index/producers")
        wait_until(lambda: checkpoint.exists() and checkpoint.stat().st_mtime > later.stat().st_mtime,
                   "the checkpoint has the producers of two digests")
        for end in self.node.kill, self.node.stop:
            end()
            old = {path: path.read_bytes() for path in [*segments, *map(summary_of, segments)]}
            for path, data in old.items():
                overwrite(path, 0, bytes(len(data)))
            self.node.start()
            self.own.wait_until_equal(GROUPS)
            self.assertNotIn("damaged", self.node.log())
            for path, data in old.items():
                overwrite(path, 0, data)
            self.check(self.own, GROUPS)

    def test_damaged_digests_are_made_again(self):
        self.fill()
        self.assertEqual(self.node.stop(), 0)
        front, runs, missing = digests(self.node)[:3]
        whole = {path: path.read_bytes() for path in (front, runs, missing)}
        flip(front, 40)
        flip(runs, runs.stat().st_size - 20)
        missing.unlink()
        self.node.start()
        self.check(self.own, GROUPS)
        wait_until(lambda: all(path.exists() and path.read_bytes() == data for path, data in whole.items()),
                   "the digests are as before")

    def test_a_running_node_reads_on_when_its_index_is_deleted(self):
        self.fill()
        self.restart()
        for path in Path(self.node.directory, "shard-0/index").iterdir():
            path.unlink(missing_ok=True)
        self.check(self.own, GROUPS)
        self.assertNotIn("damaged", self.node.log())

    def test_a_change_of_threads_leaves_no_digest_behind(self):
        self.fill()
        self.node.options["shards"] = 2
        self.restart()
        self.assertEqual(list(Path(self.node.directory).glob("shard-0*")), [])

    def test_a_scrape_reads_no_digest_for_a_node_that_lags(self):
        own = self.cluster(start=False, tail_bytes=1 << 20, scrub_period="off", **SMALL)
        ports = with_metrics(own)
        own.start().wait_until_equal()
        away = own.follower()
        own.nodes[away].kill_and_settle()
        for i in range(200):
            self.append_ok(own.control, f"{i}".ljust(55_000, "."), timeout_ms=30_000)
        node = own.nodes[own.wait_for_leader()]
        digest = wait_until(lambda: digests(node), "a digest is written")[0]
        whole = digest.read_bytes()
        flip(digest, len(whole) - 20)  # the node makes it anew when it reads its runs
        until = time.monotonic() + 1
        while time.monotonic() < until:
            scrape(ports[node.id])
        self.assertNotEqual(digest.read_bytes(), whole)

    def test_trimmed_spans_give_their_segments_back_without_another_append(self):
        self.fill()
        self.restart()
        before = set(digests(self.node)[:3])
        for group in GROUPS:
            self.trim(group, ENTRIES - 10 + group)
        wait_until(lambda: not before & set(digests(self.node)), "the digests are gone")
        wait_until(lambda: len(list(Path(self.node.directory, "shard-0").glob("*.segment"))) < 8, "the segments are gone")
        self.restart()
        for group in GROUPS:
            self.assert_reads(group, first=ENTRIES - 10)

    def test_the_cleaner_moves_the_spans_of_the_group_that_stays(self):
        self.fill(lengths=(6_000, 63_000), digests_min=2)  # so sparse that it is cleaned on an empty disk too
        self.restart()
        self.trim(1, ENTRIES - 9)
        self.node.kill_and_settle()
        oldest = used_segments(self.node.directory)[0]
        self.node.start()
        wait_until(lambda: not oldest.exists(), "the oldest segment is gone", 60)
        self.restart()
        self.assert_reads(0)
        self.assert_reads(1, first=ENTRIES - 10)

    def test_retention_trims_inside_a_span_of_a_resting_group(self):
        self.fill(groups=12)  # so it looks at each once in 12 s, and a span is folded again after 10 s
        self.node.options["retain-bytes"] = "14MiB"
        self.restart()
        kept = (14 << 20) // len(self.lines[0]) * 17 // 16  # a sixteenth more may stay
        first = self.indexes[ENTRIES - 2 * kept]
        wait_until(lambda: self.own.group_status(0)[1]["first_index"] >= first, "old entries are trimmed", 60, 0.2)

    def test_a_node_that_cuts_its_log_keeps_the_digests_before_the_cut(self):
        self.fill(size=3)
        self.assertEqual(self.node.stop(), 0)
        kept = {path: path.stat().st_mtime_ns for path in digests(self.node)[:2]}
        segment, at = find(self.node, needle(380))  # of the third digest
        zero_chunk_header(segment, at)
        summary_of(segment).unlink()
        self.node.start()
        self.node.wait_for_log("does not vote until then")
        wait_until(lambda: is_whole(self.node), "the node is whole", 60, 0.2)
        self.assertEqual({path: path.stat().st_mtime_ns for path in kept}, kept)
        self.restart()
        self.check(self.own, GROUPS)

    def test_a_flipped_bit_in_a_span_is_repaired(self):
        self.fill(size=3, scrub_period="1s")
        self.restart()
        flip(*find(self.node, needle(201)))
        wait_until(lambda: "repaired" in self.node.log() and is_whole(self.node), "the node is whole", 60, 0.2)
        self.restart()
        self.check(self.own, GROUPS)


if __name__ == "__main__":
    unittest.main()
