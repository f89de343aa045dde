"""perf/compare pairs its runs and judges them. The programs that it runs here report given figures."""

import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from harness.env import seconds

ROOT = Path(__file__).resolve().parents[2]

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
    def compare(self, row, new, old, status=0):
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
                 "--data-dir", name, "--memory-dir", name, "--name", directory / "results"],
                capture_output=True, text=True, timeout=seconds(60))
            self.assertEqual(done.returncode, status, done.stderr)
            return (directory / "calls").read_text().split(), (directory / "results.md").read_text("utf-8")

    def test_a_ratio_compares_runs_of_one_round_and_their_order_alternates(self):
        calls, page = self.compare("small-batches", new=(400, 700, 1000), old=(100, 200, 500))
        self.assertEqual(calls, ["old/old", "new/new", "new/new", "old/old", "old/old", "new/new"])
        self.assertIn("| at least 3 | 3.50 (2.00-4.00) | met |", page)

    def test_an_older_program_without_the_options_gets_the_newer_load(self):
        calls, page = self.compare("clients", new=(200, 200, 200), old=(100, 100, 100))
        self.assertEqual(set(calls), {"new/old", "new/new"})
        self.assertIn("| missed |", page)
        self.assertIn("100 (100-100) †", page)

    def test_a_failed_run_is_named_and_leaves_its_round_out(self):
        _, page = self.compare("small-batches", new=(400, 0, 400), old=(100, 100, 100), status=1)
        self.assertIn("round 2: new failed: no entry was acknowledged", page)
        self.assertIn("| met in 2 of 3 rounds |", page)

    def test_a_row_says_that_it_lacks_a_baseline(self):
        self.assertIn("| no baseline |", self.compare("small-batches", new=(1, 1, 1), old=())[1])


if __name__ == "__main__":
    unittest.main()
