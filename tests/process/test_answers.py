"""What commands say must be true, and come in time: for people who act on it."""

import json
import os
import re
import shutil
import threading
import time

from harness.case import ProcessTest
from harness.env import free_port, wait_until
from harness.pipe import Pipe


class AnswersTest(ProcessTest):
    def on(self, cluster, command, *arguments, **options):
        return self.sluice(command, "--cluster", ",".join(cluster.addresses()), "--cluster-id", cluster.name,
                           *arguments, **options)

    def members(self, cluster):
        members = json.loads(self.on(cluster, "member", "list", "--json", check=0).stdout)["members"]
        return {member["node_id"]: member["state"] for member in members}

    def test_append_ends_soon_without_a_majority_and_says_where_to_go_on(self):
        cluster = self.cluster()
        self.on(cluster, "append", stdin=b"before\n", check=0)
        # The leader last, or the node that is left may win. It would take lines into its log, and commit them later.
        leader = cluster.wait_for_leader()
        for number in (2 if leader == 1 else 1), leader:
            cluster.nodes[number].kill()
        lines = [f"line {i}" for i in range(1, 300_001)]
        path = os.path.join(self.directory, "lines")
        with open(path, "w", encoding="utf-8") as file:
            file.write("\n".join(lines) + "\n")
        began = time.monotonic()
        done = self.on(cluster, "append", "--timeout-ms", 1000, path, check=1, timeout_s=60)
        self.assertLess(time.monotonic() - began, 20)
        text = done.stderr.decode()
        self.assertIn("no later line was read", text)
        go_on = int(re.search(r"go on from line (\d+)", text)[1])
        cluster.nodes[1].start()
        cluster.wait_for_leader()
        self.on(cluster, "append", stdin="\n".join(lines[go_on - 1:go_on + 9]).encode(), check=0)
        shown = self.on(cluster, "read", check=0).stdout.decode().splitlines()
        self.assertEqual(shown, ["before", *lines[:go_on + 9]])

    def test_a_replacement_by_a_node_that_is_down_does_not_hang(self):
        cluster = self.cluster()
        new = cluster.join()
        wait_until(lambda: self.members(cluster).get(new.id) == "learner", "it is a learner")
        new.kill()
        began = time.monotonic()
        self.on(cluster, "member", "replace", 3, "--by", new.id, "--timeout-ms", 2000, check=1)
        self.assertLess(time.monotonic() - began, 20)

    def test_a_join_that_cannot_start_removes_nobody(self):
        cluster = self.cluster(size=1)
        learner = cluster.join()
        failed = self.sluice("serve", "--join", cluster.nodes[1].address, "--cluster-id", cluster.name,
                             "--data-dir", os.path.join(self.directory, "other"), "--listen",
                             learner.address, "--no-pin", check=1)
        self.assertIn(b"did not join", failed.stderr)
        self.assertEqual(self.members(cluster), {1: "voter", learner.id: "learner"})

    def test_a_joining_node_says_which_of_its_options_the_cluster_decides(self):
        cluster = self.cluster(size=1)
        self.sluice("upgrade", "--cluster", cluster.addresses()[0], "--cluster-id", cluster.name, check=0)
        node = cluster._make_node(9, free_port())
        node.options = {"cluster-id": cluster.name, "data-dir": node.directory, "listen": node.address,
                        "join": cluster.addresses(), "segment-bytes": 8 << 20, "no-pin": None, "shards": 2,
                        "node-id": 9}
        for _ in range(2):  # the second start finds its directory
            node.start()
            node.wait_for_log("--node-id 9 is not used")
            self.assertIn("on 2 shards,", node.log())
            node.kill()

    def test_with_the_format_json_every_line_is_an_object(self):
        cluster = self.cluster(size=1, start=False, log_format="json")
        node = cluster.nodes[1]
        node.start()
        cluster.wait_for_leader()
        node.stop()
        lines = [line for line in node.log().splitlines() if not line.startswith("---")]
        events = [json.loads(line)["event"] for line in lines]
        self.assertIn("ready", events)
        self.assertIn("stopped", events)

    def test_more_groups_than_the_directory_has_are_asked_of_the_cluster_once(self):
        cluster = self.cluster(groups=2)
        cluster.wait_until_equal(range(2))
        for node in cluster.nodes.values():
            node.stop()
            node.options["groups"] = 5
        for node in cluster.nodes.values():
            node.spawn()
        for node in cluster.nodes.values():
            node.wait_until_ready()
        cluster.wait_until_equal(range(5))
        time.sleep(2)  # each node has asked by now
        self.assertEqual({len(groups) for groups in cluster.statuses().values()}, {5})

    def test_a_pipe_without_a_name_says_that_of_a_cluster_that_starts_later(self):
        cluster = self.cluster(size=1, start=False)
        pipe = Pipe(cluster.addresses(), os.path.join(cluster.directory, "pipe.log"))
        cluster.pipes.append(pipe)
        self.assertEqual(pipe.append("early", timeout_ms=100)["code"], "unreachable")
        cluster.start()
        self.append_ok(pipe, "late", timeout_ms=30_000)
        self.assertEqual(cluster.report().count("this is cluster demo"), 1)

    def test_health_and_status_name_a_node_that_the_others_refuse(self):
        cluster = self.cluster()
        self.append_ok(cluster.pipe(), "x")
        wait_until(lambda: self.on(cluster, "health").returncode == 0, "the cluster is well")
        lost = cluster.nodes[cluster.follower()]
        lost.kill()
        shutil.rmtree(lost.directory)
        lost.spawn()
        named = f"node {lost.id} ({lost.address}) takes no part".encode()
        # During an election, health has status 1, and status knows no leader that the node should follow.
        wait_until(lambda: (done := self.on(cluster, "health")).returncode == 3 and named in done.stdout, "health names it")
        wait_until(lambda: named in self.on(cluster, "status", check=0).stderr, "status names it")
        for where in ("--node", lost.id), ():
            done = self.sluice("read", "--cluster", lost.address, "--timeout-ms", 1000, *where, check=1)
            self.assertIn(b"no node that answers takes part", done.stderr)
        done = self.sluice("read", "--cluster", lost.address, "--timeout-ms", 1000, "--node", lost.id,
                           "--level", "linearizable", check=1)
        self.assertIn(b"take no part", done.stderr)

    def test_status_has_the_version_of_each_node_and_how_its_disk_does(self):
        cluster = self.cluster()
        self.append_ok(cluster.pipe(), "x")
        cluster.wait_until_equal()
        version = self.sluice("--version", check=0).stdout.decode().strip()
        nodes = json.loads(self.on(cluster, "status", "--json", check=0).stdout)
        self.assertEqual(len(nodes), 3)
        for node in nodes:
            self.assertEqual("sluice " + node["version"], version)
            usage = os.statvfs(cluster.nodes[node["node_id"]].directory)
            used = usage.f_blocks - usage.f_bfree
            percent = 100 * used / (used + usage.f_bavail)
            self.assertAlmostEqual(node["space"]["disk_percent"], percent, delta=2)
            self.assertGreater(node["space"]["write_ms"], 0)

    def test_many_commands_at_once_all_get_their_status(self):
        cluster = self.cluster(size=1)
        cluster.wait_for_leader()
        failed = []

        def ask():
            done = self.sluice("status", "--cluster", cluster.nodes[1].address, timeout_s=60)
            if done.returncode != 0:
                failed.append(done.stderr)

        asking = [threading.Thread(target=ask) for _ in range(100)]
        for thread in asking:
            thread.start()
        for thread in asking:
            thread.join()
        self.assertEqual(failed, [])
