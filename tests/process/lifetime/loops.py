"""usage: loops.py SETTINGS work|read

The clients of loop_checker.py, with librdkafka. SETTINGS is JSON.

work    runs a loop for each partition. It prints `PARTITION OFFSET TIME_MS` for a complete commit: its offset, and a time
        before which only processed inputs were appended.
read    prints what the cluster has of each partition, as JSON.
"""

import itertools
import json
import os
import sys
import threading
import time
import traceback
from collections.abc import Callable

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition

INPUTS, OUTPUTS, COUNTS, GROUP = "loop-inputs", "loop-outputs", "loop-counts", "loop"
PARTITIONS = (0, 1)
SETTINGS = {**json.loads(sys.argv[1]), "log_level": 3}
PADDING = " " * 200


def new_consumer(**settings: object) -> Consumer:
    return Consumer({**SETTINGS, "group.id": GROUP, "enable.auto.commit": False, "isolation.level": "read_committed",
                     "auto.offset.reset": "earliest", "fetch.wait.max.ms": 20, "fetch.error.backoff.ms": 50, **settings})


def persist(call: Callable[[], object]) -> object:
    while True:
        try:
            return call()
        except KafkaException as error:
            if not error.args[0].retriable():
                raise


def send(producer: Producer, topic: str, partition: int, number: int) -> None:
    """With several batches in flight, librdkafka before 2.3 can end in an error."""
    producer.produce(topic, f"{number}{PADDING}", "key", partition)
    producer.flush()


def work(partition: int) -> None:
    source, consumer = Producer({**SETTINGS, "enable.idempotence": True}), new_consumer()
    producer = Producer({**SETTINGS, "transactional.id": f"{GROUP}-{partition}", "transaction.timeout.ms": 900_000})
    persist(producer.init_transactions)
    consumer.assign([TopicPartition(INPUTS, partition, 0)])
    numbers, inputs, count, last_commit = itertools.count(), [], 0, None
    for _ in range(3):  # some inputs always wait
        send(source, INPUTS, partition, next(numbers))
    for turn in itertools.count(1):
        send(source, INPUTS, partition, next(numbers))
        while (record := consumer.poll(1)) is None or record.error():
            assert record is None or not record.error().fatal(), record.error()
        inputs.append(record)
        producer.begin_transaction()
        try:
            for record in inputs:
                send(producer, OUTPUTS, partition, int(record.value()))
            send(producer, COUNTS, partition, count + len(inputs))
            offsets = [TopicPartition(INPUTS, partition, record.offset() + 1)]
            persist(lambda: producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata()))
            if turn % 5 != 0:
                persist(producer.commit_transaction)
                # A transaction begins only when the one before it is complete.
                if last_commit:
                    os.write(1, last_commit.encode())
                last_commit = f"{partition} {record.offset() + 1} {record.timestamp()[1]}\n"
                count, inputs = count + len(inputs), []
        except KafkaException as error:
            if not error.args[0].txn_requires_abort():
                raise
        if inputs:
            persist(producer.abort_transaction)
        time.sleep(0.1)


def read() -> None:
    consumer = new_consumer(**{"enable.partition.eof": True})
    places = [(topic, partition) for topic in (INPUTS, OUTPUTS, COUNTS) for partition in PARTITIONS]
    found, ended = [{INPUTS: [], OUTPUTS: [], COUNTS: []} for _ in PARTITIONS], set()
    # It answers when no transaction is open any more.
    for one in consumer.committed([TopicPartition(INPUTS, partition) for partition in PARTITIONS], 60):
        assert one.error is None, one.error
        found[one.partition]["offset"] = max(one.offset, 0)
    consumer.assign([TopicPartition(*place, OFFSET_BEGINNING) for place in places])
    while len(ended) < len(places):
        record = consumer.poll()
        if record.error() is None:
            found[record.partition()][record.topic()].append(int(record.value()))
        elif record.error().code() == KafkaError._PARTITION_EOF:
            ended.add((record.topic(), record.partition()))
    print(json.dumps(found), flush=True)
    os._exit(0)


def give_up(failure: threading.ExceptHookArgs) -> None:
    traceback.print_exception(failure.exc_value)
    os._exit(1)


if sys.argv[2] == "read":
    read()
threading.excepthook = give_up
for number in PARTITIONS:
    threading.Thread(target=work, args=[number]).start()
