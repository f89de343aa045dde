"""assigned.py CLIENT BOOTSTRAP: reads partition 0 of the topic t without a group, and prints each offset with its value."""

import json
import os
import sys

client, bootstrap = sys.argv[1:]
if client == "librdkafka":
    from confluent_kafka import Consumer, TopicPartition

    # With `latest`, a reset would skip records.
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "unused", "enable.auto.commit": False,
                         "auto.offset.reset": "latest", "reconnect.backoff.max.ms": 300, "debug": "topic",
                         **json.loads(os.environ["SETTINGS"])})
    consumer.assign([TopicPartition("t", 0, 0)])
    while True:
        if (record := consumer.poll(1)) is not None and not record.error():
            print("record", record.offset(), record.value().decode(), flush=True)
else:
    from kafka import KafkaConsumer, TopicPartition

    consumer = KafkaConsumer(bootstrap_servers=bootstrap.split(","), reconnect_backoff_max_ms=300)
    consumer.assign([TopicPartition("t", 0)])
    consumer.seek(TopicPartition("t", 0), 0)
    for record in consumer:
        print("record", record.offset, record.value.decode(), flush=True)
