"""`sluice pipe`: requests and answers as JSON lines, many in flight."""

from __future__ import annotations

import json
import subprocess
import threading
from collections.abc import Callable, Sequence
from typing import Any

from .env import BINARY, Json, die_with_parent, must, seconds

DEFAULT_TIMEOUT_MS = 5000


class Pipe:
    def __init__(self, addresses: Sequence[str], log_path: str, *arguments: str, binary: str = BINARY) -> None:
        self._log = open(log_path, "ab")
        self.process = subprocess.Popen(
            [binary, "pipe", "--cluster", ",".join(addresses), *arguments],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._log,
            preexec_fn=die_with_parent)
        self._lock = threading.Lock()
        self._waiting: dict[int, Callable[[Json], None]] = {}
        self._last_id = 0
        self._ended: str | None = None  # why no answer comes any more
        self.strays: list[Json] = []  # answers to nothing that was asked
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def submit(self, request: Json, on_answer: Callable[[Json], None]) -> None:
        """Sends one request; on_answer(answer) is called from the reader's thread, exactly once."""
        with self._lock:
            if self._ended:
                raise AssertionError(f"sluice pipe is gone: {self._ended}")
            self._last_id += 1
            self._waiting[self._last_id] = on_answer
            line = json.dumps({"id": self._last_id, **request})
            try:
                must(self.process.stdin).write(line.encode() + b"\n")
                must(self.process.stdin).flush()
            except OSError as error:
                raise AssertionError(f"sluice pipe is gone: {error}") from error

    def _read(self) -> None:
        why = "it closed its output"
        try:
            for line in must(self.process.stdout):
                answer = json.loads(line)
                with self._lock:
                    on_answer = self._waiting.pop(answer.get("id"), None)
                if on_answer:
                    on_answer(answer)
                else:
                    self.strays.append(answer)
        except ValueError as error:
            why = f"its output is not JSON: {error}: {line[:200]!r}"
        with self._lock:
            self._ended = why
            left, self._waiting = self._waiting, {}
        for on_answer in left.values():
            on_answer({"ok": False, "error": "pipe ended", "message": why})

    def ask(self, request: Json, wait_s: float | None = None) -> Json:
        """One request, one answer."""
        done = threading.Event()
        box = []

        def on_answer(answer: Json) -> None:
            box.append(answer)
            done.set()

        self.submit(request, on_answer)
        if wait_s is None:  # the pipe itself must answer within the request's own time-out
            wait_s = request.get("timeout_ms", DEFAULT_TIMEOUT_MS) / 1000 + 5
        if not done.wait(seconds(wait_s)):
            raise AssertionError(f"no answer within {seconds(wait_s):.0f} s to {request}")
        return box[0]

    def append(self, data: str, **fields: Any) -> Json:
        return self.ask({"op": "append", "data": data, **fields})

    def read(self, **fields: Any) -> Json:
        """Asks what a node has, also without a majority, unless `level` says otherwise."""
        return self.ask({"op": "read", "level": "committed", **fields})

    def status(self, node: int, timeout_ms: int = 1000) -> Json:
        return self.ask({"op": "status", "node": node, "timeout_ms": timeout_ms})

    def close(self) -> int:
        """Ends the input; the pipe must then answer what is left and exit with 0."""
        with self._lock:
            must(self.process.stdin).close()
        try:
            return self.process.wait(seconds(20))
        finally:
            self._reader.join(seconds(5))
            self._log.close()

    def destroy(self) -> None:
        if self.process.poll() is None:
            self.process.kill()
            self.process.wait(seconds(20))
        self._reader.join(seconds(5))
        for stream in (self.process.stdin, self.process.stdout, self._log):
            try:
                must(stream).close()
            except OSError:
                pass
