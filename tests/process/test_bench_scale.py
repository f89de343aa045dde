"""sluice bench with very many clients and with other nodes, and what it shows while it runs."""

import json
import os
import pty
import re
import resource
import subprocess
import unittest

from harness.case import ProcessTest
from harness.env import BINARY, die_with_parent, seconds


class BenchCase(ProcessTest):
    def line(self, *options):
        own_nodes = () if "--cluster" in options else ("--data-dir", os.path.join(self.directory, "bench"), "--segment-bytes", "1MiB")
        return ["bench", *own_nodes, "--batch-bytes-max", "64KiB", *map(str, options)]

    def bench(self, *options, check=0):
        return self.sluice(*self.line(*options), timeout_s=120, check=check)

    def short(self, *options, check=0):
        return self.bench("--seconds", 0.5, "--warmup-seconds", 0.1, "--outstanding", 16, "--json", *options, check=check)

    def with_open_files(self, soft, hard, *options):
        def prepare():
            die_with_parent()
            resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
        return subprocess.run([BINARY, *self.line("--seconds", 0.5, "--warmup-seconds", 0.1, "--json", *options)],
                              capture_output=True, timeout=seconds(120), preexec_fn=prepare)


class BenchScaleTest(BenchCase):
    def test_a_short_run_goes_on_until_an_entry_is_acknowledged(self):
        """Entries are due after 0 and 2 s: like a stall, this leaves the asked time without any."""
        report = json.loads(self.bench("--nodes", 1, "--rate", 0.5, "--warmup-seconds", 0.5, "--seconds", 0.2, "--json").stdout)
        self.assertGreater(report["entries_per_s"], 0)

    def test_the_limits_of_files_and_connections_rise_with_the_clients(self):
        done = self.with_open_files(256, 2048, "--nodes", 1, "--clients", 600, "--idle-connections", 600,
                                    "--outstanding", 1200)
        self.assertEqual(done.returncode, 0, done.stderr)
        report = json.loads(done.stdout)
        self.assertEqual((report["verified"], report["refused"]), (True, 0))
        self.assertEqual((report["options"]["clients"], report["options"]["idle_connections"]), (600, 600))

    def test_a_hard_limit_of_files_that_is_too_low_is_named(self):
        done = self.with_open_files(256, 256, "--idle-connections", 100)
        self.assertEqual(done.returncode, 1)
        self.assertIn("the limit is 256", self.assert_one_clear_line(done.stderr))

    def test_idle_connections_take_slots_of_a_given_cluster(self):
        cluster = self.cluster(1, **{"connections-max": 32})
        cluster.wait_for_leader()
        line = ("--cluster", cluster.addresses()[0], "--force", "--idle-connections")
        self.assertIs(json.loads(self.short(*line, 20).stdout)["verified"], True)
        last = self.short(*line, 40, check=1).stderr.decode().splitlines()[-1]
        self.assertIn("a client cannot connect to node 1", last)
        self.assertIn("--connections-max", last)

    def test_consumers_that_share_threads_get_all_entries(self):
        report = json.loads(self.short("--nodes", 1, "--groups", 2, "--consumers", 150, "--rate", 200,
                                       "--busy-poll-us", 0).stdout)
        consumers = report["consumers"]
        self.assertEqual((report["verified"], consumers["missed"], consumers["unread"]), (True, 0, 0))
        self.assertGreater(consumers["entries"], 0)

    def test_it_measures_a_session_unless_an_option_needs_the_low_level_client(self):
        for options, interface in ((("--groups", 3), "session"), (("--interface", "client"), None), (("--producer",), None),
                                   (("--clients", 2), None), (("--producer", "--interface", "session"), "session")):
            report = json.loads(self.short("--nodes", 1, *options).stdout)
            self.assertEqual((report["verified"], report["options"]["interface"]), (True, interface), options)
        done = self.short("--interface", "session", "--clients", 2, check=2)
        self.assertIn("--interface session", self.assert_one_clear_line(done.stderr))

    def test_the_nodes_can_run_another_program(self):
        program, notes = os.path.join(self.directory, "other"), os.path.join(self.directory, "notes")
        with open(program, "w") as file:
            file.write(f'#!/bin/sh\necho "$*" >> "{notes}"\nexec "{BINARY}" "$@"\n')
        self.assertIn("cannot run", self.assert_one_clear_line(self.short("--node-program", program, check=2).stderr))
        os.chmod(program, 0o755)
        report = json.loads(self.short("--node-program", program, "--producer").stdout)
        self.assertEqual((report["verified"], report["options"]["node_program"]), (True, program))
        with open(notes) as file:
            lines = file.read().splitlines()
        self.assertEqual([line.split()[0] for line in lines], ["serve"] * 3)
        self.assertNotIn("--tail-bytes", lines[0], "the nodes have the cache of any other")
        done = self.short("--node-program", program, "--in-process", check=2)
        self.assertIn("--in-process", self.assert_one_clear_line(done.stderr))

    def test_it_counts_new_and_recycled_segment_files(self):
        line = ("--nodes", 1, "--entry-bytes", "16KiB", "--rate", 400, "--outstanding", 16, "--seconds", 2, "--json")
        growing = json.loads(self.bench(*line, "--retain", 0, "--warmup-seconds", 0.1).stdout)["segment_files"]
        self.assertGreater(growing["new"], 0)
        self.assertEqual(growing["recycled"], 0)
        trimmed = json.loads(self.bench(*line, "--retain", "2MiB").stdout)["segment_files"]
        self.assertGreater(trimmed["recycled"], 0)


