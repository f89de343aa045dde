"""Backup, restore, copy, repair and `recover --lost` with placed groups."""

import json
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import damage, page
from harness.copies import CopiesCase, at, to
from harness.env import wait_until
from harness.placed import ask, command, logs_of_voters, placed_groups


class PlacedCase(CopiesCase):
    def grown(self, size, *places, **options):
        """Group n is on the nodes places[n - 1], and has the entries `n-a` and `n-b`."""
        cluster = self.cluster(3, groups=len(places) + 1, **damage.SMALL, **options)
        cluster.wait_until_founded()
        ask(cluster, "member", "fill", ",".join(str(cluster.join().id) for _ in range(3, size)))
        for group, nodes in enumerate(places, 1):
            self.lines(cluster, group, f"{group}-a", f"{group}-b")
            ask(cluster, "group", "move", group, "--to", nodes)
        logs_of_voters(cluster, range(1, len(places) + 1))
        return cluster

    def read(self, cluster, group):
        return ask(cluster, "read", "--group", group, "--level=linearizable", "--timeout-ms", 30_000).split()

    def wait_for_nodes(self, cluster, group, nodes):
        wait_until(lambda: placed_groups(cluster)[group]["nodes"] == nodes, f"group {group} is on {nodes}", 60)


class PlacedBackupTest(PlacedCase):
    def test_backup_and_copy_have_each_group_while_it_moves_or_fail(self):
        cluster, standby = self.grown(6, "4,5,6", "1,2,4"), self.cluster(1, name="standby")
        wanted = ["1-a", "1-b"]
        with ThreadPoolExecutor(1) as pool:
            moves = pool.submit(lambda: [ask(cluster, "group", "move", 1, "--to", nodes) for nodes in ("1,2,3", "4,5,6")])
            while not moves.done():
                wanted.append(str(len(wanted)))
                self.lines(cluster, 1, wanted[-1])
                ask(cluster, "backup", self.store)
                ask(cluster, "copy", "--all", *to(standby))
            moves.result()
        for other in standby, self.restored():
            self.assertEqual([self.data(other, 1), self.data(other, 2)], [wanted, ["2-a", "2-b"]])

        for node in cluster.nodes.values():
            node.kill()
        for number in 1, 2, 3:
            cluster.nodes[number].start()  # without a report of group 1
        self.read(cluster, 0)
        for words in ("backup", self.store), ("copy", "--all", *to(standby)):
            done = subprocess.run(command(cluster, *words, "--timeout-ms", 3000), capture_output=True, text=True)
            self.assertNotEqual(done.returncode, 0)
            self.assertIn("group 1", done.stderr)


class RestoredSharesCase(PlacedCase):
    def back_up(self, groups):
        """Group 1 has each kind of batch, group 2 is trimmed, and the last one is empty."""
        source = self.cluster(1, groups=groups)
        source.wait_until_founded()
        self.fill(source, 1)
        self.lines(source, 2, "trimmed")
        self.trim(source, 2, self.lines(source, 2, "entry-of-2."))
        for group in range(3, groups - 1):
            self.lines(source, group, f"entry-of-{group}.")
        self.backup(source)

    def holders(self, cluster, group):
        return [number for number, node in cluster.nodes.items()
                if any(f"entry-of-{group}.".encode() in path.read_bytes() for path in Path(node.directory).glob("*/*.segment"))]


class RestoredSharesTest(RestoredSharesCase):
    def test_each_of_nine_founders_gets_only_its_share(self):
        self.back_up(8)
        zones = "aaabbbccc"
        new = self.restored("--replicas=3", "--zones", ",".join(zones), "--everywhere=6", size=9, segment_bytes=5 << 20)
        self.assert_knows_producers(new, 1)
        for group in range(2, 6):
            self.assertEqual(self.read(new, group), [f"entry-of-{group}."])
            self.assertEqual([zones[number - 1] for number in self.holders(new, group)], list("abc"))
        self.assertEqual(self.holders(new, 6), list(range(1, 10)))
        members = json.loads(ask(new, "member", "list", "--json"))["members"]
        self.assertEqual([member["zone"] for member in members], list(zones))
        for group in 0, 7:
            self.lines(new, group, "new")
        self.assertEqual(self.data(new, 0), ["new"])

        ask(new, "member", "drain", 1)
        for node in new.nodes.values():
            node.kill()
        new.start()
        self.assertEqual([self.read(new, group) for group in (2, 7)], [["entry-of-2."], ["new"]])

    def test_wrong_plans_are_refused(self):
        self.back_up(5)
        for words, *options in (("need --replicas", "--zones=a,b,c"), ("either --zones or --nodes", "--replicas=3"),
                                ("5 to 64 nodes", "--replicas=5", "--nodes=4"), ("ASCII", "--replicas=3", "--zones=a,bü,d"),
                                ("nodes 1 to 3", "--replicas=3", "--nodes=3", "--node-id=4")):
            self.refused(words, "restore", self.store, "--check", *options, status=2)
        plan = self.sluice("restore", self.store, "--check", "--replicas=3", "--nodes=6", check=0).stdout.decode()
        self.assertEqual(plan.count("gets 3 of 5 groups"), 6, plan)

        new = self.cluster(3, start=False, name="new")
        digests = {self.sluice("restore", self.store, "--cluster-id=new", "--shards=1", "--segment-bytes=8MiB", "--replicas=3",
                               "--node-id", node.id, "--data-dir", node.directory, "--zones", zones, check=0).stdout.split()[-1]
                   for node, zones in zip(new.nodes.values(), ("a,b,c,d", "a,b,c", "a,b,x"))}
        self.assertEqual(len(digests), 3)
        for node, words in (new.nodes[1], "nodes 1 to 4"), (self.cluster(8, start=False, name="large").nodes[1], "1 to 7 nodes"):
            node.spawn()
            wait_until(lambda: not node.running(), "the node refuses its peers")
            self.assertIn(words, node.log())


