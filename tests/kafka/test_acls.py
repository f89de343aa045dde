"""ACLs, credentials and quotas by Kafka's requests (docs/kafka/access.md). test_acl_operations.py has what ACLs allow."""

import json
import subprocess
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from kafka.protocol.commit import OffsetCommitRequest, OffsetFetchRequest

import acl_requests as api
from acl_requests import (ALL, ALLOW, ALTER, ANY, CLUSTER, DENY, DESCRIBE, GROUP, MATCH, PREFIXED, READ, SHA_256, SHA_512,
                          TOPIC, TRANSACTIONAL_ID, WRITE, acl)
from client_process import INSTALLED, PROGRAMS
from harness.env import die_with_parent, free_port, seconds, wait_until
from raw_client import batch, fetch_request, fetched, produce_request, records
from test_access import LOGIN_FAILED, PASSWORD, TOPIC_FORBIDDEN, AccessCase
from test_tools import CreateTopics

GROUP_FORBIDDEN, CLUSTER_FORBIDDEN, INVALID_REQUEST, POLICY_VIOLATION = 30, 31, 42, 44
UNSUPPORTED_MECHANISM, THROTTLED, NOT_FOUND, DUPLICATE, UNACCEPTABLE = 33, 89, 91, 92, 93


class AclsTest(AccessCase):
    def login(self, user, password):
        client = self.raw()
        self.assertEqual(self.plain_login(client, f"\0{user}\0{password}").error_code, 0)
        return client

    def test_acls_read_back_and_filters_match_as_in_kafka(self):
        self.secure_node()
        operator = self.raw("operator")
        made = exact, written, prefix, star, group, cluster = (
            acl("bob", READ, TOPIC, "orders"), acl("bob", WRITE, TOPIC, "orders"), acl("CN=eve", ALL, TOPIC, "ord", PREFIXED),
            acl("*", DESCRIBE, TOPIC, "*"), acl("bob", READ, GROUP, "orders"), acl("bob", 12, CLUSTER))
        api.create(operator, *made, exact)
        self.assertEqual(api.acls(operator), sorted(made))
        for wanted, found in (((TOPIC, "orders", MATCH, None, None, ANY, ANY), [exact, written, prefix, star]),
                              ((TOPIC, "or", MATCH, None, None, ANY, ANY), [star]),
                              ((ANY, "orders", ANY, None, "*", READ, ALLOW), [exact, group]),
                              ((ANY, None, PREFIXED, None, None, ANY, ANY), [prefix]),
                              ((ANY, None, ANY, "User:*", None, ANY, ANY), [star]),
                              ((ANY, None, MATCH, None, None, DESCRIBE, ANY), [star]),
                              ((ANY, None, ANY, None, "10.0.0.1", ANY, ANY), []), ((ANY, None, ANY, None, None, ANY, DENY), []),
                              (cluster, [cluster])):
            self.assertEqual(api.acls(operator, wanted), sorted(found), wanted)
        self.assertEqual(self.users(), ["anna", "anonymous", "operator"])
        self.assertIn("Read,Write on topic orders; Read on consumer_group orders", self.admin("user", "list", "bob"))

        bad = {"DENY": (*exact[:6], DENY), "host": (*exact[:4], "10.0.0.1", READ, ALLOW), "User:NAME": (*exact[:3], "Group:a", *exact[4:]),
               "255 bytes": acl("bob", READ, GROUP, "g" * 256), "kafka-cluster": acl("bob", READ, CLUSTER, "other"),
               "operation": acl("bob", ANY, TOPIC, "t"), "LITERAL": acl("bob", READ, TOPIC, "t", MATCH)}
        *refused, last = operator.ask(api.CreateAcls([*bad.values(), exact]))[1]
        self.assertEqual([(error, said in message) for said, (error, message) in zip(bad, refused)], [(INVALID_REQUEST, True)] * len(bad))
        self.assertEqual(last, (0, None))
        many = [acl("bob", READ, TOPIC, f"t{number}") for number in range(4999)]
        self.assertEqual({error for error, _ in operator.ask(api.CreateAcls(many))[1]}, {POLICY_VIOLATION})

        self.assertEqual(api.delete(operator, (TOPIC, "orders", MATCH, None, None, WRITE, ANY)), [written])
        self.assertEqual(api.delete(operator), sorted({*made} - {written}))
        self.assertEqual(api.acls(operator), [])
        self.wait_for_audit(event="kafka_delete_acls", user="operator", outcome="ok", detail="User:bob Write on Topic:LITERAL:orders")

    def test_an_acl_for_a_common_name_admits_that_certificate_at_this_port_alone(self):
        self.secure_node()
        operator, alice = self.raw("operator"), self.certificate("alice")
        self.certificate("anna")
        self.assert_closed(self.raw("alice"))
        made = [acl("CN=alice", ALL, TOPIC, "wages"), acl("CN=anna", WRITE, TOPIC, "wages"), acl("CN=alice", READ, GROUP, "payroll")]
        api.create(operator, *made)
        self.assertEqual(api.acls(operator), sorted(made))
        login = [f"-X{key}={value}" for key, value in (("security.protocol", "SSL"), ("ssl.ca.location", self.authority), ("broker.address.family", "v4"),
                                                       ("ssl.certificate.location", f"{alice}/tls.crt"), ("ssl.key.location", f"{alice}/tls.key"))]
        self.kcat("-P", "-t", "wages", *login, stdin=b"one\n")
        self.assertEqual(self.kcat("-G", "payroll", "-Xauto.offset.reset=earliest", *login, "-c", 1, "wages").stdout, b"one\n")
        client = self.raw("alice")
        self.assertEqual(client.produce("orders", batch([b"x"])).error, TOPIC_FORBIDDEN)
        self.assertIn("no user alice", self.run_as(alice, "read", "--group", self.orders, check=1))
        self.assertEqual([each.produce("wages", batch([b"x"])).error for each in (self.raw("anna"), self.anna())], [0, TOPIC_FORBIDDEN])

        for name in "alice", "anna":
            self.assertEqual(api.set_quotas(operator, f"CN={name}", producer_byte_rate=10), 0)
            self.assertGreater(self.raw(name).ask(produce_request("wages", batch([bytes(1000)]))).throttle_time_ms, 10_000)
        self.assertIn("CN=anna", self.admin("user", "list", "anna"))
        self.assertIn("by the ACL", self.admin("user", "revoke", "anna", "--rights", "append", "--on-topics", "wages", check=1))
        self.admin("user", "remove", "alice")
        self.assert_closed(client)
        self.assertEqual((api.acls(operator), list(api.quotas(operator))), ([made[1]], ["CN=anna"]))
        api.create(operator, made[0])
        self.assert_closed(self.raw("alice"))  # Her certificate is older than the removal.

    def test_a_principal_that_no_client_can_be_is_refused(self):
        self.secure_node()
        operator = self.raw("operator")
        for name in "CN=eve,O=x", "O=x", "cn=eve", "CN=", "CN=*", "CN=anonymous", "eve*", "a b", "e" * 65, "":
            (error, message), = operator.ask(api.CreateAcls([acl(name, READ, TOPIC, "orders")]))[1]
            self.assertEqual((error, "User:CN=NAME" in message), (INVALID_REQUEST, True), name)
            self.assertEqual(api.set_quotas(operator, name, producer_byte_rate=1), INVALID_REQUEST, name)
        self.assertEqual([api.set_quotas(operator, "*", producer_byte_rate=rate) for rate in (1, None)], [INVALID_REQUEST, 0])
        self.assertEqual((api.acls(operator), api.quotas(operator)), ([], {}))

    def test_rights_by_name_are_listed_and_deleted_as_acls(self):
        self.secure_node()
        operator, anna = self.raw("operator"), self.anna()
        self.admin("user", "grant", "anna", "--rights", "read,append", "--on-topics", "w*", "--on-transactional-ids", "*")
        reads, writes = acl("anna", READ, TOPIC, "w", PREFIXED), acl("anna", WRITE, TOPIC, "w", PREFIXED)
        api.create(operator, reads)
        self.assertEqual(api.acls(operator), [reads, writes, acl("anna", WRITE, TRANSACTIONAL_ID, "*")])
        self.assertEqual(api.delete(operator, reads), [reads])
        self.assertEqual((anna.fetch("wages", 0).error, anna.produce("wages", batch([b"x"])).error), (TOPIC_FORBIDDEN, 0))
        api.delete(operator)
        self.assertEqual((anna.produce("wages", batch([b"x"])).error, anna.produce("orders", batch([b"x"])).error), (TOPIC_FORBIDDEN, 0))

        # An ACL on a topic opens no group.
        operator.ask(OffsetCommitRequest[2]("payroll", -1, "", -1, [("wages", [(0, 0, "")])]))
        api.create(operator, acl("anna", READ, TOPIC, "wages"))
        self.assertEqual(anna.ask(OffsetCommitRequest[2]("payroll", -1, "", -1, [("wages", [(0, 1, "")])])).topics[0][1][0][1], GROUP_FORBIDDEN)
        self.assertEqual(anna.ask(OffsetFetchRequest[2]("payroll", None)).topics[0][1][0][1], 0)
        revoke = "user", "revoke", "anna", "--on-topics", "wages", "--rights"
        self.assertIn("by the ACL 'Read on topic wages'", self.admin(*revoke, "read", check=1))
        self.admin(*revoke, "append")
        # Her right on the group of orders covers that topic, and no other.
        self.assertIn("keeps this right by", self.admin("user", "revoke", "anna", "--on-topics", "orders", "--rights", "read", check=1))

    def test_credentials_add_users_and_alter_on_the_cluster_opens_no_other_port(self):
        self.secure_node()
        operator = self.raw("operator")
        api.create(operator, acl("tool", ALTER, CLUSTER), acl("bob", ALL, TOPIC, "*"))
        self.assertEqual(api.alter_credentials(operator, api.credential("tool", SHA_256, "tool")), [0])
        tool = self.login("tool", "tool")
        self.assertEqual(api.alter_credentials(tool, api.credential("bob", SHA_256, "one", 5000), api.credential("bob", SHA_512, "two", 8192)), [0])
        self.assertEqual(tool.ask(api.DescribeCredentials([("anna",), ("bob",)]))[3],
                         [("anna", 0, None, [(SHA_256, 100_000), (SHA_512, 100_000)]), ("bob", 0, None, [(SHA_256, 5000), (SHA_512, 8192)])])
        self.assertEqual([row[:2] for row in tool.ask(api.DescribeCredentials([("bob",), ("bob",), ("operator",)]))[3]],
                         [("bob", DUPLICATE), ("operator", NOT_FOUND)])
        for mechanism, password in ("SCRAM-SHA-256", "one"), ("SCRAM-SHA-512", "two"):
            self.kcat("-P", "-t", "wages", *self.sasl(mechanism, password), "-X", "sasl.username=bob", stdin=b"x\n")
        native = "read", "--group", self.orders, "--user", "bob", "--password-file", self.password_file("one")
        self.assertIn("right", self.run_as(self.tls / "public", *native, check=1))
        self.wait_for_audit(event="login", user="bob", outcome="ok", detail="by password")

        good = api.credential("eve", SHA_256, "p")
        for error, *upsertions in ((CLUSTER_FORBIDDEN, api.credential("operator", SHA_256, "p")), (CLUSTER_FORBIDDEN, api.credential("anna", SHA_512, "p")),
                                   (UNACCEPTABLE, ("anonymous", *good[1:])), (UNACCEPTABLE, ("a b", *good[1:])), (DUPLICATE, good, good),
                                   (UNSUPPORTED_MECHANISM, ("eve", 3, *good[2:])), (UNACCEPTABLE, ("eve", SHA_512, *good[2:])),
                                   *((UNACCEPTABLE, (*good[:2], count, *good[3:])) for count in (0, 4095, 16_385)),
                                   *((UNACCEPTABLE, (*good[:3], salt, good[4])) for salt in (b"", bytes(257)))):
            self.assertEqual(api.alter_credentials(tool, *upsertions), [error], upsertions)
        self.assertEqual(api.alter_credentials(tool, deletions=[("anna", SHA_256), ("bob", SHA_256), ("eve", SHA_256)]), [CLUSTER_FORBIDDEN, 0, NOT_FOUND])
        self.assertEqual(self.plain_login(self.raw(), "\0bob\0one").error_code, LOGIN_FAILED)
        self.assertEqual(api.alter_credentials(tool, deletions=[("bob", SHA_512)]), [0])
        self.assertEqual(self.users(), ["anna", "anonymous", "operator", "tool"])
        self.wait_for_audit(event="kafka_alter_credentials", user="tool", outcome="ok", detail="User:bob delete SCRAM-SHA-512")
        self.wait_for_audit(event="kafka_alter_credentials", user="tool", outcome="forbidden", detail="operator")

        self.admin("access", "both")
        api.create(operator, acl("*", ALTER, CLUSTER))
        self.assertEqual(api.alter_credentials(self.raw(tls=False), good), [CLUSTER_FORBIDDEN])

    def test_quotas_read_back(self):
        self.secure_node()
        operator = self.raw("operator")
        bob, default = {"producer_byte_rate": 1024, "request_percentage": 12.5}, {"controller_mutation_rate": 0.1}
        self.assertEqual([api.set_quotas(operator, "bob", **bob, consumer_byte_rate=None), api.set_quotas(operator, None, **default),
                          api.set_quotas(operator, "eve", validate_only=True, **bob)], [0, 0, 0])
        for components, strict, found in (([], False, {"bob": bob, None: default}), ([], True, {}), ([("user", 0, "bob")], True, {"bob": bob}),
                                          ([("user", 1, None)], False, {None: default}), ([("user", 2, None)], True, {"bob": bob, None: default}),
                                          ([("user", 2, None), ("client-id", 2, None)], False, {})):
            self.assertEqual(api.quotas(operator, *components, strict=strict), found)
        for values in {"producer_byte_rate": 0.5}, {"consumer_byte_rate": -1}, {"request_percentage": float("nan")}, {"other": 1}:
            self.assertEqual(api.set_quotas(operator, "bob", **values), INVALID_REQUEST)
        self.assertIn("only users have quotas", operator.ask(api.AlterQuotas([([("client-id", "a")], [])], False))[1][0][1])
        self.assertIn("producer_byte_rate=1024 request_percentage=12.5", self.admin("user", "list"))
        self.assertEqual(api.set_quotas(operator, "bob", producer_byte_rate=None, request_percentage=None), 0)
        self.assertEqual(api.quotas(operator), {None: default})

    def test_quotas_hold_for_all_connections_of_a_user(self):
        self.secure_node()
        operator, clients = self.raw("operator"), [self.anna() for _ in range(4)]
        api.set_quotas(operator, "anna", producer_byte_rate=100_000)
        api.set_quotas(operator, None, consumer_byte_rate=100_000)
        for request in produce_request("orders", batch([bytes(100_000)])), fetch_request("orders", {0: 0}):
            began = time.monotonic()
            answers = [client.ask(request) for client in clients]
            self.assertGreater(time.monotonic() - began, 1.9)  # The first second is a burst, and the last request is not waited for.
        self.assertEqual([len(records(fetched(answer)[0])) for answer in answers], [1] * 4)

        api.set_quotas(operator, "anna", producer_byte_rate=10, consumer_byte_rate=10)
        for client, request in zip(clients, (produce_request("orders", batch([bytes(100_000)])), fetch_request("orders", {0: 0}))):
            self.assertGreater(client.ask(request).throttle_time_ms, 9_000_000)
            client.send(request)
        self.assertEqual(clients[2].find("orders", -1), (0, -1, 5))
        api.set_quotas(operator, "anna", producer_byte_rate=None, consumer_byte_rate=None)
        self.assertEqual(clients[0].receive().throttle_time_ms, 0)

        api.create(operator, acl("anna", ALL, TOPIC, "new", PREFIXED))
        api.set_quotas(operator, "anna", controller_mutation_rate=0.001)
        pause_ms, topics = clients[2].ask(CreateTopics([(name, 1, 1, [], []) for name in ("new-1", "new-2")], 30_000, False))
        self.assertEqual(([row[2] for row in topics], pause_ms > 900_000), ([0, THROTTLED], True))

    def test_a_tiny_default_quota_slows_the_admin_and_does_not_lock_it_out(self):
        self.secure_node()
        operator = self.raw("operator")
        self.assertEqual(api.set_quotas(operator, None, request_percentage=1e-7), 0)
        began = time.monotonic()
        for _ in range(3):
            operator.metadata()
        self.assertEqual(api.set_quotas(operator, None, request_percentage=None), 0)
        self.assertGreater(time.monotonic() - began, 1.9)  # Each request costs a second, and the first second is a burst.

    def test_the_right_status_shows_no_users(self):
        self.secure_node()
        self.admin("user", "grant", "anna", "--rights", "status", "--on", "all")
        self.admin("access", "both")
        self.admin("user", "grant", "anonymous", "--rights", "status", "--on", "all")
        for client in self.anna(), self.raw(tls=False):
            for request in api.DescribeAcls(*api.EVERYTHING), api.DescribeCredentials(None), api.DescribeQuotas([], False):
                self.assertEqual(client.ask(request)[1], CLUSTER_FORBIDDEN)

    def test_changes_at_all_nodes_lose_nothing_and_a_backup_keeps_them(self):
        cluster = self.cluster(3, start=False, segment_bytes=12 << 20, shards=2)
        for node in cluster.nodes.values():
            self.sluice("tls", "node", node.id, "--dir", self.tls, "--host", "localhost", check=0)
            node.kafka_port = free_port()
            node.options.update({"tls-dir": self.tls / f"node-{node.id}", "kafka": f"127.0.0.1:{node.kafka_port}"})
        cluster.start()
        self.authority = str(self.tls / "public/ca.crt")

        def serving():
            try:
                client = self.raw("operator")
                return client.ask(api.DescribeAcls(*api.EVERYTHING))[1] == 0 and client
            except OSError:
                return None

        clients = []
        for self.node in [*cluster.nodes.values()] * 2:
            clients.append(wait_until(serving, "the node has the users, and its features are active", 60))

        def work(number):
            own, other = clients[number], clients[3 + (number + 1) % 3]
            made = [acl("bob", READ + number, TOPIC, f"t{turn}") for turn in range(5)]
            for binding in made:
                api.create(own, binding)
                self.assertEqual(api.acls(other, binding), [binding])
            self.assertEqual(api.set_quotas(own, "bob", **{("producer_byte_rate", "consumer_byte_rate", "request_percentage")[number]: 7}), 0)
            return made

        with ThreadPoolExecutor(3) as pool:
            made = sorted(sum(pool.map(work, range(3)), []))
        self.assertEqual((api.acls(clients[0]), len(api.quotas(clients[1])["bob"])), (made, 3))
        self.assertEqual(api.alter_credentials(clients[2], api.credential("bob", SHA_256, "one")), [0])

        before = json.loads(self.admin("user", "list", "--json"))
        self.assertEqual(before["principals"][0]["acls"][0],
                         {"operations": ["Read", "Write", "Create"], "resource": "topic", "name": "t0", "is_prefix": False})
        self.admin("backup", f"{self.directory}/backup", "--with-users")
        node = self.cluster(1, start=False, name="new", tls_dir=self.tls / "node-1", segment_bytes=12 << 20, shards=2).nodes[1]
        own = [f"--{key}={node.options[key]}" for key in ("cluster-id", "node-id", "data-dir", "shards", "segment-bytes")]
        self.sluice("restore", f"{self.directory}/backup", *own, check=0)
        node.start()
        self.assertEqual(json.loads(self.admin("user", "list", "--json")), before)
        self.assertIn("right", self.run_as(self.tls / "public", "read", "--user", "bob", "--password-file", self.password_file("one"), check=1))


