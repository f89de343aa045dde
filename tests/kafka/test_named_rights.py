"""Rights on the names of topics, consumer groups and transactional ids (docs/kafka/access.md)."""

import json
import unittest

from kafka import KafkaAdminClient, KafkaConsumer
from kafka.admin import ConfigResource, NewPartitions, NewTopic
from kafka.errors import GroupAuthorizationFailedError, TopicAuthorizationFailedError
from kafka.protocol.admin import DeleteGroupsRequest, DescribeGroupsRequest, ListGroupsRequest
from kafka.protocol.commit import OffsetCommitRequest, OffsetFetchRequest
from kafka.protocol.group import HeartbeatRequest, LeaveGroupRequest, SyncGroupRequest

from flexible import flexible
from harness.env import seconds, wait_until
from raw_client import UNKNOWN_TOPIC, batch, records
from state_case import DeleteRecords, InitProducerId
from test_access import PASSWORD, TOPIC_FORBIDDEN, AccessCase
from test_tools import DeleteTopics, Metadata, fetch

GROUP_FORBIDDEN, TRANSACTION_FORBIDDEN = 30, 53
# These answers have the layout of a refusal: no members, and no assignment.
ConsumerHeartbeat = flexible(68, 1, ("text", "text", "i", "text", "text", "i", ["text"], "text", "text", ["i"]),
                             ("i", "h", "text", "text", "i", "i", "b"))
ConsumerDescribe = flexible(69, 0, (["text"], "?"), ("i", [("h", "text", "text", "text", "i", "i", "text", ["i"], "i")]))
OffsetsOfGroups = flexible(9, 8, ([("text", ["i"])], "?"), ("i", [("text", [("text", [("i", "q", "i", "text", "h")])], "h")]))


