"""Asks confluent-kafka (librdkafka) for a missing feature, and prints the error: unsupported.py FEATURE BOOTSTRAP"""

import sys

from confluent_kafka import KafkaException, Producer


def transactions(settings):
    Producer({**settings, "transactional.id": "a"}).init_transactions()


try:
    {"transactions": transactions}[sys.argv[1]]({"bootstrap.servers": sys.argv[2]})
except KafkaException as error:
    print(error.args[0].name(), error.args[0].str())
