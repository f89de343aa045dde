"""Clients in processes of their own, which note what they do in a History. The programs of clients/ speak in lines:

    PROGRAM produce BOOTSTRAP                  reads    TOPIC VALUE
                                               prints   ack TOPIC PARTITION OFFSET VALUE   or   fail VALUE REASON
    PROGRAM consume BOOTSTRAP GROUP TOPIC...   prints   assign   or   record TOPIC PARTITION OFFSET VALUE

The value is also the key. At the end of its input a producer waits for its acks, and a consumer commits and leaves.
"""

import contextlib
import json
import os
import pathlib
import subprocess
import sys
import threading
import time

from checker import Ack, Read, Send
from harness.env import die_with_parent, seconds

PROGRAMS = pathlib.Path(__file__).resolve().parent / "clients"
INSTALLED = PROGRAMS.parents[2] / "build" / "kafka-clients"
CONFLUENT = [sys.executable, PROGRAMS / "confluent.py"]


class ClientProcess:
    def __init__(self, name, command, history, directory, settings, errors_in_output=False):
        self.name, self.history = name, history
        self.log_path = os.path.join(directory, f"{name}.log")
        self.log = open(self.log_path, "ab", buffering=0)
        environment = {**os.environ, "SETTINGS": json.dumps(settings), "KAFKAJS": str(INSTALLED / "kafkajs")}
        self.process = subprocess.Popen(list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=-1,
                                        stderr=subprocess.STDOUT if errors_in_output else self.log, env=environment,
                                        preexec_fn=die_with_parent)
        self.reader = threading.Thread(target=self._read, daemon=True)
        self.reader.start()

    def _read(self):
        for line in self.process.stdout:
            if not line.endswith(b"\n") or not self.note(time.monotonic(), *line.decode().split()):
                self.log.write(line)

    def assert_running(self):
        assert self.process.poll() is None, f"{self.name} ended with status {self.process.returncode}"

    def ask_to_end(self):
        self.process.stdin.close()

    def finish(self):
        self.ask_to_end()
        status = self.process.wait(seconds(60))
        self.reader.join()
        assert status == 0, f"{self.name} ended with status {status}"

    def kill(self):
        self.process.kill()
        self.process.wait()
        self.reader.join()
        for file in self.process.stdin, self.process.stdout, self.log:
            with contextlib.suppress(BrokenPipeError):
                file.close()

    def report(self):
        return f"=== {self.name}\n{pathlib.Path(self.log_path).read_text(errors='replace')[-2500:]}"


class Producer(ClientProcess):
    WINDOW = 500  # records without an answer

    def __init__(self, *arguments, idempotent):
        self.idempotent = idempotent
        self.sent, self.acked, self.failed = [], set(), []
        self.unknown_next = {}  # by place
        super().__init__(*arguments)

    def send(self, topic, count=1):
        """Sends nothing while the window is full."""
        if len(self.sent) - len(self.acked) - len(self.failed) >= self.WINDOW:
            return
        for _ in range(count):
            value = f"{self.name}-{len(self.sent):06}"
            self.sent.append(value)
            self.history.sends.append(Send(time.monotonic(), self.name, self.idempotent, topic, value))
            self.process.stdin.write(self.line(topic, value).encode())
        self.process.stdin.flush()

    def line(self, topic, value):
        return f"{topic} {value}\n"

    def note(self, now, word="", *rest):
        if word == "ack":
            topic, partition, offset, value = rest
            place, offset = (topic, int(partition)), max(int(offset), -1)
            # A retry of a trimmed batch gets the offset -1. librdkafka counts on from there for its further records.
            if offset in (-1, self.unknown_next.pop(place, None)):
                self.unknown_next[place], offset = offset + 1, -1
            self.history.acks.append(Ack(now, place, offset, value))
            self.acked.add(value)
        elif word == "fail":
            self.failed.append(" ".join(rest))
        return word == "ack"


class Consumer(ClientProcess):
    def __init__(self, *arguments, group, **options):
        self.group = group
        self.count = 0
        super().__init__(*arguments, **options)

    def note(self, now, word="", *rest):
        if word == "record":
            topic, partition, offset, value = rest
            self.history.reads.append(Read(now, self.group, self.name, (topic, int(partition)), int(offset), value))
            self.count += 1
        elif word == "assign" or "assigned:" in rest:  # The second is kcat's.
            self.history.reads.append(Read(now, self.group, self.name, None, None, None))
        return word == "record"


class KcatProducer(Producer):
    """kcat names no acknowledged record. Its exit status says that all were."""

    WINDOW = 1 << 30

    def line(self, topic, value):
        return f"{value} {value}\n"

    def finish(self):
        super().finish()
        for send in self.history.sends:
            if send.producer == self.name:
                self.note(time.monotonic(), "ack", send.topic, -1, -1, send.value)


class KcatConsumer(Consumer):
    def ask_to_end(self):
        self.process.terminate()
