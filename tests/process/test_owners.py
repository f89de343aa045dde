"""The owners of groups: what the commands show, and what others cannot do with such a group."""

import json

from harness.copies import at
from harness.env import free_port, wait_until
from harness.wal import WalCase, Writer

POSTGRES = 0x7067_0000_0000  # wire/control.h


class OwnersTest(WalCase):
    def assert_owners(self, cluster, wanted):
        def owners():
            rows = json.loads(self.sluice("group", "list", "--json", *at(cluster), check=0).stdout)
            return {row["group"]: row["owner"] for row in rows if "owner" in row}
        wait_until(lambda: owners() == wanted, lambda: f"the owners are {wanted}, not {owners()}")
        for group in 1, 2, 3, 4:
            self.assertEqual(self.describe(cluster, group).get("owner"), wanted.get(group))

    def test_they_stay_through_a_trim_a_restart_and_a_move(self):
        cluster = self.cluster()
        self.assertNotIn("OWNER", self.say(cluster, "group", "list"))
        wal, plain = self.create(cluster, "wal", "--replicas=3"), self.create(cluster, "plain")
        self.say(cluster, "consumer", "init")
        writer = Writer(cluster, wal)
        wanted = {1: {"kind": "directory"}, wal: {"kind": "writer"}, 4: {"kind": "offsets"}}
        self.assert_owners(cluster, wanted)
        self.assertEqual([line.split()[-1] for line in self.say(cluster, "group", "list").splitlines()],
                         ["OWNER", "-", "directory", "writer", "-", "offsets"])
        self.assertRegex(self.say(cluster, "group", "describe", "wal"), r"\nowner +writer\n")

        last = {wal: writer.append(cluster, "own"), plain: self.lines(cluster, plain, "a")}
        cluster.wait_until_equal((wal, plain))
        self.say(cluster, "trim", "--group", plain, "--first", last[plain] + 1)
        self.assertEqual(self.say(cluster, "trim", "--group", wal, "--first", last[wal] + 1, "--force"),
                         f"group {wal} begins at index {last[wal] + 1}\n")
        for node in cluster.nodes.values():
            node.kill()
        cluster.start()
        self.assert_owners(cluster, wanted)

        cluster.join()
        self.say(cluster, "member", "fill", 4)
        self.say(cluster, "group", "move", "wal", "--to=2,3,4")
        wait_until(lambda: self.sluice("leader", "transfer", "--group=wal", "--to=4", *at(cluster)).returncode == 0, "node 4 leads")
        self.assert_owners(cluster, wanted)

        self.assertEqual(self.say(cluster, "group", "delete", wal, "--force"), f"group {wal} is deleted\n")
        self.assertEqual(self.say(cluster, "group", "delete", plain), f"group {plain} is deleted\n")

    def assert_protected(self, cluster, group, owner):
        """A script has the wrong number."""
        end = cluster.control.ask({"op": "end", "group": group})["last_index"]
        for line in ("trim", "--group", group, "--first", end + 1), ("group", "delete", group), ("group", "delete", group, "--yes"):
            self.assertRegex(self.say(cluster, *line, status=1), rf"group {group} has an owner \({owner}\).* add --force")

    def test_only_the_owner_changes_the_log_of_a_service(self):
        cluster = self.cluster(1, start=False, kafka=f"127.0.0.1:{free_port()}", segment_bytes=12 << 20)
        cluster.nodes[1].command = "kafka"
        cluster.found()
        wait_until(lambda: self.sluice("topic", "create", "orders", *at(cluster)).returncode == 0, "a topic", 60, 0.2)
        self.say(cluster, "consumer", "init")
        wal, postgres = self.create(cluster, "wal"), self.create(cluster, "postgres")
        writer = Writer(cluster, wal)
        writer.append(cluster, "own")
        self.assertTrue(cluster.control.ask({"op": "epoch", "group": postgres, "producer": POSTGRES, "epoch": 1, "fence": True})["ok"])
        state, partition, offsets = 1, 2, 3
        wait_until(lambda: "owner" in self.describe(cluster, partition), "the partition has its owner")

        for group, owner in (wal, "writer"), (postgres, "postgres"), (state, "kafka"), (offsets, "offsets"):
            self.assertIn(f"group {group} takes appends only from its owner ({owner})",
                          self.say(cluster, "append", "--group", group, stdin=b"stray\n", status=1))
            self.assertEqual(cluster.control.append("stray", group=group).get("code"), "forbidden")
            self.assert_protected(cluster, group, owner)
        self.assert_protected(cluster, partition, "kafka topic orders, partition 0")
        for group in postgres, state, partition, offsets:
            self.assertEqual(cluster.control.ask({"op": "trim", "group": group, "first": 2}).get("code"), "forbidden")
            self.assertIn("add --force", self.say(cluster, "group", "set", group, "--retain-age=1s", status=1))
        self.assertIn("belongs to its writer", self.say(cluster, "group", "set", wal, "--writer-only=off", status=1))
        self.assertTrue(self.describe(cluster, wal)["writer_only"])

        last = writer.append(cluster, "more")
        self.assertEqual(self.read(cluster, wal), ["own", "more"])
        self.assertEqual(cluster.control.ask({"op": "trim", "group": wal, "first": last})["first_index"], last)
        self.say(cluster, "append", "--topic=orders", stdin=b"order\n")
        self.assertEqual(self.say(cluster, "read", "--topic=orders"), "order\n")
        self.lines(cluster, 0, "job")
        self.assertEqual([self.say(cluster, "read", "--consumer=jobs") for _ in range(2)], ["job\n", ""])
        self.say(cluster, "topic", "delete", "orders")

    def test_a_weak_policy_of_the_cluster_spares_offsets_and_postgres(self):
        cluster = self.cluster(1)
        offsets, postgres, plain = (self.create(cluster, name) for name in ("offsets", "postgres", "plain"))
        self.say(cluster, "config", "set", "fsync=never")
        self.lines(cluster, plain, "job")
        self.say(cluster, "read", "--group", plain, "--consumer=jobs", "--offsets-group", offsets)
        self.assertTrue(cluster.control.ask({"op": "epoch", "group": postgres, "producer": POSTGRES, "epoch": 1, "fence": True})["ok"])

        def policies():
            return [row["fsync"] for row in json.loads(self.say(cluster, "group", "list", "--json"))]
        wait_until(lambda: policies() == ["always"] * 4 + ["never"], lambda: f"the policies: {policies()}")

    def test_the_retention_of_the_nodes_spares_a_log_with_an_owner(self):
        cluster = self.cluster(1, retain_age="1s")
        wal, limited, queue = (self.create(cluster, name) for name in ("wal", "limited", "queue"))
        for group in wal, limited:
            Writer(cluster, group).append(cluster, "own")
        self.say(cluster, "group", "set", limited, "--retain-age=2s")
        last = self.lines(cluster, queue, "job")
        wait_until(lambda: self.describe(cluster, queue)["first_index"] > last and not self.read(cluster, limited), "the younger entries expire", 60)
        self.assertEqual(self.read(cluster, wal), ["own"])

    def test_a_copy_owns_its_target_until_it_is_handed_over(self):
        source, target = self.cluster(1, name="source"), self.cluster(1, name="target")
        copy = "copy", "--to", target.addresses()[0], "--to-cluster-id", target.name
        for text in "a", "b":
            self.lines(source, 0, text)
            self.say(source, *copy)
            self.assertIn("'sluice group hand-over 0' ends that", self.say(target, "append", stdin=b"stray\n", status=1))
        end = target.control.ask({"op": "end"})["last_index"]
        self.assertIn("has an owner (copy)", self.say(target, "trim", "--group=0", "--first", end + 1, status=1))
        self.assertEqual(self.read(target, 0), ["a", "b"])
        self.say(target, "trim", "--group=0", "--first", end + 1, "--force")
        target.nodes[1].kill()
        target.start()
        self.say(target, "append", stdin=b"stray\n", status=1)

        self.assertIn("has no claim", self.say(source, "group", "hand-over", 0, status=1))
        for _ in range(2):
            self.assertIn("group 0 is handed over", self.say(target, "group", "hand-over", "0-9"))
        self.lines(source, 0, "c")
        self.assertIn("was handed over", self.say(source, *copy, status=1))
        self.lines(target, 0, "own")
        self.assertEqual(self.read(target, 0), ["own"])

    def test_a_restore_keeps_the_claim_of_a_copy_and_its_hand_over(self):
        source, target = self.cluster(1, name="source", groups=2), self.cluster(1, name="target", groups=2)
        for group in 0, 1:
            self.lines(source, group, "a")
        self.say(source, "copy", "--all", "--to", target.addresses()[0], "--to-cluster-id", target.name)
        # The start of this log remembers the claim, and an entry ends it.
        self.trim(target, 1, target.control.ask({"op": "end", "group": 1})["last_index"] + 1, "--force")
        self.hand_over(target, 1)
        self.backup(target)
        new = self.restored()
        self.lines(new, 1, "own")
        self.assertIn("'sluice group hand-over 0' ends that", self.say(new, "append", stdin=b"stray\n", status=1))
        self.hand_over(new, 0)
        self.lines(new, 0, "own")
