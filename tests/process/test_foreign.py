"""A client that was written from wire/README.md alone (tests/wire/foreign) works with real nodes."""

import os
import sys
import threading
import unittest

from harness.case import ProcessTest
from harness.env import seconds, wait_until

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "..", "wire"))
from foreign.client import WRONG_CLUSTER, Client, Connection, Refused  # noqa: E402
from foreign.encodings import cluster_id, decode_batches, encode_batch  # noqa: E402

GROUP = 1  # on the second of two shards
PRODUCER = 7
TRIMMED = 40
CLOSED = "closed"
CHUNK = 300  # entries of one call: several batches in flight


class Writer(threading.Thread):
    """Appends numbered entries until it is stopped."""

    def __init__(self, client, history):
        super().__init__(daemon=True)
        self._client, self._history = client, history
        self.placed = []  # (index, term, bytes)
        self.error = None
        self.stopping = False

    def run(self):
        try:
            while not self.stopping:
                self._append_chunk()
        except Exception as error:  # shown by the main thread
            self.error = error

    def _append_chunk(self):
        first = len(self.placed) + 1
        texts = [f"entry-{number}" for number in range(first, first + CHUNK)]
        noted = [self._history.submit(GROUP, text, PRODUCER, first + i)
                 for i, text in enumerate(texts)]
        places = self._client.append(GROUP, PRODUCER, first, [text.encode() for text in texts])
        for append, (index, term) in zip(noted, places):
            self._history.answer(append, {"ok": True, "index": index, "term": term})
        self.placed += [(*place, text.encode()) for place, text in zip(places, texts)]

    def wait_for_more(self, count=2 * CHUNK):
        goal = len(self.placed) + count
        wait_until(lambda: self.error or len(self.placed) >= goal, f"{goal} entries are committed",
                   60)
        if self.error:
            raise self.error

    def finish(self):
        self.stopping = True
        self.join(seconds(60))
        if self.error or self.is_alive():
            raise self.error or AssertionError("an append does not end")
        return self.placed


