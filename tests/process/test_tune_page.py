"""The steps of docs/performance/tune.md, run from their text. The measurements are shorter than on the page."""

import re
import unittest
import xml.etree.ElementTree
from pathlib import Path

from harness.node import STEADY
from harness.page_case import PageCase


class TunePageTest(PageCase):
    def bench(self) -> str:
        return self.type(self.take("bench").replace("--seconds 10", "--seconds 0.3 --warmup-seconds 0.1"))

    def test_from_a_first_benchmark_to_an_applied_setting(self) -> None:
        self.found(self.first_start + "".join(f" --{name.replace('_', '-')} {value}" for name, value in STEADY.items()))
        settings = self.type("sluice config list --cluster $N")
        Path(self.directory, "events.jsonl").write_text("".join(f'{{"order": {i}, "city": "Zürich"}}\r\n' for i in range(500)), "utf-8-sig")
        with self.section("1. Take a first measurement"):
            self.bench()
            self.assertIn("leader disk", self.bench())
        with self.section("2. Sweep a setting"):
            self.assertRegex(self.bench(), r"\n0 .*\nauto .*\n2ms ")
            xml.etree.ElementTree.parse(Path(self.directory, "wait.svg"))
        with self.section("3. Let tune search"):
            said = self.type(self.take("tune").replace("--seconds 180", "--seconds 3"), statuses=(0, 1))
            self.assertRegex(said, "sluice config set")
            self.assertIn("group 0 has users' data", said)
        self.assertEqual(self.type("sluice config list --cluster $N"), settings)
        with self.section("4. Apply a setting"):
            self.step("config set")
            self.assertRegex(self.step("config list"), r"commit-wait .*2ms.*cluster")
            self.assertIn("p99", self.bench())
            self.step("config unset")
        self.assertEqual(self.type("sluice config list --cluster $N"), settings)
        self.assertEqual(len(re.findall(r"^\d+ ", self.type("sluice group list --cluster $N"), re.MULTILINE)), 16)
        self.check(self.orders)


if __name__ == "__main__":
    unittest.main()
