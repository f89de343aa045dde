"""The example with RocksDB, while its primaries and the nodes are killed and paused. bank.py has the rules."""

import contextlib
import os
import random
import signal
import threading
import unittest
from collections.abc import Callable, Iterator
from concurrent.futures import Future, wait
from pathlib import Path
from unittest import mock

import sluice
from bank import HOUR_MS, NEEDS, PROGRAM, WAIT_S, Bank, Books, Transfer
from harness.case import ProcessTest
from harness.env import seconds, wait_until

ACCOUNTS, TELLERS = 24, 6
LOG = 1  # the first group that is created
ROUNDS = int(os.environ.get("SLUICE_BANK_ROUNDS", "6"))


@unittest.skipUnless(PROGRAM, NEEDS)
class BankCase(ProcessTest):
    lease_ms = HOUR_MS  # so only the request "takeover" changes the primary

    def setUp(self) -> None:
        super().setUp()
        self.nodes = self.cluster()
        self.books = Books()
        self.primary = self.start("a")
        self.assertEqual(self.primary.ask("takeover"), "ok")
        self.standby = self.start("b")

    def start(self, name: str) -> Bank:
        bank = Bank(Path(self.directory, name), self.nodes.addresses(), lease_ms=self.lease_ms)
        self.addCleanup(lambda: self.reports.append(f"=== bank {name}\n{bank.log.read_text('utf-8')}"))
        self.addCleanup(bank.close)
        return bank

    def restart(self, bank: Bank) -> Bank:
        """The kill loses all that RocksDB has not flushed."""
        bank.kill()
        return self.start(bank.directory.name)

    def trim(self) -> int:
        """Returns the first index of the log."""
        answer = self.primary.ask(f"trim {int(self.standby.ask('checkpoint'))}")
        self.assertRegex(answer, r"^the log begins at \d+$")
        return int(answer.split()[-1])


