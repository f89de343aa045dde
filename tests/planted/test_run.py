"""Tests the runner in a tiny project with its own repository, build and bugs, and the detectors with stubs."""

import shutil
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path

from detectors import AnyTest, NamedTest, Seeds, World
from entry import ROOT, Bug, Detector, Edit, Missed, SetupError
from finds import never
from processes import Result

LIST_HEAD = """
from detectors import Seeds
from entry import Bug, Edit
def bug(name, *edit, is_slow=False):
    return Bug(name, "", (Edit(*edit),), Seeds("sim", "{first} {last}", 50, must_repeat=True), is_slow=is_slow)
"""
FILES = {
    "CMakeLists.txt": """
cmake_minimum_required(VERSION 4.4)
project(tiny C)
include_directories(${PROJECT_SOURCE_DIR})
add_library(rule STATIC code/rule.c code/other.c)
set_target_properties(rule PROPERTIES UNITY_BUILD ON UNITY_BUILD_RELOCATABLE ON)
add_executable(sim code/main.c)
target_link_libraries(sim rule)
""",
    "code/limit.h": "enum { kLimit = 100 };\n",
    "code/rule.c": '#include <unistd.h>\n#include "code/limit.h"\nint holds(int seed) { return seed < kLimit; }\n',
    "code/other.c": "int other;\n",
    "code/main.c": r"""
#include <stdio.h>
#include <stdlib.h>
int holds(int seed);
int main(int argc, char** argv) {
  for (int seed = atoi(argv[1]); seed <= atoi(argv[2]); ++seed)
    if (!holds(seed)) return printf("FAILED seed=%d\n", seed), 1;
  return 0;
}
""",
    ".gitignore": "/build\n",
    "cmake/tests.cmake": "",
    "tests/planted/last_found.txt": "",
    "tests/planted/bugs/__init__.py": "",
    "tests/planted/bugs/good.py": LIST_HEAD + """
BUGS = [bug("header", "code/limit.h", "100", "50"), bug("unity", "code/rule.c", "< kLimit", "!= 21"),
        bug("plain", "code/main.c", "!holds", "holds")]
""",
    "tests/planted/bugs/bad.py": LIST_HEAD + """
BUGS = [bug("endless", "code/rule.c", "return", "pause(); return", is_slow=True),
        bug("survivor", "code/limit.h", "100", "51"), bug("typo", "code/rule.c", "kLimit", "kLimt")]
""",
}


