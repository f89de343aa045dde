"""The requests of Kafka's stock tools and of newer clients: topic ids, the cluster, leaders, replicas and ACLs."""

import os
import subprocess
from pathlib import Path

from kafka.protocol.admin import CreateAclsRequest, DeleteAclsRequest, DescribeAclsRequest

import test_access
from client_process import INSTALLED
from flexible import flexible
from harness.env import die_with_parent, seconds, wait_until
from harness.node import STEADY
from placed_topics import Reassign
from raw_client import EARLIEST, Fetched, batch, records
from state_case import DeleteRecords, IncrementalAlterConfigs, StateCase
from test_stock_tools import METADATA_LOG, DescribeQuorum

NO_ID, UNKNOWN_ID = bytes(16), 100
HIGHEST_TIME = -3
CreateTopics = flexible(19, 7, ([("text", "i", "h", ["i"], ["i"])], "i", "?"),
                        ("i", [("text", "uuid", "h", "text", "i", "h", [("text", "text", "?", "b", "?")])]))
DeleteTopics = flexible(20, 6, ([("text", "uuid")], "i"), ("i", [("text", "uuid", "h", "text")]))
Metadata = flexible(3, 12, ([("uuid", "text")], "?", "?"),
                    ("i", [("i", "text", "i", "text")], "text", "i",
                     [("h", "text", "uuid", "?", [("h", "i", "i", "i", ["i"], ["i"], ["i"])], "i")]))
FETCHES = {version: flexible(
    1, version, (*"iiiibii", [(topic, [tuple("iiqiqi")])], [(topic, ["i"])], "text"),
    ("i", "h", "i", [(topic, [(*"ihqqq", [("q", "q")], "i", "bytes")])])) for version, topic in ((12, "text"), (13, "uuid"))}
ListOffsets = flexible(2, 7, ("i", "b", [("text", [tuple("iiq")])]), ("i", [("text", [tuple("ihqqi")])]))
DescribeCluster = flexible(60, 2, ("?", "b", "?"), ("i", "h", "text", "b", "text", "i", [("i", "text", "i", "text", "?")], "i"))
DescribeLogDirs = flexible(35, 4, ([("text", ["i"])],), ("i", "h", [("h", "text", [("text", [tuple("iqq?")])], "q", "q")]))
ElectLeaders = flexible(43, 2, ("b", [("text", ["i"])], "i"), ("i", "h", [("text", [("i", "h", "text")])]))
ListReassignments = flexible(46, 0, ("i", [("text", ["i"])]), ("i", "h", "text", ["i"]))
ACL = (2, "t", 3, "User:anna", "*", 3, 3)


def fetch(client, topics, session=0, epoch=-1, forgotten=(), version=13):
    """topics: {id or name: offset in partition 0}. Returns the error, the session, and {id or name: Fetched}."""
    rows = [(topic, [(0, -1, offset, -1, -1, 1 << 20)]) for topic, offset in topics.items()]
    _, error, session, topics = client.ask(
        FETCHES[version](-1, 0, 1, 1 << 20, 0, session, epoch, rows, [(topic, [0]) for topic in forgotten], ""))
    return error, session, {topic: Fetched(row[1], row[2], row[4], row[7]) for topic, (row,) in topics}


def acl_answers(client):
    described = client.ask(DescribeAclsRequest[1](*ACL))
    return {(described.error_code, described.error_message), *client.ask(CreateAclsRequest[1]([ACL])).creation_responses,
            client.ask(DeleteAclsRequest[1]([ACL])).filter_responses[0][:2]}


