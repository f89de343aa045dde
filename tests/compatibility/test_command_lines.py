"""Runs the command lines of the last release against today's nodes (README.md has the format)."""

import fnmatch
import os
import re
import subprocess
import sys
from unittest import mock

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "..", "process"))

from harness.case import ProcessTest  # noqa: E402
from harness.env import BINARY, die_with_parent, free_port, seconds, wait_until  # noqa: E402
from harness.node import STEADY  # noqa: E402


class Command:
    def __init__(self, line, number):
        self.line, self.number = line, number
        self.input, self.output = [], []
        self.statuses = []
        self.stop_after = None


def read_commands(path):
    commands = []
    with open(path, encoding="utf-8") as file:
        for number, line in enumerate(file.read().splitlines(), 1):
            if not line or line.startswith("#"):
                continue
            kind, _, rest = line.partition(" ")
            if kind == "$":
                commands.append(Command(rest, number))
            elif kind == "<":
                commands[-1].input.append(rest)
            elif kind == ">":
                commands[-1].output.append(rest)
            elif kind == "exit":
                commands[-1].statuses = [int(status) for status in rest.split(" or ")]
            elif kind == "stop":
                commands[-1].stop_after = int(rest.split()[1])
            else:
                raise AssertionError(f"{path} line {number}: {line}")
    return commands


def fits(text, pattern):
    """Only * is special: JSON has brackets."""
    return fnmatch.fnmatchcase(text, re.sub(r"([\[?])", r"[\1]", pattern))


def why_not(lines, patterns):
    """Empty if the lines are what the patterns say."""
    at, count, anything = 0, 1, False
    for pattern in patterns:
        if pattern == "...":
            anything = True
            continue
        if match := re.fullmatch(r"(\d+) lines", pattern):
            count = int(match[1])
            continue
        while anything and at < len(lines) and not fits(lines[at], pattern):
            at += 1
        for _ in range(count):
            if at >= len(lines) or not fits(lines[at], pattern):
                return f"line {at + 1} should be: {pattern}"
            at += 1
        count, anything = 1, False
    return "" if anything or at == len(lines) else f"line {at + 1} is one too many"


class CommandLineTest(ProcessTest):
    def test_0_5_0(self):
        self.run_lines_of("0.5.0")

    def test_0_5_0_secure(self):
        tls = os.path.join(self.directory, "tls")
        self.sluice("tls", "init", "--dir", tls, check=0)
        cluster = self.cluster(name="orders", groups=16, start=False, **STEADY)
        for node in cluster.nodes.values():
            node.options["tls-dir"] = f"{tls}/node-{node.id}"
        cluster._control = cluster.start().pipe("--tls-dir", f"{tls}/user-operator")
        self.enterContext(mock.patch.dict(os.environ, SLUICE_TLS_DIR=f"{tls}/user-operator"))
        self.run_lines_of("0.5.0-secure", cluster)

    def run_lines_of(self, release, cluster=None):
        # The lines count on leaders that stay: they append without a producer, and move leaderships.
        cluster = cluster or self.cluster(name="orders", groups=16, **STEADY)
        cluster.wait_until_founded()
        cluster.wait_until_equal(range(16))
        events = os.path.join(self.directory, "events.txt")
        with open(events, "w", encoding="utf-8") as file:
            file.write("placed\npaid\nsent\n")
        password = os.path.join(self.directory, "password")
        with open(password, "w", encoding="utf-8") as file:
            file.write("not for other eyes\n")
        names = {"cluster": ",".join(cluster.addresses()), "events": events, "password": password,
                 "directory": self.directory, "nobody": f"127.0.0.1:{free_port()}"}
        for command in read_commands(os.path.join(HERE, "command_lines", f"{release}.txt")):
            with self.subTest(line=command.number, command=command.line):
                self.run_command(command, names)

    def run_command(self, command, names):
        line = re.sub(r"\{(\w+)\}", lambda match: names[match[1]], command.line)
        arguments = [BINARY, *line.split()[1:]]
        given = "".join(text + "\n" for text in command.input).encode()
        if command.stop_after is not None:
            return self.run_and_stop(command, arguments)
        done = subprocess.run(arguments, input=given, capture_output=True, timeout=seconds(60),
                              preexec_fn=die_with_parent)
        said = done.stdout.decode() + done.stderr.decode()
        self.assertIn(done.returncode, command.statuses, said)
        if command.output:
            self.assertEqual(why_not(done.stdout.decode().splitlines(), command.output), "", said)

    def run_and_stop(self, command, arguments):
        path = os.path.join(self.directory, "output")
        with open(path, "wb") as output:
            running = subprocess.Popen(arguments, stdout=output, preexec_fn=die_with_parent)

        def lines():
            with open(path, encoding="utf-8") as file:
                return file.read().splitlines()

        try:
            wait_until(lambda: len(lines()) >= command.stop_after, command.line)
        finally:
            running.terminate()
            running.wait(seconds(10))
        self.assertEqual(why_not(lines(), command.output), "", lines())
