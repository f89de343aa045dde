"""Why groups move, the log's lines about it, and commands beside a group without a leader (docs/operating/scale.md)."""

import re
import shutil
from pathlib import Path

import test_full_disk as full_disk
from harness.case import ProcessTest
from harness.env import wait_until
from harness.placed import ask, placed_groups
from test_placement import CALM, with_room


def logged(cluster, pattern):
    """Returns the matches in the logs of all nodes."""
    return {found for node in cluster.nodes.values()
            for found in re.findall(pattern, Path(node.log_path).read_text(errors="replace"))}


def groups_on(cluster, node):
    return {group for group, row in placed_groups(cluster).items() if node in row["nodes"]}


class PlannerLongTest(ProcessTest):
    def test_groups_leave_a_disk_that_other_files_fill_and_new_ones_avoid_it(self):
        try:
            full_disk._enter_mount_namespace()
        except OSError as error:
            self.skipTest(f"needs a mount: {error}")
        # Disks of one size give all nodes the same share. The founders have the first one.
        disk = Path(self.directory, "disk")
        for folder in Path(self.directory), disk:
            folder.mkdir(exist_ok=True)
            self.assertEqual(full_disk.mount_tmpfs(str(folder), None, 192 << 20), "")
            self.addCleanup(full_disk._run, "umount", "-l", str(folder))
        cluster = self.cluster(shards=1, **CALM)
        ask(cluster, "group", "create", "--count", 4, "--replicas", 3)
        cluster.join(**{"data-dir": disk / "data"})
        ask(cluster, "member", "fill", 4)
        held = groups_on(cluster, 4)
        self.assertEqual(len(held), 3)

        (disk / "other").write_bytes(bytes(shutil.disk_usage(disk).free - (12 << 20)))
        wait_until(lambda: not groups_on(cluster, 4), "the groups leave node 4", 60, 0.2)
        self.assertEqual(logged(cluster, r"group (\d+): moves .* because a disk is nearly full"), set(map(str, held)))
        ask(cluster, "group", "create", "--count", 8, "--replicas", 3)
        self.assertEqual(groups_on(cluster, 4), set())
        self.assertLessEqual(logged(cluster, r"group (\d+): moves"), set("1234"))

        (disk / "other").unlink()
        wait_until(lambda: len(groups_on(cluster, 4)) == 9, "node 4 has its share again", 60, 0.2)

    def test_each_move_is_logged_with_its_reason(self):
        with_room(self)
        cluster = self.cluster(shards=2, **CALM)
        ask(cluster, "group", "create", "--count", 2, "--replicas", 3)
        cluster.join()

        def wait_for_lines(pattern, expected):
            wait_until(lambda: logged(cluster, pattern) == expected, lambda: f"{pattern} gives {expected}: {logged(cluster, 'group .*move.*')}")

        ask(cluster, "member", "fill", 4)
        (group,) = groups_on(cluster, 4)
        nodes = ", ".join(map(str, placed_groups(cluster)[group]["nodes"]))
        wait_for_lines(rf"group {group}: moves from nodes 1, 2, 3 to nodes {nodes}, because ([\w ]+)", {"the nodes differ in their number of groups"})
        ask(cluster, "member", "drain", 4)
        wait_for_lines(rf"group {group}: moves from nodes {nodes} to nodes 1, 2, 3, because ([\w ]+)", {"a node is drained"})
        wait_for_lines(rf"group {group}: has moved to nodes ([\d, ]+)", {nodes, "1, 2, 3"})

        ask(cluster, "group", "move", "1-2", "--to", "1,2,3")
        ask(cluster, "member", "fill", 4)
        ask(cluster, "group", "move", 2, "--to", "1,3,4")
        wait_for_lines(r"(group .*), because a client asked for it", {"group 2: moves from nodes 1, 2, 3 to nodes 1, 3, 4"})

    def test_a_group_without_a_leader_fails_only_the_commands_that_concern_it(self):
        with_room(self)
        cluster = self.cluster(shards=1, **CALM)
        ask(cluster, "group", "create", "--count", 5, "--replicas", 3)
        ask(cluster, "group", "move", "1-5", "--to", "1,2,3")
        for _ in range(3):
            cluster.join()
        ask(cluster, "member", "fill", "5,6")
        ask(cluster, "group", "move", 1, "--to", "3,5,6")
        for number in 5, 6:
            cluster.nodes[number].kill()
        wait_until(lambda: not cluster.leader(1), "group 1 has no leader")

        ask(cluster, "group", "create")
        ask(cluster, "group", "create", "--replicas", 3)
        ask(cluster, "group", "set", 6, "--replicas", 3)
        ask(cluster, "group", "move", "2-5", "--to", "any")
        ask(cluster, "member", "fill", 4)
        self.assertGreaterEqual(len(groups_on(cluster, 4)), 4)
        ask(cluster, "member", "promote", 4)
        ask(cluster, "member", "drain", 4, status=3)
        self.assertEqual(groups_on(cluster, 4), set())
        self.assertIn("Keep it running", ask(cluster, "member", "remove", 4, status=3))
        for action, node in ("drain", 3), ("remove", 5):
            self.assertIn("group 1: the group has no leader", ask(cluster, "member", action, node, "--timeout-ms", 6000, status=1))

    def test_a_removed_node_is_asked_for_a_group_without_a_report(self):
        with_room(self)
        cluster = self.cluster(shards=1, **CALM)
        ask(cluster, "group", "create", "--replicas", 3)
        ask(cluster, "group", "move", 1, "--to", "1,2,3")
        for _ in range(3):
            cluster.join()
        ask(cluster, "member", "fill", "4-6")
        ask(cluster, "group", "move", 1, "--to", "3,5,6")
        # Reports are only in memory.
        for node in cluster.nodes.values():
            node.kill()
        for number in 1, 2, 3, 4:
            cluster.nodes[number].start()
        wait_until(lambda: cluster.leader(0), "group 0 has a leader")
        ask(cluster, "member", "fill", 4, "--timeout-ms", 8000)
        self.assertIn("Keep it running", ask(cluster, "member", "remove", 4, "--timeout-ms", 8000, status=3))

    def test_a_fill_fails_while_groups_with_a_leader_wait_for_a_node(self):
        with_room(self)
        cluster = self.cluster(shards=1, **CALM)
        ask(cluster, "group", "create", "--count", 4, "--replicas", 3)
        cluster.join()
        cluster.nodes[3].kill()
        wait_until(lambda: all(cluster.leader(group) for group in range(5)), "all groups have a leader")
        self.assertIn("node 3 cannot be reached", ask(cluster, "member", "fill", 4, "--timeout-ms", 6000, status=1))
