"""The stores of Kafka's, etcd's and Redis' listeners that release 0.3.0 left, read with kcat, etcdctl and redis-cli.

The archive has a folder for each listener, with three stopped nodes (the third was killed), a backup of two runs, and in
expected.json the answers that 0.3.0 gave.
"""

import base64
import json
import shutil
import subprocess
import unittest
from pathlib import Path

import golden  # first: it finds the harness
from harness.case import ProcessTest
from harness.env import BINARY, seconds, wait_until

NODES = (1, 2, 3)


class ListenerStoreCase(ProcessTest):
    """Node N has the ports FIRST_PORT + N, + 10 + N for its clients, and + 20 + N for Redis' forwarding."""

    def setUp(self):
        super().setUp()
        for program in self.PROGRAMS:
            if not shutil.which(program) and not Path(BINARY).with_name(program).exists():
                self.skipTest(f"needs {program}")
        for port in (self.FIRST_PORT + tens + number for tens in (0, 10, 20) for number in NODES):
            self.enterContext(golden.claim_port(port))
        golden.unpack("0.3.0", self.directory)
        self.place = Path(self.directory, self.KIND)
        self.expected = json.loads((self.place / "expected.json").read_text())
        self.seen = self.expected["seen"]

    def address(self, number, tens=10):
        return f"127.0.0.1:{self.FIRST_PORT + tens + number}"

    def start(self, folder, name, founding=None):
        self.store = golden.GoldenCluster(str(folder), NODES, BINARY, founding, name, self.FIRST_PORT)
        self.clusters.append(self.store)
        self.on = ("--cluster", ",".join(self.store.addresses()), "--timeout-ms", 30_000)
        for node in self.store.nodes.values():
            node.command = self.COMMAND
            node.options.update(self.options_of(node.id))
        self.store.start()

    def output(self, *command, stdin=b""):
        """Empty if the program fails, as a client's does until its listener serves."""
        done = subprocess.run([*map(str, command)], input=stdin, capture_output=True, timeout=seconds(60))
        return done.stdout if done.returncode == 0 else b""

    def check_as_stored(self):
        for number in NODES:
            self.sluice("inspect", self.place / f"n{number}", check=0)
        self.start(self.place, f"golden-{self.KIND}")
        for number in NODES:
            self.compare(number, is_restored=False)
        for node in self.store.nodes.values():
            self.assertEqual(node.stop(), 0, node.log())
            # The other nodes would hide that this one cannot read its own files.
            self.assertNotRegex(Path(node.log_path).read_text(), "damaged|other committed entries|fetched ")

    def check_restored(self):
        folder = self.place / "restored"
        folder.mkdir()
        for number in NODES:
            self.sluice("restore", self.place / "backup", "--cluster-id", "restored", "--node-id", number, "--data-dir",
                        folder / f"n{number}", "--shards", 1, "--segment-bytes", "5MiB", check=0)
        self.start(folder, "restored", {"peer": [f"{number}={self.address(number, 0)}" for number in NODES]})
        self.compare(1, is_restored=True)


class KafkaStoreTest(ListenerStoreCase):
    KIND, COMMAND, FIRST_PORT, PROGRAMS = "kafka", "serve", 25400, ["kcat"]

    def options_of(self, number):
        return {"kafka": self.address(number)}

    def rows(self, *options):
        return [json.loads(line) for line in self.sluice("read", *self.on, "--format", "json", *options, check=0).stdout.splitlines()]

    def assert_covers(self, rows, subject):
        """A later version may print more fields."""
        self.assertEqual(len(rows), len(self.seen[subject]), subject)
        for row, old in zip(rows, self.seen[subject]):
            self.assertEqual({name: row.get(name) for name in old}, old, subject)

    def compare(self, number, is_restored):
        retry = self.expected["native retry"]
        pipe = self.store.pipe("--compression", "lz4")
        self.assertEqual([pipe.ask({**request, "timeout_ms": 30_000}).get("index") for request in retry["requests"]], retry["indexes"])
        for group in 1, 2, 3:
            self.assert_covers(self.rows("--group", group, "--node", number, "--level", "linearizable"), f"native group {group}")
        for topic, partition in self.seen["partitions"][number - 1::1 if is_restored else len(NODES)]:
            subject = f"records of {topic} {partition}"
            self.assert_covers(self.rows("--topic", topic, "--partition", partition), subject)
            kcat = ("kcat", "-b", self.address(number), "-C", "-t", topic, "-p", partition, "-e", "-f", "%o\\n")
            if self.seen[subject]:
                offsets = wait_until(lambda: self.output(*kcat), f"kcat reads {topic}").split()
                self.assertEqual([int(offset) for offset in offsets], [row["offset"] for row in self.seen[subject]])
        for name in self.seen["consumer groups"]:
            for topic, partition, offset, *_ in self.seen[f"committed by {name}"]:
                rest = [row["offset"] for row in self.seen[f"records of {topic} {partition}"] if row["offset"] >= offset]
                kcat = ("kcat", "-b", self.address(number), "-C", "-t", topic, "-p", partition, "-o", "stored", "-X",
                        f"group.id={name}", "-X", "enable.auto.commit=false", "-X", "auto.offset.reset=earliest", "-e", "-f", "%o\\n")
                if rest and number == 1:
                    self.assertEqual([int(one) for one in wait_until(lambda: self.output(*kcat), f"{name} goes on").split()], rest)

    def test_0_3_0_as_stored(self):
        self.check_as_stored()

    def test_0_3_0_restored(self):
        self.check_restored()


