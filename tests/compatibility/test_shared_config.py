"""A --config file that the commands of the last release shared means the same today.

A key at its top is for each command that has such an option. So a command that gains an option under a known name would
read a value that is meant for another one. tools/cli/top_keys.h prevents that.
"""

import json
from pathlib import Path

from config_keys import commands_of, probe, recorded
from releases import BINARY, ProcessTest, wait_until  # It finds the harness.
from harness.env import free_port


class SharedKeysTest(ProcessTest):
    def check_program(self, name):
        program = Path(BINARY) if name == "sluice" else Path(BINARY).with_name(name)
        if not program.exists():
            self.skipTest(f"needs {name}")
        table = recorded(name)
        keys = set().union(*table.values())
        for command, own in table.items():
            with self.subTest(command):
                # The release refused these keys.
                skipped = set() if command == "wal-get" else keys - own - ({"group"} if "groups" in own else set())
                read, refused = probe(program, command, own | skipped)
                self.assertEqual(refused, set(), "a released file with one of these keys fails")
                self.assertEqual(read & skipped, set(), "the release skipped these keys: choose other names")
                self.assertEqual(own - read, set(), "the release read these keys from the top of the file")
        lists = {key + ending for key in keys if key + "s" in keys for ending in ("", "s")}
        self.assertEqual((set(commands_of(program)) - set(table)) & lists, set(), "a file can have a list as a table of this name")

    def test_sluice(self):
        self.check_program("sluice")

    def test_etcd(self):
        self.check_program("sluice-etcd")

    def test_postgres(self):
        self.check_program("sluice-postgres")

    def test_redis(self):
        self.check_program("sluice-redis")


class SharedFileTest(ProcessTest):
    def setUp(self):
        super().setUp()
        self.top = ""

    def run_with(self, text, *words, status=0):
        file = Path(self.directory, "sluice.toml")
        file.write_text(f"{self.top}{text}\n", "utf-8")
        done = self.sluice(*words, "--config", file, check=status, timeout_s=90)
        return (done.stderr if status else done.stdout).decode()

    def start_node(self, **options):
        node = self.cluster(1, groups=3, **options).nodes[1]
        self.top = f'cluster = ["{node.address}"]\ntimeout_ms = 30000\n'
        return node

    def test_restore_takes_only_the_keys_that_can_be_its_own(self):
        self.start_node()
        backup = Path(self.directory, "backup")
        self.run_with('json = true\nfollow = true\nmetrics = "127.0.0.1:0"', "backup", backup)
        check = "restore", backup, "--check"
        whole, placed = self.run_with("", *check), self.run_with("", *check, "--replicas", 3, "--nodes", 5)
        self.assertNotEqual(whole, placed)
        for text in "nodes = 3", "nodes = 100", "node = 1", 'user = "anna"', 'zone = "a"', "nodes = 3\nreplicas = true":
            with self.subTest(text):
                self.assertEqual(self.run_with(text, *check), whole)
        for text, *words in (("nodes = 5\nreplicas = 3",), ("nodes = 5", "--replicas", 3), ("replicas = 3", "--nodes", 5),
                             ("nodes = 3\nreplicas = true\n[restore]\nnodes = 5\nreplicas = 3",)):
            with self.subTest(text):
                self.assertEqual(self.run_with(text, *check, *words), placed)
        self.run_with("nodes = 3", *check, "--replicas", 3, "--zones", "a,b,c,d")
        self.assertIn("need --replicas", self.run_with("[restore]\nnodes = 3", *check, status=2))
        self.assertIn('line 3: replicas: "4" is not one of', self.run_with("replicas = 4", *check, status=2))

    def test_group_and_topic_skip_the_keys_of_other_commands(self):
        node = self.start_node(kafka=f"127.0.0.1:{free_port()}", segment_bytes=12 << 20)
        wait_until(lambda: self.sluice("topic", "list", "--cluster", node.address).returncode == 0, "the listener has its state")
        older = 'cluster_id = "demo"\nreplicas = true\nto = ["a:1", "b:1"]\njson = true\nno_wait = true'
        self.assertRegex(self.run_with(older, "group", "list"), "^GROUP")
        self.assertIn("is ready", self.run_with(older, "group", "create"))
        self.assertIsInstance(json.loads(self.run_with(older + "\n[group]\njson = true", "group", "list")), list)
        self.run_with(older, "topic", "create", "orders")
        self.assertIn('line 3: replicas: "4" is not one of', self.run_with("replicas = 4", "topic", "create", "other", status=2))

    def test_tune_skips_a_rate_that_can_only_be_for_bench(self):
        tune = "tune", "--seconds", 0  # This mistake is found after those of --rate.
        self.assertIn("--seconds", self.run_with("rate = 0\nshards = 0", *tune, status=2))
        self.assertIn("--seconds", self.run_with("rate = 1000", *tune, "--throughput", status=2))
        self.assertIn("out of range", self.run_with("rate = 2000000000", *tune, status=2))
