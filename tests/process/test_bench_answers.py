"""What `sluice bench` and `sluice tune` conclude from their runs, and how they read a user's files."""

import datetime
import gzip
import json
import re
import subprocess
import tomllib
import xml.etree.ElementTree
from pathlib import Path

from harness.copies import CopiesCase, at
from harness.env import seconds
from harness.node import STEADY

EVENTS = [json.dumps({"id": 1000 + number, "city": "Köln" * (1 + number % 3)}, ensure_ascii=False) for number in range(300)]


class AnswersCase(CopiesCase):
    def bench(self, *options, status=0):
        own = () if "--cluster" in options else ("--nodes=1", "--segment-bytes=8MiB", "--data-dir", self.directory)
        return self.sluice("bench", *own, "--warmup-seconds=0.1", "--busy-poll-us=0", *options, check=status, timeout_s=150)

    def report(self, *options):
        return json.loads(self.bench(*options, "--json").stdout)

    def saved(self, name, content):
        path = Path(self.directory, name)
        path.parent.mkdir(exist_ok=True)
        path.write_bytes(content)
        return path


class SavedFilesTest(AnswersCase):
    def test_payloads_measure_alike_however_they_were_saved(self):
        def mean_bytes(path):
            return self.report("--payloads", path, "--rate=200", "--seconds=0.1")["options"]["entry_bytes"]
        clean = "\n".join(EVENTS).encode()
        for number, event in enumerate(EVENTS[:30]):
            self.saved(f"folder/{number}.json", event.encode())
        forms = {"utf-16": "\r\n".join(EVENTS).encode("utf-16"), "mark": "\r\n\r\n".join(EVENTS).encode("utf-8-sig"),
                 "cr": "\r".join(EVENTS).encode()}
        paths = [self.saved(name, content) for name, content in forms.items()] + [self.saved("folder/.DS_Store", bytes(6148)).parent]
        self.assertEqual({mean_bytes(path) for path in paths}, {mean_bytes(self.saved("clean", clean))})
        self.assertIn(b"UTF-8", self.bench("--payloads", self.saved("packed", gzip.compress(clean)), status=2).stderr)

    def test_a_saved_run_is_read_in_utf_16_and_refused_if_it_was_invalid(self):
        run = self.report("--rate=200", "--seconds=0.1")
        good = self.saved("good.json", json.dumps(run).encode("utf-16"))
        self.sluice("bench", "--compare", good, "--with", good, check=0)
        bad = self.saved("bad.json", json.dumps({**run, "problem": "the disk became full"}).encode())
        self.refused("is not valid: the disk became full", "bench", "--compare", good, "--with", bad, status=2)
        self.refused("UTF-8", "bench", "--compare", self.saved("ansi.json", "é".encode("cp1252")), "--with", good, status=2)

    def test_text_in_another_encoding_is_not_stored(self):
        cluster = self.cluster(1)
        for words, form, data in (("UTF-8", "text", "one\r\ncafé\r\n".encode("cp1252")), ("CR", "text", b"one\ntwo\rthree\r"),
                                  ("UTF-8", "json", '{"data":"one"}\n{"data":"café"}'.encode("cp1252"))):
            done = self.sluice("append", *at(cluster), "--format", form, stdin=data, check=1)
            self.assertRegex(done.stderr.decode(), f"before line 2: .*{words}")
        self.assertEqual(self.data(cluster, 0), ["one"] * 3)

    def test_values_are_taken_as_people_type_them(self):
        cluster = self.cluster(1, groups=2)
        file = self.saved("windows.toml", f'cluster = "{cluster.addresses()[0]}"\r\ncluster_id = "demo"\r\n'.encode("utf-16"))
        self.sluice("group", "set", 1, "--retain-bytes=1.5GiB", "--retain-age=1h30m", "--config", file, check=0)
        self.assertRegex(self.sluice("group", "describe", 1, "--config", file, check=0).stdout.decode(), "1536MiB.*90m")
        self.sluice("config", "set", "commit-wait=0.5ms", "replace-after=2w", "--config", file, check=0)
        self.assertRegex(self.sluice("config", "list", "--config", file, check=0).stdout.decode(), r"(?s)500us.*14d")
        for rates in "1,000,10,000", "2,500", "12,500":
            self.refused("ambiguous", "bench", "--sweep", f"rate={rates}", status=2)


