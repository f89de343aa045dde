"""KIP-890, request by request: implicit additions, and an epoch for each transaction."""

import unittest

from harness.env import wait_until
from raw_client import OLD_EPOCH, OLD_FORMAT
from raw_transactions import (FENCED, ILLEGAL_GENERATION, UNSTABLE_OFFSETS, EndTxn, EpochRequests,
                              InitProducerId5, Requests, error_of, features_of, flexible_produce)
from transaction_case import A, B, TransactionCase

POLICY_VIOLATION, LAST_EPOCH = 44, 32766


class EpochCase(TransactionCase):
    def start(self, *arguments, **options):
        super().start(*arguments, **options)
        for node in self.listening():
            wait_until(lambda: self.ask_once(node, features_of), f"node {node.id} names its features", 60)

    def producer(self, *arguments, **options):
        old = super().producer(*arguments, **options)
        return EpochRequests(old.name, *old.life)

    def put(self, producer, place, value):
        """Returns the error."""
        request = producer.produce(place, value)
        return wait_until(lambda: (error := self.deliver(place, request).error) != 51 and [error], "the last one is complete")[0]

    def end(self, producer, commits=True):
        """Returns the producer in its next epoch."""
        _, error, *life = self.answer_to(producer.end(commits))
        self.assertEqual(error, 0)
        return EpochRequests(producer.name, *life)


class EpochsTest(EpochCase):
    def test_requests_add_implicitly_and_late_ones_stay_out_of_the_next_transaction(self):
        self.start(3)
        client = self.connect(self.nodes[1])
        supported, epoch, finalized = features_of(client)
        self.assertTrue(("transaction.version", 0, 2) in supported and ("transaction.version", 2, 2) in finalized and epoch >= 0)
        self.assertIn(("transaction.version", 1, 2), features_of(client, 3)[0])
        self.transfer("t", self.other_than(self.coordinator()), 1)

        first = self.producer()
        self.do(first.offset("g", A, 5))
        self.assertEqual([self.put(first, place, "kept") for place in (A, B)], [0, 0])
        self.assertEqual((self.fetch_offset("g", A)[0], self.visible(B)), (UNSTABLE_OFFSETS, {}))
        second = self.end(first)
        self.assertEqual((second.life, self.end(first).life), ((first.life[0], first.life[1] + 1),) * 2)
        self.assertEqual(self.put(second, A, "aborted"), 0)
        self.assertEqual([self.put(first, place, "late") for place in (A, B)], [OLD_EPOCH] * 2)
        self.assertEqual([error_of(self.answer_to(late)) for late in (first.end(True), first.offset("g", A, 9))], [FENCED, OLD_EPOCH])
        third = self.end(second, commits=False)
        self.assertEqual(error_of(self.answer_to(third.end(True))), FENCED)

        request = third.produce(B, "once")
        offset = wait_until(lambda: (result := self.deliver(B, request)).error == 0 and result, "it is stored").offset
        self.restart(self.leader(*B))
        self.assertEqual(self.deliver(B, request)[:2], (0, offset))
        self.end(third)
        self.assertEqual((self.settled(A), self.settled(B), self.stable_offset("g", A)), (["kept"], ["kept", "once"], 5))
        self.assertEqual(self.consume("t", "-p", 0), ["kept"])

    def test_flink_resumes_a_commit_in_either_version(self):
        self.start()
        for value, versions in ("a", (5, 3, 5)), ("b", (3, 3, 5, 5)):
            producer = self.producer(f"sink-{value}")
            self.assertEqual(self.put(producer, A, value), 0)
            for version in versions:
                self.restart(self.nodes[1])
                self.do(producer.end(True) if version == 5 else EndTxn(producer.name, *producer.life, True))
        self.assertEqual(self.settled(A), ["a", "b"])

    def test_a_producer_of_either_protocol_goes_on_after_a_time_out(self):
        def timed_out(name):
            producer = wait_until(lambda: self.put(fresh := self.producer(name, 2000), A, "slow") == 0 and fresh, "a write in time")
            self.assertEqual(self.settled(A), [])
            return producer

        self.start()
        slow = timed_out("new")
        self.assertEqual(self.put(slow, B, "late"), OLD_EPOCH)
        self.assertEqual([error_of(self.answer_to(request)) for request in (slow.offset("g", A, 1), slow.end(True))],
                         [ILLEGAL_GENERATION, FENCED], "Streams survives only these codes")
        self.do(self.end(slow, commits=False).add(B))

        slow = Requests("old", *timed_out("old").life)
        self.assertEqual(error_of(self.answer_to(slow.end(True))), FENCED)
        self.do(slow.end(False))
        _, error, *life = self.answer_to(InitProducerId5("old", 2000, *slow.life))
        self.assertEqual((error, life), (0, [slow.life[0], slow.life[1] + 1]))
        self.do(Requests("old", *life).add(B))

    def test_an_implicit_addition_has_the_checks_of_an_explicit_one(self):
        self.start(before=lambda: self.nodes[1].options.update(fsync="never"))
        self.tool("topic", "create", "old", "--topic-format=old")
        self.create_topic("durable", flush_messages=1)
        self.leader("old")
        wait_until(lambda: "(fsync always)" in self.tool("topic", "describe", "durable"), "the topic is durable")
        producer = self.producer()
        self.assertEqual([self.put(producer, (topic, 0), "x") for topic in ("t", "old")], [POLICY_VIOLATION, OLD_FORMAT])
        place = ("durable", 0)
        batch = producer.batch(place, "kept")
        self.assertEqual(self.deliver(place, flexible_produce(11, "p", {place: batch})).error, OLD_EPOCH)
        wait_until(lambda: self.deliver(place, flexible_produce(12, "p", {place: batch})).error == 0, "it is stored")
        self.end(producer)
        self.assertEqual((self.settled(place), self.settled(A)), (["kept"], []))


class EpochsLongTest(EpochCase):
    def test_the_last_epoch_ends_with_a_new_producer_id(self):
        self.start()
        producer, links = self.producer(), [self.connect(self.nodes[1]) for _ in range(127)]
        for link in links:  # A connection has one request at a time, but the commands of all share their commits.
            link.send(*[InitProducerId5("p", 600_000, -1, -1)] * ((LAST_EPOCH - producer.life[1]) // len(links)))
        answers = [link.receive() for link in links for _ in range(len(link.waiting))]
        last = EpochRequests("p", *max(answer[2:] for answer in answers))
        while last.life[0] == producer.life[0] and last.life[1] < LAST_EPOCH:  # A request has failed, or one was repeated.
            last = self.producer()
        self.assertEqual(last.life, (producer.life[0], LAST_EPOCH))
        self.assertEqual(self.put(last, A, "last"), 0)
        following = self.end(last)
        self.assertTrue(following.life[0] > last.life[0] and following.life[1] == 0, following.life)
        self.assertEqual(self.end(last).life, following.life)
        self.assertEqual((self.put(following, A, "next"), self.put(last, A, "late")), (0, OLD_EPOCH))
        self.end(following)
        self.assertEqual(self.settled(A), ["last", "next"])


if __name__ == "__main__":
    unittest.main()
