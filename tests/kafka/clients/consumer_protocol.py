"""Consumers of confluent-kafka with group.protocol=consumer, and its admin client: consumer_protocol.py BOOTSTRAP

It ends with status 0 if the cluster does what Kafka does."""

import sys
import time

from confluent_kafka import Consumer, ConsumerGroupState, ConsumerGroupType, KafkaError, KafkaException
from confluent_kafka.admin import AdminClient, NewPartitions, NewTopic

SETTINGS = {"bootstrap.servers": sys.argv[1]}
admin, running, errors, changes = AdminClient(SETTINGS), [], [], []


def done(futures):
    return [future.result() for future in futures.values()]


def start(*topics, **settings):
    def note(consumer, partitions):
        changes.extend(consumer for _ in partitions)

    consumer = Consumer({**SETTINGS, "group.id": "g", "group.protocol": "consumer",
                         **{name.replace("_", "."): value for name, value in settings.items()}})
    consumer.subscribe(list(topics), on_assign=note, on_revoke=note)
    running.append(consumer)
    return consumer


def close(consumer):
    running.remove(consumer)
    consumer.close()


def poll_until(condition, what):
    end = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < end, f"never: {what}; {[consumer.assignment() for consumer in running]}, {errors}"
        for consumer in running:
            if (record := consumer.poll(0.05)) and record.error():
                errors.append(record.error())


def described():
    return done(admin.describe_consumer_groups(["g"]))[0]


def expect_shares(*counts):
    def reached():
        owned = [(one.topic, one.partition) for consumer in running for one in consumer.assignment()]
        assert len(owned) == len(set(owned)), owned
        return sorted(len(consumer.assignment()) for consumer in running) == list(counts)

    poll_until(reached, f"the shares are {counts}")
    poll_until(lambda: described().state == ConsumerGroupState.STABLE, "the group is stable")


def expect_refusal(text, **settings):
    consumer = start("app.a", **settings)
    poll_until(lambda: any(text in error.str() for error in errors), text)
    running.remove(consumer)


done(admin.create_topics([NewTopic("app.a", 4), NewTopic("other", 1)]))
steady, restarts = start("^app[.].*"), start("^app[.].*", group_instance_id="i")
expect_shares(2, 2)
done(admin.create_topics([NewTopic("app.b", 2)]))
expect_shares(3, 3)
done(admin.create_partitions([NewPartitions("app.a", 6)]))
expect_shares(4, 4)
done(admin.delete_topics(["app.b"]))
expect_shares(3, 3)

group = described()
assert (group.type, group.partition_assignor) == (ConsumerGroupType.CONSUMER, "uniform"), vars(group)
assert {member.group_instance_id for member in group.members} == {None, "i"}
assert [len(member.target_assignment.topic_partitions) for member in group.members] == [3, 3]
for kind, names in (ConsumerGroupType.CONSUMER, ["g"]), (ConsumerGroupType.CLASSIC, []):
    assert [one.group_id for one in admin.list_consumer_groups(types={kind}).result().valid] == names
try:
    done(admin.delete_consumer_groups(["g"]))
    raise AssertionError("a group with members was deleted")
except KafkaException as refusal:
    assert refusal.args[0].code() == KafkaError.NON_EMPTY_GROUP, refusal

expect_refusal("instance ID is still used", group_instance_id="i")
expect_refusal("assignor", group_remote_assignor="other")
changes.clear()
close(restarts)
restarts = start("^app[.].*", group_instance_id="i")
expect_shares(3, 3)
assert steady not in changes
close(steady)
expect_shares(6)
close(restarts)

done(admin.create_topics([NewTopic("left", 3), NewTopic("right", 3)]))
joiners = [start("left", "right", group_remote_assignor="range") for _ in range(2)]
expect_shares(2, 4)
assert described().partition_assignor == "range"
for joiner in joiners:
    left, right = ({one.partition for one in joiner.assignment() if one.topic == name} for name in ("left", "right"))
    assert left == right, joiner.assignment()
for joiner in joiners:
    close(joiner)
