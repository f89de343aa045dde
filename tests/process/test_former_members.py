"""Nodes that were removed or declared lost, and still run or start again."""

import json
import subprocess
from pathlib import Path

from harness.env import seconds, wait_until
from harness.placed import ask
from test_placed_disasters import PlacedCase


class FormerMembersTest(PlacedCase):
    def test_lost_nodes_stop_when_they_return_and_stay_stopped(self) -> None:
        cluster = self.grown(5, "1,2,4", shards=2)
        lost = [cluster.forget(1), cluster.forget(2)]
        ask(cluster, "recover", "--lost=1,2", "--accept-data-loss")
        for node in lost:
            self.addCleanup(lambda node=node: node.process.kill())
            node.spawn()
        addresses = ",".join(node.address for node in (*lost, cluster.nodes[3]))
        self.sluice("append", "--group=1", "--cluster", addresses, "--timeout-ms=30000", stdin=b"late\n", check=0)
        for node in lost:
            self.assertEqual(node.process.wait(seconds(30)), 1)
            self.assertIn("says that this node was declared lost", node.log())
        self.assertEqual(self.read(cluster, 1), ["1-a", "1-b", "late"])

        for node in cluster.nodes.values():
            node.kill()
        mark = Path(lost[0].directory, "declared-lost")
        self.assertIn(f"remove {mark}", self.sluice(*lost[0].arguments()[1:], check=1).stderr.decode())
        self.assertIn(b"declared lost", self.sluice("doctor", "--data-dir", lost[0].directory).stdout)
        for node in lost:
            Path(node.directory, "declared-lost").rmdir()
            node.start()
        old = self.sluice("read", "--group=1", "--level=linearizable", "--timeout-ms=30000", "--cluster", addresses, check=0)
        self.assertEqual(old.stdout.split(), [b"1-a", b"1-b"])

    def test_health_sees_both_parts_after_a_needless_recovery(self) -> None:
        cluster = self.cluster()
        cluster.wait_until_founded()
        alone = cluster.nodes[1]
        alone.kill()
        self.sluice("recover", "--accept-data-loss", "--cluster-id", cluster.name, "--data-dir", alone.directory, check=0)
        alone.start()
        wait_until(lambda: b"the cluster has two parts" in self.sluice("health", "--cluster", ",".join(cluster.addresses())).stdout,
                   "health names the leader of the majority")

    def follow(self, node, group: int) -> Path:
        path = Path(self.directory, f"read-{group}")
        self.spawn("read", "--follow", "--group", group, "--cluster", node.address,
                   stdout=self.enterContext(path.open("w")), stderr=subprocess.DEVNULL)
        return path

    def test_a_removed_node_that_runs_on_stalls_no_reader_and_hides_no_member(self) -> None:
        cluster = self.grown(4, "1,2,3")
        removed = cluster.nodes[1]
        self.addCleanup(removed.kill)
        readers = {group: self.follow(removed, group) for group in (0, 1)}

        def assert_readers_get(text: str) -> None:
            for group, path in readers.items():
                self.lines(cluster, group, text)
                wait_until(lambda: text in path.read_text(), f"the reader of group {group} has {text}")
        assert_readers_get("before")
        ask(cluster, "member", "remove", 1)
        del cluster.nodes[1]
        assert_readers_get("after")

        removed.wait_for_log("no group needs it any more")
        cluster.join().kill()
        for others in [], [cluster.nodes[2]]:
            addresses = ",".join(node.address for node in (removed, *others))
            self.assertIn(b"node 5 (", self.sluice("health", "--cluster", addresses, check=3).stdout)
        members = json.loads(self.sluice("member", "list", "--json", "--cluster", addresses, check=0).stdout)["members"]
        self.assertEqual(members[-1]["node_id"], 5)

    def test_a_node_that_was_down_during_its_removal_sends_clients_to_the_members(self) -> None:
        cluster = self.cluster()
        self.lines(cluster, 0, "before")
        cluster.wait_until_founded()
        removed = cluster.forget(3)
        self.addCleanup(removed.kill)
        ask(cluster, "member", "remove", 3, "--voters", 2)
        removed.start()
        removed.wait_for_log("no group needs it any more")
        self.lines(cluster, 0, "after")
        path = self.follow(removed, 0)
        wait_until(lambda: path.read_text().split() == ["before", "after"], "a reader with only its address gets all entries")
