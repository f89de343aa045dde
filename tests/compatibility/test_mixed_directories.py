"""A node with several data directories can go back to 0.4.0, which follows the links in the first one."""

from releases import TODAY, ReleaseCase  # first: it finds the harness

from harness.disks import add_directories, streams_by_directory  # isort: skip

GROUPS = range(4)


class DirectoriesTest(ReleaseCase):
    def test_a_node_of_0_4_0_gets_a_second_disk_and_goes_back(self):
        old = self.release("0.4.0")
        cluster = self.cluster_of(old, size=1, shards=2, groups=len(GROUPS))
        node = cluster.nodes[1]
        extra = add_directories(node, 1)
        # The release writes its new streams into the first directory. The next start of today spreads them.
        for step, (program, shards, streams) in enumerate(((TODAY, 2, [[0], [1]]), (old, 2, [[0], [1]]), (old, 3, None),
                                                           (TODAY, 3, [[2, 4], [3]]))):
            pipe = cluster.pipe()
            for group in GROUPS:
                self.append_ok(pipe, f"step {step}, group {group}", group, timeout_ms=30_000)
            self.assertEqual(node.stop(), 0)
            node.binary = program
            node.options |= {"shards": shards, "extra-data-dir": extra if program == TODAY else []}
            node.start()
            node.options["extra-data-dir"] = extra
            if streams:
                self.assertEqual(streams_by_directory(node), streams)
            self.check(cluster, GROUPS)
