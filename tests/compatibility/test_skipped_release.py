"""A rolling restart that skips a release stops at its first node, which can go back."""

from pathlib import Path

from releases import TODAY, ReleaseCase  # first: it finds the harness


def files_of(node):
    return {path: path.read_bytes() for path in Path(node.directory).rglob("*") if path.is_file()}


class SkippedReleaseTest(ReleaseCase):
    def test_a_node_beside_0_4_0_waits_with_its_directory_untouched(self):
        old = self.release("0.4.0")
        cluster = self.cluster_of(old)
        cluster._control = self.pipe_of(old, cluster, "--cluster-id", cluster.name)
        self.load_through(self.pipe_of(old, cluster, "--cluster-id", cluster.name), 0)
        self.wait_for_loads()
        node = cluster.nodes[1]
        self.assertEqual(node.stop(), 0)
        before, node.binary = files_of(node), TODAY
        node.spawn()
        node.wait_for_log("or stop all nodes first")
        self.wait_for_loads()
        node.stop()
        self.assertTrue(files_of(node) == before, "the directory has changed")
        node.binary = old
        node.start()
        cluster.nodes[2].kill()  # A majority needs node 1 now.
        self.wait_for_loads()
        cluster.nodes[2].start()
        self.check(cluster)
