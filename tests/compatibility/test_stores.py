"""What released versions stored opens, whole, and goes on. The archives are in stores/."""

import itertools
import json
import os
import shutil
import unittest
from pathlib import Path

import golden  # first: it finds the harness
from harness.case import ProcessTest
from harness.env import BINARY, wait_until
from releases import COMMITS, HERE, LAST


def fields_of(printed, form):
    """Leaves out the times, which the releases did not print."""
    if form != "json":
        return printed
    rows = ({name: value for name, value in json.loads(line).items() if name not in ("time", "time_ms")}
            for line in printed.splitlines())
    return "".join(f"{json.dumps(row, sort_keys=True)}\n" for row in rows).encode()


class StoreTest(ProcessTest):
    def open_store(self, state):
        self.state = state
        founding = golden.founders(self.story["nodes"], self.story["groups"])
        self.store = golden.GoldenCluster(os.path.join(self.directory, state), self.story["nodes"], BINARY,
                                          founding if self.story["names_founders"] else None,
                                          self.story.get("cluster_id", golden.CLUSTER_ID))
        self.clusters.append(self.store)
        self.store.start()
        self.groups = self.story["printed"][state]
        self.store.wait_until_equal([int(group) for group in self.groups])

    def read(self, group, form, node=0):
        return self.sluice("read", "--cluster", ",".join(self.store.addresses()), "--group", group, "--format",
                           form, "--timeout-ms", 30_000, *(["--node", node] if node else []), check=0).stdout

    def expected(self, group, form):
        with open(golden.expected_path(self.directory, self.state, group, form), "rb") as file:
            return file.read()

    def assert_whole(self, appended=0):
        """Every node prints what the release printed, and so many lines behind it."""
        for group in self.groups:
            for form in golden.FORMATS:
                want = fields_of(self.expected(group, form), form)
                for node in [0] if form == "raw" else self.store.nodes:
                    got = fields_of(self.read(group, form, node), form)
                    self.assertEqual(got[:len(want)], want, f"group {group}, node {node}, {form}")
                    rest = got[len(want):].count(b"\n")
                    self.assertEqual(rest, appended, f"group {group}, node {node}, {form}")

    def assert_load_is_there(self):
        """The group to which somebody appended while the nodes were killed: a prefix of what was sent, with
        all that was acknowledged."""
        load = self.story.get("load")
        if self.state != "killed" or not load:
            return
        lines = self.read(load["group"], "json").decode().splitlines()
        texts = [json.loads(line)["data"] for line in lines]
        self.assertEqual(texts, [f"under load {i + 1:06d}" for i in range(len(texts))])
        self.assertGreaterEqual(len(texts), load["acknowledged"])
        self.assertLessEqual(len(texts), load["sent"])

    def assert_answers(self, requests):
        pipe = self.store.pipe()
        for request, due in requests:
            answer = pipe.ask({**request, "timeout_ms": 30_000})
            self.assertEqual({name: answer.get(name) for name in due}, due, f"{request}: {answer}")

    def assert_removed_nodes_stay_out(self):
        """The others refuse a node that was replaced, and it serves nobody."""
        removed = golden.GoldenCluster(os.path.join(self.directory, "removed"), self.story.get("removed", []), BINARY)
        self.clusters.append(removed)
        for node in removed.nodes.values():
            node.start()
            wait_until(lambda: "was removed from the cluster" in node.log(), f"node {node.id} is refused")
            self.sluice("read", "--cluster", node.address, "--timeout-ms", 1000, check=1)
            node.kill()

    def check_store(self, state):
        self.open_store(state)
        self.assert_whole()
        for node in self.store.nodes.values():
            self.assertEqual(os.stat(os.path.join(node.directory, "shard-0")).st_mode & 0o007, 0, "other users can read")
        self.assert_load_is_there()
        for group in self.story["deleted"]:
            done = self.sluice("read", "--cluster", self.store.addresses()[0], "--group", group, check=1)
            self.assert_one_clear_line(done.stderr)
        self.assert_removed_nodes_stay_out()
        # Producers are known: a retry lands once, and the next sequence follows.
        self.assert_answers(self.story["answers"][state])
        behind = sum(1 for _, due in self.story["answers"][state] if due.get("ok") and not due.get("duplicate"))
        self.assertGreater(behind, 0)
        for round_ in (1, 2):
            for group in self.groups:
                self.sluice("append", "--cluster", ",".join(self.store.addresses()), "--cluster-id",
                            self.store.name, "--group", group, "-", stdin=b"goes on\n", check=0)
            for node in self.store.nodes.values():
                self.assertEqual(node.stop(), 0, node.log())
                self.sluice("inspect", node.directory, check=0)
            self.store.start()
            self.store.wait_until_equal([int(group) for group in self.groups])
        for group in self.groups:
            self.assert_went_on(group)

    def assert_went_on(self, group):
        old, new, rest = self.read(group, "raw").partition(b"goes on\n")
        self.assertEqual(rest.count(b"goes on\n"), 1, f"group {group}")
        want = self.expected(group, "raw")
        if group in self.story["retained"]:  # its limit may have taken more from the beginning
            self.assertTrue(want.endswith(old) and old, f"group {group}")
        else:
            self.assertEqual(old[:len(want)], want, f"group {group}")

    def check_release(self, release):
        golden.unpack(release, self.directory)
        self.story = golden.load_description(self.directory)
        for state in self.story["printed"]:
            with self.subTest(state):
                self.check_store(state)
            self.store.close()

    def test_0_1_0(self):
        self.check_release("0.1.0")

    def test_0_1_1(self):
        self.check_release("0.1.1")

    def test_0_4_0(self):
        self.check_release("0.4.0")

    def test_0_5_0(self):
        self.check_release("0.5.0")


