"""Writers that replace each other, land behind what they name, and append many records at once."""

import unittest

from harness.case import ProcessTest
from harness.env import wait_until

ID = 7


class WriterTest(ProcessTest):
    def setUp(self):
        super().setUp()
        self.nodes = self.cluster()
        self.pipe = self.nodes.pipe()

    def begin(self, pipe, epoch, **fields):
        """Begins an epoch. A new cluster takes none before all its members have met."""
        def answer():
            said = pipe.ask({"op": "epoch", "producer": ID, "epoch": epoch, **fields})
            return None if said.get("code") == "version_inactive" else said
        return wait_until(answer, "all members are known to speak version 2")

    def begin_ok(self, pipe, epoch, **fields):
        answer = self.begin(pipe, epoch, **fields)
        if answer.get("error") == "unknown":  # the leader has changed, and the client sends no epoch twice
            answer = self.begin(pipe, epoch, **fields)
            if (answer.get("code"), answer.get("epoch")) == ("fenced", epoch):  # by the first try: nobody else begins it
                return
        self.assertTrue(answer["ok"], answer)

    def write(self, epoch, sequence, pipe=None, **fields):
        return self.append(pipe or self.pipe, f"epoch {epoch} sequence {sequence}", producer=ID,
                           epoch=epoch, sequence=sequence, **fields)

    def write_ok(self, epoch, sequence, pipe=None, **fields):
        answer = self.write(epoch, sequence, pipe, **fields)
        self.assertTrue(answer["ok"], answer)
        return answer

    def end(self, **fields):
        answer = self.pipe.ask({"op": "end", "producer": ID, "with_epochs": True, **fields})
        self.assertTrue(answer["ok"], answer)
        del answer["id"]
        return answer

    def restart_all(self):
        for node in self.nodes.nodes.values():
            node.kill()
        for node in self.nodes.nodes.values():
            node.start()

    def assert_fenced(self, answer, newest):
        self.assertEqual((answer["ok"], answer.get("error"), answer.get("code"), answer.get("epoch")),
                         (False, "refused", "fenced", newest), answer)

    def test_a_writer_that_was_replaced_is_fenced(self):
        self.begin_ok(self.pipe, 1, fence=True)
        for sequence in range(3):
            self.write_ok(1, sequence)
        successor = self.nodes.pipe()
        self.begin_ok(successor, 2, fence=True)
        self.assert_fenced(self.write(1, 3), 2)
        self.write_ok(2, 0, successor)
        self.assert_fenced(self.write(1, 4), 2)
        self.assert_fenced(self.begin(self.pipe, 2), 2)
        self.write_ok(2, 1, successor)
        self.check(self.nodes)

    def test_s93_a_conflict_names_where_the_data_ends(self):
        self.begin_ok(self.pipe, 1)
        self.write_ok(1, 0, if_last={"index": 0, "term": 0})
        self.write_ok(1, 1, if_last="mine")
        stranger = self.append_ok(self.pipe, "a stranger's")
        for condition in ("mine", {"index": 0, "term": 0}):
            answer = self.write(1, 2, if_last=condition)
            self.assertEqual((answer["ok"], answer.get("error"), answer.get("code")),
                             (False, "refused", "conflict"), answer)
            self.assertEqual((answer["last_index"], answer["last_term"]),
                             (stranger["index"], stranger["term"]), answer)
        place = {"index": stranger["index"], "term": stranger["term"]}
        answer = self.pipe.append("behind it", producer=ID, epoch=1, sequence=2, if_last=place)
        self.assertTrue(answer["ok"], answer)
        self.assertGreater(answer["index"], stranger["index"])

    def test_an_atomic_batch_is_one_entry_with_many_indexes(self):
        self.begin_ok(self.pipe, 1)
        batch = self.write_ok(1, 0, records=10, codec="zstd")
        self.assertEqual(self.end()["next_sequence"], 10)
        behind = self.write_ok(1, 10)
        self.assertGreaterEqual(behind["index"], batch["index"] + 10)
        self.assertEqual(self.write_ok(1, 0, records=10, codec="zstd")["index"], batch["index"])
        answer = self.pipe.read(**{"from": batch["index"] + 4}, count=1, level="linearizable")
        self.assertEqual(answer["entries"], [{
            "index": batch["index"], "term": batch["term"], "records": 10, "codec": "zstd",
            "data": "epoch 1 sequence 0"}])
        self.check(self.nodes)

    def test_the_standing_of_writers_survives_a_restart_of_all_nodes(self):
        self.begin_ok(self.pipe, 4)
        self.write_ok(4, 0)
        self.begin_ok(self.pipe, 5, first=20, fence=True)
        self.write_ok(5, 20)
        last = self.write_ok(5, 21, records=3)
        before = self.end()
        self.assertEqual(before, {
            "ok": True, "commit_index": before["commit_index"], "last_index": last["index"] + 2,
            "last_term": last["term"], "epoch": 5, "fence": True, "next_sequence": 24,
            "producer_index": last["index"] + 2})
        self.restart_all()
        after = self.end(timeout_ms=15_000)
        self.assertGreater(after.pop("commit_index"), before.pop("commit_index"))
        self.assertEqual(after, before)
        self.assert_fenced(self.write(4, 1), 5)
        self.assertEqual(self.write_ok(5, 21, records=3)["index"], last["index"])
        self.write_ok(5, 24, if_last="mine")
        self.check(self.nodes)


if __name__ == "__main__":
    unittest.main()
