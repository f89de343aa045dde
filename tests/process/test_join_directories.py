"""Which data directories may take the place of a node."""

import re
import shutil
from pathlib import Path

from harness.copies import CopiesCase, at
from harness.env import seconds, wait_until


class JoinDirectoriesTest(CopiesCase):
    def restored_cluster(self, size):
        source = self.cluster(1, groups=2)
        self.lines(source, 1, "old")
        self.backup(source)
        cluster = self.restored(size=size, shards=2)
        self.lines(cluster, 1, "new")
        cluster.wait_until_founded()
        return cluster

    def refusal_of(self, node, *more):
        options = [f"--{name}={value}" for name, value in node.options.items()
                   if name in ("cluster-id", "data-dir", "listen", "tls-dir")]
        return self.sluice("serve", *options, *more, check=1).stderr.decode()

    def assert_cannot_join(self, node, other):
        for _ in range(2):
            self.assertIn(f"cannot join one as node {node.id}", self.refusal_of(node, "--join", other.address))

    def test_another_directory_cannot_join_under_the_number_of_a_lost_node(self):
        cluster = self.restored_cluster(3)
        founder, joined = cluster.nodes[3], cluster.join()
        founder.kill()
        joined.kill()
        stranger = cluster.join()  # It has met neither of them, so it would accept any directory.
        del joined.options["join"]
        joined.options.update({"node-id": joined.id, "peer": [*founder.options["peer"], f"{joined.id}={joined.address}"]})
        for lost in founder, joined:
            shutil.rmtree(lost.directory)
            lost.start()  # The empty directory gets the old number.
            lost.kill()
            self.assert_cannot_join(lost, stranger)

            shutil.rmtree(lost.directory)
            self.restore_node(lost)
            self.assertTrue(Path(lost.directory, "unfounded").is_dir(), "version 0.3.0 heeds only this mark")
            self.assert_cannot_join(lost, stranger)

    def test_a_sole_founder_that_founds_its_cluster_again_stays_down(self):
        cluster = self.cluster(1)
        founder, joined = cluster.nodes[1], cluster.join()
        self.sluice("member", "promote", joined.id, *at(cluster), check=0)
        founder.kill()
        joined.kill()
        shutil.rmtree(founder.directory)
        founder.start()
        joined.start()
        self.assertEqual(founder.process.wait(seconds(30)), 1)
        self.assertIn("knew this node with another data directory", founder.log())
        joined.kill()
        self.assertIn("a cluster that existed already", self.refusal_of(founder, "--node-id=1", f"--peer=1={founder.address}"))
        founder.options["cluster-identity"] = re.search(r"--cluster-identity (\w+)", founder.log())[1]
        founder.start()
        shutil.rmtree(joined.directory)
        joined.start()
        self.sluice("member", "promote", joined.id, *at(cluster), check=0)

    def test_a_leftover_node_does_not_bar_several_founders(self):
        cluster = self.cluster(2)
        cluster.wait_until_founded()
        founders, leftover = list(cluster.nodes.values()), cluster.join()
        self.sluice("member", "promote", leftover.id, *at(cluster), check=0)
        for node in cluster.nodes.values():
            node.kill()
        for node in founders:
            shutil.rmtree(node.directory)
            node.start()
        wait_until(lambda: all(Path(node.directory, "members").exists() for node in founders), "the new cluster begins")
        leftover.start()
        self.assertEqual([node.process.wait(seconds(30)) for node in founders], [1, 1])
        leftover.kill()
        for node in founders:
            node.start()

    def test_a_founder_that_lost_the_file_returns_while_the_other_founders_are_down(self):
        cluster = self.restored_cluster(2)
        joined = cluster.join()
        self.sluice("member", "promote", joined.id, *at(cluster), check=0)
        cluster.wait_until_equal((0, 1))
        founder = cluster.nodes[1]
        wait_until(lambda: not Path(founder.directory, "unfounded").exists(), "it has stored its members")
        founder.kill()
        cluster.nodes[2].kill()
        Path(founder.directory, "members").unlink()
        del founder.options["peer"]
        founder.options["join"] = joined.address
        founder.start()
        for group in 0, 1:
            self.lines(cluster, group, "two of three")
        wait_until(Path(founder.directory, "members").exists, "it stores the members")