class CheckerCase(BankCase):
    def setUp(self) -> None:
        super().setUp()
        self.target: Bank | None = self.primary  # of the load
        self.lock = threading.Lock()  # for `target` and `sent`
        self.sent: list[tuple[Bank, Future[str]]] = []
        self.stopping = threading.Event()
        self.first_index = 0

    def load_bank(self, send: Callable[[Bank], Future[str]], pause_s: float) -> None:
        while not self.stopping.wait(pause_s):
            with self.lock:
                if not self.target:
                    continue
                answer = send(self.target)
                self.sent.append((self.target, answer))
            wait([answer], timeout=1)  # A paused bank does not answer.

    @contextlib.contextmanager
    def loaded(self) -> Iterator[None]:
        def transfer(bank: Bank) -> Future[str]:
            source, target = draws.sample(range(ACCOUNTS), 2)
            return self.books.transfer(bank, Transfer(source, target, draws.randint(1, 300)))

        draws = random.Random(self.random.random())
        threads = [threading.Thread(target=self.load_bank, args=work) for work in [(transfer, 0.003)] * TELLERS + [(self.books.audit, 0.1)]]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            self.stopping.set()
            for thread in threads:
                thread.join()

    def progress(self) -> None:
        """Waits for more transfers and an audit. The rightful primary fails no request, whatever happens to one node."""
        def has_progressed() -> bool:
            self.assertEqual(self.books.violations[:3], [])
            with self.lock:
                answers = [answer.result() for bank, answer in self.sent if bank is self.primary and answer.done()]
            self.assertEqual([answer for answer in answers if answer.startswith("failed")][:3], [])
            return self.books.acknowledged >= transfers and self.books.audits >= audits

        transfers, audits = self.books.acknowledged + self.random.randint(20, 80), self.books.audits + 1
        wait_until(has_progressed, "the primary serves", WAIT_S)

    def drain(self) -> None:
        with self.lock:
            self.target = None
        self.assertFalse(wait([answer for _, answer in self.sent], seconds(WAIT_S)).not_done, "requests without an answer")

    def take_over(self) -> Bank:
        """Returns the old primary, after the new one has made transfers."""
        old = self.primary
        self.assertEqual(self.standby.ask("takeover"), "ok")
        with self.lock:
            self.target = self.primary = self.standby
        self.progress()
        return old

    def retire(self, old: Bank) -> None:
        """The deposed primary gets a read and a write, which a paused one finds when it resumes."""
        audit = self.books.audit(old)
        old.process.send_signal(signal.SIGCONT)
        answers = [audit.result(seconds(WAIT_S)), self.books.transfer(old, Transfer(0, 1, 1)).result(seconds(WAIT_S))]
        self.assertEqual(self.books.violations[:3], [])
        for answer in answers:
            self.assertRegex(answer, "^failed: ")
        self.standby = self.restart(old)

    def pause_primary(self) -> None:
        self.primary.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.primary.process.pid, os.WSTOPPED)

    def a_primary_is_killed(self) -> None:
        self.primary.kill()
        self.standby = self.restart(self.take_over())

    def a_busy_primary_is_paused(self) -> None:
        self.pause_primary()
        self.retire(self.take_over())

    def an_idle_primary_is_paused(self) -> None:
        """No append fails, so only check_owner() tells it that it is deposed."""
        self.drain()
        self.pause_primary()
        self.retire(self.take_over())

    def a_running_primary_is_deposed(self) -> None:
        self.retire(self.take_over())

    def both_banks_are_killed(self) -> None:
        self.standby = self.restart(self.standby)
        self.a_primary_is_killed()

    def a_leader_is_killed(self, meanwhile: Callable[[], None] | None = None) -> None:
        node = self.nodes.nodes[self.nodes.wait_for_leader(LOG)]
        node.kill()
        (meanwhile or self.progress)()
        node.start()

    def a_leader_is_paused(self, meanwhile: Callable[[], None] | None = None) -> None:
        node = self.nodes.nodes[self.nodes.wait_for_leader(LOG)]
        node.pause()
        (meanwhile or self.progress)()
        node.resume()

    def a_leader_and_a_primary_are_killed(self) -> None:
        self.a_leader_is_killed(self.a_primary_is_killed)

    def a_leader_and_a_primary_are_paused(self) -> None:
        self.a_leader_is_paused(self.a_busy_primary_is_paused)

    def all_nodes_are_killed(self) -> None:
        for node in self.nodes.nodes.values():
            node.kill()
        self.nodes.start()

    def the_log_is_trimmed(self) -> None:
        self.first_index = self.trim()

    def run_faults(self, rounds: int) -> None:
        """Each round has each fault once."""
        faults = [self.a_primary_is_killed, self.a_busy_primary_is_paused, self.an_idle_primary_is_paused,
                  self.a_running_primary_is_deposed, self.both_banks_are_killed, self.a_leader_is_killed, self.a_leader_is_paused,
                  self.a_leader_and_a_primary_are_killed, self.a_leader_and_a_primary_are_paused, self.all_nodes_are_killed,
                  self.the_log_is_trimmed, self.the_log_is_trimmed]
        with self.loaded():
            self.progress()
            for _ in range(rounds):
                for fault in self.random.sample(faults, len(faults)):
                    self.reports.append(fault.__name__)
                    fault()
                    self.progress()
            self.the_log_is_trimmed()
            self.both_banks_are_killed()
            self.drain()
        self.assertRegex(self.books.audit(self.primary).result(seconds(WAIT_S)), "^ok ")
        self.assertEqual(self.books.violations[:3], [])
        self.assertGreater(self.first_index, 1, "the last starts needed their checkpoints")
        print(f"{self.books.acknowledged} transfers, {self.books.audits} audits")


class BankFaultsTest(CheckerCase):
    def test_no_transfer_is_lost_or_torn_and_no_read_is_stale(self) -> None:
        self.run_faults(rounds=1)


class BankFaultsLongTest(CheckerCase):
    def test_many_rounds(self) -> None:
        self.run_faults(ROUNDS)


class BankFailoverTest(BankCase):
    """Nobody tells a bank to take over. With a short lease either one may be the primary at any time."""

    lease_ms = 500

    def transfer_at(self, bank: Bank) -> None:
        def serves() -> bool:
            return self.books.transfer(bank, Transfer(*self.random.sample(range(ACCOUNTS), 2), 7)).result(seconds(WAIT_S)) == "ok"

        for _ in range(5):
            wait_until(serves, f"bank {bank.directory.name} serves", WAIT_S)
        wait_until(lambda: self.books.audit(bank).result(seconds(WAIT_S)).startswith("ok "), "it audits", WAIT_S)

    def test_the_standby_replaces_a_primary_that_is_paused_or_killed(self) -> None:
        first, second = self.primary, self.standby
        for silent, other in (second, first), (first, second), (second, first):
            silent.process.send_signal(signal.SIGSTOP)
            self.transfer_at(other)
            stale = self.books.audit(silent)
            silent.process.send_signal(signal.SIGCONT)
            stale.result(seconds(WAIT_S))
        first.kill()
        self.transfer_at(second)
        first = self.restart(first)
        second.kill()
        self.transfer_at(first)
        self.assertEqual(self.books.violations[:3], [])

    def test_a_primary_that_ends_hands_over_before_its_lease_does(self) -> None:
        self.primary.kill()
        self.standby.kill()
        self.lease_ms = HOUR_MS
        primary = self.restart(self.primary)
        self.transfer_at(primary)
        standby = self.restart(self.standby)
        assert primary.process.stdin
        primary.process.stdin.close()
        self.assertEqual(primary.process.wait(seconds(WAIT_S)), 0)
        self.transfer_at(standby)
        self.assertEqual(self.books.violations[:3], [])


