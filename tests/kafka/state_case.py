"""Requests about topics, offsets and producers, for the tests of the replicated state."""

import itertools
import json
import urllib.request

from kafka.protocol.api import Request, Response
from kafka.protocol.commit import GroupCoordinatorRequest, OffsetCommitRequest, OffsetFetchRequest
from kafka.protocol.types import Array, Boolean, Int8, Int16, Int32, Int64, Schema, String

from harness.env import seconds, wait_until
from kafka_case import KafkaCase
from raw_client import MAY_BE_STORED, NOT_LEADER, batch

TEXT = String("utf-8")
PRODUCERS = itertools.count(1)


def api(key, request, response):
    """Version 0 of a request that kafka-python 2.0 lacks."""
    numbers = {"API_KEY": key, "API_VERSION": 0}
    answer = type("Answer", (Response,), {**numbers, "SCHEMA": Schema(("throttle", Int32), *response)})
    return type("Question", (Request,), {**numbers, "RESPONSE_TYPE": answer, "SCHEMA": Schema(*request)})


def by_partition(*fields):
    return "topics", Array(("name", TEXT), ("partitions", Array(("index", Int32), *fields)))


DeleteRecords = api(21, [by_partition(("offset", Int64)), ("timeout", Int32)],
                    [by_partition(("start", Int64), ("error", Int16))])
InitProducerId = api(22, [("transaction", TEXT), ("timeout", Int32)], [("error", Int16), ("id", Int64), ("epoch", Int16)])
IncrementalAlterConfigs = api(
    44, [("resources", Array(("type", Int8), ("name", TEXT), ("configs", Array(("name", TEXT), ("how", Int8), ("value", TEXT))))),
         ("validate_only", Boolean)],
    [("results", Array(("error", Int16), ("message", TEXT), ("type", Int8), ("name", TEXT)))])


class StateCase(KafkaCase):
    def ask(self, request, node=None):
        return wait_until(lambda: self.ask_once(node or self.listening()[0], lambda client: client.ask(request)), "an answer")

    def change(self, *arguments, check=0):
        return self.tool(*arguments, "--cluster-id", self.kafka.name, check=check)

    def failure(self, *arguments, status=1):
        done = self.sluice(*arguments, "--cluster", self.nodes[1].address, "--cluster-id", self.kafka.name, check=status)
        return self.assert_one_clear_line(done.stderr)

    def topic(self, name):
        return json.loads(self.tool("topic", "describe", name, "--json"))

    def groups(self):
        """{number: what `sluice group list` says of its retention}"""
        return {int(row.split()[0]): row.split(None, 5)[5].split("  ")[0] for row in self.tool("group", "list").splitlines()[1:]}

    def state_group(self):
        return json.loads(self.tool("topic", "list", "--json"))["state_group"]

    def produce(self, topic, values, partition=0, idempotent=False):
        """Returns the offset of the first record. An idempotent batch outlasts a change of leader, and follows a gap."""
        producer = (next(PRODUCERS), 0, 0) if idempotent else ()
        data = batch([str(value).encode() for value in values], *producer)
        again = (NOT_LEADER, MAY_BE_STORED) if idempotent else (NOT_LEADER,)

        def attempt():
            # Leaders also move without a fault: after a restart, to the listener that is ready first.
            leader = self.leader(topic, partition)
            result = self.ask_once(leader, lambda client: client.produce(topic, data, partition=partition))
            return None if result.error in again else result

        result = wait_until(attempt, f"the leader of {topic}/{partition} stays", 60)
        self.assertEqual(result.error, 0)
        return result.offset

    def restore(self, store, name, *options, start=True):
        self.kafka.close()
        node = self.kafka_cluster(1, start=False, name=name).nodes[1]
        own = [f"--{key}={node.options[key]}" for key in ("cluster-id", "node-id", "data-dir", "shards", "segment-bytes")]
        self.sluice("restore", store, *own, *options, check=0)
        if start:
            node.start()
            self.wait_for_brokers(node, 1)
        return node

    def coordinator(self):
        def find():
            node = self.nodes.get(self.ask(GroupCoordinatorRequest[0]("any")).coordinator_id)
            serves = node in self.listening() and self.ask(OffsetFetchRequest[2]("any", []), node).error_code == 0
            return node if serves else None

        return wait_until(find, "a coordinator answers", 60)

    def ask_coordinator(self, request, error_of):
        def attempt():
            answer = self.ask(request, self.coordinator())
            return None if error_of(answer) in (14, 15, 16) else answer

        return wait_until(attempt, "the coordinator stays", 60)

    def commit(self, group, topic, offset, partition=0):
        request = OffsetCommitRequest[2](group, -1, "", -1, [(topic, [(partition, offset, "")])])
        self.assertEqual(self.ask_coordinator(request, lambda answer: answer.topics[0][1][0][1]).topics[0][1][0][1], 0)

    def committed(self, group):
        """{(topic, partition): offset}"""
        answer = self.ask_coordinator(OffsetFetchRequest[2](group, None), lambda answer: answer.error_code)
        return {(topic, row[0]): row[1] for topic, rows in answer.topics for row in rows}

    def producer_id(self):
        answer = self.ask(InitProducerId(None, 1000))
        self.assertEqual((answer.error, answer.epoch), (0, 0))
        return answer.id

    def page(self, node, path):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://{node.options['metrics']}{path}", timeout=seconds(10)) as answer:
            return answer.read().decode()
