"""A deleted group costs one bit: no place among the groups, no memory, no leader."""

import json
import os
import sys
from unittest import mock

from harness.case import ProcessTest
from harness.env import wait_until

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "wire"))
from foreign.client import Connection  # noqa: E402
from foreign.encodings import KINDS, TABLES  # noqa: E402

GROUPS_OF_A_SHARD = 16_384


class DeletedGroupsTest(ProcessTest):
    def ask(self, cluster, *arguments, check=0):
        return self.sluice(*arguments, "--cluster", ",".join(cluster.addresses()), "--cluster-id", cluster.name,
                           "--timeout-ms", 60_000, timeout_s=120, check=check)

    def living(self, cluster):
        """The groups of each node that answers."""
        return [[number for number, group in groups.items() if group["role"] != "deleted"]
                for groups in cluster.statuses().values()]

    def test_deleted_groups_make_room_for_new_ones(self):
        cluster = self.cluster(size=1, groups=1, shards=1, **{"groups-max": GROUPS_OF_A_SHARD})
        self.ask(cluster, "group", "create", "--count", GROUPS_OF_A_SHARD - 1)
        self.assertIn(b"has room for 16384", self.ask(cluster, "group", "create", check=1).stderr)
        for group in range(1, 6):
            self.ask(cluster, "group", "delete", group)
        self.assertIn(b"16384 to 16388", self.ask(cluster, "group", "create", "--count", 5).stdout)
        self.ask(cluster, "group", "create", check=1)
        index = self.append_ok(cluster.pipe(), "last", 16_388)["index"]
        cluster.nodes[1].kill()
        cluster.nodes[1].start()

        def listed():  # The harness polls with a status, which has megabytes here.
            return [row["group"] for row in json.loads(self.ask(cluster, "group", "list", "--json").stdout)]

        wait_until(lambda: listed() == [0, *range(6, 16_389)], "the others are there again")
        self.assertEqual(self.ask(cluster, "read", "--group", 16_388, "--from", index).stdout, b"last\n")

    @mock.patch.dict(KINDS, {"ClientTransfer": 15, "ClientTransferReply": 16})
    @mock.patch.dict(TABLES, {15: ("ClientTransfer", "request_id:u64 group:u32 from:u32 to:u32"),
                              16: ("ClientTransferReply", "request_id:u64 code:u16 leader_id:u32")})
    def test_the_transfer_of_a_deleted_group_names_a_real_node(self):
        """Version 0.1.1 asks for it, and prints the node."""
        cluster = self.cluster(groups=2)
        cluster.wait_until_founded()
        self.ask(cluster, "group", "delete", 1)
        connection = Connection(cluster.nodes[1].address, 0, cluster.name)
        self.addCleanup(connection.close)

        def transfer(**fields):
            reply = connection.ask("ClientTransfer", group=1, **fields)[0]
            return reply["code"], reply["leader_id"]

        wait_until(lambda: transfer(to=9) == (2, 0), "the node has forgotten the group")
        self.assertIn(transfer(**{"from": 1}), ((0, 2), (0, 3)))
        self.assertEqual(transfer(**{"from": 1, "to": 3}), (0, 3))
        self.assertEqual(transfer(**{"from": 1, "to": 9}), (9, 0))

    def test_nodes_that_were_away_or_are_new_forget_them_too(self):
        cluster = self.cluster(groups=5, shards=2)
        cluster.wait_until_founded()
        pipe = cluster.pipe()
        for group in range(5):
            self.append_ok(pipe, f"of {group}", group)
        cluster.nodes[3].kill()
        for group in (1, 2, 3):  # shard 1 keeps no group
            self.ask(cluster, "group", "delete", group)
        wait_until(lambda: self.living(cluster) == [[0, 4]] * 2, "both nodes have forgotten them")
        for number in (1, 2):
            self.assertEqual(cluster.nodes[number].stop(), 0)
            cluster.nodes[number].start()
        self.ask(cluster, "group", "create")  # shard 1 does not wait for all founders again
        cluster.nodes[3].start()
        new = cluster.join()
        wait_until(lambda: self.living(cluster) == [[0, 4, 5]] * 4, "all nodes have forgotten them")
        self.ask(cluster, "member", "replace", 3, "--by", new.id)
        wait_until(lambda: "no group needs it any more" in cluster.nodes[3].log(), "the old node may stop")
        self.assertEqual(self.ask(cluster, "read", "--group", 4).stdout, b"of 4\n")
        self.assertEqual(pipe.ask({"op": "append", "group": 2, "data": "late"})["code"], "unknown_group")
        for group in (2, 70_000):
            self.assertIn(b"group", self.ask(cluster, "read", "--group", group, check=1).stderr)
        self.ask(cluster, "group", "delete", 2)  # its answer was lost, perhaps
