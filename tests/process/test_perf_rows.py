"""perf/compare pairs its runs and judges them. The programs that it runs here report given figures."""

import itertools
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from harness import model_disk
from harness.env import BINARY, DATA_ROOT, seconds

ROOT = Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "perf"))
from comparison import appends, cluster, copying, everyday, pairs_report, process, rows, saved, stream, threads  # noqa: E402

# Each call takes the next of the rates of the program whose nodes it would start.
PROGRAM = """#!{python}
import json, pathlib, sys
me = pathlib.Path(sys.argv[0])
if "--help" in sys.argv or "--version" in sys.argv:
    print("--idle-connections" if me.name == "new" else "sluice 0.2.0")
    sys.exit()
nodes = next((pathlib.Path(word.split("=")[1]) for word in sys.argv if word.startswith("--node-program")), me)
with open(me.with_name("calls"), "a") as calls:
    print(f"{{me.name}}/{{nodes.name}}", file=calls)
rate, *rest = nodes.with_suffix(".rates").read_text().split()
nodes.with_suffix(".rates").write_text(" ".join(rest))
print(json.dumps(dict(entries_per_s=float(rate), latency_ms=dict(p99=1), latency_curve=[], cpu_us_per_entry=1,
                      client_cpu_us_per_entry=1, problem=None if float(rate) else "no entry was acknowledged")))
sys.exit(0 if float(rate) else 1)
"""


class PerfRowsTest(unittest.TestCase):
    def compare(self, row, new, old, status=0, client=None):
        """Three rounds. Returns the calls of the programs, and the page."""
        with tempfile.TemporaryDirectory() as name:
            directory = Path(name)
            for program, rates in ("new", new), ("old", old):
                (directory / program).write_text(PROGRAM.format(python=sys.executable))
                os.chmod(directory / program, 0o755)
                (directory / f"{program}.rates").write_text(" ".join(map(str, rates)))
            done = subprocess.run(
                [sys.executable, ROOT / "perf/compare", "--no-build", "--row", row, "--rounds", "3",
                 "--sluice", directory / "new", *(["--baseline", directory / "old"] if old else []),
                 *(["--client", directory / client] if client else []), "--data-dir", name, "--memory-dir", name, "--name", directory / "results"],
                capture_output=True, text=True, timeout=seconds(60))
            self.assertEqual(done.returncode, status, done.stderr)
            return (directory / "calls").read_text().split(), (directory / "results.md").read_text("utf-8")

    def test_a_ratio_compares_runs_of_one_round_and_their_order_alternates(self):
        calls, page = self.compare("small-batches", new=(400, 700, 1000), old=(100, 200, 500))
        self.assertEqual(calls, ["old/old", "new/new", "new/new", "old/old", "old/old", "new/new"])
        self.assertIn("| at least 3 | 3.50 (2.00-4.00) | met |", page)
        self.assertIn("| at least 0.97 | 3.50 (2.00-4.00) | met |", page)

    def test_an_older_program_without_the_options_gets_the_newer_load(self):
        calls, page = self.compare("clients", new=(200, 200, 200), old=(100, 100, 100))
        self.assertEqual(set(calls), {"new/old", "new/new"})
        self.assertIn("| missed |", page)
        self.assertIn("100 (100-100) †", page)

    def test_one_client_can_make_the_loads_of_both_sides(self):
        calls, _ = self.compare("small-batches", new=(1, 1, 1), old=(1, 1, 1), client="old")
        self.assertEqual(set(calls), {"old/old", "old/new"})

    def test_a_failed_run_is_named_and_leaves_its_round_out(self):
        _, page = self.compare("small-batches", new=(400, 0, 400), old=(100, 100, 100), status=1)
        self.assertIn("round 2: new failed: no entry was acknowledged", page)
        self.assertIn("| met in 2 of 3 rounds |", page)

    def test_a_prefix_names_rows(self):
        _, page = self.compare("small-b", new=(400, 400, 400), old=(100, 100, 100))
        self.assertIn("| small-batches |", page)

    def test_a_row_says_that_it_lacks_a_baseline(self):
        self.assertIn("| no baseline |", self.compare("small-batches", new=(1, 1, 1), old=())[1])