class ToolsTest(StateCase):
    def create(self, name):
        _, ((_, topic_id, error, *_),) = self.ask(CreateTopics([(name, 1, -1, [], [])], 30_000, False))
        self.assertEqual(error, 0)
        return topic_id

    def test_an_id_names_one_topic_and_not_its_successor(self):
        client = self.connect(self.kafka_cluster(1).nodes[1])
        old = self.create("t")
        self.assertEqual(client.ask(Metadata([(old, None)], False, False))[4][0][:3], (0, "t", old))
        offset = self.produce("t", ["old"])
        self.assertEqual(records(fetch(client, {"t": offset}, version=12)[2]["t"]), [(offset, b"old")])
        _, session, topics = fetch(client, {old: offset}, epoch=0)
        self.assertEqual(records(topics[old]), [(offset, b"old")])
        self.assertEqual(fetch(client, {old: offset + 1}, session, 1), (0, session, {}))

        deleted = client.ask(DeleteTopics([("t", old), (None, NO_ID), (None, b"u" * 16), (None, old)], 30_000))[1]
        self.assertEqual([row[2] for row in deleted], [42, 42, UNKNOWN_ID, 0])
        self.assertEqual(deleted[3][:2], ("t", old))
        new = self.create("t")
        offset = self.produce("t", ["new", "newer"])
        self.assertEqual(client.ask(Metadata([(old, None)], False, False))[4][0][:3], (UNKNOWN_ID, None, old))
        self.assertEqual(fetch(client, {}, session, 2)[2][old].error, UNKNOWN_ID)
        topics = fetch(client, {new: offset}, session, 3, forgotten=[old])[2]
        self.assertEqual({topic: len(records(result)) for topic, result in topics.items()}, {new: 2})
        self.assertEqual(fetch(client, {"t": offset}, session, 4, version=12), (70, 0, {}))

    def test_the_highest_time_is_that_of_a_record_that_is_not_deleted(self):
        self.kafka_cluster(1)
        self.create_topic("t")
        client = self.connect(self.nodes[1])

        def highest():
            return client.ask(ListOffsets(-1, 0, [("t", [(0, -1, HIGHEST_TIME)])]))[1][0][1][0][1:4]

        self.assertEqual(highest(), (0, -1, -1))
        first = client.produce("t", batch([b"x"] * 3, times=[10, 90, 30])).offset
        second = client.produce("t", batch([b"x"] * 3, times=[20, 50, 50])).offset
        client.produce("t", batch([b"x"] * 2, times=[50, 40]))
        self.assertEqual(highest(), (0, 90, first + 1))
        self.assertEqual(client.ask(DeleteRecords([("t", [(0, first + 2)])], 30_000)).topics[0][1][0][2], 0)
        wait_until(lambda: client.offset("t", EARLIEST) == first + 2, "the log starts later")
        self.assertEqual(highest(), (0, 50, second + 1))

        # Each search reads the batch with the highest time again. That time must not stick to later batches.
        large = client.produce("t", batch([bytes(600_000)], times=[9000])).offset
        for _ in range(4):
            client.produce("t", batch([b"x"], times=[1000]))
            self.assertEqual(highest(), (0, 9000, large))
        self.assertEqual(client.ask(DeleteRecords([("t", [(0, large + 1)])], 30_000)).topics[0][1][0][2], 0)
        wait_until(lambda: client.offset("t", EARLIEST) == large + 1, "the log starts later")
        self.assertEqual(highest()[:2], (0, 1000))

    def test_the_cluster_describes_itself(self):
        node = self.kafka_cluster(1).nodes[1]
        self.create_topic("t", 2)
        self.produce("t", ["x" * 100_000], partition=1)
        client = self.connect(node)
        self.assertEqual(client.ask(DescribeCluster(True, 1, True))[1:],
                         (0, None, 1, self.kafka.name, 1, [(1, "127.0.0.1", node.kafka_port, None, False)], 0b1111110100000))
        self.assertEqual(client.ask(DescribeCluster(False, 2, False))[1], 114)

        _, error, ((_, path, ((name, (empty, full)),), total, usable),) = client.ask(DescribeLogDirs(None))
        self.assertEqual((error, name, os.path.isdir(path)), (0, "t", True))
        self.assertTrue(empty[1] < 100_000 <= full[1] and 0 < usable <= total, (empty, full, usable, total))
        self.assertEqual(client.ask(DescribeLogDirs([("t", [1, 1, 7]), ("u", [0])]))[2][0][2], [("t", [full])])

        for kind in 0, 1:
            self.assertEqual(client.ask(ElectLeaders(kind, [("t", [0, 7])], 30_000))[2], [("t", [(0, 84, None), (7, 3, None)])])
        self.assertEqual(client.ask(ElectLeaders(0, None, 30_000))[1:], (0, [("t", [])]))
        self.assertEqual(client.ask(ListReassignments(30_000, None))[1:], (0, None, []))
        self.assertEqual([error for error, _ in acl_answers(client)], [54])


