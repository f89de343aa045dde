"""usage: access.py BOOTSTRAP AUTHORITY PASSWORD

Adds the user bob with confluent-kafka, works as bob, and removes it again, partly with kafka-python."""

import sys

import kafka.admin
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer
from confluent_kafka import admin as api
from kafka.protocol.admin import DescribeClientQuotasRequest

bootstrap, authority, password = sys.argv[1:]


def login(user, secret, mechanism):
    return {"bootstrap.servers": bootstrap, "security.protocol": "SASL_SSL", "ssl.ca.location": authority,
            "broker.address.family": "v4", "sasl.mechanism": mechanism, "sasl.username": user, "sasl.password": secret}


def rule(resource, name, pattern, operation, permission="ALLOW"):
    return api.AclBinding(resource, name, pattern, "User:bob", "*", operation, permission)


admin = api.AdminClient(login("tool", password, "SCRAM-SHA-256"))
rules = [rule("TOPIC", "wares", "LITERAL", "READ"), rule("TOPIC", "wa", "PREFIXED", "WRITE"), rule("GROUP", "*", "LITERAL", "READ"),
         rule("TRANSACTIONAL_ID", "bob-", "PREFIXED", "WRITE")]
for future in admin.create_acls(rules).values():
    future.result()
assert sorted(admin.describe_acls(api.AclBindingFilter("ANY", None, "ANY", "User:bob", None, "ANY", "ANY")).result()) == sorted(rules)
on_wares = api.AclBindingFilter("TOPIC", "wares", "MATCH", None, None, "ANY", "ANY")
assert sorted(admin.describe_acls(on_wares).result()) == sorted(rules[:2])
try:
    admin.create_acls([denial := rule("TOPIC", "wares", "LITERAL", "READ", "DENY")])[denial].result()
    raise AssertionError("it has accepted DENY")
except KafkaException as error:
    assert error.args[0].code() == KafkaError.INVALID_REQUEST and "DENY" in error.args[0].str(), error

sha_512 = api.ScramMechanism.SCRAM_SHA_512
admin.alter_user_scram_credentials([api.UserScramCredentialUpsertion("bob", api.ScramCredentialInfo(sha_512, 8192), b"secret")])["bob"].result()
described = admin.describe_user_scram_credentials().result()
assert [(info.mechanism, info.iterations) for info in described["bob"].scram_credential_infos] == [(sha_512, 8192)]

bob = login("bob", "secret", "SCRAM-SHA-512")
producer = Producer({**bob, "transactional.id": "bob-1"})
producer.init_transactions(60)
producer.begin_transaction()
producer.produce("wares", b"one")
producer.commit_transaction(60)
for protocol in "classic", "consumer":
    consumer = Consumer({**bob, "group.id": protocol, "group.protocol": protocol, "auto.offset.reset": "earliest"})
    consumer.subscribe(["wares"])
    assert consumer.poll(60).value() == b"one"
    consumer.commit(asynchronous=False)
    consumer.close()
group = api.AdminClient(bob)
assert set(group.describe_consumer_groups(["classic"], include_authorized_operations=True)["classic"].result().authorized_operations) == {
    api.AclOperation.READ, api.AclOperation.DESCRIBE}

assert sorted(admin.delete_acls([on_wares])[on_wares].result()) == sorted(rules[:2])
admin.alter_user_scram_credentials([api.UserScramCredentialDeletion("bob", sha_512)])["bob"].result()

api = kafka.admin
admin = api.KafkaAdminClient(bootstrap_servers=bootstrap, security_protocol="SASL_SSL", ssl_cafile=authority, sasl_mechanism="SCRAM-SHA-256",
                             sasl_plain_username="tool", sasl_plain_password=password, api_version_auto_timeout_ms=30_000)
own = api.ACL("User:bob", "*", api.ACLOperation.ALTER, api.ACLPermissionType.ALLOW, api.ResourcePattern(api.ResourceType.TOPIC, "a"))
assert admin.create_acls([own])["succeeded"] == [own]
of_bob = api.ACLFilter("User:bob", None, api.ACLOperation.ANY, api.ACLPermissionType.ANY,
                       api.ResourcePatternFilter(api.ResourceType.ANY, None, api.ACLResourcePatternType.ANY))
found, _ = admin.describe_acls(of_bob)
assert len(found) == 3 and own in found, found
assert len(admin.delete_acls([of_bob])[0][1]) == 3
quotas = admin.send_request(DescribeClientQuotasRequest[0]([("user", 0, "bob")], True))
assert quotas.entries == [([("user", "bob")], [("producer_byte_rate", 1e6)])], quotas
admin.close()
