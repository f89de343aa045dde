"""Topics, by admin requests and by `sluice topic`."""

import json

from kafka.protocol.admin import (AlterConfigsRequest, CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest,
                                  DescribeConfigsRequest)
from kafka.protocol.metadata import MetadataRequest

from harness.env import free_port, wait_until
from raw_client import EARLIEST, OUT_OF_RANGE
from state_case import DeleteRecords, IncrementalAlterConfigs, InitProducerId, StateCase

SET, DELETE, APPEND = 0, 1, 2


class TopicsTest(StateCase):
    def options(self, topic):
        error, _, _, _, rows = self.ask(DescribeConfigsRequest[0]([(2, topic, None)])).resources[0]
        self.assertEqual(error, 0)
        return {row[0]: row[1] for row in rows}

    def alter(self, topic, *changes):
        return self.ask(IncrementalAlterConfigs([(2, topic, list(changes))], False)).results[0][0]

    def test_admin_requests_create_change_and_delete_topics(self):
        self.kafka_cluster(1, groups=3, retain_age="1h")
        self.assertEqual(self.state_group(), 3)
        wishes = [("orders", 2, 1, [], [("cleanup.policy", "compact"), ("segment.bytes", "52428800")]),
                  ("a b", 1, 1, [], []), ("none", 0, 1, [], []), ("wide", 1, 2, [], []), ("placed", -1, -1, [(0, [1])], []),
                  ("stamped", 1, 1, [], [("message.timestamp.type", "Yesterday")])]
        for only_checks in (True, False):
            errors = self.ask(CreateTopicsRequest[2](wishes, 10_000, only_checks)).topic_errors
            self.assertEqual([row[1] for row in errors], [0, 17, 37, 38, 39, 40])
            self.assertIn("message.timestamp.type", errors[-1][2])
        self.assertEqual(self.ask(CreateTopicsRequest[2](wishes[:1], 10_000, False)).topic_errors[0][1], 36)
        self.assertEqual([self.options("orders")[name] for name in ("segment.bytes", "retention.ms")], ["52428800", "-1"])
        self.assertIn("is compacted by key", self.tool("topic", "describe", "orders"))

        for count, error in ((3, 0), (3, 37)):
            self.assertEqual(self.ask(CreatePartitionsRequest[0]([("orders", (count, None))], 10_000, False)).topic_errors[0][1], error)
        self.assertEqual(self.groups(), {**dict.fromkeys(range(3), "default"), **dict.fromkeys(range(3, 7), "all all")})
        self.assertEqual(self.ask(DeleteRecords([("orders", [(0, -1)])], 10_000)).topics[0][1][0][2], 44)

        self.assertEqual(self.alter("orders", ("cleanup.policy", APPEND, "delete"), ("retention.ms", SET, "7200000")), 0)
        self.assertEqual(self.groups()[6], "default 2h")
        self.assertEqual(self.alter("orders", ("colour", SET, "red"), ("retention.ms", DELETE, None)), 40)
        self.assertEqual(self.topic("orders")["options"],
                         {"cleanup.policy": "compact,delete", "retention.ms": "7200000", "segment.bytes": "52428800"})
        self.assertEqual(self.ask(AlterConfigsRequest[0]([(2, "orders", [("retention.bytes", "1024")])], False)).resources[0][0], 0)
        self.assertEqual((self.groups()[4], self.options("orders")["retention.ms"]), ("1KiB default", "3600000"))

        self.commit("g", "orders", 5)
        self.assertEqual(self.ask(DeleteTopicsRequest[1](["orders", "none"], 10_000)).topic_error_codes, [("orders", 0), ("none", 3)])
        self.create_topic("orders")
        self.assertEqual(self.committed("g"), {})
        wait_until(lambda: set(self.groups()) == {0, 1, 2, 3, 7}, "the groups of the old topic are deleted")
        self.assertEqual(self.ask_coordinator(InitProducerId("transaction", 1000), lambda answer: answer.error).error, 0)

    def test_mirrormaker_copies_all_options_and_health_names_those_that_do_not_hold(self):
        node = self.kafka_cluster(1).nodes[1]
        self.create_topic("t", cleanup_policy="Compact,DELETE", retention_ms=1000_000, message_timestamp_type="logappendtime",
                          remote_log_copy_disable="False", message_format_version="2.8-IV1", max_message_bytes=10 << 20)
        self.assertEqual([self.options("t")[name] for name in ("cleanup.policy", "message.timestamp.type", "remote.log.copy.disable")],
                         ["compact,delete", "LogAppendTime", "false"])
        remedy = "--batch-bytes-max 11MiB"
        wait_until(lambda: remedy in node.log(), "the log names the remedy")

        def health():
            done = self.sluice("health", "--cluster", node.address, "--disk-percent-max", 101, check=None)
            return done.returncode, remedy.encode() in done.stdout + done.stderr

        wait_until(lambda: health() == (0, True), "health warns, and names the remedy")
        defaults = [(name, DELETE, value) for name, value in self.options("t").items() if name != "retention.ms"]
        defaults += [(f"vendor.option.{number}", DELETE, "") for number in range(100)]
        self.assertEqual(self.alter("t", ("retention.ms", SET, "7200000"), *defaults), 0)
        self.assertEqual(self.topic("t")["options"], {"retention.ms": "7200000"})
        self.assertEqual(self.groups()[self.group_of("t")], "default 2h")
        wait_until(lambda: health() == (0, False), "the cluster is healthy")
        self.assertEqual(node.log().count(remedy), 1)

        def end_of_log():
            return self.kafka.statuses()[1][self.group_of("t")]["last_index"]

        before = end_of_log()
        self.assertEqual(self.alter("t", ("retention.ms", SET, "7200000"), *defaults), 0)
        self.assertEqual(end_of_log(), before, "MirrorMaker's next round changes nothing, and wakes no partition")

    def test_deleted_records_stay_deleted_although_a_trim_rounds_down(self):
        node = self.kafka_cluster(1).nodes[1]
        self.create_old_topic("t")
        first = self.produce("t", range(5))
        second = self.produce("t", range(5, 10))
        self.assertEqual(self.ask(DeleteRecords([("t", [(0, second + 6), (1, 0)])], 10_000)).topics[0][1],
                         [(0, -1, OUT_OF_RANGE), (1, -1, 3)])
        for offset in (second + 2, first):
            self.assertEqual(self.ask(DeleteRecords([("t", [(0, offset)])], 10_000)).topics[0][1], [(0, second + 2, 0)])
        group = self.group_of("t")
        wait_until(lambda: self.kafka.group_status(group)[1]["first_index"] == second + 2, "the first batch is trimmed")
        node.kill()
        node.start()
        self.assertEqual(self.connect(self.leader("t")).offset("t", EARLIEST), second + 2)
        self.assertEqual(self.consume("t"), ["7", "8", "9"])

    def test_the_command_changes_topics_also_without_a_listener(self):
        node = self.kafka_cluster(1, start=False).nodes[1]
        listener = node.options.pop("kafka")
        node.start()
        self.assertIn("--kafka", self.failure("topic", "list"))
        node.stop()
        node.options["kafka"] = listener
        node.start()
        self.wait_for_brokers(node, 1)
        self.tool("topic", "create", "t", "--partitions", 2, "--set", "cleanup.policy=compact,delete", "--set", "retention.ms=60000000",
                  "--topic-format=old")
        offset = self.produce("t", "abc", partition=1)
        node.stop()
        del node.options["kafka"]
        node.start()

        self.assertIn("exists", self.failure("topic", "create", "t"))
        self.assertIn("flavour", self.failure("topic", "configure", "t", "--set", "flavour=1"))
        self.assertIn("no topic", self.failure("topic", "describe", "u"))
        self.assertIn("--partition", self.failure("topic", "trim", "t", "--before", 1, status=2))
        self.assertIn("ends before", self.failure("topic", "trim", "t", "--partition", 1, "--before", 99))
        self.change("topic", "grow", "t", "--partitions", 3)
        self.change("topic", "configure", "t", "--unset", "retention.ms")
        self.change("topic", "trim", "t", "--partition", 1, "--before", offset + 1)
        topic = self.topic("t")
        self.assertEqual(topic["options"], {"cleanup.policy": "compact,delete"})
        self.assertEqual([row["end_offset"] - row["start_offset"] for row in topic["partitions"]], [0, 2, 0])
        self.assertEqual(self.groups()[topic["partitions"][2]["group"]], "default")
        self.change("topic", "delete", "t")
        self.assertEqual(set(self.groups()), {0, 1})

    def test_the_metrics_and_the_page_show_topics_and_lag(self):
        node = self.kafka_cluster(1, metrics=f"127.0.0.1:{free_port()}").nodes[1]
        self.create_topic("t", 2)
        self.commit('say "hi"', "t", self.produce("t", range(10)) + 3)
        lag = 'sluice_kafka_consumer_lag{group="say %22hi%22",topic="t"} 7\n'
        wait_until(lambda: lag in self.page(node, "/metrics"), "the metrics have the lag")
        self.assertIn('sluice_kafka_topic_partitions{topic="t"} 2\n', self.page(node, "/metrics"))
        page = json.loads(self.page(node, "/kafka.json"))
        self.assertEqual((page["topics"][0]["retained"], page["topics"][0]["leaderless"], page["lags"][0]["lag"]), (10, 0, 7))
        self.assertEqual(self.topic("t")["consumer_groups"], [{"name": "say %22hi%22", "members": 0, "lag": 7}])


