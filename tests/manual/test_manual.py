"""The installed man pages and completions, used as people use them: by man, and by typing into shells.

SLUICE_BIN is the program, and SLUICE_BUILD the build directory that is installed from.
"""

import glob
import os
import pty
import re
import select
import shutil
import subprocess
import tempfile
import time
import unittest

BINARY = os.environ["SLUICE_BIN"]
TIMEOUT_S = 60


def run(*command, **environment):
    return subprocess.run(command, env={**os.environ, "LC_ALL": "C.UTF-8", **environment},
                          capture_output=True, text=True, timeout=TIMEOUT_S, check=False)


def options_in(text, indent):
    """The options that are explained there. Others are named in the text, which is indented more."""
    return set(re.findall(rf"^ {{{indent}}}(?:-\w, ?)?(--[a-z][a-z-]+)", text, re.MULTILINE))


class Terminal:
    """An interactive shell. complete() types the beginning of a line and a tab."""

    def __init__(self, command, directory, set_up):
        self.directory = directory
        pid, self.file = pty.fork()
        if pid == 0:
            os.chdir(directory)
            path = f"{os.path.dirname(BINARY)}:{os.environ['PATH']}"
            os.execvpe(command[0], command, {"PATH": path, "HOME": directory, "TERM": "dumb",
                                             "LC_ALL": "C.UTF-8"})
        self.pid = pid
        self.run(f"{set_up}; PS1='> '")

    def close(self):
        os.close(self.file)  # the shell gets SIGHUP, and ends
        os.waitpid(self.pid, 0)

    def read_until(self, wanted):
        said = ""
        deadline = time.monotonic() + TIMEOUT_S
        while not re.search(wanted, said):
            left = deadline - time.monotonic()
            if left < 0 or not select.select([self.file], [], [], left)[0]:
                raise AssertionError(f"the shell did not say {wanted!r}, but {said!r}")
            said += os.read(self.file, 65536).decode()
        return said

    def run(self, line):
        os.write(self.file, f"{line}; echo rea''dy\n".encode())
        self.read_until("ready")

    def complete(self, line):
        """The line after the tab. The shell prints it: the keys put it into quotes behind printf."""
        written = os.path.join(self.directory, "completed")
        home, end = "\x01", "\x05"  # Ctrl-A, Ctrl-E
        os.write(self.file, f"{line}\t".encode())
        os.write(self.file, f"{home}printf %s '{end}' > {written}; echo rea''dy\n".encode())
        self.read_until("ready")
        with open(written, encoding="utf-8") as file:
            return file.read()


class ManualTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.directory = tempfile.mkdtemp(prefix="sluice-manual-")
        cls.addClassCleanup(shutil.rmtree, cls.directory)
        done = run(os.environ.get("CMAKE", "cmake"), "--install", os.environ["SLUICE_BUILD"],
                   "--component", "manual", "--prefix", cls.directory)
        assert done.returncode == 0, done.stdout + done.stderr
        cls.share = os.path.join(cls.directory, "share")
        open(os.path.join(cls.directory, "events.txt"), "w", encoding="utf-8").close()

    def man(self, *arguments):
        done = run("man", "--warnings", *arguments, MANPATH=os.path.join(self.share, "man"),
                   MANWIDTH="80", MAN_KEEP_FORMATTING="", PAGER="cat", MANPAGER="cat")
        self.assertEqual((done.returncode, done.stderr), (0, ""), arguments)
        return done.stdout

    def test_man_shows_each_command_with_all_its_options(self):
        commands = re.findall(r"^  ([a-z]+)  ", run(BINARY, "--help").stdout, re.MULTILINE)
        self.assertIn("serve", commands)
        for command in set(commands) - {"postgres", "etcd", "redis"}:
            page = self.man("sluice", command)
            wanted = options_in(run(BINARY, command, "--help").stdout, indent=2)
            self.assertIn("--config", wanted)
            self.assertEqual(options_in(page.split("\nOPTIONS\n")[1], indent=7), wanted, command)
        overview = self.man("sluice")
        for command in commands:
            self.assertIn(f"sluice-{command}(1)", overview)

    def test_man_shows_the_commands_of_etcd_and_redis(self):
        for program in "etcd", "redis":
            for command in ["serve", "import"] + ["export", "recover"] * (program == "redis"):
                self.assertIn(f"sluice-{program}-{command}(1)", self.man("sluice", program))
                wanted = options_in(run(BINARY, program, command, "--help").stdout, indent=2)
                self.assertIn("--config", wanted)
                page = self.man(f"sluice-{program}-{command}")
                self.assertEqual(options_in(page.split("\nOPTIONS\n")[1], indent=7), wanted, (program, command))

    def test_man_shows_an_action_with_its_examples(self):
        self.assertIn("sluice-member-remove(1)", self.man("sluice", "member"))
        page = self.man("sluice-member-remove")
        self.assertEqual(options_in(page.split("\nOPTIONS\n")[1], indent=7),
                         options_in(run(BINARY, "member", "remove", "--help").stdout, indent=2))
        self.assertIn("sluice member remove 3 --voters 2", page.split("\nEXAMPLES\n")[1])

    def test_every_page_is_found_by_its_summary(self):
        pages = glob.glob(os.path.join(self.share, "man/man1/*.1"))
        self.assertGreater(len(pages), 10)
        for page in pages:
            self.assertEqual(run("lexgrog", page).returncode, 0, page)
            self.man("--local-file", page)

    def check_completions(self, complete):
        for typed, wanted in (("sluice inspe", "sluice inspect"),
                              ("sluice help inspe", "sluice help inspect"),
                              ("sluice serve --node", "sluice serve --node-id"),
                              ("sluice read --format j", "sluice read --format json"),
                              ("sluice read --format=j", "sluice read --format=json"),
                              ("sluice member repl", "sluice member replace"),
                              ("sluice etcd imp", "sluice etcd import"),
                              ("sluice etcd --listen-c", "sluice etcd --listen-client-urls"),
                              ("sluice redis --groups 2 --redis-li", "sluice redis --groups 2 --redis-listen"),
                              ("sluice append ev", "sluice append events.txt"),
                              ("sluice status --config ev", "sluice status --config events.txt"),
                              ("sluice status --config=ev", "sluice status --config=events.txt")):
            # Some shells take the space behind a word back when the next key comes.
            self.assertEqual(complete(typed).rstrip(), wanted)

    @unittest.skipUnless(os.path.exists(os.path.join(os.path.dirname(BINARY), "sluice-postgres")),
                         "sluice-postgres is not built")
    def test_the_commands_of_the_other_program_are_completed_too(self):
        said = run(BINARY, "--complete", "postgres", "rec").stdout
        self.assertEqual(said.split("\t")[0], "receive")

    def test_bash(self):
        file = os.path.join(self.share, "bash-completion/completions/sluice")
        shell = Terminal(["bash", "--norc", "--noprofile", "-i"], self.directory, f". {file}")
        self.addCleanup(shell.close)
        self.check_completions(shell.complete)

    @unittest.skipUnless(shutil.which("zsh"), "there is no zsh")
    def test_zsh(self):
        functions = os.path.join(self.share, "zsh/site-functions")
        shell = Terminal(["zsh", "-f", "-i"], self.directory,
                         f"fpath=({functions} $fpath); autoload -Uz compinit; compinit -u -D; "
                         "bindkey -e")
        self.addCleanup(shell.close)
        self.check_completions(shell.complete)

    @unittest.skipUnless(shutil.which("fish"), "there is no fish")
    def test_fish(self):
        file = os.path.join(self.share, "fish/vendor_completions.d/sluice.fish")

        def complete(line):
            done = subprocess.run(
                ["fish", "--no-config", "-c", f"source {file}; complete -C '{line}'"],
                cwd=self.directory, capture_output=True, text=True, timeout=TIMEOUT_S, check=True,
                env={**os.environ, "HOME": self.directory,
                     "PATH": f"{os.path.dirname(BINARY)}:{os.environ['PATH']}"})
            self.assertEqual(len(done.stdout.splitlines()), 1, (line, done.stdout, done.stderr))
            return f"{line.rsplit(' ', 1)[0]} {done.stdout.split(chr(9))[0].strip()} "

        self.check_completions(complete)


if __name__ == "__main__":
    unittest.main()
