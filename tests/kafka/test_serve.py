"""The commands around the listener."""

import json
import os
import re
import signal
import subprocess

from harness import page
from harness.env import BINARY, die_with_parent, free_port, seconds, wait_until
from kafka_case import KafkaCase
from raw_client import GZIP, LZ4, NOT_LEADER, SNAPPY, TOO_LARGE, UNKNOWN_TOPIC, ZSTD, batch


class ServeTest(KafkaCase):
    def test_wrong_options_are_refused_and_clients_get_the_advertised_address(self):
        node = self.kafka_cluster(size=1, start=False).nodes[1]
        del node.options["kafka"]
        for options, status, why in (
                (["--kafka", "9092"], 2, "is not HOST:PORT"),
                (["--kafka", "0.0.0.0:9092"], 2, "--kafka-advertise"),
                (["--kafka-auto-create"], 2, "needs --kafka"),
                (["--kafka", node.address], 1, "Address already in use")):
            said = self.sluice(*node.arguments()[1:], *options, check=status).stderr.decode()
            self.assertIn(why, said.splitlines()[-1])

        node.options.update({"kafka": "127.0.0.1:0", "kafka-advertise": "localhost:1234", "kafka-auto-create": None,
                             "kafka-partitions": 2})
        node.start()
        node.kafka_port = int(wait_until(lambda: re.search(r"Kafka clients at 127.0.0.1:(\d+)", node.log()), "a port")[1])
        self.wait_for_brokers(node, 1)
        client = self.connect(node)
        answer = client.metadata(["new"])
        self.assertEqual((answer.brokers, answer.cluster_id), ([(1, "localhost", 1234, None)], "demo"))
        self.assertEqual(answer.topics[0][0], UNKNOWN_TOPIC, "the client has not asked to create it")
        topics = client.metadata(["new", "no name"], create=True).topics
        self.assertEqual([(error, name, len(parts)) for error, name, _, parts in topics], [(0, "new", 2), (17, "no name", 0)])
        self.assertIn('"format":"new"', self.tool("topic", "describe", "new", "--json"))
        self.assertEqual(node.stop(), 0)

    def test_a_running_cluster_switches_it_on_node_by_node(self):
        cluster = self.kafka_cluster(start=False, groups=2)
        addresses = {node: node.options.pop("kafka") for node in self.nodes.values()}
        cluster.start()
        cluster.wait_until_founded()
        load = self.load(cluster, "native", group=1, producer=9, rate=200)
        large = batch([bytes(1_048_488)])
        for count, (node, address) in enumerate(addresses.items(), 1):
            self.assertEqual(node.stop(), 0)
            node.options["kafka"] = address
            node.start()
            self.wait_for_brokers(node, count)
            if count == 1:
                self.create_topic("t", 3)
                client = self.connect(node)
                errors = wait_until(lambda: {client.produce("t", large).error} - {NOT_LEADER}, "the node leads the partition")
                self.assertEqual(errors, {TOO_LARGE})
            self.kcat("-P", "-t", "t", "-X", "enable.idempotence=true", stdin=b"%d\n" % count)
        load.finish()
        self.assertEqual(sorted(self.consume("t")), ["1", "2", "3"])
        self.assertGreater(self.group_of("t"), 1)
        wait_until(lambda: self.connect(self.leader("t")).produce("t", large).error == 0, "all nodes take 2 MiB")
        self.check(cluster, groups=(0, 1))

    def test_sluice_read_prints_the_records_of_a_topic(self):
        self.kafka_cluster(size=1)
        self.create_topic("t", 2)
        client, values = self.connect(self.nodes[1]), []
        for compression in 0, GZIP, SNAPPY, LZ4, ZSTD:
            values += [f"{compression}{letter * 200}" for letter in "ab"]
            client.produce("t", batch([value.encode() for value in values[-2:]], compression=compression))
        self.kcat("-P", "-t", "t", "-p", 1, "-K:", "-Z", "-H", "h=1", "-z", "snappy", stdin=b"\xff" * 90 + b":\n")
        self.assertTrue(self.kafka.pipe().append("native", group=self.group_of("t", 1))["ok"])

        self.assertEqual(self.tool("read", "--topic", "t").splitlines(), [*values, "", "native"])
        self.assertEqual(self.tool("read", "--topic", "t", "--count", 11).splitlines(), [*values, ""])
        self.assertEqual(self.tool("read", "--topic", "t", "--partition", 0, "--offset", 3, "--count", 2).split(), values[3:5])
        first, second = map(json.loads, self.tool("read", "--topic", "t", "--partition", 1, "--format", "json").splitlines())
        self.assertEqual(first, {"partition": 1, "offset": 0, "time_ms": first["time_ms"], "key_base64": "/" * 120,
                                 "value": None, "headers": [{"key": "h", "value": "1"}]})
        self.assertEqual((second["offset"], second["key"], second["value"]), (1, None, "native"))
        for options, status in ((["--topic", "none"], 1), (["--topic", "t", "--partition", 2], 1), (["--offset", 1], 2),
                                (["--topic", "t", "--follow"], 2), (["--topic", "t", "--group", 1], 2)):
            self.assert_one_clear_line(self.sluice("read", *options, "--cluster", self.nodes[1].address, check=status).stderr)

    def test_the_start_of_the_page(self):
        """tools/quickstart builds, and then runs three-nodes. The test begins there, with ports of its own."""
        lines = page.commands(page.sections("docs/kafka/start.md")["Start"])
        self.assertLessEqual(len(lines), 10)
        self.assertEqual(lines[0], "tools/quickstart --kafka")
        brokers, nodes = ([str(free_port()) for _ in range(3)] for _ in range(2))
        script = self.enterContext(subprocess.Popen(
            [page.ROOT / "tools/kafka/three-nodes", BINARY, "--kafka-ports", ",".join(brokers), "--ports", ",".join(nodes),
             "--shards", "1", "--segment-bytes", "12MiB"],
            env={**os.environ, "TMPDIR": self.directory}, stdout=subprocess.PIPE, text=True, start_new_session=True,
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)))  # A shell's background job ignores it.
        self.addCleanup(script.terminate)
        printed = []
        for line in script.stdout:
            if line.startswith("Ctrl-C"):
                break
            printed += [line] * line.startswith("  ")

        def type_in(line):
            line = line.replace(":9092", f":{brokers[0]}").replace(":7001", f":{nodes[0]}")
            done = subprocess.run(["bash", "-euc", line], capture_output=True, text=True, timeout=seconds(60),
                                  env={**os.environ, "PATH": f"{os.path.dirname(BINARY)}:{os.environ['PATH']}"},
                                  preexec_fn=die_with_parent)
            self.assertEqual(done.returncode, 0, f"{line}: {done.stderr}")
            return done.stdout

        said = [type_in(line) for line in printed]
        self.assertEqual(said[:2], ["", "hello\n"])
        self.assertIn("greetings", said[2])
        *_, consumed, _, lag, read = map(type_in, lines[1:])
        self.assertEqual(sorted(consumed.split()), list("12345"))
        self.assertIn("billing", lag)
        self.assertIn("new format", lag)
        self.assertEqual(sorted(read.split()), list("1234567"))
        script.send_signal(signal.SIGINT)
        self.assertEqual(script.wait(seconds(60)), 0)
        self.assertEqual(os.listdir(self.directory), [])