class BenchProgressTest(BenchCase):
    LOAD = ("--nodes", 1, "--retain", "2MiB", "--seconds", 2.5)

    def test_a_pipe_gets_one_line_for_each_phase(self):
        lines = self.bench(*self.LOAD).stderr.decode().splitlines()
        phases = [line for line in lines if not line.startswith("WARNING")]
        beginnings = ("starting 1 node", "warming up until the nodes reuse segment files", "reading back",
                      "warming up for 1 s", "measuring for 2.5 s", "reading back")
        self.assertEqual(len(phases), len(beginnings), phases)
        for phase, beginning in zip(phases, beginnings):
            self.assertTrue(phase.startswith(beginning), phases)

    def test_only_the_end_of_the_filling_is_read_back(self):
        said = self.bench("--nodes", 1, "--retain", "24MiB", "--seconds", 0.2, "--warmup-seconds", 0.1, "--recycle").stderr
        entries = int(re.search(rb"reading back ([\d,]+) entries", said)[1].replace(b",", b""))
        self.assertTrue(0 < entries <= 1025, said)  # 16 MiB in entries of 16 KiB

    def test_a_terminal_gets_one_line_that_is_rewritten(self):
        ours, theirs = pty.openpty()
        with subprocess.Popen([BINARY, *self.line(*self.LOAD, "--json")], stdout=subprocess.DEVNULL, stderr=theirs,
                              preexec_fn=die_with_parent) as bench:
            os.close(theirs)
            shown = b""
            with open(ours, "rb", buffering=0) as terminal, self.assertRaises(OSError):  # EIO when bench ends
                while part := terminal.read(4096):
                    shown += part
        self.assertEqual(bench.returncode, 0, shown)
        start, *drawn = shown.decode().split("\r\033[K")
        self.assertTrue(start.startswith("starting 1 node"), start)
        self.assertEqual([line for line in drawn if "\n" in line], [])
        self.assertTrue(any("until the nodes reuse segment files" in line for line in drawn), drawn)
        self.assertTrue(any(re.search(r"% measuring: [\d,]+ entries/s", line) for line in drawn), drawn)
        self.assertEqual(drawn[-1], "", "the line is gone at the end")


if __name__ == "__main__":
    unittest.main()
