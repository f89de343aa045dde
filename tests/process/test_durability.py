"""The fsync policy of a running cluster and of its groups: changes, reports, backups and copies (docs/operating/configure.md)."""

import math
import re
import unittest
from pathlib import Path

from harness.env import free_port, wait_until
from harness.metrics import get, scrape, with_metrics
from harness.settings import SettingsCase

ALWAYS, DEMANDED, NEVER = ("always", "cluster"), ("always", "group"), ("never", "nodes")


class DurabilityTest(SettingsCase):
    def wait_for_policies(self, *policies):
        wait_until(lambda: self.policies() == dict(enumerate(policies)), lambda: f"the groups have {policies}: {self.policies()}")

    def test_always_succeeds_with_a_node_down_and_with_deleted_groups(self):
        cluster = self.cluster(groups=4, fsync="never")
        self.ask("group delete 3")
        self.load(cluster, "load", group=1, producer=1, rate=200).wait_for(20)
        cluster.nodes[3].kill()
        output, errors = self.ask("config set fsync=always")
        self.assertIn("each group has its acknowledged entries on the disks of a majority", output)
        self.assertIn("node 3", errors)
        self.wait_for_policies(ALWAYS, ALWAYS, ALWAYS)
        cluster.nodes[3].start()
        wait_until(lambda: self.uses("fsync") == dict.fromkeys((1, 2, 3), ALWAYS), "node 3 follows")
        self.check(cluster, [1])

    def test_always_names_a_group_without_a_majority_each_time(self):
        cluster = self.cluster(5, groups=3, fsync="never")
        self.ask("group move 1 --to 3,4,5")
        self.ask("group move 2 --to 1,2,5")
        cluster.nodes[4].kill()
        cluster.nodes[5].kill()
        for group in 0, 2:
            cluster.wait_for_leader(group)
        for _ in range(2):
            output, errors = self.ask("config set fsync=always --timeout-ms 4000", status=1)
            self.assertIn("fsync=always is set, but group 1 may still", errors)
            self.assertEqual(output, "")
        cluster.nodes[4].start()
        self.ask("config set fsync=always")
        self.wait_for_policies(ALWAYS, ALWAYS, ALWAYS)

    def test_weakening_names_what_stops_and_what_stays(self):
        self.cluster_with({3: {"fsync": "interval=10ms"}}, groups=3)
        self.ask("consumer init")
        self.ask("group set 2 --fsync always")
        errors = self.ask("config set fsync=never")[1]
        self.assertIn("Kafka refuses transactions on topics without flush.messages=1\n", errors)
        self.assertRegex(errors, r"these stay always: group 0, the default offsets group, .*\(group 2\)\n")
        self.assertIsNone(self.ask_json("config list")["trial"])
        self.wait_for_policies(ALWAYS, NEVER, DEMANDED, ALWAYS)

        output, errors = self.ask("config unset fsync")
        self.assertEqual(output, "fsync is now always (default) on nodes 1,2; interval=10ms (node) on node 3\n")
        self.assertIn("etcd can lose writes", errors)
        weak = "interval=10ms", "nodes"
        self.wait_for_policies(weak, weak, DEMANDED, weak)

    def test_a_demand_is_set_shown_and_ended(self):
        cluster = self.cluster(groups=2, fsync="never")
        self.assertNotIn("FSYNC", self.ask("group list")[0])
        self.assertEqual(self.ask("group create --count 2 --fsync always")[0], "groups 2 to 3 are ready\n")
        self.assertIn("1 of these numbers name no group", self.ask("group set 1,9 --fsync always")[1])
        cluster.wait_until_equal(range(4))
        for node in cluster.nodes.values():
            node.kill()
        cluster.start()
        self.wait_for_policies(NEVER, DEMANDED, DEMANDED, DEMANDED)
        self.assertEqual(self.ask("group set 1-2 --fsync default")[0], "groups 1-2: fsync follows the nodes, and is never\n")
        self.assertRegex(self.ask("group list")[0], r"FSYNC\n(. .* never \(nodes\)\n){3}3 .* always \(group\)\n$")
        self.assertIn("does not have this group", self.ask("group set 9 --fsync always", status=1)[1])
        self.assertIn("not one of: always, default", self.ask("group set 1 --fsync never", status=2)[1])
        self.assertIn("of its own", self.ask("group set 1 --fsync always --retain-age 1d", status=2)[1])
        self.assertIn("--fsync has no effect", self.ask("group list --fsync always", status=2)[1])

    def test_the_demand_of_a_partition_belongs_to_its_topic(self):
        cluster = self.cluster(1, start=False, kafka=f"127.0.0.1:{free_port()}")
        cluster.nodes[1].command = "kafka"
        cluster.found()
        wait_until(lambda: self.sluice("topic", "list", "--cluster", cluster.nodes[1].address).returncode == 0, "the listener is ready")
        self.ask("topic create telemetry")
        self.ask("topic create payments --set flush.messages=1")
        state, telemetry, payments = sorted(self.policies())[-3:]
        self.assertIn("topic configure payments --unset flush.messages", self.ask(f"group set {payments} --fsync default", status=1)[1])
        self.assertIn("Kafka's state", self.ask(f"group set {state} --fsync default", status=1)[1])
        for policy in "always", "default":
            self.ask(f"group set {telemetry} --fsync {policy}")
        self.assertIn("without flush.messages=1: telemetry\n", self.ask("config set fsync=never")[1])

    def test_each_view_has_the_weakest_policy(self):
        cluster = self.cluster(start=False, groups=2)
        ports = with_metrics(cluster)
        cluster.nodes[2].options["fsync"] = "interval=10ms"
        cluster.nodes[3].options["fsync"] = "never"
        cluster.found().wait_until_equal(range(2))

        def wait_for_nodes(weakest, delays):
            wait_until(lambda: [scrape(port)["fsync_delay_seconds"] for port in ports.values()] == delays, f"the metrics have {delays}")
            wait_until(lambda: f'"weakest_fsync":"{weakest}","nodes"' in get(ports[1], "/status.json")[1], f"the page has {weakest}")

        wait_until(lambda: self.sluice("health", "--cluster", cluster.nodes[1].address).returncode == 0, "the cluster is healthy")
        output, errors = self.ask("health")
        self.assertEqual(output, "healthy: 3 nodes\n")
        self.assertIn("different fsync policies: always on node 1; interval=10ms on node 2; never on node 3", errors)
        self.assertEqual(self.ask_json("health")["weakest_fsync"], "never")
        self.assertIn("the weakest fsync policy that applies is never, in all groups\n", self.ask("status")[1])
        wait_for_nodes("never", [0, 0.01, math.inf])

        self.ask("group set 1 --fsync always")
        output, errors = self.ask("status")
        self.assertEqual(re.findall(r"^3 +\S+ +(\S+)", output, re.M), ["never", "always"])
        self.assertIn("applies is never, in group 0\n", errors)
        first = self.ask_json("status")[0]
        self.assertEqual((first["fsync"], self.ask_json("health")["weakest_fsync"], [group["fsync"] for group in first["groups"]]),
                         ("always", "never", ["never", "always"]))

        self.ask("group set 0 --fsync always")
        self.assertEqual(self.ask_json("health")["weakest_fsync"], "always")
        wait_for_nodes("always", [0, 0, 0])
        self.assertEqual(scrape(ports[3])["groups_fsync_always"], 2)

    def test_only_the_voters_of_a_group_count(self):
        cluster = self.cluster_with({4: {"fsync": "never"}}, size=4, groups=3)
        self.ask("group move 1 --to 1,2,3")
        self.ask("group move 2 --to 2,3,4")
        cluster.join(fsync="interval=10ms")
        self.wait_for_policies(NEVER, ("always", "nodes"), NEVER)
        self.ask("member remove 4 --voters 3")
        wait_until(lambda: {group["fsync"] for group in self.ask_json("status")[0]["groups"]} == {"always"},
                   "the learner does not count")


