"""Nodes come, go and are replaced while the cluster serves; and a cluster is founded once."""

import json
import os
import shutil
import signal
import socket
import subprocess
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness.case import ProcessTest
from harness.env import BINARY, die_with_parent, free_port, seconds, wait_until
from harness.frames import example, receive_frame
from harness.metrics import wait_until_missed, with_metrics
from harness.node import STEADY

ELECTIONS_S = 3  # several election time-outs (harness/node.py)
GROUPS = 3
REPLACE_ROUNDS = int(os.environ.get("SLUICE_REPLACE_ROUNDS", "2"))  # each replaces every node


class MembersTest(ProcessTest):
    def member(self, cluster, *arguments, timeout_s=60):
        return self.sluice("member", *arguments, "--cluster", ",".join(cluster.addresses()),
                           "--cluster-id", cluster.name, check=0, timeout_s=timeout_s)

    def lose(self, cluster, node_id):
        """Its machine is gone, and the disk with it."""
        node = cluster.nodes.pop(node_id)
        node.kill()
        shutil.rmtree(node.directory)

    def test_concurrent_removals_leave_three_voters(self):
        cluster = self.cluster(5)
        cluster.wait_for_leader()
        named = "--cluster", ",".join(cluster.addresses()), "--cluster-id", cluster.name
        with ThreadPoolExecutor(4) as threads:
            done = list(threads.map(lambda node: self.sluice("member", "remove", node, "--no-wait", *named, check=None), range(2, 6)))
        self.assertEqual(sorted(each.returncode for each in done), [0, 0, 1, 1], done)
        self.assertTrue(all(b"--voters 2" in each.stderr for each in done if each.returncode), done)

    def test_a_dead_voter_does_not_replace_the_new_node(self):
        cluster = self.cluster(3)
        self.lose(cluster, 3)
        new = cluster.join()
        done = self.sluice("member", "replace", new.id, "--by", 3, "--cluster", new.address, "--cluster-id", cluster.name, check=1)
        self.assertIn(f"'sluice member replace 3 --by {new.id}'", done.stderr.decode())
        self.member(cluster, "replace", 3, "--by", new.id)

    def test_each_node_is_replaced_in_turn_under_load(self):
        cluster = self.cluster(groups=GROUPS)
        load = self.load(cluster, "load", producer=7, timeout_ms=5000)
        wait_until(lambda: load.acknowledged > 0, "the cluster is founded")
        cluster.wait_until_founded()
        for _ in range(REPLACE_ROUNDS):
            for lost in sorted(cluster.nodes):
                before = load.acknowledged
                self.lose(cluster, lost)
                new = cluster.join()
                self.member(cluster, "replace", lost, "--by", new.id)
                wait_until(lambda: load.acknowledged > before + 20,
                           "appends go on, though the client never heard of the new addresses")
        self.assertEqual(len(cluster.nodes), 3)
        cluster._control = None
        self.check(cluster, range(GROUPS))

    def test_an_idle_client_hears_of_a_new_member(self):
        cluster = self.cluster(size=1)
        cluster.wait_for_leader()
        idle = socket.create_connection(("127.0.0.1", cluster.nodes[1].port), timeout=seconds(15))
        self.addCleanup(idle.close)
        idle.sendall(example("hello-reader"))  # of version 2: only those hear of changes
        receive_frame(idle)
        new = cluster.join()
        while new.address.encode() not in (news := receive_frame(idle)):
            self.assertTrue(news, "the connection ended without the news")

    def test_a_cluster_grows_from_one_node_to_five_and_shrinks_to_three(self):
        cluster = self.cluster(size=1, groups=GROUPS)
        load = self.load(cluster, "load", producer=7, timeout_ms=5000)
        wait_until(lambda: load.acknowledged > 0, "the cluster is founded")
        cluster.wait_until_founded()
        for _ in range(4):
            self.member(cluster, "promote", cluster.join().id)
        for node_id in (1, 3):  # among them the one that founded the cluster, and leads
            self.member(cluster, "remove", node_id)
            cluster.forget(node_id)
        before = load.acknowledged
        wait_until(lambda: load.acknowledged > before + 20, "appends go on")
        for node in cluster.nodes.values():  # without a list of members
            self.assertEqual(node.stop(), 0)
            node.options.pop("join", None)
            node.start()
        cluster._control = None
        self.check(cluster, range(GROUPS))

    def test_a_change_goes_on_when_its_command_is_killed(self):
        cluster = self.cluster(groups=GROUPS)
        pipe = cluster.pipe()
        for i in range(20):
            self.append_ok(pipe, f"before {i}", timeout_ms=15_000)
        lost = 3
        self.lose(cluster, lost)
        new = cluster.join()
        founders = ",".join(cluster.nodes[number].address for number in (1, 2))

        def left():
            """What the list says of the lost node, once the change is accepted."""
            listed = json.loads(self.sluice("member", "list", "--json", "--cluster", founders, check=0).stdout)
            return next((one for one in listed["members"] if one["node_id"] == lost and one["state"] == "removed"), None)

        def killed_in_the_middle():
            """The new node stands still, so the change cannot end. The leader refuses it if it has noticed that."""
            new.resume()
            cluster.wait_until_equal(range(GROUPS))
            new.pause()
            with subprocess.Popen([BINARY, "member", "replace", str(lost), "--by", str(new.id), "--cluster", founders,
                                   "--cluster-id", cluster.name], stderr=subprocess.PIPE, text=True,
                                  preexec_fn=die_with_parent) as command:
                waits = "groups are done" in command.stderr.readline()
                command.kill()
            return waits and command.returncode == -signal.SIGKILL
        cluster._control = None
        wait_until(killed_in_the_middle, "the command waits for the groups", 60)
        self.assertTrue(left()["needed_by_groups"], "the change has not ended")
        new.resume()
        wait_until(lambda: not left()["needed_by_groups"], "all groups have made the change", 60)
        cluster._control = None
        cluster.wait_until_equal(range(GROUPS))
        cluster.nodes[1].kill()  # the new node is needed for a majority now
        self.append_ok(pipe, "after", producer=9, sequence=1, timeout_ms=15_000)
        cluster.nodes[1].start()
        self.check(cluster, range(GROUPS))

    def test_s64_every_node_moves_to_another_port_under_load(self):
        cluster = self.cluster(groups=GROUPS)
        load = self.load(cluster, "load", producer=7, timeout_ms=5000)
        wait_until(lambda: load.acknowledged > 0, "the cluster is founded")
        cluster.wait_until_founded()
        for node_id, node in cluster.nodes.items():
            before = load.acknowledged
            self.assertEqual(node.stop(), 0)
            node.port = free_port()
            node.address = node.options["listen"] = f"127.0.0.1:{node.port}"
            node.start()
            self.member(cluster, "move", node_id, "--address", node.address)
            wait_until(lambda: load.acknowledged > before + 20, "appends go on")
        cluster._control = None
        self.check(cluster, range(GROUPS))

    def test_s64_a_node_comes_up_though_the_name_of_another_does_not_resolve(self):
        cluster = self.cluster(start=False)
        peers = [*cluster.peers[:2], "3=nobody.invalid:7000"]
        for node_id in (1, 2):
            cluster.nodes[node_id].options["peer"] = peers
            cluster.nodes[node_id].start()
        cluster.nodes[3].start()  # it knows the others; they cannot dial it, and it cannot vote
        time.sleep(ELECTIONS_S)
        wait_until(lambda: "nobody.invalid:7000 does not resolve" in cluster.nodes[1].log(),
                   "it says why it does not dial")

    def test_a_lost_node_is_not_taken_for_the_one_at_its_address(self):
        cluster = self.cluster()
        self.append_ok(cluster.pipe(), "the cluster is founded")
        cluster.wait_until_founded()
        lost = 3
        port = cluster.nodes[lost].port
        self.lose(cluster, lost)
        new = cluster.join(port)  # a learner, until an operator replaces the lost one by it
        every = ",".join(cluster.addresses())
        for asked in (cluster.addresses()[0], every):
            nodes = json.loads(self.sluice("status", "--json", "--cluster", asked, check=0).stdout)
            self.assertEqual({node["node_id"]: node["reachable"] for node in nodes},
                             {1: True, 2: True, lost: False, new.id: True}, asked)
            self.sluice("read", "--node", new.id, "--cluster", asked, check=0)
            self.assertIn("cannot be reached", self.assert_one_clear_line(
                self.sluice("read", "--node", lost, "--cluster", asked).stderr))
        for node, code in ((new.id, None), (lost, "unreachable")):
            answer = cluster.pipe().ask({"op": "read", "from": 1, "node": node})
            self.assertEqual(answer.get("code"), code, answer)

    def test_s64_another_node_takes_the_address_of_one_that_moves(self):
        cluster = self.cluster()
        pipe = cluster.pipe()
        self.append_ok(pipe, "the cluster is founded")
        cluster.wait_until_founded()
        moved = cluster.nodes[3]
        self.assertEqual(moved.stop(), 0)
        cluster.join(moved.port)
        self.assertEqual(pipe.read(node=moved.id)["code"], "unreachable")
        moved.port = free_port()
        moved.address = moved.options["listen"] = f"127.0.0.1:{moved.port}"
        moved.start()
        self.member(cluster, "move", moved.id, "--address", moved.address)
        wait_until(lambda: pipe.read(node=moved.id)["ok"], "it is read from again")
        cluster.wait_until_equal()
        transfer = ("leader", "transfer", "--group", 0, "--to", moved.id, "--cluster",
                    ",".join(cluster.addresses()), "--cluster-id", cluster.name)
        wait_until(lambda: self.sluice(*transfer).returncode == 0, "it leads")
        self.append_ok(pipe, "through its new address")
        self.check(cluster)

    def test_a_deleted_group_is_gone_for_good_on_every_node(self):
        cluster = self.cluster(groups=3, segment_bytes=1 << 20, batch_bytes_max=64 << 10)
        pipe = cluster.pipe()
        for group in (1, 2):
            self.append_ok(pipe, "x" * 1000, group)
        away = cluster.nodes[cluster.follower(1)]
        away.kill()  # it hears of it later
        change = ("--cluster", ",".join(cluster.addresses()), "--cluster-id", cluster.name)
        self.assertIn(b"group 1 is deleted",
                      self.sluice("group", "delete", 1, *change, check=0).stdout)
        self.sluice("group", "delete", 1, *change, check=0)  # its answer was lost, perhaps
        self.assertIn(b"group 0 cannot be deleted",
                      self.sluice("group", "delete", 0, *change, check=2).stderr)
        self.assertNotIn(b"\n1 ", self.sluice("group", "list", *change, check=0).stdout)

        def is_gone():
            for op in ({"op": "append", "data": "y"}, {"op": "read", "from": 1}):
                answer = pipe.ask({**op, "group": 1})
                self.assertIn("unknown_group", (answer.get("code"), answer.get("error")))
            return all(group["first_index"] == group["last_index"] + 1
                       for group in cluster.group_status(1).values())
        wait_until(is_gone, "nothing is left of it")
        away.start()
        wait_until(lambda: len(cluster.group_status(1)) == 3 and is_gone(), "nor on the third node")
        for node in cluster.nodes.values():
            node.kill()
        for node in cluster.nodes.values():
            node.start()
        cluster.wait_for_leader(2)
        wait_until(is_gone, "a restart brings nothing back")
        self.append_ok(pipe, "z", 2)

    def test_groups_are_created_while_the_cluster_serves(self):
        cluster = self.cluster(groups=1, shards=2)
        load = self.load(cluster, "load", producer=7, timeout_ms=5000)
        wait_until(lambda: load.acknowledged > 0, "the cluster is founded")
        cluster.wait_until_founded()
        cluster.nodes[3].kill()
        create = ("--cluster", ",".join(cluster.addresses()), "--cluster-id", cluster.name)
        done = self.sluice("group", "create", "--count", 2, *create, check=0)
        self.assertIn(b"groups 1 to 2 are ready", done.stdout)
        cluster.nodes[3].spawn()  # it hears of them now

        def reads(*options):
            done = self.sluice("read", "--group", 2, "--cluster", cluster.nodes[3].address,
                               "--cluster-id", cluster.name, *options)
            self.assertNotIn(b"group", done.stderr)
            return done.returncode == 0
        wait_until(lambda: reads() and reads("--node", 3, "--level", "linearizable"),
                   "the group is read", pause_s=0)
        cluster.nodes[3].wait_until_ready()
        lost = 1
        self.lose(cluster, lost)
        self.member(cluster, "replace", lost, "--by", cluster.join().id)
        create = ("--cluster", ",".join(cluster.addresses()), "--cluster-id", cluster.name)
        self.assertIn(b"group 3 is ready", self.sluice("group", "create", *create, check=0).stdout)
        self.member(cluster, "promote", cluster.join().id)  # and gets all four
        pipe = cluster.pipe()
        cluster._control = pipe
        for group in range(1, 4):
            self.append_ok(pipe, f"into {group}", group=group, timeout_ms=15_000)
        listed = self.sluice("group", "list", "--cluster", cluster.addresses()[0], check=0)
        self.assertEqual(len(listed.stdout.splitlines()), 5, listed.stdout)
        for node in cluster.nodes.values():
            self.assertEqual(node.stop(), 0)
            node.start()
        load.finish()
        self.check(cluster, range(4))

    def test_a_node_goes_on_alone_when_the_majority_is_lost(self):
        cluster = self.cluster(groups=GROUPS)
        pipe = cluster.pipe()
        for i in range(20):
            self.append_ok(pipe, f"before {i}", timeout_ms=15_000)
        cluster.wait_until_equal(range(GROUPS))
        for node_id in (1, 2):
            self.lose(cluster, node_id)
        left = cluster.nodes[3]
        left.kill()
        command = ("recover", "--cluster-id", cluster.name, "--data-dir", left.directory)
        self.assertIn(b"--accept-data-loss", self.sluice(*command, check=2).stderr)
        self.sluice(*command, "--accept-data-loss", check=0)
        left.start()  # with its old list of members
        pipe = cluster.pipe()
        cluster._control = pipe
        self.append_ok(pipe, "alone", timeout_ms=15_000)
        for _ in range(2):
            self.member(cluster, "promote", cluster.join().id)
        left.kill()
        self.append_ok(pipe, "without it", producer=9, sequence=1, timeout_ms=15_000)
        left.start()
        self.check(cluster, range(GROUPS))

    def test_a_removed_node_hears_so_and_disturbs_nobody(self):
        cluster = self.cluster(no_spread_leaders=None, **STEADY)
        pipe = cluster.pipe()
        self.append_ok(pipe, "before", timeout_ms=15_000)
        leader = cluster.wait_for_leader()
        self.member(cluster, "remove", leader, "--voters", 2)
        removed = cluster.nodes.pop(leader)
        wait_until(lambda: "was removed from the cluster" in removed.log(), "it hears so")
        cluster._control = None
        cluster.wait_for_leader()
        cluster.wait_until_equal()
        next_leader = cluster.wait_for_leader()
        terms = {i: one["term"] for i, one in cluster.group_status().items()}
        self.assertEqual(removed.stop(), 0)
        removed.options.update({"election-timeout-ms": 300, "heartbeat-ms": 30})
        removed.start()
        time.sleep(ELECTIONS_S)
        self.assertEqual({i: one["term"] for i, one in cluster.group_status().items()}, terms)
        self.assertEqual(cluster.leader(), next_leader)
        removed.kill()
        self.check(cluster)

    def test_s121_a_learner_that_died_replaces_nobody(self):
        cluster = self.cluster(start=False)
        ports = with_metrics(cluster)
        cluster.start()
        self.append_ok(cluster.pipe(), "before", timeout_ms=15_000)
        learner = cluster.join().id
        cluster._control = None
        cluster.wait_until_equal()
        self.lose(cluster, learner)
        wait_until_missed(ports, learner)
        done = self.sluice("member", "replace", 3, "--by", learner, "--timeout-ms", 1500,
                           "--cluster", ",".join(cluster.addresses()), "--cluster-id", cluster.name)
        self.assertEqual(done.returncode, 1)
        self.assertIn(f"node {learner} cannot be reached",
                      self.assert_one_clear_line(done.stderr))
        cluster.nodes[2].kill()  # node 3 still votes
        self.append_ok(cluster.pipe(), "after", timeout_ms=15_000)

    def test_s122_a_replaced_node_hears_when_it_may_stop(self):
        cluster = self.cluster(groups=GROUPS, shards=2)
        self.append_ok(cluster.pipe(), "before", timeout_ms=15_000)
        new, replaced = cluster.join(), cluster.nodes[3]
        cluster._control = None
        cluster.wait_until_equal(range(GROUPS))
        command = ("member", "replace", replaced.id, "--by", new.id, "--cluster",
                   ",".join(node.address for node in cluster.nodes.values() if node is not new),
                   "--cluster-id", cluster.name)

        def asked():
            """The new node is there when it is asked for, and does not copy the logs then."""
            new.pause()
            done = self.sluice(*command, "--no-wait", "--timeout-ms", 300)
            if done.returncode != 0 and b"outcome is unknown" not in done.stderr:
                new.resume()
            return done.returncode == 0
        wait_until(asked, "the change is accepted")
        wait_until(lambda: "keep it running" in replaced.log(), "it hears that it was removed")
        time.sleep(ELECTIONS_S)
        self.assertNotIn("no group needs it", replaced.log())
        new.resume()
        wait_until(lambda: "no group needs it any more: stop it" in replaced.log(), "it may stop")
        self.sluice(*command, check=0)
        self.assertEqual(cluster.nodes.pop(replaced.id).stop(), 0)
        cluster._control = None
        self.check(cluster, range(GROUPS))

    def test_s122_a_node_with_more_threads_than_groups_hears_it_too(self):
        cluster = self.cluster(groups=1, shards=2)
        self.append_ok(cluster.pipe(), "before", timeout_ms=15_000)
        self.member(cluster, "remove", 3, "--voters", 2)
        wait_until(lambda: "no group needs it any more" in cluster.nodes[3].log(), "it may stop")

    def test_a_node_that_may_stop_is_not_told_to_keep_running(self):
        cluster = self.cluster()
        self.append_ok(cluster.pipe(), "before", timeout_ms=15_000)
        self.member(cluster, "remove", 3, "--voters", 2)
        removed = cluster.nodes[3]
        removed.wait_for_log("no group needs it any more")
        removed.kill()
        os.truncate(removed.log_path, 0)
        removed.start()
        removed.wait_for_log("no group needs it any more")
        removed.wait_for_log("was not reached")  # by then it would have logged the refusals
        self.assertEqual(removed.stop(), 0)
        self.assertNotIn("keep it running until", removed.log().partition("no group needs it any more")[2])

    def test_a_leader_that_was_paused_during_its_removal_leads_no_more(self):
        cluster = self.cluster(start=False, election_timeout_ms=1000, heartbeat_ms=100)
        links = self.slow_links(cluster, bytes_per_s=10_000_000)
        cluster.start()
        self.append_ok(cluster.pipe(), "before", timeout_ms=15_000)
        removed = cluster.nodes.pop(cluster.wait_for_leader())
        self.addCleanup(removed.kill)
        removed.pause()
        links[removed.id].cut = True  # it never hears of the next term
        cluster._control = None
        cluster.wait_for_leader()
        self.member(cluster, "remove", removed.id, "--voters", 2)
        removed.resume()
        wait_until(lambda: "no group needs it any more" in removed.log(), "it may stop")

        def roles():
            nodes = json.loads(self.sluice("status", "--json", "--cluster", removed.address).stdout)
            return [group["role"] for node in nodes if node.get("node_id") == removed.id
                    for group in node.get("groups", [])]
        self.assertNotIn("leader", wait_until(roles, "it answers"))

    def test_a_leader_that_is_removed_hands_over_first(self):
        """Without a producer, an append that is in the log when its leader goes is never answered."""
        cluster = self.cluster(**STEADY)
        load = self.load(cluster, "load", timeout_ms=10_000)
        for _ in range(2):
            load.wait_for(50)
            leader = cluster.wait_for_leader()
            self.member(cluster, "replace", leader, "--by", cluster.join().id)
            load.wait_for(50)
            cluster.forget(leader)
            cluster._control = None
        self.check(cluster)
        self.assertEqual(self.history.count("unknown"), 0)

    def test_a_change_that_would_leave_no_majority_is_refused(self):
        cluster = self.cluster(start=False)
        ports = with_metrics(cluster)
        pipe = cluster.start().pipe()
        self.append_ok(pipe, "before", timeout_ms=15_000)
        cluster.nodes[3].kill()
        wait_until_missed(ports, 3)
        done = self.sluice("member", "remove", 1 if cluster.wait_for_leader(but_not=(3,)) == 2 else 2, "--voters", 2,
                           "--cluster", ",".join(cluster.addresses()), "--cluster-id", cluster.name,
                           "--timeout-ms", 1500)
        self.assertEqual(done.returncode, 1)
        self.assertIn("start node 3 first", self.assert_one_clear_line(done.stderr))


