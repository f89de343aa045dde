"""Versions and digests of a state machine beside 0.2.0, which has neither."""

import json

import sluice
from releases import TODAY, ReleaseCase, wait_until

ON = ("--cluster-id", "demo", "--timeout-ms", 30_000)


class Versions(sluice.StateMachine):
    """Replies with the active version. Its digest is `digest`."""

    def __init__(self, digest):
        self.active, self.digest = 0, digest

    def apply(self, entry):
        return str(self.active)

    def freeze(self):
        return "-"

    def restore(self, snapshot, position):
        pass

    def snapshot_digest(self):
        return self.digest

    def on_active_version(self, version):
        self.active = version


class MachineVersionsTest(ReleaseCase):
    def test_a_version_waits_for_the_upgrade_of_0_2_0(self):
        old = self.release("0.2.0")
        cluster = self.cluster_of(old)
        self.command(old, cluster, "upgrade", *ON)
        *hosts, plain = cluster.nodes.values()
        self.enterContext(self.assertLogs("sluice", "ERROR"))

        def embed(host):
            self.assertEqual(host.stop(), 0)
            node = self.enterContext(sluice.Node(host.directory, cluster_name="demo", listen=host.address, pin=False,
                                                 segment_bytes=8 << 20, election_timeout_ms=300, heartbeat_ms=30))
            return node, node.replicate(0, Versions(f"of node {host.id}"), version=2, keep_bytes=1, timeout=60)

        def work_as(version):
            index = replicas[0].propose("x").index
            self.assertEqual([replica.propose("x").data for replica in replicas], [version] * 2)
            replicas[0].snapshot()
            wait_until(lambda: cluster.group_status(0).get(plain.id, {}).get("first_index", 0) > index,
                       "the node without a replica has trimmed its log")

        nodes, replicas = map(list, zip(*map(embed, hosts)))
        self.move_leaders(cluster, "--group", 0, "--to", plain.id)
        work_as(b"0")
        wait_until(lambda: replicas[0].status().differs_index or not replicas[0].snapshot(), "digests are compared",
                   pause_s=0.3)
        self.assertEqual(json.loads(self.command(old, cluster, "status", "--json", *ON).stdout)[0]["reachable"], True)

        # Each node has today's program, and one goes back.
        self.change_program(cluster, plain, TODAY, [0])
        work_as(b"0")
        nodes[1].close()
        hosts[1].start()
        self.wait_until_caught_up(cluster, hosts[1], 0)
        nodes[1], replicas[1] = embed(hosts[1])
        work_as(b"0")

        self.assertIn("machine_versions", self.command(TODAY, cluster, "upgrade", *ON).stdout)
        wait_until(lambda: replicas[0].status().active_version == 2, "the version is active", 60)
        work_as(b"2")
