"""The base of the tests that lead transactions request by request. Its steps outlast a change of leader."""

from harness.env import wait_until
from raw_client import MAY_BE_STORED, NOT_LEADER, produced
from raw_transactions import (CONCURRENT, UNSTABLE_OFFSETS, InitProducerId, OffsetFetch, Requests, error_of, is_stable,
                              read_committed)
from state_case import StateCase

A, B = ("t", 0), ("t", 1)
NO_COORDINATOR = (14, 15, 16)
NOT_ENOUGH_REPLICAS = 19


class TransactionCase(StateCase):
    command = "kafka"
    silent = None  # a node that is paused or cut off

    def start(self, size=1, before=lambda: None):
        cluster = self.kafka_cluster(size, start=False, no_spread_leaders=None, shards=2)
        before()
        cluster.start()
        for node in self.nodes.values():
            self.wait_for_brokers(node, size)
            self.wait_until_ready(node)
        self.tool("topic", "create", "t", "--partitions=2", "--topic-format=new", "--timeout-ms=60000")
        self.create_topic("t", 2)

    def listening(self):
        return [node for node in super().listening() if node is not self.silent]

    def answer_to(self, request):
        """The coordinator's answer, on a new connection."""
        def attempt():
            answer = self.ask(request, self.coordinator())
            return error_of(answer) not in (*NO_COORDINATOR, CONCURRENT) and answer

        return wait_until(attempt, "the coordinator decides", 60)

    def do(self, *requests):
        for request in requests:
            self.assertEqual(error_of(self.answer_to(request)), 0, f"request {request.API_KEY}")

    def producer(self, name="p", timeout_ms=600_000):
        _, error, *life = self.answer_to(InitProducerId(name, timeout_ms))
        self.assertEqual(error, 0)
        return Requests(name, *life)

    def deliver(self, place, request):
        """Returns a Produced."""
        def attempt():
            result = produced(self.ask(request, self.leader(*place)))
            self.assertTrue(result.error == 0 or result.offset == -1, result)
            return result.error not in (NOT_LEADER, MAY_BE_STORED, NOT_ENOUGH_REPLICAS) and result

        return wait_until(attempt, f"the leader of {place} decides", 60)

    def write(self, producer, place, value):
        """Returns the offset."""
        self.do(producer.add(place))
        result = self.deliver(place, producer.produce(place, value))
        self.assertEqual(result.error, 0)
        return result.offset

    def transact(self, producer, value, commits=True):
        for place in A, B:
            self.write(producer, place, value)
        self.do(producer.end(commits))

    def visible(self, place, **options):
        """{offset: value}"""
        def attempt():
            found = self.ask_once(self.leader(*place), lambda client: read_committed(client, place, **options))
            return found is not None and [found]

        return wait_until(attempt, f"{place} is read", 60)[0]

    def settled(self, place):
        """The values, as soon as no transaction is open there."""
        wait_until(lambda: self.ask_once(self.leader(*place), lambda client: is_stable(client, place)), f"{place} is stable", 60)
        return list(self.visible(place).values())

    def assert_both_have(self, *values):
        self.assertEqual([self.settled(A), self.settled(B)], [list(values)] * 2)

    def fetch_offset(self, group, place):
        """(error, offset), for a consumer that wants a stable one."""
        answer = self.ask_coordinator(OffsetFetch(group, [(place[0], [place[1]])], True), lambda answer: answer[2])
        return error_of(answer), answer[1][0][1][0][1]

    def stable_offset(self, group, place):
        wait_until(lambda: self.fetch_offset(group, place)[0] != UNSTABLE_OFFSETS, "the offset is stable", 60)
        return self.fetch_offset(group, place)[1]

    def other_than(self, node):
        return self.random.choice([other for other in self.listening() if other is not node])

    def restart(self, *nodes):
        for node in nodes:
            node.kill()
        for node in nodes:
            node.start()
