"""A node comes back with an empty disk under its old id (S56)."""

import json
import shutil
import time
import unittest

from harness.case import ProcessTest
from harness.env import wait_until

ELECTIONS_S = 3  # several election time-outs (harness/node.py)


class S56ReplacedDiskTest(ProcessTest):
    def wipe(self, node):
        """Its disk is replaced: the directory is gone, and made anew by the next start."""
        if node.running():
            node.kill()
        shutil.rmtree(node.directory)
        node.start()

    def refusal(self, node, peer):
        """Waits until `node` has said, since its start, that `peer` is not what it was."""
        wait_until(lambda: f"the data directory of node {peer} is" in self.notices(node),
                   f"node {node.id} refuses node {peer}")

    def notices(self, node):
        """What it said since its last start."""
        return node.log().rsplit("--- node ", 1)[1]

    def replace(self, cluster, node_id):
        """A new node takes its place."""
        lost = cluster.forget(node_id)
        new = cluster.join()
        self.sluice("member", "replace", lost.id, "--by", new.id, "--cluster",
                    ",".join(cluster.addresses()), "--cluster-id", cluster.name, check=0,
                    timeout_s=60)
        cluster._control = None
        return new

    def status(self, cluster, node_id):
        return cluster.group_status().get(node_id, {})

    def cluster_that_knows_itself(self, **options):
        """Every node has met every other one; some entries are on all of them."""
        cluster = self.cluster(**options)
        pipe = cluster.pipe()
        for i in range(50):
            self.append_ok(pipe, f"before {i}", timeout_ms=15_000)
        cluster.wait_until_equal()
        for node_id in cluster.nodes:
            others = sorted(set(cluster.nodes) - {node_id})
            wait_until(lambda: self.known_to(cluster.nodes[node_id]) == others,
                       f"node {node_id} has met {others}")
        return cluster, pipe

    def known_to(self, node):
        """The peers that each shard of a running node remembers, by a copy of its files."""
        copy = node.directory + "-copy"
        try:
            shutil.copytree(node.directory, copy)
            done = self.sluice("inspect", "--json", copy)
        except shutil.Error:
            return None  # a file got another name meanwhile
        finally:
            shutil.rmtree(copy)
        if done.returncode != 0:
            return None  # copied while it was written to
        shards = json.loads(done.stdout)["shards"]
        known = [[peer["node_id"] for peer in shard["peers"]] for shard in shards]
        return known[0] if all(one == known[0] for one in known) else None

    def test_s133_a_refused_node_is_not_healthy_and_answers_no_read(self):
        cluster, _ = self.cluster_that_knows_itself()
        node = cluster.nodes[3]
        self.wipe(node)
        self.refusal(cluster.nodes[1], node.id)
        named = ("--cluster", ",".join(cluster.addresses()), "--cluster-id", cluster.name)

        def named_by_health():
            health = self.sluice("health", *named)
            return health.returncode == 3 and b"takes no part in the cluster" in health.stdout
        wait_until(named_by_health, "health names the node that takes no part")
        # The node that is listed first is asked first.
        first = ("--cluster", ",".join([node.address, cluster.nodes[1].address]))
        for _ in range(3):
            done = self.sluice("read", *first, "--cluster-id", cluster.name, check=0)
            self.assertIn(b"before 0", done.stdout)
        cluster.forget(node.id)

    def test_s56_an_empty_disk_is_refused_and_its_votes_do_not_count(self):
        """The entry is acknowledged by 1 and 3 alone. 3 loses its disk, 1 stops: 2 and the empty 3
        would be a majority without the entry."""
        cluster, pipe = self.cluster_that_knows_itself()
        one, two, three = (cluster.nodes[i] for i in (1, 2, 3))
        two.kill()
        cluster.wait_for_leader(but_not=(2,))
        for i in range(20):
            self.append_ok(pipe, f"without 2: {i}", timeout_ms=15_000)
        one.kill()
        three.kill()
        two.start()
        end_of_two = self.status(cluster, 2)["last_index"]  # alone, so no election adds to it
        self.wipe(three)
        self.refusal(two, 3)
        self.refusal(three, 3)  # its own operator reads it, too
        time.sleep(ELECTIONS_S)
        for node_id in (2, 3):
            seen = self.status(cluster, node_id)
            self.assertNotEqual(seen["role"], "leader", seen)
            self.assertEqual(seen["leader_id"], 0, seen)
        self.assertEqual(self.status(cluster, 3)["last_index"], 0)
        self.assertEqual(self.status(cluster, 2)["last_index"], end_of_two)

        one.start()
        self.assertEqual(cluster.wait_for_leader(), 1)  # only 1 has everything
        for i in range(20):
            last = self.append_ok(pipe, f"without 3: {i}", timeout_ms=15_000)["index"]
        wait_until(lambda: self.status(cluster, 1).get("commit_index", 0) >= last, "node 1 knows that all is committed")
        self.refusal(one, 3)
        self.assertEqual(self.status(cluster, 3)["last_index"], 0)
        entries = cluster.read_all(1, 0, 1, self.status(cluster, 1)["commit_index"])
        self.assertEqual([e["data"] for e in entries if not e.get("internal")],
                         [a.data for a in self.history.appends.values()])

        self.replace(cluster, 3)
        two.kill()
        cluster.wait_for_leader(but_not=(2,))
        self.append_ok(pipe, "by 1 and the new node", producer=9, sequence=1, timeout_ms=15_000)
        two.start()
        self.check(cluster)

    def test_the_disk_of_a_trimmed_log_can_be_replaced(self):
        """The new directory gets the log from where it begins on the others."""
        cluster, pipe = self.cluster_that_knows_itself()
        self.sluice("trim", "--cluster", ",".join(cluster.addresses()), "--cluster-id", "demo",
                    "--group=0", "--first", 40, check=0)
        victim = cluster.follower()
        self.wipe(cluster.nodes[victim])
        new = self.replace(cluster, victim).id
        wait_until(lambda: self.status(cluster, new).get("first_index", 0) > 1,
                   "the new node has the beginning of the log")
        cluster.wait_until_equal()
        other = next(i for i in cluster.nodes if i not in (new, cluster.leader()))
        cluster.nodes[other].kill()
        self.append_ok(pipe, "with the new node", producer=9, sequence=1, timeout_ms=15_000)
        cluster.nodes[other].start()
        cluster.wait_until_equal()

    def test_s56_a_running_majority_refuses_it_and_goes_on(self):
        cluster, pipe = self.cluster_that_knows_itself(shards=2, groups=2)
        victim = cluster.follower()
        self.wipe(cluster.nodes[victim])
        for i in range(20):
            self.append_ok(pipe, f"after {i}", timeout_ms=15_000)
        for node_id, node in cluster.nodes.items():
            if node_id != victim:
                self.refusal(node, victim)
        time.sleep(ELECTIONS_S)
        self.append_ok(pipe, "still", timeout_ms=15_000)
        for group in (0, 1):
            seen = cluster.group_status(group)[victim]
            self.assertEqual((seen["last_index"], seen["leader_id"]), (0, 0), seen)
        self.replace(cluster, victim)
        self.check(cluster, groups=(0, 1))

    def test_s56_a_directory_that_comes_back_is_taken_again(self):
        """The empty disk was a mistake (a mount that was missing): the old one is still the one that
        is known."""
        cluster, pipe = self.cluster_that_knows_itself()
        three = cluster.nodes[3]
        three.kill()
        right = three.options["data-dir"]
        three.options["data-dir"] = right + "-wrong"
        three.start()
        self.refusal(three, 3)
        three.kill()
        three.options["data-dir"] = right
        three.start()
        self.append_ok(pipe, "after", timeout_ms=15_000)
        self.check(cluster)


if __name__ == "__main__":
    unittest.main()
