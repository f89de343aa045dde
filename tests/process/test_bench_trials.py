"""sluice bench --cluster --scratch --sweep tries settings on running nodes, and leaves none behind."""

import json
import signal
import subprocess
import unittest

from harness.case import ProcessTest
from harness.env import BINARY, die_with_parent, seconds, wait_until

LIGHT = ("--scratch", "--rate", 200, "--warmup-seconds", 0.2, "--busy-poll-us", 0, "--runs", 1, "--json")


class BenchTrialsTest(ProcessTest):
    def start(self, size=1):
        self.nodes = self.cluster(size)
        self.nodes.wait_for_leader()
        self.at = ("--cluster", self.nodes.addresses()[0], "--cluster-id", self.nodes.name)

    def policies(self):
        return {node["fsync"] for node in json.loads(self.sluice("status", *self.at, "--json", check=0).stdout)}

    def sweep(self, *axes, seconds_each=0.3, check=0):
        return self.sluice("bench", *self.at, *LIGHT, "--seconds", seconds_each, *(f"--sweep={axis}" for axis in axes),
                           timeout_s=120, check=check)

    def long_sweep(self, axis="fsync=never,interval=1s", seconds_each=150):
        """Returns when the nodes have the policy never."""
        line = (BINARY, "bench", *self.at, *LIGHT, "--seconds", seconds_each, "--sweep", axis)
        process = subprocess.Popen([*map(str, line)], stdout=subprocess.PIPE, stderr=subprocess.PIPE, preexec_fn=die_with_parent)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        self.assertTrue(any(line.startswith(b"measuring for") for line in process.stderr))
        self.assertEqual(self.policies(), {"never"})
        return process

    def wait_for_always(self, timeout_s=5):
        wait_until(lambda: self.policies() == {"always"}, "the end of the trial", timeout_s, 0.2)

    def test_each_point_is_measured_with_its_settings(self):
        self.start(3)
        done = self.sweep("commit-wait=0,20ms", "fsync=always,never")
        options = [point["report"]["options"] for point in json.loads(done.stdout)["points"]]
        self.assertEqual([(one["node_settings"], one["fsync"]) for one in options],
                         [(f"commit-wait={wait}", policy) for wait in ("0", "20ms", "auto") for policy in ("always", "never")])
        self.wait_for_always()
        after = self.sluice("bench", *self.at, *LIGHT, "--seconds", 0.1, check=0)
        self.assertIsNone(json.loads(after.stdout)["options"]["node_settings"])

    def test_the_policy_stays_if_the_cluster_has_data(self):
        self.start()
        self.sluice("append", *self.at, stdin=b"mine\n", check=0)
        refusal = self.assert_one_clear_line(self.sweep("fsync=always,never", check=1).stderr)
        self.assertIn("group 0 has users' data", refusal)
        self.assertNotIn("fsync=never", self.nodes.nodes[1].log())
        self.sweep("commit-bytes=4KiB,auto")
        without_scratch = self.sluice("bench", *self.at, "--into=0", "--sweep", "commit-bytes=4KiB,auto", check=2)
        self.assertIn("scratch groups", self.assert_one_clear_line(without_scratch.stderr))

    def test_data_that_arrives_ends_the_sweep_of_policies(self):
        self.start()
        process = self.long_sweep()
        self.sluice("append", *self.at, stdin=b"mine\n", check=0)
        self.assertIn("users' data", json.loads(process.communicate(timeout=seconds(30))[0])["problem"])
        self.wait_for_always()
        self.assertNotIn("fsync=interval", self.nodes.nodes[1].log())

    def test_data_that_arrives_after_the_last_renewal_fails_the_sweep(self):
        self.start()
        process = self.long_sweep("fsync=never", seconds_each=2)
        self.sluice("append", *self.at, stdin=b"mine\n", check=0)
        self.assertIn("group 0 has users' data", json.loads(process.communicate(timeout=seconds(30))[0])["problem"] or "")
        self.assertEqual(process.returncode, 1)

    def test_a_trial_ends_after_a_signal_and_expires_after_a_kill(self):
        self.start()
        for number, timeout_s in (signal.SIGINT, 5), (signal.SIGKILL, 25):
            process = self.long_sweep()
            process.send_signal(number)
            process.wait(seconds(30))
            self.wait_for_always(timeout_s)

    def test_a_sweep_can_follow_a_killed_one_at_once(self):
        self.start()
        self.long_sweep().kill()
        self.assertIn(b"waiting until the trial settings of another run end", self.sweep("commit-wait=0,1ms").stderr)

    def test_a_long_run_keeps_its_settings(self):
        self.start()
        report = json.loads(self.sweep("fsync=never", seconds_each=17).stdout)["points"][0]["report"]
        self.assertEqual(report["options"]["fsync"], "never")
        self.assertEqual(self.nodes.nodes[1].log().count("fsync=never"), 1)
        self.assertLess(report["flushes_per_s"], 1)

    def test_a_setting_of_an_operator_ends_the_sweep_and_stays(self):
        self.start()
        process = self.long_sweep()
        self.sluice("config", "set", "fsync=always", *self.at, check=0)
        self.assertIn("another command", json.loads(process.communicate(timeout=seconds(30))[0])["problem"])
        self.assertEqual(self.policies(), {"always"})


if __name__ == "__main__":
    unittest.main()
