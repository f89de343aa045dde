"""What a cluster says that it survives, and the commands that change it (docs/operating/scale.md)."""

import itertools
import json
import subprocess

from harness.case import ProcessTest
from harness.env import seconds, wait_until
from harness.placed import ask, command, placed_groups
from test_placement import CALM, with_room


class ToleranceCase(ProcessTest):
    def grown(self, zones: str):
        """Nodes 1 to 3 vote, all nodes are filled, and groups 1 and 2 have three replicas."""
        with_room(self)
        cluster = self.cluster(3, start=False, **CALM)
        for node, zone in zip(cluster.nodes.values(), zones):
            node.options["zone"] = zone
        cluster.found()
        wait_until(lambda: ask(cluster, "member", "list", "--json").count('"zone":""') == 0, "the founders have their zones")
        ask(cluster, "group", "create", "--count", 2, "--replicas", 3)
        ask(cluster, "member", "fill", ",".join(str(cluster.join(zone=zone).id) for zone in zones[3:]), "--no-wait")
        return cluster

    def tell(self, cluster, *arguments) -> subprocess.CompletedProcess:
        return subprocess.run(command(cluster, *arguments), capture_output=True, text=True, timeout=seconds(170))

    def change(self, cluster, *arguments) -> str:
        """Returns its warnings."""
        done = self.tell(cluster, *arguments)
        self.assertEqual(done.returncode, 0, done.stderr)
        return "\n".join(line for line in done.stderr.splitlines() if line.startswith("warning: "))

    def wait_for_health(self, cluster, status: int, nodes: int, zone: bool, warnings: int = 0) -> dict:
        seen = {}

        def holds() -> bool:
            done = self.tell(cluster, "health", "--json", "--disk-percent-max=101")
            seen.clear()
            seen.update(json.loads(done.stdout), status=done.returncode)
            return (seen["status"], seen.get("tolerance"), len(seen.get("warnings", []))) == (
                status, {"logs": {"nodes": nodes, "zone": zone}}, warnings)
        wait_until(holds, lambda: f"health says so: {seen}", 60, 0.1)
        return seen

    def voters(self, cluster) -> list[int]:
        members = json.loads(ask(cluster, "member", "list", "--json"))["members"]
        return [member["node_id"] for member in members if member["state"] == "voter"]


class ToleranceTest(ToleranceCase):
    def test_removals_that_leave_one_voter_say_so_and_so_does_health(self) -> None:
        cluster = self.grown("abcab")
        self.assertIn("logs: the cluster has fewer than 3 voters", self.change(cluster, "member", "remove", 1, "--voters", 2))
        cluster.forget(1)
        self.wait_for_health(cluster, 0, nodes=0, zone=False, warnings=1)
        self.assertIn("one node alone votes", self.change(cluster, "member", "remove", 2, "--voters", 1))
        cluster.forget(2)
        self.assertIn("'sluice member promote'", self.wait_for_health(cluster, 3, nodes=0, zone=False)["problems"][0])
        self.assertIn("one node alone votes", self.tell(cluster, "status").stderr)
        self.change(cluster, "member", "promote", 4)
        self.assertEqual(self.change(cluster, "member", "promote", 5), "")
        self.wait_for_health(cluster, 0, nodes=1, zone=True)
        self.assertRegex(ask(cluster, "status", "--tolerance"), r"\nlogs +1 +yes\n")

    def test_votes_are_handed_on_to_other_zones(self) -> None:
        cluster = self.grown("aaabc")
        seen = self.wait_for_health(cluster, 0, nodes=1, zone=False, warnings=1)
        self.assertIn("one zone has at least half of the cluster's voters", seen["warnings"][0])
        self.assertIn("is for 'remove'", ask(cluster, "member", "promote", 4, "--keep-voters", status=2))
        for number in 1, 2:
            self.assertIn(f"took the place of node {number}", ask(cluster, "member", "remove", number))
            cluster.forget(number)
        self.assertIn("node 2 left the cluster", ask(cluster, "member", "remove", 2))
        for more, words in ([], "--voters 2"), (["--keep-voters"], "no learner is up"), (["--voters=1"], "2 voters without node 3, not 1"):
            self.assertIn(words, ask(cluster, "member", "remove", 3, *more, status=1))
        self.assertEqual(self.voters(cluster), [3, 4, 5])
        self.wait_for_health(cluster, 0, nodes=1, zone=True)


class ToleranceLongTest(ToleranceCase):
    def assert_serves_without(self, cluster, failed) -> None:
        for number in failed:
            cluster.nodes[number].kill()
        text = f"without {failed}"
        for group in range(3):
            self.append_ok(cluster.control, text, group=group, timeout_ms=30_000)
        self.assertIn(text, ask(cluster, "read", "--group", 1, "--consumer", "reader", "--timeout-ms", 30_000))
        for number in failed:
            cluster.nodes[number].start()

    def test_clients_go_on_without_each_set_of_nodes_that_may_fail(self) -> None:
        cluster = self.grown("abcab")
        self.assertIn("fewer than 5 voters", self.change(cluster, "group", "set", "1-2", "--replicas", 5))
        self.assertEqual([len(row["nodes"]) for row in placed_groups(cluster).values()], [5, 5])
        for number in cluster.nodes:
            self.wait_for_health(cluster, 0, nodes=1, zone=True, warnings=1)
            self.assert_serves_without(cluster, [number])
        for number in 4, 5:
            self.change(cluster, "member", "promote", number)
        for pair in itertools.combinations(cluster.nodes, 2):  # zones a and b are among them
            self.wait_for_health(cluster, 0, nodes=2, zone=True)
            self.assert_serves_without(cluster, pair)
        cluster.nodes[3].kill()
        self.wait_for_health(cluster, 3, nodes=1, zone=False)
