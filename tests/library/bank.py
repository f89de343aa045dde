"""The processes of engine/examples/rocksdb_bank.cc, and the rules for their answers."""

import contextlib
import itertools
import os
import subprocess
import threading
from collections.abc import Callable
from concurrent.futures import Future
from dataclasses import dataclass
from pathlib import Path

from harness.env import die_with_parent, seconds

PROGRAM = os.environ.get("SLUICE_BANK", "")
NEEDS = "needs RocksDB (tools/install-deps)"
FIRST_BALANCE = 1000
ENDED = "failed: the process has ended"
WAIT_S = 90
HOUR_MS = 3_600_000


class Bank:
    """Start it on the main thread. Any thread may send requests."""

    def __init__(self, directory: Path, addresses: list[str], threads: int = 8, lease_ms: int = HOUR_MS) -> None:
        self.directory, self.log = directory, directory.with_suffix(".log")
        with self.log.open("ab") as log:
            self.process = subprocess.Popen([PROGRAM, "serve", directory, ",".join(addresses), str(threads), str(lease_ms)],
                                            bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, preexec_fn=die_with_parent)
        self._lock, self._numbers, self._has_ended = threading.Lock(), itertools.count(), False
        self._open: dict[str, Future[str]] = {}
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def send(self, request: str) -> Future[str]:
        """The bank repeats the whole line in its answer, so a last word tells equal requests apart."""
        assert self.process.stdin
        answer: Future[str] = Future()
        with self._lock:
            if self._has_ended:
                answer.set_result(ENDED)
                return answer
            line = f"{request} #{next(self._numbers)}"
            self._open[line] = answer
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.write(f"{line}\n".encode())
        return answer

    def ask(self, request: str) -> str:
        return self.send(request).result(seconds(WAIT_S))

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
        self._reader.join()

    def close(self) -> None:
        """No thread may send any more."""
        assert self.process.stdin and self.process.stdout
        self.kill()
        self.process.stdin.close()
        self.process.stdout.close()

    def _read(self) -> None:
        assert self.process.stdout
        with open(self.process.stdout.fileno(), encoding="utf-8", closefd=False) as lines:
            for line in lines:
                if line.endswith("\n"):  # A kill can cut the last one.
                    request, _, text = line[:-1].partition(": ")
                    with self._lock:
                        answer = self._open.pop(request)
                    answer.set_result(text)
        with self._lock:
            self._has_ended = True
        for answer in self._open.values():
            answer.set_result(ENDED)


@dataclass(frozen=True)
class Transfer:
    source: int
    target: int
    amount: int


class Books:
    """Sends transfers and audits, and checks each audit. Any thread may call the functions.

    1. Not lost, not stale: an audit has each transfer that was acknowledged, or in another audit, before it was sent.
    2. Not torn: its balances are exactly the result of its transfers, and none is below 0.
    3. It has no transfer that was refused or never sent.
    """

    def __init__(self) -> None:
        self.violations: list[str] = []
        self.acknowledged = self.audits = 0
        self._lock = threading.Lock()
        self._sent: dict[str, Transfer] = {}
        self._known: set[str] = set()
        self._seen: set[str] = set()
        self._refused: set[str] = set()

    def transfer(self, bank: Bank, transfer: Transfer) -> Future[str]:
        with self._lock:
            name = f"t{len(self._sent)}"
            self._sent[name] = transfer
        return self._send(bank, f"transfer {name} {transfer.source} {transfer.target} {transfer.amount}",
                          lambda answer: self._note(name, answer))

    def audit(self, bank: Bank) -> Future[str]:
        with self._lock:
            known = set(self._known)
        return self._send(bank, "audit", lambda answer: self._check(known, answer))

    def _send(self, bank: Bank, request: str, judge: Callable[[str], None]) -> Future[str]:
        """The result comes after the judgement."""
        judged: Future[str] = Future()

        def take(answer: Future[str]) -> None:
            with self._lock:
                try:
                    if not answer.result().startswith("failed"):
                        judge(answer.result())
                except (KeyError, ValueError) as error:
                    self.violations.append(f"'{request}' has an unexpected answer: {error!r}")
                if both := self._refused & self._seen:
                    self.violations.append(f"refused transfers took effect: {sorted(both)[:5]}")
            judged.set_result(answer.result())

        bank.send(request).add_done_callback(take)
        return judged

    def _note(self, name: str, answer: str) -> None:
        {"ok": self._known, "refused": self._refused}[answer].add(name)
        self.acknowledged += answer == "ok"

    def _check(self, known: set[str], answer: str) -> None:
        rows: dict[str, dict[str, int]] = {"account": {}, "transfer": {}}
        for word in answer.split()[1:]:
            kind, name, value = word.replace("=", "/").split("/")
            rows[kind][name] = int(value)
        if missing := known - rows["transfer"].keys():
            self.violations.append(f"lost or stale: an audit lacks {len(missing)} transfers, such as {min(missing)}")
        balances: dict[str, int] = {}
        for name in rows["transfer"]:
            transfer = self._sent[name]
            for account, change in (transfer.source, -transfer.amount), (transfer.target, transfer.amount):
                balances[str(account)] = balances.get(str(account), FIRST_BALANCE) + change
        if balances != rows["account"] or min(balances.values(), default=0) < 0:
            self.violations.append(f"torn: the transfers give {balances}, and the audit has {rows['account']}")
        self._known.update(rows["transfer"])
        self._seen.update(rows["transfer"])
        self.audits += 1