class IndexedStoreTest(ProcessTest):
    """The store of 0.2.0, which has summaries and digests. The README.txt in its archive describes it."""

    NODES = (1, 2, 4)
    GROUPS = (0, 1, 2, 3, 4, 6, 7, 8, 9)
    DELETED = 5
    FIRST_PORT = 21400

    def setUp(self):
        super().setUp()
        for number in (*self.NODES, 3):
            self.enterContext(golden.claim_port(self.FIRST_PORT + number))
        golden.unpack("0.2.0", self.directory)
        self.store = self.nodes_in("nodes", self.NODES)
        self.on = ("--cluster", ",".join(self.store.addresses()), "--timeout-ms", 30_000)

    def nodes_in(self, folder, numbers):
        self.clusters.append(golden.GoldenCluster(os.path.join(self.directory, folder), numbers, BINARY,
                                                  first_port=self.FIRST_PORT))
        return self.clusters[-1]

    def expected(self, name):
        return Path(self.directory, "expected", name).read_bytes()

    def read(self, group, form, node):
        return self.sluice("read", *self.on, "--group", group, "--format", form, "--level", "linearizable",
                           "--node", node, check=0).stdout

    def start(self):
        for node in self.store.nodes.values():
            self.sluice("inspect", node.directory, check=0)
        self.store.start().wait_until_equal(self.GROUPS)

    def stop(self):
        for node in self.store.nodes.values():
            self.assertEqual(node.stop(), 0, node.log())
            # A repair from the other nodes would hide that this one cannot read its own files.
            self.assertNotRegex(Path(node.log_path).read_text(), "damaged|other committed entries")

    def assert_producers_are_known(self):
        pipe = self.store.pipe()
        for retry in json.loads(self.expected("retries.json")):
            answer = pipe.ask({**retry["request"], "timeout_ms": 30_000})
            self.assertEqual((answer["ok"], answer.get("index")), (True, retry["index"]), answer)
        fenced = pipe.append("never", group=2, producer=21, epoch=1, sequence=15, timeout_ms=30_000)
        self.assertEqual(fenced.get("code"), "fenced", fenced)

    def check_store(self):
        self.start()
        self.assert_producers_are_known()  # before the reads, which show that the retries added nothing
        for group, form, node in itertools.product(self.GROUPS, golden.FORMATS, self.NODES):
            self.assertTrue(fields_of(self.read(group, form, node), form) == fields_of(self.expected(f"group{group}.{form}"), form),
                            f"group {group}, node {node}, {form}")
        self.assert_one_clear_line(self.sluice("read", *self.on, "--group", self.DELETED, check=1).stderr)
        members = json.loads(self.sluice("member", "list", *self.on, "--json", check=0).stdout)["members"]
        self.assertEqual({member["node_id"]: member["state"] for member in members},
                         {1: "voter", 2: "voter", 3: "removed", 4: "voter"})
        for group in self.GROUPS:
            self.sluice("append", *self.on, "--cluster-id", self.store.name, "--group", group, stdin=b"goes on\n",
                        check=0)
        self.stop()
        self.start()
        for group, node in zip(self.GROUPS, itertools.cycle(self.NODES)):
            got, want = self.read(group, "raw", node), self.expected(f"group{group}.raw") + b"goes on\n"
            if group == 4:  # its limit of bytes may have taken more from the beginning
                want = want[-max(len(got), 256 << 9):]
            self.assertTrue(got == want, f"group {group}, node {node}")

    def test_0_2_0_as_stored(self):
        self.check_store()
        removed = self.nodes_in("removed", [3]).start().nodes[3]
        wait_until(lambda: "was removed from the cluster" in removed.log(), "node 3 is refused")
        self.sluice("read", "--cluster", removed.address, "--timeout-ms", 1000, check=1)
        self.stop()

    def test_0_2_0_without_its_index(self):
        indexes = list(Path(self.directory).glob("nodes/n*/shard-*/index"))
        self.assertEqual(len(indexes), 4)
        for index in indexes:
            shutil.rmtree(index)
        self.check_store()
        self.stop()


class ListTest(unittest.TestCase):
    def test_each_release_has_a_store_and_the_last_one_has_the_rest(self):
        tests = "".join(file.read_text() for file in HERE.glob("test_*stores.py"))
        for name in COMMITS:
            self.assertTrue((HERE / f"stores/{name}.tar.xz").exists(), name)
            self.assertIn(f"def test_{name.replace('.', '_')}", tests)
        for folder in "command_lines", "config_keys", "programs":
            self.assertEqual({file.name[:len(LAST)] for file in (HERE / folder).iterdir()}, {LAST}, folder)


if __name__ == "__main__":
    unittest.main()
