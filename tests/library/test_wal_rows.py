"""The rows of `perf/compare --row wal` run, with real nodes and their real programs."""

import os
import subprocess
import sys
import unittest
from pathlib import Path

import bank
from harness.case import ProcessTest
from harness.env import BINARY, seconds
from harness.page import ROOT

WRITER_BENCH = os.environ.get("SLUICE_WRITER_BENCH", "")


@unittest.skipUnless(WRITER_BENCH, "needs SLUICE_WRITER_BENCH")
class WalRowsLongTest(ProcessTest):
    def assert_measures(self, row: str, lines: int) -> None:
        done = subprocess.run(
            [sys.executable, ROOT / "perf/compare", "--no-build", "--row", row, "--rounds=1", "--seconds=3", "--sluice", BINARY,
             "--build-dir", Path(WRITER_BENCH).parents[1], "--data-dir", self.directory, "--name", f"{self.directory}/results",
             "--node-option=--election-timeout-ms=2000"], capture_output=True, text=True, timeout=seconds(500), check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        page = Path(self.directory, "results.md").read_text("utf-8")
        self.assertEqual(page.count(f"| {row} |"), lines, page)
        self.assertNotIn("not measured", page)

    def test_a_writer_beside_a_session(self) -> None:
        self.assert_measures("wal-writer", 2)

    def test_an_opening_beside_a_commit(self) -> None:
        self.assert_measures("wal-open", 1)

    @unittest.skipUnless(bank.PROGRAM, bank.NEEDS)
    def test_the_bank_beside_rocksdb_alone(self) -> None:
        self.assert_measures("wal-rocksdb", 2)
