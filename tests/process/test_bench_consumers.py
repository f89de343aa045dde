"""sluice bench with consumers, several clients and repeated runs."""

import json
import os
import unittest
import xml.etree.ElementTree

from harness.case import ProcessTest


class BenchConsumersTest(ProcessTest):
    def bench(self, *options, check=0, seconds=0.5):
        own_nodes = () if "--cluster" in options else ("--data-dir", os.path.join(self.directory, "bench"), "--segment-bytes", "1MiB")
        return self.sluice("bench", *own_nodes, "--batch-bytes-max", "64KiB", "--entry-bytes", 100, "--outstanding", 64,
                           "--seconds", seconds, *options, timeout_s=120, check=check)

    def test_each_consumer_gets_each_entry_of_many_clients(self):
        plot = os.path.join(self.directory, "latency.svg")
        report = json.loads(self.bench("--warmup-seconds", 0.2, "--consumers", 2, "--consume-at", "follower",
                                       "--clients", 5, "--producer", "--groups", 3, "--json", "--plot", plot).stdout)
        consumers = report["consumers"]
        self.assertEqual((report["verified"], report["refused"]), (True, 0))
        self.assertEqual((consumers["missed"], consumers["unread"]), (0, 0))
        self.assertGreater(consumers["entries_per_s"], 0)
        self.assertGreater(consumers["end_to_end_ms"]["p50"], 0)
        self.assertIn("consumed", "".join(xml.etree.ElementTree.parse(plot).getroot().itertext()))

    def test_consumers_begin_behind_a_backlog(self):
        report = json.loads(self.bench("--warmup-seconds", 0.1, "--consumers", 1, "--backlog", "256KiB", "--rate", 5000,
                                       "--in-process", "--json", seconds=2).stdout)
        consumers = report["consumers"]
        self.assertGreaterEqual(consumers["backlog_entries"] * 100, 256 << 10)
        self.assertGreaterEqual(consumers["catch_up_entries_per_s"] * consumers["caught_up_s"] + 1,
                                consumers["backlog_entries"])
        self.assertEqual((consumers["missed"], consumers["unread"]), (0, 0))

    def test_repeated_runs_on_a_given_cluster_show_their_spread(self):
        cluster = self.cluster(1)
        line = ("--cluster", cluster.addresses()[0], "--warmup-seconds", 0.1, "--consumers", 1, "--runs", 3)
        done = self.bench(*line, "--json")
        self.assertNotIn(b"WARNING", done.stderr)
        report = json.loads(done.stdout)
        rates = sorted(run["entries_per_s"] for run in report["runs"])
        self.assertEqual([report["spread"]["entries/s"][name] for name in ("min", "median", "max")], rates)
        self.assertEqual(report["entries_per_s"], rates[1])
        old = os.path.join(self.directory, "old.json")
        with open(old, "wb") as file:
            file.write(done.stdout)
        table = self.bench(*line, "--compare", old).stdout.decode()
        for words in "the median of 3 runs", "1 consumer of all entries", "end to end p50 ms", "Medians.":
            self.assertIn(words, table)

    def test_options_that_do_not_go_together_are_named(self):
        for options, words in ((("--backlog", "1MiB"), "need --consumers"),
                               (("--consumers", 1, "--backlog", "1GiB", "--retain", "1GiB"), "retain more"),
                               (("--consumers", 5, "--groups", 1000), "4096"),
                               (("--clients", 100, "--groups", 1000), "65536"),
                               (("--clients", 2, "--in-process"), "--in-process"),
                               (("--consumers", 1, "--consume-at", "follower", "--nodes", 1), "second node")):
            self.assertIn(words, self.assert_one_clear_line(self.bench(*options, check=2).stderr))


if __name__ == "__main__":
    unittest.main()
