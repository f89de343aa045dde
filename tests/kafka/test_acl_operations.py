"""Which operation of an ACL each request needs (docs/kafka/access.md). The table is that of Apache Kafka."""

import struct
import unittest
from types import SimpleNamespace

from kafka.protocol.admin import (AlterConfigsRequest, CreatePartitionsRequest, DeleteGroupsRequest, DescribeConfigsRequest,
                                  DescribeGroupsRequest, ListGroupsRequest)
from kafka.protocol.commit import OffsetCommitRequest, OffsetFetchRequest
from kafka.protocol.group import HeartbeatRequest, JoinGroupRequest, LeaveGroupRequest, SyncGroupRequest

import acl_requests as api
from acl_requests import (ALL, ALTER, ALTER_CONFIGS, CLUSTER, CREATE, DELETE, DESCRIBE, DESCRIBE_CONFIGS, GROUP, IDEMPOTENT_WRITE,
                          PREFIXED, READ, TOPIC, TRANSACTIONAL_ID, WRITE)
from flexible import flexible
from harness.env import wait_until
from placed_topics import Reassign
from raw_client import batch, produced
from raw_transactions import ERRORS, InitProducerId, Requests, error_of
from state_case import DeleteRecords, IncrementalAlterConfigs
from test_access import AccessCase
from test_named_rights import ConsumerDescribe, ConsumerHeartbeat
from test_stock_tools import DescribeQuorum
from test_tools import CreateTopics, DeleteTopics, DescribeLogDirs, ElectLeaders, ListReassignments, Metadata

REFUSALS = TOPIC_FORBIDDEN, GROUP_FORBIDDEN, CLUSTER_FORBIDDEN, ID_FORBIDDEN = 29, 30, 31, 53
IMPLIED_BY = {DESCRIBE: (READ, WRITE, DELETE, ALTER), DESCRIBE_CONFIGS: (ALTER_CONFIGS,)}
FindCoordinator = flexible(10, 3, ("text", "b"), ("i", "h", "text", "i", "text", "i"))
OffsetDelete = SimpleNamespace(API_KEY=47, API_VERSION=0, expect_response=lambda: True,
                               encode=lambda: b"\0\3a-g" + struct.pack(">ih3sii", 1, 3, b"a-t", 1, 0))
OffsetForLeaderEpoch = flexible(23, 4, ("i", [("text", [tuple("iii")])]), ("i", [("text", [tuple("hiiq")])]))
# These versions add their partition or their group to the transaction themselves.
AddingProduce = flexible(0, 12, ("text", "h", "i", [("text", [("i", "bytes")])]), ())
AddingOffsetCommit = flexible(28, 5, ("text", "text", "q", "h", "i", "text", "text", [("text", [("i", "q", "i", "text")])]), ERRORS)
DescribeProducers = flexible(61, 0, ([("text", ["i"])],), ("i", [("text", [("i", "h", "text", [tuple("qiiqiq")])])]))
DescribeTransactions = flexible(65, 0, (["text"],), ("i", [("h", "text", "text", "i", "q", "q", "h", [("text", ["i"])])]))
ListTransactions = flexible(66, 0, (["text"], ["q"]), ("i", "h", ["text"], [("text", "q", "text")]))


def error_at(client, request, layout):
    """Reads only one number of the answer."""
    request.RESPONSE_TYPE = SimpleNamespace(decode=lambda stream: struct.unpack_from(layout, stream.read())[0])
    return client.ask(request)


