"""An argument takes effect, restates a default, or is refused. All programs take one --config file."""

import unittest
from pathlib import Path

from harness.case import ProcessTest
from harness.env import BINARY, free_port, wait_until


class ArgumentCase(ProcessTest):
    def assert_refused(self, line, unused, *common, status=None):
        """`line` is accepted, but not with any word of `unused`."""
        self.assertNotIn(b"no effect", self.sluice(*line.split(), *common, check=status).stderr)
        for word in unused.split():
            done = self.sluice(*line.split(), word, *common, check=2)
            self.assertRegex(self.assert_one_clear_line(done.stderr), f'{word.split("=")[0]}"? has no effect .*Leave it out')
            self.assertEqual(done.stdout, b"")

    def need(self, program):
        if not Path(BINARY).with_name(f"sluice-{program}").exists():
            self.skipTest(f"needs sluice-{program}")


class UnusedArgumentTest(ArgumentCase):
    def test_commands_for_a_cluster(self):
        nodes = self.cluster(1, groups=2)
        nodes.wait_for_leader(1)
        cluster = "--cluster", nodes.nodes[1].address, "--cluster-id", nodes.name, "--timeout-ms", 30_000
        for line, unused in (
                ("group list", "7 --count=2 --replicas=3 --to=1,2,3 --no-wait --yes --retain-age=1d --retain-bytes=1GiB"),
                ("group set 1 --retain-age=7d --no-wait", "--count=2 --moves --json --yes"),
                ("group describe 1", "--name=orders --no-name --writer-only=on --wait-for-consumers=1GiB --moves"),
                ("group create --retain-age=default", "orders 77 --retain-bytes=1GiB"),
                ("member list", "1 --by=2 --address=127.0.0.1:1 --without-kafka"),
                ("access", "--forget-users"),
                ("status --identity", "--json --tolerance --space --scrub --replicas --interval-ms=500"),
                ("read", "--beyond-end")):
            with self.subTest(line):
                self.assert_refused(line, unused, *cluster, status=0)
        self.assertEqual(self.sluice("group", "create", *cluster, check=0).stdout, b"group 3 is ready\n", "a refusal creates none")

        backup = Path(self.directory, "backup")
        self.sluice("backup", backup, *cluster, check=0)
        self.assert_refused("backup --list", f"--cluster={cluster[1]} --only=1 --keep-runs=1 --compress=zstd", backup, status=0)

    def test_commands_without_a_cluster(self):
        nobody = f"127.0.0.1:{free_port()}"
        cluster = "--cluster", nobody, "--cluster-id=demo", "--timeout-ms=100"
        self.sluice("tls", "init", "--dir", f"{self.directory}/tls", "--nodes=1", check=0)
        self.assert_refused("tls list", "--nodes=5 --days=2", "--dir", f"{self.directory}/tls", status=0)
        self.assert_refused("member set 1 --zone=a --no-wait", "--json", *cluster, status=1)
        self.assert_refused("acquire --group=1 --owner=a --force", "--wait=1s", *cluster, status=1)
        self.assert_refused("member remove 3", "--by=4", *cluster, status=1)
        self.assert_refused("read --consumer=mail", "--level=committed", *cluster, status=1)
        self.assert_refused(f"copy --to={nobody} --to-cluster-id=other", "--if-last=3", *cluster, status=1)
        self.assert_refused("recover --lost=2", "--data-dir=unused --segment-bytes=8MiB", *cluster, status=1)
        self.assert_refused("recover --accept-data-loss --cluster-id=demo", f"--cluster={nobody} --timeout-ms=100",
                            "--data-dir", f"{self.directory}/tls/public/ca.crt")

    def test_values_of_a_file_and_restated_defaults_are_accepted(self):
        self.sluice("tls", "init", "--dir", f"{self.directory}/tls", "--nodes=1", check=0)
        file = Path(self.directory, "sluice.toml")
        file.write_text("nodes = 5\n[tls]\ndays = 2\n")
        self.assertEqual(self.sluice("tls", "list", "--dir", f"{self.directory}/tls", "--config", file, check=0).stderr, b"")
        self.assertEqual(self.sluice("tls", "list", "--dir", f"{self.directory}/tls", "--days=365", check=0).stderr, b"")

    def test_a_node_does_not_start(self):
        node = self.cluster(1, start=False).nodes[1]
        for word in "--address=127.0.0.1:1", "--first-core=1", "--audit-bytes-max=2MiB", "--offsets-group=1":
            said = self.sluice(*node.arguments()[1:], word, check=2).stderr.decode()
            self.assertIn(f"{word.split('=')[0]} has no effect", said)

    def test_a_node_accepts_the_address_of_its_first_start(self):
        node = self.cluster(1).join()
        self.assertEqual(node.stop(), 0)
        node.options.pop("join", None)
        node.options["address"] = node.address
        node.start()

    def test_the_start_line_names_no_policy_that_the_cluster_overrides(self):
        cluster = self.cluster(1, fsync="always")
        node = cluster.nodes[1]
        self.sluice("config", "set", "fsync=never", "--cluster", node.address, "--cluster-id", cluster.name, "--timeout-ms=30000", check=0)
        self.assertEqual(node.stop(), 0)
        node.start()
        wait_until(lambda: "fsync=never" in node.log().rpartition("--- node ")[2], "the log has the policy in effect")
        self.assertNotIn("fsync always", node.log())

    def test_etcd(self):
        self.need("etcd")
        to = f"--to=http://127.0.0.1:{free_port()}", "--timeout-ms=100"
        self.assert_refused(f"etcd import --from-snapshot={self.directory}/missing", "--from-user=root --quiet-ms=1", *to)

    def test_redis(self):
        self.need("redis")
        cluster = f"--cluster=127.0.0.1:{free_port()}", "--timeout-ms=100"
        self.assert_refused(f"redis import {self.directory}/missing.rdb", "--from-user=anna --from-tls", *cluster)

    def test_postgres(self):
        self.need("postgres")
        cluster = f"--cluster=127.0.0.1:{free_port()}", "--cluster-id=demo", "--timeout-ms=100"
        self.assert_refused("postgres expire --keep=2", "--dbname=unused", *cluster, status=1)
        self.assert_refused("postgres check --other-backups", "--backup-group=2", *cluster, f"--dbname=host={self.directory}", status=1)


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
