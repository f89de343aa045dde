"""KIP-890: the epochs of a producer share one epoch of the log, and each batch is still stored once."""

import unittest

from flexible import flexible
from harness.env import wait_until
from raw_client import OLD_EPOCH, OUT_OF_ORDER
from raw_transactions import CONCURRENT, EpochRequests, Requests
from test_transaction_epochs import EpochCase
from transaction_case import A, B

DescribeProducers = flexible(61, 0, ([("text", ["i"])],), ("i", [("text", [("i", "h", "text", [tuple("qiiqiq")])])]))


class SequencesTest(EpochCase):
    def store(self, request, place=A):
        """Returns the offset."""
        result = wait_until(lambda: (result := self.deliver(place, request)).error != CONCURRENT and result, "the last one is complete")
        self.assertEqual(result.error, 0)
        return result.offset

    def commit_each(self, producer, *values):
        for value in values:
            self.store(producer.produce(A, value))
            producer = self.end(producer)
        return producer

    def status(self, place=A):
        """Of the only node."""
        return self.kafka.group_status(self.group_of(*place))[1]

    def trim(self, place):
        """Drops all that the log has. DeleteRecords would do that only later."""
        end = self.status(place)["commit_index"]
        self.tool("trim", "--force", "--group", self.group_of(*place), "--first", end + 1)
        wait_until(lambda: self.status(place)["first_index"] > end, "the log is trimmed", 60)

    def test_a_transaction_adds_only_its_record_and_its_marker(self):
        self.start()
        producer = self.commit_each(self.producer(), "first")
        for _ in range(2):
            count = len(self.settled(A))
            before = self.status()["commit_index"]
            producer = self.commit_each(producer, *map(str, range(20)))
            self.assertEqual(len(self.settled(A)), count + 20)
            self.assertEqual(self.status()["commit_index"] - before, 2 * 20)
            self.restart(self.nodes[1])

    def test_a_new_leader_stores_a_retry_once(self):
        self.start(3)
        old = self.producer()
        producer = self.commit_each(old, "a", "b")
        sent = []
        for value in "c", "d":
            request = producer.produce(A, value)
            sent.append((request, self.store(request)))
            self.restart(self.leader(*A))
            self.assertEqual([self.store(request) for request, _ in sent], [offset for _, offset in sent])

        def described():
            self.store(sent[0][0])
            _, error, _, rows = self.ask(DescribeProducers([("t", [0])]), self.leader(*A))[1][0][1][0]
            return error == 0 and [row[:3] for row in rows if row[2] != -1]

        self.assertEqual(wait_until(described, "the leader lists the producer", 60), [(*producer.life, 1)])
        ahead = EpochRequests(producer.name, *producer.life)
        ahead.sequences[A] = 3
        gap = ahead.produce(A, "gap")
        self.assertEqual((self.deliver(A, gap).error, self.put(old, A, "late")), (OUT_OF_ORDER, OLD_EPOCH))
        producer = self.end(producer)
        self.restart(self.leader(*A))
        self.commit_each(producer, "e")
        self.assertEqual(self.settled(A), list("abcde"))

    def test_a_producer_changes_between_the_protocols(self):
        self.start()
        same_epoch = self.commit_each(self.producer(), "a", "b")
        self.store(same_epoch.produce(A, "c"))
        old = Requests(same_epoch.name, *same_epoch.life)
        request = old.produce(A, "c")
        self.restart(self.nodes[1])
        self.store(request)
        self.do(old.end(True))
        self.write(old, A, "d")
        self.do(old.end(True))

        old = Requests("p", *self.producer().life)
        self.write(old, A, "e")
        self.do(old.end(True))
        self.assertEqual(self.settled(A), list("abcde"))
        self.trim(A)
        self.restart(self.nodes[1])
        self.write(old, A, "f")
        self.do(old.end(True))
        self.commit_each(self.producer(), "g", "h")
        wait_until(lambda: list(self.visible(A, offset=10).values()) == list("fgh"), "the rest is committed", 60)

    def test_a_trim_costs_only_the_transaction_whose_batch_a_new_leader_cannot_read(self):
        self.start()
        producer = self.producer()
        for value in "a", "b":
            self.assertEqual([self.put(producer, place, value) for place in (A, B)], [0, 0])
            producer = self.end(producer)
        self.assert_both_have("a", "b")
        request = producer.produce(A, "trimmed")
        self.assertEqual(self.store(request), 4)
        for place in A, B:
            self.trim(place)
        self.assertEqual(self.deliver(A, request).error, 0)

        self.restart(self.nodes[1])
        self.assertEqual(self.store(producer.produce(B, "aborted"), B), 4)
        self.assertEqual(self.deliver(A, request).error, OLD_EPOCH)
        producer = self.end(producer, commits=False)
        self.assertEqual(self.store(producer.produce(A, "next")), 6)
        self.end(producer)
        wait_until(lambda: self.visible(A, offset=5) == {6: "next"}, "the next one is committed", 60)


if __name__ == "__main__":
    unittest.main()