def table(client, name):
    """{request: (the operations that it needs, by resource; a function that returns its error)}. All names begin with "a-",
    and `name` is new."""
    ask, place = client.ask, ("a-t", 0)
    life, adding = (Requests(each, *ask(InitProducerId(each, 60_000))[2:]) for each in (name, f"{name}-adding"))

    def unless_listed(rows, wanted):
        return 0 if wanted in [row[0] for row in rows] else GROUP_FORBIDDEN

    def delete_offsets():
        return error_at(client, OffsetDelete, ">h") or error_at(client, OffsetDelete, ">23xh")

    def fetch_offsets():
        answer = ask(OffsetFetchRequest[2]("a-g", [("a-t", [0])]))
        return answer.error_code or answer.topics[0][1][0][3]

    return {
        "Metadata": ({TOPIC: DESCRIBE}, lambda: client.metadata(["a-t"]).topics[0][0]),
        "ListOffsets": ({TOPIC: DESCRIBE}, lambda: client.find("a-t", -1)[0]),
        "OffsetForLeaderEpoch": ({TOPIC: DESCRIBE}, lambda: ask(OffsetForLeaderEpoch(-1, [("a-t", [(0, -1, 0)])]))[1][0][1][0][0]),
        "Fetch": ({TOPIC: READ}, lambda: client.fetch("a-t", 0).error),
        "Produce": ({TOPIC: WRITE}, lambda: client.produce("a-t", batch([b"x"])).error),
        "DescribeProducers": ({TOPIC: READ}, lambda: ask(DescribeProducers([("a-t", [0])]))[1][0][1][0][1]),
        "CreateTopics": ({TOPIC: CREATE}, lambda: ask(CreateTopics([("a-t", 1, 1, [], [])], 30_000, False))[1][0][2]),
        "CreatePartitions": ({TOPIC: ALTER},
                             lambda: ask(CreatePartitionsRequest[0]([("a-t", (2, None))], 30_000, True)).topic_errors[0][1]),
        "DeleteRecords": ({TOPIC: DELETE}, lambda: ask(DeleteRecords([("a-t", [(0, 0)])], 30_000)).topics[0][1][0][2]),
        "DeleteTopics": ({TOPIC: DELETE}, lambda: ask(DeleteTopics([("a-old", bytes(16))], 30_000))[1][0][2]),
        "DescribeConfigs": ({TOPIC: DESCRIBE_CONFIGS}, lambda: ask(DescribeConfigsRequest[0]([(2, "a-t", None)])).resources[0][0]),
        "AlterConfigs": ({TOPIC: ALTER_CONFIGS}, lambda: ask(AlterConfigsRequest[0]([(2, "a-t", [])], True)).resources[0][0]),
        "IncrementalAlterConfigs": ({TOPIC: ALTER_CONFIGS}, lambda: ask(IncrementalAlterConfigs([(2, "a-t", [])], True)).results[0][0]),

        "JoinGroup": ({GROUP: READ}, lambda: ask(JoinGroupRequest[0]("a-g", 1, "", "consumer", [("range", b"")])).error_code),
        "SyncGroup": ({GROUP: READ}, lambda: ask(SyncGroupRequest[0]("a-none", 1, "m", [])).error_code),
        "Heartbeat": ({GROUP: READ}, lambda: ask(HeartbeatRequest[0]("a-none", 1, "m")).error_code),
        "LeaveGroup": ({GROUP: READ}, lambda: ask(LeaveGroupRequest[0]("a-none", "m")).error_code),
        "ConsumerGroupHeartbeat": ({GROUP: READ, TOPIC: DESCRIBE}, lambda: error_at(
            client, ConsumerHeartbeat(name, "m", 0, None, None, 1000, ["a-t"], None, None, []), ">5xh")),
        "ConsumerGroupDescribe": ({GROUP: DESCRIBE}, lambda: ask(ConsumerDescribe(["a-none"], False))[1][0][0]),
        "DescribeGroups": ({GROUP: DESCRIBE}, lambda: ask(DescribeGroupsRequest[0](["a-g"])).groups[0][0]),
        "ListGroups": ({GROUP: DESCRIBE}, lambda: unless_listed(ask(ListGroupsRequest[1]()).groups, "a-g")),
        "OffsetCommit": ({GROUP: READ, TOPIC: READ},
                         lambda: ask(OffsetCommitRequest[2]("a-g", -1, "", -1, [("a-t", [(0, 0, "")])])).topics[0][1][0][1]),
        "OffsetFetch": ({GROUP: DESCRIBE, TOPIC: DESCRIBE}, fetch_offsets),
        "OffsetDelete": ({GROUP: DELETE, TOPIC: READ}, delete_offsets),
        "DeleteGroups": ({GROUP: DELETE}, lambda: ask(DeleteGroupsRequest[0](["a-none"])).results[0][1]),

        "FindCoordinator": ({TRANSACTIONAL_ID: DESCRIBE}, lambda: ask(FindCoordinator(name, 1))[1]),
        "InitProducerId": ({TRANSACTIONAL_ID: WRITE}, lambda: ask(InitProducerId("a-x", 60_000))[1]),
        "AddPartitionsToTxn": ({TRANSACTIONAL_ID: WRITE, TOPIC: WRITE}, lambda: error_of(ask(life.add(place)))),
        "Produce in a transaction": ({TRANSACTIONAL_ID: WRITE, TOPIC: WRITE}, lambda: produced(ask(life.produce(place, "x"))).error),
        "AddOffsetsToTxn": ({TRANSACTIONAL_ID: WRITE, GROUP: READ}, lambda: error_of(ask(life.add_group("a-h")))),
        "TxnOffsetCommit": ({TRANSACTIONAL_ID: WRITE, GROUP: READ, TOPIC: READ}, lambda: error_of(ask(life.offset("a-h", place, 0)))),
        "Produce 12": ({TRANSACTIONAL_ID: WRITE, TOPIC: WRITE}, lambda: error_at(
            client, AddingProduce(adding.name, -1, 30_000, adding.produce(place, "x").topics), ">11xh")),
        "TxnOffsetCommit 5": ({TRANSACTIONAL_ID: WRITE, GROUP: READ, TOPIC: READ}, lambda: error_of(ask(
            AddingOffsetCommit(adding.name, "a-h", *adding.life, -1, "", None, [("a-t", [(0, 0, -1, "")])])))),
        "EndTxn": ({TRANSACTIONAL_ID: WRITE}, lambda: error_of(ask(life.end(False)))),
        "DescribeTransactions": ({TRANSACTIONAL_ID: DESCRIBE}, lambda: ask(DescribeTransactions(["a-x"]))[1][0][0]),
        "ListTransactions": ({TRANSACTIONAL_ID: DESCRIBE}, lambda: unless_listed(ask(ListTransactions([], []))[3], "a-x")),

        "CreateTopics of any name": ({CLUSTER: CREATE}, lambda: ask(CreateTopics([("wages", 1, 1, [], [])], 30_000, False))[1][0][2]),
        "DeleteTopics of any name": ({CLUSTER: DELETE}, lambda: ask(DeleteTopics([("old", bytes(16))], 30_000))[1][0][2]),
        "ListGroups of any name": ({CLUSTER: DESCRIBE}, lambda: unless_listed(ask(ListGroupsRequest[1]()).groups, "other")),
        "InitProducerId without a topic": ({CLUSTER: IDEMPOTENT_WRITE}, lambda: ask(InitProducerId(None, 60_000))[1]),
        "DescribeConfigs of a broker": ({CLUSTER: DESCRIBE_CONFIGS},
                                        lambda: ask(DescribeConfigsRequest[0]([(4, "1", None)])).resources[0][0]),
        "DescribeLogDirs": ({CLUSTER: DESCRIBE}, lambda: ask(DescribeLogDirs(None))[1]),
        "DescribeQuorum": ({CLUSTER: DESCRIBE}, lambda: ask(DescribeQuorum([("__cluster_metadata", [(0,)])]))[0]),
        "IncrementalAlterConfigs of a broker": ({CLUSTER: ALTER_CONFIGS}, lambda: ask(IncrementalAlterConfigs(
            [(4, "1", [("leader.replication.throttled.rate", 1, None)])], False)).results[0][0]),
        "ElectLeaders": ({CLUSTER: ALTER}, lambda: ask(ElectLeaders(0, None, 30_000))[1]),
        "ListPartitionReassignments": ({CLUSTER: DESCRIBE}, lambda: ask(ListReassignments(30_000, None))[1]),
        "AlterPartitionReassignments": ({CLUSTER: ALTER}, lambda: ask(Reassign(30_000, []))[1]),
        "DescribeAcls": ({CLUSTER: DESCRIBE}, lambda: ask(api.DescribeAcls(*api.EVERYTHING))[1]),
        "CreateAcls": ({CLUSTER: ALTER}, lambda: ask(api.CreateAcls([api.acl("bob", READ, TOPIC, "b")]))[1][0][0]),
        "DeleteAcls": ({CLUSTER: ALTER}, lambda: ask(api.DeleteAcls([api.acl("bob", READ, TOPIC, "b")]))[1][0][0]),
        "DescribeUserScramCredentials": ({CLUSTER: DESCRIBE}, lambda: ask(api.DescribeCredentials(None))[1]),
        "AlterUserScramCredentials": ({CLUSTER: ALTER}, lambda: api.alter_credentials(client, api.credential("bob", 1, "p"))[0]),
        "DescribeClientQuotas": ({CLUSTER: DESCRIBE_CONFIGS}, lambda: ask(api.DescribeQuotas([], False))[1]),
        "AlterClientQuotas": ({CLUSTER: ALTER_CONFIGS}, lambda: api.set_quotas(client, "bob", producer_byte_rate=1)),
    }


