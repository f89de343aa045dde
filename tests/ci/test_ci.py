"""Which steps .ci/run chooses, compared with what tests/README.md promises."""

import fnmatch
import os
import re
import shutil
import signal
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
ALWAYS = ["packages", "lint", "suite", "stress", "seeds"]
FURTHER = ["heavy", "releases", "address"]


def plan(turn):
    return subprocess.check_output([ROOT / ".ci/plan", str(turn)], text=True).split()


def table(heading):
    """For each name in the first column, the last column."""
    section = (ROOT / "tests/README.md").read_text("utf-8").split(f"# {heading}\n")[1].split("\n#")[0]
    rows = re.findall(r"(?m)^\| (`[^|]*)\|.*\| (.*) \|$", section)
    return {name: last for first, last in rows for name in re.findall(r"`(.+?)`", first)}


class PlanTest(unittest.TestCase):
    def test_each_step_runs_within_its_number_of_turns(self):
        bounds = {name.partition(":")[0]: int(turns) for name, turns in table("Turns").items()}
        steps = plan("--all")
        self.assertEqual({step.partition(":")[0] for step in steps}, set(bounds))
        turns = [plan(number) for number in range(1, 4 * max(bounds.values()))]
        for step in steps:
            bound = bounds[step.partition(":")[0]]
            for first in range(len(turns) - bound):
                self.assertTrue(any(step in turn for turn in turns[first:first + bound]), f"{step} after turn {first}")

    def test_each_share_and_each_part_has_a_turn(self):
        promised = []
        for share, when in table("Long tests").items():
            if parts := re.fullmatch(r"in turns, in (\d+) parts", when):
                promised += [f"long:{share}:{part + 1}/{parts[1]}" for part in range(int(parts[1]))]
            elif when == "in turns":
                promised.append(f"long:{share}")
        self.assertCountEqual([step for step in plan("--all") if step.startswith("long:")], promised)

    def test_the_turn_of_the_releases_reaches_each_part_of_their_tests(self):
        parts = max(map(int, re.findall(r"tests_of_releases (\d+)", (ROOT / ".ci/step").read_text("utf-8"))))
        turns = range(1, parts * int(table("Turns")["releases"]) + 1)
        self.assertEqual({turn % parts for turn in turns if "releases" in plan(turn)}, set(range(parts)))

    def test_each_step_exists(self):
        cases = re.findall(r"(?m)^  ([a-z][-a-z:?*]*)\)", (ROOT / ".ci/step").read_text("utf-8"))
        for step in ALWAYS + FURTHER + plan("--all"):
            self.assertTrue(any(fnmatch.fnmatch(step, case) for case in cases), step)


class RunTest(unittest.TestCase):
    def run_ci(self, turn, minutes=0, failing="", failure="exit 1"):
        """Runs .ci/run with steps that do nothing. Returns its status, the steps that ran, and its output."""
        with tempfile.TemporaryDirectory(dir=".") as clone:
            ci = shutil.copytree(ROOT / ".ci", Path(clone, ".ci"))
            for name, text in {"turn": "echo 1", "plan": f"printf '%s\\n' {turn}",
                               "step": f'echo "ran $1"; [ "$1" != "{failing}" ] || {failure}'}.items():
                (ci / name).write_text(f"#!/bin/sh\n{text}\n", "utf-8")
            # Bash counts on from the SECONDS of its environment.
            done = subprocess.run([ci / "run"], env={**os.environ, "SECONDS": str(60 * minutes)},
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        return done.returncode, re.findall(r"(?m)^ran (.*)", done.stdout), done.stdout

    def test_a_fast_machine_runs_each_further_step_once(self):
        for turn, further in (("bugs long:soak", FURTHER), ("listeners-address", FURTHER),
                              ("releases", ["heavy", "address"]), ("address", ["heavy", "releases"])):
            status, steps, output = self.run_ci(turn)
            self.assertEqual((status, steps), (0, ALWAYS + turn.split() + further), output)
            self.assertNotIn("NOT RUN", output)

    def test_a_slow_machine_runs_its_whole_turn_and_names_the_rest(self):
        status, steps, output = self.run_ci("heavy long:soak", minutes=30)
        self.assertEqual((status, steps), (0, [*ALWAYS, "heavy", "long:soak"]), output)
        self.assertEqual(re.findall(r"NOT RUN.*: \.ci/step (.*)", output), ["releases", "address"])

    def test_a_failed_step_ends_the_run_with_its_command(self):
        for failing in "suite", "bugs", *FURTHER:
            status, steps, output = self.run_ci("bugs", failing=failing)
            self.assertEqual((status, steps[-1]), (1, failing), output)
            self.assertRegex(output, rf"FAILED.*: \.ci/step {failing}\n\Z")

    def test_a_run_that_is_stopped_names_its_step(self):
        status, steps, output = self.run_ci("bugs", failing="bugs", failure="kill $PPID")
        self.assertEqual((status, steps[-1]), (-signal.SIGTERM, "bugs"), output)
        self.assertRegex(output, r"FAILED.*: \.ci/step bugs\n\Z")


if __name__ == "__main__":
    unittest.main()
