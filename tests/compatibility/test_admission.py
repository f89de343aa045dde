"""Nodes without the file `admission` run beside nodes that have it."""

from pathlib import Path

from releases import TODAY, ReleaseCase, wait_until

from harness.volumes import admission, roll_back, take_copy, wait_until_copy_is_old


class AdmissionTest(ReleaseCase):
    def upgrade_roll_back_and_go_back(self, release: str) -> None:
        old = self.release(release)
        cluster = self.cluster_of(old)
        nodes = list(cluster.nodes.values())

        def restart(node, program: str) -> None:
            node.stop()
            node.binary = program
            node.start()
            self.append_ok(pipe, f"after start {node.starts} of node {node.id}", timeout_ms=30_000)
            cluster.wait_until_equal()
        pipe = self.pipe_of(old, cluster, "--cluster-id", cluster.name)
        self.append_ok(pipe, "first", timeout_ms=30_000)
        cluster.wait_until_equal()
        for program in TODAY, old, TODAY:
            for node in nodes[1:]:
                restart(node, program)
        for node in nodes:
            self.assertNotIn("old copy", Path(node.log_path).read_text())

        # Node 2 is the witness, and node 1 of the release names its terms.
        take_copy(nodes[2])
        nodes[2].start()
        self.append_ok(pipe, "not in the copy", timeout_ms=30_000)
        wait_until_copy_is_old(nodes[2], [nodes[1]])
        roll_back(nodes[2])
        nodes[2].start()
        nodes[2].wait_for_log("is an old copy")
        nodes[2].wait_for_log("it votes again")
        restart(nodes[0], TODAY)
        wait_until(lambda: admission(nodes[1].directory)[1].keys() == {1, 3}, "node 2 witnesses both")
        self.command(TODAY, cluster, "status", "--identity")
        self.check(cluster)

    def test_beside_0_2_0(self) -> None:
        self.upgrade_roll_back_and_go_back("0.2.0")

    def test_beside_0_3_0(self) -> None:
        self.upgrade_roll_back_and_go_back("0.3.0")
