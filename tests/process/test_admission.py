"""One name is one cluster, and an old copy of a directory does not vote (docs/operating/identity.md)."""

import itertools
import json
import shutil
import time
from pathlib import Path

from harness.copies import CopiesCase, at
from harness.env import seconds, wait_until
from harness.volumes import admission, lose, roll_back, run_count, take_copy, wait_until_copy_is_old

ELECTIONS_MS = 1500  # several election time-outs (harness/node.py)


class AdmissionCase(CopiesCase):
    def health(self, *nodes):
        done = self.sluice("health", "--cluster", ",".join(node.address for node in nodes), "--timeout-ms", 2000,
                           "--disk-percent-max", 101)
        return done.returncode, done.stdout.decode()

    def wait_for_health(self, cluster, status, says=""):
        def holds():
            self.seen = self.health(*cluster.nodes.values())
            return self.seen[0] == status and says in self.seen[1]
        try:
            wait_until(holds, f"health has status {status}, and says {says!r}", 60)
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.seen}") from None

    def identity(self, cluster):
        return wait_until(lambda: self.sluice("status", "--identity", *at(cluster)).stdout.decode().strip(), "an identity")

    def add(self, cluster, text):
        self.append_ok(cluster.control, text, timeout_ms=30_000)

    def texts(self, cluster):
        done = self.sluice("read", *at(cluster), "--level", "linearizable", "--timeout-ms", 30_000, timeout_s=60, check=0)
        return done.stdout.decode().splitlines()

    def assert_takes_no_append(self, cluster):
        answer = cluster.pipe().append("must not land", timeout_ms=ELECTIONS_MS)
        self.assertFalse(answer["ok"], answer)

    def assert_refuses_to_start(self, node, says):
        node.spawn()
        self.assertEqual(node.process.wait(seconds(30)), 1)
        self.assertIn(says, node.log().rsplit("--- node ", 1)[1])

    def founded(self, size=3, **options):
        cluster = self.cluster(size, **options)
        self.add(cluster, "old")
        cluster.wait_until_founded()
        cluster.wait_until_equal()
        return cluster


