"""The first commands of README.md work as they are printed there."""

import os
import re
import subprocess
import unittest

from harness import page
from harness.case import ProcessTest
from harness.env import BINARY, die_with_parent, free_port, seconds


class ReadmeTest(ProcessTest):
    def test_the_first_commands_start_a_cluster_and_append_and_read(self):
        script = re.search(r"^```\n(.*?)^```$", page.read("README.md"), re.DOTALL | re.MULTILINE).group(1)
        # Not here: what builds.
        script, scripts = re.subn(r"^(tools/quickstart|export PATH).*\n", "", script,
                                  flags=re.MULTILINE)
        self.assertEqual(scripts, 2)
        # 127.0.0.1:700$i in the loop, 127.0.0.1:7001 elsewhere.
        ports = [free_port() for _ in range(3)]
        script = script.replace("127.0.0.1:700$i", "127.0.0.1:${ports[i]}")
        script = re.sub(r"127\.0\.0\.1:700([123])",
                        lambda found: f"127.0.0.1:{ports[int(found.group(1)) - 1]}", script)
        script = script.replace("/tmp/sluice-", f"{self.directory}/node-")
        # A new cluster may need longer than usual on a machine that runs other tests.
        script = script.replace("sluice append ", "sluice append --timeout-ms 45000 ")
        done = subprocess.run(
            ["bash", "-euc", f"ports=(0 {' '.join(map(str, ports))})\nset -m\n"
                             f"trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT\n{script}"],
            env={**os.environ, "PATH": f"{os.path.dirname(BINARY)}:{os.environ['PATH']}"},
            capture_output=True, text=True, timeout=seconds(60), preexec_fn=die_with_parent)
        self.assertEqual((done.returncode, done.stdout.splitlines()[-1:]), (0, ["hello"]),
                         done.stdout + done.stderr)
        self.assertEqual([name for name in os.listdir(self.directory) if name.startswith("node-")], [])


if __name__ == "__main__":
    unittest.main()
