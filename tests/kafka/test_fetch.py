"""Fetch and ListOffsets: long polls, limits, the ends of a log with gaps, and times."""

import select
import struct
import time

import raw_client as raw
from harness.env import wait_until
from harness.node import STEADY
from kafka_case import KafkaCase
from raw_client import EARLIEST, LATEST, batch, fetch_request, fetched, records


class FetchTest(KafkaCase):
    command = "kafka"

    def test_a_long_poll_waits_for_its_bytes_and_an_answer_keeps_its_limits(self):
        self.kafka_cluster(size=1)
        self.create_topic("t", 3)
        writer, reader = self.connect(self.leader("t")), self.connect(self.leader("t"))
        began = time.monotonic()
        self.assertEqual(reader.fetch("t", 0, wait_ms=200), (0, 0, 0, b""))
        self.assertGreaterEqual(time.monotonic() - began, 0.19)

        one = batch([bytes(5000)])
        reader.send(fetch_request("t", {0: 0, 1: 0, 2: 0}, wait_ms=600_000, min_bytes=2 * len(one)))
        writer.produce("t", one, partition=2)
        self.assertEqual(select.select([reader.socket], [], [], 0.1)[0], [], "half of min_bytes")
        writer.produce("t", one, partition=1)
        self.assertEqual([len(part.bytes) for part in fetched(reader.receive())], [0, len(one), len(one)])

        for _ in range(9):
            writer.produce("t", one, partition=1)

        def batches(**limits):
            return [len(part.bytes) / len(one) for part in fetched(reader.ask(fetch_request("t", {1: 0, 2: 0}, **limits)))]

        self.assertEqual(batches(), [10, 1])
        self.assertEqual(batches(partition_bytes=3 * len(one) + 100), [3, 1])
        self.assertEqual(batches(max_bytes=8 * len(one)), [7, 1])
        self.assertEqual(batches(max_bytes=len(one) + 100), [1, 0])
        self.assertEqual(batches(max_bytes=1), [1, 0], "the first batch comes, however large it is")
        self.assertEqual(batches(partition_bytes=1), [1, 0])
        twice = fetch_request("t", {1: 0})
        twice.topics[0][1].append(twice.topics[0][1][0])
        self.assertEqual([part.error for part in fetched(reader.ask(twice))], [0, 42])
        for offset in -1, 11:
            self.assertEqual(reader.fetch("t", offset, 1, wait_ms=600_000)[:3], (raw.OUT_OF_RANGE, 10, 0))

    def test_interleaved_partitions_come_whole_from_several_segments(self):
        self.kafka_cluster(size=1)
        self.create_topic("t", 40)
        node, rounds = self.nodes[1], 120
        batches = [batch([self.random.randbytes(100 + index * index * 15)]) for index in range(40)]
        client = self.connect(node)
        for _ in range(rounds):  # 38 MB
            request = raw.ProduceRequest[7](None, -1, 60_000, [("t", self.random.sample(list(enumerate(batches)), 40))])
            self.assertEqual({part[1] for part in client.ask(request).topics[0][1]}, {0})
        node.kill()
        node.spawn()
        wait_until(node.ready, "the node listens")
        self.wait_for_brokers(node, 1)
        for index in range(40):
            self.leader("t", index)

        client, offsets = self.connect(node), {index: self.random.randrange(rounds // 2) for index in range(40)}
        while offsets:
            answer = fetched(client.ask(fetch_request("t", offsets, max_bytes=self.random.choice((50_000, 500_000, 1 << 30)))))
            self.assertTrue(any(part.bytes for part in answer))
            for (index, offset), part in zip(list(offsets.items()), answer):
                end = offset + len(part.bytes) // len(batches[index])
                expected = b"".join(struct.pack(">q4si", at, batches[index][8:12], 1) + batches[index][16:]
                                    for at in range(offset, end))
                self.assertTrue((part.error, part.bytes) == (0, expected), f"partition {index} from offset {offset}")
                offsets[index] = end
            offsets = {index: offset for index, offset in offsets.items() if offset < rounds}

    def test_gaps_at_the_start_and_the_end_neither_reset_nor_hold_a_consumer(self):
        self.kafka_cluster(command="serve", no_spread_leaders=None, **STEADY)
        self.create_old_topic("t")
        old = self.leader("t")
        end = self.connect(old).produce("t", batch([b"a", b"b", b"c"])).offset + 3
        waiting = self.connect(old)
        waiting.send(fetch_request("t", {0: end}, wait_ms=600_000))
        new = next(node for node in self.nodes.values() if node is not old)
        self.transfer("t", new)
        self.assertEqual(fetched(waiting.receive())[0].error, raw.NOT_LEADER)

        client = self.connect(new)  # its log ends with the entry of its term
        self.assertEqual(client.offset("t", LATEST), end)
        self.assertEqual(self.consume("t"), ["a", "b", "c"])
        offset = client.produce("t", batch([b"d"])).offset
        self.assertGreater(offset, end)
        self.tool("trim", "--force", "--group", self.group_of("t"), "--first", offset + 2)
        wait_until(lambda: client.offset("t", EARLIEST) == end, "the log starts behind its deleted records")
        self.assertEqual(records(client.fetch("t", end)), [(offset, b"d")])
        self.assertEqual(client.fetch("t", end - 1)[:3], (raw.OUT_OF_RANGE, offset + 1, end))

    def test_a_replaced_leader_does_not_answer_with_its_old_end(self):
        self.kafka_cluster(no_spread_leaders=None)
        self.create_topic("t")

        def leader_with_clients():
            node = self.leader("t")
            one, other = self.connect(node), self.connect(node)
            return one.produce("t", batch([b"a"])).error == other.find("t", LATEST)[0] == 0 and (node, one, other)

        def produce_at_the_next_leader():
            result = self.connect(self.leader("t", but_not=[old])).produce("t", batch([b"b"]))
            return result.error == 0 and result

        old, fetcher, lister = wait_until(leader_with_clients, "a leader serves two clients")
        old.pause()
        offset = wait_until(produce_at_the_next_leader, "the next leader takes a record").offset
        for node in self.nodes.values():  # nobody tells the old leader
            if node is not old:
                node.kill()
        fetcher.send(fetch_request("t", {0: offset + 1}))
        old.resume()
        self.assertEqual(lister.find("t", LATEST)[0], raw.NOT_LEADER)
        self.assertEqual(fetched(fetcher.receive())[0].error, raw.NOT_LEADER)
        wait_until(lambda: self.ask_once(old, lambda client: client.metadata(["t"])) is None,
                   "it sends clients to the other nodes")

    def test_entries_of_native_clients_are_records(self):
        self.kafka_cluster(size=1, command="serve")
        self.create_old_topic("t")
        client, pipe, group = self.connect(self.leader("t")), self.kafka.pipe(), self.group_of("t")
        began_ms = int(time.time() * 1000)
        client.produce("t", batch([b"kafka"]))
        for data in "one", "two":
            self.assertTrue(pipe.append(data, group=group)["ok"])
        client.produce("t", batch([b"kafka"]))
        self.assertTrue(pipe.ask({"op": "epoch", "group": group, "producer": 5, "epoch": 1})["ok"])
        self.assertTrue(pipe.append("atomic", group=group, producer=5, epoch=1, sequence=0, records=3)["ok"])
        self.assertEqual(self.consume("t", "-f", "%o %s\n"), ["1 kafka", "2 one", "3 two", "4 kafka", "8 atomic"])
        self.assertEqual(records(client.fetch("t", 7)), [(8, b"atomic")])
        self.assertEqual(client.offset("t", began_ms), 2)

    def test_a_time_finds_the_first_record_that_is_not_older(self):
        self.kafka_cluster(size=1)
        for topic_format in "old", "new":
            self.tool("topic", "create", topic_format, "--topic-format", topic_format)
            self.check_times(topic_format)

    def check_times(self, topic):
        client, stored = self.connect(self.leader(topic)), []
        self.assertEqual(client.find(topic, 0), (0, -1, -1))
        filler = batch([bytes(700_000)], times=[1])
        for number in range(40):
            times = [1000 + 10 * number + self.random.randrange(-60, 60) for _ in range(5)]  # out of order
            offset = client.produce(topic, batch([b"v" * 100] * 5, times=times, compression=number % 5)).offset
            stored += zip(times, range(offset, offset + 5))
            if number % 10 == 5:  # so that a search needs several reads
                stored.append((1, client.produce(topic, filler).offset))
        for wanted in self.random.sample(range(900, 1500), 100):
            self.assertEqual(client.find(topic, wanted), (0, *next((one for one in stored if one[0] >= wanted), (-1, -1))))
        self.assertEqual(self.consume(topic, "-o", "-2", "-f", "%o\n"), [str(offset) for _, offset in stored[-2:]])
