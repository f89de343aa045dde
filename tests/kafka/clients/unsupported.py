"""Asks confluent-kafka (librdkafka) for a missing feature, and prints the error: unsupported.py FEATURE BOOTSTRAP"""

import sys

from confluent_kafka import Consumer, KafkaException, Producer


def transactions(settings):
    Producer({**settings, "transactional.id": "a"}).init_transactions()


def group_protocol(settings):
    consumer = Consumer({**settings, "group.id": "g", "group.protocol": "consumer"})
    consumer.subscribe(["t"])
    raise KafkaException(consumer.poll().error())


try:
    {"transactions": transactions, "group_protocol": group_protocol}[sys.argv[1]]({"bootstrap.servers": sys.argv[2]})
except KafkaException as error:
    print(error.args[0].name(), error.args[0].str())
