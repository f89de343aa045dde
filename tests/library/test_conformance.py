"""The same scenarios through the libraries for C, Python, Rust and Go. drivers/README.md has the commands."""

import os
import re
import select
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from harness.case import ProcessTest
from harness.env import die_with_parent, seconds, wait_until
from toolchains import ROOT, Outside, needs_toolchains

DRIVERS = Path(__file__).with_name("drivers")
START, LARGE, LONG_MS = "0/0/0", "large:2000000", int(seconds(60_000))
CHECKPOINT = r"^\d+/\d+/\d+$"


class Driver:
    def __init__(self, process):
        self.process = process

    def send(self, *words):
        print(*words, file=self.process.stdin, flush=True)

    def answers_within(self, wait_s):
        return bool(select.select([self.process.stdout], [], [], wait_s)[0])

    def answer(self):
        assert self.answers_within(seconds(120)), "the driver hangs"
        line = self.process.stdout.readline()
        assert line, f"the driver has ended with {self.process.wait()}"
        return line.strip()

    def __call__(self, *words):
        self.send(*words)
        return self.answer()

    def append(self, *records, command="submit"):
        """Some languages report the failure of a writer that has stopped at once."""
        refusal = self(command, *records)
        return self("outcomes").split() + [refusal] * (refusal != "ok")


