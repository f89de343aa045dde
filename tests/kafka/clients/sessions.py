"""usage: sessions.py BOOTSTRAP TOPIC

kafka-python 2.3 reads bursts of records from an empty topic, in small answers. It fails unless it used a fetch session."""

import logging
import random
import sys

from kafka import KafkaConsumer, KafkaProducer

bootstrap, topic = sys.argv[1:]
lines = []
handler = logging.Handler()
handler.emit = lambda record: lines.append(record.msg)
logging.getLogger("kafka.consumer.fetcher").addHandler(handler)
logging.getLogger("kafka.consumer.fetcher").setLevel(logging.DEBUG)

producer = KafkaProducer(bootstrap_servers=bootstrap, acks="all")
consumer = KafkaConsumer(topic, bootstrap_servers=bootstrap, auto_offset_reset="earliest", fetch_max_bytes=3000, max_poll_records=3)
partitions = sorted(producer.partitions_for(topic))
for burst in range(20):
    sent = [(random.choice(partitions), b"%d %d" % (burst, number) + bytes(1000)) for number in range(random.choice((1, 50)))]
    for partition, value in sent:
        producer.send(topic, value, partition=partition)
    read = []
    while len(read) < len(sent):
        read += [(record.partition, record.value) for some in consumer.poll(1000).values() for record in some]
    assert sorted(read, key=lambda one: one[0]) == sorted(sent, key=lambda one: one[0])
assert any("sent an incremental fetch response for session" in line for line in lines), "it had no session"
assert not [line for line in lines if "invalid" in line or "unable to process" in line]
