"""Which steps .ci/run chooses for a change, and what it reports."""

import fnmatch
import os
import re
import shutil
import signal
import subprocess
import tempfile
import tomllib
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
ALWAYS = ["lint", "short", "shipped", "packages"]
FOR_EACH_CHANGE = ["files", "stress", "seeds", "bugs"]
SUBJECTS = tomllib.loads((ROOT / ".ci/subjects.toml").read_text("utf-8")).values()


def plan(*arguments, root=ROOT, **environment):
    return subprocess.check_output([root / ".ci/plan", *arguments], text=True,
                                   env={**os.environ, "SLUICE_BASE": "", **environment}).split()


def folders_of(steps):
    return [step.removeprefix("rest:").split(",") for step in steps if step.startswith("rest:")]


class PlanTest(unittest.TestCase):
    def test_the_changed_folders_come_first_and_each_folder_runs_once(self):
        first, others = folders_of(plan("tools/listeners/redis/machine.cc", "tests/net/new_test.cc")[:2])
        self.assertEqual(first, ["listener", "net", "redis"])
        every = [file.parent.name for file in ROOT.glob("tests/*/CMakeLists.txt")]
        self.assertCountEqual(first + others, every)
        self.assertCountEqual(sum(folders_of(plan("--all")), []), every)

    def test_a_change_selects_the_steps_of_its_subject_once(self):
        steps = plan("tools/listeners/redis/machine.cc", "engine/engine.cc")
        self.assertLessEqual({f"long:redis:{part}/5" for part in range(1, 6)} | {"listeners-threads", "units"}, set(steps))
        self.assertEqual([step for step in steps if re.match("long:(kafka|etcd|postgres)", step)], [])
        self.assertCountEqual(steps, set(steps))

    def test_the_larger_part_of_a_change_leads_and_the_smaller_follows_at_once(self):
        steps = plan("tests/kafka/a.py", "tests/redis/a.py", "tests/redis/b.py")
        self.assertEqual([re.search("kafka|redis", step)[0] for step in steps[steps.index("bugs") + 1:][:2]], ["redis", "kafka"])

    def test_a_page_beside_the_code_selects_no_long_test(self):
        self.assertEqual(plan("engine/raft/README.md")[1:], FOR_EACH_CHANGE)

    def test_each_source_has_a_subject_and_each_path_exists(self):
        paths = tuple(path for subject in SUBJECTS for path in subject["paths"])
        sources = [str(file.relative_to(ROOT)) for top in ("wire", "segments", "engine", "tools", "bench")
                   for file in (ROOT / top).rglob("*.cc")]
        self.assertEqual([file for file in sources if not file.startswith(paths)], [])
        self.assertEqual([path for path in paths if not any(ROOT.glob(path + "*"))], [])

    def test_each_step_exists_and_can_be_selected(self):
        cases = re.findall(r"(?m)^  ([a-z][-a-z0-9:?*]*)\)", (ROOT / ".ci/step").read_text("utf-8"))
        used = {next((case for case in cases if fnmatch.fnmatch(step, case)), step) for step in ALWAYS + plan("--all")}
        self.assertEqual(used, set(cases))

    def test_each_share_of_the_long_tests_can_be_selected(self):
        texts = "".join(file.read_text("utf-8") for pattern in ("tests/*/CMakeLists.txt", "tests/*/*.cmake")
                        for file in ROOT.glob(pattern))
        shares = set(re.findall(r"(?:sluice_long\(|LABELS long-)([-\w.]+)", texts))
        steps = {step.split(":")[1] for step in plan("--all") if step.startswith("long:")}
        in_other_steps, by_hand = {"heavy", "instructions", "kubernetes", "mixed"}, {"s3", "lifetime", "machine"}
        self.assertEqual(shares - steps, in_other_steps | by_hand)

    def test_the_change_is_found_in_a_branch_a_fresh_clone_and_a_shallow_one(self):
        place = Path(self.enterContext(tempfile.TemporaryDirectory(dir="."))).resolve()

        def git(clone, *arguments, hour=0):
            subprocess.run(["git", "-C", place / clone, "-c", "user.name=test", "-c", "user.email=test@example.org", *arguments],
                           env={**os.environ, "GIT_COMMITTER_DATE": f"2026-01-01T{hour:02}:00:00Z"}, check=True, capture_output=True)

        def commit(clone, subject, hour):
            (place / clone / "docs" / subject).mkdir(parents=True)
            (place / clone / "docs" / subject / "page.md").touch()
            git(clone, "add", ".")
            git(clone, "commit", "--no-gpg-sign", "-m", subject, hour=hour)

        def selected(clone, **environment):
            return set(re.findall("long:(kafka|redis|etcd)", " ".join(plan(root=place / clone, **environment))))

        shutil.copytree(ROOT / ".ci", place / "origin/.ci")
        git("origin", "init", "-b", "main")
        commit("origin", "kafka", 1)
        commit("origin", "redis", 10)
        git(".", "clone", "origin", "fresh")
        git(".", "clone", "--depth=1", f"file://{place}/origin", "shallow")
        self.assertEqual(selected("fresh"), {"redis"})
        self.assertEqual(selected("shallow"), {"kafka", "redis"})
        commit("fresh", "etcd", 11)
        self.assertEqual(selected("fresh"), {"etcd"})
        self.assertEqual(selected("fresh", SLUICE_BASE="HEAD~2"), {"etcd", "redis"})


