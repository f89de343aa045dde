"""Copies and searches by time beside 0.2.0, which has no notes and assumes that times rise."""

import datetime
import time

from releases import TODAY, ReleaseCase  # first: it finds the harness
from harness.copies import at, to
from test_wrong_times import DAY_NS, WrongTimesCase

MINUTE_NS = 60 * 10**9


def moment(time_ns):
    return datetime.datetime.fromtimestamp(time_ns / 1e9, datetime.timezone.utc).isoformat()


class CopiesTest(ReleaseCase, WrongTimesCase):
    def test_a_target_with_notes_goes_back_to_0_2_0(self):
        old = self.release("0.2.0")
        source, target = self.cluster(1), self.cluster_of(old, size=1, name="target")
        target.wait_for_leader()  # a cluster without entries would upgrade itself
        for line, program in zip("abcd", (TODAY, old, TODAY, old)):
            self.change_program(target, target.nodes[1], program, [0])
            for copier in TODAY, old:
                self.lines(source, 0, line)
                self.command(copier, source, "copy", "--cluster-id", source.name, *to(target))
        self.assert_copied(source, target, [0])

    def test_a_copy_of_0_2_0_is_searched_by_time_after_one_more_run(self):
        source = self.cluster(1)
        self.lines(source, 0, "old")
        between = moment(time.time_ns())
        self.lines(source, 0, "new")
        self.own = self.cluster(1, name="target")
        self.command(self.release("0.2.0"), source, "copy", "--cluster-id", source.name, *to(self.own))
        done = self.sluice("read", *at(self.own), "--since", between, check=0)
        self.assertEqual(done.stdout, b"old\nnew\n")
        old, = (entry for entry in self.entries(self.own, 0) if entry.data == b"old")
        self.assertIn(f"begin at index {old.index + 1}", done.stderr.decode())
        self.sluice("copy", *at(source), *to(self.own), check=0)
        self.assertEqual(self.read("--since", between), ["new"])

    def test_a_trim_keeps_a_young_entry_that_a_summary_of_0_2_0_hides(self):
        self.own = self.cluster_of(self.release("0.2.0"), size=1)
        start = time.time_ns() + DAY_NS  # after the times of the cluster's own entries
        for minutes in 0, 9, 1:
            self.append_at(start + minutes * MINUTE_NS, 1)
        for _ in range(2):
            self.change_program(self.own, self.own.nodes[1], TODAY, [0])
        self.sluice("trim", *at(self.own), "--before", moment(start + 5 * MINUTE_NS), check=0)
        self.assertEqual(self.read(), ["odd"] * 2)
