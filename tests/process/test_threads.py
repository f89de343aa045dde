"""The number of threads is a node's own business: nodes differ, and a start changes it."""

import json
import os
import re
from pathlib import Path

from harness import damage
from harness.case import ProcessTest
from harness.env import wait_until

GROUPS = range(7)


def streams_of(node):
    return sorted({int(found.group(1)) for name in os.listdir(node.directory)
                   if (found := re.match(r"shard-(\d+)", name))})


class ThreadsTest(ProcessTest):
    def ask(self, cluster, *arguments, check=0):
        return self.sluice(*arguments, "--cluster", ",".join(cluster.addresses()), "--cluster-id", cluster.name,
                           "--timeout-ms", 60_000, timeout_s=120, check=check)

    def restart(self, node, shards):
        self.assertEqual(node.stop(), 0)
        node.options["shards"] = shards
        node.start(timeout_s=90)

    def test_a_node_that_may_share_its_cores_binds_no_thread(self):
        cores = os.sched_getaffinity(0)
        node = self.cluster(1, start=False).nodes[1]
        del node.options["no-pin"]
        for options, expected in (({}, cores), ({"first-core": 0}, {min(cores)})):
            node.options |= options
            node.start()
            thread, = wait_until(lambda: len(found := node.threads_named("shard-0")) == 1 and found, "one thread is shard 0")
            self.assertEqual(os.sched_getaffinity(thread), expected)
            node.kill()

    def refusal(self, node, shards, **options):
        """The last line of a start that must fail."""
        before = node.options
        node.options = before | {"shards": shards} | options
        done = self.sluice(*node.arguments()[1:], check=1, timeout_s=90)
        node.options = before
        return done.stderr.decode().splitlines()[-1]

    def filled_node(self):
        cluster = self.cluster(size=1, groups=len(GROUPS), shards=2, disk_reserve_bytes=1 << 20)
        self.ask(cluster, "upgrade")
        pipe = cluster.pipe()
        for group in GROUPS:
            self.append_ok(pipe, f"entry of group {group}", group, timeout_ms=30_000)
        self.assertEqual(cluster.nodes[1].stop(), 0)
        return cluster, cluster.nodes[1]

    def test_each_node_changes_its_number_under_load(self):
        cluster = self.cluster(groups=len(GROUPS), shards=2, disk_reserve_bytes=1 << 20)
        self.ask(cluster, "upgrade")
        loads = [self.load(cluster, f"load{group}", group=group, producer=group + 1, rate=100, window=4)
                 for group in (0, 3, 4, 5)]
        for number, shards in ((1, 3), (2, 1), (3, 4)):
            self.restart(cluster.nodes[number], shards)
            self.assertEqual(streams_of(cluster.nodes[number]), list(range(2, 2 + shards)))
            for load in loads:
                load.wait_for(20)
        self.check(cluster, GROUPS)
        wait_until(lambda: self.sluice("health", "--cluster", ",".join(cluster.addresses())).returncode == 0,
                   "the cluster is healthy")

    def test_nodes_that_differ_found_a_cluster_and_replace_a_member(self):
        cluster = self.cluster(start=False, groups=len(GROUPS), disk_reserve_bytes=1 << 20)
        for number, shards in ((1, 1), (2, 2), (3, 3)):
            cluster.nodes[number].options["shards"] = shards
        pipe = cluster.start().pipe()
        for group in GROUPS:
            self.append_ok(pipe, f"of {group}", group, timeout_ms=30_000)
        self.ask(cluster, "upgrade")
        new = cluster.join(shards=4)
        self.assertIn("on 4 shards", new.log())
        self.ask(cluster, "member", "replace", 3, "--by", new.id)
        wait_until(lambda: "no group needs it any more" in cluster.nodes[3].log(), "the old node may stop")
        cluster.forget(3)
        self.check(cluster, GROUPS)

    def test_a_removed_leader_hands_over_to_a_node_whose_other_threads_refuse_it(self):
        cluster = self.cluster(size=1, groups=1, disk_reserve_bytes=1 << 20)
        self.ask(cluster, "upgrade")
        new = cluster.join(shards=2)  # the second has no group, so it refuses a removed node at once
        self.ask(cluster, "member", "replace", 1, "--by", new.id)
        wait_until(lambda: "no group needs it any more" in cluster.nodes[1].log(), "the old node may stop")

    def test_trims_deletions_producers_and_peers_move_with_the_groups(self):
        cluster = self.cluster(groups=len(GROUPS), shards=2, disk_reserve_bytes=1 << 20)
        self.ask(cluster, "upgrade")
        pipe = cluster.pipe()
        once = {"group": 4, "producer": 7, "sequence": 1, "timeout_ms": 30_000}
        index = pipe.append("trimmed", **once)["index"]
        kept = self.append_ok(pipe, "kept", 4, timeout_ms=30_000)["index"]
        self.ask(cluster, "trim", "--group", 4, "--first", kept)
        self.ask(cluster, "group", "delete", 5)
        cluster.wait_until_equal([4])
        for node in cluster.nodes.values():
            self.restart(node, 3)
        self.assertEqual(pipe.append("trimmed", **once).get("index"), index)
        self.assertEqual(self.ask(cluster, "read", "--group", 4).stdout, b"kept\n")
        self.assertEqual(pipe.append("late", group=5, timeout_ms=30_000)["code"], "unknown_group")
        self.assertEqual(cluster.nodes[1].stop(), 0)
        shards = json.loads(self.sluice("inspect", cluster.nodes[1].directory, "--json", check=0).stdout)["shards"]
        self.assertEqual([shard["directory"] for shard in shards], ["shard-2", "shard-3", "shard-4"])
        self.assertEqual([[peer["node_id"] for peer in shard["peers"]] for shard in shards], [[2, 3]] * 3)

    def test_a_change_that_cannot_be_made_leaves_the_directory_as_it_was(self):
        cluster, node = self.filled_node()
        self.assertRegex(self.refusal(node, 3, **{"disk-reserve-bytes": "1024GiB"}), "needs .* of space.*--shards 2")
        place = damage.find(node, b"entry of group 4")
        damage.flip(*place)
        self.assertRegex(self.refusal(node, 3), "is damaged.*--shards 2")
        self.assertEqual(streams_of(node), [0, 1])
        damage.flip(*place)
        node.start()
        self.check(cluster, GROUPS)

    def test_an_old_identity_and_files_of_others_cost_nothing(self):
        cluster, node = self.filled_node()
        identities = [Path(node.directory, f"identity.{copy}") for copy in "ab"]
        old = identities[0].read_bytes()
        notes = Path(node.directory, "shard-1", "notes.txt")
        notes.write_text("mine")
        node.options["shards"] = 3
        node.start(timeout_s=90)
        self.assertEqual(node.stop(), 0)
        self.assertEqual(os.listdir(notes.parent), [notes.name])
        new = identities[0].read_bytes()
        for path in identities:
            path.write_bytes(old)
        self.assertIn("manifest", self.refusal(node, 0))
        identities[0].write_bytes(new)
        node.options["shards"] = 0
        node.start()
        node.wait_for_log("runs 3 threads")
        self.check(cluster, GROUPS)
