"""The base of the tests with real nodes and Kafka's clients."""

import json
import subprocess

from kafka.protocol.admin import CreateTopicsRequest

from harness.case import ProcessTest
from harness.env import die_with_parent, free_port, seconds, wait_until
from raw_client import LATEST, RawClient


class KafkaCase(ProcessTest):
    command = "serve"

    def kafka_cluster(self, size=3, start=True, command=None, **options):
        """Nodes with listeners. Each node gets `kafka_port`. The helpers below use the last cluster, `self.nodes`.
        With either command, only the option `kafka_auto_create` makes them create topics automatically."""
        command = command or self.command
        if command == "kafka" and "kafka_auto_create" not in options:
            options["kafka_no_auto_create"] = None
        cluster = self.cluster(size, start=False, **{"segment_bytes": 12 << 20, "shards": 4, **options})
        for node in cluster.nodes.values():
            node.command, node.kafka_port = command, free_port()
            node.options["kafka"] = f"127.0.0.1:{node.kafka_port}"
        self.kafka, self.nodes = cluster, cluster.nodes
        if start:
            cluster.start()
            for node in cluster.nodes.values():
                self.wait_for_brokers(node, size)
        return cluster

    def wait_until_ready(self, node):
        wait_until(lambda: "serves Kafka's clients; group" in node.log(), f"the listener of node {node.id} serves", 60)

    @property
    def bootstrap(self):
        return ",".join(f"127.0.0.1:{node.kafka_port}" for node in self.listening())

    def listening(self):
        return [node for node in self.nodes.values() if node.running() and "kafka" in node.options]

    def connect(self, node):
        """Call it after slow preparations: the node waits only 30 s for the first request."""
        client = RawClient(node.kafka_port)
        self.addCleanup(client.close)
        return client

    def ask_once(self, node, question):
        """question(client) on a new connection. None if the node is not ready, and closes it."""
        client = RawClient(node.kafka_port)
        try:
            return question(client)
        except ConnectionError:
            return None
        finally:
            client.close()

    def wait_for_brokers(self, node, count):
        wait_until(lambda: self.ask_once(node, lambda client: len(client.metadata([]).brokers)) == count,
                   f"node {node.id} names {count} brokers", 60)

    def create_topic(self, name, partitions=1, **configs):
        """Returns when each partition has a leader. In the names of `configs`, _ stands for a dot."""
        request = CreateTopicsRequest[2](
            [(name, partitions, -1, [], [(key.replace("_", "."), str(value)) for key, value in configs.items()])],
            30_000, False)

        def created():
            controller = self.ask_once(self.listening()[0], lambda client: client.metadata([]).controller_id)
            answer = controller and self.ask_once(self.nodes[controller], lambda client: client.ask(request))
            error = answer.topic_errors[0][1] if answer else 41
            self.assertIn(error, (0, 5, 7, 36, 41), answer)  # done, not yet, time-out, exists, not the controller
            return error in (0, 36)

        wait_until(created, f"topic {name} is created", 60)
        for partition in range(partitions):
            self.leader(name, partition)

    def create_old_topic(self, name, **configs):
        """A partition in the old format. The record of its owner takes the offset 0."""
        options = [f"--set={key.replace('_', '.')}={value}" for key, value in configs.items()]
        self.tool("topic", "create", name, "--topic-format=old", "--timeout-ms=60000", *options)
        self.leader(name)

    def leader(self, topic, partition=0, but_not=()):
        """The node that leads a partition and answers for it. It does not ask the nodes of `but_not`."""
        def find():
            for node in self.listening():
                if node not in but_not and self.ask_once(node, lambda client: client.find(topic, LATEST, partition)[0]) == 0:
                    return node
            return None

        return wait_until(find, f"{topic}/{partition} has a leader", 60)

    def tool(self, *arguments, check=0):
        """What a command of `sluice` prints for this cluster."""
        running = ",".join(node.address for node in self.nodes.values() if node.running())
        return self.sluice(*arguments, "--cluster", running, check=check).stdout.decode()

    def group_of(self, topic, partition=0):
        return json.loads(self.tool("topic", "describe", topic, "--json"))["partitions"][partition]["group"]

    def transfer(self, topic, node, partition=0):
        self.move_leaders(self.kafka, "--group", self.group_of(topic, partition), "--to", node.id)
        self.leader(topic, partition, but_not=[other for other in self.nodes.values() if other is not node])

    def kcat(self, *arguments, stdin=b"", check=0, timeout_s=60):
        """Returns the CompletedProcess."""
        done = subprocess.run(["kcat", "-b", self.bootstrap, *map(str, arguments)], input=stdin, capture_output=True,
                              timeout=seconds(timeout_s), preexec_fn=die_with_parent)
        if check is not None:
            self.assertEqual(done.returncode, check, f"kcat {arguments}: {done.stderr.decode(errors='replace')}")
        return done

    def consume(self, topic, *arguments):
        """The lines that kcat prints for a topic, from its start to its end."""
        return self.kcat("-C", "-t", topic, "-e", "-q", "-X", "fetch.wait.max.ms=10", "-X", "check.crcs=true",
                         *arguments).stdout.decode().splitlines()
