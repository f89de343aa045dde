"""The base of the tests that run clients beside faults, and then check the history."""

import contextlib
import math
import struct
import time

from kafka.protocol.commit import GroupCoordinatorRequest, OffsetFetchRequest

from checker import Bound, Checker, History
from client_process import INSTALLED, Consumer, Producer
from harness.env import wait_until
from kafka_case import KafkaCase
from raw_client import EARLIEST, LATEST, NOT_LEADER, OUT_OF_RANGE, RawClient, records


def epochs_in(batches):
    """Yields each offset of these record batches, with its producer's id and epoch."""
    at = 0
    while at < len(batches):
        base, size, *life, count = struct.unpack_from(">qi31xqh4xi", batches, at)
        yield from ((offset, tuple(life)) for offset in range(base, base + count))
        at += 12 + size


class HistoryCase(KafkaCase):
    may_give_up = False  # Producers may report records as failed.

    def setUp(self):
        super().setUp()
        self.seen = History()
        self.places = []
        self.writers, self.members = [], []  # the clients that run
        self.started = 0

    def installed(self, path):
        if not (INSTALLED / path).exists():
            self.skipTest("needs tools/install-deps kafka")
        return INSTALLED / path

    def add_topic(self, name, partitions, topic_format=None, **configs):
        """Without `topic_format`, the cluster chooses."""
        if topic_format:
            self.create_in_format(name, partitions, topic_format, **configs)
        self.create_topic(name, partitions, **configs)
        self.places += [(name, partition) for partition in range(partitions)]

    def create_in_format(self, name, partitions, topic_format, **configs):
        settings = [word for key, value in configs.items() for word in ("--set", f"{key.replace('_', '.')}={value}")]
        self.tool("topic", "create", name, "--partitions", partitions, "--topic-format", topic_format, "--timeout-ms", 60_000,
                  *settings)
        if topic_format == "new":
            self.seen.gapless.add(name)

    @property
    def topics(self):
        return sorted({topic for topic, _ in self.places})

    @property
    def all_brokers(self):
        return ",".join(f"127.0.0.1:{node.kafka_port}" for node in self.nodes.values())

    def start_client(self, kind, command, settings, **options):
        self.started += 1
        client = kind(f"{kind.__name__}{self.started}", command, self.seen, self.directory, settings, **options)
        (self.writers if isinstance(client, Producer) else self.members).append(client)
        self.addCleanup(lambda: self.reports.append(client.report()))
        self.addCleanup(client.kill)
        return client

    def start_producer(self, program, settings, idempotent):
        return self.start_client(Producer, [*program, "produce", self.all_brokers], settings, idempotent=idempotent)

    def start_consumer(self, program, settings, group):
        return self.start_client(Consumer, [*program, "consume", self.all_brokers, group, *self.topics], settings, group=group)

    def load_until(self, condition, what):
        """The producers get records until condition() is true."""
        def step():
            for client in self.writers + self.members:
                client.assert_running()
            for producer in self.writers:
                producer.send(self.random.choice(self.topics), self.random.randint(1, 4))
            return condition()

        return wait_until(step, what, 60, pause_s=0.03)

    def load_until_all_is_served(self):
        """Each partition takes a new record, and each consumer group gets one from it."""
        old_sends, position, new = len(self.seen.sends), len(self.seen.reads), set()
        missing = {(member.group, place) for member in self.members for place in self.places}

        def served():
            nonlocal position, old_sends
            new.update(send.value for send in self.seen.sends[old_sends:])
            reads, old_sends = self.seen.reads[position:], len(self.seen.sends)
            position += len(reads)
            missing.difference_update((read.group, read.place) for read in reads if read.value in new)
            return not missing

        try:
            self.load_until(served, "new records reach the groups")
        except AssertionError as error:
            raise AssertionError(f"{error}; missing: {sorted(missing)}") from None

    def try_node(self, node, question, timeout_s=1.0):
        """question(client) on a new connection. None if the node is down or too slow."""
        with contextlib.suppress(OSError), contextlib.closing(RawClient(node.kafka_port, timeout_s)) as client:
            return question(client)
        return None

    def coordinator_named_by(self, node):
        answer = self.try_node(node, lambda client: client.ask(GroupCoordinatorRequest[0]("any")))
        return answer and self.nodes.get(answer.coordinator_id)

    def find_coordinator(self):
        return wait_until(lambda: self.coordinator_named_by(self.random.choice(self.listening())), "a coordinator", 60)

    def offsets_of(self, node, group):
        """{place: committed offset}, or None if the node does not answer for the group."""
        answer = self.try_node(node, lambda client: client.ask(OffsetFetchRequest[2](group, None)))
        if answer is None or answer.error_code:
            return None
        return {(topic, row[0]): row[1] for topic, rows in answer.topics for row in rows}

    def note_bounds(self, client, place):
        """(start, end), or None if the node does not lead the partition."""
        bounds = []
        for which, noted in (EARLIEST, self.seen.starts), (LATEST, self.seen.ends):
            asked = time.monotonic()
            error, _, offset = client.find(place[0], which, place[1])
            if error:
                return None
            noted.append(Bound(asked, time.monotonic(), place, offset))
            bounds.append(offset)
        return bounds

    def read_log(self, place):
        def attempt(client):
            if not (bounds := self.note_bounds(client, place)):
                return None
            (offset, end), log = bounds, {}
            while offset < end:
                answer = client.fetch(place[0], offset, place[1])
                if answer.error in (NOT_LEADER, OUT_OF_RANGE):  # The leader or the start has moved.
                    return None
                self.assertEqual(answer.error, 0)
                got = {at: value.decode() for at, value in records(answer) if at >= offset}
                self.assertTrue(got, f"{place} ends at {end}, but has no record from {offset} on")
                log.update(got)
                self.seen.epochs.update(((place, at), life) for at, life in epochs_in(answer.bytes))
                offset = max(got) + 1
            return [log]

        return wait_until(lambda: self.try_node(self.leader(*place), attempt, 30), f"{place} is read", 60)[0]

    def check_history(self):
        """Ends the producers, lets the groups read to the end, ends the consumers, and applies the rules."""
        seen = self.seen
        for producer in self.writers:
            producer.finish()
            if producer.failed:
                self.assertTrue(self.may_give_up, f"{producer.name}: {producer.failed[:3]}")
                seen.gave_up.add(producer.name)
            self.assertEqual(len(producer.acked) + len(producer.failed), len(producer.sent), producer.name)
        seen.logs = {place: self.read_log(place) for place in self.places}
        last = {(member.group, place, max(log)) for member in self.members for place, log in seen.logs.items()
                if log and place[0] not in seen.retention_s}
        with contextlib.suppress(AssertionError):  # The checker says what is missing.
            wait_until(lambda: last <= {(read.group, read.place, read.offset) for read in seen.reads[:]}, "the end", 60, 0.1)
        seen.logs_read = time.monotonic()
        self.before_the_consumers_end()
        for member in self.members:
            member.ask_to_end()
        for member in self.members:
            member.finish()
        mistakes = Checker(seen).mistakes()
        self.assertFalse(mistakes, {rule: (len(found), found[:5]) for rule, found in mistakes.items()})
        print(f"{len(seen.acks)} acks, {len(seen.reads)} reads, {len(seen.trims)} trims, {len(seen.ends)} ends,",
              f"{sum(commit.acked < math.inf for commit in seen.commits)} of {len(seen.commits)} commits acknowledged")

    def note_final_offsets(self, group):
        """For before_the_consumers_end(). The checker says what is missing."""
        def has_all():
            offsets = self.seen.final_offsets[group] = self.offsets_of(self.find_coordinator(), group) or {}
            return all(offsets.get(place, -1) > max(log) for place, log in self.seen.logs.items() if log)

        with contextlib.suppress(AssertionError):
            wait_until(has_all, "the group commits the ends", 60, 0.1)

    def before_the_consumers_end(self):
        pass
