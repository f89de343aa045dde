"""Foreign clusters are refused in both directions (S55)."""

import json
import os
import time
import unittest

from harness.case import ProcessTest
from harness.env import free_port, wait_until
from harness.node import STEADY
from harness.pipe import Pipe


class ClusterIdTest(ProcessTest):
    def test_a_node_of_another_cluster_takes_no_part(self):
        """Node 3 has the right id and address and another cluster's name: it dials the others and is
        refused, they dial it and are refused."""
        cluster = self.cluster(**STEADY)
        pipe = self.pipe_to([cluster.nodes[1].address, cluster.nodes[2].address], "demo")
        self.append_ok(pipe, "zero", timeout_ms=15_000)
        cluster.wait_until_founded()
        third = cluster.nodes[3]
        right = third.options["data-dir"]
        self.assertEqual(third.stop(), 0)
        third.options.update({"cluster-id": "other", "data-dir": right + "-other", "election-timeout-ms": 300, "heartbeat-ms": 30})
        third.start()
        self.append_ok(pipe, "one", timeout_ms=15_000)
        leader = next(i for i in (1, 2) if pipe.status(i)["groups"][0]["role"] == "leader")
        term = pipe.status(leader)["groups"][0]["term"]
        time.sleep(2)  # several of its election time-outs: it must not disturb
        status = pipe.status(leader)["groups"][0]
        self.assertEqual((status["role"], status["term"]), ("leader", term))
        self.append_ok(pipe, "two")
        nodes = json.loads(self.sluice("status", "--json", "--cluster", cluster.nodes[1].address,
                                       check=0).stdout)
        self.assertEqual([(n["node_id"], n["reachable"]) for n in nodes],
                         [(1, True), (2, True), (3, False)])
        stranger = self.pipe_to([cluster.nodes[3].address], "other")
        seen = stranger.status(3)
        self.assertTrue(seen["reachable"], seen)
        self.assertNotEqual(seen["groups"][0]["role"], "leader")
        self.assertEqual(seen["groups"][0]["leader_id"], 0)
        self.assertEqual(seen["groups"][0]["last_index"], 0)
        # With two alone, one of them being needed by the other, nothing came from the stranger.
        third.kill()
        third.options.update({"cluster-id": "demo", "data-dir": right})
        third.start()
        self.check(cluster)

    def pipe_to(self, addresses, cluster_id):
        pipe = Pipe(addresses, os.path.join(self.directory, "foreign.log"), "--cluster-id", cluster_id)
        self.addCleanup(pipe.destroy)
        return pipe

    def test_a_client_that_names_another_cluster_is_refused(self):
        cluster = self.cluster()
        self.append_ok(cluster.pipe(), "mine")
        stranger = cluster.pipe("--cluster-id", "other")
        answer = self.append(stranger, "not mine", timeout_ms=3000)
        self.assertEqual((answer["ok"], answer["error"], answer["code"]),
                         (False, "refused", "wrong_cluster"))
        answer = stranger.read(**{"from": 1}, timeout_ms=3000)
        self.assertFalse(answer["ok"], answer)
        addresses = ",".join(cluster.addresses())
        done = self.sluice("append", "--cluster", addresses, "--cluster-id", "other",
                           "--timeout-ms", 3000, stdin=b"not mine either\n", check=1)
        self.assertIn(b"wrong_cluster", done.stderr)
        self.append_ok(cluster.pipe("--cluster-id", "demo"), "mine too")
        logs = self.check(cluster)
        self.assertEqual([e["data"] for e in logs[0][1] if not e.get("internal")],
                         ["mine", "mine too"])

    def test_a_list_with_nodes_of_two_clusters_is_refused(self):
        one = self.cluster()
        two = self.cluster(name="another")
        self.append_ok(one.pipe(), "one")
        two.wait_for_leader()
        for mixed in ([one.addresses()[0], *two.addresses()], one.addresses() + two.addresses()):
            done = self.sluice("append", "--cluster", ",".join(mixed), "--cluster-id", "demo",
                               "--timeout-ms", 3000, stdin=b"to whom?\n")
            self.assertEqual(done.returncode, 1, done.stderr)
        for cluster in (one, two):
            entries = cluster.logs()[0][1]
            self.assertNotIn("to whom?", [e.get("data") for e in entries])

    def test_a_founder_begins_when_one_that_it_has_heard_before_begins(self):
        """As when the first leader stops before the last founder has asked it."""
        cluster = self.cluster(start=False)
        for number, unreachable in ((1, 2), (2, 3), (3, 1)):
            peers = cluster.nodes[number].options["peer"] = list(cluster.peers)
            peers[unreachable - 1] = f"{unreachable}=127.0.0.1:{free_port()}"
        cluster.start()
        wait_until(lambda: "waits for node 1:" in cluster.nodes[3].log(), "node 3 has heard node 2")
        first = cluster.nodes[1]
        self.assertEqual(first.stop(), 0)
        first.options["peer"] = cluster.peers
        first.start()
        wait_until(lambda: os.path.exists(os.path.join(cluster.nodes[3].directory, "members")), "node 3 begins")

    def test_groups_that_differ_are_refused(self):
        """Nodes that found a cluster must agree on them. Nobody serves before, and all say why."""
        cluster = self.cluster(start=False, groups=2)
        third = cluster.nodes[3]
        third.options["groups"] = 5
        cluster.start()
        pipe = cluster.pipe()
        wait_until(lambda: "the same --groups" in third.log(), "it says so")
        self.assertFalse(pipe.append("too early", timeout_ms=1000).get("ok"))
        self.assertEqual(third.stop(), 0)
        third.options["groups"] = 2
        third.start()
        self.append_ok(pipe, "with two", timeout_ms=15_000)
        self.check(cluster, groups=(0, 1))


if __name__ == "__main__":
    unittest.main()
