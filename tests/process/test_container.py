"""The lines that start three containers, with harness/containers.py in place of Docker."""

import shlex
import shutil
import subprocess
import sys
import unittest
from pathlib import Path

from harness import page
from harness.case import ProcessTest
from harness.env import BINARY, free_port, seconds

# All containers end with the test, because its namespace of processes does.
ENCLOSED = ["unshare", "--map-root-user", "--pid", "--kill-child", "--mount-proc"]


class ContainerTest(ProcessTest):
    def test_three_nodes_with_a_read_only_root_and_an_unknown_user(self) -> None:
        if not shutil.which("bwrap") or subprocess.run([*ENCLOSED, "true"]).returncode != 0:
            self.skipTest("there is no bubblewrap, or this user may not make namespaces")
        lines = page.script(page.sections("docs/start/install.md")["Containers"]).replace(":7000", f":{free_port()}")
        docker = shlex.join([sys.executable, "-B", "tests/process/harness/containers.py", self.directory, BINARY])
        done = subprocess.run([*ENCLOSED, "bash", "-euc", f'docker() {{ {docker} "$@"; }}\n{lines}'], cwd=page.ROOT,
                              capture_output=True, text=True, timeout=seconds(120))
        logs = [path.read_text() for path in Path(self.directory).glob("node*.log")]
        self.reports += logs
        self.assertEqual((done.returncode, done.stdout.splitlines()[-1:]), (0, ["hello"]), done.stderr)
        self.assertEqual(["uses epoll" in log and "stopped after" in log for log in logs], 3 * [True])


if __name__ == "__main__":
    unittest.main()