class NamedRightsTest(AccessCase):
    def application(self, name):
        """A user with the rights of a Streams application that reads `orders`. Returns a connection of it."""
        self.certificate(name)
        self.admin("user", "add", name, "--new-password-file", self.password_file(PASSWORD), "--rights", "admin",
                   "--on-topics", f"{name}-*", "--on-consumer-groups", name, "--on-transactional-ids", f"{name}-*")
        self.admin("user", "grant", name, "--rights", "read", "--on-topics", "orders")
        return self.raw(name)

    def options_of(self, name):
        return {**self.python_options("SCRAM-SHA-512"), "sasl_plain_username": name}

    def topic_id(self, name):
        return self.raw("operator").ask(Metadata([(bytes(16), name)], False, False))[4][0][2]

    def test_an_application_manages_its_own_topics_and_no_others(self):
        self.secure_node(kafka_auto_create=None)
        billing = self.application("billing")
        admin = KafkaAdminClient(**self.options_of("billing"))
        self.addCleanup(admin.close)
        admin.create_topics([NewTopic("billing-store", 1, 1)], timeout_ms=30_000)
        admin.create_partitions({"billing-store": NewPartitions(2)}, timeout_ms=30_000)
        wait_until(lambda: billing.metadata(["billing-auto"], create=True).topics[0][0] == 0, "it is created when asked for")
        self.assertEqual(billing.metadata(["billing2"], create=True).topics[0][0], TOPIC_FORBIDDEN)
        self.assertEqual([topic[1] for topic in billing.metadata().topics], ["billing-auto", "billing-store", "orders"])
        wait_until(lambda: billing.find("billing-store", -1)[0] == 0, "the partition has a leader")
        self.kcat("-P", "-t", "billing-store", "-p", 0, *self.sasl("SCRAM-SHA-512"), "-X", "sasl.username=billing",
                  "-X", "enable.idempotence=true", stdin=b"one\n")
        self.assertEqual([value for _, value in records(billing.fetch("billing-store", 0, wait_ms=20_000))], [b"one"])
        for topic, error in ("billing-store", 0), ("orders", TOPIC_FORBIDDEN):
            changed = admin.alter_configs([ConfigResource("TOPIC", topic, {"retention.ms": "86400000"})])
            self.assertEqual(changed.resources[0][0], error)
            self.assertEqual(billing.ask(DeleteRecords([(topic, [(0, -1)])], 30_000)).topics[0][1][0][2], error)
        self.assertEqual(billing.produce("orders", batch([b"x"])).error, TOPIC_FORBIDDEN)
        self.assertEqual(billing.fetch("wages", 0).error, TOPIC_FORBIDDEN)
        self.assertRaisesRegex(TopicAuthorizationFailedError, "admin", admin.create_topics, [NewTopic("billing2-store", 1, 1)])
        self.assertRaises(TopicAuthorizationFailedError, admin.create_partitions, {"orders": NewPartitions(2)})
        self.assertRaises(TopicAuthorizationFailedError, admin.delete_topics, ["orders"])
        own = json.loads(self.admin("topic", "describe", "billing-store", "--json"))["partitions"][0]["group"]
        for command in "read", "append":
            self.assertIn("right", self.run_as(self.tls / "user-billing", command, "--group", own, stdin=b"x\n", check=1))
        admin.delete_topics(["billing-store"], timeout_ms=30_000)
        wait_until(lambda: billing.metadata(["billing-store"]).topics[0][0] == UNKNOWN_TOPIC, "it is deleted")
        self.wait_for_audit(event="kafka_create_topic", user="billing", outcome="ok", detail="billing-store")
        self.wait_for_audit(event="kafka_create_topic", user="billing", outcome="forbidden", detail="billing2-store")
        self.wait_for_audit(event="change_access", outcome="ok", detail="grant billing read on topic orders")

        for name, error in ("billing-1", 0), ("shipping-1", TRANSACTION_FORBIDDEN):
            self.assertEqual(billing.ask(InitProducerId(name, 1000)).error, error)
        self.wait_for_audit(event="kafka_transaction", user="billing", outcome="forbidden", detail="shipping-1")
        self.assertEqual(len(self.audit(event="kafka_transaction")), 1)

    def test_ids_and_fetch_sessions_follow_the_rights_on_names(self):
        self.secure_node()
        billing, orders, wages = self.application("billing"), self.topic_id("orders"), self.topic_id("wages")
        wait_until(lambda: billing.find("orders", -1)[0] == 0, "the partition has a leader")
        self.assertEqual(billing.ask(Metadata([(wages, None)], False, False))[4][0][:2], (TOPIC_FORBIDDEN, None))
        self.assertEqual(billing.ask(DeleteTopics([(None, orders)], 30_000))[1][0][2], TOPIC_FORBIDDEN)
        _, session, answer = fetch(billing, {orders: 0, wages: 0}, epoch=0)
        self.assertEqual((answer[orders].error, answer[wages].error), (0, TOPIC_FORBIDDEN))
        self.admin("user", "revoke", "billing", "--rights", "read", "--on-topics", "o*")
        self.assertEqual(self.anna().produce("orders", batch([b"secret"])).error, 0)
        self.assertEqual(fetch(billing, {}, session, 1)[2][orders], (TOPIC_FORBIDDEN, -1, -1, b""))
        self.admin("user", "grant", "billing", "--rights", "read", "--on-topics", "w*")
        self.assertEqual(fetch(billing, {}, session, 2)[2][wages].error, 0)

    def test_an_application_cannot_take_the_consumer_group_of_another(self):
        self.secure_node()
        billing, shipping, anna = self.application("billing"), self.application("shipping"), self.anna()
        wait_until(lambda: anna.find("orders", -1)[0] == 0, "the partition has a leader")
        self.assertEqual(anna.produce("orders", batch([b"one"])).error, 0)

        def consumer(user):
            made = KafkaConsumer("orders", group_id="billing", auto_offset_reset="earliest", fetch_max_wait_ms=10,
                                 enable_auto_commit=False, consumer_timeout_ms=seconds(30_000), **self.options_of(user))
            self.addCleanup(made.close)
            return made

        def commit(client, group, topic="orders"):
            return client.ask(OffsetCommitRequest[2](group, -1, "", -1, [(topic, [(0, 0, "")])])).topics[0][1][0][1]

        def listed(client):
            return sorted(row[0] for row in client.ask(ListGroupsRequest[1]()).groups)

        owner = consumer("billing")
        self.assertEqual(next(owner).value, b"one")
        owner.commit()
        self.assertRaises(GroupAuthorizationFailedError, next, consumer("shipping"))
        member = billing.ask(DescribeGroupsRequest[0](["billing"])).groups[0][5][0][0]
        for request in (HeartbeatRequest[0]("billing", 1, member), LeaveGroupRequest[0]("billing", member),
                        SyncGroupRequest[0]("billing", 1, member, []), OffsetFetchRequest[2]("billing", None)):
            self.assertEqual(shipping.ask(request).error_code, GROUP_FORBIDDEN, request)
        owner.close()
        self.assertEqual([commit(shipping, group) for group in ("billing", "shipping2", "shipping")], [GROUP_FORBIDDEN] * 2 + [0])
        self.assertEqual([row[0] for row in shipping.ask(DescribeGroupsRequest[0](["billing", "shipping"])).groups], [GROUP_FORBIDDEN, 0])
        self.assertEqual(shipping.ask(DeleteGroupsRequest[0](["billing"])).results, [("billing", GROUP_FORBIDDEN)])
        join = ConsumerHeartbeat("billing", "m", 0, None, None, 1000, ["orders"], None, None, [])
        self.assertEqual((shipping.ask(join)[1], shipping.ask(ConsumerDescribe(["billing"], False))[1][0][0]), (GROUP_FORBIDDEN,) * 2)
        _, groups = shipping.ask(OffsetsOfGroups([("billing", None), ("shipping", None)], False))
        self.assertEqual([(len(topics), error) for _, topics, error in groups], [(0, GROUP_FORBIDDEN), (1, 0)])
        self.assertEqual(listed(shipping), ["shipping"])
        self.wait_for_audit(event="kafka_consumer_group", user="shipping", outcome="forbidden", detail="billing")

        # Rights on numbered groups show the offsets of their topics, and change none.
        self.assertEqual((commit(anna, "billing"), commit(anna, "any"), listed(anna)), (GROUP_FORBIDDEN, GROUP_FORBIDDEN, ["billing", "shipping"]))
        self.assertEqual(anna.ask(DeleteGroupsRequest[0](["billing"])).results, [("billing", GROUP_FORBIDDEN)])
        self.assertEqual((anna.ask(join)[1], anna.ask(OffsetFetchRequest[2]("billing", None)).topics[0][1][0][1]), (GROUP_FORBIDDEN, 1))
        self.node.wait_for_log("sluice user grant anna --rights read --on-consumer-groups NAME")
        self.admin("user", "grant", "anna", "--rights", "read,append", "--on", "all")
        self.admin("user", "grant", "anna", "--rights", "read", "--on-consumer-groups", "any")
        self.assertEqual((commit(anna, "billing"), commit(anna, "any")), (GROUP_FORBIDDEN, 0))
        self.admin("user", "grant", "anna", "--rights", "trim", "--on", "all")  # as anonymous has in the mode `both`
        self.assertEqual(commit(anna, "shipping"), 0)
        self.assertIn("keeps this right", self.admin("user", "revoke", "anna", "--rights", "read", "--on-consumer-groups", "any", check=1))
        # Offsets of a topic that it may not read do not lock the owner out.
        self.assertEqual((commit(self.raw("operator"), "shipping", "wages"), commit(shipping, "shipping")), (0, 0))
        self.admin("user", "grant", "shipping", "--rights", "status", "--on-consumer-groups", "*")
        self.assertEqual(listed(shipping), ["any", "billing", "shipping"])
        self.assertGreater(shipping.ask(OffsetFetchRequest[2]("billing", None)).topics[0][1][0][1], 0)
        self.assertEqual(commit(shipping, "billing"), GROUP_FORBIDDEN)
        self.admin("user", "revoke", "shipping", "--rights", "admin", "--on-consumer-groups", "shipping")
        self.assertEqual(commit(shipping, "shipping"), GROUP_FORBIDDEN)

    def test_the_command_refuses_bad_names_and_a_backup_keeps_good_ones(self):
        self.secure_cluster()
        self.admin("user", "add", "app", "--new-password-file", self.password_file(PASSWORD), "--rights", "read,append",
                   "--on-topics", "app-*", "--on-consumer-groups", "app", "--on-transactional-ids", "*")
        self.assertIn("read,append on topic app-*; read on consumer_group app; append on transactional_id *",
                      self.admin("user", "list", "app"))
        for option, name, said in (("topics", "a*b", "before its end"), ("topics", "a/b", "fits no topic"),
                                   ("consumer-groups", "g" * 256, "255 bytes"), ("transactional-ids", "t", "none of these")):
            self.assertIn(said, self.admin("user", "grant", "app", "--rights", "read", f"--on-{option}", name, check=2))
        self.assertIn("keeps this right by 'read,append on topic app-*'",
                      self.admin("user", "revoke", "app", "--rights", "read", "--on-topics", "app-1", check=1))
        users = json.loads(self.admin("user", "list", "app", "--json"))["users"]
        self.assertEqual((users[0]["has_scram_sha_512"], users[0]["name_grants"][0]),
                         (True, {"rights": ["read", "append"], "kind": "topic", "name": "app-", "is_prefix": True}))
        self.admin("backup", f"{self.directory}/backup", "--with-users")
        node = self.cluster(1, start=False, name="new", tls_dir=self.tls / "node-1").nodes[1]
        own = [f"--{key}={node.options[key]}" for key in ("cluster-id", "node-id", "data-dir", "shards", "segment-bytes")]
        self.sluice("restore", f"{self.directory}/backup", *own, check=0)
        node.start()
        self.assertEqual(json.loads(self.admin("user", "list", "app", "--json"))["users"], users)
        self.admin("user", "grant", "app", "--rights", "read", "--on", "all")
        self.assertIn("keeps this right by 'read on all'",
                      self.admin("user", "revoke", "app", "--rights", "read", "--on-topics", "wages", check=1))


if __name__ == "__main__":
    unittest.main()
