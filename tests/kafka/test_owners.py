"""The owners of the groups of Kafka's listener."""

import json

from kafka.protocol.admin import CreatePartitionsRequest

from kafka_case import KafkaCase


class OwnersTest(KafkaCase):
    def assert_owned(self, topic, partition):
        group = self.group_of(topic, partition)
        owner = json.loads(self.tool("group", "describe", group, "--json")).get("owner") or {}
        self.assertEqual((owner.get("topic"), owner.get("partition")), (topic, partition))
        return group

    def test_new_partitions_have_their_owner_from_the_start_and_offsets_stay_dense(self):
        node = self.kafka_cluster(1, shards=1).nodes[1]
        self.create_topic("t")
        self.kcat("-P", "-t", "t", "-p", 0, stdin=b"a\n")
        self.assertEqual(self.connect(node).ask(CreatePartitionsRequest[0]([("t", (2, None))], 30_000, False)).topic_errors[0][1], 0)
        self.assert_owned("t", 0)
        idle = self.assert_owned("t", 1)
        self.kcat("-P", "-t", "t", "-p", 0, stdin=b"b\n")
        self.assertEqual(self.consume("t", "-f", "%o %s\n"), ["0 a", "1 b"])

        last = self.kafka.group_status(idle)[1]["commit_index"]
        self.assertEqual(node.stop(), 0)
        node.start()
        self.wait_for_brokers(node, 1)
        self.create_topic("later")
        self.assert_owned("later", 0)
        self.assertEqual(self.kafka.group_status(idle)[1]["commit_index"], last + 1, "only the election has added an entry")

    def test_the_command_records_owners_without_a_listener(self):
        node = self.kafka_cluster(1, shards=1, batch_bytes_max="2MiB").nodes[1]
        self.assertEqual(node.stop(), 0)
        del node.options["kafka"]
        node.start()
        self.tool("topic", "create", "t", "--topic-format=old")
        self.tool("topic", "grow", "t", "--partitions=2")
        for partition in 0, 1:
            self.assert_owned("t", partition)
