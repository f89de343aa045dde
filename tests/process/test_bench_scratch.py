"""sluice bench --cluster --scratch measures in groups of its own, and leaves none behind."""

import json
import signal
import subprocess
import threading
import unittest
from pathlib import Path

from harness.case import ProcessTest
from harness.creations import create_groups
from harness.env import BINARY, die_with_parent, seconds, wait_until

LIGHT = ("--warmup-seconds", 0.1, "--busy-poll-us", 0)
SCRATCH_TOKEN = 0x7363_7261 << 32  # tools/bench/scratch_mark.h
ADMIN_PRODUCER = (1 << 48) - 1  # wire/ids.h


class BenchScratchTest(ProcessTest):
    def start(self, size=1, **options):
        self.nodes = self.cluster(size, **options)
        self.nodes.wait_for_leader()
        self.at = ("--cluster", self.nodes.addresses()[-1], "--cluster-id", self.nodes.name)

    def owners(self):
        rows = json.loads(self.sluice("group", "list", *self.at, "--json", check=0).stdout)
        return {row["group"]: row.get("owner", {}).get("kind") for row in rows}

    def groups(self):
        return list(self.owners())

    def bench(self, *options, rate=200, seconds_each=0.3, check=0):
        return self.sluice("bench", *self.at, *LIGHT, "--scratch", "--rate", rate, "--seconds", seconds_each, *options,
                           timeout_s=90, check=check)

    def long_bench(self, *options, seconds_each=150):
        """Returns when the measurement has begun."""
        line = (BINARY, "bench", *self.at, *LIGHT, "--scratch", "--rate", 200, "--seconds", seconds_each, *options)
        process = subprocess.Popen([*map(str, line)], stdout=subprocess.PIPE, stderr=subprocess.PIPE, preexec_fn=die_with_parent)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        self.assertTrue(any(line.startswith(b"measuring for") for line in process.stderr))
        return process

    def test_one_address_is_enough_and_nothing_stays(self):
        self.start(3)
        self.sluice("append", *self.at, stdin=b"mine\n", check=0)
        done = self.bench("--groups", 3, "--consumers", 1, "--runs", 2, "--json")
        report = json.loads(done.stdout)
        self.assertEqual((report["verified"], report["options"]["nodes"], report["options"]["scratch"]), (True, 3, True))
        self.assertGreater(report["consumers"]["entries"], 0)
        self.assertNotIn(b"WARNING", done.stderr)
        self.assertEqual(self.groups(), [0, 1])
        self.assertEqual(self.sluice("read", *self.at, "--level", "linearizable", check=0).stdout, b"mine\n")

    def test_group_1_stays_free_for_etcd_and_redis(self):
        self.start()
        self.assertRegex(self.bench().stderr, rb"created group 1, .*\ncreated scratch group 2\n")
        self.assertNotIn(b"created group", self.bench().stderr)
        self.assertEqual(self.groups(), [0, 1])
        self.assertEqual(self.sluice("read", *self.at, "--group", 1, check=0).stdout, b"")

    def test_scratch_counts_at_the_top_of_a_file(self):
        self.start()
        file = Path(self.directory, "shared.toml")
        file.write_text("scratch = true\n")
        done = self.sluice("bench", *self.at, *LIGHT, "--config", file, "--rate", 200, "--seconds", 0.1, check=0)
        self.assertIn(b"1 scratch group", done.stdout)
        self.assertEqual(self.sluice("read", *self.at, check=0).stdout, b"")

    def test_the_load_is_trimmed_by_bench_and_not_by_the_rule_of_the_nodes(self):
        self.start(retain_bytes="64KiB")
        report = json.loads(self.bench("--entry-bytes", 1024, "--outstanding", 100, "--retain", "512KiB", "--json",
                                       rate=4000, seconds_each=1.5).stdout)
        self.assertTrue(report["verified"])
        self.assertGreater(report["trimmed_entries"], 0)

    def test_a_signal_or_an_error_deletes_the_groups(self):
        self.start()
        for number, first in (signal.SIGINT, 2), (signal.SIGTERM, 4):
            process = self.long_bench("--groups", 2)
            self.assertEqual(self.owners(), {0: None, 1: None, first: "benchmark", first + 1: "benchmark"})
            process.send_signal(number)
            self.assertEqual(process.wait(seconds(30)), 1)
            self.assertEqual(self.groups(), [0, 1])
        failed = self.bench("--consumers", 1, "--consume-at", "follower", check=1)
        self.assertIn(b"deleted scratch group", failed.stderr)
        self.assertEqual(self.groups(), [0, 1])

    def test_a_later_run_deletes_only_the_groups_of_a_killed_one(self):
        self.start()
        self.sluice("group", "create", *self.at, check=0)  # 1: a user's, and empty
        suspended = self.long_bench()  # 2
        killed = self.long_bench("--groups", 3)  # 3 to 5
        suspended.send_signal(signal.SIGSTOP)
        killed.kill()
        killed.wait()
        self.sluice("group", "set", 5, "--retain-age", "2d", *self.at, check=0)  # a user takes it over
        self.assertIn(b"of a run that was killed", self.bench().stderr)
        self.assertEqual(self.groups(), [0, 1, 2, 5])
        suspended.send_signal(signal.SIGCONT)
        suspended.terminate()
        wait_until(lambda: self.groups() == [0, 1, 5], "the end of the suspended run")

    def test_a_run_ends_and_leaves_a_group_that_a_user_takes_over(self):
        self.start(groups=2)
        for first, rule in (2, ("--retain-age", "3d")), (4, ("--retain-age", "default", "--retain-bytes", "default")):
            process = self.long_bench("--groups", 2)
            self.sluice("group", "set", first, *rule, *self.at, check=0)
            self.assertEqual(process.wait(seconds(20)), 1)
            self.assertIn(b"WARNING: somebody has taken over scratch group %d" % first, process.stderr.read())
        self.bench()
        self.assertEqual(self.owners(), dict.fromkeys([0, 1, 2, 4]))

    def test_a_sweep_gives_no_load_to_a_group_with_the_mark_of_a_listener(self):
        self.start(groups=2)
        process = self.long_bench("--sweep", "groups=1,2", "--runs", 1, "--json", seconds_each=3)  # 2, and later 3 too
        mark = {"id": 1, "op": "epoch", "group": 3, "producer": ADMIN_PRODUCER, "epoch": 1, "fence": True}
        self.sluice("pipe", *self.at, stdin=json.dumps(mark).encode() + b"\n", check=0)
        self.assertIn("groups=2: the run needs group 3", json.loads(process.communicate(timeout=seconds(30))[0])["problem"] or "")
        self.bench()
        self.assertEqual(self.groups(), [0, 1, 3])
        self.assertEqual(self.sluice("read", *self.at, "--group", 3, check=0).stdout, b"")

    def test_groups_of_a_killed_run_stay_if_they_have_got_a_name_or_options(self):
        self.start(groups=2)
        process = self.long_bench("--groups", 3)
        process.kill()
        process.wait()
        self.sluice("group", "set", 2, "--name=orders", *self.at, check=0)
        self.sluice("group", "set", 3, "--writer-only=on", *self.at, check=0)
        self.bench()
        self.assertEqual(self.owners(), dict.fromkeys([0, 1, 2, 3]) | {5: "directory"})

    def test_the_token_counts_for_unused_groups_of_a_run_that_is_silent(self):
        self.start()
        create_groups(self.nodes, SCRATCH_TOKEN + 1, 2)  # 1 and 2: killed before it set the rule
        create_groups(self.nodes, SCRATCH_TOKEN + 2, 2)  # 3 and 4: it runs on another machine, so it has no lock here
        wait_until(lambda: self.sluice("append", *self.at, "--group", 2, stdin=b"mine\n").returncode == 0, "group 2")
        done = threading.Event()

        def beat():
            while not done.wait(0.5):
                self.sluice("group", "set", 3, "--retain-age", "default", *self.at)
        heart = threading.Thread(target=beat)
        heart.start()
        self.addCleanup(heart.join)
        self.addCleanup(done.set)
        self.bench()
        self.assertEqual(self.groups(), [0, 2, 3, 4])


if __name__ == "__main__":
    unittest.main()
