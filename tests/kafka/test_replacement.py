"""Automatic membership replaces all nodes under librdkafka's load. After `sluice init`, the test changes the cluster only by starts and kills."""

import json
import os
import re
import shutil

from client_process import CONFLUENT
from harness.env import free_port
from harness.node import Node
from history_case import HistoryCase
from placed_topics import PlacedTopics

ZONES = "abc"


class ReplacementLongTest(PlacedTopics, HistoryCase):
    def spawn(self, port, kafka_port, zone):
        """All nodes have the same options, but for their addresses, directory and zone. The directory is empty."""
        directory = os.path.join(self.kafka.directory, f"machine{len(self.spawned)}")
        node = Node(0, port, directory, directory + ".log", {
            **self.kafka.options, "cluster-id": self.kafka.name, "data-dir": directory, "listen": f"127.0.0.1:{port}",
            "kafka": f"127.0.0.1:{kafka_port}", "zone": zone})
        node.command, node.kafka_port = "kafka", kafka_port
        node.spawn()
        self.spawned.append(node)
        self.addCleanup(lambda: node.running() and node.kill())
        self.addCleanup(lambda: node.id in self.nodes or self.reports.append(f"=== node {node.id} at {node.address}\n{node.log()}"))
        return node

    def await_number(self, node):
        self.load_until(node.ready, f"{node.address} has a cluster")
        with open(node.log_path) as log:
            node.id = int(re.search(r"^node (\d+) of cluster", log.read(), re.MULTILINE)[1])
        self.nodes[node.id] = node

    def send_burst(self):
        for producer in self.writers:
            producer.send("orders", 100)

    def member_list(self):
        return {each["node_id"]: each for each in json.loads(self.tool("member", "list", "--json"))["members"] if each["state"] != "removed"}

    def await_health(self):
        """The members are the running nodes, each zone has one voter, and each partition has a copy in each zone."""
        found = None

        def zones_of(nodes):
            return "".join(sorted(self.nodes[node].options["zone"] if node in self.nodes else "?" for node in nodes))

        def is_whole():
            nonlocal found
            self.send_burst()
            members = self.member_list()
            voters = [node for node, each in members.items() if each["state"] == "voter"]
            copies = [replicas for topic in self.topics for _, replicas, _ in self.layout(topic)]
            found = members, copies
            if members.keys() != self.nodes.keys() or set(map(zones_of, [voters, *copies])) != {ZONES}:
                return False
            found = self.sluice("health", "--cluster", ",".join(self.kafka.addresses()))
            return found.returncode == 0

        self.load_until(is_whole, lambda: f"the cluster is whole: {found}")

    def test_all_six_nodes_are_replaced_one_after_the_other(self):
        ports, self.spawned = [free_port() for _ in range(6)], []
        seeds = ",".join(f"127.0.0.1:{port}" for port in ports[:3])
        self.kafka_cluster(0, start=False, shards=1, seeds=seeds, replace_after="5s", election_timeout_ms=1000, heartbeat_ms=100)
        first = [self.spawn(port, free_port(), zone) for port, zone in zip(ports, ZONES * 2)]
        self.sluice("init", "--cluster", seeds, "--cluster-id", self.kafka.name, timeout_s=90, check=0)
        for node in first:
            self.await_number(node)
        self.await_health()
        for node in first:
            self.wait_for_brokers(node, 6)
        self.add_topic("orders", 8, "new")
        for idempotent in True, False:
            self.start_producer(CONFLUENT, {"enable.idempotence": idempotent}, idempotent)
        self.start_consumer(CONFLUENT, {}, "g")
        self.load_until_all_is_served()

        # A new node needs a running seed, so two of the three keep their addresses.
        keep_address = {first[0], first[1], first[5]}
        for old in self.random.sample(first, 6):
            self.send_burst()
            self.kafka.forget(old.id)
            shutil.rmtree(old.directory)
            addresses = (old.port, old.kafka_port) if old in keep_address else (free_port(), free_port())
            new = self.spawn(*addresses, old.options["zone"])
            self.await_number(new)
            self.await_health()
            self.load_until_all_is_served()
            print(f"node {new.id} has replaced node {old.id} at {'its' if old in keep_address else 'a new'} address")

        self.assertEqual(sorted(self.member_list()), list(range(7, 13)))
        self.check_history()
        self.writers, self.members = [], []
        self.await_health()