class BenchAnswersTest(AnswersCase):
    def test_a_sweep_adds_the_default_and_ends_with_a_verdict(self):
        cluster = self.cluster(1, **STEADY)
        said = self.bench(*at(cluster), "--rate=1000", "--seconds=0.3", "--sweep", "commit-wait=100ms").stdout.decode()
        self.assertRegex(said, r"p99 ms +lowest +highest .*flushes/s\n100ms .*\nauto ")
        # A busy machine can hide the difference, but never turn it round.
        self.assertRegex(said, r"\nverdict: the (best p99 has commit-wait=auto, the default|differences in \w+ are within the noise).*\n$")

    def test_writers_check_their_ownership_under_a_skewed_load(self):
        run = self.report("--interface=writer", "--check-owner", "--groups=8", "--skew=1", "--retain=64KiB", "--seconds=0.5")
        self.assertTrue(run["verified"])
        self.assertGreater(run["check_owner_ms"]["max"], 0)
        self.refused("--interface writer", "bench", "--check-owner", status=2)

    def test_a_skewed_load_follows_zipfs_law(self):
        cluster = self.cluster(1, groups=5)
        self.bench(*at(cluster), "--into=1-4", "--skew=1", "--clients=3", "--producer", "--rate=5000", "--seconds=0.5")
        counts = [len(self.entries(cluster, group)) for group in range(1, 5)]
        for rank, count in enumerate(counts, 1):
            self.assertAlmostEqual(count * rank / counts[0], 1, delta=0.05)

    def test_it_finds_the_highest_rate_for_a_p99_and_stays_below_the_given_one(self):
        cluster = self.cluster(1, commit_wait="20ms", **STEADY)
        plot = Path(self.directory, "rates.svg")
        found = self.report(*at(cluster), "--p99=10min", "--rate=2000", f"--seconds={seconds(2)}", "--plot", plot)
        self.assertRegex(found["verdicts"][0], r"^[\d,]+ entries/s keep a p99")
        self.assertEqual(max(point["report"]["options"]["rate"] for point in found["points"]), 2000)
        self.assertIn("entries/s", "".join(xml.etree.ElementTree.parse(plot).getroot().itertext()))
        said = self.bench(*at(cluster), "--p99=1us", "--rate=2000", "--seconds=0.5", status=1).stdout.decode()
        self.assertEqual(re.findall(r"^(\d+) {2,}\d", said, re.MULTILINE), ["666", "2000"])
        self.assertIn("no rate down to 666 entries/s", said)

    def test_runs_that_began_together_merge_with_true_percentiles(self):
        cluster = self.cluster(1, groups=3, **STEADY)
        start = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=seconds(5))
        runs = [self.spawn("bench", *at(cluster), f"--into={group}", f"--rate={rate}", f"--linger={linger}", "--json",
                           f"--seconds={seconds(6)}", "--start-at", start.isoformat(), stdout=subprocess.PIPE)
                for group, rate, linger in ((1, 900, "1us"), (2, 100, "1s"))]
        paths = [self.saved(f"{number}.json", run.communicate(timeout=seconds(60))[0]) for number, run in enumerate(runs)]
        quick, slow = (json.loads(path.read_text()) for path in paths)
        self.assertAlmostEqual(quick["began_ms"] / 1000, start.timestamp(), delta=1)
        merged = json.loads(self.sluice("bench", "--merge", ",".join(map(str, paths)), "--json", check=0).stdout)
        self.assertAlmostEqual(merged["entries_per_s"], quick["entries_per_s"] + slow["entries_per_s"], delta=1)
        latencies = sorted(ns / 1e6 for run in (quick, slow) for ns, count in run["histogram"] for _ in range(count))
        for name, share in ("p50", 0.5), ("p99", 0.99), ("max", 1):
            self.assertAlmostEqual(merged["latency_ms"][name] / latencies[-(-len(latencies) * int(share * 100) // 100) - 1], 1, delta=0.02)
        self.refused("twice", "bench", "--merge", f"{paths[0]},{paths[0]}", status=2)
        paths[1].write_text(json.dumps({**slow, "began_ms": slow["began_ms"] + int(seconds(4) * 1000)}))
        self.refused("--start-at", "bench", "--merge", ",".join(map(str, paths)), status=2)
        self.assertIn(b"has passed", self.bench(*at(cluster), "--start-at", start.isoformat(), status=1).stderr)

    def test_each_trial_of_tune_has_the_users_load(self):
        cluster = self.cluster(1, **STEADY)
        payloads, out = self.saved("events.jsonl", "\n".join(EVENTS).encode()), Path(self.directory, "tuned.toml")
        load = "--payloads", payloads, "--groups=3", "--clients=2", "--consumers=1", "--compression=lz4", "--rate=1500"
        done = self.sluice("tune", *at(cluster), *load, "--seconds=4", "--out", out, "--json", timeout_s=120)
        self.assertIn(done.returncode, (0, 1), done.stderr)
        report = json.loads(done.stdout)
        self.assertEqual({point["rate"] for point in report["points"]}, {1500})
        table = tomllib.loads(out.read_text())["bench"]
        self.assertEqual([table[key] for key in ("groups", "clients", "consumers", "compression", "rate")], [3, 2, 1, "lz4", 1500])
        again = self.report("--config", out, "--seconds=0.2")["options"]
        self.assertEqual((again["entry_bytes"], again["groups"], again["clients"]), (report["entry_bytes"], 3, 2))
