"""sluice bench sweeps options, takes the user's entries, shows each second, and compares saved runs."""

import base64
import csv
import json
import os
import re
import signal
import subprocess
import time
import unittest
from pathlib import Path
from xml.etree import ElementTree

from harness.case import ProcessTest
from harness.env import BINARY, die_with_parent, seconds

SHORT = ("--warmup-seconds", 0.1, "--busy-poll-us", 0)
SVG = "{http://www.w3.org/2000/svg}"
HEADER_BYTES = 16


def drawing(path):
    """Returns the texts and the number of curves."""
    root = ElementTree.parse(path)
    return [text.text for text in root.iter(SVG + "text")], len(list(root.iter(SVG + "polyline")))


class BenchQuestionsTest(ProcessTest):
    def path(self, name):
        return os.path.join(self.directory, name)

    def own(self, *options, check=0):
        return self.sluice("bench", "--nodes", 1, "--segment-bytes", "8MiB", "--retain", "8MiB", *SHORT, "--seconds", 0.2, *options,
                           timeout_s=150, check=check)

    def given(self, **options):
        self.nodes = self.cluster(1, **options)
        return "--cluster", self.nodes.addresses()[0], "--cluster-id", self.nodes.name

    def start_bench(self, *options):
        process = subprocess.Popen([BINARY, "bench", *map(str, (*SHORT, *options))], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                                   preexec_fn=die_with_parent)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def test_a_sweep_of_two_options_is_interleaved(self):
        done = self.own("--data-dir", self.directory, "--rate", 1000, "--runs", 2, "--sweep", "client-batch-bytes=1KiB,1024KiB",
                        "--sweep", "fsync=interval=10ms,always", "--json", "--csv", self.path("s.csv"), "--plot", self.path("s.svg"))
        points = [(size, policy) for size in ("1KiB", "1024KiB") for policy in ("interval=10ms", "always")]
        self.assertEqual(re.findall(r"run \d of 8: client-batch-bytes=(\w+), fsync=(\S+)", done.stderr.decode()), points * 2)
        reports = [point["report"] for point in json.loads(done.stdout)["points"]]
        self.assertEqual([(one["options"]["client_batch_bytes"], one["options"]["fsync"], len(one["runs"])) for one in reports],
                         [(1024 * int(size[:-3]), policy, 2) for size, policy in points])
        rows = list(csv.DictReader(Path(self.path("s.csv")).read_text().splitlines()))
        self.assertEqual([(row["client-batch-bytes"], row["fsync"]) for row in rows], points)
        for row, report in zip(rows, reports):
            self.assertAlmostEqual(float(row["entries_per_s"]), report["spread"]["entries/s"]["median"], places=3)
        texts, curves = drawing(self.path("s.svg"))
        self.assertLessEqual({"1KiB", "1024KiB", "fsync always", "fsync interval=10ms"}, set(texts))
        self.assertEqual(curves, 6)

    def test_the_nodes_that_bench_starts_get_the_settings_of_a_commit(self):
        for client in (), ("--in-process",):
            done = self.own("--data-dir", self.directory, "--rate", 1000, "--runs", 1, "--commit-bytes", "256KiB",
                            "--sweep", "commit-wait=0,50ms", "--json", *client)
            _, waiting, _default = (point["report"] for point in json.loads(done.stdout)["points"])
            self.assertEqual((waiting["options"]["commit_bytes"], waiting["options"]["commit_wait_us"]), (256 << 10, 50_000))
            self.assertGreater(waiting["entries_per_flush"], 20)

    def test_a_point_that_fails_costs_no_other_and_its_text_is_escaped(self):
        Path(self.path("file")).touch()
        bad = self.path('file/<a>&"b"')
        done = self.own("--rate", 1000, "--runs", 2, "--sweep", f"data-dir={bad},{self.directory}", "--csv", self.path("s.csv"),
                        "--plot", self.path("s.svg"), "--timeline", self.path("t.svg"), check=1)
        self.assertIn(f"PROBLEM with data-dir={bad}: cannot make a directory", done.stdout.decode())
        rows = list(csv.DictReader(Path(self.path("s.csv")).read_text().splitlines()))
        self.assertEqual([(row["data-dir"], row["runs"], bool(row["problem"])) for row in rows], [(bad, "0", True), (self.directory, "2", False)])
        self.assertIn(bad, drawing(self.path("s.svg"))[0])
        self.assertIn(f"data-dir={bad}", drawing(self.path("t.svg"))[0])

    def test_a_signal_ends_a_sweep_with_its_results(self):
        at = self.given()
        process = self.start_bench(*at, "--scratch", "--sweep", "groups=1,2", "--rate", 200, "--seconds", 0.5, "--runs", 100, "--json")
        self.assertTrue(any(line.startswith(b"run 3 of") for line in process.stderr))
        process.send_signal(signal.SIGINT)
        report = json.loads(process.communicate(timeout=seconds(30))[0])
        self.assertEqual(process.returncode, 1)
        self.assertIn("stopped by a signal", report["problem"])
        self.assertEqual([point["report"]["options"]["groups"] for point in report["points"]], [1, 2])
        self.assertEqual([row["group"] for row in json.loads(self.sluice("group", "list", *at, "--json", check=0).stdout)], [0, 1])

    def test_bad_arguments_are_refused_before_the_first_run(self):
        Path(self.path("empty")).write_text("\n\n")
        Path(self.path("long")).write_text("x" * 5000)
        for words, line in {
            "NAME=a,b,c": "--sweep rate", "is not one of: fsync": "--sweep colour=red", "a whole number": "--sweep clients=1,0",
            "value 1 twice": "--sweep rate=1,1", "named twice": "--sweep rate=1 --sweep rate=2",
            "one or two": "--sweep rate=1 --sweep groups=1 --sweep clients=1", "not a policy": "--sweep fsync=always,sometimes",
            "with entry-bytes=2MiB": "--sweep entry-bytes=100,2MiB", "no effect without --consumers": "--sweep consume-at=leader",
            "does not go with --sweep": "--sweep rate=1 --compare x", "needs --compare": "--with x", "SIZE:WEIGHT": "--entry-sizes 100:0",
            "has none": f"--payloads {self.path('empty')}", "cannot read": f"--payloads {self.path('missing')}",
            "does not fit in --client-batch-bytes": f"--payloads {self.path('long')} --client-batch-bytes 4KiB",
            "more than --batch-bytes-max": "--client-batch-bytes 2MiB", "up to 1s": "--linger 5",
            "--csv: cannot write": f"--csv {self.path('missing/x')}",
        }.items():
            with self.subTest(line):
                self.assertIn(words, self.assert_one_clear_line(self.own(*line.split(), check=2).stderr))

    def test_the_payloads_of_the_user_are_appended_in_turn(self):
        at = self.given()
        os.mkdir(self.path("files"))
        for name, payload in ("a", b"two\nlines"), ("b", b"\0\xff"):
            Path(self.path("files"), name).write_bytes(payload)
        Path(self.path("lines")).write_bytes(b"first\n\n" + b"x" * 3000)
        for path, payloads in ("files", [b"two\nlines", b"\0\xff"]), ("lines", [b"first", b"x" * 3000]):
            done = self.sluice("bench", *at, "--into=0", "--force", *SHORT, "--seconds", 0.2, "--rate", 200, "--consumers", 1, "--payloads", self.path(path),
                               "--json", check=0)
            self.assertTrue(json.loads(done.stdout)["verified"])
            entries = map(json.loads, self.sluice("read", *at, "--format", "json", check=0).stdout.splitlines())
            stored = [base64.b64decode(one["data_base64"]) if "data_base64" in one else one["data"].encode() for one in entries]
            self.assertCountEqual([entry[HEADER_BYTES:] for entry in stored[-4:]], payloads * 2)

    def test_mixed_sizes_count_with_their_bytes(self):
        for client in (), ("--in-process",):
            report = json.loads(self.own("--data-dir", self.directory, "--entry-sizes", "100:3,2000", "--json", *client).stdout)
            self.assertEqual((report["verified"], report["options"]["entry_bytes"]), (True, 575))
            self.assertAlmostEqual(report["bytes_per_s"] / report["entries_per_s"], 575, delta=250)

    def test_the_linger_and_the_batch_size_shape_the_batches(self):
        at = self.given()

        def entries_per_batch(*options):
            def counters():
                return json.loads(self.sluice("status", *at, "--json", check=0).stdout)[0]["counters"]
            before = counters()
            self.sluice("bench", *at, "--into=0", "--force", *SHORT, "--seconds", 0.5, "--rate", 1000, *options, check=0)
            after = counters()
            return (after["entries_appended"] - before["entries_appended"]) / (after["batches_appended"] - before["batches_appended"])
        self.assertGreater(entries_per_batch("--linger", "100ms"), 50)
        self.assertAlmostEqual(entries_per_batch("--linger", "100ms", "--client-batch-bytes", "2KiB"), 7, delta=0.5)

    def test_a_stall_shows_in_its_second(self):
        at = self.given()
        process = self.start_bench(*at, "--rate", 200, "--seconds", 5, "--json", "--timeline", self.path("t.svg"))
        self.assertTrue(any(line.startswith(b"measuring for") for line in process.stderr))
        self.nodes.nodes[1].pause()
        time.sleep(2.2)
        self.nodes.nodes[1].resume()
        report = json.loads(process.communicate(timeout=seconds(30))[0])
        timeline = report["timeline"]
        self.assertEqual([one["second"] for one in timeline], [1, 2, 3, 4, 5])
        self.assertAlmostEqual(sum(one["entries_per_s"] * one["length_s"] for one in timeline), report["entries"], places=3)
        self.assertIn((0, None), [(one["entries_per_s"], one["p99_ms"]) for one in timeline])
        self.assertGreater(max(one["max_ms"] or 0 for one in timeline), 2000)
        self.assertEqual(drawing(self.path("t.svg"))[1], 4)

    def test_two_saved_runs_are_compared_without_a_new_one(self):
        old, new = self.path("<old>.json"), self.path("new.json")
        for path, rate in (old, 500), (new, 1000):
            Path(path).write_bytes(self.own("--data-dir", self.directory, "--rate", rate, "--json").stdout)
        line = ("bench", "--compare", old, "--with", new, "--plot", self.path("p.svg"), "--timeline", self.path("t.svg"))
        done = self.sluice(*line, check=0)
        self.assertEqual(done.stderr, b"")
        self.assertIn(b"not measured alike: rate: 500.0, now 1000.0", done.stdout)
        texts, curves = drawing(self.path("p.svg"))
        self.assertEqual((texts[-2:], curves), ([f"before ({old})", f"now ({new})"], 2))
        self.assertEqual(drawing(self.path("t.svg"))[1], 6)

        Path(new).write_text('{"entries_per_s": 7, "options": {"a~/b": 1}, "latency_curve": [3, {"share": 1, "ms": "x"}]}')
        done = self.sluice(*line, "--json", check=0)
        self.assertEqual(json.loads(done.stdout)["compared"]["entries/s"]["now"], 7)
        self.assertIn(b"--seconds has no effect", self.sluice(*line, "--seconds", 1, check=2).stderr)
        self.assertIn(b"has no figures for each second", done.stderr)
        self.assertIn(b"a~/b", self.sluice(*line, check=0).stdout)


if __name__ == "__main__":
    unittest.main()
