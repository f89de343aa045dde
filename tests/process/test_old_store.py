"""What an earlier version left on disk still opens."""

import json
import os
import tarfile
import unittest

from harness.case import ProcessTest
from harness.env import wait_until
from make_store import OPTIONS, PRODUCERS, SEQUENCES, STORY

STORE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "data", "store-0.1.tar.xz")


class OldStoreTest(ProcessTest):
    def setUp(self):
        super().setUp()
        self.nodes = self.cluster(start=False, **OPTIONS)
        with tarfile.open(STORE) as archive:
            archive.extractall(self.nodes.directory)
        with open(os.path.join(self.nodes.directory, STORY)) as file:
            self.story = json.load(file)
        self.last_epoch = 0

    def assert_all_is_there(self):
        """Every entry at its index on every node; what came later stands behind it."""
        committed = self.nodes.wait_until_equal((0, 1))
        for group, log in enumerate(self.story["logs"]):
            self.assertGreater(len(log), SEQUENCES)
            for node in self.nodes.nodes:
                entries = self.nodes.read_all(node, group, log[0]["index"], committed[group])
                self.assertEqual(entries[:len(log)], log, f"node {node} group {group}")

    def assert_retries_are_known(self, pipe):
        """Each gets the answer that the old nodes gave, and is called a duplicate."""
        for request, before in self.story["retries"]:
            answer = pipe.ask({**request, "timeout_ms": 15_000})
            self.assertEqual({name: answer.get(name) for name in before}, before, request)
            self.assertEqual(answer.get("duplicate", False), before["ok"], request)

    def append_next(self, pipe, sequence):
        for group in (0, 1):
            for producer in PRODUCERS:
                answer = pipe.append(f"new {sequence}", group=group, producer=producer,
                                     sequence=sequence, timeout_ms=15_000)
                self.assertTrue(answer["ok"], answer)
                self.assertGreater(answer["index"], self.story["logs"][group][-1]["index"])

    def begin_epoch(self, pipe):
        """Each time the next one, since nobody knows of one without an answer."""
        self.last_epoch += 1
        return pipe.ask({"op": "epoch", "producer": 7, "epoch": self.last_epoch,
                         "timeout_ms": 15_000})

    def test_s105_a_store_of_version_0_1_opens_and_goes_on(self):
        self.nodes.start()
        pipe = self.nodes.pipe()
        self.assert_all_is_there()
        self.assert_retries_are_known(pipe)
        self.append_next(pipe, SEQUENCES + 1)
        wait_until(lambda: self.begin_epoch(pipe)["ok"], "the cluster takes version 2")
        for node in self.nodes.nodes.values():
            self.assertEqual(node.stop(), 0)
        for node in self.nodes.nodes.values():
            node.start()
        self.assert_all_is_there()
        self.append_next(pipe, SEQUENCES + 2)


if __name__ == "__main__":
    unittest.main()
