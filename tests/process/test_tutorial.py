"""docs/start/tutorial.md, pasted block by block into one shell. Each `sh` block prints the `output` block that follows it."""

import json
import os
import re
import select
import subprocess
import unittest
import urllib.error
import urllib.request
from pathlib import Path

from harness.case import ProcessTest
from harness.env import BINARY, free_port, seconds, wait_until
from harness.page import ROOT, read

LIBRARY = os.environ.get("SLUICE_LIBRARY", "")
STEP = re.compile(r"^```sh\n(.*?)^```\n(?:```output\n(.*?)^```\n)?", re.MULTILINE | re.DOTALL)
BUILD = "cmake --build build/release --target sluice_shared\n"
KILLED = r"bash: line \d+: +\d+ Killed +sluice serve"
DONE = "the block has ended\n"


def port_prefix():
    """Digits that give three free ports with 1, 2 and 3 after them, as 700 does on the page."""
    ports = set()
    while True:
        ports.add(port := free_port())
        if port % 10 == 3 and {port - 1, port - 2} <= ports:
            return port // 10


def essence(output):
    """Without what differs from run to run, as the page says: leaders, terms, indexes, times, progress, and bash's jobs."""
    output = re.sub(rf"(?m)^({KILLED}|\d of 4 groups are done).*\n", "", output)
    output = re.sub(r'(last index |"index":|"term":|"time_ms":)\d+', r"\1N", output)
    output = re.sub(r'"time":"[-\dT:.]{29}Z"', "TIME", output)
    output = re.sub(r"(?m)\b(leader|follower)( +\d+){6}$", "ROLE", output)
    return re.sub(" +", " ", output)


def is_founded(status):
    return "formats:" not in status and len(re.findall(r"(?m) ROLE$", essence(status))) == 3


class Terminal:
    """One bash. When its input ends, also by the death of the test, it kills all that it has started."""

    def __init__(self, directory):
        self.bash = subprocess.Popen(["bash"], cwd=directory, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                     stderr=subprocess.STDOUT, bufsize=0, start_new_session=True)
        self.transcript = ""
        self.paste("trap 'kill -9 -- -$$' EXIT\n")

    def paste(self, commands):
        """Returns what the commands print."""
        self.bash.stdin.write(f"{commands}echo {DONE}".encode())
        printed = ""
        while not printed.endswith(DONE):
            ready = select.select([self.bash.stdout], [], [], seconds(60))[0]
            more = self.bash.stdout.read(1 << 16) if ready else b""
            assert more, f"this block does not end:\n{commands}It has printed:\n{printed}"
            printed += more.decode()
        self.transcript += printed
        return printed.removesuffix(DONE)

    def close(self):
        os.killpg(self.bash.pid, 9)
        self.bash.communicate()


@unittest.skipUnless(LIBRARY, "needs SLUICE_LIBRARY: Python cannot load a library with sanitizers")
class TutorialTest(ProcessTest):
    def test_each_block_prints_what_the_page_says(self):
        page = read("docs/start/tutorial.md")
        page = page.replace("127.0.0.1:700", f"127.0.0.1:{port_prefix()}")
        page = page.replace("127.0.0.1:970", f"127.0.0.1:{port_prefix()}")
        # A cluster may need longer than usual on a machine that runs other tests.
        page = re.sub(r"sluice (append|read) --", r"sluice \1 --timeout-ms 45000 --", page)
        steps = STEP.findall(page)
        self.assertEqual(page.count("```"), sum(4 if output else 2 for _, output in steps), "a block is not run")
        self.assertEqual(steps.pop(0), (BUILD, ""))
        self.make_clone()
        terminal = Terminal(self.directory)
        self.addCleanup(terminal.close)
        self.addCleanup(self.keep_logs)
        terminal.paste("export PYTHONDONTWRITEBYTECODE=1; unset SLUICE_LIBRARY PYTHONPATH SLUICE_TLS_DIR\n")
        url = re.search(r"<(http://.*?)>", page)[1]
        # The last blocks kill node 3, start it again, and clean up.
        verdicts = {len(steps) - 3: "degraded", len(steps) - 2: "healthy"}
        for number, (commands, output) in enumerate(steps):
            self.assertEqual(essence(terminal.paste(commands)), essence(output), commands)
            if "export NODES" in commands:
                wait_until(lambda: is_founded(terminal.paste("sluice status --cluster $NODES\n")), "the cluster has begun", 60, 0.1)
            if number in verdicts:
                self.wait_for_status_page(url, verdicts[number])
        self.assertEqual(terminal.paste("jobs -r; ls build\n"), "release\n")
        self.assertEqual(len(re.findall(KILLED, terminal.transcript)), 2, "the leader, and later node 3")

    def make_clone(self):
        """The files of a clone that the page uses, after tools/quickstart and the page's first block."""
        for name, target in {"build/release/tools/sluice": BINARY, "build/release/lib/libsluice.so.0": LIBRARY,
                             "engine/python": ROOT / "engine/python"}.items():
            link = Path(self.directory, name)
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(Path(target).resolve())

    def keep_logs(self):
        self.reports += [f"{log.name}:\n{log.read_text()}" for log in Path(self.directory).glob("build/tutorial/*.log")]

    def wait_for_status_page(self, url, health):
        """Until the page has this verdict, and shows that entries are appended."""
        def get(path):
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url + path, timeout=seconds(20)) as got:
                return got.read().decode()

        def shows_it():
            try:
                status = json.loads(get("status.json"))
            except urllib.error.HTTPError as error:
                self.assertEqual(error.code, 503)  # the node has not asked the others yet
                return False
            return status["health"] == health and status["nodes"][0]["entries_per_s"]

        self.assertIn("status.json", get(""))
        wait_until(shows_it, f"the status page says {health}, under load", pause_s=0.2)


if __name__ == "__main__":
    unittest.main()
