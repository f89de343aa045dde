"""An argument takes effect, is refused, or is named in a warning. All programs take one --config file."""

import json
import re
import unittest
from pathlib import Path

from harness.case import ProcessTest
from harness.env import BINARY, free_port

UNUSED = re.compile(r'^sluice [a-z ]+: warning: "?([^\s"]+)"? has no effect \S', re.MULTILINE)


class ArgumentCase(ProcessTest):
    def assert_ignored(self, line, ignored, *common, status=None):
        """`ignored` is added to `line`. Each of its options, and its first word, gets one warning, and nothing else changes."""
        words = ignored.split()
        plain, more = (self.sluice(*line.split(), *extra, *common, check=status) for extra in ([], words))
        self.assertEqual(UNUSED.findall(plain.stderr.decode()), [], line)
        self.assertCountEqual(UNUSED.findall(more.stderr.decode()), [word.split("=")[0] for word in words], line)
        self.assertEqual(more.returncode, plain.returncode, more.stderr)
        return plain.stdout, more.stdout

    def need(self, program):
        if not Path(BINARY).with_name(f"sluice-{program}").exists():
            self.skipTest(f"needs sluice-{program}")


class UnusedArgumentTest(ArgumentCase):
    def test_commands_for_a_cluster(self):
        nodes = self.cluster(1, groups=2)
        nodes.wait_for_leader(1)
        cluster = "--cluster", nodes.nodes[1].address, "--cluster-id", nodes.name, "--timeout-ms", 30_000
        for line, ignored in (
                ("group list", "7 --count=2 --replicas=3 --to=1,2,3 --no-wait --yes --retain-age=1d --retain-bytes=1GiB"),
                ("group set 1 --retain-age=7d", "--count=2 --no-wait --moves --json --yes"),
                ("group describe 1", "--name=orders --no-name --writer-only=on --wait-for-consumers=1GiB --moves"),
                ("member list", "1 --by=2 --address=127.0.0.1:1 --no-wait --without-kafka"),
                ("access", "--forget-users"),
                ("status --identity", "--json --tolerance --space --scrub --replicas --interval-ms=500"),
                ("read", "--beyond-end")):
            with self.subTest(line):
                self.assertEqual(*self.assert_ignored(line, ignored, *cluster, status=0))
        self.assert_ignored("status --json", "--space", *cluster, status=0)
        for name in "orders", "77":
            self.assertRegex(self.assert_ignored("group create", f"{name} --retain-age=1d", *cluster, status=0)[1],
                             rb"^group \d is ready\n$")

        backup = Path(self.directory, "backup")
        self.sluice("backup", backup, *cluster, check=0)
        for line, ignored in (("backup --list", f"--cluster={cluster[1]} --only=1 --verify=all --keep-runs=1 --compress=zstd"),
                              ("backup --verify=all", "--cluster-id=other --with-users --except=1 --part-bytes=1MiB"),
                              ("restore --check", "--cluster-id=new --data-dir=unused --node-id=2 --shards=2")):
            with self.subTest(line):
                self.assertEqual(*self.assert_ignored(line, ignored, backup, status=0))

    def test_commands_without_a_cluster(self):
        nobody = f"127.0.0.1:{free_port()}"
        cluster = "--cluster", nobody, "--cluster-id=demo", "--timeout-ms=100"
        self.sluice("tls", "init", "--dir", f"{self.directory}/tls", "--nodes=1", check=0)
        self.assertEqual(*self.assert_ignored("tls list", "--nodes=5 --days=2", "--dir", f"{self.directory}/tls", status=0))
        self.assert_ignored("member set 1 --zone=a", "--no-wait --json", *cluster, status=1)
        self.assert_ignored("read --consumer=mail", "--level=linearizable", *cluster, status=1)
        self.assert_ignored(f"copy --to={nobody} --to-cluster-id=other", "--if-last=3", *cluster, status=1)
        self.assert_ignored("recover --lost=2", "--data-dir=unused --segment-bytes=8MiB", *cluster, status=1)
        self.assert_ignored("recover --accept-data-loss --cluster-id=demo", f"--cluster={nobody} --timeout-ms=100",
                            "--data-dir", f"{self.directory}/tls/public/ca.crt")

    def test_values_of_a_file_get_no_warning(self):
        self.sluice("tls", "init", "--dir", f"{self.directory}/tls", "--nodes=1", check=0)
        file = Path(self.directory, "sluice.toml")
        file.write_text("nodes = 5\n[tls]\ndays = 2\n")
        self.assertEqual(self.sluice("tls", "list", "--dir", f"{self.directory}/tls", "--config", file, check=0).stderr, b"")

    def test_a_node_warns_in_its_log(self):
        options = {"address": "127.0.0.1:1", "first_core": 1, "audit_bytes_max": "2MiB", "offsets_group": 1}
        node = self.cluster(1, log_format="json", **options).nodes[1]
        node.wait_for_log("--offsets-group has no effect")
        lines = [json.loads(line) for line in node.log().splitlines() if "has no effect" in line]
        self.assertEqual({(line["level"], line["event"]) for line in lines}, {("warning", "options")})
        self.assertCountEqual([line["message"].split()[0] for line in lines], [f"--{name.replace('_', '-')}" for name in options])

    def test_etcd(self):
        self.need("etcd")
        to = f"--to=http://127.0.0.1:{free_port()}", "--timeout-ms=100"
        self.assert_ignored("etcd import --abort", "--from=http://127.0.0.1:1 --skip-hash-check --quiet-ms=1", *to, status=1)
        self.assert_ignored(f"etcd import --from-snapshot={self.directory}/missing", "--from-user=root --quiet-ms=1", *to)

    def test_redis(self):
        self.need("redis")
        cluster = f"--cluster=127.0.0.1:{free_port()}", "--timeout-ms=100"
        self.assert_ignored("redis import --abort", "--no-pause --from-tls", *cluster, status=1)
        self.assert_ignored(f"redis import {self.directory}/missing.rdb", "--from-user=anna --from-tls", *cluster)

    def test_postgres(self):
        self.need("postgres")
        cluster = f"--cluster=127.0.0.1:{free_port()}", "--cluster-id=demo", "--timeout-ms=100"
        self.assert_ignored("postgres expire --keep=2", "--dbname=unused", *cluster, status=1)
        self.assert_ignored("postgres check --other-backups", "--backup-group=2", *cluster, f"--dbname=host={self.directory}", status=1)