class SecondClusterTest(AdmissionCase):
    def test_founders_that_come_back_empty_stay_down_beside_a_running_majority(self):
        cluster = self.founded(2)
        founders = list(cluster.nodes.values())
        joined = [cluster.join() for _ in range(3)]
        for node in joined:
            self.sluice("member", "promote", node.id, *at(cluster), timeout_s=90, check=0)
        for node in joined:
            node.pause()
        for node in founders:
            lose(node)
        for node in founders:
            node.start()
        wait_until(lambda: self.health(*founders)[0] == 0, "the founders have begun a second cluster", 60)
        for node in founders:  # They no longer know that they saw the founding.
            node.stop()
            node.start()
        for node in joined:
            node.resume()
        self.assertEqual([node.process.wait(seconds(60)) for node in founders], [1, 1])
        for node in founders:
            self.assert_refuses_to_start(node, "a cluster that existed already")
            self.assertTrue(Path(node.directory, "founded-twice").is_dir(), "version 0.3.0 heeds only this mark")
        self.add(cluster, "new")
        self.assertEqual(self.texts(cluster), ["old", "new"])
        self.wait_for_health(cluster, 3, "is not reachable")

    def test_leftovers_without_a_leader_do_not_bar_a_new_cluster(self):
        cluster = self.founded()
        one, *leftovers = cluster.nodes.values()
        for node in leftovers:
            take_copy(node)
        for node in leftovers:
            node.start()
        for node in leftovers:
            wait_until_copy_is_old(node, [one])
        for node in leftovers:
            roll_back(node)
        for node in leftovers:
            node.start()
            node.wait_for_log("is an old copy")
        lose(one)
        one.options["peer"] = cluster.peers[:1]
        for _ in range(2):  # A bar would refuse the second start.
            one.start()
            wait_until(lambda: "counts this node as its member" in one.log().rsplit("--- node ", 1)[1], "a leftover dials")
            self.sluice("append", "--cluster", one.address, "--timeout-ms", 30_000, stdin=b"new\n", check=0)
            one.stop()

    def test_clients_and_commands_refuse_a_second_identity(self):
        cluster, namesake = self.founded(1), self.founded(1)
        node, identity = cluster.nodes[1], self.identity(cluster)
        self.assertNotEqual(identity, self.identity(namesake))
        self.assertEqual(json.loads(self.sluice("status", "--json", *at(cluster)).stdout)[0]["cluster_identity"], identity)
        node.wait_for_log(identity)
        status, text = self.health(node, namesake.nodes[1])
        self.assertEqual(status, 1)
        self.assertIn("names a node of another cluster", text)
        done = self.sluice("status", "--cluster", f"{node.address},{namesake.nodes[1].address}", check=1)
        self.assertIn(b"belongs to another cluster", done.stderr)

        node.kill()
        Path(node.directory).rename(node.directory + ".copy")
        node.start()
        self.append_ok(cluster.pipe(), "in the new cluster", timeout_ms=30_000)
        wait_until(lambda: cluster.control.read(**{"from": 1}).get("code") == "wrong_cluster", "the client refuses it")
        self.assertEqual(cluster.control.append("from the old client").get("code"), "wrong_cluster")
        self.assertEqual(self.texts(cluster), ["in the new cluster"])
        roll_back(node)
        node.start()
        wait_until(lambda: cluster.control.read(**{"from": 1})["ok"], "the client goes on in its own cluster")

    def test_a_client_leaves_nodes_that_begin_another_cluster_under_its_connection(self):
        cluster = self.founded(2)
        one, two = cluster.nodes.values()
        lose(one)
        lose(two)
        one.start()
        wait_until(lambda: cluster.control.status(1).get("takes_part") is False, "the client is connected to the empty node")
        two.start()
        wait_until(lambda: cluster.control.status(1).get("code") == "wrong_cluster", "the client refuses it")

    def test_a_node_with_the_identity_never_founds(self):
        cluster, namesake = self.founded(1), self.founded(1)
        node, other = cluster.nodes[1], namesake.nodes[1]
        node.options["cluster-identity"] = identity = self.identity(cluster)
        take_copy(node)
        lose(node)
        self.assert_refuses_to_start(node, "founds no cluster")
        self.assertFalse(Path(node.directory).exists())
        other.stop()
        shutil.copytree(other.directory, node.directory)
        self.assert_refuses_to_start(node, f"not to {identity}")
        roll_back(node)
        node.start()
        self.assertEqual(self.texts(cluster), ["old"])

        other.start()
        with self.assertRaisesRegex(AssertionError, "this node did not join"):
            namesake.join(**{"cluster-identity": identity})
        self.assertEqual(len(json.loads(self.sluice("member", "list", "--json", *at(namesake)).stdout)["members"]), 1)
        cluster.join(**{"cluster-identity": identity})
        self.wait_for_health(cluster, 0)
        self.assertIn(b"16 hexadecimal digits", self.sluice(*node.arguments()[1:-1], "demo", check=2).stderr)

    def test_the_bar_of_version_0_3_0_holds_until_the_identity_is_named(self):
        cluster = self.founded(1)
        node, identity = cluster.nodes[1], self.identity(cluster)
        node.stop()
        Path(node.directory, "admission").unlink()
        Path(node.directory, "founded-twice").mkdir()
        self.assert_refuses_to_start(node, "a cluster that existed already")
        node.options["cluster-identity"] = identity
        node.start()
        self.assertFalse(Path(node.directory, "founded-twice").exists())


