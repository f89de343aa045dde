"""sluice tune --cluster leaves nothing behind, and never weakens users' data."""

import json
import signal
import subprocess
import tomllib
import unittest
from pathlib import Path

from harness.case import ProcessTest
from harness.env import BINARY, die_with_parent, free_port, seconds, wait_until
from harness.node import STEADY

# Any other wait is far better than this one, also on a busy machine.
SLOW = {"commit_wait": "100ms", "busy_poll_us": 0, **STEADY}
LIGHT = ("--rate", 1000, "--entry-bytes", 64)


class TuneClusterTest(ProcessTest):
    def start(self, size=1, **options):
        self.nodes = self.cluster(size, groups=2, **SLOW | options)
        self.nodes.wait_until_equal([0, 1])
        self.at = ("--cluster", self.nodes.addresses()[-1], "--cluster-id", self.nodes.name, "--timeout-ms", 30_000)

    def groups(self):
        return [row["group"] for row in json.loads(self.sluice("group", "list", *self.at, "--json", check=0).stdout)]

    def changes(self, node=1):
        """What the node has logged about its settings, the oldest first."""
        lines = Path(self.nodes.nodes[node].log_path).read_text().splitlines()
        return [line.partition("the node now uses ")[2] for line in lines if "the node now uses " in line]

    def has_trial(self):
        return b"trial" in self.sluice("config", "list", *self.at, check=0).stdout

    def tune(self, *options, duration=25):
        line = (BINARY, "tune", *self.at, *LIGHT, "--seconds", seconds(duration), *options)
        process = subprocess.Popen([*map(str, line)], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, cwd=self.directory,
                                   preexec_fn=die_with_parent)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def tune_until_trial(self, *options):
        process = self.tune(*options, duration=60)
        wait_until(lambda: process.poll() is not None or self.has_trial(), "a trial begins", 60)
        return process

    def finish(self, process, *statuses):
        out, err = process.communicate(timeout=seconds(150))
        self.assertIn(process.returncode, statuses, err)
        return out, err

    def tune_until_it_chooses(self, *options):
        """If a busy machine blurs its measurements, a search proves nothing. It must then change nothing."""
        before = self.sluice("config", "list", *self.at, check=0).stdout
        for _ in range(4):
            out, err = self.finish(self.tune(*options), 0)
            if "sluice config set " in out:
                return out, err
            self.assertEqual(self.sluice("config", "list", *self.at, check=0).stdout, before)
        self.fail(f"four searches found nothing better than a wait of 100 ms:\n{out}\n{err}")

    def assert_nothing_is_left(self):
        self.assertEqual((self.groups(), self.has_trial()), ([0, 1], False))

    def test_it_applies_a_better_setting_and_keeps_the_policy_of_users_data(self):
        self.start(3)
        self.sluice("append", *self.at, "--group", 1, stdin=b"mine\n", check=0)
        out, err = self.tune_until_it_chooses("--apply", "--json")
        report = json.loads(out)
        self.assertEqual((report["nodes"], report["applied"], report["cluster_id"]), (3, True, "demo"))
        self.assertEqual(report["why_policies_are_not_compared"], "group 1 has users' data")
        self.assertIn("group 1 has users' data", err)
        self.assertEqual({point["fsync"] for point in report["points"]}, {"always"})
        wait = {0: "0", None: "auto", 500: "500us", 2000: "2ms"}[report["chosen"]["commit_wait_us"]]
        self.assertRegex(report["config_set"], rf"^sluice config set .*commit-wait={wait} .*--cluster-id demo")
        self.assertIn(wait, self.sluice("config", "get", "commit-wait", *self.at, check=0).stdout.decode().split())
        for node in self.nodes.nodes:
            self.assertEqual([change for change in self.changes(node) if "fsync" in change], [])
        self.assert_nothing_is_left()
        self.assertEqual(list(Path(self.directory).glob("sluice.*")), [])
        self.assertEqual(self.sluice("read", *self.at, "--group", 1, check=0).stdout, b"mine\n")

    def test_it_compares_policies_on_an_empty_cluster_and_only_prints_the_command(self):
        self.start()
        before = self.sluice("config", "list", *self.at, check=0).stdout
        self.assertIn(b"--nodes has no effect with --cluster", self.sluice("tune", *self.at, "--nodes", 5, check=2).stderr)
        out, _ = self.tune_until_it_chooses("--out", "tuned.toml")
        self.assertRegex(out, r"\nalways .*\ninterval=10ms .*\nnever ")
        self.assertTrue(any("fsync=never (trial)" in change for change in self.changes()))
        self.assertEqual(self.sluice("config", "list", *self.at, check=0).stdout, before)
        self.assert_nothing_is_left()
        line = out.splitlines()[-1].split()
        self.assertEqual(line[:3], ["sluice", "config", "set"])
        self.sluice(*line[1:], check=0)

        file = Path(self.directory, "tuned.toml")
        keys = set(tomllib.loads(file.read_text())) - {"bench"}
        self.assertEqual(keys, {word.partition("=")[0].replace("-", "_") for word in line if "=" in word and word[0] != "-"})
        self.nodes.close()
        self.cluster(1, config=file, kafka=f"127.0.0.1:{free_port()}", batch_bytes_max="16MiB", segment_bytes="72MiB").wait_for_leader()

    def test_data_that_arrives_meanwhile_keeps_its_policy(self):
        self.start()
        process = self.tune()
        self.assertTrue(any("entries/s" in line for line in process.stderr))
        self.sluice("append", *self.at, "--group", 1, stdin=b"mine\n", check=0)
        self.assertIn("are not compared, and the cluster keeps fsync always: group 1 has users' data", self.finish(process, 0)[0])
        self.assertEqual([change for change in self.changes() if "fsync" in change], [])

    def test_an_interrupt_leaves_nothing_and_applies_nothing(self):
        self.start()
        before = self.sluice("config", "list", *self.at, check=0).stdout
        process = self.tune_until_trial("--apply")
        process.send_signal(signal.SIGINT)
        self.assertIn("the search was cut short", self.finish(process, 0, 1)[0])
        self.assert_nothing_is_left()
        self.assertEqual(self.sluice("config", "list", *self.at, check=0).stdout, before)

    def test_the_trial_of_a_killed_run_expires_and_the_next_run_deletes_its_groups(self):
        self.start()
        before = self.sluice("config", "list", *self.at, check=0).stdout
        self.tune_until_trial().kill()
        out, err = self.finish(self.tune("--json", duration=1), 0, 1)
        self.assertIn("of a run that was killed", err)
        first = json.loads(out)["points"][0]
        self.assertEqual((first["commit_wait_us"], first["writes_inflight_max"]), (100_000, 4))
        self.assert_nothing_is_left()
        self.assertEqual(self.sluice("config", "list", *self.at, check=0).stdout, before)

    def test_it_gives_way_to_an_operator(self):
        self.start()
        process = self.tune_until_trial("--apply")
        self.sluice("config", "set", "writes-inflight-max=3", *self.at, check=0)
        self.assertIn("another command has changed the settings", self.finish(process, 1)[1])
        self.assert_nothing_is_left()
        self.assertIn(b"3", self.sluice("config", "get", "writes-inflight-max", *self.at, check=0).stdout.split())

    def test_it_ends_if_a_user_takes_its_group_over(self):
        self.start()
        process = self.tune_until_trial()
        self.sluice("group", "set", 2, "--retain-age", "3d", *self.at, check=0)
        self.assertIn("group 2, which is no longer a scratch group", self.finish(process, 1)[1])
        self.assertEqual((self.groups(), self.has_trial()), ([0, 1, 2], False))

    def test_a_missing_node_is_refused(self):
        self.start(3)
        self.nodes.nodes[1].kill()
        self.assertIn("tune needs all nodes", self.finish(self.tune(), 1)[1])

    def test_only_the_command_line_names_the_cluster(self):
        self.start()
        file = Path(self.directory, "shared.toml")
        own = "tune", "--config", file, "--seconds", 0.5, "--nodes", 1, "--data-dir", self.directory, "--out", f"{self.directory}/own.toml"
        file.write_text(f'cluster = "{self.at[1]}"\ncluster_id = "other"\napply = true\n')
        self.assertNotIn("cluster_id", json.loads(self.sluice(*own, "--json", timeout_s=90, check=0).stdout))
        self.assertEqual((self.changes(), self.groups()), ([], [0, 1]))
        done = self.sluice("tune", "--config", file, *self.at[:2], "--timeout-ms", 1000, check=1)  # now the file's name counts
        self.assertIn(b"other", done.stderr)
        for key in f'cluster = "{self.at[1]}"', "apply = true":
            file.write_text(f"[tune]\n{key}\n")
            self.assertIn("give this option on the command line", self.assert_one_clear_line(self.sluice(*own, check=2).stderr))
        self.assertIn(b"--apply needs --cluster", self.sluice("tune", "--apply", check=2).stderr)


if __name__ == "__main__":
    unittest.main()
