"""A member whose next entries were trimmed away goes on from where the log begins now."""

import unittest

from harness.case import ProcessTest
from harness.env import wait_until

TRIMMED_TO = 200


class LogStartTest(ProcessTest):
    def append_many(self, pipe, prefix, count):
        for i in range(count):
            self.append_ok(pipe, f"{prefix} {i}", timeout_ms=15_000)

    def trim(self, cluster, first=TRIMMED_TO):
        self.sluice("trim", "--cluster", ",".join(cluster.addresses()), "--cluster-id", "demo",
                    "--group=0", "--first", first, check=0)

    def expect_a_full_member(self, cluster, pipe, member):
        """It holds everything from the log's beginning on, and counts: without another one."""
        def caught_up():
            seen, leader = cluster.group_status(), cluster.leader()
            return (leader in seen and member in seen and seen[member]["first_index"] > 1
                    and seen[member]["commit_index"] == seen[leader]["commit_index"] and leader)
        leader = wait_until(caught_up, f"node {member} has caught up")
        other = next(i for i in cluster.nodes if i not in (member, leader))
        cluster.nodes[other].kill()
        self.append_many(pipe, "with its copy", 20)
        cluster.nodes[other].start()
        cluster.wait_until_equal()
        seen = cluster.group_status()[member]
        entries = cluster.read_all(member, 0, seen["first_index"], seen["commit_index"])
        self.assertEqual([e["index"] for e in entries],
                         list(range(seen["first_index"], seen["commit_index"] + 1)))

    def test_trims_go_on_without_a_member_and_it_comes_back(self):
        cluster = self.cluster()
        pipe = cluster.pipe()
        self.append_many(pipe, "before", 20)
        away = cluster.follower()
        cluster.nodes[away].kill()
        self.append_many(pipe, "without it", 300)
        self.trim(cluster)
        cluster.nodes[away].start()
        self.expect_a_full_member(cluster, pipe, away)
        # Its own disk says the same.
        cluster.nodes[away].kill()
        cluster.nodes[away].start()
        self.expect_a_full_member(cluster, pipe, away)

    def test_retries_of_trimmed_entries_are_known_to_who_missed_them(self):
        cluster = self.cluster()
        pipe = cluster.pipe()
        self.append_many(pipe, "before", 5)
        away = cluster.follower()
        cluster.nodes[away].kill()
        first = pipe.append("numbered", producer=77, sequence=1, timeout_ms=15_000)
        self.assertTrue(first["ok"], first)
        self.append_many(pipe, "without it", 300)
        self.trim(cluster)
        cluster.nodes[away].start()
        self.expect_a_full_member(cluster, pipe, away)
        for node_id, node in cluster.nodes.items():
            if node_id != away:
                node.pause()
        other = next(i for i in cluster.nodes if i != away)
        cluster.nodes[other].resume()
        again = pipe.append("numbered", producer=77, sequence=1, timeout_ms=30_000)
        self.assertTrue(again["ok"], again)
        self.assertEqual(again["index"], first["index"])


if __name__ == "__main__":
    unittest.main()