class OldCopyTest(AdmissionCase):
    def with_entry_that_node_2_lacks(self, witnesses, **options):
        """Node 3 has an old copy, without that entry. Only node 1 runs."""
        cluster = self.founded(**options)
        one, two, three = cluster.nodes.values()
        if two.id not in witnesses:
            two.stop()
        take_copy(three)
        three.start()
        wait_until_copy_is_old(three, [cluster.nodes[number] for number in witnesses])
        if two.running():
            two.stop()
        self.add(cluster, "acknowledged by 1 and 3")
        roll_back(three)
        return cluster, one, two, three

    def assert_recovers(self, cluster):
        self.wait_for_health(cluster, 0)
        self.assertEqual(self.texts(cluster), ["old", "acknowledged by 1 and 3"])

    def test_a_lagging_witness_keeps_it_from_voting_also_after_restarts(self):
        cluster, one, two, three = self.with_entry_that_node_2_lacks(witnesses=[1, 2], shards=2, groups=2)
        one.kill()
        two.start()
        three.start()
        three.wait_for_log("is an old copy: node 2")
        self.assert_takes_no_append(cluster)
        self.wait_for_health(cluster, 1, "runs on an old copy")
        three.stop()
        three.start()
        three.wait_for_log("has not caught up yet")
        one.start()
        self.assert_recovers(cluster)
        one.kill()  # The old evidence must not count again.
        three.stop()
        three.start()
        self.add(cluster, "by 2 and 3")

    def test_it_waits_for_a_witness_that_is_slow(self):
        cluster, one, two, three = self.with_entry_that_node_2_lacks(witnesses=[1])
        one.pause()
        three.options["election-timeout-ms"] = int(seconds(60_000))
        two.start()
        three.start()
        time.sleep(ELECTIONS_MS / 1000)
        one.resume()
        self.assert_recovers(cluster)

    def test_a_leader_knows_what_it_had_acknowledged(self):
        cluster = self.founded(no_spread_leaders=None)
        three = cluster.nodes[3]
        take_copy(three)
        three.start()

        def is_noticed():  # unless the leader changes meanwhile
            self.move_leaders(cluster, "--group", 0, "--to", 1)
            self.add(cluster, "lost by the copy")
            cluster.wait_until_equal()
            three.kill()
            shutil.copy(Path(three.directory, "admission"), three.directory + ".copy")  # as if it were seconds old
            roll_back(three)
            take_copy(three)
            three.start()
            self.wait_for_health(cluster, 0)
            return "knows that it had acknowledged" in three.log()
        wait_until(is_noticed, "the leader tells node 3", 90)

    def test_a_witness_that_comes_too_late_reports_the_loss(self):
        def term(node):
            return json.loads(self.sluice("inspect", node.directory, "--json").stdout)["shards"][0]["groups"][0]["term"]

        for _ in range(5):
            cluster, one, two, three = self.with_entry_that_node_2_lacks(witnesses=[1, 2])  # Node 1 keeps a majority.
            one.stop()
            if term(one) <= max(term(two), term(three)):  # Else the two would use a term again, and contradict node 1.
                break
            cluster.close()
        else:
            self.fail("in five clusters, node 1 had a later term than the others")
        Path(two.directory, "admission").write_bytes(b"no evidence")
        two.start()
        three.start()
        self.append_ok(cluster.pipe(), "takes its index", timeout_ms=30_000)
        wait_until(lambda: admission(three.directory)[0] > admission(one.directory)[1][3], "node 3 has a new incarnation")
        one.start()
        three.wait_for_log("took part in the cluster as an old copy")
        three.wait_for_log("it votes again")
        three.stop()
        three.start()
        self.wait_for_health(cluster, 3, "acknowledged entries may be lost")
        three.stop()
        three.options["accept-data-loss"] = None
        three.start()
        self.wait_for_health(cluster, 0)

    def test_a_strict_start_needs_no_witness(self):
        cluster = self.founded(strict_start=None)
        one, two, three = cluster.nodes.values()
        take_copy(three)
        three.start()
        self.wait_for_health(cluster, 0)
        two.stop()
        self.add(cluster, "acknowledged by 1 and 3")
        for node in one, three:
            node.kill()
        shutil.copy(Path(three.directory, "admission"), three.directory + ".copy")  # so nobody can tell
        roll_back(three)
        two.start()
        three.start()
        self.assert_takes_no_append(cluster)
        self.wait_for_health(cluster, 1, "has --strict-start")
        one.start()
        self.assert_recovers(cluster)
        for node in cluster.nodes.values():
            self.assertNotIn("power", node.log())

    def test_a_strict_node_replaces_a_lost_one(self):
        cluster = self.founded(strict_start=None)
        self.wait_for_health(cluster, 0)
        cluster.forget(3)
        new = cluster.join()
        self.sluice("member", "replace", 3, "--by", new.id, *at(cluster), "--timeout-ms", 30_000, timeout_s=90, check=0)
        self.wait_for_health(cluster, 0)
        self.assertEqual(self.texts(cluster), ["old"])
        new.stop()
        new.start()
        new.wait_for_log("it votes again")  # Its later starts are strict.

    def test_a_strict_node_that_restarts_before_the_replacement_names_the_way_out(self):
        cluster = self.founded(strict_start=None)
        self.wait_for_health(cluster, 0)
        cluster.forget(3)
        new = cluster.join()
        new.stop()
        new.start()
        new.wait_for_log("once without --strict-start")
        new.stop()
        del new.options["strict-start"]
        new.start()
        self.sluice("member", "replace", 3, "--by", new.id, *at(cluster), "--timeout-ms", 30_000, timeout_s=90, check=0)
        self.wait_for_health(cluster, 0)

    def test_a_copy_of_the_only_member_stops_when_later_members_dial_it(self):
        cluster = self.founded(1)
        one = cluster.nodes[1]
        take_copy(one)
        one.start()
        joined = [cluster.join() for _ in range(2)]
        for node in joined:
            self.sluice("member", "promote", node.id, *at(cluster), timeout_s=90, check=0)
        self.add(cluster, "new")
        wait_until_copy_is_old(one, joined)
        for node in joined:
            node.pause()
        roll_back(one)
        one.start()
        self.sluice("append", "--cluster", one.address, "--timeout-ms", 30_000, stdin=b"by the copy alone\n", check=0)
        for node in joined:
            node.resume()
        self.assertEqual(one.process.wait(seconds(30)), 1)
        self.assertIn("took part in the cluster as an old copy", one.log())
        one.options["accept-data-loss"] = None  # It must not lead alone again.
        self.assert_refuses_to_start(one, "'sluice member replace'")
        new = cluster.join()
        cluster.forget(1)
        self.sluice("member", "replace", 1, "--by", new.id, *at(cluster), timeout_s=90, check=0)
        self.assertEqual(self.texts(cluster), ["old", "new"])

    def test_a_copy_from_before_a_promotion_does_not_lead_alone(self):
        cluster = self.founded(1)
        one, two = cluster.nodes[1], cluster.join()
        cluster.wait_until_equal()
        wait_until(lambda: two.address.encode() in Path(one.directory, "members").read_bytes(), "node 1 has stored the learner")
        take_copy(one)
        one.start()
        self.sluice("member", "promote", two.id, *at(cluster), timeout_s=90, check=0)
        self.add(cluster, "new")
        wait_until_copy_is_old(one, [two])
        roll_back(one)
        one.options["election-timeout-ms"] = int(seconds(60_000))  # It waits so long for its witness.
        one.start()
        one.wait_for_log("is an old copy")
        one.stop()
        del one.options["election-timeout-ms"]
        one.start()
        self.wait_for_health(cluster, 0)
        self.assertEqual(self.texts(cluster), ["old", "new"])
        self.assertNotIn("longest log", one.log() + two.log())

    def test_pauses_between_appends_do_not_use_up_the_evidence(self):
        cluster = self.founded(1, election_timeout_ms=100)  # an incarnation each second
        cluster.join()
        directory = cluster.nodes[1].directory
        runs = wait_until(lambda: run_count(directory), "a first incarnation")
        wait_until(lambda: time.time() * 1000 - admission(directory)[0] > 2500, "a pause of more than two periods")
        before = admission(directory)[0]
        self.add(cluster, "after the pause")
        wait_until(lambda: admission(directory)[0] > before, "a new incarnation")
        self.assertEqual(run_count(directory), runs)

    def test_one_of_two_voters_catches_up(self):
        cluster = self.founded(2)
        one, two = cluster.nodes.values()
        take_copy(two)
        two.start()
        self.add(cluster, "new")
        wait_until_copy_is_old(two, [one])
        roll_back(two)
        two.start()
        two.wait_for_log("is an old copy")
        self.wait_for_health(cluster, 0)
        self.assertEqual(self.texts(cluster), ["old", "new"])

    def test_moves_threads_and_damage_raise_no_alarm(self):
        cluster = self.founded(groups=2)
        three = cluster.nodes[3]

        def move():
            take_copy(three)
            roll_back(three)
        for change in (move, lambda: three.options.update(shards=2),
                       lambda: Path(three.directory, "admission").write_bytes(b"damaged"), lambda: None):
            self.add(cluster, "more")
            three.kill_and_settle()
            change()
            three.start()
            self.wait_for_health(cluster, 0)
        self.assertNotIn("old copy", Path(three.log_path).read_text())
        self.assertIn("is damaged, and a new one replaces it", Path(three.log_path).read_text())


