"""A higher --batch-bytes-max beside nodes of 0.2.0, and the way back."""

from releases import TODAY, ReleaseCase  # first: it finds the harness

ON = ("--cluster-id", "demo", "--timeout-ms", 30_000)
APPEND = ("append", *ON, "--batch-bytes-max", "4MiB")
LINES = "".join(f"{number:099}\n" for number in range(20_000))


class BatchLimitTest(ReleaseCase):
    def test_a_node_with_a_higher_limit_leads_nodes_of_0_2_0_and_goes_back(self):
        old = self.release("0.2.0")
        cluster = self.cluster_of(old, segment_bytes=20 << 20, batch_bytes_max="64KiB")
        raised, behind, _ = cluster.nodes.values()
        raised.options["batch-bytes-max"] = "4MiB"
        self.change_program(cluster, raised, TODAY, [0])
        self.move_leaders(cluster, "--group", 0, "--to", raised.id)
        self.assertEqual(behind.stop(), 0)
        for program in old, TODAY:
            self.command(program, cluster, *APPEND, stdin=LINES)
            self.assertIn("too_large", self.command(program, cluster, *APPEND, stdin="x" * 70_000, status=1).stderr)
        behind.start()  # it gets 4 MB, in frames of its own limit
        cluster.wait_until_equal()

        raised.options["batch-bytes-max"] = "64KiB"
        self.change_program(cluster, raised, old, [0])
        self.assertEqual(self.command(old, cluster, "read", *ON).stdout, 2 * LINES)
