"""Runs tests/run, .ci/run and .ci/release in a tiny project, whose tests only note that they ran."""

import os
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
FILES = {
    ".gitignore": "/build\n/ran\n/do-*\n",
    "cmake/tests.cmake": "",
    "tools/install-deps": "#!/bin/sh\n",
    # A file do-NAME has further commands for the test or command NAME.
    "note": '#!/bin/sh\ncd "$(dirname "$0")"\necho "$1" >>ran\nif [ -f "do-$1" ]; then . "./do-$1"; fi\n',
    "CMakeLists.txt": """
cmake_minimum_required(VERSION 4.4)
project(tiny NONE)
enable_testing()
function(tests label)
  foreach(name ${ARGN})
    add_test(NAME ${name} COMMAND ${PROJECT_SOURCE_DIR}/note ${name})
    set_tests_properties(${name} PROPERTIES LABELS ${label} SKIP_RETURN_CODE 77)
  endforeach()
endfunction()
add_custom_target(program)
add_subdirectory(tests/core)
add_subdirectory(tests/process)
""",
    "tests/core/CMakeLists.txt": "tests(unit core.one)",
    "tests/process/CMakeLists.txt": "tests(process smoke other.one other.may_skip disk.one disk.two load.one slow.one)",
    "tests/tiers.toml": r"""
may_skip = ['other\.may_skip']
[commit]
targets = ["all"]
early = { targets = ["program"], folders = ["process"] }
folders = ["core"]
tests = ["smoke"]
[merge.lint]
run = ["./note lint"]
[merge.commit]
run = ["tests/run"]
[merge.suite]
targets = ["all"]
rest = true
[release.disk]
tests = ['disk\.']
[release.disk-seeds]
targets = []
run = ["./note first", "./note second"]
[release.loads]
tests = ['load\.']
[release.suite]
tests = ['slow\.']
""",
}
COMMIT, MERGE = ["core.one", "smoke"], ["other.may_skip", "other.one"]
RELEASE = ["disk.one", "disk.two", "first", "load.one", "second", "slow.one"]


class RunnerTest(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="tiers ", dir="."))).resolve()
        for name, text in FILES.items():
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            (self.root / name).write_text(text)
            (self.root / name).chmod(0o755)
        for folder in ".ci", "tests/runner":
            shutil.copytree(ROOT / folder, self.root / folder)
        for file in "tests/run", "cmake/configure":
            shutil.copy(ROOT / file, self.root / file)
        subprocess.run("git init -q && git add .", shell=True, cwd=self.root, check=True)

    def start(self, line):
        (self.root / "ran").write_text("")
        environment = {name: value for name, value in os.environ.items() if not name.startswith(("SLUICE_", "CTEST_"))}
        return subprocess.Popen(line.split(), cwd=self.root, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                stderr=subprocess.STDOUT, text=True)

    def ran(self, line, status=0):
        with self.start(line) as process:
            self.output = process.communicate(timeout=120)[0]
        self.assertEqual(process.returncode, status, self.output)
        return sorted((self.root / "ran").read_text().split())

    def let(self, name, commands):
        (self.root / f"do-{name}").write_text(commands)

    def test_each_test_runs_in_one_tier(self):
        self.assertEqual(self.ran("tests/run"), COMMIT)
        for _ in range(2):
            self.assertCountEqual(self.ran(".ci/run"), ["lint", *COMMIT, *MERGE])
        self.assertEqual(self.ran(".ci/release"), RELEASE)

    def test_a_filter_selects_from_the_suite_and_names_the_step_of_a_long_test(self):
        self.assertEqual(self.ran("tests/run --filter one"), ["core.one", "other.one", "slow.one"])
        self.assertEqual(self.ran("tests/run --filter disk.two", 1), [])
        self.assertIn(".ci/release disk --filter 'disk.two'", self.output)
        for _ in range(2):
            self.assertEqual(self.ran(".ci/release disk --filter disk.two"), ["disk.two"])
        self.assertIn("disk.one", self.ran(".ci/release disk"))

    def test_real_processes_get_the_same_seed_each_time(self):
        self.let("smoke", '[ "$SLUICE_SEED" = 1 ]')
        self.ran("tests/run")

    def test_a_failure_ends_a_merge_with_the_commands_that_repeat_it(self):
        self.let("smoke", "echo 'FAIL: why'; exit 1")
        self.assertCountEqual(self.ran(".ci/run", 1), ["lint", *COMMIT])
        self.assertRegex(self.output, r"(?s)FAIL: why.*FAILED: smoke \(Failed\)\n  repeat: .*: \.ci/run commit\n\Z")
        repeat = self.output.rpartition("  repeat: ")[2].partition("\n")[0]
        self.assertIn(b"FAIL: why", subprocess.run(repeat, shell=True, capture_output=True).stdout)

    def test_tests_without_a_result_fail_the_step(self):
        self.let("other.one", "kill -KILL $PPID")
        self.ran(".ci/run suite", 1)
        self.assertIn("have no result", self.output)

    @unittest.skipUnless(os.geteuid() == 0, "other users may skip tests")
    def test_only_listed_tests_may_skip_in_a_merge(self):
        self.let("other.may_skip", "exit 77")
        self.ran(".ci/run")
        self.let("smoke", "exit 77")
        self.ran("tests/run")
        self.ran(".ci/run", 1)
        self.assertIn("FAILED: smoke (Skipped)", self.output)

    def test_a_merge_fails_if_a_renamed_test_leaves_its_step(self):
        (self.root / "tests/process/CMakeLists.txt").write_text(FILES["tests/process/CMakeLists.txt"].replace("load", "crowd"))
        self.ran(".ci/run suite", 1)
        self.assertIn("in the step loads, this selects no test", self.output)

    def test_a_release_goes_on_after_a_failure_and_repeats_only_that(self):
        for name in "disk.two", "second":
            self.let(name, "exit 1")
        self.assertEqual(self.ran(".ci/release", 1), RELEASE)
        for name in "disk.two", "second":
            self.let(name, "")
        self.assertEqual(self.ran(".ci/release"), ["disk.two", "second"])
        self.assertEqual(self.ran(".ci/release"), [])

    def test_a_later_failure_undoes_a_pass(self):
        self.ran(".ci/release loads")
        self.let("load.one", "exit 1")
        self.ran(".ci/release loads --filter one", 1)
        self.assertEqual(self.ran(".ci/release loads", 1), ["load.one"])

    def test_a_change_of_the_sources_begins_a_release_again(self):
        self.ran(".ci/release loads")
        for name in "CMakeLists.txt", "new":
            with (self.root / name).open("a") as file:
                file.write("\n")
            self.assertEqual(self.ran(".ci/release loads"), ["load.one"])

    def test_a_subject_selects_its_steps(self):
        self.assertEqual(self.ran(".ci/release disk"), ["disk.one", "disk.two", "first", "second"])
        self.assertIn("the chosen part passed", self.output)
        self.assertEqual(self.ran(".ci/release dis", 2), [])

    def test_a_signal_ends_the_children_and_a_release_continues_there(self):
        self.let("second", "echo $$ >ran; exec sleep 200")
        with self.start(".ci/release disk") as process:
            while process.poll() is None and not (pid := (self.root / "ran").read_text().strip()).isdigit():
                time.sleep(0.02)
            process.terminate()
            process.communicate(timeout=60)
        self.assertEqual(process.returncode, 128 + signal.SIGTERM)
        self.assertFalse(Path("/proc", pid).exists())
        self.let("second", "")
        self.assertEqual(self.ran(".ci/release"), ["load.one", "second", "slow.one"])


if __name__ == "__main__":
    unittest.main()