class ToolsAccessTest(test_access.AccessCase):
    def test_rights_count_for_ids_and_for_the_cluster(self):
        self.secure_node()
        operator, anna = self.raw("operator"), self.anna()
        ids = {row[1]: row[2] for row in operator.ask(Metadata(None, False, False))[4]}
        rows = {row[2]: row for row in anna.ask(Metadata([(each, None) for each in ids.values()], False, True))[4]}
        self.assertEqual(rows[ids["wages"]][:2], (29, None))
        self.assertEqual(rows[ids["orders"]][5], 1 << 3 | 1 << 4 | 1 << 8 | 1 << 10)  # read, write and both descriptions
        self.assertEqual(fetch(anna, {ids["wages"]: 0})[2][ids["wages"]].error, 29)
        self.assertEqual(anna.ask(DeleteTopics([(None, ids["wages"])], 30_000))[1][0][:3], (None, ids["wages"], 29))
        for request in DescribeLogDirs(None), ElectLeaders(0, None, 30_000), ListReassignments(30_000, None), Reassign(30_000, []):
            self.assertEqual((anna.ask(request)[1], operator.ask(request)[1]), (31, 0))
        self.assertEqual([user.ask(DescribeQuorum(METADATA_LOG))[0] for user in (anna, operator)], [31, 0])
        unthrottle = IncrementalAlterConfigs([(4, "1", [("leader.replication.throttled.rate", 1, None)])], False)
        self.assertEqual([user.ask(unthrottle).results[0][0] for user in (anna, operator)], [31, 0])
        self.wait_for_audit(event="kafka_elect_leaders", user="anna", outcome="forbidden")
        self.assertEqual([{error for error, _ in acl_answers(client)} for client in (anna, operator)], [{31}, {0}])


class ToolsLongTest(StateCase):
    def partitions(self, node):
        """[(leader, replicas, those in sync)]"""
        return [(row[2], row[4], sorted(row[5])) for row in self.ask(Metadata([(NO_ID, "t")], False, False), node)[4][0][4]]

    def test_elections_choose_the_first_replica_and_so_does_the_engine(self):
        self.kafka_cluster(3, start=False, no_spread_leaders=None, **STEADY)
        self.nodes[2].options["shards"] = 2
        self.kafka.start()
        self.wait_for_brokers(self.nodes[2], 3)
        self.create_topic("t", 6)

        def are_preferred():
            return all(leader == replicas[0] for node in self.listening() for leader, replicas, _ in self.partitions(node))

        def elect():
            _, error, topics = self.ask(ElectLeaders(0, None, 30_000), self.nodes[2])
            return error == 0 and all(row[1] == 0 for row in topics[0][1]) and are_preferred()

        for partition in range(6):
            self.transfer("t", self.nodes[1], partition)
        self.assertFalse(are_preferred())
        wait_until(elect, "the preferred leaders take over", 60, 0.5)

        for node in self.nodes.values():
            node.stop()
            del node.options["no-spread-leaders"]
        self.kafka.start()
        self.wait_for_brokers(self.nodes[1], 3)
        wait_until(are_preferred, "the engine has spread the leaders in the same way", 120, 0.5)

        self.nodes[3].kill()
        self.wait_for_brokers(self.nodes[1], 2)
        self.assertEqual([(row[0], row[4]) for row in self.ask(DescribeCluster(False, 1, True))[6]], [(1, False), (2, False), (3, True)])
        wait_until(lambda: {row[1] for _, rows in self.ask(ElectLeaders(0, None, 30_000))[2] for row in rows} == {80},
                   "the preferred leader is not available", 60, 0.5)

    def test_a_node_that_returns_is_in_sync_only_with_the_records(self):
        self.kafka_cluster(3, **STEADY)
        self.create_topic("t")
        group = self.group_of("t")
        wait_until(lambda: self.partitions(self.nodes[1])[0][2] == [1, 2, 3], "all are in sync", 60)
        self.nodes[3].kill()
        for _ in range(100):
            end = self.produce("t", ["x" * 1_000_000], idempotent=True)
        self.nodes[3].spawn()
        wait_until(lambda: self.partitions(self.nodes[1])[0][2] == [1, 2, 3], "the node is in sync again", 120)
        self.assertGreater(self.kafka.group_status(group)[3]["last_index"], end)

    def test_the_admin_client_of_librdkafka_2_14(self):
        if not (INSTALLED / "confluent/bin/python").exists():
            self.skipTest("needs tools/install-deps kafka")
        self.kafka_cluster(1)
        done = subprocess.run([INSTALLED / "confluent/bin/python", Path(__file__).with_name("admin_client.py"), self.bootstrap],
                              capture_output=True, text=True, timeout=seconds(120), preexec_fn=die_with_parent)
        self.assertEqual(done.returncode, 0, done.stderr)
