"""--help groups commands and options, and each command and action has examples that work."""

import json
import os
import re
import shlex
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

import pages

BINARY = Path(os.environ["SLUICE_BIN"])


def run(*words, **options):
    return subprocess.run([BINARY, *words], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60, **options)


def help_of(*words):
    return run(*words, "--help", check=True).stdout


def options_in(text):
    return re.findall(r"(?m)^  (--[a-z0-9-]+)", text)


class HelpTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        programs = [BINARY.with_name(name) for name in pages.PROGRAMS]
        cls.pages = {one["command"]: one for program in programs if program.exists() for one in pages.help_pages(program)}
        closed = socket.socket()  # It never listens, so each connection is refused.
        cls.addClassCleanup(closed.close)
        closed.bind(("127.0.0.1", 0))
        cls.environment = {**os.environ, "SLUICE_CLUSTER": f"127.0.0.1:{closed.getsockname()[1]}"}

    def actions(self):
        return [f"{command} {entry['name']}" for command, one in self.pages.items()
                for section in one["children"] if section["heading"] == "Actions" for entry in section["entries"]]

    def test_each_command_and_action_has_examples_that_parse(self):
        for command, one in self.pages.items():
            if one["arguments"].startswith("COMMAND"):
                continue
            self.assertTrue(one["examples"], command)
            for example in one["examples"]:
                with self.subTest(example):
                    self.assertTrue(f"{example} ".startswith(f"{command} "))
                    words = shlex.split(example)[1:]
                    words.insert(int(f"sluice-{words[0]}" in pages.PROGRAMS), "--parse-only")
                    done = run(*words, env=self.environment)
                    self.assertEqual((done.returncode, done.stdout, done.stderr), (0, "", ""))
        self.assertEqual(run("--parse-only", "read", "--last", "many", env=self.environment).returncode, 2)

    def test_the_examples_of_actions_fail_only_for_lack_of_a_cluster(self):
        """An action checks most of its arguments when it runs."""
        with tempfile.TemporaryDirectory() as directory:
            Path(directory, "billing.txt").write_text("a long password\n")
            for example in (example for action in self.actions() for example in self.pages[action]["examples"]):
                with self.subTest(example):
                    is_local = example.startswith("sluice tls")
                    done = run(*shlex.split(example)[1:], *["--timeout-ms", "20"] * (not is_local), env=self.environment, cwd=directory)
                    self.assertEqual(done.returncode, 0 if is_local else 1, done.stderr)
                    self.assertNotIn("no effect", done.stderr)

    def test_each_action_that_a_command_takes_has_a_page(self):
        for command in [command for command, one in self.pages.items() if command.count(" ") == 1 and "ACTION" in one["arguments"]]:
            listed = re.search(r"ACTION is missing \((.*)\)", run(command.split()[1], env=self.environment).stderr)
            self.assertTrue(listed or command in ("sluice access", "sluice backup", "sluice leader"), command)
            for action in re.split(", | or ", listed[1]) if listed else ():
                self.assertIn(f"{command} {action}", self.pages)

    def test_an_action_shows_its_own_options(self):
        text = help_of("member", "remove")
        self.assertIn("Usage: sluice member remove NODE [OPTIONS]", text)
        self.assertEqual(options_in(text)[:4], ["--voters", "--keep-voters", "--no-wait", "--cluster"])
        self.assertEqual(run("help", "member", "remove").stdout, text)
        self.assertEqual(help_of("member", "--cluster-id", "list", "remove", "3"), text)
        self.assertIn("--by", options_in(help_of("member")))
        self.assertNotIn("array", help_of("group", "describe"))

    def test_the_shells_get_the_actions_and_their_options(self):
        def offers(*words):
            return dict(line.split("\t") for line in run("--complete", *words).stdout.splitlines())
        self.assertEqual(offers("member", "--no-wait", "prom"), {"promote": "Makes a learner a voter"})
        self.assertEqual(list(offers("help", "topic", "gr")), ["grow"])
        self.assertEqual(list(offers("member", "replace", "--b")), ["--by"])
        self.assertEqual(offers("member", "remove", "--b"), {})

    def test_commands_and_the_options_of_a_node_are_grouped(self):
        self.assertRegex(help_of(), r"(?s)\nRun a node:\n  serve .*\nOther commands:\n  version [^\n]*\n\n")
        for command in self.pages.keys() & pages.NODE_COMMANDS:
            text = help_of(*command.split()[1:])
            self.assertEqual(options_in(text)[:3], ["--cluster-id", "--data-dir", "--listen"], command)
            self.assertIn("\nDisaster recovery:\n  --strict-start\n", text)
            self.assertEqual(len(options_in(text)), len(set(options_in(text))))

    def test_all_help_fits_a_terminal(self):
        for command in self.pages:
            for line in help_of(*command.split()[1:]).splitlines():
                self.assertLessEqual(len(line), 80, command)

    def test_version(self):
        line = run("version", check=True).stdout
        self.assertEqual(line, run("--version").stdout)
        self.assertEqual(" ".join(json.loads(run("version", "--json").stdout).values()).split(), line.split()[1:])