class EtcdStoreTest(ListenerStoreCase):
    KIND, COMMAND, FIRST_PORT, PROGRAMS = "etcd", "etcd", 25420, ["etcdctl", "sluice-etcd"]

    def options_of(self, number):
        return {"listen-client-urls": f"http://{self.address(number)}"}

    def ask(self, number, *words):
        command = ("env", "ETCDCTL_API=3", "etcdctl", "--endpoints", self.address(number), "-w", "json", *words)
        return json.loads(wait_until(lambda: self.output(*command), f"etcdctl {words}"))

    def keys(self, number, *options):
        return [[*(base64.b64decode(one.get(name, "")).decode("latin-1") for name in ("key", "value")),
                 *(one.get(name, 0) for name in ("create_revision", "mod_revision", "version", "lease"))]
                for one in self.ask(number, "get", "", "--prefix", *options)["kvs"]]

    def compare(self, number, is_restored):
        self.assertEqual(self.keys(number), self.seen["keys"])
        for lease in self.seen["leases"]:
            told = self.ask(number, "lease", "timetolive", f"{lease:x}", "--keys")
            keys = sorted(base64.b64decode(key).decode() for key in told["keys"] or [])
            self.assertEqual({"granted": told["granted-ttl"], "keys": keys}, self.seen[f"lease {lease}"])
        if is_restored:  # it has no history
            return
        self.assertEqual(self.ask(number, "get", "none")["header"]["revision"], self.seen["revision"])
        for subject in (subject for subject in self.seen if subject.startswith("keys at ")):
            self.assertEqual(self.keys(number, "--rev", subject.split()[-1]), self.seen[subject], subject)

    def test_0_3_0_as_stored(self):
        self.check_as_stored()

    def test_0_3_0_restored(self):
        self.check_restored()


class RedisStoreTest(ListenerStoreCase):
    KIND, COMMAND, FIRST_PORT, PROGRAMS = "redis", "redis", 25440, ["redis-cli", "redis-server", "sluice-redis"]
    # One script reads a database, and returns it as JSON. cjson leaves bytes above 127 as they are.
    DUMP = """
        local reads = {string = {'GET'}, list = {'LRANGE', 0, -1}, set = {'SMEMBERS'}, hash = {'HGETALL'},
                       zset = {'ZRANGE', 0, -1, 'WITHSCORES'}, stream = {'XRANGE', '-', '+'}}
        local all = {}
        for _, key in ipairs(redis.call('KEYS', '*')) do
          local kind = redis.call('TYPE', key).ok
          all[key] = {kind, redis.call(reads[kind][1], key, unpack(reads[kind], 2)), redis.call('PEXPIRETIME', key)}
        end
        return cjson.encode(all)"""

    def options_of(self, number):
        return {"redis-listen": self.address(number), "redis-forward-listen": self.address(number, 20)}

    def ask(self, number, *words):
        command = ("redis-cli", "-e", "--raw", "-p", self.FIRST_PORT + 10 + number, *words)
        return wait_until(lambda: self.output(*command), f"node {number} answers").decode("latin-1")

    def compare(self, number, is_restored):
        for other in set(NODES) - {number}:  # only the primary's data can be read
            self.move_leaders(self.store, "--from", other, "--to", number)
        for database in 0, 3:
            found = json.loads(self.ask(number, "-n", database, "EVAL_RO", self.DUMP, 0))
            values = {key: sorted(value) if kind == "set" else dict(zip(value[::2], value[1::2])) if kind == "hash" else value
                      for key, (kind, value, _) in found.items()}
            self.assertEqual(values, self.seen[f"database {database}"])
            self.assertEqual({key: row[2] for key, row in found.items()}, self.seen[f"expiry in database {database}"])
        self.assertEqual(int(self.ask(number, "FCALL_RO", "twice", 1, "counter")), self.seen["function"])
        self.assertEqual(int(self.ask(number, "XPENDING", "stream", "workers").split()[0]), self.seen["pending"][0])

    def test_0_3_0_as_stored(self):
        self.check_as_stored()

    def test_0_3_0_restored(self):
        self.check_restored()


if __name__ == "__main__":
    unittest.main()
