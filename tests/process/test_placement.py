"""The commands, the conditions and the page of placed groups (docs/operating/scale.md, after docs/operating/deploy.md)."""

import json
import shutil
import subprocess
import unittest
from pathlib import Path

import test_full_disk as full_disk
from harness.browser import CHROMIUM, Browser
from harness.case import ProcessTest
from harness.conditions import ConditionCase
from harness.copies import at
from harness.damage import SMALL
from harness.env import free_port, seconds, wait_until
from harness.metrics import get, scrape, with_metrics
from harness.page_case import PageCase
from harness.placed import ask, command, logs_of_voters, placed_groups, shares

CALM = {**SMALL, "busy_poll_us": 0, "heartbeat_ms": 100, "election_timeout_ms": 600}
LOAD = {"rate": 20, "timeout_ms": 30_000}


def with_room(case):
    """No group moves to a disk that is 80 % full. On such a machine, the test gets a filesystem in memory."""
    usage = shutil.disk_usage(case.directory)
    if usage.used < 3 * usage.free:
        return
    try:
        full_disk._enter_mount_namespace()
    except OSError as error:
        case.skipTest(f"the disk is too full for moves, and no other can be mounted: {error}")
    case.assertEqual(full_disk.mount_tmpfs(case.directory, None, 4 << 30), "")
    case.addCleanup(full_disk._run, "umount", "-l", case.directory)


class PlacementTest(ProcessTest):
    def test_commands_refuse_what_cannot_be(self):
        cluster = self.cluster(groups=3, **CALM)
        for line, status, words in (
                ("group create --replicas 4", 2, "3, 5, 7"), ("group create --replicas 5", 1, "member fill"),
                ("group move 1", 2, "--to"), ("group move 1 --to 1,2,2", 2, "different nodes"),
                ("group move 1 --to 1,2,9", 1, "no node 9"), ("group set 2-1 --replicas 3", 2, "which groups"),
                ("group set 1-999999 --replicas 3", 2, "which groups"), ("group set 9 --replicas 3", 1, "does not have"),
                ("group set 1 --replicas 3 --retain-age 1d", 2, "two commands"), ("group delete 1 --replicas 3", 2, "--replicas"),
                ("member fill 1,", 2, "which nodes"), ("member fill 9", 1, "no node 9"), ("member set 1", 2, "--zone"),
                ("member set 1 --zone a,b", 1, "commas"), ("group set 0-1 --replicas 3", 1, "The change is made for group 1"),
                ("group set 1 --replicas 3", 0, "group 1 is on 3 nodes"), ("member drain 2", 1, "only 2 nodes"),
                ("member remove 2 --voters 2", 1, "only 2 nodes"), ("group set 2 --replicas all", 0, "on all nodes")):
            self.assertIn(words, ask(cluster, *line.split(), status=status), line)
        self.assertEqual(list(placed_groups(cluster)), [1])

    def test_a_founder_gets_its_zone_and_a_restart_does_not_change_it(self):
        cluster = self.cluster(1, zone="a", **CALM)
        wait_until(lambda: '"zone":"a"' in ask(cluster, "member", "list", "--json"), "the node has its zone")
        ask(cluster, "member", "set", 1, "--zone", "b")
        self.assertEqual(cluster.nodes[1].stop(), 0)
        cluster.nodes[1].start()
        cluster.nodes[1].wait_for_log("--zone is ignored")
        self.assertRegex(ask(cluster, "member", "list"), r"\n1 .* b +yes")
        ask(cluster, "member", "set", 1, "--zone", "")
        self.assertRegex(ask(cluster, "member", "list"), r"^NODE +STATE +ADDRESS +ZONE +FILL *\n1 .* - +yes")
        member, = json.loads(ask(cluster, "member", "list", "--json"))["members"]
        self.assertEqual(list(member), ["node_id", "address", "state", "zone", "fill", "maintenance", "needed_by_groups"])

    def test_a_node_is_filled_and_another_one_is_drained_under_load(self):
        with_room(self)
        cluster = self.cluster(shards=2, **CALM)
        ask(cluster, "group", "create", "--count", 8, "--replicas", 3)
        loads = [self.load(cluster, f"load{group}", group=group, producer=group, **LOAD) for group in (1, 2)]
        port = f"127.0.0.1:{free_port()}"
        cluster.join(metrics=port)
        wait_until(lambda: get(port, "/readyz") == (200, "serves\n") and scrape(port)["groups"] == 9, "node 4 counts all groups")
        self.assertEqual(shares(cluster), {1: 8, 2: 8, 3: 8, 4: 0})
        ask(cluster, "member", "fill", 4)
        self.assertEqual(shares(cluster), {1: 6, 2: 6, 3: 6, 4: 6})
        ask(cluster, "member", "drain", 1)
        self.assertEqual(shares(cluster), {1: 0, 2: 8, 3: 8, 4: 8})
        wait_until(lambda: scrape(port)["placed_copies"] == 8, "the metric counts the copies")
        self.assertIn("no voter of this group", ask(cluster, "leader", "transfer", "--group", 1, "--to", 1, status=1))
        for load in loads:
            load.wait_for(1)
            load.finish()
        self.history.check(logs_of_voters(cluster, (1, 2)))

    def test_a_node_does_not_start_without_its_files_of_copies(self):
        cluster = self.cluster(shards=1, **CALM)
        ask(cluster, "group", "create", "--replicas", 3)
        node = cluster.nodes[1]
        wait_until(Path(node.directory, "shard-0/has-copies").exists, "the files are durable")
        node.kill()
        for name in "ab":
            Path(node.directory, f"shard-0/copies.{name}").unlink()
        with self.assertRaisesRegex(AssertionError, "does not know which groups it holds"):
            node.start()
        cluster.forget(1)