class BankTest(BankCase):
    def test_requests_that_move_no_money(self) -> None:
        for request, answer in (("transfer a 1 2 600", "ok$"), ("transfer a 1 2 600", "ok$"), ("transfer b 1 2 600", "refused$"),
                                ("transfer c 1 1 5", "failed"), ("transfer c 1 2 -5", "failed"), ("transfer c 1", "failed"),
                                ("rob", "failed"), ("takeover", "ok$"), (f"copy {self.directory}", "failed"),
                                ("trim 0", "the log begins at 1$"), ("balance 1", "400$"), ("balance 2", "1600$")):
            self.assertRegex(self.primary.ask(request), f"^{answer}", request)
        for request in "balance 1", "audit", "transfer d 1 2 5":
            self.assertEqual(self.standby.ask(request), "failed: this store is a standby")

    def test_a_checkpoint_has_both_column_families(self) -> None:
        self.assertEqual(self.primary.ask("transfer a 1 2 30"), "ok")
        self.assertRegex(self.primary.ask("checkpoint"), r"^\d+$")
        primary = self.restart(self.primary)
        self.assertEqual([primary.ask("takeover"), primary.ask("audit")], ["ok", "ok account/1=970 account/2=1030 transfer/a=30"])

    def test_the_records_of_an_atomic_append_are_replayed(self) -> None:
        for request in "transfer a 1 2 30", "transfer b 3 4 5":
            self.assertEqual(self.primary.ask(request), "ok")
        with sluice.Session(self.nodes.addresses(), timeout=seconds(60)) as session:
            records = [entry.data.replace(b"transfer/", b"repeated/") for entry in session.replay(LOG)]
            session.acquire(LOG, "test", force=True).append_atomic(records)
        self.assertEqual(self.standby.ask("takeover"), "ok")
        self.assertRegex(self.standby.ask("audit"), "repeated/a=30 repeated/b=5")

    def test_a_standby_behind_the_trim_starts_from_a_copy(self) -> None:
        for number in range(10):
            self.assertEqual(self.primary.ask(f"transfer t{number} 1 2 10"), "ok")
        wait_until(lambda: self.trim() > 10, "the log is trimmed", WAIT_S)
        late = self.start("late")
        self.assertEqual(late.process.wait(seconds(WAIT_S)), 1)
        self.assertRegex(late.log.read_text("utf-8"), "are deleted.*\nstart this store from a copy of the primary")
        self.assertEqual(self.primary.ask("transfer before 1 2 10"), "ok")
        self.assertEqual(self.primary.ask(f"copy {self.directory}/copy"), "ok")
        self.assertEqual(self.primary.ask("transfer after 1 2 10"), "ok")
        copy = self.start("copy")
        self.assertEqual([copy.ask("takeover"), copy.ask("balance 2")], ["ok", "1120"])


class BooksTest(unittest.TestCase):
    def violations(self, transfer_answer: str, *audit_answers: str) -> str:
        def bank(text: str) -> Bank:
            answer: Future[str] = Future()
            answer.set_result(text)
            return mock.Mock(send=lambda _: answer)

        books = Books()
        books.transfer(bank(transfer_answer), Transfer(1, 2, 30))
        for text in audit_answers:
            books.audit(bank(text))
        return "\n".join(books.violations)

    def test_each_rule_finds_its_violation(self) -> None:
        whole = "ok account/1=970 account/2=1030 transfer/t0=30"
        self.assertEqual(self.violations("ok", whole, "failed: fenced"), "")
        self.assertEqual(self.violations("failed: time-out", "ok", whole), "")
        self.assertRegex(self.violations("ok", "ok"), "^lost or stale")
        self.assertRegex(self.violations("failed: time-out", whole, "ok"), "^lost or stale")
        self.assertRegex(self.violations("ok", "ok account/1=970 transfer/t0=30"), "^torn")
        self.assertRegex(self.violations("refused", whole), "^refused")
        self.assertRegex(self.violations("ok", f"{whole} transfer/t9=1"), "unexpected")
