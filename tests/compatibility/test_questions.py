"""A script that was started from a terminal never waits at a question that nobody sees."""

import fcntl
import os
import re
import select
import shutil
import socket
import subprocess
import termios
from pathlib import Path

from releases import BINARY, ProcessTest, die_with_parent, seconds, wait_until  # first: it finds the harness
from harness.env import free_port

ROOT = Path(__file__).resolve().parents[2]


def take_terminal():
    die_with_parent()
    fcntl.ioctl(0, termios.TIOCSCTTY, 0)


class QuestionTest(ProcessTest):
    def start_script(self, script, *words):
        """Runs a line of bash in a new terminal. Its "$@" is sluice with these words."""
        self.keyboard, terminal = (self.enterContext(open(end, "r+b", 0)) for end in os.openpty())
        process = self.enterContext(subprocess.Popen(
            ["bash", "-c", script, "script", BINARY, *map(str, words)], cwd=self.directory, stdin=terminal, stdout=terminal,
            stderr=terminal, start_new_session=True, preexec_fn=take_terminal))
        self.addCleanup(process.kill)
        return process

    def answer(self, question, text):
        screen = b""
        while question not in screen:
            self.assertTrue(select.select([self.keyboard], [], [], seconds(30))[0], f"no question: {screen}")
            screen += self.keyboard.read(4096)
        self.keyboard.write(text)

    def require(self, *programs):
        for program in programs:
            if not shutil.which(program) and not Path(BINARY).with_name(program).exists():
                self.skipTest(f"needs {program}")

    def check_passphrase(self, program, *words):
        """The words name the files of a certificate whose key has a passphrase. `setsid` takes the controlling terminal away."""
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-subj", "/CN=anna", "-passout", "pass:secret",
                        "-keyout", "tls.key", "-out", "tls.crt"], cwd=self.directory, check=True, capture_output=True)
        process = self.start_script('setsid --wait "$@" >log 2>&1', program, *words)
        self.assertIn(process.wait(seconds(30)), (1, 2))
        self.assertIn("no readable key", Path(self.directory, "log").read_text())
        self.start_script('exec "$@" >log 2>&1', program, *words)
        self.answer(b"pass phrase", b"secret\n")

    def test_etcd_import_does_not_wait_unseen_for_a_passphrase(self):
        self.require("sluice-etcd")
        address = self.cluster(1).addresses()[0]
        self.check_passphrase("etcd", "import", "--abort", "--to", f"https://{address}", "--cert", "tls.crt", "--key", "tls.key")

    def test_redis_import_does_not_wait_unseen_for_a_passphrase(self):
        self.require("sluice-redis", "redis-server", "redis-cli")
        port = free_port()
        node = self.cluster(1, start=False, groups=2, redis_listen=f"127.0.0.1:{port}", redis_forward_listen=f"127.0.0.1:{free_port()}").nodes[1]
        node.command = "redis"
        node.start()
        wait_until(lambda: subprocess.run(["redis-cli", "-p", str(port), "DBSIZE"], capture_output=True).stdout == b"0\n", "Redis serves")
        source = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        self.check_passphrase("redis", "import", "--cluster", node.address, "--cut-over-file", "cut-over",
                              "--from", f"127.0.0.1:{source.getsockname()[1]}", "--from-cert", "tls.crt", "--from-key", "tls.key")

    def test_each_reader_of_the_standard_input_is_known(self):
        """A new question needs can_ask(), and a test here."""
        readers = {str(file.relative_to(ROOT / "tools")) for pattern in ("*.cc", "*.h") for file in (ROOT / "tools").rglob(pattern)
                   if re.search(r"std::cin\b|\bstdin\)|\bgetpass\(|\bgetchar\(|isatty\((STDIN|0)", file.read_text("utf-8"))}
        self.assertEqual(readers, {"cli/question.h"})
