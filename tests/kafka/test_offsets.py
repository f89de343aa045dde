"""`sluice kafka`, and the offsets without gaps of its topics."""

import json
import os
import shutil
from pathlib import Path

import raw_client as raw
from harness.damage import SMALL, find, overwrite
from harness.env import free_port, wait_until
from harness.node import STEADY
from raw_client import EARLIEST, LATEST, batch, fetch_request, fetched, records
from state_case import StateCase


class OffsetsCase(StateCase):
    command = "kafka"

    def numbered(self, topic="t"):
        """[(offset, value)], as kcat gets them."""
        return [(int(offset), value) for offset, value in map(str.split, self.consume(topic, "-f", "%o %s\n"))]

    def printed(self, *options):
        lines = self.tool("read", "--topic", "t", "--format", "json", *options).splitlines()
        return [(record["offset"], record["value"]) for record in map(json.loads, lines)]

    def format_of_new_topic(self, name, *options):
        self.change("topic", "create", name, *options)
        return self.topic(name)["format"]

    def restart(self, node, command=None):
        self.assertEqual(node.stop(), 0)
        node.command = command or node.command
        node.start()
        wait_until(lambda: self.ask_once(node, lambda client: client.metadata([]).brokers), "the listener serves", 60)


class OffsetsTest(OffsetsCase):
    def test_offsets_count_the_records_for_clients_and_commands_through_trims_and_a_restore(self):
        node = self.kafka_cluster(1, start=False).nodes[1]
        del node.options["kafka-no-auto-create"]
        node.start()
        self.wait_for_brokers(node, 1)
        wait_until(lambda: self.connect(node).metadata(["t"], create=True).topics[0][0] == 0, "a client creates the topic")
        self.assertEqual([self.produce("t", [number], idempotent=True) for number in range(10)], list(range(10)))
        self.assertIn("it has the new format", self.tool("topic", "describe", "t"))
        self.change("topic", "configure", "t", "--set", "retention.ms=-1")
        group, client = self.group_of("t"), self.connect(node)
        self.assertTrue(self.kafka.pipe().append("10", group=group)["ok"])
        last = batch([b"11", b"12", b"13"], 99, 0, 0, times=[2000, 2001, 2002])
        self.assertEqual([client.produce("t", last).offset for _ in range(2)], [11, 11], "the second is a retry")
        everything = [(number, str(number)) for number in range(14)]
        self.assertEqual((self.numbered(), self.printed(), self.printed("--offset", 12)), (everything, everything, everything[12:]))
        self.assertIn("beyond the end of the partition, 14", self.failure("read", "--topic", "t", "--offset", 15))
        self.assertEqual((client.fetch("t", 15).error, client.offset("t", 1001)), (raw.OUT_OF_RANGE, 10))

        def place():
            return [json.loads(self.tool("consumer", "describe", "g", "--json"))["logs"][0][key]
                    for key in ("state", "offset", "end", "lag_entries")]

        self.commit("g", "t", 3)
        self.assertEqual(place(), ["ok", 3, 14, 11])
        for how, offset in (("--to", "end"), 14), (("--since", "1d"), 0), (("--to", 7), 7), (("--to", 0), 0):
            self.change("consumer", "seek", "g", *how)
            self.assertEqual(self.committed("g"), {("t", 0): offset})
        self.assertIn("from 0 to 14, not 15", self.failure("consumer", "seek", "g", "--to", 15))

        self.change("topic", "trim", "t", "--before", 6)
        self.assertEqual(self.tool("read", "--group", group, "--format", "json").count("\n"), 6, "the log has only 6 to 13")
        self.assertEqual(place(), ["trimmed", 0, 14, 8])
        self.assertIn("starts at 6", self.failure("read", "--topic", "t", "--offset", 5))
        self.commit("g", "t", 8)
        self.restart(node)
        store = os.path.join(self.directory, "backup")
        self.tool("backup", store)
        for name in None, "restored":
            if name:
                self.restore(store, name)
            client = self.connect(self.leader("t"))
            self.assertEqual((client.offset("t", EARLIEST), client.offset("t", LATEST), client.offset("t", 0)), (6, 14, 6))
            self.assertEqual((self.numbered(), self.printed()), (everything[6:], everything[6:]))
            described = self.topic("t")
            self.assertEqual([described["partitions"][0][key] for key in ("start_offset", "end_offset")], [6, 14])
            self.assertEqual(described["consumer_groups"][0]["lag"], 6)
            self.assertEqual(client.fetch("t", 5)[:3], (raw.OUT_OF_RANGE, 14, 6))
        self.assertEqual(self.produce("t", [14], idempotent=True), 14)

    def test_long_polls_on_all_shards_get_the_offsets(self):
        node = self.kafka_cluster(1).nodes[1]
        self.create_topic("t", 2)
        readers = [self.connect(node) for _ in range(4)]
        for offset in range(5):
            for reader in readers:
                reader.send(fetch_request("t", {0: offset, 1: 0}, wait_ms=600_000))
            self.produce("t", [offset], idempotent=True)
            for reader in readers:
                self.assertEqual(records(fetched(reader.receive())[0]), [(offset, b"%d" % offset)])

    def test_salvage_lowers_no_offset_and_consumers_pass_its_gaps(self):
        node = self.kafka_cluster(1, shards=1, tail_bytes=1 << 20, **SMALL).nodes[1]
        self.create_topic("t")
        self.create_topic("other")
        values = [f"record-{number}-of-t" for number in range(5)]
        for value in values:
            self.produce("t", [value])
        self.commit("g", "t", 5)
        self.change("topic", "configure", "t", "--set", "retention.ms=-1")  # an entry without data follows the last record
        for _ in range(40):  # so the damage is not at the end of the files
            self.produce("other", ["x" * 30_000])
        self.assertEqual(node.stop(), 0)
        for lost in 1, 4:
            segment, at = find(node, batch([values[lost].encode()])[16:])
            overwrite(segment, at - 16 - 96, bytes(96))  # the header of the log's batch
        shutil.rmtree(Path(node.directory, "shard-0/index"))
        self.sluice("salvage", "--accept-data-loss", "--cluster-id", self.kafka.name, "--data-dir", node.directory,
                    "--segment-bytes", SMALL["segment_bytes"], "--batch-bytes-max", SMALL["batch_bytes_max"], check=0)
        node.start()
        kept = [(number, values[number]) for number in (0, 2, 3)]
        self.assertEqual(self.connect(self.leader("t")).offset("t", LATEST), 5)
        self.assertEqual((self.numbered(), self.printed(), self.committed("g")), (kept, kept, {("t", 0): 5}))
        self.assertEqual(self.produce("t", ["later"]), 5)
        self.assertEqual(self.numbered(), [*kept, (5, "later")])