class DurableBackupTest(SettingsCase):
    def test_a_restore_keeps_the_settings_and_the_demands(self):
        old = self.cluster(4, groups=6, fsync="never")
        self.ask("group move 4 --to 2,3,4")
        self.ask("group set 1-2,4-5 --fsync always")
        pipe = old.pipe()
        self.append_ok(pipe, "before", group=1)
        self.ask("config set fsync=always commit-wait=1ms")
        self.append_ok(pipe, "after", group=1)
        last = self.append_ok(pipe, "the start of this log has the demand", group=2)["index"]
        old.wait_until_equal([2])
        self.ask(f"trim --group 2 --first {last}")
        backup = Path(self.directory, "backup")
        self.ask(f"backup {backup}")
        old.close()

        new = self.cluster(1, start=False, name="new", fsync="never")
        said = self.sluice("restore", backup, "--cluster-id=new", "--data-dir", new.nodes[1].directory, "--shards=1",
                           "--segment-bytes=8MiB", "--except=5", check=0).stderr.decode()
        self.assertIn("keeps the settings fsync=always commit-wait=1ms", said)
        new.found().wait_until_equal(range(5))
        self.assertEqual(set(self.ask_json("config list")["cluster"]), {"fsync", "commit-wait"})
        self.assertEqual(self.ask("read --group 1")[0], "before\nafter\n")
        wanted = [ALWAYS, DEMANDED, DEMANDED, ALWAYS, DEMANDED]
        wait_until(lambda: list(self.policies().values()) == wanted, lambda: f"the policies: {self.policies()}")

        self.ask("config unset fsync commit-wait")
        self.ask("group set 1-4 --fsync default")
        new.nodes[1].kill()
        new.start().wait_until_equal(range(5))
        self.assertEqual(list(self.policies().values()), [NEVER] * 5)
        self.ask(f"backup {self.directory}/plain")
        self.assertNotIn(b"keeps", self.sluice("restore", f"{self.directory}/plain", "--check", check=0).stderr)

    def test_a_single_node_takes_the_settings_of_a_cluster_that_manages_its_members(self):
        self.cluster(3)
        self.ask("config set auto-membership=3")
        self.ask(f"backup {self.directory}/backup")
        new = self.cluster(1, start=False, name="new")
        self.sluice("restore", f"{self.directory}/backup", "--cluster-id=new", "--data-dir", new.nodes[1].directory,
                    "--shards=1", "--segment-bytes=8MiB", check=0)
        self.append_ok(new.found().pipe(), "it serves")
        self.assertEqual(self.ask("config get auto-membership")[0], "3\n")

    def test_a_node_that_joins_a_restored_cluster_has_the_demands(self):
        self.cluster(1, groups=3)
        self.ask("group set 1 --fsync always")
        self.ask("config set fsync=never")
        self.ask(f"backup {self.directory}/backup")
        new = self.cluster(3, start=False, name="new")
        for node in new.nodes.values():
            self.sluice("restore", f"{self.directory}/backup", "--cluster-id=new", "--node-id", node.id, "--data-dir", node.directory,
                        "--shards=1", "--segment-bytes=8MiB", check=0)
        new.found().wait_until_equal(range(3))
        joined = new.join()
        self.ask(f"member promote {joined.id}")
        self.ask(f"leader transfer --group 1 --to {joined.id}")
        self.assertEqual(list(self.policies().values()), [ALWAYS, DEMANDED, NEVER])

    def test_a_copy_goes_on_across_changes_of_the_policy_on_both_sides(self):
        target, source = self.cluster(1, name="standby", groups=2), self.cluster(1, groups=2)
        pipe, lines = source.pipe(), ""
        for number, (there, here) in enumerate((("always", "always"), ("never", "always"), ("always", "never"))):
            self.ask(f"config set fsync={there}", cluster=target)
            self.ask(f"config set fsync={here}")
            for group in 0, 1:
                self.append_ok(pipe, f"entry {number}", group=group)
            lines += f"entry {number}\n"
            self.ask(f"copy --all --to {target.nodes[1].address} --to-cluster-id standby")
            for group in 0, 1:
                self.assertEqual(self.ask(f"read --group {group}", cluster=target)[0], lines)
        self.assertEqual(self.ask("config get fsync", cluster=target)[0], "always\n")


if __name__ == "__main__":
    unittest.main()
