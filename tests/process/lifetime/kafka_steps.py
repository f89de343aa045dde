"""Steps of Kafka's clients. The first one switches the listeners on, and starts a member of a consumer group."""

import shutil
import time
from random import Random

from .deployment import Site, supports
from .drawing import step
from .fault_steps import has_three_nodes, start
from .kafka_checker import ORDERS, Kafka


def can_serve_kafka(site: Site) -> bool:
    return has_three_nodes(site) and supports("serve", "--kafka") and shutil.which("kcat") is not None


@step(2, when=can_serve_kafka)
def produce_to_kafka(site: Site, random: Random) -> None:
    kafka = site.part(Kafka)
    with site.traffic():
        for topic, partition in kafka.partitions():
            kafka.send(topic, partition, random.randint(1, 30), random.choice(["none", "lz4", "zstd"]))
        kafka.settle()
    kafka.check_topics()
    if random.random() < 0.5:
        kafka.check_group()


@step(1.5, when=can_serve_kafka)
def kill_nodes_under_kafka(site: Site, random: Random) -> None:
    kafka, victims = site.part(Kafka), random.sample(site.nodes(), random.choice([1, 1, 2, 3]))
    with site.traffic():
        for _ in range(6):
            kafka.send(ORDERS, random.randrange(len(kafka.topics[ORDERS])), random.randint(1, 10))
            time.sleep(random.uniform(0, 0.05))  # the kill meets each producer at another point
        for node in victims:
            node.kill()
        start(victims)
        kafka.settle()
    kafka.check_topics()


@step(when=can_serve_kafka)
def change_topics(site: Site, random: Random) -> None:
    kafka = site.part(Kafka)
    others = sorted(kafka.topics.keys() - {ORDERS})
    if others and random.random() < 0.5:
        kafka.delete_topic(random.choice(others))
    elif random.random() < 0.5:
        kafka.grow_topic(ORDERS)
    else:
        kafka.create_topic(f"topic{random.getrandbits(32)}", random.randint(1, 2))
    for topic, partition in kafka.partitions():
        kafka.send(topic, partition, 2)
    kafka.settle()
    kafka.check_topics()


@step(0.5, when=can_serve_kafka)
def kill_kafka_consumer(site: Site, random: Random) -> None:
    kafka = site.part(Kafka)
    kafka.send(ORDERS, 0, 10)
    kafka.settle()
    kafka.member.kill()
    kafka.member.wait()
    kafka.start_member()
