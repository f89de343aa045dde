"""The first listener takes only a group that was created for its state.

Each test sends the listeners' request itself. So it stands for a node that created the group, and then stopped or fell behind."""

import json

from harness.creations import KAFKA_STATE_TOKEN, create_groups
from state_case import StateCase


class StateGroupTest(StateCase):
    def begin_without_listener(self):
        self.node = self.kafka_cluster(1, start=False, groups=2, shards=1).nodes[1]
        self.port = self.node.options.pop("kafka")
        self.kafka.start().wait_until_founded()
        self.assertEqual(create_groups(self.kafka, KAFKA_STATE_TOKEN)[1], 3)

    def start_listener(self):
        self.assertEqual(self.node.stop(), 0)
        self.node.options["kafka"] = self.port
        self.node.start()
        self.wait_for_brokers(self.node, 1)

    def test_it_leaves_the_offsets_group_of_native_consumers_alone(self):
        self.begin_without_listener()
        self.assertEqual(json.loads(self.change("consumer", "init", "--json")), {"offsets_group": 3})
        self.start_listener()
        self.assertEqual(self.state_group(), 2)
        self.change("group", "create")
        self.create_topic("t")
        self.assertEqual((self.group_of("t"), set(self.groups())), (5, set(range(6))))

    def test_it_finds_its_group_after_other_creations(self):
        self.begin_without_listener()
        self.change("group", "create", "--count", 2)
        self.start_listener()
        self.assertEqual((self.state_group(), set(self.groups())), (2, set(range(5))))

    def test_it_creates_another_group_if_its_own_has_other_data(self):
        self.begin_without_listener()
        self.append_ok(self.kafka.pipe(), "not for Kafka", 2, timeout_ms=30_000)
        self.start_listener()
        self.assertEqual(self.state_group(), 3)
        self.assertEqual(self.tool("read", "--group", 2), "not for Kafka\n")

    def test_it_creates_another_group_if_its_own_is_deleted(self):
        self.begin_without_listener()
        self.kafka.wait_for_leader(2)
        self.change("group", "delete", 2, "--force")
        self.start_listener()
        self.assertEqual(self.state_group(), 3)
