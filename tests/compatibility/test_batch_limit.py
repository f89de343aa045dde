"""A higher --batch-bytes-max beside nodes of 0.2.0, and the way back. A lower one under running clients."""

import subprocess

from releases import TODAY, ReleaseCase, die_with_parent, seconds, wait_until  # first: it finds the harness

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

    def test_running_clients_of_0_2_0_survive_a_lower_limit(self):
        self.lower_the_limit_under(self.release("0.2.0"))

    def test_running_clients_of_0_3_0_survive_a_lower_limit(self):
        self.lower_the_limit_under(self.release("0.3.0"))

    def lower_the_limit_under(self, old):
        cluster = self.cluster_of(TODAY, size=1, groups=2)
        clients = [self.enterContext(subprocess.Popen(
            [program, "append", *map(str, ON), "--cluster", *cluster.addresses(), "--group", str(group)], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, preexec_fn=die_with_parent))
            for group, program in enumerate((old, TODAY))]

        def read(group):
            return self.command(TODAY, cluster, "read", *ON, "--group", group).stdout
        for group, client in enumerate(clients):
            print("early", file=client.stdin, flush=True)
            wait_until(lambda: read(group), "the client has heard the limit")
        cluster.join(**{"batch-bytes-max": "8KiB"})
        cluster.nodes[1].wait_for_log("8192")
        for group, client in enumerate(clients):
            said = client.communicate(LINES, timeout=seconds(60))[0]
            self.assertEqual(client.returncode, 0, said)
            self.assertTrue(read(group) == "early\n" + LINES)
        cluster.wait_until_equal((0, 1))