class PlacementLongTest(ProcessTest):
    def test_a_drain_says_why_it_waits_can_be_cancelled_and_outlives_all_nodes(self):
        with_room(self)
        cluster = self.cluster(**CALM)
        ask(cluster, "group", "create", "--count", 4, "--replicas", 3)
        self.append_ok(cluster.control, "kept", group=1, timeout_ms=30_000)
        cluster.join().kill()
        self.assertIn("node 4 cannot be reached", ask(cluster, "member", "fill", 4, "--timeout-ms", 3000, status=1))
        drain = self.enterContext(subprocess.Popen(command(cluster, "member", "drain", 2), stderr=subprocess.PIPE, text=True))
        self.addCleanup(drain.kill)
        self.assertTrue(any("no other node is up" in line for line in drain.stderr))
        self.assertRegex(ask(cluster, "group", "list", "--moves"), r"\n4 +1,2,3 +- .* no other node is up")
        ask(cluster, "member", "fill", 2, "--no-wait")
        self.assertIn("was cancelled", drain.communicate(timeout=seconds(60))[1])

        ask(cluster, "member", "drain", 2, "--no-wait")
        for number in 1, 2, 3:
            cluster.nodes[number].kill()
        cluster.start()
        wait_until(lambda: [row["nodes"] for row in placed_groups(cluster).values()] == [[1, 3, 4]] * 4, "the drain ends", 60, 0.2)
        self.history.check(logs_of_voters(cluster, [1]))

    def test_more_replicas_are_refused_if_they_would_fill_a_disk(self):
        try:
            full_disk._enter_mount_namespace()
        except OSError as error:
            self.skipTest(f"needs a mount: {error}")
        disk = Path(self.directory, "disk")
        disk.mkdir()
        self.assertEqual(full_disk.mount_tmpfs(str(disk), None, 64 << 20), "")
        self.addCleanup(full_disk._run, "umount", "-l", str(disk))
        (disk / "filler").write_bytes(bytes(52 << 20))
        cluster = self.cluster(4, **CALM)
        ask(cluster, "group", "create", "--replicas", 3)
        cluster.join(**{"data-dir": disk / "data"})
        ask(cluster, "member", "fill", 5)
        for replicas in 5, "all":
            self.assertRegex(ask(cluster, "group", "set", 1, "--replicas", replicas, status=1), "would get .* 80 %")
        self.assertIn("pinned", ask(cluster, "group", "move", 1, "--to", "1,2,5"))

    def test_bench_verifies_a_group_that_is_elsewhere(self):
        cluster = self.cluster(4, groups=2)
        ask(cluster, "group", "move", 1, "--to", "2,3,4")
        report = self.sluice("bench", *at(cluster), "--into", "0-1", "--rate", 200, "--seconds", 0.3, "--warmup-seconds", 0.1,
                             "--json", check=0).stdout
        self.assertTrue(json.loads(report)["verified"], report)

    @unittest.skipUnless(CHROMIUM, "needs Chromium")
    def test_the_status_page_shows_shares_and_problems(self):
        browser = Browser(f"{self.directory}/profile")
        self.addCleanup(browser.close)
        cluster = self.cluster(start=False, **CALM)
        ports = with_metrics(cluster)
        ask(cluster.found(), "group", "create", "--count", 2, "--replicas", 3)
        cluster.nodes[3].kill()
        browser.call("Page.navigate", url=f"http://{ports[1]}/")
        wait_until(lambda: browser.texts("#placement-problems td") == ["2 groups with too few copies"], "the problem shows", 60, 0.2)
        self.assertEqual(browser.texts("#placement td")[:3], ["node 1", "ok", "2"])
        self.assertEqual(browser.texts("#tolerance td"), ["logs", "0", "no"])
        self.assertEqual(browser.events("Runtime.exceptionThrown"), [])