class AclOperationsTest(AccessCase):
    def check_each_operation(self, resource, refusal):
        """The user has one operation on `resource`. Unless that is the cluster, it has all on the other resources."""
        self.secure_node()
        self.certificate("app")
        self.admin("user", "add", "app")
        operator, client = self.raw("operator"), self.raw("app")

        def create_topic(name):
            self.assertIn(operator.ask(CreateTopics([(name, 1, 1, [], [])], 30_000, False))[1][0][2], (0, 36))

        self.admin("topic", "create", "a-t", "--topic-format=new")
        wait_until(lambda: operator.find("a-t", -1)[0] == 0, "the partition has a leader")
        wait_until(lambda: operator.ask(InitProducerId("a-x", 60_000))[1] == 0, "transactions work")
        for group in "a-g", "other":
            operator.ask(OffsetCommitRequest[2](group, -1, "", -1, [("orders", [(0, 0, "")])]))
        others = [TOPIC, GROUP, TRANSACTIONAL_ID] if resource != CLUSTER else []
        for operation in api.OPERATIONS:
            if resource in (TOPIC, CLUSTER):
                create_topic("a-old" if resource == TOPIC else "old")
            api.delete(operator)
            granted = api.acl("app", operation, resource, *(("a-", PREFIXED) if others else ()))
            api.create(operator, granted, *(api.acl("app", ALL, other, "a-", PREFIXED) for other in others if other != resource))
            for request, (needs, send) in table(client, f"a-{operation}").items():
                if resource not in needs:
                    continue
                with self.subTest(request=request, operation=operation):
                    error = send()
                    if operation in (ALL, needs[resource], *IMPLIED_BY.get(needs[resource], ())):
                        self.assertNotIn(error, REFUSALS)
                    else:  # A list leaves out what is forbidden, and a topic has an error of its own.
                        self.assertIn(error, REFUSALS if request.startswith("List") or "any name" in request else [refusal])
            if resource == TOPIC and operation == READ:
                self.assertEqual(client.ask(Metadata([(bytes(16), "a-t")], False, True))[4][0][5], 1 << READ | 1 << DESCRIBE)

    def test_on_a_topic(self):
        self.check_each_operation(TOPIC, TOPIC_FORBIDDEN)

    def test_on_a_group(self):
        self.check_each_operation(GROUP, GROUP_FORBIDDEN)

    def test_on_a_transactional_id(self):
        self.check_each_operation(TRANSACTIONAL_ID, ID_FORBIDDEN)

    def test_on_the_cluster(self):
        self.check_each_operation(CLUSTER, CLUSTER_FORBIDDEN)


if __name__ == "__main__":
    unittest.main()
