"""A client of ../client_process.py, with confluent-kafka (librdkafka). SETTINGS in the environment has more settings."""

import json
import os
import select
import sys

from confluent_kafka import Consumer, Producer, libversion


def say(*words):
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


def has_input(wait_s=0):
    return bool(select.select([0], [], [], wait_s)[0])


def produce(settings):
    def delivered(error, record):
        if error:
            say("fail", record.value().decode(), error)
        else:
            offset = record.offset()
            say("ack", record.topic(), record.partition(), -1 if offset is None else offset, record.value().decode())

    # Before 2.3, an idempotent producer can die if a batch overtakes one that timed out (librdkafka's issue 4438).
    one_at_a_time = settings.get("enable.idempotence") and libversion()[1] < 0x02030000
    producer, rest = Producer(settings), b""
    while True:
        producer.poll(0)
        if not has_input(0.05):
            continue
        data = os.read(0, 1 << 16)
        if not data:
            return producer.flush()
        *lines, rest = (rest + data).split(b"\n")
        for line in lines:
            topic, value = line.decode().split()
            producer.produce(topic, value, value, on_delivery=delivered)
        if one_at_a_time:
            producer.flush()


def consume(settings, group, *topics):
    if settings.get("group.protocol") != "consumer":  # Otherwise the coordinator chooses it.
        settings.setdefault("heartbeat.interval.ms", 500)
    consumer = Consumer({"group.id": group, "auto.offset.reset": "earliest", "auto.commit.interval.ms": 200,
                         "enable.auto.offset.store": False, "check.crcs": True, **settings})
    consumer.subscribe(list(topics), on_assign=lambda *_: say("assign"))
    while not has_input():
        record = consumer.poll(0.1)
        if record is None:
            continue
        if record.error():
            print(record.error(), file=sys.stderr)
            continue
        # The record is printed before its offset can be committed, so a kill skips nothing.
        say("record", record.topic(), record.partition(), record.offset(), record.value().decode())
        consumer.store_offsets(record)
    consumer.close()


role, bootstrap, *arguments = sys.argv[1:]
{"produce": produce, "consume": consume}[role]({"bootstrap.servers": bootstrap, **json.loads(os.environ["SETTINGS"])}, *arguments)
