"""`--join` with a directory that has a node number and no file `members`."""

import shutil
from pathlib import Path

from harness.copies import CopiesCase, at
from harness.env import wait_until


class JoinDirectoriesTest(CopiesCase):
    def restored_cluster(self, size):
        source = self.cluster(1, groups=2)
        self.lines(source, 1, "old")
        self.backup(source)
        cluster = self.restored(size=size, shards=2)
        self.lines(cluster, 1, "new")
        cluster.wait_until_founded()
        return cluster

    def start_with_join(self, node, other):
        node.options.pop("peer", None)
        node.options["join"] = other.address
        node.start()

    def assert_stays_out(self, cluster, node, other):
        self.start_with_join(node, other)
        wait_until(lambda: "founded with this data directory" in node.log(), "it says why it takes no part")
        self.assertRegex(self.sluice("status", *at(cluster)).stdout.decode(), f"{node.address} +takes no part")
        self.assertEqual(node.stop(), 0)
        self.assertFalse(Path(node.directory, "members").exists(), "the next start would take part")

    def test_a_founder_with_another_directory_takes_no_part(self):
        cluster = self.restored_cluster(3)
        lost = cluster.nodes[3]
        lost.kill()
        stranger = cluster.join()  # It has never met node 3, so it accepts any directory.
        shutil.rmtree(lost.directory)
        lost.start()  # The empty directory gets the old number.
        lost.kill()
        self.assert_stays_out(cluster, lost, stranger)

        shutil.rmtree(lost.directory)
        self.restore_node(lost)
        self.assert_stays_out(cluster, lost, stranger)

    def test_a_restored_directory_cannot_take_the_number_of_a_node_that_joined(self):
        cluster = self.restored_cluster(1)
        joined = cluster.join()
        joined.kill()
        shutil.rmtree(joined.directory)
        joined.options["node-id"] = joined.id
        self.restore_node(joined)
        options = [f"--{name}={joined.options[name]}" for name in ("cluster-id", "data-dir", "listen")]
        refused = self.sluice("serve", *options, "--join", cluster.nodes[1].address, check=1)
        self.assertIn(b"can only found a new cluster", refused.stderr)

    def test_a_founder_that_lost_the_file_returns_while_the_other_founders_are_down(self):
        cluster = self.restored_cluster(2)
        joined = cluster.join()
        self.sluice("member", "promote", joined.id, *at(cluster), check=0)
        cluster.wait_until_equal((0, 1))
        founder = cluster.nodes[1]
        founder.kill()
        cluster.nodes[2].kill()
        Path(founder.directory, "members").unlink()
        self.start_with_join(founder, joined)
        for group in 0, 1:
            self.lines(cluster, group, "two of three")
        wait_until(Path(founder.directory, "members").exists, "it stores the members")
