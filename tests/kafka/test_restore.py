"""Topics and offsets in a restored cluster."""

import os

from kafka.protocol.commit import OffsetCommitRequest

from harness.env import free_port, wait_until
from state_case import StateCase


class RestoreCase(StateCase):
    def restore(self, store, name, *options):
        self.kafka.close()
        node = self.kafka_cluster(1, start=False, name=name).nodes[1]
        own = [f"--{key}={node.options[key]}" for key in ("cluster-id", "node-id", "data-dir", "shards", "segment-bytes")]
        self.sluice("restore", store, *own, *options, check=0)
        node.start()
        self.wait_for_brokers(node, 1)
        return node

    def read_as(self, group, count):
        return self.kcat("-G", group, "-q", "-c", count, "-X", "fetch.wait.max.ms=10", "t").stdout.decode().split()


class RestoreTest(RestoreCase):
    def test_offsets_beyond_a_restored_log_skip_nothing_and_producer_ids_are_new(self):
        self.kafka_cluster(1)
        self.create_topic("t", retention_ms=-1)
        self.create_topic("left.out")
        first = self.produce("t", "abc")
        second = self.produce("t", "def")
        self.commit("slow", "t", first + 1)
        self.commit("fast", "t", second + 3)
        store, group, left_out = os.path.join(self.directory, "backup"), self.group_of("t"), self.group_of("left.out")
        self.tool("backup", store)
        ids = [self.producer_id() for _ in range(3)]

        node = self.restore(store, "whole")
        self.assertEqual((self.consume("t"), self.topic("t")["options"]), (list("abcdef"), {"retention.ms": "-1"}))
        self.assertEqual(self.committed("fast"), {("t", 0): second + 3})
        self.assertNotIn("continues at", node.log())
        ids.append(self.producer_id())

        node = self.restore(store, "earlier", "--to-index", f"{group}={first + 4}", "--except", left_out)
        self.produce("t", "uvwxyz")  # the log passes the old offset before the consumer comes
        self.assertEqual(self.read_as("fast", 6), list("uvwxyz"))
        self.assertEqual(self.read_as("slow", 3), list("bcu"))
        self.assertIn(f"consumer group fast had committed offset {second + 3}", node.log())
        self.assertIn("partition 0 of topic left.out was not restored", node.log())
        self.change("topic", "delete", "left.out")
        ids.append(self.producer_id())
        self.assertEqual(ids, sorted(set(ids)))

        wait_until(lambda: self.topic("t")["consumer_groups"][0]["lag"] == 0, "the consumer has committed")
        offsets = self.committed("fast")
        node.kill()
        node.start()
        self.assertEqual(self.committed("fast"), offsets)


class RestoreLongTest(RestoreCase):
    def test_a_trimmed_state_reaches_commands_new_nodes_and_restored_clusters(self):
        self.kafka_cluster(1)
        self.create_topic("t", 100)
        end, state = self.produce("t", "abc") + 3, self.state_group()
        client = self.connect(self.coordinator())
        for number in range(250):  # 100 MB of log, and a snapshot of several pieces
            offsets = [(partition, end - 1 if partition == 0 else 0, "x" * 4000) for partition in range(100)]
            answer = client.ask(OffsetCommitRequest[2](f"g{number % 3}", -1, "", -1, [("t", offsets)]))
            self.assertEqual({error for _, error in answer.topics[0][1]}, {0})
        wait_until(lambda: self.kafka.group_status(state)[1]["first_index"] > 10, "the state's log is trimmed")
        lags = [{"name": f"g{number}", "members": 0, "lag": 1} for number in range(3)]
        self.assertEqual(self.topic("t")["consumer_groups"], lags)

        port = free_port()
        joined = self.kafka.join(kafka=f"127.0.0.1:{port}")
        joined.kafka_port = port
        wait_until(lambda: self.ask_once(joined, lambda one: [row[1] for row in one.metadata().topics]) == ["t"],
                   "the new node knows the topic", 60)

        store = os.path.join(self.directory, "backup")
        self.tool("backup", store)
        self.restore(store, "restored")
        self.assertEqual(self.topic("t")["consumer_groups"], lags)
        self.assertEqual(self.read_as("g1", 1), ["c"])
