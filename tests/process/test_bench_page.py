"""The commands of docs/performance/bench.md and the sweep of README.md work as they are printed. The runs are shorter."""

import re
import unittest
from pathlib import Path

from harness import page
from harness.page_case import PageCase

SMALL_NODES = "--nodes 1 --segment-bytes 8MiB --retain 8MiB --data-dir ."


class BenchPageTest(PageCase):
    def run_short(self, line: str) -> str:
        short = "--seconds 0.1 --warmup-seconds 0.05 --busy-poll-us 0"
        short += " --runs 1" * ("--sweep" in line) + f" {SMALL_NODES}" * ("--cluster" not in line)
        return self.type(re.sub(r"--seconds \d+", short, line.replace("$N", self.address).replace("100000", "20000")))

    def expect(self, *results: str) -> None:
        for words in results:
            self.assertIn(words, self.run_short(self.take("bench")))

    def test_the_commands_of_the_page(self) -> None:
        self.address = self.cluster(1).addresses()[0]
        Path(self.directory, "events.jsonl").write_text('{"order": 1}\n{"order": 22}\n')
        with self.section("Measure a running cluster"):
            self.expect("4 scratch groups")
        with self.section("Sweep the batch size"):
            for rows in r"\n1KiB .*\n16KiB .*\n256KiB .*\n1MiB ", r"\n4KiB .*\n64KiB .*\n256KiB ":
                self.assertRegex(self.run_short(self.take("bench")), rows)
        with self.section("Sweep one or two options"):
            self.expect("read back: equal", "read back: equal")
        with self.section("Find the highest rate for a latency"):
            line = self.take("bench").replace("--seconds 10", f"--seconds 0.2 --warmup-seconds 0.05 {SMALL_NODES}")
            self.assertIn("keep a p99", self.type(line.replace("5ms", "1min")))
        with self.section("Measure a database's log"):
            self.expect("checks of the owner")
        with self.section("Use your own entries"):
            self.expect("read back: equal", "sizes 100:90")
        with self.section("Find stalls, and compare runs"):
            self.expect("", "", "commit_wait_us: null, now 1000")

    def test_the_sweep_of_the_readme(self) -> None:
        self.address = ""
        line, = page.commands(page.sections("README.md")["Run a benchmark"])
        self.assertIn("read back: equal", self.run_short(" ".join(line.replace("--warmup-seconds 1 ", "").split())))
        self.assertTrue(Path(self.directory, "sweep.svg").exists())


if __name__ == "__main__":
    unittest.main()
