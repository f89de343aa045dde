"""Commands, backups and copies beside many groups."""

import json
import shutil
import socket
import unittest
from typing import Any

from harness.cluster import Cluster
from harness.copies import CopiesCase, at, to, wire
from harness.env import free_port, seconds, wait_until
from harness.frames import receive_answer
from harness.metrics import scrape, with_metrics

CALM = {"election_timeout_ms": 2000, "tick_ms": 100, "heartbeat_ms": 400}
ONE_ENVELOPE = 16_384  # groups of a thread in version 0.5.0


class ManyGroupsCase(CopiesCase):
    def ask(self, cluster: Cluster, *words: object, check: int | None = 0) -> str:
        return self.sluice(*words, *at(cluster), "--timeout-ms", 60_000, timeout_s=150, check=check).stdout.decode()

    def with_groups(self, size: int, count: int, **options: Any) -> Cluster:
        cluster = self.cluster(size, groups=1, shards=1, **CALM, **options)
        self.ask(cluster, "group", "create", "--count", count - 1)
        return cluster

    def rows(self, cluster: Cluster) -> list[Any]:
        return list(json.loads(self.ask(cluster, "group", "list", "--json")))

    def wait_for_rest(self, cluster: Cluster) -> None:
        wait_until(lambda: all(group["at_rest"] for node in json.loads(self.ask(cluster, "status", "--json"))
                               for group in node["groups"]), "all groups rest", 60)

    def wait_for_health(self, cluster: Cluster) -> None:
        wait_until(lambda: self.ask(cluster, "health", "--disk-percent-max", 101, check=None).startswith("healthy"), "it is healthy", 120)


class ManyGroupsTest(ManyGroupsCase):
    def test_commands_print_totals_unless_asked_for_all(self) -> None:
        count = 4200  # two pages
        cluster = self.with_groups(1, count)
        for command in ["status"], ["group", "list"]:
            summary = self.ask(cluster, *command)
            self.assertRegex(summary, rf"\n1 +\S+ +{count} ")
            self.assertIn("--all", summary)
            self.assertLess(len(summary.splitlines()), 20)
            self.assertEqual(len(self.ask(cluster, *command, "--all").splitlines()), 1 + count)
        self.assertEqual([row["group"] for row in self.rows(cluster)], list(range(count)))
        self.assertEqual(len(json.loads(self.ask(cluster, "status", "--json"))[0]["groups"]), count)
        self.assertEqual(json.loads(self.ask(cluster, "health", "--json", check=None))["groups"], count)
        self.lines(cluster, count - 1, "last")
        self.assertEqual(self.ask(cluster, "read", "--group", count - 1), "last\n")
        self.assertEqual(json.loads(self.ask(cluster, "group", "describe", count - 1, "--json"))["group"], count - 1)

    def test_a_troubled_group_is_named_among_many(self) -> None:
        cluster = self.with_groups(3, 1100)
        self.wait_for_rest(cluster)
        cluster.nodes[cluster.follower(1099)].kill()
        self.lines(cluster, 1099, "one copy lacks it")
        wait_until(lambda: json.loads(self.ask(cluster, "health", "--json", check=None))["serves"], "all groups have leaders", 60)
        self.assertIn("TROUBLED", self.ask(cluster, "group", "list"))
        running = [node for node in cluster.nodes.values() if node.process.poll() is None]
        running[0].kill()
        wait_until(lambda: "no leader" in self.ask(cluster, "health", check=None), "health names groups without a leader", 60)

    def test_a_rolling_restart_adds_no_entry_to_idle_logs(self) -> None:
        count = 4200
        cluster = self.with_groups(3, count)
        self.lines(cluster, count - 1, "first")
        self.wait_for_rest(cluster)
        # After a start, no log but group 0 is in use.
        for node in cluster.nodes.values():
            node.kill()
        ports = with_metrics(cluster)
        cluster.start()
        self.wait_for_health(cluster)
        self.wait_for_rest(cluster)
        ends = [row["commit_index"] for row in self.rows(cluster)[1:]]
        for node in cluster.nodes.values():
            self.assertEqual(node.stop(), 0)
            node.start()
            self.wait_for_health(cluster)
            self.assertEqual(scrape(ports[node.id])["groups_leaderless"], 0)
        self.wait_for_rest(cluster)
        rows = self.rows(cluster)[1:]
        self.assertEqual([row["commit_index"] for row in rows], ends)
        self.assertTrue(all(row.get("dormant") for row in rows))
        self.lines(cluster, count - 1, "second")
        self.assertEqual(self.ask(cluster, "read", "--group", count - 1), "first\nsecond\n")

    def test_the_smallest_node_limits_the_groups(self) -> None:
        cluster = self.cluster(1, groups=1)
        cluster.join(**{"groups-max": 5})
        self.ask(cluster, "group", "create", "--count", 4)
        cluster.wait_until_equal(range(5))  # a node tells its limit when it connects
        self.refused("the cluster has 5 groups, and node 2 has room for 5", "group", "create", *at(cluster))
        self.ask(cluster, "group", "delete", 1)
        self.ask(cluster, "group", "create")

    def test_names_use_all_room_before_one_is_refused(self) -> None:
        cluster = self.cluster(1, groups=1, **{"groups-max": 30})
        for number in range(28):  # beside group 0 and the directory
            self.ask(cluster, "group", "create", "--name", f"tenant/{number}")
        self.refused("has room for 30", "group", "create", "--name", "tenant/late", *at(cluster))
        self.ask(cluster, "group", "delete", "tenant/0")
        self.ask(cluster, "group", "create", "--name", "tenant/late")

    def reads(self, ports: list[str]) -> float:
        return sum(scrape(port)["reads_total"] for port in ports)

    def test_a_backup_reads_only_the_logs_that_have_changed(self) -> None:
        cluster = self.cluster(3, start=False, groups=400, shards=1, **CALM)
        ports = [f"127.0.0.1:{free_port()}" for _ in cluster.nodes]
        for node, port in zip(cluster.nodes.values(), ports):
            node.options["metrics"] = port
        cluster.start()
        for group in 7, 399:
            self.lines(cluster, group, "first")
        self.wait_for_rest(cluster)
        self.backup(cluster)
        before = self.reads(ports)
        self.assertIn("added 0 entries", self.backup(cluster))
        self.assertLess(self.reads(ports) - before, 100)
        self.lines(cluster, 399, "second")
        self.ask(cluster, "group", "delete", 8)
        self.wait_for_rest(cluster)
        self.assertIn("added 1 entry", self.backup(cluster))
        new = self.restored()
        self.assertEqual([row["group"] for row in self.rows(new)], [group for group in range(400) if group != 8])
        self.assertEqual((self.data(new, 7), self.data(new, 399)), (["first"], ["first", "second"]))