class RestoredSharesLongTest(RestoredSharesCase):
    def test_sixty_four_founders_without_a_restored_group_0(self):
        self.back_up(24)
        new = self.restored("--replicas=5", "--nodes=64", "--except=0", size=64, heartbeat_ms=500, election_timeout_ms=5000,
                            segment_bytes=5 << 20)
        wait_until(lambda: all(node.has_stored_features() for node in new.nodes.values()) and new.leader(0), "it is founded", 120)
        for group in range(2, 23):
            self.assertEqual(self.read(new, group), [f"entry-of-{group}."])
        self.assertEqual(len(self.holders(new, 3)), 5)


class RecoverLostTest(PlacedCase):
    def test_the_command_of_the_page_changes_only_groups_without_a_majority(self):
        cluster = self.grown(5, "2,3,4", "1,2,5", shards=2)
        self.assertIn("node 2 answers", ask(cluster, "recover", "--lost=2,3", "--accept-data-loss", status=1))
        lost = [cluster.forget(2), cluster.forget(3)]
        self.assertIn("node 3 does not answer", ask(cluster, "recover", "--lost=2", "--accept-data-loss", status=1))
        self.assertIn("never had a node 9", ask(cluster, "recover", "--lost=2,3,9", status=2))
        self.assertIn("group 1: would continue on node 4", ask(cluster, "recover", "--lost=2,3", status=2))
        self.assertEqual(list(Path(cluster.nodes[1].directory).glob("lost-node-*")), [])
        for name in "recover", "salvage":
            self.refused("placed groups", name, "--accept-data-loss", "--cluster-id", cluster.name, "--data-dir", lost[0].directory)

        words = "recover --lost 2,3 --accept-data-loss"
        self.assertIn(f"sluice {words} --cluster $N", page.section("Nodes with placed groups are lost", "docs/operating/disaster-recovery.md"))
        output = ask(cluster, *words.split())
        self.assertEqual([line.split(":")[0] for line in output.splitlines() if "continues" in line], ["group 0", "group 1"])
        self.assertIn("0 groups recovered", ask(cluster, *words.split()))
        for group in 1, 2:
            self.lines(cluster, group, "after")
            self.wait_for_nodes(cluster, group, [1, 4, 5])

        for node in cluster.nodes.values():
            node.kill()
        cluster.start()
        lost[0].spawn()
        self.addCleanup(lost[0].process.kill)
        lost[0].wait_for_log("was declared lost")
        for group in 1, 2:
            self.assertEqual(self.read(cluster, group), [f"{group}-a", f"{group}-b", "after"])
        for number in 4, 5:
            ask(cluster, "member", "promote", number)
        wait_until(lambda: self.sluice("health", *at(cluster)).returncode == 0, "the cluster is healthy")

    def test_a_node_that_has_all_groups_can_still_go_on_alone(self):
        cluster = self.cluster(3, groups=2)
        cluster.wait_until_founded()
        ask(cluster, "group", "set", 1, "--replicas", 3)
        self.lines(cluster, 1, "kept")
        cluster.wait_until_equal((0, 1))
        node = cluster.nodes[1]
        wait_until(Path(node.directory, "shard-0/copies.b").exists, "the file is reserved")
        for number in 2, 3:
            cluster.forget(number)
        node.kill()
        self.sluice("recover", "--accept-data-loss", "--cluster-id", cluster.name, "--data-dir", node.directory,
                    "--segment-bytes=8MiB", check=0)
        node.start()
        self.assertEqual(self.read(cluster, 1), ["kept"])


class PlacedRepairTest(PlacedCase):
    def test_a_learner_of_group_0_repairs_an_entry_and_gets_a_lost_end_again(self):
        cluster = self.grown(5, "3,4,5", "1,2,3")
        wanted = ["1-a", "1-b", "old-needle", *(f"{number:030000}" for number in range(100))]
        self.lines(cluster, 1, *wanted[2:])
        node = cluster.nodes[5]

        wait_until(lambda: damage.summary_of(damage.used_segments(node.directory)[0]).exists(), "the segment is sealed")
        node.stop()
        damage.flip(*damage.find(node, b"old-needle"))
        node.start()
        wait_until(lambda: self.sluice("read", *at(cluster), "--group=1", "--node=5").stdout.decode().split() == wanted,
                   "node 5 serves the entry again")
        node.wait_for_log("repaired")

        for line in "new-needle", "later", "last":
            wanted.append(line)
            index = self.lines(cluster, 1, line)
            wait_until(lambda: cluster.group_status(1)[5]["durable_index"] >= index, "it is in a chunk of its own")
        node.kill_and_settle()
        segment, at_needle = damage.find(node, b"new-needle")
        damage.zero_chunk_header(segment, at_needle)
        # The segment may have a summary by now. With it, the node would lose only this entry.
        damage.summary_of(segment).unlink(missing_ok=True)
        node.start()
        node.wait_for_log("votes again")
        cluster.nodes[4].kill()  # so its vote is needed
        self.lines(cluster, 1, "after")
        self.assertEqual(self.read(cluster, 1), wanted + ["after"])
        self.assertTrue(cluster.group_status(2)[5]["elsewhere"])