class ForeignClientTest(ProcessTest):
    def client(self, cluster, name="demo", version=2):
        client = Client(cluster.addresses(), name, patience_s=seconds(30), version=version)
        self.addCleanup(client.close)
        return client

    def test_each_entry_lands_once_and_in_order_though_leaders_are_killed(self):
        cluster = self.cluster(shards=2, groups=3)
        writer = Writer(self.client(cluster), self.history)
        writer.start()
        for _ in range(3):
            writer.wait_for_more()
            leader = cluster.wait_for_leader(GROUP)
            cluster.nodes[leader].kill()
            writer.wait_for_more()
            cluster.nodes[leader].start()
        placed = writer.finish()
        reader = self.client(cluster)
        for node in cluster.nodes.values():  # one of them was restarted a moment ago
            self.assertEqual(list(reader.read(GROUP, until=placed[-1][0], address=node.address)),
                             placed)
        self.check(cluster, [GROUP])

    def test_what_a_restarted_node_shows(self):
        """It knows nothing to be committed until it hears from a leader; then all that was there."""
        cluster = self.cluster(shards=2, groups=3)
        client = self.client(cluster)
        places = client.append(GROUP, PRODUCER, 1, [b"one", b"", b"three"])
        cluster.wait_until_equal(range(3))  # or node 1 may not take part yet
        for node in cluster.nodes.values():
            node.kill()
        cluster.nodes[1].start()  # without a majority
        address = cluster.nodes[1].address
        status = client.status(address)
        self.assertEqual(sorted(status), [0, 1, 2])
        self.assertEqual((status[GROUP]["commit_index"], status[GROUP]["leader_id"]), (0, 0))
        self.assertEqual(list(client.read(GROUP, address=address)), [])
        cluster.nodes[2].start()
        entries = list(client.read(GROUP, until=places[-1][0], address=address))
        self.assertEqual(entries, [(*places[0], b"one"), (*places[1], b""), (*places[2], b"three")])

    def test_trimmed_entries_are_refused_and_the_others_stay(self):
        cluster = self.cluster(shards=2, groups=3)
        client = self.client(cluster)
        places = client.append(GROUP, PRODUCER, 1, [b"%d" % number for number in range(1, 65)])
        first = client.trim(GROUP, places[40][0])
        self.assertGreater(first, places[0][0])
        self.assertLessEqual(first, places[40][0])
        with self.assertRaises(Refused) as refused:
            next(client.read(GROUP, places[0][0]))
        self.assertEqual(refused.exception.code, TRIMMED)
        kept = list(client.read(GROUP, first, until=places[-1][0]))
        self.assertEqual(kept[-1], (*places[-1], b"64"))
        self.assertEqual(client.append(GROUP, PRODUCER, 64, [b"64"]), [places[-1]],
                         "a retry of what is there")

    def answer_to(self, cluster, group, batch, named_group=None):
        """The code with which a node answers this batch on a connection of its own, or CLOSED."""
        connection = Connection(cluster.nodes[1].address, 0, "demo")
        item = {"request_id": 1, "group": group if named_group is None else named_group,
                "batch_bytes": len(batch)}
        try:
            connection.send("ClientAppend", {"items": [item]}, batch)
            return connection.receive("ClientAppendReply")[0]["results"][0]["code"]
        except ConnectionError:
            return CLOSED
        finally:
            connection.close()

    def test_what_the_page_says_of_broken_rules(self):
        cluster = self.cluster(size=1, shards=2, groups=4)
        client = self.client(cluster)
        client.append(0, PRODUCER, 5, [b"5", b"6"])  # a new producer begins where it likes
        demo, last = cluster_id("demo"), 2**64 - 1
        for what, expected, answer in (
                ("an entry before the first", 7, (0, encode_batch(demo, 0, [b"4"], PRODUCER, 4))),
                ("a gap", 6, (0, encode_batch(demo, 0, [b"8"], PRODUCER, 8))),
                ("the last sequence", CLOSED, (0, encode_batch(demo, 0, [b"x"], 8, last))),
                ("the one before it", 0, (0, encode_batch(demo, 0, [b"x"], 8, last - 1))),
                ("no sequence", 9, (0, encode_batch(demo, 0, [b"x"], 9, 0))),
                ("another cluster", 8, (0, encode_batch(demo + 1, 0, [b"x"]))),
                ("another group than its item", 9, (0, encode_batch(demo, 0, [b"x"]), 2)),
                ("a group of the other shard", 2, (1, encode_batch(demo, 1, [b"x"]))),
                ("too large", 1, (0, encode_batch(demo, 0, [bytes(1 << 20)]))),
                ("a flipped bit", CLOSED, (0, encode_batch(demo, 0, [b"x"])[:-8] + b"y" * 8)),
                ("no batch", CLOSED, (0, b""))):
            with self.subTest(what):
                self.assertEqual(self.answer_to(cluster, *answer), expected)

    def test_a_read_that_waits_is_overtaken(self):
        cluster = self.cluster(size=1)
        client = self.client(cluster)
        (index, _), = client.append(0, PRODUCER, 1, [b"one"])
        connection = Connection(cluster.nodes[1].address, 0, "demo")
        self.addCleanup(connection.close)
        for request_id, wait_ms in ((1, 60_000), (2, 0)):
            connection.send("ClientRead", {"request_id": request_id, "from_index": index + 1,
                                           "wait_ms": wait_ms})
        self.assertEqual(connection.receive("ClientReadReply")[0]["request_id"], 2)
        client.append(0, PRODUCER, 2, [b"two"])
        reply, _ = connection.receive("ClientReadReply")
        self.assertEqual((reply["request_id"], reply["commit_index"]), (1, index + 1))

    def test_a_client_of_version_1_appends_reads_and_trims(self):
        cluster = self.cluster(size=1)
        old = self.client(cluster, version=1)
        old.append(0, PRODUCER, 1, [b"one"])
        self.sluice("group", "create", "--cluster", cluster.nodes[1].address, "--cluster-id", "demo", check=0)
        (index, _), = old.append(0, PRODUCER, 2, [b"two"])
        for version in 1, 2:  # Group 0 has the catalogue in batches of version 2.
            self.assertEqual([entry[2] for entry in self.client(cluster, version=version).read(0)], [b"one", b"two"])
            connection = Connection(cluster.nodes[1].address, 0, "demo", version=version)
            self.addCleanup(connection.close)
            batches = decode_batches(connection.ask("ClientRead", from_index=1)[1])
            self.assertEqual(max(batch.version for batch in batches), version)
        self.assertEqual(old.trim(0, index), index)

    def test_another_cluster_refuses_it(self):
        cluster = self.cluster()
        with self.assertRaises(Refused) as refused:
            self.client(cluster, "other").append(0, PRODUCER, 1, [b"not mine"])
        self.assertEqual(refused.exception.code, WRONG_CLUSTER)
        self.check(cluster)


if __name__ == "__main__":
    unittest.main()