class ManyGroupsLongTest(ManyGroupsCase):
    def test_a_copy_follows_logs_that_rest(self) -> None:
        source, standby = self.with_groups(1, 2100), self.cluster(1, name="standby", groups=1, **CALM)
        self.lines(source, 2099, "first")
        self.spawn("copy", *at(source), *to(standby), "--all", "--follow")
        for lines in "first\n", "first\nsecond\n":
            wait_until(lambda: self.ask(standby, "read", "--group", 2099, check=None) == lines, "the copy has the entries", 120)
            self.wait_for_rest(source)
            self.lines(source, 2099, "second")

    def test_a_thread_has_more_groups_than_one_envelope(self) -> None:
        """Then the hellos, and the terms for a node with an old copy of its directory, need pages."""
        cluster = self.with_groups(3, ONE_ENVELOPE + 100)
        old = cluster.nodes[3]
        self.assertEqual(old.stop(), 0)
        shutil.copytree(old.directory, old.directory + "-old")
        old.start()
        self.lines(cluster, ONE_ENVELOPE + 99, "last")
        self.wait_for_health(cluster)
        old.kill()
        shutil.rmtree(old.directory)
        shutil.move(old.directory + "-old", old.directory)
        old.start()
        wait_until(lambda: "it votes again" in old.log(), "the old copy has caught up", 150)
        self.wait_for_health(cluster)

    def test_a_client_without_pages_gets_no_part_of_the_list(self) -> None:
        """A backup of version 0.5.0 would take the other groups for deleted ones."""
        cluster = self.with_groups(1, ONE_ENVELOPE + 1)
        with socket.create_connection(("127.0.0.1", cluster.nodes[1].port), seconds(20)) as connection:
            for kind, fields in ("Hello", {"role": 2}), ("ClientStatus", {"request_id": 1}):
                connection.sendall(wire.encode_frame(wire.KINDS[kind], fields))
            answer = receive_answer(connection)
        self.assertLess(len(answer), 200)


if __name__ == "__main__":
    unittest.main()