class PlacementConditionLongTest(ConditionCase):
    def begin_with_five(self):
        """Group 1 is on nodes 3, 4 and 5."""
        self.begin(5, groups=2, **CALM)
        self.ask("group", "move", 1, "--to", "3,4,5", check=0)
        self.note_well()

    def wait_for_page(self, health, problem):
        def shows():
            status, body = get(self.ports[1], "/status.json")
            return status == 200 and json.loads(body)["health"] == health and problem in body
        wait_until(shows, lambda: f"the page says {problem}: {get(self.ports[1], '/status.json')}", 60, 0.2)

    def test_the_voters_of_one_group_go_down(self):
        self.begin_with_five()
        self.nodes[5].kill()
        self.assert_row("A voter of a placed group is down", "group 1: too few copies")
        self.wait_for_page("degraded", "too few copies")
        self.nodes[4].kill()
        self.assert_row("Most voters of a placed group are down", "group 1: no majority of the voters")
        self.wait_for_page("unavailable", "without a majority")
        for number in 1, 2, 3:
            self.nodes[number].kill()
        for number in 1, 2, 3:
            self.nodes[number].start()
        self.assert_row("No node has heard the leader of a placed group", "group 1: no report")
        # An ordered start must get to nodes 4 and 5.
        wait_until(lambda: all(get(self.ports[i], "/readyz")[0] == 200 for i in (1, 2, 3)), "all are ready", 60, 0.2)

    def test_the_cluster_loses_its_voters(self):
        with_room(self)
        self.begin(**CALM)
        self.ask("member", "fill", ",".join(str(self.own.join(**{"log-format": "text"}).id) for _ in range(2)), check=0)
        self.ask("member", "remove", 3, "--voters", 2, check=0)
        self.own.forget(3)
        self.assert_row("A service tolerates fewer failures than its replicas and zones suggest", "healthy: 4 nodes")
        self.wait_for_page("healthy", "fewer than 3 voters")
        self.ask("member", "remove", 2, "--voters", 1, check=0)
        self.own.forget(2)
        self.assert_row("One of three or more filled nodes votes alone", "one node alone votes")
        self.wait_for_page("degraded", "one node alone votes")

    def test_zones_and_moves(self):
        self.begin_with_five()
        for number in 4, 5:
            self.ask("member", "set", number, "--zone", "a", check=0)
        self.assert_row("One of three or more zones has most voters of a placed group", "group 1: one zone has a majority")
        self.nodes[1].kill()
        self.ask("group", "move", 1, "--to", "1,3,4", "--no-wait", check=0)
        self.assert_row("The target of a move is down or full", "the move is stuck: node 1 cannot be reached")
        self.ask("group", "move", 1, "--to", "3,4,5", check=0)
        self.ask("member", "drain", "2,5", "--no-wait", check=0)
        self.assert_row("No node can take the groups of a drained one", "the move is stuck: no other node")


class PlacementPageLongTest(PageCase):
    def test_from_three_nodes_to_nine_and_back(self):
        with_room(self)
        calm = "".join(f" --{name.replace('_', '-')} {value}" for name, value in CALM.items())
        self.found(self.first_start + calm)
        loads = [self.load(self.orders, f"load{group}", group=group, producer=group, **LOAD) for group in (3, 7)]
        with self.section("Place the groups"):
            for beginning in *["member set"] * 3, "group set", "group create":
                self.step(beginning)
        with self.section("Grow to nine nodes"):
            line = self.take("serve --join") + calm
            self.type("sluice tls node 4 --dir tls")
            for machine, zone in zip(range(4, 10), "abcabc"):
                self.serve(line.replace("0.4:", f"0.{machine}:").replace("--zone a", f"--zone {zone}"))
            self.step("member fill")
            self.assertRegex(self.step("status"), r"\n9 +c +yes +10 ")
            self.assertIn("no group moves", self.step("group list --moves"))
        self.assertEqual(set(shares(self.orders).values()), {10})
        for row in placed_groups(self.orders).values():
            self.assertEqual({node % 3 for node in row["nodes"]}, {0, 1, 2})
        with self.section("Check the failure tolerance"):
            self.assertRegex(self.step("status --tolerance"), r"\nlogs +1 +yes")
        with self.section("Choose the nodes of a group"):
            self.step("group move")
            self.assertRegex(self.step("group list"), r"\n7 .* 2,4,6 pinned")
            self.step("group move")
        with self.section("Replace the copies of a dead node"):
            self.orders.forget(9)
            self.assertIn("too few copies", self.type(self.take("health"), statuses=(1, 3)))
            self.step("member remove")
        with self.section("Shrink to three nodes"):
            self.step("member drain")
            line = self.take("member remove")
            for node in range(4, 9):
                self.type(line.replace("remove 4", f"remove {node}"))
                self.orders.forget(node)
            self.assertEqual(shares(self.orders), {1: 30, 2: 30, 3: 30})
            self.step("group set")
        self.assertEqual(placed_groups(self.orders), {})
        for load in loads:
            load.wait_for(1)
        self.check(self.orders, groups=(0, 3, 7))
        self.assertEqual([one for one in self.history.appends.values() if not one.answers[0].get("ok")], [])
