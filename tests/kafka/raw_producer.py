"""A transactional producer of either protocol that finds its leaders, and repeats its requests as Java's client does. No
client that the tests can install speaks KIP-890. As a program, it is a `source` of transaction_workers.py with that protocol."""

import itertools
import json
import os
import random
import sys
import time

from kafka.protocol.commit import GroupCoordinatorRequest

from raw_client import MAY_BE_STORED, NOT_LEADER, UNKNOWN_TOPIC, RawClient
from raw_transactions import (CONCURRENT, FENCED, AddPartitionsToTxn, EpochRequests, InitProducerId, Requests, error_of,
                              flexible_produce)

PASSING = (UNKNOWN_TOPIC, NOT_LEADER, MAY_BE_STORED, 14, 15, 16, 19, CONCURRENT)
GAVE_UP = 75  # as in transaction_workers.py


class Refused(Exception):
    pass


class RawProducer:
    def __init__(self, ports, name, ends_epochs, timeout_ms=60_000, patience_s=30):
        self.ports, self.ends_epochs, self.patience_s = ports, ends_epochs, patience_s
        self.links, self.leaders = {}, {}  # by port; by place, and under None the coordinator's port
        self.added = set()
        life = self.decide(InitProducerId(name, timeout_ms))[2:]
        self.requests = (EpochRequests if ends_epochs else Requests)(name, *life)

    def link(self, port):
        if port not in self.links:
            self.links[port] = RawClient(port, self.patience_s)
        return self.links[port]

    def start_over(self):
        for link in self.links.values():
            link.close()
        self.links, self.leaders = {}, {}
        time.sleep(0.05)

    def port_of(self, place):
        if place not in self.leaders:
            link = self.link(random.choice(self.ports))
            if place is None:
                found = link.ask(GroupCoordinatorRequest[0]("any"))
                port = not found.error_code and found.port
            else:
                found = link.metadata([place[0]])
                leader = next((row[2] for row in found.topics[0][3] if row[1] == place[1]), -1)
                port = next((row[2] for row in found.brokers if row[0] == leader), None)
            if not port:
                raise ConnectionError("there is no leader")
            self.leaders[place] = port
        return self.leaders[place]

    def decide(self, request):
        """The coordinator's answer."""
        while True:
            try:
                answer = self.link(self.port_of(None)).ask(request)
                if error_of(answer) == 0:
                    return answer
                if error_of(answer) not in PASSING:
                    raise Refused(error_of(answer))
            except OSError:
                pass
            self.start_over()

    def write(self, batches):
        """`batches` is {place: bytes}, from self.requests. Returns {place: offset}. All leaders work at the same time."""
        if not self.ends_epochs and (new := set(batches) - self.added):
            self.decide(AddPartitionsToTxn(self.requests.name, *self.requests.life, [(topic, [number]) for topic, number in new]))
            self.added |= new
        offsets = {}
        while True:
            try:
                self.send({place: data for place, data in batches.items() if place not in offsets}, offsets)
            except OSError:
                pass
            if len(offsets) == len(batches):
                return offsets
            self.start_over()

    def send(self, batches, offsets):
        by_port = {}
        for place, data in batches.items():
            by_port.setdefault(self.port_of(place), {})[place] = data
        for port, own in by_port.items():
            self.link(port).send(flexible_produce(12 if self.ends_epochs else 11, self.requests.name, own))
        for topic, rows in [one for port in by_port for one in self.link(port).receive().topics]:
            for partition, error, offset, *_ in rows:
                if error == 0:
                    offsets[topic, partition] = offset
                elif error not in PASSING:
                    raise Refused(error)

    def end(self, commits):
        answer = self.decide(self.requests.end(commits))
        self.added = set()
        if self.ends_epochs:
            self.requests = EpochRequests(self.requests.name, *answer[2:])


def say(*words):
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


def transact(producer, identity, names):
    """Returns True if it has committed."""
    for partitions in (0, 1), (random.randrange(2),):
        written = {("in", number): next(names) for number in partitions}
        for (topic, number), name in written.items():
            say("write", name, topic, number, f"{identity}-{number}", 0, "-")
        try:
            offsets = producer.write({place: producer.requests.batch(place, name, f"{identity}-{place[1]}", [("name", name.encode())])
                                      for place, name in written.items()})
        except Refused:  # The transaction has timed out.
            return False
        for place, offset in offsets.items():
            if offset >= 0:
                say("ack", *place, offset, written[place])
    time.sleep(random.uniform(0, 0.05))
    if random.random() < 0.25:
        return False
    say("commit", time.monotonic())
    try:
        producer.end(True)
    except Refused as refusal:
        if refusal.args != (FENCED,):  # After a time-out, the abort succeeds.
            raise
        return False
    return True


def main(_role, bootstrap, identity):
    """No fault of the tests may end a producer of this protocol. But an InitProducerId that it or its predecessor has left
    on a paused node can arrive after the answered one, and fences its first transaction."""
    timeout_ms = json.loads(os.environ["SETTINGS"])["producer"]["transaction.timeout.ms"]
    ports = [int(address.rpartition(":")[2]) for address in bootstrap.split(",")]
    producer = RawProducer(ports, identity, ends_epochs=True, timeout_ms=timeout_ms, patience_s=2)
    names = map(f"{identity}.{time.monotonic_ns() // 10**6}.{{}}".format, itertools.count())
    for number in itertools.count():
        say("begin")
        try:
            if transact(producer, identity, names):
                say("committed")
            else:
                producer.end(False)
                say("aborted")
        except Refused as refusal:
            if number == 0 and refusal.args == (FENCED,):
                sys.exit(GAVE_UP)
            raise
        time.sleep(0.2)


if __name__ == "__main__":
    main(*sys.argv[1:])