class TopicsLongTest(StateCase):
    def test_nodes_that_ask_for_one_topic_at_once_create_it_once(self):
        self.kafka_cluster(3, kafka_auto_create=None, kafka_partitions=2)
        clients = [self.connect(node) for node in self.nodes.values()]
        for client in clients:
            client.send(MetadataRequest[5](["t"], True))
        for client in clients:
            self.assertIn(client.receive().topics[0][0], (0, 5))
        self.leader("t", 1)
        used = {0, self.state_group(), *(row["group"] for row in self.topic("t")["partitions"])}
        self.assertEqual(len(used), 4)
        wait_until(lambda: set(self.groups()) == used, "the other groups are deleted")
        ids = [self.ask(InitProducerId(None, 1000), node).id for node in self.nodes.values()]
        self.assertEqual(ids, sorted(set(ids) - {-1}))

    def test_clients_that_create_topics_at_once_get_groups_of_their_own(self):
        node = self.kafka_cluster(3).nodes[1]
        clients = [self.connect(node) for _ in range(20)]
        for number, client in enumerate(clients):
            client.send(CreateTopicsRequest[2]([(f"t{number}", 2, -1, [], [])], 30_000, False))
        self.assertEqual([client.receive().topic_errors[0][1] for client in clients], [0] * 20)
        firsts = [topic["first_group"] for topic in json.loads(self.tool("topic", "list", "--json"))["topics"]]
        self.assertEqual(len({*firsts, *(first + 1 for first in firsts)}), 40)

    def test_a_deleted_state_group_is_reported_and_replaced_at_the_next_start(self):
        node = self.kafka_cluster(1).nodes[1]
        self.create_topic("t")
        self.change("group", "delete", "--force", self.state_group())
        wait_until(lambda: "until it is restarted" in node.log(), "the node says that its listener failed")
        self.assertEqual(node.stop(), 0)
        node.start()
        wait_until(lambda: "state group 1 is gone" in node.log(), "the node says that the topics are lost")
        self.assertEqual(json.loads(self.tool("topic", "list", "--json")), {"state_group": 3, "topics": []})
        self.assertEqual(set(self.groups()), {0, 2, 3})
