"""A client of ../client_process.py, with kafka-python. SETTINGS in the environment has more settings."""

import json
import os
import select
import sys

from kafka import ConsumerRebalanceListener, KafkaConsumer, KafkaProducer


def say(*words):
    os.write(1, (" ".join(map(str, words)) + "\n").encode())


def produce(settings):
    producer = KafkaProducer(acks="all", retries=1000, **settings)
    for line in sys.stdin:
        topic, value = line.split()
        sent = producer.send(topic, value.encode(), value.encode())
        sent.add_callback(lambda value, at: say("ack", at.topic, at.partition, at.offset, value), value)
        sent.add_errback(lambda value, error: say("fail", value, repr(error)), value)
    producer.flush()
    producer.close()


class Listener(ConsumerRebalanceListener):
    def on_partitions_revoked(self, revoked):
        pass

    def on_partitions_assigned(self, assigned):
        say("assign")


def consume(settings, group, *topics):
    consumer = KafkaConsumer(group_id=group, auto_offset_reset="earliest", auto_commit_interval_ms=200,
                             heartbeat_interval_ms=500, **settings)
    consumer.subscribe(topics, listener=Listener())
    while not select.select([0], [], [], 0)[0]:
        for records in consumer.poll(1000).values():
            for record in records:
                say("record", record.topic, record.partition, record.offset, record.value.decode())
    consumer.close()


role, bootstrap, *arguments = sys.argv[1:]
{"produce": produce, "consume": consume}[role]({"bootstrap_servers": bootstrap.split(","), **json.loads(os.environ["SETTINGS"])},
                                               *arguments)
