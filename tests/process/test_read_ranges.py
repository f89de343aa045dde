"""`sluice read --last`, `--until` and `--times`, and ranges of groups in `sluice group set`."""

import json
import time

from harness.copies import CopiesCase, at
from harness.env import wait_until


class ReadRangeTest(CopiesCase):
    def setUp(self):
        super().setUp()
        self.own = self.cluster(1, groups=2)

    def read(self, *options, group=0):
        return self.sluice("read", *at(self.own), "--group", group, *options, check=0).stdout.decode().splitlines()

    def test_last_counts_only_the_entries_of_clients(self):
        self.assertEqual(self.read("--last", 3), [])
        lines = [f"e{number}" for number in range(3000)]
        for part in lines[:2990], lines[2990:2999], lines[2999:]:  # Each command begins an epoch, which has an index.
            last = self.lines(self.own, 0, *part)
        for count in 1, 2, 10, 11, 2999, 3000, 3001, 10**12:
            self.assertEqual(self.read("--last", count), lines[-count:], count)
        self.assertEqual(self.read("--last", 5, "--count", 2, "--level", "linearizable"), lines[-5:-3])
        self.assertEqual(self.read("--last", 2, "--node", 1), lines[-2:])
        self.trim(self.own, 0, last)
        self.assertEqual(self.read("--last", 100), self.read())
        for other in ("--from", 1), ("--since", "1h"), ("--consumer", "billing"):
            self.refused("--last", "read", *at(self.own), "--last", 1, *other, status=2)

    def test_last_takes_an_atomic_batch_as_one_entry(self):
        text = '{"data":"a"}\n{"data":"batch","records":500}\n{"data":"b"}\n'
        self.sluice("append", *at(self.own), "--format", "json", stdin=text.encode(), check=0)
        self.assertEqual([self.read("--last", count) for count in (1, 2, 3)], [["b"], ["batch", "b"], ["a", "batch", "b"]])

    def test_last_with_follow_goes_on(self):
        self.lines(self.own, 0, "a", "b", "c")
        with open(f"{self.directory}/followed", "w+") as output:
            follower = self.spawn("read", *at(self.own), "--last", 1, "--follow", "--count", 2, stdout=output)
            wait_until(output.tell, "the last entry is printed")
            self.lines(self.own, 0, "d")
            self.assertEqual(follower.wait(60), 0)
            output.seek(0)
            self.assertEqual(output.read(), "c\nd\n")

    def test_until_ends_where_since_begins(self):
        began_ms = time.time_ns() // 10**6
        for part in "ab", "cd", "e":
            self.lines(self.own, 0, *part)
        entries = [json.loads(line) for line in self.read("--times")]
        for entry in entries:
            self.assertAlmostEqual(entry["time_ms"], began_ms, delta=120_000)
        second, third = entries[2]["time"], entries[4]["time"]
        self.assertEqual((self.read("--until", second), self.read("--since", second)), (["a", "b"], ["c", "d", "e"]))
        self.assertEqual(self.read("--since", second, "--until", third, "--level", "linearizable"), ["c", "d"])
        self.assertEqual(self.read("--until", third, "--last", 3), ["b", "c", "d"])
        self.assertEqual(self.read("--since", third, "--until", second), [])
        self.assertEqual(self.read("--until", "1h", "--last", 1), [])
        self.assertEqual(self.read("--until", "2400-01-01T00:00:00Z"), list("abcde"))
        self.refused("--follow", "read", *at(self.own), "--until", "1h", "--follow", status=2)

    def test_json_has_times_and_append_takes_them(self):
        self.lines(self.own, 0, "a")
        self.assertEqual(list(json.loads(self.read("--format", "json")[0])), ["index", "term", "data", "time", "time_ms"])
        self.sluice("append", *at(self.own), "--group", 1, "--format", "json", stdin=self.read("--times")[0].encode(), check=0)
        self.assertEqual(self.read(group=1), ["a"])


class GroupRangeTest(CopiesCase):
    def test_set_takes_a_range_for_retention_and_options(self):
        own = self.cluster(1, groups=300, shards=1)

        def described(group):
            one = json.loads(self.sluice("group", "describe", group, "--json", *at(own), check=0).stdout)
            return one.get("retain_bytes"), one["writer_only"]

        done = self.sluice("group", "set", "2-310", "--retain-bytes", "1GiB", "--timeout-ms", 30_000, *at(own), check=0)
        self.assertIn(b"11 of these numbers name no group", done.stderr)
        wait_until(lambda: self.sluice("group", "set", "1,3-4", "--writer-only", "on", *at(own)).returncode == 0, "the options are set")
        self.assertEqual([described(group) for group in (0, 1, 2, 4, 299)],
                         [(None, False), (None, True), (1 << 30, False), (1 << 30, True), (1 << 30, False)])
        self.refused("one group", "group", "set", "1-2", "--name", "orders", *at(own), status=2)
        self.refused("none of these", "group", "set", "400-500", "--retain-age", "1d", *at(own))

    def test_a_range_gives_no_retention_to_the_offsets_of_consumers(self):
        own = self.cluster(1, groups=2)
        self.lines(own, 0, "a")
        wait_until(lambda: self.sluice("read", *at(own), "--consumer", "billing").returncode == 0, "group 2 has an offset", 60)
        self.refused("group 2 holds the offsets", "group", "set", "0-9", "--retain-age", "1s", *at(own))
        self.assertNotIn(b"1s", self.sluice("group", "list", *at(own), check=0).stdout)
        self.sluice("group", "set", "0-1", "--retain-age", "1d", *at(own), check=0)