class FoundingTest(ProcessTest):
    def nobody_leads(self, *nodes):
        """None of them serves appends for the time of several elections."""
        time.sleep(ELECTIONS_S)
        for node in nodes:
            done = self.sluice("append", "--cluster", node.address, "--cluster-id", "demo",
                               "--timeout-ms", 300, stdin=b"entry\n")
            self.assertNotEqual(done.returncode, 0, f"node {node.id} took an entry")

    def test_lists_that_differ_found_no_second_cluster(self):
        """Node 1 alone would be a majority of its own list, and 2 and 3 one of theirs."""
        cluster = self.cluster(start=False)
        one, two, three = cluster.nodes.values()
        one.options["peer"] = cluster.peers[:1]
        for node in (one, two, three):
            node.start()
        done = self.sluice("append", "--cluster", one.address, "--cluster-id", "demo",
                           stdin=b"entry\n")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.nobody_leads(two, three)
        self.assertIn("name the same --peer list", two.log() + three.log())

    def test_s103_two_nodes_that_lost_their_disks_do_not_found_the_cluster_anew(self):
        cluster = self.cluster()
        pipe = cluster.pipe()
        self.append_ok(pipe, "before", timeout_ms=15_000)
        cluster.wait_until_equal()
        one, two, three = cluster.nodes.values()
        for node in (two, three):
            node.kill()
            shutil.rmtree(node.directory)
        one.kill()
        for node in (two, three):
            node.start()
        self.nobody_leads(two, three)  # the third is away
        one.start()
        self.nobody_leads(one, two, three)  # it is there, and refuses them

    def test_a_list_that_differs_later_is_named(self):
        cluster = self.cluster()
        cluster.wait_until_equal()
        node = cluster.nodes[1]
        self.assertEqual(node.stop(), 0)
        node.options["peer"] = [*cluster.peers, "4=127.0.0.1:7000"]
        done = self.sluice(*node.arguments()[1:], check=1)
        self.assertIn("changed with 'sluice member'", self.assert_one_clear_line(done.stderr))

    def test_a_list_that_found_nobody_can_be_corrected(self):
        cluster = self.cluster(start=False)
        one = cluster.nodes[1]
        one.options["peer"] = [cluster.peers[0], "4=127.0.0.1:1"]
        one.start()
        time.sleep(1)
        self.assertEqual(one.stop(), 0)
        one.options["peer"] = cluster.peers
        for node in cluster.nodes.values():
            node.start()
        self.append_ok(cluster.pipe(), "entry", timeout_ms=15_000)
        self.check(cluster)

    def test_a_founder_without_its_disk_finds_the_cluster_that_runs(self):
        """Its list names nobody else: it would begin a cluster of its own."""
        cluster = self.cluster(size=1)
        pipe = cluster.pipe()
        self.append_ok(pipe, "before", timeout_ms=15_000)
        for _ in range(2):
            new = cluster.join()
            self.sluice("member", "promote", new.id, "--cluster", ",".join(cluster.addresses()),
                        "--cluster-id", cluster.name, check=0)
        one = cluster.nodes.pop(1)
        one.kill()
        shutil.rmtree(one.directory)
        one.spawn()
        wait_until(lambda: not one.running(), "it ends")
        self.assertIn("runs already", one.log())
        cluster._control = None
        self.append_ok(cluster.pipe(), "after", timeout_ms=15_000)


if __name__ == "__main__":
    unittest.main()