class RunnerTest(unittest.TestCase):
    root: Path

    @classmethod
    def setUpClass(cls) -> None:
        cls.root = Path(tempfile.mkdtemp(prefix="planted bugs ")).resolve()
        cls.addClassCleanup(shutil.rmtree, cls.root)
        shutil.copytree(Path(__file__).parent, cls.root / "tests/planted", ignore=shutil.ignore_patterns("bugs"))
        for name, text in FILES.items():
            (cls.root / name).parent.mkdir(exist_ok=True)
            (cls.root / name).write_text(text)
        shutil.copy(ROOT / "cmake/configure", cls.root / "cmake")
        commit = "git -c user.name=test -c user.email=test@example.org -c commit.gpgsign=false commit -m"
        subprocess.run(f"git init && git add code && {commit} code && git add . && {commit} bugs",
                       shell=True, cwd=cls.root, check=True, capture_output=True)

    def runner(self, arguments: str, status: int = 0) -> str:
        done = subprocess.run([sys.executable, str(self.root / "tests/planted/run"), *arguments.split()],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120)
        self.assertEqual(done.returncode, status, done.stdout)
        return done.stdout

    def listed(self, arguments: str) -> list[str]:
        return self.runner(f"--list {arguments}").split()

    def edit(self, name: str, old: str, new: str) -> None:
        (self.root / name).write_text(FILES[name].replace(old, new))
        self.addCleanup((self.root / name).write_text, FILES[name])

    def test_bugs_are_found_and_leave_no_trace(self) -> None:
        output = self.runner("--suite good")
        for name, seed in ("header", 50), ("unity", 21), ("plain", 1):
            self.assertRegex(output, f"found: good/{name} .*seed={seed}\n")
        self.assertEqual({name: (self.root / name).read_text() for name in FILES}, FILES)
        self.assertEqual(list(self.root.glob("build/planted/planted/*")), [])
        self.assertIn(b"no work to do", subprocess.check_output(["ninja"], cwd=self.root / "build/planted"))
        self.assertEqual(len(list(self.root.glob("build/planted/**/rule.c.o"))), 1, "a file with a bug is compiled alone")

    def test_a_survivor_fails_the_run(self) -> None:
        self.assertRegex(self.runner("survivor header", 1), "NOT FOUND: bad/survivor .*seeds 1..50")

    def test_a_compile_error_fails_the_run(self) -> None:
        self.assertRegex(self.runner("typo", 1), "(?s)does not compile.*kLimt")

    def test_a_failure_without_the_bug_is_no_finding(self) -> None:
        self.edit("code/limit.h", "100", "5")
        self.assertIn("does not pass without the bug", self.runner("unity", 2))

    def test_an_include_that_bypasses_the_overlay_is_reported(self) -> None:
        self.edit("code/rule.c", "code/limit.h", "limit.h")
        self.assertIn("read the original", self.runner("header", 2))

    def test_the_budget_ends_a_search_and_names_the_rest(self) -> None:
        began = time.monotonic()
        self.assertIn("\nNOT RUN: 1 of 1 planted bugs: tests/planted/run bad/endless\n", self.runner("--seconds 2 endless"))
        self.assertLess(time.monotonic() - began, 30)
        self.assertIn("\nNOT RUN: 6 of 6", self.runner("--seconds 0"))

    def test_check_names_a_bug_that_does_not_fit(self) -> None:
        self.edit("code/main.c", "!holds", "0 == holds")
        self.assertIn("good/plain: code/main.c has the old text 0 times", self.runner("--check", 2))

    def test_changed_selects_by_file_and_by_entry(self) -> None:
        self.assertEqual(self.listed("--changed HEAD"), [])
        self.edit("code/limit.h", "enum", " enum")
        self.edit("tests/planted/bugs/good.py", "!= 21", "!= 22")
        self.assertEqual(self.listed("--changed HEAD --suite good"), ["good/header", "good/unity"])
        self.assertEqual(self.listed("--changed HEAD~"), ["bad/survivor", "good/header"])

    def test_slow_bugs_come_last(self) -> None:
        self.assertEqual(self.listed("")[5:], ["bad/endless"])

    def test_found_bugs_are_recorded_and_the_oldest_run_first(self) -> None:
        self.edit("tests/planted/last_found.txt", "", "good/unity 2001-01-01T00:00:00Z abc\ngood/gone 2001-01-01T00:00:00Z abc\n")
        self.runner("--record header survivor", 1)
        commit = subprocess.check_output(["git", "log", "-1", "--format=%h"], cwd=self.root, text=True)
        self.assertRegex((self.root / "tests/planted/last_found.txt").read_text(), rf"^#.*\ngood/header \S+ {commit}good/unity 2001.* abc\n$")
        self.assertEqual(self.listed("")[3:], ["bad/endless", "good/unity", "good/header"])
        self.assertEqual(self.listed("--record --suite good"), ["good/plain", "good/unity"], "a second run continues")
        self.edit("code/limit.h", "enum", " enum")
        self.assertIn("good/header", self.listed("--record"), "after a change it begins again")

    def test_a_new_or_changed_bug_needs_its_find(self) -> None:
        old = Bug("unity", "", (Edit("elsewhere.c", "< kLimit", "!= 21"),), AnyTest("x"))
        self.edit("tests/planted/last_found.txt", "", f"good/unity {never(old)}\n")
        self.assertIn("and 0 have a find", self.runner("--check unity"))
        self.assertIn("good/plain: it is new or changed", self.runner("--check plain", 2))
        self.edit("tests/planted/bugs/good.py", "!= 21", "!= 22")
        self.assertIn("good/unity: it is new or changed", self.runner("--check unity", 2))
        self.runner("--record unity plain")
        self.assertIn("and 2 have a find", self.runner("--check unity plain"))

    def test_unknown_names_are_refused(self) -> None:
        for option in "", "--suite", "--changed":
            self.assertIn("nonesuch", self.runner(f"{option} nonesuch", 2))


class DetectorTest(unittest.TestCase):
    PASS = Result(0, "[       OK ]", "")
    FAIL = Result(1, "seed 1 fails: x\nbroken after 1 events: x", "")
    CRASH = Result(-6, FAIL.stdout, "")
    HANG = Result(None, "", "")

    def detect(self, detector: Detector, *planted: Result, clean: Result = PASS) -> None:
        results = iter(planted)
        detector.detect(lambda _: next(results), lambda _: clean)

    def test_each_needs_a_failure_with_the_bug_and_none_without(self) -> None:
        detectors: list[Detector] = [Seeds("x", "", 1), World("x"), AnyTest("x"), NamedTest("x")]
        for detector in detectors:
            with self.subTest(detector):
                self.detect(detector, self.FAIL)
                self.assertRaises(Missed, self.detect, detector, self.PASS)
                self.assertRaises(SetupError, self.detect, detector, self.FAIL, clean=self.FAIL)

    def test_a_search_that_hangs_crashes_or_does_not_repeat_finds_nothing(self) -> None:
        for detector in Seeds("x", "", 1), World("x"), AnyTest("x"):
            self.assertRaises(Missed, self.detect, detector, self.HANG)
        self.assertRaises(Missed, self.detect, Seeds("x", "", 1, crash_counts=False), self.CRASH)
        self.assertRaises(Missed, self.detect, Seeds("x", "", 1, must_repeat=True), self.FAIL, self.PASS)

    def test_safe_edits_must_pass(self) -> None:
        self.detect(World("x", is_safe=True), self.PASS)
        self.assertRaises(Missed, self.detect, World("x", is_safe=True), self.FAIL)