class SwitchLongTest(OffsetsCase):
    def test_new_topics_get_the_new_format_and_a_topic_keeps_the_old_one(self):
        self.kafka_cluster(1, command="serve", shards=1)
        self.assertEqual((self.format_of_new_topic("new"), self.format_of_new_topic("old", "--topic-format", "old")), ("new", "old"))
        self.change("topic", "grow", "old", "--partitions", 2)
        self.assertEqual(self.produce("new", "a", idempotent=True), 0)
        self.assertGreater(self.produce("old", "a", partition=1, idempotent=True), 0)

    def test_a_node_that_replaces_another_after_a_trim_continues_the_offsets(self):
        self.kafka_cluster(shards=1, no_spread_leaders=None, **STEADY)
        self.create_topic("t")
        for number, node in enumerate([*self.nodes.values()] * 2):
            self.transfer("t", node)
            self.assertEqual(self.produce("t", [number], idempotent=True), number)
        group = self.group_of("t")
        self.kafka.wait_until_equal((group,))
        self.change("topic", "trim", "t", "--before", 4)
        wait_until(lambda: all(one["first_index"] > 8 for one in self.kafka.group_status(group).values()), "all have trimmed")
        port = free_port()
        new = self.kafka.join(command="kafka", kafka=f"127.0.0.1:{port}")
        new.kafka_port = port
        self.change("member", "replace", 3, "--by", new.id)
        self.kafka.forget(3)
        self.wait_for_brokers(new, 3)
        self.transfer("t", new)
        self.assertEqual(self.produce("t", [6], idempotent=True), 6)
        self.assertEqual(self.numbered(), [(number, str(number)) for number in (4, 5, 6)])