class OneFileTest(ArgumentCase):
    # The file of an older `sluice tune`, with what an operator adds.
    FILE = ('fsync = "always"\nbatch_bytes_max = "1MiB"\nwrites_inflight_max = 4\ninflight_bytes_max = "8MiB"\n'
            'lag_max = 100\n[bench]\nentry_bytes = 256\nnodes = 3\n[backup]\nkeep_runs = 3\n')

    def mistake(self, text, *command):
        """The file is read before the required options are missed."""
        file = Path(self.directory, "sluice.toml")
        file.write_text(text)
        return self.assert_one_clear_line(self.sluice(*command, "--config", file, check=200 if "wal-get" in command else 2).stderr)

    def check_program(self, program, commands, own_key):
        self.need(program)
        for command in commands:
            with self.subTest(command):
                self.assertIn(" missing", self.mistake(self.FILE, program, command))
                self.assertIn("line 1: fsnyc: no such option", self.mistake('fsnyc = "never"', program, command))
                self.assertIn("line 1: bnech: no such option", self.mistake("[bnech]\nnodes = 3", program, command))
                self.assertIn("line 2: lag-max: no such option", self.mistake(f"[{command}]\nlag_max = 1", program, command))
        self.assertIn(" missing", self.mistake(f"{own_key}\n[{commands[-1]}]\ntimeout_ms = 100", "status"))

    def test_etcd(self):
        self.check_program("etcd", ["serve", "import"], "max_txn_ops = 256")

    def test_redis(self):
        self.check_program("redis", ["serve", "export"], "redis_group = 2")

    def test_postgres(self):
        self.check_program("postgres", ["backup", "wal-get", "receive"], 'slot = "sluice"')


if __name__ == "__main__":
    unittest.main()