class ProcessorTimeTest(unittest.TestCase):
    MACHINE = dict(cores=2, processor="p", memory_gib=1, system="s", kernel="k", filesystem="f", mount_options="", commit="c",
                   disk=dict(name="d", write_cache="", fua=0, scheduler=""), uncommitted_changes=False, packages={}, load_before=0)

    def joined_page(self, name, *calls):
        """Each call of perf/compare has one round, with a result for each run."""
        with tempfile.TemporaryDirectory() as directory:
            paths = [f"{directory}/{number}.json.gz" for number in range(len(calls))]
            for path, results in zip(paths, calls):
                saved.write(path, dict(
                    machine=self.MACHINE, names=[name], clients_max=1000, baseline=None, failures=[],
                    options=dict(rounds=1, seconds=2, warmup=1),
                    records=[dict(name=name, run=run.key, round=1, result=result) for run, result in results.items()]))
            subprocess.run([sys.executable, ROOT / "perf/compare", "--join", *paths, "--name", f"{directory}/all"],
                           check=True, capture_output=True, timeout=seconds(60))
            return Path(directory, "all.md").read_text("utf-8")

    def tls_round(self, plain, secure, **more):
        line, = rows.ROWS["tls-kafka-produce"]
        return {line.against: {rows.NODE_NS: plain},
                rows.Run("sluice", line.load): {rows.NODE_NS: secure, rows.CIPHER_NS: 0.5, **more}}

    def test_the_cost_of_tls_is_a_difference_in_units_of_the_cipher(self):
        page = self.joined_page("tls-kafka-produce", self.tls_round(3, 4), self.tls_round(5, 7), self.tls_round(4, 4.5))
        self.assertIn("| at most 1.5 | 2.00 (1.00-4.00) | missed |", page)

    def test_several_clients_are_compared_with_one(self):
        page = self.joined_page("overlap-model", {rows.Run("sluice", line.load): {"latency_ms": {"p50": p50}}
                                                  for line, p50 in zip(rows.ROWS["overlap-model"], (2, 2.2, 3))})
        self.assertIn("| at most 1.15 | 1.10 | met |", page)
        self.assertIn("| at most 1.15 | 1.50 | missed |", page)

    def test_each_figure_has_a_unit(self):
        self.assertEqual({line.figure for lines in rows.ROWS.values() for line in lines} - pairs_report.UNITS.keys(), set())

    def test_a_run_with_a_flaw_does_not_count(self):
        page = self.joined_page("tls-kafka-produce", self.tls_round(3, 3.5), self.tls_round(3, 9, flaws=["1 leaders moved"]))
        self.assertIn("| 1.00 | met in 1 of 2 rounds |", page)

    def test_each_departure_from_the_offered_load_is_a_flaw(self):
        load = rows.Stream(True, rate=1000, consumers=1)
        good = dict(entries_per_s=990, consumed_per_s=1010, batch_records=15, new=1, recycled=20, leaders_moved=0)
        self.assertEqual(stream.flaws_of(load, good), [])
        for name, value in dict(entries_per_s=900, consumed_per_s=900, batch_records=30, new=20, leaders_moved=1).items():
            self.assertEqual(len(stream.flaws_of(load, {**good, name: value})), 1, name)

    def test_trims_do_not_count_as_batches_of_records(self):
        before, after = cluster.State({}, batches=7, entries=9), cluster.State({}, batches=7 + 10 + 4, entries=9 + 150 + 4)
        self.assertEqual(stream.records_in_a_batch(before, after, stored=150), 15)

    def test_threads_that_ended_keep_their_share(self):
        before, after = threads.Times(100, {"shard/1": 60, "worker/2": 40}), threads.Times(200, {"shard/1": 80, "worker/3": 30})
        self.assertEqual(after.since(before).shares(), {threads.ENDED: 0.5, "worker/3": 0.3, "shard/1": 0.2})

    def test_the_curve_of_shards_compares_with_one_shard(self):
        curve = rows.curves(1000)["curve-shards-kafka"]
        figures = pairs_report.Figures([
            dict(run=curve.at("sluice", count).key, round=1, result={rows.RATE: 100, rows.NODE_NS: cost, rows.BUSIEST: 1 / count})
            for count, cost in ((1, 2), (8, 3))])
        self.assertIn("| 8 | 100 | 3.00 | 1.50 | 0.125 |", pairs_report.shards_table(curve, figures))

    def test_each_row_and_curve_is_in_one_set(self):
        self.assertCountEqual([name for one in rows.SETS for name in rows.named(one)], [*rows.ROWS, *rows.curves(1000)])


class EverydayTest(unittest.TestCase):
    def setting(self):
        os.makedirs(DATA_ROOT, exist_ok=True)
        return stream.Setting(BINARY, "", DATA_ROOT, "/dev/shm", 1, 0.1, client=BINARY, model_disk=model_disk.LIBRARY)

    def test_a_real_node_writes_a_block_for_each_lone_entry(self):
        result = appends.run(self.setting(), rows.Appends(nodes=1, segment_mib=1, whole_segments=True))
        self.assertEqual(result["flaws"], [])
        self.assertGreater(result[rows.RATE], 0)
        if result[rows.WRITTEN] is None:
            self.skipTest("needs a disk")
        self.assertGreater(result[rows.WRITTEN], 0.9 * 4096 / 256)

    @unittest.skipUnless(model_disk.LIBRARY, "needs SLUICE_MODEL_DISK")
    def test_a_row_puts_its_nodes_on_the_modelled_disk(self):
        result = appends.run(self.setting(), rows.Appends(nodes=1, segment_mib=1, model=True))
        self.assertGreaterEqual(result["latency_ms"]["p50"], 1)

    def test_entries_without_a_latency_are_a_flaw(self):
        good = dict(refused=0, unknown=0, unsent=0)
        self.assertEqual(everyday.flaws_of(good), [])
        for name in good:
            self.assertEqual(len(everyday.flaws_of({**good, name: 1})), 1, name)

    def test_a_disturbed_run_has_the_flaws_of_both_measurements(self):
        result = everyday.beside_undisturbed(dict(latency_ms=dict(p99=6), flaws=["a"]), dict(latency_ms=dict(p99=2), flaws=["b"]))
        self.assertEqual((result[rows.P99_FACTOR], result["flaws"]), (3, ["a", "b"]))

    def test_the_rate_of_a_copy_leaves_out_the_wait_for_its_start(self):
        sizes = iter([0] * 10 + [10e6, 110e6, 210e6])
        with mock.patch.object(copying, "time") as clock:
            clock.monotonic.side_effect = itertools.count()
            self.assertEqual(copying.copy_rate(lambda: next(sizes)), 100e6)

    def test_a_copy_that_was_not_watched_has_no_rate(self):
        with self.assertRaisesRegex(process.Failed, "over at the first look"):
            copying.copy_rate(lambda: copying.SIZE_BYTES)


if __name__ == "__main__":
    unittest.main()