class StatefulSetTest(AdmissionCase):
    """Three pods with fixed options. Their volumes are kept, lost or rolled back, and they start in their order."""

    def run_case(self, volumes, rolling=False, configured=True):
        cluster = self.founded()
        nodes = list(cluster.nodes.values())
        if configured:
            identity = self.identity(cluster)
            for node in nodes:
                node.options["cluster-identity"] = identity
        for node in nodes:
            take_copy(node)
        cluster.start()
        self.add(cluster, "new")
        for node in nodes:
            wait_until_copy_is_old(node, nodes)
        cluster.wait_until_equal()

        for node in [] if rolling else nodes:
            node.kill()
        for number, (node, volume) in enumerate(zip(nodes, volumes)):
            if node.running():
                node.kill()
            {"kept": lambda node: None, "lost": lose, "old": roll_back}[volume](node)
            for _ in range(2 if volume == "lost" and configured else 0):
                self.assert_refuses_to_start(node, "founds no cluster")
            if volume != "lost" or not configured:
                node.start()
            if rolling and "lost" not in volumes[:number + 1]:  # as the readiness probe does
                self.wait_for_health(cluster, 0)
                self.wait_until_witnessed(node, nodes)
            elif rolling and volume == "old" and node is not nodes[-1]:  # The next step may kill its only witness.
                node.wait_for_log("is an old copy")
        self.check_end(cluster, volumes, rolling)
        cluster.close()

    def wait_until_witnessed(self, node, nodes):
        for other in nodes:
            if Path(other.directory + ".copy").exists():
                wait_until_copy_is_old(other, [node])

    def check_end(self, cluster, volumes, rolling):
        first_lost = volumes.index("lost") if "lost" in volumes else 3
        hurt = [volume for volume in volumes[first_lost if rolling else 0:] if volume != "kept"]
        if hurt in ([], ["old"], ["lost"]):
            self.wait_for_health(cluster, 3 if hurt == ["lost"] else 0)
            self.assertEqual(self.texts(cluster), ["old", "new"])
        elif hurt == ["lost"] * 3 and cluster.nodes[1].running():  # Only the old clients can tell.
            wait_until(lambda: cluster.control.append("lost").get("code") == "wrong_cluster", "the client refuses")
            self.assertEqual(self.texts(cluster), [])
        elif not rolling and "kept" not in volumes and hurt.count("old") >= 2:  # No witness is left.
            self.wait_for_health(cluster, 3 if "lost" in hurt else 0)
            self.assertEqual(self.texts(cluster), ["old"])
        elif volumes == ("old", "old", "kept"):  # They may have elected a leader before the witness came.
            for number in 1, 2:
                cluster.nodes[number].wait_for_log("is an old copy")
            self.assertNotEqual(self.health(*cluster.nodes.values())[0], 0)
        else:
            self.wait_for_health(cluster, 1)
            self.assert_takes_no_append(cluster)

    def test_some_volumes(self):
        for volumes in ("old", "kept", "kept"), ("kept", "old", "old"), ("lost", "lost", "lost"):
            with self.subTest(volumes):
                self.run_case(volumes)

    def run_table(self, first, **options):
        for rest in itertools.product(("kept", "lost", "old"), repeat=2):
            with self.subTest(volumes := (first, *rest)):
                self.run_case(volumes, **options)

    def test_table_together_kept(self):
        self.run_table("kept")

    def test_table_together_lost(self):
        self.run_table("lost")

    def test_table_together_old(self):
        self.run_table("old")

    def test_table_rolling_kept(self):
        self.run_table("kept", rolling=True)

    def test_table_rolling_lost(self):
        self.run_table("lost", rolling=True)

    def test_table_rolling_old(self):
        self.run_table("old", rolling=True)

    def test_table_unconfigured_kept(self):
        self.run_table("kept", configured=False)

    def test_table_unconfigured_lost(self):
        self.run_table("lost", configured=False)

    def test_table_unconfigured_old(self):
        self.run_table("old", configured=False)
