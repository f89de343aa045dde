"""Directories below the floor wait for a majority of their voters, and are then raised (engine/bootstrap/README.md)."""

import os
import shutil
import unittest
from pathlib import Path

import golden  # first: it finds the harness
import test_full_disk
import test_stores
from harness.case import ProcessTest
from harness.env import BINARY

WAY_OUT = "upgrade to 0.5.0 and run 'sluice upgrade', or stop all nodes first"


def files_of(node):
    return {path: path.is_file() and path.read_bytes() for path in Path(node.directory).rglob("*")}


def is_raised(node):
    floor = (1 << 23) - 1
    return all(int.from_bytes(Path(node.directory, name).read_bytes()[152:160], "little") & floor == floor
               for name in ("identity.a", "identity.b"))


class RaiseCase(ProcessTest):
    read = test_stores.StoreTest.read
    expected = test_stores.StoreTest.expected
    assert_whole = test_stores.StoreTest.assert_whole

    def unpack(self, release):
        """Returns the nodes, which do not run."""
        golden.unpack(release, self.directory)
        story = golden.load_description(self.directory)
        founding = golden.founders(story["nodes"], story["groups"]) if story["names_founders"] else None
        self.state, self.groups = "killed", story["printed"]["killed"]
        self.store = golden.GoldenCluster(os.path.join(self.directory, self.state), story["nodes"], BINARY, founding,
                                          story.get("cluster_id", golden.CLUSTER_ID))
        self.clusters.append(self.store)
        return list(self.store.nodes.values())

    def assert_waits(self, node, *client_options):
        before = files_of(node)
        node.spawn()
        node.wait_for_log(WAY_OUT)
        asked = self.sluice("status", "--cluster", node.address, "--timeout-ms", 1000, *client_options, check=1)
        self.assertIn(WAY_OUT, (asked.stdout + asked.stderr).decode())
        self.assertEqual(node.stop(), 0, node.log())
        self.assertTrue(files_of(node) == before, "the directory has changed")

    def start_together(self, *nodes):
        for node in nodes:
            node.spawn()
        for node in nodes:
            node.wait_until_ready()
            self.assertTrue(is_raised(node))


class RaiseTest(RaiseCase):
    def check_release(self, release):
        first, second, third = self.unpack(release)
        before = files_of(first)
        self.sluice("inspect", first.directory, check=0)
        self.assertIn(b"will be raised", self.sluice("doctor", "--data-dir", first.directory).stdout)
        self.assertTrue(files_of(first) == before, "a command has changed the directory")
        self.assert_waits(first)
        second.options["shards"] = 3
        self.start_together(first, second)
        self.assertEqual(second.stop(), 0)
        self.start_together(third)  # The only node that answers has no majority.
        second.start()
        self.store.wait_until_equal([int(group) for group in self.groups])
        self.assert_whole()

    def test_0_1_0_waits_for_a_majority(self):
        self.check_release("0.1.0")

    def test_0_4_0_waits_for_a_majority(self):
        self.check_release("0.4.0")

    def test_recover_asks_nobody_and_a_refused_salvage_changes_nothing(self):
        node = self.unpack("0.4.0")[0]
        options = ("--data-dir", node.directory, "--cluster-id", self.store.name, "--accept-data-loss")
        before = files_of(node)
        self.assertIn(b"not the only voter", self.sluice("salvage", *options, check=1).stderr)
        self.assertTrue(files_of(node) == before, "the directory has changed")
        self.sluice("recover", *options, check=0)
        self.assertTrue(is_raised(node))
        node.start()
        self.store.nodes = {node.id: node}
        self.assert_whole()

    def test_a_secure_cluster_asks_with_tls(self):
        golden.unpack("0.4.0-secure", self.directory)
        self.clusters.append(golden.GoldenCluster(self.directory, (1, 2), BINARY))
        first, second = self.clusters[-1].nodes.values()
        first.spawn()
        self.assertEqual(first.process.wait(), 1)
        self.assertIn("start this one with --tls-dir", first.log())
        for node in first, second:
            node.options["tls-dir"] = f"{self.directory}/tls/node-{node.id}"
        self.assert_waits(first, "--tls-dir", f"{self.directory}/tls/user-operator")
        first.spawn()
        self.start_together(second)
        first.wait_until_ready()
        self.assertTrue(is_raised(first))


class RaiseOnFullDiskTest(RaiseCase):
    mount = test_full_disk.FullDiskTest.mount
    unmount = test_full_disk.FullDiskTest.unmount

    @classmethod
    def setUpClass(cls):
        test_full_disk.FullDiskTest.setUpClass()  # enters a mount namespace

    def check_release(self, release):
        nodes = self.unpack(release)
        node, disk = nodes[0], os.path.join(self.directory, "disk")
        os.mkdir(disk)
        self.mount(self.store, [test_full_disk.mount_tmpfs], disk, 64 << 20)
        node.directory = node.options["data-dir"] = shutil.copytree(node.directory, disk + "/data")
        with open(disk + "/filler", "wb", buffering=0) as filler, self.assertRaises(OSError):
            while True:
                filler.write(bytes(4096))
        self.start_together(*nodes)
        node.kill()
        node.start()
        os.remove(disk + "/filler")
        self.store.wait_until_equal([int(group) for group in self.groups])
        self.assert_whole()

    def test_0_1_1(self):
        self.check_release("0.1.1")

    def test_0_4_0(self):
        self.check_release("0.4.0")


if __name__ == "__main__":
    unittest.main()
