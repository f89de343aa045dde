"""usage: admin_client.py BOOTSTRAP

The admin client of librdkafka 2.14 uses the newer requests, on an open cluster of one node."""

import sys

from confluent_kafka import Consumer, ElectionType, KafkaError, KafkaException, Producer, TopicCollection, TopicPartition
from confluent_kafka import admin as api

settings = {"bootstrap.servers": sys.argv[1]}
admin = api.AdminClient(settings)
admin.create_topics([api.NewTopic("t", 1, config={"preallocate": "FALSE"})])["t"].result()

cluster = admin.describe_cluster(include_authorized_operations=True).result()
assert [node.id for node in cluster.nodes] == [1] and api.AclOperation.ALTER in cluster.authorized_operations
topic = admin.describe_topics(TopicCollection(["t"]), include_authorized_operations=True)["t"].result()
assert api.AclOperation.WRITE in topic.authorized_operations

producer = Producer({**settings, "compression.type": "lz4", "linger.ms": 1000})
for time_ms in 5, 9, 9, 7:
    producer.produce("t", b"x" * 100, timestamp=time_ms)
assert producer.flush() == 0
place = TopicPartition("t", 0)
highest = admin.list_offsets({place: api.OffsetSpec.max_timestamp()})[place].result()
assert (highest.offset, highest.timestamp) == (1, 9), (highest.offset, highest.timestamp)

lines = []
logger = type("Logger", (), {"log": lambda _, level, text, *values: lines.append(text % values)})()
consumer = Consumer({**settings, "group.id": "g", "debug": "protocol", "logger": logger})
consumer.assign([TopicPartition("t", 0, 0)])
assert [record.timestamp()[1] for record in consumer.consume(4, 60)] == [5, 9, 9, 7]
consumer.poll(0)
consumer.close()
assert any("Sent FetchRequest (v13" in line for line in lines), "it did not fetch by the topic's id"

elected = admin.elect_leaders(ElectionType.PREFERRED, [place]).result()
assert [error.code() for error in elected.values()] == [KafkaError.ELECTION_NOT_NEEDED]
rule = api.AclBinding(api.ResourceType.TOPIC, "t", api.ResourcePatternType.LITERAL, "User:anna", "*", api.AclOperation.READ,
                      api.AclPermissionType.DENY)
try:
    admin.create_acls([rule])[rule].result()
    raise AssertionError("it has accepted an ACL")
except KafkaException as error:
    assert error.args[0].code() == KafkaError.SECURITY_DISABLED, error