class Scenarios:
    environment = None

    def setUp(self):
        super().setUp()
        self.nodes = self.cluster(1)
        self.first, self.second = self.driver(), self.driver()

    def driver(self, timeout_ms=LONG_MS, inflight_bytes_max=64 << 20):
        process = subprocess.Popen([*self.command, self.nodes.addresses()[0], str(timeout_ms), str(inflight_bytes_max)], text=True,
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=self.environment, preexec_fn=die_with_parent)
        self.addCleanup(self.end, process)
        driver = Driver(process)
        wait_until(lambda: driver("log", "shop/wal").isdigit(), "the log is open")
        return driver

    def end(self, process):
        with process:
            process.send_signal(signal.SIGCONT)
            process.stdin.close()
            try:
                self.assertEqual(process.wait(seconds(60)), 0)
            finally:
                process.kill()

    def written(self, driver, *records, **options):
        outcomes = driver.append(*records, **options)
        for outcome in outcomes:
            self.assertRegex(outcome, CHECKPOINT)
        return outcomes

    def acquire(self, driver, mode="wait", lease_ms=60_000):
        return int(driver("acquire", f"owner-{driver.process.pid}", lease_ms, mode, LONG_MS))

    def test_fencing(self):
        self.assertEqual(self.first("writer"), "0")
        after_a, _ = self.written(self.first, "a", "b")
        after_atomic, = self.written(self.first, "c", "d", command="atomic")
        self.assertEqual(self.first("check"), "ok")
        self.second("writer")
        self.assertEqual(self.first("check"), "fenced")
        self.assertEqual(self.first.append("stale"), ["fenced"])
        self.assertEqual(self.first("trim", after_a), "fenced")
        self.assertEqual(self.first("reopen"), "fenced")
        self.assertEqual(self.first.append("foreign", command="plain"), ["forbidden"])
        self.written(self.second, "e")
        self.assertEqual(self.second("replay", START), "a b c d e end")
        self.assertEqual(self.first("replay", after_a), "b c d e end")
        self.assertEqual(self.first("replay", after_atomic), "e end")

    def test_takeover(self):
        tokens = [self.acquire(self.first)]
        self.assertEqual(self.second("acquire", "standby", 1000, "try", LONG_MS), "conflict")
        self.second.send("acquire", "standby", 1000, "wait", LONG_MS)
        self.assertFalse(self.second.answers_within(0.3))
        self.written(self.first, "a")
        self.assertEqual(self.first("release"), "ok")
        tokens.append(int(self.second.answer()))
        self.second.process.send_signal(signal.SIGSTOP)
        tokens.append(self.acquire(self.first))
        self.second.process.send_signal(signal.SIGCONT)
        self.assertEqual(self.second.append("paused"), ["fenced"])
        tokens.append(self.acquire(self.second, "force"))
        self.assertEqual(self.first("check"), "fenced")
        self.assertEqual(self.second("drop"), "ok")
        tokens.append(int(self.first("acquire", "last", 1000, "wait", 30_000)))  # before the lease ends
        self.assertEqual(tokens, sorted(set(tokens)))
        self.assertEqual(self.first("replay", START), "a end")

    def test_a_failure_in_the_middle_of_a_pipeline(self):
        token = self.acquire(self.first)
        before = [f"r{i}" for i in range(100)]
        outcomes = self.first.append(*before, LARGE, "later", "last")
        self.assertEqual([outcome[0].isdigit() for outcome in outcomes], [True] * 100 + [False] * 3)
        self.assertEqual(outcomes[100], "too_large")
        self.assertEqual(self.first.append("stopped"), ["shutting_down"])
        self.assertEqual(int(self.first("reopen")), token)
        self.written(self.first, "again")
        self.assertEqual(self.second("replay", START).split(), [*before, "again", "end"])

    def test_an_outage_in_the_middle_of_a_pipeline(self):
        hasty = self.driver(timeout_ms=int(seconds(2000)))
        start = wait_until(lambda: hasty("writer") == "0" and re.match(CHECKPOINT, hasty.append("a")[0]), "a record is written")[0]
        self.nodes.nodes[1].pause()
        outcomes = hasty.append("b", "c", "d")
        self.nodes.nodes[1].resume()
        self.assertRegex(" ".join(outcomes), r"^[a-z_]+\? [a-z_?]+ [a-z_?]+$")
        wait_until(lambda: hasty("reopen") == "0", "the writer is open again")
        found = self.first("replay", start).split()
        self.assertEqual(found, ["b", "c", "d"][:len(found) - 1] + ["end"])
        for record, outcome in zip("bcd", outcomes):
            self.assertTrue(record not in found or outcome.endswith("?"), (record, outcome))

    def test_a_plain_append_does_not_overtake_an_unseen_failure(self):
        self.assertEqual(self.first("plain", "a", LARGE), "ok")
        wait_until(lambda: self.second("replay", START) == "a end", "the first entry is there")
        time.sleep(0.2)  # for the failure to reach the library's own thread
        self.assertEqual(self.first.append("b", command="plain"), ["ok", "too_large", "sequence_gap"])
        self.assertEqual(self.first.append("c", command="plain"), ["ok"])
        self.assertEqual(self.second("replay", START), "a c end")

    def test_a_full_session_keeps_the_order(self):
        narrow = self.driver(inflight_bytes_max=20_000)
        narrow("writer")
        records = [f"r{i}:{30_000 if i % 100 == 0 else 1000}" for i in range(500)]
        self.assertEqual(len(self.written(narrow, *records)), 500)
        self.assertEqual(self.first("replay", START).split(), [*records, "end"])

    def test_replay_after_a_trim(self):
        self.acquire(self.first)
        after_a, _, after_c, after_d = (self.written(self.first, record)[0] for record in "abcd")
        self.assertGreater(int(self.first("trim", after_c)), int(after_a.split("/")[0]) + 1)
        self.assertEqual(self.second("replay", START), "trimmed")
        self.assertEqual(self.second("replay", after_a), "trimmed")
        self.assertEqual(self.second("replay", after_c), "d end")
        self.assertEqual(self.second("replay", after_d), "end")
        index, term, sequence = after_d.split("/")
        self.assertEqual(self.second("replay", f"{index}/{term}/{int(sequence) + 5}"), "conflict")

    def test_a_cancelled_acquisition_keeps_no_log(self):
        token = self.acquire(self.first)
        self.assertEqual(self.second("acquire", "gone", 60_000, "wait", 200), "cancelled")
        self.assertEqual(self.first("release"), "ok")
        self.assertGreater(int(self.first("acquire", "next", 60_000, "wait", 30_000)), token)
        self.written(self.first, "a")

    def test_a_cancelled_acquisition_stops_waiting(self):
        tokens = [self.acquire(self.first)]

        def nobody_comes_between():
            """A request that waits always would. It lasts for its lease, or longer on a machine that stalls."""
            self.assertEqual(self.second("acquire", "gone", 100, "wait", 200), "cancelled")
            time.sleep(1)
            self.assertEqual(self.first("release"), "ok")
            time.sleep(0.5)
            tokens.append(self.acquire(self.first))
            return tokens[-1] == tokens[-2] + 1

        wait_until(nobody_comes_between, "the cancelled acquisition has ended")

    def test_cancelled_reads_lose_nothing(self):
        self.first("writer")
        self.assertEqual([self.second("consumer", "mail"), self.second("follow", "shop/")], ["ok", "ok"])
        for record in "abc":
            self.assertEqual([self.second("next", 50), self.second("records", 50)], ["cancelled", "cancelled"])
            last, = self.written(self.first, record)
            time.sleep(0.1)
            self.assertEqual([self.second("next", LONG_MS), self.second("records", LONG_MS)], [record, f"shop/wal {record}"])
        self.assertEqual(self.second("next", 50), "cancelled")
        self.written(self.first, "d")
        time.sleep(0.1)
        self.assertEqual(self.second("seek", last.split("/")[0]), "ok")
        self.assertRegex(self.second("next", LONG_MS), "^c( d)?$")

    def test_a_consumer_goes_on_behind_the_commit(self):
        self.assertEqual(self.first.append("a", command="plain"), ["ok"])
        self.first("consumer", "mail")
        self.assertEqual([self.first("next", LONG_MS), self.first("commit")], ["a", "ok"])
        self.first.append("b", command="plain")
        self.assertEqual(self.first("next", LONG_MS), "b")
        self.second("consumer", "mail")
        self.assertEqual(self.second("next", LONG_MS), "b")
        self.assertEqual(self.first("commit"), "fenced")

    def test_closing(self):
        self.acquire(self.first)
        self.first("consumer", "mail")
        self.assertEqual([self.first("follow", "quiet/"), self.first("records", 50)], ["ok", "cancelled"])
        records = [f"r{i}" for i in range(300)]
        self.assertEqual([self.first("submit", *records), self.first("close"), self.first("close")], ["ok"] * 3)
        self.assertEqual(len(self.written(self.first)), 300)
        self.assertEqual(self.first.append("late"), ["shutting_down"])
        for command in ("check",), ("next", LONG_MS), ("records", LONG_MS), ("replay", START), ("log", "other"):
            self.assertEqual(self.first(*command), "shutting_down")
        self.acquire(self.second, "try")
        self.assertEqual(self.second("replay", START).split(), [*records, "end"])

    def test_closing_reports_an_unseen_failure(self):
        self.first("writer")
        self.assertEqual([self.first("submit", "a", LARGE), self.first("close")], ["ok", "too_large"])
        self.assertEqual(self.second("replay", START), "a end")

    @classmethod
    def folder(cls):
        return cls.enterClassContext(tempfile.TemporaryDirectory())

    @classmethod
    def build_outside(cls, build, name):
        outside = Outside(cls.folder())
        cls.command, cls.environment = [build(outside, (DRIVERS / name).read_text("utf-8"))], outside.environment


class C(Scenarios, ProcessTest):
    @classmethod
    def setUpClass(cls):
        library, cls.command = Path(os.environ["SLUICE_LIBRARY"]), [Path(cls.folder(), "driver")]
        subprocess.run(["cc", "-std=c99", "-pedantic", "-Wall", "-Wextra", "-Werror", "-I", ROOT, "-o", *cls.command,
                        DRIVERS / "driver.c", library, f"-Wl,-rpath,{library.parent}"], check=True)


class Python(Scenarios, ProcessTest):
    command = [sys.executable, DRIVERS / "driver.py"]


@needs_toolchains
class Rust(Scenarios, ProcessTest):
    @classmethod
    def setUpClass(cls):
        cls.build_outside(Outside.build_rust, "driver.rs")


@needs_toolchains
class Go(Scenarios, ProcessTest):
    @classmethod
    def setUpClass(cls):
        cls.build_outside(Outside.build_go, "driver.go")