class RunTest(unittest.TestCase):
    def run_ci(self, *arguments, minutes=0, end_s="", plan="echo one two", **actions):
        """Runs .ci/run with steps that only do their `actions`. Returns its status, the steps that ran, and its output."""
        with tempfile.TemporaryDirectory(dir=".") as clone:
            ci = shutil.copytree(ROOT / ".ci", Path(clone, ".ci"))
            cases = "".join(f"{name}) {action};; " for name, action in actions.items())
            for name, text in {"plan": plan, "step": f'echo "ran $1"; case $1 in {cases}esac'}.items():
                (ci / name).write_text(f"#!/bin/sh\n{text}\n", "utf-8")
            # Bash counts on from the SECONDS of its environment.
            done = subprocess.run(["sh", "-c", 'RUN=$$ exec "$0" "$@"', ci / "run", *arguments], timeout=120,
                                  env={**os.environ, "SECONDS": str(60 * minutes), "SLUICE_CI_SECONDS": str(end_s)},
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        return done.returncode, re.findall(r"(?m)^ran (.*)", done.stdout), done.stdout

    def test_the_plan_runs_until_minute_65_and_with_all_after_it_too(self):
        for status, steps, output in self.run_ci(minutes=64), self.run_ci("--all", minutes=300):
            self.assertEqual((status, steps), (0, [*ALWAYS, "one", "two"]), output)
            self.assertNotIn("NOT RUN", output)

    def test_a_slow_machine_names_what_it_left_out(self):
        status, steps, output = self.run_ci(minutes=65)
        self.assertEqual((status, steps), (0, ALWAYS), output)
        self.assertEqual(re.findall(r"NOT RUN.*: \.ci/step (.*)", output), ["one", "two"])

    def test_what_a_step_left_out_is_repeated_at_the_end(self):
        self.assertRegex(self.run_ci(one="echo NOT RUN: 3 bugs")[2], r"ci: passed.*\nci: NOT RUN: 3 bugs\n\Z")

    def test_a_step_is_cut_short_at_the_end_but_its_failures_count(self):
        status, _, output = self.run_ci(end_s=5, one="sleep 200")
        self.assertEqual((status, re.findall(r"NOT RUN.*: \.ci/step (.*)", output)), (0, ["one", "two"]), output)
        status, _, output = self.run_ci(end_s=5, one="echo '1/9 Test #1: a ...***Failed'; sleep 200")
        self.assertNotEqual(status, 0, output)

    def test_a_failed_try_of_a_released_test_does_not_fail_a_step_that_is_cut_short(self):
        tries = "echo 'tests of 0.4.0: each has three tries'; echo '1/9 Test #1: a ...***Failed'; sleep 200"
        status, _, output = self.run_ci(end_s=5, one=tries)
        self.assertEqual(status, 0, output)

    def test_a_failed_step_ends_the_run_with_its_command(self):
        for failing, code in ("short", 1), ("one", 1), ("two", 124):
            status, steps, output = self.run_ci(**{failing: f"exit {code}"})
            self.assertEqual((status, steps[-1]), (code, failing), output)
            self.assertRegex(output, rf"FAILED.*: \.ci/step {failing}\n\Z")

    def test_a_plan_that_fails_fails_the_run(self):
        self.assertEqual(self.run_ci(plan="exit 3")[0], 3)

    def test_a_run_that_is_stopped_stops_its_step_and_names_it(self):
        status, _, output = self.run_ci(one="sleep 1; kill $RUN; sleep 200")
        self.assertEqual(status, -signal.SIGTERM, output)
        self.assertRegex(output, r"FAILED.*: \.ci/step one\n")


if __name__ == "__main__":
    unittest.main()
