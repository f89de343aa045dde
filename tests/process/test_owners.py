"""The owners of groups, as the commands show them."""

import json

from harness.copies import at
from harness.env import wait_until
from harness.wal import WalCase, Writer


class OwnersTest(WalCase):
    def assert_owners(self, cluster, wanted):
        def owners():
            rows = json.loads(self.sluice("group", "list", "--json", *at(cluster), check=0).stdout)
            return {row["group"]: row["owner"] for row in rows if "owner" in row}
        wait_until(lambda: owners() == wanted, lambda: f"the owners are {wanted}, not {owners()}")
        for group in 1, 2, 3:
            self.assertEqual(self.describe(cluster, group).get("owner"), wanted.get(group))

    def test_they_stay_through_a_trim_a_restart_and_a_move(self):
        cluster = self.cluster()
        wal, plain = self.create(cluster, "wal", "--replicas=3"), self.create(cluster, "plain")
        self.assertNotIn("OWNER", self.say(cluster, "group", "list"))
        self.say(cluster, "consumer", "init")
        writer = Writer(cluster, wal)
        wanted = {wal: {"kind": "writer"}, 3: {"kind": "offsets"}}
        self.assert_owners(cluster, wanted)
        self.assertEqual([line.split()[-1] for line in self.say(cluster, "group", "list").splitlines()],
                         ["OWNER", "-", "writer", "-", "offsets"])
        self.assertRegex(self.say(cluster, "group", "describe", "wal"), r"\nowner +writer\n")

        last = {wal: writer.append(cluster, "own"), plain: self.lines(cluster, plain, "a")}
        cluster.wait_until_equal((wal, plain))
        said = {group: self.say(cluster, "trim", "--group", group, "--first", index + 1) for group, index in last.items()}
        self.assertRegex(said[wal], rf"^group 1 begins at index {last[wal] + 1}\nnote: group 1 belongs to: writer\n$")
        self.assertNotIn("belongs", said[plain])
        for node in cluster.nodes.values():
            node.kill()
        cluster.start()
        self.assert_owners(cluster, wanted)

        cluster.join()
        self.say(cluster, "member", "fill", 4)
        self.say(cluster, "group", "move", "wal", "--to=2,3,4")
        wait_until(lambda: self.sluice("leader", "transfer", "--group=wal", "--to=4", *at(cluster)).returncode == 0, "node 4 leads")
        self.assert_owners(cluster, wanted)

        self.assertEqual(self.say(cluster, "group", "delete", wal), "group 1 is deleted\nnote: group 1 belonged to: writer\n")
        self.assertEqual(self.say(cluster, "group", "delete", plain), "group 2 is deleted\n")
