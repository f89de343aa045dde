"""A client of ../client_process.py, with aiokafka."""

import asyncio
import functools
import select
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, ConsumerRebalanceListener

say = functools.partial(print, flush=True)


def delivered(value, sent):
    if sent.exception():
        say("fail", value, repr(sent.exception()))
    else:
        say("ack", sent.result().topic, sent.result().partition, sent.result().offset, value)


async def produce(bootstrap):
    async with AIOKafkaProducer(bootstrap_servers=bootstrap, enable_idempotence=True) as producer:
        while line := await asyncio.to_thread(sys.stdin.readline):
            topic, value = line.split()
            sent = await producer.send(topic, value.encode(), value.encode())
            sent.add_done_callback(functools.partial(delivered, value))


class Listener(ConsumerRebalanceListener):
    def on_partitions_revoked(self, revoked):
        pass

    def on_partitions_assigned(self, assigned):
        say("assign")


async def consume(bootstrap, group, *topics):
    consumer = AIOKafkaConsumer(bootstrap_servers=bootstrap, group_id=group, auto_offset_reset="earliest",
                                auto_commit_interval_ms=200, heartbeat_interval_ms=500)
    consumer.subscribe(topics, listener=Listener())
    async with consumer:
        while not select.select([0], [], [], 0)[0]:
            for records in (await consumer.getmany(timeout_ms=100)).values():
                for record in records:
                    say("record", record.topic, record.partition, record.offset, record.value.decode())


asyncio.run({"produce": produce, "consume": consume}[sys.argv[1]](*sys.argv[2:]))
