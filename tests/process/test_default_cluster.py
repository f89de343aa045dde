"""SLUICE_CLUSTER stands in for --cluster where a command needs that option, and nowhere else."""

import os
from pathlib import Path
from unittest import mock

from harness.case import ProcessTest
from harness.env import free_port


class DefaultClusterTest(ProcessTest):
    def run_with(self, variable, *words, status=0, **options):
        with mock.patch.dict(os.environ, SLUICE_CLUSTER=variable):
            done = self.sluice(*words, check=status, **options)
        return (done.stdout + done.stderr).decode()

    def test_the_command_line_and_the_file_win_over_the_variable(self):
        address, nobody = self.cluster(1).nodes[1].address, f"127.0.0.1:{free_port()}"
        events, config = Path(self.directory, "events"), Path(self.directory, "sluice.toml")
        events.write_text("one\n")
        config.write_text(f'cluster = "{address}"\n')
        self.run_with(f"{nobody}, {address}", "append", events)
        self.assertEqual(self.run_with(address, "read"), "one\n")
        self.assertEqual(self.run_with("nonsense", "read", "--cluster", address), "one\n")
        self.assertEqual(self.run_with("nonsense", "read", "--config", config), "one\n")
        self.assertIn("SLUICE_CLUSTER can stand in", self.run_with("", "read", status=2))

    def test_backup_takes_a_run_unless_it_has_an_action(self):
        address, backup = self.cluster(1).nodes[1].address, Path(self.directory, "backup")
        for options in (), ("--keep-age", "30d"), ("--verify", "all"):
            self.assertIn("added 0 entries", self.run_with(address, "backup", backup, *options))
        self.run_with("nonsense", "backup", "verify", backup)
        self.assertIn("expired 2 runs", self.run_with("nonsense", "backup", "expire", backup, "--keep-runs", 1))

    def test_it_never_chooses_a_cluster_to_load_or_to_overwrite(self):
        address = f"127.0.0.1:{free_port()}"  # Nobody listens there, so a run against it would fail.
        self.run_with(address, "bench", "--nodes", 1, "--shards", 1, "--seconds", 0.2, "--warmup-seconds", 0, "--rate", 100,
                      "--segment-bytes", "8MiB", "--data-dir", Path(self.directory, "bench"), timeout_s=90)
        for *words, missing in (("tune", "--apply", "--cluster"),
                                ("recover", "--lost", 2, "--cluster-id", "demo", "--cluster"),
                                ("copy", "--cluster", address, "--to-cluster-id", "demo", "--to")):
            with self.subTest(words[0]):
                self.assertIn(missing, self.run_with(address, *words, status=2))