class AclClientsLongTest(AccessCase):
    """Each program manages access as the user `tool`, who has only an ACL."""

    def run_client(self, needs, *program):
        if not (INSTALLED / needs).exists():
            self.skipTest("needs tools/install-deps kafka")
        self.secure_node()
        self.admin("topic", "create", "wares", "--topic-format=new")
        operator = self.raw("operator")
        api.create(operator, acl("tool", ALL, CLUSTER))
        self.assertEqual(api.alter_credentials(operator, api.credential("tool", SHA_256, PASSWORD)), [0])
        self.assertEqual(api.set_quotas(operator, "bob", producer_byte_rate=1e6), 0)
        done = subprocess.run([*program, self.bootstrap, self.authority, PASSWORD], capture_output=True, text=True,
                              timeout=seconds(120), preexec_fn=die_with_parent)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertEqual(api.acls(operator), [acl("tool", ALL, CLUSTER)])

    def test_confluent_kafka_and_kafka_python(self):
        self.run_client("confluent", INSTALLED / "confluent/bin/python", PROGRAMS / "access.py")

    def test_kafkajs(self):
        self.run_client("kafkajs", "node", PROGRAMS / "access.js", INSTALLED / "kafkajs")

    def test_sarama(self):
        self.run_client("sarama-access", INSTALLED / "sarama-access")


if __name__ == "__main__":
    unittest.main()
